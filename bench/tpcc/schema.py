"""TPC-C's nine tables and ten foreign keys, and their first rows at any scale."""

from collections.abc import Iterator
from typing import NamedTuple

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


def _address(prefix: str) -> str:
    lines = (f"{prefix}_{each} varchar(20)" for each in ("street_1", "street_2", "city"))
    return f"{', '.join(lines)}, {prefix}_state char(2), {prefix}_zip char(9)"


_ADDRESS = "'12 Harbour Road', 'Second floor', 'Northfield', 'NF', '123411111'"
DISTRICT_NOTES = tuple(f"s_dist_{number:02}" for number in range(1, 11))
_ITEM = "i_id int PRIMARY KEY, i_im_id int, i_name varchar(24), i_price numeric(5,2), i_data varchar(50)"
_TABLES = {
    "warehouse": f"""w_id int PRIMARY KEY, w_name varchar(10), {_address("w")},
        w_tax numeric(4,4), w_ytd numeric(12,2)""",
    "district": f"""d_w_id int REFERENCES warehouse, d_id int, d_name varchar(10), {_address("d")},
        d_tax numeric(4,4), d_ytd numeric(12,2), d_next_o_id int, PRIMARY KEY (d_w_id, d_id)""",
    "customer": f"""c_w_id int, c_d_id int, c_id int, c_first varchar(16), c_middle char(2),
        c_last varchar(16), {_address("c")}, c_phone char(16), c_since timestamp, c_credit char(2),
        c_credit_lim numeric(12,2), c_discount numeric(4,4), c_balance numeric(12,2),
        c_ytd_payment numeric(12,2), c_payment_cnt int, c_delivery_cnt int, c_data varchar(500),
        PRIMARY KEY (c_w_id, c_d_id, c_id), FOREIGN KEY (c_w_id, c_d_id) REFERENCES district""",
    "history": """h_w_id int NOT NULL, h_d_id int, h_c_w_id int, h_c_d_id int, h_c_id int,
        h_date timestamp, h_amount numeric(6,2), h_data varchar(24),
        FOREIGN KEY (h_w_id, h_d_id) REFERENCES district,
        FOREIGN KEY (h_c_w_id, h_c_d_id, h_c_id) REFERENCES customer""",
    "orders": """o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamp,
        o_carrier_id int, o_ol_cnt int, o_all_local int, PRIMARY KEY (o_w_id, o_d_id, o_id),
        FOREIGN KEY (o_w_id, o_d_id, o_c_id) REFERENCES customer""",
    "new_order": """no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id),
        FOREIGN KEY (no_w_id, no_d_id, no_o_id) REFERENCES orders""",
    "stock": f"""s_w_id int REFERENCES warehouse, s_i_id int REFERENCES item, s_quantity int,
        s_ytd int, s_order_cnt int, s_remote_cnt int, s_data varchar(50),
        {", ".join(f"{name} char(24)" for name in DISTRICT_NOTES)}, PRIMARY KEY (s_w_id, s_i_id)""",
    "order_line": """ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int,
        ol_supply_w_id int, ol_delivery_d timestamp, ol_quantity int, ol_amount numeric(6,2),
        ol_dist_info char(24), PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number),
        FOREIGN KEY (ol_w_id, ol_d_id, ol_o_id) REFERENCES orders,
        FOREIGN KEY (ol_supply_w_id, ol_i_id) REFERENCES stock""",
}
"""Each table's first column is its warehouse."""


def tables(*, is_sharded: bool, shared: str = "replicated") -> Iterator[str]:
    """Yield the DDL. ``shared`` is the distribution of ``item`` beside sharded tables."""
    yield f"CREATE TABLE item ({_ITEM})" + f" WITH (distribution = '{shared}')" * is_sharded
    for name, columns in _TABLES.items():
        sharding = f" WITH (distribute_by = '{columns.split()[0]}')" * is_sharded
        yield f"CREATE TABLE {name} ({columns}){sharding}"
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
        "history": f"w, d, w, d, c, now(), 10, 'the first payment' FROM {customers}",
        "orders": f"""w, d, c, c, now(), CASE WHEN {is_delivered} THEN 1 + c % 10 END,
            {LINES_PER_ORDER}, 1 FROM {customers}""",
        "new_order": f"w, d, c FROM {customers} WHERE NOT {is_delivered}",
        "stock": f"""w, i, 10 + (i * 31 + w) % 91, 0, 0, 0, {data},
            {", ".join([note] * len(DISTRICT_NOTES))} FROM {warehouses}, {items}""",
        "order_line": f"""w, d, c, n, 1 + (c * 131 + n * 17 + d) % {scale.items}, w,
            CASE WHEN {is_delivered} THEN now() END, 5, CASE WHEN {is_delivered} THEN 0 ELSE n END,
            {note} FROM {customers}, generate_series(1, {LINES_PER_ORDER}) n""",
    }
    yield from (f"INSERT INTO {name} SELECT {select}" for name, select in selects.items())
    yield "ANALYZE"
