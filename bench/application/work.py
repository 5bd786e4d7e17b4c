"""The kinds of work that the shop's application does.

An operation is a generator. It yields a statement with its parameters, and is sent the rows of the
answer. Its parameters depend only on a seed, so that all servers get the same work.
"""

import random
from collections.abc import Callable, Generator, Iterable
from typing import Literal, NamedTuple

from bench.application.shop import ORDERS_PER_CUSTOMER, token

Rows = list[tuple[bytes | None, ...]]
Operation = Generator[tuple[object, ...], Rows, None]
GENERATED = "RETURNING id"
"""A statement that ends so returns serial values, which may differ between servers."""


class Choices:
    """Chooses the parameters of one client. A list has ``size`` keys or rows."""

    def __init__(self, seed: int, customers: int, size: int = 20) -> None:
        self.size = size
        self.cart = ""
        self._customers = customers
        self._random = random.Random(seed)

    def number(self) -> int:
        """Return the number of a customer, a product or a login."""
        return int(self._random.random() * self._customers) + 1

    def numbers(self) -> list[int]:
        """Return ``size`` different numbers."""
        return sorted(self._random.sample(range(1, self._customers + 1), self.size))

    def first(self) -> int:
        """Return a number from which on there are ``size`` more."""
        return self._random.randint(1, self._customers - self.size + 1)

    def sku(self) -> str:
        return f"sku-{self.number()}"

    def skus(self) -> str:
        return array(f"sku-{number}" for number in self.numbers())

    def unique(self) -> str:
        """Return a new uuid."""
        return f"{self._random.getrandbits(128):032x}"


class Kind(NamedTuple):
    """One kind of work. ``before`` makes the rows that one operation uses up, and is not measured."""

    name: str
    form: Literal["read", "write", "block", "ddl"]
    operation: Callable[[Choices], Operation]
    before: Callable[[Choices], Operation] | None = None


KINDS: dict[str, Kind] = {}


def kind(name, form, before=None):
    def register(operation):
        KINDS[name] = Kind(name, form, operation, before)
        return operation

    return register


def array(values: Iterable[object]) -> str:
    return "{" + ",".join(map(str, values)) + "}"


# Reads


@kind("row by key", "read")
def row_by_key(choose: Choices) -> Operation:
    yield "SELECT id, email, name, points FROM customer WHERE id = $1", choose.number()


@kind("row by unique column", "read")
def row_by_unique_column(choose: Choices) -> Operation:
    yield "SELECT id, name, points FROM customer WHERE email = $1", f"{choose.number()}@example.com"


@kind("row by uuid, with parent", "read")
def row_with_parent(choose: Choices) -> Operation:
    yield (
        "SELECT device, c.id, c.name FROM login JOIN customer c ON c.id = customer WHERE token = $1",
        token(choose.number()),
    )


@kind("rows by foreign key", "read")
def rows_by_foreign_key(choose: Choices) -> Operation:
    yield "SELECT day, total FROM orders WHERE customer = $1 ORDER BY day", choose.number()


@kind("list of keys", "read")
def list_of_keys(choose: Choices) -> Operation:
    yield "SELECT id, name FROM customer WHERE id = ANY($1) ORDER BY id", array(choose.numbers())


@kind("page of rows", "read")
def page_of_rows(choose: Choices) -> Operation:
    yield "SELECT id, name FROM customer WHERE id >= $1 ORDER BY id LIMIT 20", choose.first()


@kind("three tables joined", "read")
def three_tables_joined(choose: Choices) -> Operation:
    yield (
        "SELECT day, line, name, quantity * price FROM orders o JOIN item ON orders = o.id"
        " JOIN product USING (sku) WHERE customer = $1 ORDER BY day, line",
        choose.number(),
    )


@kind("correlated count", "read")
def correlated_count(choose: Choices) -> Operation:
    yield (
        "SELECT id, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customer c"
        " WHERE id = ANY($1) ORDER BY id",
        array(choose.numbers()),
    )


@kind("lateral top three", "read")
def lateral_top_three(choose: Choices) -> Operation:
    yield (
        "SELECT c.id, day, total FROM customer c, LATERAL (SELECT day, total FROM orders"
        " WHERE customer = c.id ORDER BY day DESC LIMIT 3) o WHERE c.id = ANY($1) ORDER BY 1, 2",
        array(choose.numbers()),
    )


