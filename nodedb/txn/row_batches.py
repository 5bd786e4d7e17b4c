"""Many rows are written without a step for each, where nothing about them is out of the ordinary.

Each function does for a batch what ``nodedb.txn.store.StatementStore`` does for row after row, or
returns False with nothing written and nothing locked: a key is taken or locked, a row's key
changes, an index is on an expression, partial, deferrable or being built. The caller then goes row
by row, which finds out who is waited for, and which row is at fault.

With ``routed`` the rows are in several data groups, and the caller has asked their leaders for the
locks of the unique keys. Without, all are in the first one.
"""

from __future__ import annotations

from itertools import compress
from operator import itemgetter, ne
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import vshards_of_keys
from nodedb.kv.locks import ACCESS_EXCLUSIVE, ROW_UPDATE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.routed_keys import RoutedKeys
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.table_codec import IndexCodec, TableCodec
    from nodedb.txn.transaction import Transaction
    from sql.types.base import Row

BATCH_ROWS_MIN: Final = 8
"""Fewer rows are as quick one by one."""


class _Writes(NamedTuple):
    """Keys of one index, and what they get; ``is_unique``: a writer has to lock them."""

    keys: list[bytes]
    payloads: list[bytes]
    vshards: list[int]
    is_unique: bool


def insert_all(
    manager: RunningTransactions,
    transaction: Transaction,
    codec: TableCodec,
    rows: Sequence[Row],
    routed: RoutedKeys | None,
) -> bool:
    """Insert rows whose keys, and unique entries, are free and were not written before."""
    if not codec.has_plain_indexes:
        return False
    keys = codec.keys_of(rows)
    vshards = codec.vshards_of(keys, rows)
    entries = [_entries(codec, index, rows, vshards) for index in codec.indexes]
    come = [_Writes(keys, list(map(codec.encode, rows)), vshards, is_unique=True), *entries]
    # Where nobody else may read the table, nobody locks its rows: a table just emptied or
    # rewritten is filled without a million locks.
    is_alone = manager.locks.holds(transaction, codec.table.id, ACCESS_EXCLUSIVE)
    return _write(manager, transaction, [], come, routed, is_alone=is_alone)


def enter_all(
    manager: RunningTransactions,
    transaction: Transaction,
    codec: TableCodec,
    index: IndexCodec,
    rows: Sequence[Row],
    *,
    is_alone: bool = False,
) -> bool:
    """Write one index's entries of rows that nobody changes; ``is_alone``: nor any other row."""
    if index.columns is None or index.is_deferrable:
        return False
    entries = _entries(codec, index, rows, codec.vshards_of(codec.keys_of(rows), rows))
    return _write(manager, transaction, [], [entries], None, is_alone=is_alone)


def update_all(
    manager: RunningTransactions,
    transaction: Transaction,
    codec: TableCodec,
    olds: Sequence[Row],
    news: Sequence[Row],
    routed: RoutedKeys | None,
) -> bool:
    """Replace locked rows that keep their keys."""
    if not codec.has_plain_indexes:
        return False
    keys = codec.keys_of(news)
    if keys != codec.keys_of(olds):
        return False
    vshards = codec.vshards_of(keys, news)
    gone: list[_Writes | None] = []
    come: list[_Writes | None] = [
        _Writes(keys, list(map(codec.encode, news)), vshards, is_unique=False)
    ]
    for index in codec.indexes:
        assert index.columns is not None
        changed = list(map(ne, map(index.columns, olds), map(index.columns, news)))
        if any(changed):
            theirs = list(compress(vshards, changed))
            gone.append(_entries(codec, index, list(compress(olds, changed)), theirs, go=True))
            come.append(_entries(codec, index, list(compress(news, changed)), theirs))
    return _write(manager, transaction, gone, come, routed)


def delete_all(
    manager: RunningTransactions,
    transaction: Transaction,
    codec: TableCodec,
    rows: Sequence[Row],
    routed: RoutedKeys | None,
) -> bool:
    """Delete rows that are locked for it already."""
    keys = codec.keys_of(rows)
    if not codec.has_plain_indexes or not (
        manager.locks.holds_all(transaction, keys, ROW_UPDATE)
        if routed is None
        else routed.holds_all(keys, ROW_UPDATE)
    ):
        return False
    vshards = codec.vshards_of(keys, rows)
    gone = [_entries(codec, index, rows, vshards, go=True) for index in codec.indexes]
    gone.append(_Writes(keys, [b""] * len(keys), vshards, is_unique=False))
    return _write(manager, transaction, gone, [], routed)


def _entries(
    codec: TableCodec,
    index: IndexCodec,
    rows: Sequence[Row],
    vshards: list[int],
    *,
    go: bool = False,
) -> _Writes | None:
    """Return the entries of rows in these vshards; None if they are not all of one form."""
    keys = index.keys_of(rows)
    if keys is None:
        return None
    payloads = [b""] * len(keys) if go else codec.pointers_of(rows)
    if index.is_unique:
        vshards = vshards_of_keys(keys)
    return _Writes(keys, payloads, vshards, index.is_unique)


def _write(
    manager: RunningTransactions,
    transaction: Transaction,
    gone: Sequence[_Writes | None],
    come: Sequence[_Writes | None],
    routed: RoutedKeys | None,
    *,
    is_alone: bool = False,
) -> bool:
    """Lock the unique keys, see that those that come are free, and buffer all."""
    everything = [each for each in (*gone, *come) if each is not None]
    if len(everything) < len(gone) + len(come):
        return False
    locks, mark = manager.locks, len(transaction.held)
    for keys, payloads, _, is_unique in everything:
        if not is_unique:
            continue
        if routed is not None:
            if not _are_at_hand(routed, keys, to_insert=bool(payloads[0])):
                return False
            continue
        is_ours = len(set(keys)) == len(keys) if is_alone else locks.claim_all(transaction, keys)
        if not is_ours or (payloads[0] and not _are_free(manager, transaction, keys)):
            locks.release_since(transaction, mark)
            return False
    for keys, payloads, vshards, is_unique in everything:
        transaction.put_all(keys, payloads, vshards, are_new=is_unique and bool(payloads[0]))
    return True


def _are_at_hand(routed: RoutedKeys, keys: list[bytes], *, to_insert: bool) -> bool:
    """Tell whether keys differ and are locked; ``to_insert``: and are free, as below."""
    if len(set(keys)) < len(keys) or not routed.holds_all(keys, ROW_UPDATE):
        return False
    return not to_insert or not (
        routed.transaction.has_written(keys) or any(map(itemgetter(1), routed.versions_of(keys)))
    )


def _are_free(manager: RunningTransactions, transaction: Transaction, keys: list[bytes]) -> bool:
    """Tell whether no key has a row, nor was written by this transaction."""
    group = manager.group
    if transaction.has_written(keys):
        return False
    return not group.has_keys(min(keys), max(keys)) or not any(map(group.newest, keys))
