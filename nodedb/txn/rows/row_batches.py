"""Writes a batch of rows with bulk operations, provided that no row needs special handling.

Each method does for a batch what ``nodedb.txn.rows.writes.row_writes`` does row by row. It returns
False, with nothing written or locked, if a key is in use or locked, a row's key changes, an index
expression fails, or an index is deferrable or under construction. The caller then goes row by row,
and so finds the transaction to wait for or the row at fault.
"""

from __future__ import annotations

from itertools import compress
from operator import itemgetter, ne
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ROW_UPDATE
from nodedb.txn.encoding.table_codec import index_values, token_changes
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction
    from sql.types.base import Row

BATCH_ROWS_MIN: Final = 8
"""Fewer rows are as quick one by one."""
TOKEN_ROWS_MAX: Final = 128
"""In a table with an inverted index, this many rows are written per loop iteration."""
NO_ROWS_FAULT: Final = ("40", "53", "55", "57")
"""Classes of errors that another try would not raise again: deadlocks, limits, cancellations."""


class RowChange:
    """The keys that a change of one row deletes (``gone``) and then writes (``come``)."""

    __slots__ = ("come", "gone")

    def __init__(self) -> None:
        self.gone: list[tuple[bytes, int]] = []
        self.come: list[tuple[bytes, bytes, int]] = []


async def portions(pause: Callable[[], Awaitable[None]], count: int) -> AsyncIterator[slice]:
    """Yield slices of rows that may have hundreds of entries each, pausing between them."""
    for start in range(0, count, TOKEN_ROWS_MAX):
        if start:
            await pause()
        yield slice(start, start + TOKEN_ROWS_MAX)


class _Writes(NamedTuple):
    """Keys of one index with their new payloads. Unique keys have to be locked."""

    keys: list[bytes]
    payloads: list[bytes]
    vshards: list[int]
    is_unique: bool


