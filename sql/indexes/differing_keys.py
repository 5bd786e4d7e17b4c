"""What the writers of a constraint lock while nodes may compute different keys (ADR 0164).

Two writers of the same row meet at the lock of its key. That fails if their nodes have different
rules for a time zone, because each of them locks another key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.key_versions.key_changes import UNCHECKED, outdated_indexes
from sql.indexes.classes import key_type
from sql.types.times.calendar import USECS_PER_DAY

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index, Table
    from sql.types.base import Datum, Row

_HOUR: Final = USECS_PER_DAY // 24
_FINITE_DAYS: Final = 100_000_000


def is_mixed(index: Index) -> bool:
    """Tell whether nodes are known to differ. All of them then lock the plain columns alone."""
    return index.outside_inputs is not None and index.outside_inputs.is_mixed


def possible_keys(table: Table, index: Index, key: Row) -> list[Row]:
    """Return a key among those that a node with unknown rules may make of the same row.

    An older release locks only its own key. New rules for a zone nearly always move its clocks by
    an hour, so this node also locks the times and dates next to its own.
    """
    if outdated_indexes(table).get(index.index_id) != UNCHECKED:
        return [key]
    types = [key_type(table, each).base.name if each.expression else "" for each in index.keys]
    earlier, later = (
        tuple(_moved(name, value, sign) for name, value in zip(types, key, strict=True))
        for sign in (-1, 1)
    )
    return [key] if earlier == key else [earlier, key, later]


def _moved(type_name: str, value: Datum, sign: int) -> Datum:
    if type(value) is not int:
        return value
    if type_name == "date" and abs(value) < _FINITE_DAYS:
        return value + sign
    if type_name in ("timestamp", "timestamptz") and abs(value) < _FINITE_DAYS * USECS_PER_DAY:
        return value + sign * _HOUR
    return (value + sign * _HOUR) % USECS_PER_DAY if type_name == "time" else value
