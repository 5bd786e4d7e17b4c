"""TPC-C's tables and transactions: clauses 1.3 and 2.4 to 2.8 of its specification, revision 5.11.

A transaction is a generator without I/O. It yields a statement followed by its parameters, and is
sent the rows of the answer. Its caller begins and ends the block. ``w``, ``d``, ``c`` and ``o`` are
the numbers of a warehouse, a district, a customer and an order, as in the columns' names.

The repository's benchmark runs the same transactions, also against older releases. It therefore
loads this file by its path, and the file may import only the standard library.
"""

from collections.abc import Generator, Sequence
from decimal import Decimal
from typing import Any, Final, TypeVar

_Outcome = TypeVar("_Outcome")
Steps = Generator[tuple[Any, ...], Sequence[Sequence[Any]], _Outcome]

DISTRICTS: Final = 10
DISTRICT_NOTES: Final = tuple(f"s_dist_{number:02}" for number in range(1, DISTRICTS + 1))
_ADDRESS: Final = (
    "{0}_street_1 varchar(20), {0}_street_2 varchar(20), {0}_city varchar(20),"
    " {0}_state char(2), {0}_zip char(9)"
)
TABLES: Final = {
    "warehouse": f"""w_id int PRIMARY KEY, w_name varchar(10), {_ADDRESS.format("w")},
        w_tax numeric(4,4), w_ytd numeric(12,2)""",
    "district": f"""d_w_id int, d_id int, d_name varchar(10), {_ADDRESS.format("d")},
        d_tax numeric(4,4), d_ytd numeric(12,2), d_next_o_id int, PRIMARY KEY (d_w_id, d_id)""",
    "customer": f"""c_w_id int, c_d_id int, c_id int, c_first varchar(16), c_middle char(2),
        c_last varchar(16), {_ADDRESS.format("c")}, c_phone char(16),
        c_since timestamptz DEFAULT now(), c_credit char(2), c_credit_lim numeric(12,2),
        c_discount numeric(4,4), c_balance numeric(12,2), c_ytd_payment numeric(12,2),
        c_payment_cnt int, c_delivery_cnt int, c_data varchar(500),
        PRIMARY KEY (c_w_id, c_d_id, c_id)""",
    "history": """h_c_id int, h_c_d_id int, h_c_w_id int, h_d_id int, h_w_id int,
        h_date timestamptz DEFAULT now(), h_amount numeric(6,2), h_data varchar(24)""",
    "orders": """o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamptz DEFAULT now(),
        o_carrier_id int, o_ol_cnt int, o_all_local int, PRIMARY KEY (o_w_id, o_d_id, o_id)""",
    "new_order": "no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id)",
    "order_line": """ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int,
        ol_supply_w_id int, ol_delivery_d timestamptz, ol_quantity int, ol_amount numeric(6,2),
        ol_dist_info char(24), PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number)""",
    "item": """i_id int PRIMARY KEY, i_im_id int, i_name varchar(24), i_price numeric(5,2),
        i_data varchar(50)""",
    "stock": f"""s_w_id int, s_i_id int, s_quantity int,
        {", ".join(f"{name} char(24)" for name in DISTRICT_NOTES)}, s_ytd int, s_order_cnt int,
        s_remote_cnt int, s_data varchar(50), PRIMARY KEY (s_w_id, s_i_id)""",
}
"""Each table's columns and primary key."""

_CUSTOMER: Final = "c_w_id = $1 AND c_d_id = $2 AND c_id = $3"
_DISTRICT: Final = "d_w_id = $1 AND d_id = $2"
_LINES: Final = "ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3"
_NOTE: Final = " ".join(f"WHEN {n} THEN {name}" for n, name in enumerate(DISTRICT_NOTES, 1))

# New order

NUMBER_ORDER: Final = f"""UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE {_DISTRICT}
    RETURNING d_next_o_id - 1, d_tax"""
ADD_ORDER: Final = "INSERT INTO orders VALUES ($1, $2, $3, $4, localtimestamp, NULL, $5, $6)"
QUEUE_ORDER: Final = "INSERT INTO new_order VALUES ($1, $2, $3)"
TAKE_STOCK: Final = f"""UPDATE stock
    SET s_quantity = s_quantity - $3 + CASE WHEN s_quantity - $3 < 10 THEN 91 ELSE 0 END,
        s_ytd = s_ytd + $3, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $4
    WHERE s_w_id = $1 AND s_i_id = $2
    RETURNING CASE $5::int {_NOTE} END AS note, s_quantity, s_data"""
ADD_LINE: Final = "INSERT INTO order_line VALUES ($1, $2, $3, $4, $5, $6, NULL, $7, $8, $9)"

# Payment

PAY_WAREHOUSE: Final = """UPDATE warehouse SET w_ytd = w_ytd + $2 WHERE w_id = $1
    RETURNING w_name, w_street_1, w_street_2, w_city, w_state, w_zip"""
PAY_DISTRICT: Final = f"""UPDATE district SET d_ytd = d_ytd + $3 WHERE {_DISTRICT}
    RETURNING d_name, d_street_1, d_street_2, d_city, d_state, d_zip"""
NAMESAKES: Final = """SELECT c_id FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3
    ORDER BY c_first"""
CHARGE: Final = f"""UPDATE customer
    SET c_balance = c_balance - $4, c_ytd_payment = c_ytd_payment + $4,
        c_payment_cnt = c_payment_cnt + 1
    WHERE {_CUSTOMER}
    RETURNING c_credit, c_balance, c_first, c_middle, c_last, c_street_1, c_street_2, c_city,
        c_state, c_zip, c_phone, c_since, c_credit_lim, c_discount"""
