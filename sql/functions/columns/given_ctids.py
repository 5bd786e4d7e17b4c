"""Checks the ctids that a statement is given, by a client or from a table (ADR 0189).

A move or a rewrite copies rows, and the copies have other serials. An older ``ctid`` would then
silently miss a row that nobody has updated. So a statement notes the ctids that it is given and
those of the rows that may be copies, and fails if two of them differ only in the serial. It also
fails for a ``ctid`` whose number fits no key, as after ADD PRIMARY KEY.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, cast

from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.errors import (
    InvalidTextRepresentation,
    ObjectNotInPrerequisiteState,
    SerializationFailure,
)
from sql.functions.columns.row_addresses import address_of, number_at, number_near, refuse_slot
from sql.functions.columns.system_columns import identity_at, map_key, row_facts, stable_function
from sql.types.array import ArrayValue
from sql.types.catalog import BOOL, TID
from sql.types.scalar_text import tid_in, tid_out
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.columns.system_columns import RowMap
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.types.base import Datum, SqlType

_GIVEN: Final = b"g"
_COPY: Final = b"c"
_SELECT_AGAIN: Final = "Select the ctid again, or name the row by its key."


def members_of(context: ExecutionContext, root_id: int) -> tuple[list[Table], bool]:
    """Return the tables of a hierarchy, and whether some of their rows may be copies."""
    if (found := context.cache.get((members_of, root_id))) is None:
        snapshot = context.catalog.snapshot
        root = snapshot.table(root_id)
        assert root is not None
        members = list(Hierarchy(snapshot, root).members)
        found = members, any(map(row_facts(context).has_copies, members))
        context.cache[members_of, root_id] = found
    return cast("tuple[list[Table], bool]", found)


def _note(context: ExecutionContext, root_id: int, ctid: Tid, side: bytes, other: bytes) -> None:
    """Remember a row's ctid on one side of a comparison, and look for its row on the other."""
    if (found := context.cache.get(_note)) is None:
        found = context.cache[_note] = row_facts(context).new_map()
    notes = cast("RowMap", found)
    key, value = map_key(root_id, address_of(number_near(ctid))), map_key(0, ctid)
    if notes.get(key + other) not in (None, value):
        raise SerializationFailure(
            "could not compare the ctid of a row, because rows have moved since it was read",
            hint=_SELECT_AGAIN,
        )
    notes.put(key + side, value, len(key) + len(value))


def _check_given(context: ExecutionContext, root_id: int, tid: Tid) -> None:
    refuse_slot(tid)
    members, has_copies = members_of(context, root_id)
    if (number := number_at(tid)) is None or not has_copies:
        return
    fitting = next((each for each in members if identity_at(context, each.id, number)), None)
    if fitting is None:
        raise ObjectNotInPrerequisiteState(
            f'ctid {tid_out(tid)} fits no key of table "{members[0].name}"',
            detail="It is of another table, or from before a change of the primary key.",
            hint=_SELECT_AGAIN,
        )
    if fitting is not members[0]:  # The next value is probably of the same member.
        members.remove(fitting)
        members.insert(0, fitting)
    _note(context, root_id, tid, _GIVEN, _COPY)


async def _given(context: ExecutionContext, root_id: int, value: Datum) -> Datum:
    if context.cache.get((_given, root_id)) is value:
        return value  # An array that is compared with each row.
    context.cache[_given, root_id] = value
    for each in value.elements if type(value) is ArrayValue else (value,):
        if type(each) is str:
            with suppress(InvalidTextRepresentation):  # Such a text equals no ctid.
                _check_given(context, root_id, tid_in(each))
        elif each is not None:
            _check_given(context, root_id, each)
    return value


async def _is_given(context: ExecutionContext, root_id: int, value: Datum) -> bool:
    await _given(context, root_id, value)
    return True


async def _sought(context: ExecutionContext, root_id: int, ctid: Tid, may_be_copy: bool) -> Tid:  # noqa: FBT001
    if may_be_copy:
        _note(context, root_id, ctid, _COPY, _GIVEN)
    return ctid


@weak_cache
def giving(sql_type: SqlType) -> Function:
    """Return ``f(root table id, value)``, which checks and returns a tid, its text or an array."""
    return stable_function("given", sql_type, _given)


def membership() -> Function:
    """Return ``f(ctid, array)``, which searches an array without reading it for each row."""

    async def is_among(context: ExecutionContext, ctid: Tid, array: ArrayValue) -> bool:
        known = context.cache.get(is_among)
        if known is None or known[0] is not array:
            known = context.cache[is_among] = array, frozenset(array.elements)
        return ctid in known[1]

    return stable_function("is_among", BOOL, is_among)


IS_GIVEN: Final = stable_function("is_given", BOOL, _is_given, strict=False)
"""The same as ``giving``, as a condition that all rows pass."""
SOUGHT: Final = stable_function("ctid", TID, _sought)
"""``f(root table id, ctid, may_be_copy)`` returns a ctid that is compared with such values."""
