"""The errors for uses that are not on the allow-list.

A refusal is a call that raises when it is given a value. So a statement that meets no row still
answers, and so does one that leaves such a column of a view unused. A dump with such a view loads.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import CallExpr
from sql.errors import FeatureNotSupported
from sql.functions.columns.system_columns import row_facts, stable_function
from sql.functions.registry import Function
from sql.types.catalog import ANY

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.bound import BoundExpr
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

_XMIN: Final = (
    "The xmin of a row is not a transaction id, and does not grow with time.",
    "Compare it for equality. To find changed rows, use a replication slot or a timestamp column.",
)
_COMMAND: Final = (
    "Rows do not record the commands that have written them.",
    'To find the rows of this transaction, use "xmin = pg_current_xact_id()::xid".',
)
_REASONS: Final = {
    "ctid": (
        "A ctid is computed from the row's key, and names no page.",
        "Compare the ctid as a value of type tid, or use the table's key.",
    ),
    "xmin": _XMIN,
    "xmax": (
        "Rows do not record the transactions that lock or delete them.",
        "Only an INSERT or a DELETE can return xmax. To find locked rows, use SKIP LOCKED.",
    ),
    "cmin": _COMMAND,
    "cmax": _COMMAND,
}


def _never(_: Datum) -> bool:
    return False


def refused(
    value: BoundExpr, kind: str, use: str, unless: Callable[[Datum], bool] = _never
) -> CallExpr:
    """Return a value that raises 0A000. ``use`` begins the message, as "sorting by" does."""
    column = "xmin" if kind == "age" else kind
    detail, hint = _REASONS[column]

    def check(_: ExecutionContext, datum: Datum) -> Datum:
        if unless(datum):
            return datum
        message = f'{use} system column "{column}" is not supported'
        raise FeatureNotSupported(message, detail=detail, hint=hint)

    function = Function(
        0, "refused", (ANY,), value.type, check, volatility="stable", needs_context=True
    )
    return CallExpr(function, (value,), value.type, typmod=value.typmod, span=value.span)


def stored_number_error() -> FeatureNotSupported:
    """Return the error for putting an ``xmin`` as a number into a table or a routine."""
    return FeatureNotSupported(
        'keeping system column "xmin" as a number is not supported',
        detail=_XMIN[0],
        hint=f"Keep it as type xid, in tables and in routines. {_XMIN[1]}",
    )


def refused_for_storing(value: BoundExpr) -> CallExpr:
    """Return a value that raises that error, unless it is the id of its own transaction."""

    async def check(context: ExecutionContext, datum: Datum) -> Datum:
        if datum != row_facts(context).shown_xid():
            raise stored_number_error()
        return datum

    function = stable_function("refused", value.type, check)
    return CallExpr(function, (value,), value.type, typmod=value.typmod, span=value.span)