class BatchWriter:
    """Writes rows of one table for one transaction; ``makers`` as in ``index_values``."""

    __slots__ = ("_codec", "_makers", "_manager", "_transaction")

    def __init__(
        self,
        manager: RunningTransactions,
        transaction: Transaction,
        codec: TableCodec,
        makers: dict[int, Any],
    ) -> None:
        self._manager = manager
        self._transaction = transaction
        self._codec = codec
        self._makers = makers

    def insert(self, rows: Sequence[Row]) -> bool:
        """Insert rows whose keys, and unique entries, are free and were not written before."""
        codec = self._codec
        if not codec.has_settled_indexes:
            return False
        keys = codec.keys_of(rows)
        vshards = codec.vshards_of(keys, rows)
        entries = self._all_entries(codec.indexes, rows, vshards)
        if entries is None:
            return False
        come = [
            _Writes(keys, codec.payloads_of(rows), vshards, is_unique=True),
            *entries,
        ]
        # Under an exclusive table lock no row locks are needed, so a table that was just emptied or
        # rewritten is filled without a million of them.
        is_alone = self._manager.locks.holds(self._transaction, codec.table.id, ACCESS_EXCLUSIVE)
        return self._write(come, is_alone=is_alone)

    def enter(self, index: IndexCodec, rows: Sequence[Row], *, is_alone: bool = False) -> bool:
        """Write one index's entries for rows that no transaction is changing.

        ``is_alone`` says that no other row of the table is being changed either.
        """
        if index.is_deferrable:
            return False
        vshards = self._codec.vshards_of(self._codec.keys_of(rows), rows)
        entries = self._all_entries((index,), rows, vshards)
        return entries is not None and self._write(entries, is_alone=is_alone)

    def put_tokens(self, index: IndexCodec, rows: Sequence[Row]) -> None:
        """Like ``enter``, for an inverted index. Errors of its expression are raised."""
        keys = self._codec.keys_of(rows)
        changes = [
            token_changes(index, self._makers, None, new) for new in zip(keys, rows, strict=True)
        ]
        self._write(_token_writes(index, changes, keys, self._codec.vshards_of(keys, rows)))

    def _changed_tokens(
        self,
        index: IndexCodec,
        olds: Sequence[Row] | None,
        news: Sequence[Row] | None,
        vshards: list[int],
    ) -> list[_Writes] | None:
        """Return an inverted index's writes for these rows; None if it fails for one."""
        keys = self._codec.keys_of(news or olds or ())
        before, after = (
            [None] * len(keys) if rows is None else list(zip(keys, rows, strict=True))
            for rows in (olds, news)
        )
        try:
            changes = [
                token_changes(index, self._makers, *row) for row in zip(before, after, strict=True)
            ]
        except SqlError as error:
            if error.sqlstate[:2] in NO_ROWS_FAULT:
                raise
            return None
        return _token_writes(index, changes, keys, vshards)

    def update(self, olds: Sequence[Row], news: Sequence[Row]) -> bool:
        """Replace locked rows that keep their keys."""
        codec = self._codec
        if not codec.has_settled_indexes:
            return False
        keys = codec.keys_of(news)
        if keys != codec.keys_of(olds) or (
            codec.indexes and not codec.has_one_form and any(map(codec.is_respelled, olds, news))
        ):
            return False
        vshards = codec.vshards_of(keys, news)
        gone: list[_Writes] = []
        come = [_Writes(keys, codec.payloads_of(news), vshards, is_unique=False)]
        for index in codec.indexes:
            if index.tokens is not None:
                if (tokens := self._changed_tokens(index, olds, news, vshards)) is None:
                    return False
                come += tokens
                continue
            before = self._values(index, olds)
            if before is None or (after := self._values(index, news)) is None:
                return False
            changed = list(map(ne, before, after))
            if any(changed):
                theirs = list(compress(vshards, changed))
                for rows, values, found in ((olds, before, gone), (news, after, come)):
                    chosen = list(compress(rows, changed)), list(compress(values, changed))
                    found.extend(self._entries(index, *chosen, theirs, go=found is gone))
        return self._write([*gone, *come])

    def delete(self, rows: Sequence[Row]) -> bool:
        """Delete rows that are locked for it already."""
        codec = self._codec
        keys = codec.keys_of(rows)
        if not codec.has_settled_indexes or not self._holds_all(keys):
            return False
        vshards = codec.vshards_of(keys, rows)
        entries = self._all_entries(codec.indexes, rows, vshards, go=True)
        tombstones = _Writes(keys, [b""] * len(keys), vshards, is_unique=False)
        return entries is not None and self._write([*entries, tombstones])

    def _values(self, index: IndexCodec, rows: Sequence[Row]) -> list[Values | None] | None:
        """Return what ``index_values`` does for each row; None if it fails for one."""
        if index.columns is not None:
            return list(map(index.columns, rows))
        try:
            return [index_values(index, self._makers, row) for row in rows]
        except SqlError as error:
            if error.sqlstate[:2] in NO_ROWS_FAULT:
                raise
            return None

    def _all_entries(
        self,
        indexes: Sequence[IndexCodec],
        rows: Sequence[Row],
        vshards: list[int],
        *,
        go: bool = False,
    ) -> list[_Writes] | None:
        found: list[_Writes] = []
        for index in indexes:
            if index.tokens is not None:
                olds, news = (rows, None) if go else (None, rows)
                if (tokens := self._changed_tokens(index, olds, news, vshards)) is None:
                    return None
                found += tokens
                continue
            values = None
            if index.columns is None and (values := self._values(index, rows)) is None:
                return None
            found += self._entries(index, rows, values, vshards, go=go)
        return found

    def _entries(
        self,
        index: IndexCodec,
        rows: Sequence[Row],
        values: list[Values | None] | None,
        vshards: list[int],
        *,
        go: bool,
    ) -> list[_Writes]:
        """Return the entries of rows in these vshards; ``values`` may be left to plain indexes."""
        codec = self._codec
        payloads = [b""] * len(rows) if go else codec.pointers_of(rows)
        if index.columns is not None:
            if (keys := index.keys_of(rows)) is not None:
                theirs = index.vshards_of(keys) if index.is_unique else vshards
                return [_Writes(keys, payloads, theirs, index.is_unique)]
            values = self._values(index, rows)
        assert values is not None
        shared, unique = (_Writes([], [], [], is_unique) for is_unique in (False, True))
        for row, own, payload, vshard in zip(rows, values, payloads, vshards, strict=True):
            if own is not None:
                key, is_unique = index.entry_key(own, codec.clustering_of(row))
                kind = unique if is_unique else shared
                kind.keys.append(key)
                kind.payloads.append(payload)
                kind.vshards.append(index.vshard_of(key) if is_unique else vshard)
        return [each for each in (shared, unique) if each.keys]

    def _write(self, everything: Sequence[_Writes], *, is_alone: bool = False) -> bool:
        """Lock the unique keys, check that the new ones are free, and buffer everything."""
        if not self._claim([each for each in everything if each.is_unique], is_alone=is_alone):
            return False
        put_all = self._transaction.buffer.put_all
        for keys, payloads, vshards, is_unique in everything:
            put_all(keys, payloads, vshards, are_new=is_unique and bool(payloads[0]))
        return True

    def _claim(self, unique: Sequence[_Writes], *, is_alone: bool) -> bool:
        manager, transaction = self._manager, self._transaction
        locks, mark = manager.locks, len(transaction.held)
        for keys, payloads, _, _ in unique:
            if is_alone:
                is_ours = len(set(keys)) == len(keys)
            else:
                is_ours = locks.claim_to_write(transaction, keys)
            if not is_ours or (payloads[0] and not _are_free(manager, transaction.buffer, keys)):
                locks.release_since(transaction, mark)
                return False
        return True

    def _holds_all(self, keys: list[bytes]) -> bool:
        return self._manager.locks.holds_all(self._transaction, keys, ROW_UPDATE)


