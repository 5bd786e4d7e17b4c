"""Built-in trigger functions.

Source: PostgreSQL docs, "Trigger Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table
from sql.errors import TriggerProtocolViolated
from sql.functions.text_search.triggers import update_vector

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.programs import TriggerCall
    from sql.types.base import Row

_PLAIN: Final = frozenset((int, str, bytes, bool))
_BY_COLUMN: Final = {3752: False, 3753: True}
"""The two that keep a tsvector, and whether a column names the configuration."""


def are_identical(before: Row, after: Row) -> bool:
    """Tell whether values stay as they are: 1.0 and 1.00 are equal, but written otherwise."""
    return before == after and all(
        old is new or type(old) in _PLAIN or repr(old) == repr(new)
        for old, new in zip(before, after, strict=True)
    )


def _misused(how: str) -> TriggerProtocolViolated:
    return TriggerProtocolViolated(f"suppress_redundant_updates_trigger: must be called {how}")


def _suppress_redundant_updates(
    call: TriggerCall, _context: ExecutionContext, old: Row | None, new: Row | None
) -> Row | None:
    if call.operation != "UPDATE":
        raise _misused("on update")
    if call.timing != "BEFORE":
        raise _misused("before update")
    if old is None or new is None:
        raise _misused("for each row")
    return None if are_identical(old, new) else new


def source_columns(call: TriggerCall) -> frozenset[int]:
    """Return the columns of which an UPDATE must assign one for a function to act; none for any."""
    if call.routine_id not in _BY_COLUMN or not isinstance(call.relation, Table):
        return frozenset()
    columns = [call.relation.column_by_name.get(name) for name in call.arguments[2:]]
    return frozenset(each.position for each in columns if each and None not in columns)


def called_directly() -> None:
    """Refuse suppress_redundant_updates_trigger() in an expression (39P01)."""
    raise _misused("as trigger")


BUILT_IN_TRIGGERS: Final[dict[int, Callable[..., Row | None]]] = {
    1291: _suppress_redundant_updates,
    **{oid: partial(update_vector, by_column=is_so) for oid, is_so in _BY_COLUMN.items()},
}
"""By their OIDs in pg_proc."""
