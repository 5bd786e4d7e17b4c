"""SQLAlchemy queries that filter, join, page and load related rows."""

from collections.abc import Iterator
from datetime import timedelta

from sqlalchemy import (
    BigInteger,
    Executable,
    Integer,
    String,
    any_,
    cast,
    column,
    func,
    literal,
    not_,
    or_,
    select,
    tuple_,
    values,
)
from sqlalchemy.dialects.postgresql import aggregate_order_by, array
from sqlalchemy.orm import (
    aliased,
    contains_eager,
    joinedload,
    selectinload,
    subqueryload,
    with_loader_criteria,
)

from bench.cliffs.orms.with_sqlalchemy.models import (
    DAY,
    EMAIL,
    MORNING,
    Category,
    Customer,
    Item,
    Job,
    Order,
    Product,
    Review,
)


def filters() -> Iterator[Executable]:
    customers, orders, products = select(Customer), select(Order), select(Product)
    yield customers.filter_by(email=EMAIL)
    yield customers.where(func.upper(Customer.email) == func.upper(EMAIL))
    yield customers.where(func.lower(Customer.name).in_(["name 7", "name 8"]))
    yield customers.where(Customer.email.startswith("user88"))
    yield customers.where(Customer.email.like("user88@%"), Customer.is_active.is_(True))
    yield customers.where(Customer.id == any_([5, 6, 7]))
    yield customers.where(Customer.id == cast("88", BigInteger))
    yield customers.where(Customer.referrer_id.is_(None), Customer.id < 30)
    yield customers.where(
        tuple_(Customer.country, Customer.name).in_([("C7", "Name 49"), ("C8", "Name 56")])
    )
    yield customers.where(or_(literal(EMAIL).is_(None), Customer.email == EMAIL))
    yield orders.where(Order.id.in_([]))
    yield orders.where(or_(Order.id.in_([]), Order.customer_id == 88))
    yield orders.where(not_(or_(Order.customer_id != 88, Order.status == "paid")))
    yield orders.where(Order.placed_at.between(*DAY))
    yield orders.where(Order.placed_at.between(MORNING, literal(MORNING) + timedelta(hours=5)))
    yield orders.where(Order.placed_at > func.now() - timedelta(days=1))
    yield orders.where(Order.placed_at < func.date_trunc("year", MORNING) + timedelta(hours=9))
    yield orders.where(Order.customer_id == func.coalesce(None, 88))
    yield orders.where(Order.number == func.concat("N", "88"))
    yield orders.where(Order.coupon.is_not(None), Order.coupon >= "SAVE8")
    yield products.where(Product.details["ean"].astext == "E88")
    yield products.where(Product.details.contains({"brand": "brand8"}), Product.stock > 0)
    yield products.where(or_(Product.tags.contains(["tag88"]), Product.sku == "SKU-5"))
    yield products.where(Product.price < 2)
    yield select(Item).where(tuple_(Item.order_id, Item.product_id).in_([(5, 10), (6, 12)]))
    yield select(Item).where(tuple_(Item.order_id, Item.product_id) == (5, 10))


def joins() -> Iterator[Executable]:
    yield select(Order).join(Order.customer).where(Customer.email == EMAIL)
    yield select(Order).join(Order.products).where(Product.details["ean"].astext == "E88")
    yield select(Order.number, Customer.name).where(
        Order.customer_id == Customer.id, Customer.id == 88
    )
    yield (
        select(Customer.name, Order.number).outerjoin(Customer.orders).where(Order.number == "N88")
    )
    yield (
        select(Customer.name, Order.number)
        .outerjoin(Customer.orders.and_(Order.total > 99))
        .where(Customer.referrer_id == 88)
    )
    yield (
        select(Customer)
        .outerjoin(Customer.reviews)
        .where(Review.id.is_(None), Customer.created_at.between(*DAY))
    )
    yield select(Order.number, Job.state).join(Job, full=True).where(Order.number == "N88")
    yield select(Order).outerjoin(Job).where(Order.customer_id == 88)
    yield (
        select(Category.slug)
        .join(Category.products)
        .join(Item)
        .join(Order)
        .join(Customer)
        .where(Customer.email == EMAIL)
    )
    yield (
        select(Order.id, Review.id)
        .join(Review, Review.customer_id == Order.customer_id)
        .where(Order.customer_id == 88)
    )
    yield (
        select(Order.id, Review.id)
        .join(Review, Review.customer_id == Order.customer_id)
        .where(Order.customer_id.in_([8, 88]))
    )
    yield (
        select(Job.id, Order.id)
        .join(Order, Order.number == "N" + cast(Job.id, String))
        .where(Job.worker == "w3")
    )
    soon = Order.placed_at.between(Review.created_at, Review.created_at + timedelta(hours=2))
    yield select(Review.id, Order.id).join(Order, soon).where(Review.product_id == 88)
    other = aliased(Item)
    yield (
        select(other.product_id, func.count())
        .join(Item, Item.order_id == other.order_id)
        .where(Item.product_id == 88)
        .group_by(other.product_id)
    )
    namesake = aliased(Customer)
    pairs = select(Customer.id, namesake.id).where(Customer.email == EMAIL)
    yield pairs.join(namesake, func.lower(namesake.name) == func.lower(Customer.name))
    yield pairs.join(
        namesake, or_(namesake.id == Customer.referrer_id, namesake.referrer_id == Customer.id)
    )
    wanted = values(column("sku", String), column("n", Integer), name="wanted").data(
        [("SKU-8", 1), ("SKU-9", 2)]
    )
    yield select(Product.id, wanted.c.n).join(wanted, wanted.c.sku == Product.sku)
    listed = (
        func.unnest(array([9, 5, 7])).table_valued("id", with_ordinality="place").render_derived()
    )
    yield select(Order).join(listed, listed.c.id == Order.id).order_by(listed.c.place)


