"""TPC-C's five transactions in PL/pgSQL, each as a function and as a procedure."""

import re
from collections.abc import Iterator

from bench.tpcc.statements import DISCOUNT, ITEM, WAREHOUSE_TAX, spec

UNKNOWN_ITEM = "TC001"
"""The SQLSTATE by which a new order rolls back."""


def _with(text: str, arguments: str) -> str:
    """Put expressions in the place of a statement's parameters."""
    values = arguments.split(", ")
    return re.sub(r"\$(\d)", lambda number: values[int(number[1]) - 1], text)


def _by_name(district: str) -> str:
    return f"""IF c = 0 THEN
            namesakes := ARRAY({_with(spec.NAMESAKES, f"{district}, surname")});
            c := namesakes[(cardinality(namesakes) + 1) / 2];
        END IF"""


_ROUTINES = {
    "new_order": (
        "w int, d int, c int, suppliers int[], items int[], quantities int[]",
        f"""DECLARE
        o int; tax numeric; local_tax numeric; buyer record; article record; shelf record;
        supplier int; wanted int; quantity int; amount numeric;
    BEGIN
        {_with(WAREHOUSE_TAX, "w")} INTO STRICT tax;
        {_with(DISCOUNT, "w, d, c")} INTO STRICT buyer;
        {_with(spec.NUMBER_ORDER, "w, d")} INTO STRICT o, local_tax;
        {_with(spec.ADD_ORDER, "w, d, o, c, cardinality(items), (w = ALL (suppliers))::int")};
        {_with(spec.QUEUE_ORDER, "w, d, o")};
        result := 0;
        FOR n IN 1 .. cardinality(items) LOOP
            supplier := suppliers[n]; wanted := items[n]; quantity := quantities[n];
            {_with(ITEM, "wanted")} INTO article;
            IF NOT FOUND THEN
                RAISE 'there is no item %', wanted USING ERRCODE = '{UNKNOWN_ITEM}';
            END IF;
            {_with(spec.TAKE_STOCK, "supplier, wanted, quantity, (supplier <> w)::int, d")}
                INTO STRICT shelf;
            amount := quantity * article.i_price;
            {_with(spec.ADD_LINE, "w, d, o, n, wanted, supplier, quantity, amount, shelf.note")};
            result := result + amount;
        END LOOP;
        result := result * (1 - buyer.c_discount) * (1 + tax + local_tax);
    END""",
    ),
    "payment": (
        "w int, d int, cw int, cd int, c int, surname text, amount numeric",
        f"""DECLARE
        house record; area record; payer record; namesakes int[];
    BEGIN
        {_with(spec.PAY_WAREHOUSE, "w, amount")} INTO STRICT house;
        {_with(spec.PAY_DISTRICT, "w, d, amount")} INTO STRICT area;
        {_by_name("cw, cd")};
        {_with(spec.CHARGE, "cw, cd, c, amount")} INTO STRICT payer;
        IF payer.c_credit = 'BC' THEN
            {_with(spec.NOTE_BAD_CREDIT, "cw, cd, c, concat_ws(' ',c,cd,cw,d,w,amount)")};
        END IF;
        {_with(spec.ADD_HISTORY, "w, d, cw, cd, c, amount, house.w_name || '    ' || area.d_name")};
        result := payer.c_balance;
    END""",
    ),
    "order_status": (
        "w int, d int, c int, surname text",
        f"""DECLARE
        buyer record; newest record; line record; namesakes int[];
    BEGIN
        {_by_name("w, d")};
        {_with(spec.BALANCE, "w, d, c")} INTO STRICT buyer;
        {_with(spec.LAST_ORDER, "w, d, c")} INTO STRICT newest;
        result := 0;
        FOR line IN {_with(spec.LINES, "w, d, newest.o_id")} LOOP
            result := result + line.ol_amount;
        END LOOP;
    END""",
    ),
    "delivery": (
        "w int, districts int, carrier int",
        f"""DECLARE
        o int; c int; total numeric;
    BEGIN
        result := 0;
        FOR d IN 1 .. districts LOOP
            {_with(spec.OLDEST_ORDER, "w, d")} INTO o;
            CONTINUE WHEN NOT FOUND;
            {_with(spec.UNQUEUE_ORDER, "w, d, o")};
            {_with(spec.SET_CARRIER, "w, d, o, carrier")} INTO STRICT c;
            {_with(spec.DELIVER_LINES, "w, d, o")};
            {_with(spec.ORDER_TOTAL, "w, d, o")} INTO total;
            {_with(spec.BILL, "w, d, c, total")};
            result := result + 1;
        END LOOP;
    END""",
    ),
    "stock_level": (
        "w int, d int, threshold int",
        f"""DECLARE
        o int;
    BEGIN
        {_with(spec.NEXT_ORDER, "w, d")} INTO STRICT o;
        {_with(spec.LOW_STOCK, "w, d, o, threshold")} INTO result;
    END""",
    ),
}


def definitions() -> Iterator[str]:
    """Yield the DDL. A procedure has its function's name after ``do_``."""
    for name, (parameters, body) in _ROUTINES.items():
        rest = f"({parameters}, OUT result numeric) LANGUAGE plpgsql AS $$ {body} $$"
        yield f"CREATE FUNCTION {name}{rest}"
        yield f"CREATE PROCEDURE do_{name}{rest}"
