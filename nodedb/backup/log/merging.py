"""Merges a table's rows from a backup with the log's changes, as one stream in key order.

A backup has no keys, so they are made again, for the chunks that a change falls into. Each change
must find the backup as it found the table: else the two are not of one history, and nothing is
restored.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Final

from msgspec.msgpack import Ext
from msgspec.structs import replace

from nodedb.backup.errors import BackupFailed
from nodedb.backup.stream import split_rows
from nodedb.storage.codecs.long_values import MARK, ValueReference
from nodedb.storage.codecs.stamps import unstamped
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.descriptors.user_types import make_known
from sql.catalog.key_versions.key_changes import with_trusted_primary_key
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.backup.log.changed_rows import ChangedRows, RowState
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

BATCH_BYTES: Final = 1 << 20


class MergedTable:
    """One pass over a table as it is in ``catalog``."""

    def __init__(self, catalog: CatalogSnapshot, table: Table, changed: ChangedRows) -> None:
        self._catalog = catalog
        self._table = table
        self._changed = changed
        self._states = changed.of(table.storage_id)
        self._next = next(self._states, None)
        self.is_changed = self._next is not None
        self._keyed: Table | None = None

    def batches(self, chunks: Iterable[bytes]) -> Iterator[list[bytes]]:
        """Yield the rows, given the backup's chunks. Raises BackupFailed."""
        batch: list[bytes] = []
        byte_count = 0
        for rows in self._stretches(chunks):
            batch += rows
            byte_count += sum(map(len, rows))
            if byte_count >= BATCH_BYTES:
                yield batch
                batch, byte_count = [], 0
        if batch:
            yield batch

    def _stretches(self, chunks: Iterable[bytes]) -> Iterator[Sequence[bytes]]:
        for rows in map(split_rows, chunks):
            if not rows or self._next is None or self._next.key > self._keys(rows[-1:])[0]:
                yield rows
                continue
            keys, at = self._keys(rows), 0
            while state := self._up_to(keys[-1]):
                place = bisect_left(keys, state.key, at)
                if place > at:
                    yield rows[at:place]
                is_there = keys[place] == state.key
                yield self._take(state, rows[place] if is_there else b"")
                at = place + is_there
            yield rows[at:]
        while self._next is not None:
            yield self._take(self._next, b"")

    def _up_to(self, key: bytes) -> RowState | None:
        return self._next if self._next is not None and self._next.key <= key else None

    def _take(self, state: RowState, old: bytes) -> Sequence[bytes]:
        """Return what stands in the place of a row of the backup, or of none."""
        if bool(state.is_new) == bool(old) and self._table.storage_id not in self._changed.joined:
            raise self._misfit("has a row that the log inserts" if old else "lacks a row")
        self._next = next(self._states, None)
        if not state.row:
            return ()
        return (self._inline(state.row, old) if MARK in state.row else unstamped(state.row),)

    def _inline(self, row: bytes, old: bytes) -> bytes:
        """Return a row with its long values inside, as a backup has it."""
        values = list(decode_stored(row))
        for position, each in enumerate(values):
            if type(each) is not Ext:
                continue
            reference = ValueReference.read(each)
            if self._table.columns[position].dropped:
                values[position] = None
            elif data := self._changed.long_value(self._table.storage_id, reference.name):
                values[position] = data.decode() if reference.widest else data
            else:
                values[position] = self._unchanged(old, position, reference)
        return encode_stored(tuple(values))

    def _unchanged(self, old: bytes, position: int, reference: ValueReference) -> str | bytes:
        values = decode_stored(old) if old else ()
        value = values[position] if position < len(values) else None
        if not isinstance(value, str | bytes) or len(value) != reference.length:
            raise self._misfit("lacks a long value")
        return value

    def _keys(self, rows: Sequence[bytes]) -> list[bytes]:
        self._keyed = self._keyed or self._key_alone()
        codec = codec_of(self._keyed)
        return codec.keys_of(codec.batch_decoder(frozenset(self._keyed.clustering_key))(rows, 0))

    def _key_alone(self) -> Table:
        """Return the table without anything that this process would have to know for nothing."""
        table, key = self._table, self._table.clustering_key
        if any(table.columns[position].type_oid >= FIRST_USER_ID for position in key):
            make_known(self._catalog.everything())
        columns = tuple(
            each if each.position in key else replace(each, dropped=True, type_oid=BOOL.oid)
            for each in table.columns
        )
        return replace(with_trusted_primary_key(table), columns=columns, indexes=())

    def _misfit(self, what: str) -> BackupFailed:
        return BackupFailed(
            f'the log does not go on from the backup: there table "{self._table.name}" {what}'
        )
