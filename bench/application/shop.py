"""A shop's schema, as an ORM would make it, and its rows.

The keys are serial numbers (customers, orders), texts (products) and uuids (logins, carts). A shop
of n customers has n products, logins and jobs, 5 n orders and 15 n items.
"""

import dataclasses
import hashlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bench.servers import Server

ORDERS_PER_CUSTOMER = 5
SCHEMA = """
CREATE TABLE customer (
    id bigserial PRIMARY KEY, email text NOT NULL UNIQUE, name text NOT NULL,
    points int NOT NULL DEFAULT 0);
CREATE TABLE product (sku text PRIMARY KEY, name text NOT NULL, price numeric(10, 2) NOT NULL);
CREATE TABLE stock (sku text PRIMARY KEY REFERENCES product, quantity int NOT NULL);
CREATE TABLE login (
    token uuid PRIMARY KEY, customer bigint NOT NULL REFERENCES customer, device text NOT NULL);
CREATE TABLE orders (
    id bigserial PRIMARY KEY, customer bigint NOT NULL REFERENCES customer, day int NOT NULL,
    total numeric(10, 2) NOT NULL DEFAULT 0);
CREATE TABLE item (
    orders bigint REFERENCES orders ON DELETE CASCADE, line int,
    sku text NOT NULL REFERENCES product, quantity int NOT NULL, PRIMARY KEY (orders, line));
CREATE TABLE review (
    id bigserial PRIMARY KEY, customer bigint NOT NULL REFERENCES customer,
    sku text NOT NULL REFERENCES product, stars int NOT NULL CHECK (stars BETWEEN 1 AND 5));
CREATE TABLE cart (id uuid PRIMARY KEY, note text);
CREATE TABLE cart_line (
    id bigserial PRIMARY KEY, cart uuid NOT NULL REFERENCES cart ON DELETE CASCADE, sku text);
CREATE TABLE price_change (id bigserial PRIMARY KEY, sku text NOT NULL, old numeric, new numeric);
CREATE TABLE job (id bigserial PRIMARY KEY, due bigint NOT NULL, runs int NOT NULL DEFAULT 0);
CREATE INDEX ON orders (customer);
CREATE INDEX ON review (sku);
CREATE INDEX ON cart_line (cart);
CREATE INDEX ON job (due);
CREATE FUNCTION log_price() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO price_change (sku, old, new) VALUES (NEW.sku, OLD.price, NEW.price);
    RETURN NULL;
END $$;
CREATE TRIGGER log_price AFTER UPDATE OF price ON product
    FOR EACH ROW EXECUTE FUNCTION log_price();
CREATE FUNCTION spent(who bigint) RETURNS numeric LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT sum(total) FROM orders WHERE customer = who);
END $$
"""
ROWS = """\
INSERT INTO customer (email, name) SELECT g || '@example.com', 'Customer ' || g FROM {n}
INSERT INTO product SELECT 'sku-' || g, 'Product ' || g, 1 + g % 90 + 0.99 FROM {n}
INSERT INTO stock SELECT 'sku-' || g, 1000000 FROM {n}
INSERT INTO login SELECT md5(g::text)::uuid, g, 'device ' || g % 7 FROM {n}
INSERT INTO job (due) SELECT g FROM {n}
INSERT INTO orders (customer, day, total) SELECT g % {count} + 1, g, g % 500 + 0.5 FROM {orders}
INSERT INTO item SELECT id, n, 'sku-' || (id * 7 + n) % {count} + 1, n FROM orders, {lines}
ANALYZE"""
SUMMARIES = (
    "SELECT count(*), count(DISTINCT id), sum(points), max(email) FROM customer",
    "SELECT sum(price), sum(quantity) FROM product JOIN stock USING (sku)",
    "SELECT count(*), sum(customer), sum(total * quantity) FROM orders JOIN item ON orders = id",
    "SELECT count(*), sum(customer * stars), max(sku) FROM review",
    "SELECT (SELECT count(*) FROM cart), count(*) FROM cart_line",
    "SELECT count(*), sum(old), sum(new) FROM price_change",
    "SELECT sum(due), sum(id * runs) FROM job",
)
"""These show what the writes have left. They show no new serial value, since those may have gaps."""


def token(number: int) -> str:
    """Return the uuid that ``ROWS`` makes of a number."""
    return hashlib.md5(str(number).encode()).hexdigest()


def statements(customers: int) -> list[str]:
    """Return what makes a shop in an empty database."""
    rows = ROWS.format(
        count=customers,
        n=f"generate_series(1, {customers}) g",
        orders=f"generate_series(1, {ORDERS_PER_CUSTOMER * customers}) g",
        lines="generate_series(1, 3) n",
    )
    return [SCHEMA, *rows.splitlines()]


def batches(customers: int, size: int) -> Iterator[str]:
    """Yield statements that insert the same rows, each for at most ``size`` numbers or orders."""
    for text in ROWS.splitlines():
        end = customers if "{n}" in text else ORDERS_PER_CUSTOMER * customers
        for first in range(1, end + 1, size) if text.startswith("INSERT") else [1]:
            last = min(first + size - 1, end)
            numbers = f"generate_series({first}, {last}) g"
            lines = f"generate_series(1, 3) n WHERE id BETWEEN {first} AND {last}"
            yield text.format(count=customers, n=numbers, orders=numbers, lines=lines)


def create(server: "Server", name: str, customers: int, distribution: str | None = None) -> None:
    """Create a database with a shop in it. Without a distribution, the server's default applies."""
    with server.connect() as connection:
        connection.execute(f"CREATE DATABASE {name}")
        if distribution:
            connection.execute(f"ALTER DATABASE {name} SET nodedb.distribution = {distribution}")
    with dataclasses.replace(server, database=name).connect() as connection:
        for text in statements(customers):
            connection.execute(text)
