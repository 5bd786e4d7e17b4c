"""SQLAlchemy queries with sub-queries in their conditions and columns, or with LATERAL."""

from collections.abc import Iterator

from sqlalchemy import (
    Executable,
    String,
    all_,
    any_,
    case,
    column,
    exists,
    func,
    or_,
    select,
    true,
    tuple_,
    values,
)

from bench.cliffs.orms.with_sqlalchemy.models import (
    DAY,
    EMAIL,
    Category,
    Customer,
    Item,
    Job,
    Order,
    Product,
    Review,
)


def relations() -> Iterator[Executable]:
    customers, orders = select(Customer), select(Order)
    yield customers.where(Customer.orders.any(Order.number == "N88"))
    yield customers.where(Customer.orders.any(Order.items.any(Item.product.has(sku="SKU-88"))))
    yield customers.where(Customer.reviews.any(), Customer.orders.any(Order.coupon == "SAVE8"))
    yield customers.where(~Customer.reviews.any(), Customer.orders.any(Order.status == "pending"))
    yield customers.where(Customer.referrer.has(email=EMAIL))
    yield customers.where(
        Customer.referrer_id == 88, or_(Customer.orders.any(), Customer.reviews.any())
    )
    yield customers.where(Customer.referrer_id == 88, ~Customer.orders.any(~Order.items.any()))
    yield customers.where(~Customer.reviews.any()).order_by(Customer.id.desc()).limit(10)
    yield orders.where(Order.customer.has(email=EMAIL))
    yield orders.where(Order.products.any(Product.category_id == 88))
    yield orders.where(
        Order.products.any(Product.tags.contains(["tag88"])), Order.customer.has(is_active=True)
    )
    yield orders.join(Order.customer).where(Customer.is_active, Order.items.any(product_id=88))
    yield select(Item).join(Item.product).where(Item.order.has(Order.customer.has(email=EMAIL)))
    yield select(Job).outerjoin(Job.order).where(Job.order.has(customer_id=88))
    yield select(Category).where(Category.products.any(Product.reviews.any(customer_id=88)))
    yield select(exists().where(Order.customer_id == 88, Order.status == "paid"))
    yield select(select(Item).join(Item.order).where(Order.number == "N88").exists())


def subqueries() -> Iterator[Executable]:
    friends = select(Customer.id).where(Customer.referrer_id == 88)
    one = select(Customer.id).where(Customer.email == EMAIL).scalar_subquery()
    orders = select(Order)
    yield orders.where(Order.customer_id.in_(friends))
    yield orders.where(Order.customer_id.in_(friends.distinct()), Order.total > 50)
    yield orders.where(Order.customer_id == any_(friends.scalar_subquery()))
    yield orders.where(Order.customer_id == any_(func.array(friends.scalar_subquery())))
    yield orders.where(Order.customer_id.in_([one, 5]))
    yield orders.where(or_(Order.customer_id == one, Order.coupon == "SAVE8"))
    yield orders.where(Order.status == "pending", Order.customer_id.not_in(friends))
    yield orders.where(Order.id == select(func.max(Order.id)).scalar_subquery())
    yield orders.where(Order.id > select(func.max(Order.id) - 5).scalar_subquery())
    latest = (
        select(Order.customer_id, func.max(Order.placed_at))
        .where(Order.customer_id.in_([8, 88]))
        .group_by(Order.customer_id)
    )
    yield orders.where(tuple_(Order.customer_id, Order.placed_at).in_(latest))
    prices = select(Item.price).where(Item.order_id == Order.id).scalar_subquery()
    yield orders.where(Order.customer_id == 88, Order.total > all_(prices))
    its_orders = select(func.count()).where(Order.customer_id == Customer.id).scalar_subquery()
    yield select(Customer.name, its_orders).where(Customer.id.in_([8, 88]))
    yield select(Customer).where(Customer.created_at.between(*DAY), its_orders == 0)
    last = (
        select(func.max(Order.placed_at)).where(Order.customer_id == Customer.id).scalar_subquery()
    )
    yield select(Customer.id, case((Customer.is_active, last))).order_by(Customer.email).limit(10)
    yield (
        select(Review)
        .join(Review.product)
        .where(Review.customer_id.in_(friends), Product.stock > 0)
    )


def laterals() -> Iterator[Executable]:
    its_orders = select(Order.id, Order.number, Order.total).where(Order.customer_id == Customer.id)
    newest = its_orders.order_by(Order.placed_at.desc()).limit(2).lateral()
    named = select(Customer.name, newest.c.number).select_from(Customer)
    yield named.join(newest, true()).where(Customer.referrer_id == 88)
    yield named.outerjoin(newest, true()).order_by(Customer.id, newest.c.id).limit(10)
    yield (
        named.join(newest, true())
        .join(Item, Item.order_id == newest.c.id)
        .where(Customer.email == EMAIL)
    )
    every = its_orders.lateral()
    yield select(Customer.name).join(every, true()).where(every.c.number == "N88")
    yield (
        select(Customer.name, every.c.total)
        .outerjoin_from(Customer, every, true())
        .where(Customer.id == 88)
    )
    rating = (
        select(func.avg(Review.rating).label("mean"))
        .where(Review.product_id == Product.id)
        .lateral()
    )
    yield (
        select(Product.sku, rating.c.mean)
        .join_from(Product, rating, true())
        .where(Product.category_id == 88)
    )
    tags = func.unnest(Product.tags).table_valued("tag").render_derived().lateral()
    yield (
        select(Product.id, tags.c.tag)
        .join_from(Product, tags, true())
        .where(Product.sku == "SKU-88")
    )
    queues = values(column("name", String), name="queues").data([("mail",), ("export",)])
    heads = (
        select(Job.id)
        .where(Job.queue == queues.c.name, Job.state == "ready")
        .order_by(Job.priority, Job.id)
        .limit(2)
        .lateral()
    )
    yield select(queues.c.name, heads.c.id).join_from(queues, heads, true())


TOPICS = relations, subqueries, laterals