def loaders() -> Iterator[Executable]:
    friends = select(Customer).where(Customer.referrer_id == 88)
    newest = select(Order).order_by(Order.placed_at.desc()).limit(10)
    yield friends.options(joinedload(Customer.orders).joinedload(Order.items))
    yield friends.options(joinedload(Customer.orders).joinedload(Order.items, innerjoin=True))
    yield friends.options(selectinload(Customer.orders).selectinload(Order.products))
    yield friends.options(subqueryload(Customer.orders).subqueryload(Order.items))
    yield friends.options(
        joinedload(Customer.reviews), with_loader_criteria(Review, Review.rating > 2)
    )
    yield friends.join(Customer.orders).options(contains_eager(Customer.orders))
    yield newest.options(joinedload(Order.customer))
    yield newest.options(joinedload(Order.items).joinedload(Item.product))
    yield newest.options(subqueryload(Order.items))
    yield newest.options(selectinload(Order.customer).selectinload(Customer.reviews))
    yield select(Order).filter_by(number="N88").options(joinedload(Order.products))
    yield select(Order).filter_by(coupon="SAVE8").options(subqueryload(Order.customer))
    yield (
        select(Category)
        .filter_by(slug="cat-8")
        .options(joinedload(Category.children).joinedload(Category.children))
    )


def pages() -> Iterator[Executable]:
    place = tuple_(Order.placed_at, Order.id)
    yield select(Order).where(place > (MORNING, 5)).order_by(Order.placed_at, Order.id).limit(10)
    yield (
        select(Order)
        .where(place < (MORNING, 5))
        .order_by(Order.placed_at.desc(), Order.id.desc())
        .limit(10)
    )
    yield (
        select(Item)
        .where(tuple_(Item.order_id, Item.product_id) > (5000, 9))
        .order_by(Item.order_id, Item.product_id)
        .limit(10)
    )
    yield select(Order).order_by(Order.id).offset(30).fetch(10)
    yield select(Order.customer_id).order_by(Order.customer_id).fetch(5, with_ties=True)
    yield (
        select(Order, Customer.name).join(Order.customer).order_by(Customer.id, Order.id).limit(10)
    )
    yield select(Customer.id, func.upper(Customer.email).label("shout")).order_by("shout").limit(10)
    yield select(Product).order_by(Product.details["ean"].astext).limit(10)
    yield (
        select(Product)
        .join(Product.category)
        .where(Category.parent_id.is_not(None))
        .order_by(Product.price)
        .limit(10)
    )
    yield select(func.count()).select_from(
        select(Order).filter_by(customer_id=88).order_by(Order.id).subquery()
    )
    yield select(func.count()).select_from(select(Item.id).limit(101).subquery())


def aggregates() -> Iterator[Executable]:
    yield select(func.max(Order.id) + 1)
    yield select(func.coalesce(func.max(Review.created_at), MORNING)).filter_by(product_id=88)
    yield select(func.min(Product.price), func.max(Product.price)).where(Product.stock > 0)
    yield select(func.min(func.lower(Customer.name)))
    yield select(func.count().filter(Order.total > 99), func.count()).where(
        Order.status == "pending"
    )
    yield (
        select(func.array_agg(aggregate_order_by(Item.id, Item.id)))
        .join(Item.order)
        .where(Order.customer_id == 88)
    )
    yield select(func.percentile_disc(0.5).within_group(Item.price)).where(Item.product_id == 88)
    yield (
        select(Order.customer_id, func.sum(Order.total))
        .group_by(Order.customer_id)
        .having(Order.customer_id == 88)
    )
    yield (
        select(Order.status, func.count())
        .where(Order.placed_at.between(*DAY))
        .group_by(func.rollup(Order.status))
    )
    yield (
        select(Customer.country, func.sum(Order.total))
        .join(Customer.orders)
        .group_by(Customer.country)
    )


TOPICS = filters, joins, loaders, pages, aggregates
