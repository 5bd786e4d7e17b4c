"""For each relation, the timestamp since which it has had its current definition.

A read at an earlier timestamp may not use today's definition (PROTOCOL rule 49): a column may have
been missing, the rows stored elsewhere, or an index empty. Only existing relations are tracked, and
only changes that affect reading. Statistics, privileges, comments, defaults and constraints do not
count.

Below cluster version 16, a transaction's rows could get a later timestamp than its definitions.
Its relations then *await* the entry that reports that timestamp, and count as changed from then.

A change of distribution counts too, but the past stays readable in the table's former storage. Two
further kinds of entry say so: since when each new storage has had the rows, and since when the
table has been the same apart from such changes. A new NOT NULL is such a change too.

This state changes only while an entry of the metadata group is applied. Key: ``relation id:8``;
value: ``timestamp:8``, both big-endian. An awaiting relation also has the key
``transaction:8 | relation id:8``. The further entries have ``_STORAGE`` or ``_DEFINED`` added to
their ids.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View
from sql.catalog.key_versions.former_storages import as_former, distributed_as

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from nodedb.storage.engine import Engine
    from sql.catalog.changes import CatalogChange
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

SPACE: Final = "metadata.changed"
_PAGE: Final = 1000
_ID_BYTES: Final = 8
_STORAGE: Final = 1 << 32
_DEFINED: Final = 2 << 32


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
        times = self._changed_at
        self.last_change = max(times.values(), default=0)
        """No ``newest_of`` is later."""
        successions = (at for n, at in times.items() if n & _STORAGE or _DEFINED + n in times)
        self.last_succession = max(successions, default=0)
        """No ``storage_since`` is later, nothing in ``lost_until``, and no new NOT NULL."""
        self.lost_until: dict[int, int] = {}
        """By table, the time of a rewrite whose former storage is gone, or could not be kept.

        It is only in memory, as are the transactions that it concerns.
        """

    def note(
        self, before: CatalogSnapshot, change: CatalogChange, rows_at: int = 0, awaited: int = 0
    ) -> None:
        """Record a change that is about to be applied. It counts from its rows' timestamp."""
        for relation_id in change.deletes:
            self._forget(relation_id, _DEFINED + relation_id)
        if not change.timestamp:
            return  # An older release wrote it, without a timestamp.
        timestamp = max(change.timestamp, rows_at)
        for descriptor in change.puts:
            if not isinstance(descriptor, (Table, View)):
                continue
            old, number = before.get(descriptor.id), descriptor.id
            if not _is_changed(old, descriptor):
                continue
            if _is_only_redistributed(old, descriptor):
                self._put(_DEFINED + number, self.defined_since(number))
            else:
                self._forget(_DEFINED + number)
            self._put(number, timestamp, awaited)

    def note_storages(
        self,
        before: CatalogSnapshot,
        change: CatalogChange,
        rows_at: int,
        awaited: int,
        *,
        keeps_rewritten: bool,
    ) -> None:
        """Record the storages that a change makes successors, at its rows' exact timestamp."""
        for relation_id in change.deletes:
            self._forget(*_storage_entries(before.get(relation_id)))
            self.lost_until.pop(relation_id, None)
        for new in change.puts:
            if isinstance(new, Table) and (old := before.table(new.id)) is not None:
                if old.storage_id == new.storage_id:
                    for each in old.former_storages:
                        if each.rows is not None and each.storage_id not in new.side_storage_ids:
                            self._note_lost(new, self.storage_since(each.successor_id))
                elif not keeps_rewritten and _is_rewritten(old, new, change):
                    self._note_lost(new, rows_at or change.timestamp)
                self._forget(*(_storage_entries(old) - _storage_entries(new)))
                if _is_successor(old, new) or new.storage_id == old.next_storage_id:
                    self._put(_STORAGE + new.storage_id, rows_at or change.timestamp, awaited)

    def note_not_nulls(self, before: CatalogSnapshot, change: CatalogChange) -> None:
        """Count a new NOT NULL as a change after which the past stays readable."""
        for new in change.puts:
            if not isinstance(new, Table) or (old := before.table(new.id)) is None:
                continue
            pairs = zip(old.columns, new.columns, strict=False)
            if self._changed_at.get(new.id, 0) < change.timestamp and any(
                b.not_null > a.not_null for a, b in pairs
            ):
                self._put(_DEFINED + new.id, self.defined_since(new.id))
                self._put(new.id, change.timestamp)
                self.last_succession = max(self.last_succession, change.timestamp)

    def _note_lost(self, table: Table, timestamp: int) -> None:
        self.lost_until[table.id] = timestamp
        self.last_succession = max(self.last_succession, timestamp)

    def note_rows(self, transaction_id: int, timestamp: int) -> None:
        """Record the timestamp at which a transaction's rows became visible."""
        for relation_id in sorted(self.awaiting.pop(transaction_id, ())):
            self._space.delete(_key(transaction_id) + _key(relation_id))
            if self._changed_at.get(relation_id, timestamp) < timestamp:
                self._put(relation_id, timestamp)

    def is_awaiting(self, relation_ids: Collection[int]) -> bool:
        """Tell whether ``newest_of`` may still rise for one of these relations."""
        return any(not each.isdisjoint(relation_ids) for each in self.awaiting.values())

    def _put(self, number: int, timestamp: int, awaited: int = 0) -> None:
        self._changed_at[number] = timestamp
        self.last_change = max(self.last_change, timestamp)
        self._space.put(_key(number), _key(timestamp))
        if number & _STORAGE:
            self.last_succession = max(self.last_succession, timestamp)
        if awaited:
            self.awaiting.setdefault(awaited, set()).add(number)
            self._space.put(_key(awaited) + _key(number), _key(timestamp))

    def _forget(self, *numbers: int) -> None:
        for number in numbers:
            if self._changed_at.pop(number, None) is not None:
                self._space.delete(_key(number))

    def storage_since(self, storage_id: int) -> int:
        """Return when a storage took the rows over from another one; 0 if it never did."""
        return self._changed_at.get(_STORAGE + storage_id, 0)

    def defined_since(self, relation_id: int) -> int:
        """Return the timestamp of a relation's last change that leaves no readable past."""
        return self._changed_at.get(_DEFINED + relation_id, self._changed_at.get(relation_id, 0))

    def has_readable_past(self, table_id: int) -> bool:
        """Tell whether a table's last change was one of its distribution, or a new NOT NULL."""
        return _DEFINED + table_id in self._changed_at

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


