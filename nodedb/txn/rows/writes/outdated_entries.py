"""Writes to a table with outdated indexes, whose entries prove nothing (ADR 0134).

A writer locks the unique keys that it brings, finds the rows that have them, and corrects
the entries of those keys in its own buffer. The usual checks then give the right answer. Every
writer that takes or gives up a key locks it, so what it found holds until the transaction ends.
It asks the process's ``key_directory`` for the rows, and scans the table if that cannot tell.
"""

from __future__ import annotations

from contextlib import closing
from hashlib import blake2b
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, NamedTuple

from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.txn.encoding.table_codec import former_values, index_values
from nodedb.txn.rows.cursors.scan import RowScan
from nodedb.txn.rows.writes.key_directory import DirectorySearch
from nodedb.txn.rows.writes.row_locks import lock_present, lock_values
from sql.catalog.key_orders import has_other_library, key_equality
from sql.catalog.key_versions.key_changes import UNTRUSTED
from sql.errors import ObjectNotInPrerequisiteState
from sql.indexes.classes import key_type
from sql.indexes.differing_keys import is_mixed, possible_keys

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Sequence

    from nodedb.txn.encoding.table_codec import IndexCodec, Values
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.store import TableAccess
    from sql.types.base import Row


class _Entry(NamedTuple):
    key: bytes
    pointer: bytes
    vshard: int
    is_unique: bool


def _digest(key: bytes, pointer: bytes) -> int:
    return int.from_bytes(blake2b(key + pointer, digest_size=16).digest())


