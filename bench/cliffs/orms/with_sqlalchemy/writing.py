"""SQLAlchemy queries that write or lock."""

from collections.abc import Iterator

from sqlalchemy import (
    Executable,
    Integer,
    column,
    delete,
    exists,
    func,
    literal,
    select,
    tuple_,
    update,
    values,
)
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.orm import (
    aliased,
)

from bench.cliffs.orms.with_sqlalchemy.models import (
    EMAIL,
    Category,
    Customer,
    Item,
    Job,
    Order,
    Product,
    Review,
)


def updates() -> Iterator[Executable]:
    hold = update(Order).values(status="held").returning(Order.id, Order.status)
    yield hold.where(Order.number == "N88")
    yield hold.where(Order.customer_id == Customer.id, Customer.email == EMAIL)
    yield hold.where(Order.customer.has(referrer_id=88))
    yield hold.where(Order.id.in_(select(Item.order_id).filter_by(product_id=88)))
    restock = update(Product).returning(Product.id, Product.stock)
    yield restock.values(stock=Product.stock - Item.quantity).where(
        Item.product_id == Product.id, Item.order_id == 88
    )
    counted = values(column("id", Integer), column("n", Integer), name="counted").data(
        [(8, 1), (9, 2)]
    )
    yield restock.values(stock=counted.c.n).where(Product.id == counted.c.id)
    sums = (
        select(Item.order_id, func.sum(Item.price).label("worth"))
        .where(Item.order_id.in_([8, 9]))
        .group_by(Item.order_id)
        .subquery()
    )
    yield (
        update(Order)
        .values(total=sums.c.worth)
        .where(Order.id == sums.c.order_id)
        .returning(Order.total)
    )
    price = select(Product.price).where(Product.id == Item.product_id).scalar_subquery()
    yield update(Item).values(price=price).filter_by(order_id=88).returning(Item.price)


def inserts() -> Iterator[Executable]:
    new = insert(Category).values(id=9001, slug="cat-88", name="New")
    yield new.on_conflict_do_nothing()
    yield new.on_conflict_do_update(
        index_elements=["slug"], set_={"name": new.excluded.name}
    ).returning(Category.id)
    columns = ["id", "queue", "state", "priority", "run_at", "order_id"]
    due = select(Order.id + 10000, literal("mail"), literal("ready"), 1, Order.placed_at, Order.id)
    yield insert(Job).from_select(columns, due.where(Order.customer_id == 88))
    yield insert(Job).from_select(
        columns, due.where(Order.status == "pending", ~exists().where(Job.order_id == Order.id))
    )


def deletes() -> Iterator[Executable]:
    items = delete(Item).returning(Item.id)
    yield items.where(Item.order_id == Order.id, Order.number == "N88")
    yield items.where(
        Item.order_id == Order.id, Order.customer_id == Customer.id, Customer.email == EMAIL
    )
    yield items.where(Item.product.has(sku="SKU-88"))
    yield items.where(tuple_(Item.order_id, Item.product_id).in_([(5, 10), (6, 12)]))
    newer = aliased(Review)
    yield delete(Review).where(
        Review.product_id == 88,
        exists().where(newer.product_id == Review.product_id, newer.id > Review.id),
    )
    gone = delete(Item).filter_by(product_id=88).returning(Item.order_id).cte("gone")
    yield select(Order.number).join(gone, gone.c.order_id == Order.id)


def queues() -> Iterator[Executable]:
    ready = select(Job.id).filter_by(state="ready").with_for_update(skip_locked=True)
    mail = ready.filter_by(queue="mail").order_by(Job.priority, Job.id)
    claim = update(Job).values(state="running", worker="w9").returning(Job.id)
    yield mail.limit(5)
    yield claim.where(Job.id == mail.limit(1).scalar_subquery())
    yield claim.where(Job.id.in_(mail.limit(5)))
    batch = mail.limit(5).cte("batch")
    yield claim.where(Job.id == batch.c.id)
    yield claim.where(Job.id.in_(select(batch.c.id)))
    due = ready.where(Job.run_at <= func.now()).order_by(Job.run_at).limit(5).cte("due")
    yield delete(Job).where(Job.id == due.c.id).returning(Job.id)
    claimed = claim.where(Job.id == due.c.id).returning(Job.order_id).cte("claimed")
    yield select(Order.number).join(claimed, claimed.c.order_id == Order.id)
    yield (
        select(Order)
        .join(Order.customer)
        .where(Customer.email == EMAIL)
        .with_for_update(of=Order, key_share=True)
    )


TOPICS = updates, inserts, deletes, queues