NOTE_BAD_CREDIT: Final = f"UPDATE customer SET c_data = left($4 || c_data, 500) WHERE {_CUSTOMER}"
ADD_HISTORY: Final = """INSERT INTO history
    (h_w_id, h_d_id, h_c_w_id, h_c_d_id, h_c_id, h_date, h_amount, h_data)
    VALUES ($1, $2, $3, $4, $5, localtimestamp, $6, $7)"""

# Order status

BALANCE: Final = f"SELECT c_balance, c_first, c_middle, c_last FROM customer WHERE {_CUSTOMER}"
LAST_ORDER: Final = """SELECT o_id, o_entry_d, o_carrier_id FROM orders
    WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 ORDER BY o_id DESC LIMIT 1"""
LINES: Final = f"""SELECT ol_amount, ol_i_id, ol_supply_w_id, ol_quantity, ol_delivery_d
    FROM order_line WHERE {_LINES}"""

# Delivery

OLDEST_ORDER: Final = """SELECT no_o_id FROM new_order WHERE no_w_id = $1 AND no_d_id = $2
    ORDER BY no_o_id LIMIT 1 FOR UPDATE"""
UNQUEUE_ORDER: Final = "DELETE FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3"
SET_CARRIER: Final = """UPDATE orders SET o_carrier_id = $4
    WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3 RETURNING o_c_id"""
DELIVER_LINES: Final = f"UPDATE order_line SET ol_delivery_d = localtimestamp WHERE {_LINES}"
ORDER_TOTAL: Final = f"SELECT sum(ol_amount) FROM order_line WHERE {_LINES}"
BILL: Final = f"""UPDATE customer SET c_balance = c_balance + $4,
    c_delivery_cnt = c_delivery_cnt + 1 WHERE {_CUSTOMER}"""

# Stock level

NEXT_ORDER: Final = f"SELECT d_next_o_id FROM district WHERE {_DISTRICT}"
LOW_STOCK: Final = """SELECT count(DISTINCT s_i_id) FROM order_line JOIN stock ON s_i_id = ol_i_id
    WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id < $3 AND ol_o_id >= $3 - 20
        AND s_w_id = $1 AND s_quantity < $4"""


class MissingTpccRow(Exception):
    """A row that a transaction needs is not there. The message is a sentence."""


def open_order(w: int, d: int, c: int, suppliers: Sequence[int]) -> Steps[Any]:
    """Clause 2.4: enter a new order without its lines, and return its number.

    ``suppliers`` has the warehouse of each line. The caller adds the lines, singly or together.
    """
    o = yield from _first(f"district {w}/{d}", NUMBER_ORDER, w, d)
    yield ADD_ORDER, w, d, o, c, len(suppliers), int(set(suppliers) == {w})
    yield QUEUE_ORDER, w, d, o
    return o


def payment(w: int, d: int, cw: int, cd: int, customer: int | str, amount: Decimal) -> Steps[None]:
    """Clause 2.5: a customer of district ``cw``/``cd`` pays at district ``w``/``d``."""
    warehouse_name = yield from _first(f"warehouse {w}", PAY_WAREHOUSE, w, amount)
    district_name = yield from _first(f"district {w}/{d}", PAY_DISTRICT, w, d, amount)
    c = yield from _customer_id(cw, cd, customer)
    credit = yield from _first(f"customer {c} of {cw}/{cd}", CHARGE, cw, cd, c, amount)
    if credit == "BC":
        yield NOTE_BAD_CREDIT, cw, cd, c, f"{c} {cd} {cw} {d} {w} {amount}"
    yield ADD_HISTORY, w, d, cw, cd, c, amount, f"{warehouse_name}    {district_name}"


def order_status(w: int, d: int, customer: int | str) -> Steps[tuple[Any, int]]:
    """Clause 2.6: return the number of a customer's last order, and how many lines were found."""
    c = yield from _customer_id(w, d, customer)
    yield from _first(f"customer {c} of {w}/{d}", BALANCE, w, d, c)
    if not (orders := (yield LAST_ORDER, w, d, c)):
        raise MissingTpccRow(f"customer {c} of {w}/{d} has no order")
    o = orders[0][0]
    return o, len((yield LINES, w, d, o))


def delivery(w: int, districts: int, carrier: int) -> Steps[None]:
    """Clause 2.7: deliver each district's oldest new order, unless another client just has."""
    for d in range(1, districts + 1):
        for (o,) in (yield OLDEST_ORDER, w, d):
            yield UNQUEUE_ORDER, w, d, o
            c = yield from _first(f"order {o} of {w}/{d}", SET_CARRIER, w, d, o, carrier)
            yield DELIVER_LINES, w, d, o
            ((total,),) = yield ORDER_TOTAL, w, d, o
            yield BILL, w, d, c, total


def stock_level(w: int, d: int, threshold: int) -> Steps[None]:
    """Clause 2.8: count the items of the last twenty orders that run out."""
    o = yield from _first(f"district {w}/{d}", NEXT_ORDER, w, d)
    yield LOW_STOCK, w, d, o, threshold


def _customer_id(w: int, d: int, customer: int | str) -> Steps[Any]:
    """Return an id as it is, and for a last name its middle bearer's (clause 2.5.2.2)."""
    if isinstance(customer, int):
        return customer
    if not (namesakes := (yield NAMESAKES, w, d, customer)):
        raise MissingTpccRow(f"customer {customer} of {w}/{d} is not there")
    return namesakes[(len(namesakes) - 1) // 2][0]


def _first(row_name: str, *statement: object) -> Steps[Any]:
    """Return the first value of a statement's only row."""
    if not (rows := (yield statement)):
        raise MissingTpccRow(f"{row_name} is not there")
    return rows[0][0]