class RoutedBatchWriter(BatchWriter):
    """The same in a cluster, where the caller has asked the leaders for the locks beforehand."""

    __slots__ = ("_participants",)

    def __init__(self, routed: RoutedKeys, codec: TableCodec, makers: dict[int, Any]) -> None:
        super().__init__(routed.router.running, routed.transaction, codec, makers)
        self._participants = routed.participants

    def enter(self, index: IndexCodec, rows: Sequence[Row], *, is_alone: bool = False) -> bool:
        """Refuse a unique index before computing its entries, because nobody has locked those."""
        return not index.is_unique and super().enter(index, rows, is_alone=is_alone)

    def _claim(self, unique: Sequence[_Writes], *, is_alone: bool) -> bool:
        del is_alone
        return all(self._are_ready(each.keys, to_insert=bool(each.payloads[0])) for each in unique)

    def _are_ready(self, keys: list[bytes], *, to_insert: bool) -> bool:
        """Tell whether keys are distinct and locked, and with ``to_insert`` also unused."""
        if len(set(keys)) < len(keys) or not self._holds_all(keys):
            return False
        return not to_insert or not (
            self._transaction.buffer.has_written(keys)
            or any(map(itemgetter(1), self._participants.versions_of(keys)))
        )

    def _holds_all(self, keys: list[bytes]) -> bool:
        return min(self._participants.modes_of(keys)) >= ROW_UPDATE


def _token_writes(
    index: IndexCodec,
    changes: list[tuple[set[bytes], set[bytes]]],
    row_keys: list[bytes],
    vshards: list[int],
) -> list[_Writes]:
    """Return the writes for the tokens that each row loses and gains."""
    assert index.tokens is not None
    writes = _Writes([], [], [], is_unique=False)
    for (gone, come), key, vshard in zip(changes, row_keys, vshards, strict=True):
        writes.keys.extend((*gone, *come))
        writes.payloads.extend([b""] * len(gone) + [index.tokens.pointer(key, vshard)] * len(come))
        writes.vshards.extend([vshard] * (len(gone) + len(come)))
    return [writes] if writes.keys else []


def _are_free(manager: RunningTransactions, buffer: WriteBuffer, keys: list[bytes]) -> bool:
    """Tell whether none of the keys has a row or was written by this transaction."""
    group = manager.group
    if buffer.has_written(keys):
        return False
    return not group.has_keys(min(keys), max(keys)) or not any(map(group.newest, keys))
