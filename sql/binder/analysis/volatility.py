"""What the value of a bound expression depends on, besides its columns.

Source: PostgreSQL docs, "Function Volatility Categories".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import BoundExpr, CallExpr, CastExpr
from sql.binder.tree import called_function, walk

if TYPE_CHECKING:
    from sql.types.base import SqlType

_TEXT_CONCATENATIONS: Final = frozenset(("textanycat", "anytextcat"))
"""``text || anything``: stable, but taken for the cast to text that it stands for."""
_SESSION_TYPES: Final = frozenset(("date", "timestamp", "timestamptz", "interval", "money"))


def is_volatile(bound: BoundExpr) -> bool:
    """Tell whether an expression may have effects, or another value each time."""
    return any(f and f.volatility == "volatile" for f in map(called_function, walk(bound)))


def is_immutable(bound: BoundExpr) -> bool:
    """Tell whether an expression depends on nothing but its columns."""
    for node in walk(bound):
        function = called_function(node)
        if isinstance(node, CallExpr) and node.function.name in _TEXT_CONCATENATIONS:
            if any(is_session_type(argument.type) for argument in node.args):
                return False
        elif function is not None:
            if function.volatility != "immutable":
                return False
        elif (
            type(node) is CastExpr and node.method == "text" and _text_cast_depends_on_session(node)
        ):
            return False
    return True


def _text_cast_depends_on_session(node: CastExpr) -> bool:
    """Tell whether a cast by text reads or writes what the session's settings shape."""
    target = (node.type.element or node.type).base
    return (
        is_session_type(node.operand.type)
        or is_session_type(target)
        or target.name in ("time", "timetz")
    )


def is_session_type(sql_type: SqlType) -> bool:
    """Tell whether the text of a type's values depends on settings or on the catalog."""
    element = (sql_type.element or sql_type).base
    return (
        element.name in _SESSION_TYPES
        or element.name.startswith("reg")
        or element.kind in ("c", "e", "p")
    )
