"""TPC-C's nine tables with ten foreign keys, and their first rows at any scale."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from bench.tpcc.statements import spec

LINES_PER_ORDER = 10
"""Of the first orders. New ones have 5 to 15."""


class Scale(NamedTuple):
    """The standard has 10 districts in a warehouse, 3,000 customers in each, and 100,000 items."""

    warehouses: int = 6
    districts: int = 10
    customers: int = 30
    items: int = 1000

    @property
    def last_names(self) -> int:
        """Three customers of a district share a name."""
        return max(self.customers // 3, 1)

    @property
    def delivered(self) -> int:
        """So many of a district's first orders have been delivered."""
        return self.customers * 7 // 10


TINY = Scale(3, 2, 6, 40)


_ADDRESS = "'12 Harbour Road', 'Second floor', 'Northfield', 'NF', '123411111'"
_FOREIGN_KEYS = {
    "warehouse": {},
    "district": {"d_w_id": "warehouse"},
    "customer": {"c_w_id, c_d_id": "district"},
    "history": {"h_w_id, h_d_id": "district", "h_c_w_id, h_c_d_id, h_c_id": "customer"},
    "orders": {"o_w_id, o_d_id, o_c_id": "customer"},
    "new_order": {"no_w_id, no_d_id, no_o_id": "orders"},
    "stock": {"s_w_id": "warehouse", "s_i_id": "item"},
    "order_line": {"ol_w_id, ol_d_id, ol_o_id": "orders", "ol_supply_w_id, ol_i_id": "stock"},
}
"""Of the tables that belong to a warehouse, parents first."""
_WAREHOUSE = re.compile(r"\b([a-z]+_)?w_id\b")
"""Finds a table's own warehouse among its columns, such as ``h_w_id`` but not ``h_c_w_id``."""


def _columns(name: str) -> str:
    """Return the workload's columns, with times as the statements write them: without a zone."""
    columns = re.sub(r"timestamptz( DEFAULT now\(\))?", "timestamp", spec.TABLES[name])
    # History has no primary key that would require its tenant.
    return columns.replace("h_w_id int", "h_w_id int NOT NULL")


def tables(*, is_sharded: bool, shared: str = "replicated") -> Iterator[str]:
    """Yield the DDL. ``shared`` is the distribution of ``item`` beside sharded tables."""
    yield (
        f"CREATE TABLE item ({_columns('item')})"
        + f" WITH (distribution = '{shared}')" * is_sharded
    )
    for name, parents in _FOREIGN_KEYS.items():
        columns = _columns(name)
        keys = "".join(
            f", FOREIGN KEY ({key}) REFERENCES {table}" for key, table in parents.items()
        )
        sharding = f" WITH (distribute_by = '{_WAREHOUSE.search(columns)[0]}')" * is_sharded
        yield f"CREATE TABLE {name} ({columns}{keys}){sharding}"
    yield "CREATE INDEX customer_by_name ON customer (c_w_id, c_d_id, c_last, c_first)"
    yield "CREATE UNIQUE INDEX orders_by_customer ON orders (o_w_id, o_d_id, o_c_id, o_id)"


def rows(scale: Scale) -> Iterator[str]:
    """Yield what fills the tables. Each customer has paid 10, and has one order."""
    items = f"generate_series(1, {scale.items}) i"
    warehouses = f"generate_series(1, {scale.warehouses}) w"
    districts = f"{warehouses}, generate_series(1, {scale.districts}) d"
    customers = f"{districts}, generate_series(1, {scale.customers}) c"
    is_delivered, paid = f"c <= {scale.delivered}", 10 * scale.customers
    data = "md5(i::text) || CASE WHEN i % 10 = 0 THEN 'ORIGINAL' ELSE '' END"
    note = "'on the third shelf, left'"
    selects = {
        "item": f"i, i, 'item number ' || i, 1 + i * 37 % 9900 / 100.0, {data} FROM {items}",
        "warehouse": f"""w, 'house ' || w, {_ADDRESS}, w % 20 / 100.0, {paid * scale.districts}
            FROM {warehouses}""",
        "district": f"""w, d, 'area ' || d, {_ADDRESS}, d / 100.0, {paid}, {scale.customers + 1}
            FROM {districts}""",
        "customer": f"""w, d, c, 'first ' || c, 'OE', 'last ' || 1 + c % {scale.last_names},
            {_ADDRESS}, '0123456789012345', now(), CASE WHEN c % 10 = 1 THEN 'BC' ELSE 'GC' END,
            50000, c % 50 / 100.0, -10, 10, 1, 0, repeat(md5(c::text), 12) FROM {customers}""",
        "history": f"c, d, w, d, w, now(), 10, 'the first payment' FROM {customers}",
        "orders": f"""w, d, c, c, now(), CASE WHEN {is_delivered} THEN 1 + c % 10 END,
            {LINES_PER_ORDER}, 1 FROM {customers}""",
        "new_order": f"w, d, c FROM {customers} WHERE NOT {is_delivered}",
        "stock": f"""w, i, 10 + (i * 31 + w) % 91, {", ".join([note] * spec.DISTRICTS)},
            0, 0, 0, {data} FROM {warehouses}, {items}""",
        "order_line": f"""w, d, c, n, 1 + (c * 131 + n * 17 + d) % {scale.items}, w,
            CASE WHEN {is_delivered} THEN now() END, 5, CASE WHEN {is_delivered} THEN 0 ELSE n END,
            {note} FROM {customers}, generate_series(1, {LINES_PER_ORDER}) n""",
    }
    yield from (f"INSERT INTO {name} SELECT {select}" for name, select in selects.items())
    yield "ANALYZE"
