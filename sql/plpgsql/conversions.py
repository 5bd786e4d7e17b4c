"""PL/pgSQL's conversions: a cast for assignment where there is one, else by way of the text."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import BoundExpr, CastExpr
from sql.binder.coerce import coerce_with_typmod
from sql.functions.containers.domains import has_domains, input_cast

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.types.base import SqlType


def converted(state: BindState, value: BoundExpr, target: SqlType, typmod: int) -> BoundExpr:
    """Return an expression as one of any type; what does not fit fails when it is evaluated."""
    result = coerce_with_typmod(state, value, target, typmod, "assignment")
    return converted_by_text(state, value, target, typmod) if result is None else result


def converted_by_text(
    state: BindState, value: BoundExpr, target: SqlType, typmod: int
) -> BoundExpr:
    """Return an expression as one of another type, by printing and reading its value."""
    base = target.base
    read = CastExpr(value, base, "text")
    if has_domains(state.catalog, base):
        read = CastExpr(read, base, "function", input_cast(base, None))
    return converted(state, read, target, typmod)
