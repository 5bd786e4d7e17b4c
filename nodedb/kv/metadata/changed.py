"""For each relation, the timestamp since which it has had its current definition.

A read at an earlier timestamp may not use today's definition (PROTOCOL rule 49): a column may have
been missing, the rows stored elsewhere, or an index empty. Only existing relations are tracked, and
only changes that affect reading. Statistics, privileges, comments, defaults and constraints do not
count.

In a cluster with one data group, a transaction's rows get a later timestamp than its definitions
(``nodedb.txn.catalog_commit``). Its relations *await* the entry that reports that timestamp, and
count as changed from then.

This state changes only while an entry of the metadata group is applied. Key: ``relation id:8``;
value: ``timestamp:8``, both big-endian. An awaiting relation also has the key
``transaction:8 | relation id:8``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from nodedb.storage.engine import Engine
    from sql.catalog.changes import CatalogChange
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

SPACE: Final = "metadata.changed"
AWAITING_VERSION: Final = 10
"""The cluster version from which on every leader says when rows have appeared."""
_PAGE: Final = 1000
_ID_BYTES: Final = 8


class ChangeTimes:
    """The timestamps, in memory and in the engine."""

    def __init__(self, engine: Engine) -> None:
        self._space = engine.space(SPACE)
        self._changed_at: dict[int, int] = {}
        self.awaiting: dict[int, set[int]] = {}
        """Relations, by the transaction whose rows they await."""
        start = b"\0"
        while items := self._space.scan(start, None, _PAGE):
            for key, value in items:
                relation_id = int.from_bytes(key[-_ID_BYTES:], "big")
                if awaited := int.from_bytes(key[:-_ID_BYTES], "big"):
                    self.awaiting.setdefault(awaited, set()).add(relation_id)
                else:
                    self._changed_at[relation_id] = int.from_bytes(value, "big")
            start = items[-1][0] + b"\0"

    def note(
        self, before: CatalogSnapshot, change: CatalogChange, rows_at: int = 0, awaited: int = 0
    ) -> None:
        """Record a change that is about to be applied. It counts from its rows' timestamp."""
        for relation_id in change.deletes:
            if self._changed_at.pop(relation_id, None) is not None:
                self._space.delete(_key(relation_id))
        if not change.timestamp:
            return  # An older release wrote it, without a timestamp.
        timestamp = max(change.timestamp, rows_at)
        for descriptor in change.puts:
            if not isinstance(descriptor, (Table, View)):
                continue
            if _is_changed(before.get(descriptor.id), descriptor):
                self._put(descriptor.id, timestamp)
                if awaited:
                    self.awaiting.setdefault(awaited, set()).add(descriptor.id)
                    self._space.put(_key(awaited) + _key(descriptor.id), _key(timestamp))

    def note_rows(self, transaction_id: int, timestamp: int) -> None:
        """Record the timestamp at which a transaction's rows became visible."""
        for relation_id in sorted(self.awaiting.pop(transaction_id, ())):
            self._space.delete(_key(transaction_id) + _key(relation_id))
            if self._changed_at.get(relation_id, timestamp) < timestamp:
                self._put(relation_id, timestamp)

    def is_awaiting(self, relation_ids: Collection[int]) -> bool:
        """Tell whether ``newest_of`` may still rise for one of these relations."""
        return any(not each.isdisjoint(relation_ids) for each in self.awaiting.values())

    def _put(self, relation_id: int, timestamp: int) -> None:
        self._changed_at[relation_id] = timestamp
        self._space.put(_key(relation_id), _key(timestamp))

    def newest_of(self, relation_ids: Iterable[int]) -> int:
        """Return the timestamp of the last change to any of these relations, or 0 if unknown."""
        changed_at = self._changed_at
        return max((changed_at.get(relation_id, 0) for relation_id in relation_ids), default=0)


def _is_changed(old: AnyDescriptor | None, new: Table | View) -> bool:
    """Tell whether a query that reads the relation would notice."""
    if isinstance(new, View):
        return not isinstance(old, View) or _view_shape(old) != _view_shape(new)
    if not isinstance(old, Table) or _table_shape(old) != _table_shape(new):
        return True
    return not _readable_indexes(new) <= _readable_indexes(old)


def _view_shape(view: View) -> object:
    return view.schema_id, view.name, view.query


def _table_shape(table: Table) -> object:
    columns = [
        (c.name, c.type_oid, c.typmod, c.position, c.number, c.hidden, c.dropped)
        for c in table.columns
    ]
    return table.schema_id, table.name, table.storage_id, table.clustering_key, columns


def _readable_indexes(table: Table) -> set[int]:
    return {index.index_id for index in table.indexes if index.state == "public"}


def _key(number: int) -> bytes:
    return number.to_bytes(_ID_BYTES, "big")
