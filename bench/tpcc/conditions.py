"""TPC-C's twelve consistency conditions, in the standard's order, and one for the stock.

Each says that some terms add up to zero for every key. The eleventh counts deliveries, because as
the standard has it, it holds only until the first one.
"""

from collections.abc import Callable

from bench.application.work import Rows
from bench.tpcc.schema import Scale

_DELIVERED = """o_w_id, o_d_id, o_c_id, -ol_amount FROM orders JOIN order_line
    ON (ol_w_id, ol_d_id, ol_o_id) = (o_w_id, o_d_id, o_id) WHERE ol_delivery_d IS NOT NULL"""
_ORDER, _LINE = "o_w_id, o_d_id, o_id", "ol_w_id, ol_d_id, ol_o_id"
CONDITIONS = {
    "a warehouse has earned what its districts have": (
        "w_id, 0, 0, w_ytd FROM warehouse",
        "d_w_id, 0, 0, -d_ytd FROM district",
    ),
    "a district's next number follows its newest order": (
        "d_w_id, d_id, 0, d_next_o_id - 1 FROM district",
        "o_w_id, o_d_id, 0, -max(o_id) FROM orders GROUP BY 1, 2",
        "d_w_id, d_id, 1, max(d_next_o_id) - 1 - max(no_o_id) FROM district"
        " JOIN new_order ON (no_w_id, no_d_id) = (d_w_id, d_id) GROUP BY 1, 2",
    ),
    "the waiting orders have no gap": (
        "no_w_id, no_d_id, 0, max(no_o_id) - min(no_o_id) + 1 - count(*) FROM new_order"
        " GROUP BY 1, 2",
    ),
    "a district has the lines of its orders": (
        "o_w_id, o_d_id, 0, o_ol_cnt FROM orders",
        "ol_w_id, ol_d_id, 0, -1 FROM order_line",
    ),
    "an order waits until it has a carrier": (
        f"{_ORDER}, 1 FROM orders WHERE o_carrier_id IS NULL",
        "no_w_id, no_d_id, no_o_id, -1 FROM new_order",
    ),
    "an order has its lines": (f"{_ORDER}, o_ol_cnt FROM orders", f"{_LINE}, -1 FROM order_line"),
    "lines are delivered with their order": (
        f"{_ORDER}, o_ol_cnt FROM orders WHERE o_carrier_id IS NULL",
        f"{_LINE}, -1 FROM order_line WHERE ol_delivery_d IS NULL",
    ),
    "a warehouse has earned its payments": (
        "w_id, 0, 0, w_ytd FROM warehouse",
        "h_w_id, 0, 0, -h_amount FROM history",
    ),
    "a district has earned its payments": (
        "d_w_id, d_id, 0, d_ytd FROM district",
        "h_w_id, h_d_id, 0, -h_amount FROM history",
    ),
    "a balance is the deliveries less the payments": (
        "c_w_id, c_d_id, c_id, c_balance FROM customer",
        "h_c_w_id, h_c_d_id, h_c_id, h_amount FROM history",
        _DELIVERED,
    ),
    "an order waits or has been delivered": (
        "o_w_id, o_d_id, 0, 1 FROM orders WHERE o_id > {scale.delivered}",
        "no_w_id, no_d_id, 0, -1 FROM new_order",
        "c_w_id, c_d_id, 0, -c_delivery_cnt FROM customer",
    ),
    "a customer owes or has paid the deliveries": (
        "c_w_id, c_d_id, c_id, c_balance + c_ytd_payment FROM customer",
        _DELIVERED,
    ),
    "the stock has given what was ordered": (
        "s_w_id, s_i_id, 0, s_ytd FROM stock",
        "ol_supply_w_id, ol_i_id, 0, -ol_quantity FROM order_line"
        " WHERE ol_o_id > {scale.customers}",
    ),
}
"""Each term selects a key of three parts, and an amount."""


def broken(ask: Callable[[str], Rows], scale: Scale) -> list[str]:
    """Return the conditions that do not hold."""

    def offenders(terms: tuple[str, ...]) -> Rows:
        union = " UNION ALL ".join(f"SELECT {term}" for term in terms).format(scale=scale)
        return ask(f"SELECT 1 FROM ({union}) t (a, b, c, n) GROUP BY a, b, c HAVING sum(n) <> 0")

    return [name for name, terms in CONDITIONS.items() if offenders(terms)]
