"""Keys between the two tables of a foreign key, where dates and timestamps are compared."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.functions.times.datetimes import date_to_timestamp, timestamp_to_date
from sql.functions.times.zones import session_zone, to_local, to_utc
from sql.types.catalog import DATE, TIMESTAMP, TIMESTAMPTZ

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.catalog.descriptor import ForeignKey, Table
    from sql.executor.constraints.key_partitions import Key
    from sql.functions.context import ExecutionContext
    from sql.types.base import SqlType


class KeyCast:
    """From the types of one end to those of the other."""

    __slots__ = ("_pairs",)

    def __init__(self, pairs: Sequence[tuple[SqlType, SqlType]]) -> None:
        self._pairs = pairs

    @classmethod
    def to_parent(cls, key: ForeignKey, child: Table, parent: Table) -> KeyCast | None:
        """Return the cast of a child's keys; None where equal values have equal datums."""
        pairs = [
            (child.columns[own].type.base, parent.columns[other].type.base)
            for own, other in zip(key.columns, key.referenced_columns, strict=True)
        ]
        return cls(pairs) if any(map(_differ, pairs)) else None

    @property
    def back(self) -> KeyCast:
        """The cast in the other direction."""
        return KeyCast([(target, source) for source, target in self._pairs])

    def assigned(self, key: Key, context: ExecutionContext) -> Key:
        """Return a key as the other end would store it."""
        return tuple(
            _cast(value, *pair, context) if value is not None and _differ(pair) else value
            for value, pair in zip(key, self._pairs, strict=True)
        )

    def equals(self, keys: Iterable[Key], context: ExecutionContext) -> dict[Key, Key]:
        """Return keys by what equals them at the other end; no date equals a time of day."""
        back = self.back
        cast = ((self.assigned(key, context), key) for key in keys)
        return {other: key for other, key in cast if back.assigned(other, context) == key}


def _differ(pair: tuple[SqlType, SqlType]) -> bool:
    return pair[0] is not pair[1] and all(each in (DATE, TIMESTAMP, TIMESTAMPTZ) for each in pair)


def _cast(value: Any, source: SqlType, target: SqlType, context: ExecutionContext) -> Any:
    if source is DATE:
        value = date_to_timestamp(value)
    elif source is TIMESTAMPTZ:
        value = to_local(value, session_zone(context))
    if target is TIMESTAMPTZ:
        return to_utc(value, session_zone(context))
    return timestamp_to_date(value) if target is DATE else value
