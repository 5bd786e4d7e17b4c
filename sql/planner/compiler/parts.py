"""Long lists in expressions, regrouped so that each group becomes a function of its own.

Nothing can suspend Python's compiler, so it is never given more than some hundred lines of a list.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

from sql.binder import bound as b
from sql.binder.immutable import immutable

PART_ITEMS: Final = 64
LIST_ITEMS_MAX: Final = 2 * PART_ITEMS
"""Lists up to this length stay as they are."""


@immutable(eq=False)
class Outlined:
    """An expression to be computed in a function of its own; inside generated code only."""

    expression: Any


@immutable(eq=False)
class TupleOf:
    """The tuple of some expressions' values."""

    expressions: Sequence[Any]


@immutable(eq=False)
class AllTrue:
    """Whether all conditions are true, up to the first that is not. Only within ``Outlined``."""

    conditions: Sequence[Any]


def groups(items: Sequence[Any]) -> list[tuple[Any, ...]]:
    """Cut a list into those of its parts."""
    return [tuple(items[at : at + PART_ITEMS]) for at in range(0, len(items), PART_ITEMS)]


def regrouped(expression: Any) -> Any:
    """Return an AND, OR, CASE or COALESCE with a list that is short enough, and the same value."""
    match expression:
        case b.BoolExpr(operands=operands) if len(operands) > LIST_ITEMS_MAX:
            parts: Any = [Outlined(replace(expression, operands=each)) for each in groups(operands)]
            return regrouped(replace(expression, operands=tuple(parts)))
        case b.CaseExpr(whens=whens) if len(whens) > LIST_ITEMS_MAX:
            # Without an operand of its own the rest sees that of the whole.
            rest: Any = Outlined(replace(expression, operand=None, whens=whens[PART_ITEMS:]))
            return replace(expression, whens=whens[:PART_ITEMS], default=rest)
        case b.CoalesceExpr(args=args) if len(args) > LIST_ITEMS_MAX:
            parts = [Outlined(replace(expression, args=each)) for each in groups(args)]
            return regrouped(replace(expression, args=tuple(parts)))
        case _:
            return expression