def _is_successor(old: Table, new: Table) -> bool:
    return any(each.storage_id == old.storage_id for each in new.former_storages)


def _is_rewritten(old: Table, new: Table, change: CatalogChange) -> bool:
    """Tell whether a new storage comes from neither TRUNCATE, a refresh nor a distribution."""
    if new.temporary_session or new.stored_query is not None or _is_successor(old, new):
        return False
    is_alike = (old.columns, old.clustering_key) == (new.columns, new.clustering_key)
    return not (is_alike and any(tag.startswith("TRUNCATE") for tag in change.statements))


def _is_only_redistributed(old: AnyDescriptor | None, new: Table | View) -> bool:
    if not (isinstance(old, Table) and isinstance(new, Table) and _is_successor(old, new)):
        return False
    if new.former_storages[-1].rows is not None:
        return False
    return not _is_changed(old, distributed_as(new, as_former(old, new.storage_id)))


def _storage_entries(table: AnyDescriptor | None) -> set[int]:
    if not isinstance(table, Table):
        return set()
    return {_STORAGE + each for each in (table.storage_id, *table.side_storage_ids)}


def _view_shape(view: View) -> object:
    return view.schema_id, view.name, view.query


def _table_shape(table: Table) -> object:
    columns = [
        (c.name, c.type_oid, c.typmod, c.position, c.number, c.hidden, c.dropped)
        for c in table.columns
    ]
    return table.schema_id, table.name, table.storage_id, table.clustering_key, columns


def _readable_indexes(table: Table) -> set[tuple[int, int]]:
    return {(each.index_id, each.key_version) for each in table.indexes if each.state == "public"}


def _key(number: int) -> bytes:
    return number.to_bytes(_ID_BYTES, "big")
