"""Hypothetical-set aggregates: ``rank(x) WITHIN GROUP (ORDER BY k)`` and its kin.

They tell where a row with the direct arguments as its sort keys would stand among a group's rows.
The executor finds the place (``HypotheticalRank``); what each aggregate makes of it is here.

Source: PostgreSQL docs, "Aggregate Functions": "Hypothetical-Set Aggregate Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.binder.coerce import coerce_to_common, common_type_of
from sql.errors import UndefinedFunction
from sql.functions.registry import AggregateFunction
from sql.types.catalog import FLOAT8, INT8

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import FunctionCall
    from sql.binder.bound import BoundExpr
    from sql.binder.state import BindState
    from sql.types.base import SqlType


class HypotheticalRank(NamedTuple):
    """How many of ``rows`` sort before the hypothetical one, with how many different keys.

    ``not_after`` counts its peers too.
    """

    before: int
    keys_before: int
    not_after: int
    rows: int


def _aggregate(
    oid: int, name: str, result: SqlType, finish: Callable[[HypotheticalRank], int | float]
) -> AggregateFunction:
    return AggregateFunction(
        oid, name, (), result, create=list, step=_step, finish=finish, strict=False,
        ordered_set=True, hypothetical=True,
    )  # fmt: skip


def _step(rows: list[tuple[object, ...]], *keys: object) -> list[tuple[object, ...]]:
    rows.append(keys)
    return rows


HYPOTHETICAL: Final = {
    aggregate.name: aggregate
    for aggregate in (
        _aggregate(3986, "rank", INT8, lambda place: place.before + 1),
        _aggregate(3988, "percent_rank", FLOAT8, lambda p: p.before / p.rows if p.rows else 0.0),
        _aggregate(
            3990, "cume_dist", FLOAT8, lambda place: (place.not_after + 1) / (place.rows + 1)
        ),
        _aggregate(3992, "dense_rank", INT8, lambda place: place.keys_before + 1),
    )
}


def check_count(node: FunctionCall, args: tuple[BoundExpr, ...]) -> None:
    """Raise 42883 unless a call has as many direct arguments as sort keys."""
    name, direct = node.name[-1], len(node.args)
    if direct == len(node.within_group):
        return
    types = ", ".join(a.type.display_name for a in args)
    raise UndefinedFunction(
        f"function {name}({types}) does not exist",
        span=node.span,
        hint=f"To use the hypothetical-set aggregate {name}, the number of hypothetical "
        f"direct arguments (here {direct}) must match the number of ordering columns "
        f"(here {len(node.within_group)}).",
    )


def unify(state: BindState, args: tuple[BoundExpr, ...]) -> tuple[BoundExpr, ...]:
    """Give each direct argument and its sort key one type; 42804."""
    half = len(args) // 2
    result = list(args)
    for index in range(half):
        pair = (args[index + half], args[index])
        common = common_type_of(state.resolver, pair, "WITHIN GROUP")
        result[index + half], result[index] = (
            coerce_to_common(state, e, common, "WITHIN GROUP") for e in pair
        )
    return tuple(result)
