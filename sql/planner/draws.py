"""Which sequences a batch of rows is sure to draw from: their values can be asked for together."""

from collections.abc import Iterable
from typing import Any

from sql.binder import bound as b
from sql.planner.walk import walk


def drawn_sequences(expressions: Iterable[Any]) -> tuple[int, ...]:
    """Return a sequence's OID for each expression that is its ``nextval``, cast or not.

    None at all beside anything else that might look at a sequence, or set it.
    """
    drawn, others = [], []
    for each in expressions:
        call = each
        while isinstance(call, b.CastExpr):
            call = call.operand
        match call:
            case b.CallExpr(args=(b.Const(value=int() as oid),)) if call.function.name == "nextval":
                drawn.append(oid)
            case _:
                others.append(each)
    return () if not drawn or any(map(_may_interfere, walk(tuple(others)))) else tuple(drawn)


def _may_interfere(node: Any) -> bool:
    if not isinstance(node, b.CallExpr) or node.function.volatility != "volatile":
        return False
    return node.function.name not in ("random", "gen_random_uuid", "clock_timestamp")
