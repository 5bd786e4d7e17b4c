"""SQLAlchemy queries that read from other queries."""

from collections.abc import Iterator

from sqlalchemy import (
    Executable,
    except_,
    func,
    intersect,
    literal,
    select,
    union,
    union_all,
)
from sqlalchemy.dialects.postgresql import distinct_on
from sqlalchemy.orm import (
    aliased,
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


def derived_tables() -> Iterator[Executable]:
    spent = (
        select(Order.customer_id, func.sum(Order.total).label("total"))
        .group_by(Order.customer_id)
        .subquery()
    )
    yield select(spent).where(spent.c.customer_id == 88)
    yield select(spent).where(spent.c.customer_id.between(80, 88), spent.c.total > 99)
    yield (
        select(Customer.name, spent.c.total)
        .outerjoin_from(Customer, spent)
        .where(Customer.id == 88)
    )
    yield (
        select(Customer.name, spent.c.total)
        .join_from(Customer, spent)
        .where(Customer.email == EMAIL)
    )
    buyers = select(Order.customer_id, Order.status).distinct().subquery()
    yield select(buyers).where(buyers.c.customer_id == 88)
    latest = (
        select(Review)
        .ext(distinct_on(Review.product_id))
        .order_by(Review.product_id, Review.created_at.desc())
        .subquery()
    )
    yield select(latest).where(latest.c.product_id.in_([8, 88]))
    yield select(Product.sku, latest.c.rating).join_from(Product, latest).where(Product.id == 88)
    shipped = aliased(Order, select(Order).filter_by(status="shipped").subquery())
    yield select(shipped).join(Customer).where(Customer.email == EMAIL)
    yield select(shipped).order_by(shipped.placed_at.desc()).limit(10)
    yield select(func.max(shipped.placed_at))
    lines = (
        select(Item.order_id, Product.sku, (Item.price * Item.quantity).label("worth"))
        .join(Item.product)
        .subquery()
    )
    yield select(lines).where(lines.c.sku == "SKU-88")
    yield (
        select(Order.number, lines.c.worth)
        .outerjoin_from(Order, lines)
        .where(Order.customer_id == 88)
    )
    page = select(Order.id).order_by(Order.placed_at).offset(50).limit(10).subquery()
    yield select(Order).join(page, page.c.id == Order.id)


def ctes() -> Iterator[Executable]:
    active = select(Customer).where(Customer.is_active).cte("active")
    yield select(active).where(active.c.email == EMAIL)
    yield select(active).order_by(active.c.created_at.desc()).limit(10)
    yield (
        select(Order.number, active.c.name)
        .join_from(Order, active)
        .where(Order.status == "pending")
    )
    yield select(Order).where(
        Order.customer_id.in_(select(active.c.id).where(active.c.referrer_id == 88))
    )
    own = select(Order.id, Order.total).filter_by(customer_id=88).cte("own")
    yield select(Item).join(own, own.c.id == Item.order_id)
    yield select(own).where(own.c.total > select(func.avg(own.c.total)).scalar_subquery())
    bought = select(Item.product_id).join(own, own.c.id == Item.order_id).cte("bought")
    yield select(Product).where(Product.id.in_(select(bought.c.product_id)))
    kept = select(Order.id).filter_by(coupon="SAVE8").cte("kept").prefix_with("MATERIALIZED")
    yield select(Job).join(kept, kept.c.id == Job.order_id)
    people = select(Customer).cte("people").prefix_with("NOT MATERIALIZED")
    referrer = people.alias("referrer")
    yield (
        select(people.c.name, referrer.c.name)
        .join_from(people, referrer, referrer.c.id == people.c.referrer_id)
        .where(people.c.id == 89)
    )
    sold = (
        select(Item.product_id, func.sum(Item.quantity).label("n"))
        .group_by(Item.product_id)
        .cte("sold")
    )
    yield select(sold).where(sold.c.product_id == 88)
    root = (
        select(Category.id, Category.parent_id).filter_by(slug="cat-88").cte("tree", recursive=True)
    )
    step = select(Category.id, Category.parent_id)
    below = root.union_all(step.join(root, Category.parent_id == root.c.id))
    yield select(below)
    yield select(root.union(step.join(root, Category.id == root.c.parent_id)))
    yield select(Product.sku).join(below, below.c.id == Product.category_id)


def unions() -> Iterator[Executable]:
    ordered = select(Order.id, Order.customer_id, Order.placed_at.label("at"))
    reviewed = select(Review.id, Review.customer_id, Review.created_at)
    events, unique = union_all(ordered, reviewed).subquery(), union(ordered, reviewed).subquery()
    yield select(events).where(events.c.customer_id == 88)
    yield (
        select(events)
        .where(events.c.customer_id == 88)
        .order_by(events.c.at.desc(), events.c.id)
        .limit(3)
    )
    yield (
        select(events)
        .join(Customer, Customer.id == events.c.customer_id)
        .where(Customer.email == EMAIL)
    )
    yield select(events).where(
        events.c.customer_id.in_(select(Customer.id).filter_by(referrer_id=88))
    )
    yield select(events.c.id).order_by(events.c.id.desc()).limit(10)
    yield select(func.max(events.c.id))
    yield select(unique).where(unique.c.customer_id == 88)
    kinds = union_all(
        select(Order.id, literal("order").label("kind")), select(Job.id, literal("job"))
    ).subquery()
    yield select(kinds).where(kinds.c.kind == "job", kinds.c.id < 9)
    bought = select(Item.product_id).join(Item.order).where(Order.customer_id == 88)
    rated = select(Review.product_id).filter_by(customer_id=88)
    yield except_(bought, rated)
    yield intersect(bought, rated)
    yield select(Product).where(Product.id.in_(union(bought, rated)))


def windows() -> Iterator[Executable]:
    place = func.row_number().over(partition_by=Order.customer_id, order_by=Order.placed_at.desc())
    ranked = select(Order.id, Order.customer_id, place.label("place")).subquery()
    yield select(ranked).where(ranked.c.customer_id == 88, ranked.c.place <= 2)
    yield select(ranked).where(ranked.c.customer_id.in_([8, 88]))
    yield (
        select(Customer.name, ranked.c.id)
        .join_from(Customer, ranked)
        .where(Customer.id == 88, ranked.c.place == 1)
    )
    numbered = select(Order.id, func.row_number().over(order_by=Order.id).label("n")).subquery()
    yield select(numbered).where(numbered.c.n.between(11, 20))
    moving = func.sum(Order.total).over(order_by=Order.placed_at, rows=(-2, 0))
    yield select(Order.id, moving).where(Order.placed_at.between(*DAY))
    yield select(Order.id, moving).order_by(Order.placed_at).limit(10)
    shares = select(Item.order_id, func.sum(Item.price).over(partition_by=Item.order_id)).cte(
        "shares"
    )
    yield select(shares).where(shares.c.order_id == 88)


TOPICS = derived_tables, ctes, unions, windows
