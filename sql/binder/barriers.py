"""Views WITH (security_barrier): their users' conditions must not see the rows that they hide.

A routine can show its arguments in a notice, a cast or a division in its error.

Source: PostgreSQL docs, "Rules and Privileges".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.tree import children, walk

if TYPE_CHECKING:
    from sql.catalog.descriptor import View

_SILENT: Final = (b.ColumnVar, b.BoolExpr, b.NullTestExpr, b.BooleanTestExpr)
_FALSE: Final = ("f", "n", "of", "0")
"""What the spellings of false begin with."""


def is_barrier(view: View) -> bool:
    """Tell whether a view is a security barrier."""
    return not dict(view.options).get("security_barrier", "false").lower().startswith(_FALSE)


def is_leakproof(condition: Any) -> bool:
    """Tell whether a condition shows nothing of its columns but its value: comparisons do."""
    if not any(type(node) is b.ColumnVar for node in walk(condition)):
        return True
    match condition:
        case b.CallExpr() | b.ScalarArrayExpr():
            is_silent = condition.operator is not None and bool(condition.operator.comparison)
        case b.CastExpr():
            is_silent = condition.method == "relabel" and condition.typmod < 0
        case _:
            is_silent = isinstance(condition, _SILENT)
    return is_silent and all(map(is_leakproof, children(condition)))