class OutdatedEntries:
    """One outdated index, for one batch in which the rows ``come`` replace the rows ``gone``."""

    def __init__(self, store: RowView, access: TableAccess, index: IndexCodec) -> None:
        self._store = store
        self._access = access
        self._codec = store.codec_of(access.table)
        self._index = index
        self._makers = dict(access.makers)

    async def before_write(self, gone: Sequence[Row], come: Sequence[Row]) -> None:
        """Lock the unique keys that rows are about to take, and correct their entries."""
        self._refuse_other_library()
        codec, put = self._codec, self._store.buffer.put
        if not self._index.index.unique:
            return
        pairs = zip_longest(gone, come)
        moves = [(old, new) for old, new in pairs if not (old and new and self._stays(old, new))]
        keys = await self._lock_keys([new for _, new in moves if new])
        holders = await self._holders(keys)
        changing = {codec.key_of(old) for old, _ in moves if old}
        for key in keys:
            if key not in holders and self._store.locker.newest_payload(key) is not None:
                put(key, b"", self._index.vshard_of(key))
            # Of stored duplicates, one that keeps the key must end up with the entry.
            for row in sorted(holders.get(key, ()), key=lambda r: codec.key_of(r) not in changing):
                for entry in self._entries(self._values(row), row):
                    put(entry.key, entry.pointer, entry.vshard)

    async def lock_holder(self, row: Row, mode: int | None) -> Row | None:
        """Do as ``row_locks.lock_holder`` for the key of a proposed row."""
        store, codec = self._store, self._codec
        while True:
            mark = len(store.transaction.held)
            holders = await self._holders(await self._lock_keys([row]))
            if not holders:
                return None
            store.locker.locks.release_since(
                store.transaction, mark
            )  # Rows are locked before keys.
            key, rows = holders.popitem()
            row_key = store.locker.row_key(codec, codec.clustering_of(rows[0]))
            found = await lock_present(store, codec, row_key, mode)
            if found is not None and (mode is None or self._key_of(found) == key):
                return found
            store.locker.locks.release_since(store.transaction, mark)

    async def are_right(self, checkpoint: Callable[[], Awaitable[None]]) -> bool:
        """Tell whether the index has just the entries that this node would make of the rows."""
        store, balance = self._store, 0
        cursor = RowScan(
            store.scan_keys([self._codec.rows.whole()]), self._codec, None, store.fetching
        )
        while rows := await cursor.next_batch():
            for row in rows:
                entries = self._entries(index_values(self._index, self._makers, row), row)
                balance += sum(_digest(each.key, each.pointer) for each in entries)
                await checkpoint()
        scan = store.scan_keys([self._index.entries.whole()])
        while items := await scan.next_batch():
            balance -= sum(_digest(key, pointer) for key, pointer in items)
            await checkpoint()
        return not balance

    def _refuse_other_library(self) -> None:
        """Raise 55000 while a node with the index's own collation library may still read it."""
        index = self._index.index
        is_read = index.key_version != UNTRUSTED and self._store.manager.cluster_version()
        if is_read and any(map(has_other_library, index.keys)):
            raise ObjectNotInPrerequisiteState(
                f'index "{index.name}" has a collation version mismatch',
                hint="The cluster sets it aside within seconds.",
            )

    def _values(self, row: Row) -> Values | None:
        return former_values(self._index, self._makers, row)

    def _key(self, values: Values | None) -> bytes | None:
        return None if values is None else self._index.shared_key(values)

    def _key_of(self, row: Row) -> bytes | None:
        return self._key(self._values(row))

    def _stays(self, old: Row, new: Row) -> bool:
        return self._values(old) == self._values(new) and not self._codec.is_respelled(old, new)

    def _entries(self, values: Values | None, row: Row) -> list[_Entry]:
        codec, index = self._codec, self._index
        if values is None:
            return []
        clustering = codec.clustering_of(row)
        vshard = codec.entry_vshard(
            index, self._key(values) if index.index.unique else None, clustering
        )
        if index.tokens is None:
            key, is_unique = index.entry_key(values, clustering)
            return [_Entry(key, codec.encode_clustering(clustering), vshard, is_unique)]
        pointer = index.tokens.pointer(row_key := codec.key_of(row), vshard)
        keys = sorted(index.tokens.keys(values, row_key))
        return [_Entry(key, pointer, vshard, is_unique=False) for key in keys]

    async def _lock_keys(self, rows: Sequence[Row]) -> Collection[bytes]:
        """Lock and return the unique keys of rows, also against nodes that compute others."""
        index, table = self._index, self._codec.table
        keys = {key: own for own in map(self._values, rows) if own and (key := self._key(own))}
        is_shared = bool(self._store.manager.cluster_version())
        differs = is_shared and is_mixed(index.index)
        for values in keys.values() if differs else ():
            await self._lock_parts(values, has_expressions=False)
        if is_shared:
            near = (
                each for own in keys.values() for each in possible_keys(table, index.index, own)
            )
            await self._lock(filter(None, map(self._key, near)))
        else:
            await self._lock(keys)
        is_by_library = any(key.ordering for key in index.index.keys)
        for values in keys.values() if is_by_library else ():
            await self._lock_parts(values, has_expressions=True)
        return keys

    async def _lock_parts(self, values: Values, *, has_expressions: bool) -> None:
        """Lock those parts of a key on which all nodes agree."""
        index, table = self._index.index, self._codec.table
        plain = [
            (key_type(table, part), value)
            for part, value in zip(index.keys, values, strict=True)
            if value is not None and key_equality(part).is_deterministic
            if has_expressions or part.expression is None
        ]
        await lock_values(self._store, table, index.index_id, plain)

    async def _lock(self, keys: Iterable[bytes]) -> None:
        places = [(key, self._index.vshard_of(key)) for key in dict.fromkeys(keys)]
        if places:
            for key, _ in places[await self._store.locker.lock_free(places, ROW_UPDATE) :]:
                await self._store.locker.acquire(key, ROW_UPDATE)

    async def _holders(self, keys: Collection[bytes]) -> dict[bytes, list[Row]]:
        """Return the newest rows that have some locked keys, the transaction's own included."""
        found: dict[bytes, list[Row]] = {}
        if not keys:
            return found
        store, table = self._store, self._codec.table
        await store.catch_up(table)
        view = store.current()

        def take(rows: Sequence[Row]) -> None:
            for row in rows:
                if (key := self._key_of(row)) is not None and key in keys:
                    found.setdefault(key, []).append(row)

        search = DirectorySearch(view, self._access, self._index, self._key_of)
        if (candidates := await search.candidates(keys)) is not None:
            take(candidates)
            return found
        cursor = RowScan(
            view.scan_keys([self._codec.rows.whole()]), self._codec, None, view.fetching
        )
        while rows := await cursor.next_batch():
            take(rows)
            await store.let_others_run()
        return found


async def write_around(
    store: RowView,
    access: TableAccess,
    gone: Sequence[Row],
    come: Sequence[Row],
    write: Coroutine[Any, Any, None],
) -> None:
    """Run a write, with what the table's outdated indexes need before it."""
    with closing(write):
        for index in store.codec_of(access.table).outdated_indexes:
            await OutdatedEntries(store, access, index).before_write(gone, come)
        await write