@kind("user's function", "read")
def users_function(choose: Choices) -> Operation:
    yield "SELECT name, spent(id) FROM customer WHERE id = $1", choose.number()


# Writes outside a block


@kind("update by key", "write")
def update_by_key(choose: Choices) -> Operation:
    yield "UPDATE customer SET points = points + 1 WHERE id = $1", choose.number()


@kind("update of a list of keys", "write")
def update_of_a_list(choose: Choices) -> Operation:
    yield "UPDATE stock SET quantity = quantity + 1 WHERE sku = ANY($1)", choose.skus()


@kind("update with a trigger", "write")
def update_with_a_trigger(choose: Choices) -> Operation:
    yield "UPDATE product SET price = price + 0.01 WHERE sku = $1", choose.sku()


@kind("insert, unique column", "write")
def insert_with_a_unique_column(choose: Choices) -> Operation:
    yield (
        f"INSERT INTO customer (email, name) VALUES ($1, 'New customer') {GENERATED}",
        f"{choose.unique()}@example.com",
    )


@kind("insert, two foreign keys", "write")
def insert_with_two_foreign_keys(choose: Choices) -> Operation:
    yield (
        f"INSERT INTO review (customer, sku, stars) VALUES ($1, $2, $3) {GENERATED}",
        *(choose.number(), choose.sku(), choose.number() % 5 + 1),
    )


@kind("insert of many rows", "write")
def insert_of_many_rows(choose: Choices) -> Operation:
    yield (
        "INSERT INTO review (customer, sku, stars)"
        " SELECT c, s, 3 FROM unnest($1::bigint[], $2::text[]) u (c, s)",
        *(array(choose.numbers()), choose.skus()),
    )


@kind("upsert of many rows", "write")
def upsert_of_many_rows(choose: Choices) -> Operation:
    yield (
        "INSERT INTO stock SELECT unnest($1::text[]), 5"
        " ON CONFLICT (sku) DO UPDATE SET quantity = stock.quantity + excluded.quantity",
        choose.skus(),
    )


def fill_cart(choose: Choices) -> Operation:
    choose.cart = choose.unique()
    yield "INSERT INTO cart VALUES ($1)", choose.cart
    yield (
        "INSERT INTO cart_line (cart, sku) SELECT $1, unnest($2::text[])",
        *(choose.cart, choose.skus()),
    )


@kind("delete with cascade", "write", before=fill_cart)
def delete_with_cascade(choose: Choices) -> Operation:
    yield "DELETE FROM cart WHERE id = $1", choose.cart


# Blocks


@kind("job from a queue", "block")
def job_from_a_queue(_choose: Choices) -> Operation:
    yield ("BEGIN",)
    ((job,),) = yield ("SELECT id FROM job ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED",)
    yield "UPDATE job SET due = due + 1000000, runs = runs + 1 WHERE id = $1", int(job)
    yield ("COMMIT",)


@kind("checkout", "block")
def checkout(choose: Choices) -> Operation:
    customer, sku, day = choose.number(), choose.sku(), choose.number() * ORDERS_PER_CUSTOMER
    yield ("BEGIN",)
    ((price,),) = yield "SELECT price FROM product WHERE sku = $1", sku
    ((order,),) = yield (
        f"INSERT INTO orders (customer, day) VALUES ($1, $2) {GENERATED}",
        *(customer, day),
    )
    yield "INSERT INTO item VALUES ($1, 1, $2, 2)", int(order), sku
    yield "UPDATE stock SET quantity = quantity - 2 WHERE sku = $1", sku
    yield "UPDATE orders SET total = 2 * $1::numeric WHERE id = $2", price.decode(), int(order)
    yield "UPDATE customer SET points = points + 10 WHERE id = $1", customer
    yield ("COMMIT",)


@kind("migration", "ddl")
def migration(_choose: Choices) -> Operation:
    yield ("BEGIN",)
    yield ("CREATE TABLE coupon (code text PRIMARY KEY, percent int)",)
    yield ("ALTER TABLE coupon ADD COLUMN expires date",)
    yield ("CREATE INDEX ON coupon (expires)",)
    yield ("DROP TABLE coupon",)
    yield ("COMMIT",)


READS = (row_by_key, row_by_unique_column, rows_by_foreign_key, three_tables_joined)
WRITES = (update_by_key, insert_with_a_unique_column, insert_with_two_foreign_keys)
MIX = tuple(operation for write in WRITES for operation in (*READS, write))
"""What a client under load does in turn: four reads, then one write."""
