"""The values of system columns such as ``xmin`` and ``ctid``, for one statement (ADR 0076).

A transaction that has shown its xid, by ``pg_current_xact_id`` or as the ``xmin`` of its own row,
is the ``xmin`` of all its rows for everyone. To ensure that, ``stamp_rows`` stores the xid in these
rows before the commit.
"""

from __future__ import annotations

import struct
from itertools import islice
from typing import TYPE_CHECKING, Final

from msgspec import MsgspecError

from nodedb.kv.keys import TIMESTAMP_MAX, is_row_key
from nodedb.kv.reads.row_xmins import Version, version_at, version_in
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.storage.codecs.stamps import stamped, xmin_of
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD, VSHARD
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.encoding.table_codec import codec_of, identity_codec
from nodedb.txn.rows.row_ids import fetch_rowids
from sql.errors import FeatureNotSupported, SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.storage.spill.spilling_map import SpillingMap
    from nodedb.txn.encoding.table_codec import Values
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.row_view import RowView
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.functions.columns.system_columns import Moment

_STAMPED_AT_ONCE: Final = 1024
_AHEAD_MAX: Final = 8192
_NO_KEY: Final = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError, struct.error)
"""What codecs raise for values of the wrong type. A client can make up any tid."""


def stamp_rows(transaction: Transaction) -> Iterator[None]:
    """Store the xid in the rows, if it was shown; yields so that others can run."""
    is_due, transaction.stamps_rows = transaction.stamps_rows, False
    xid = transaction.xid
    transaction.buffer.watch_writes(None)  # These rows were charged when they were written.
    for at, key in enumerate(transaction.buffer.written_since(0) if is_due else ()):
        # A large undo log still has the keys that ``forget_cleared`` has dropped.
        write = transaction.buffer.writes.get(key) if is_row_key(key) else None
        if write and write[PAYLOAD] and (payload := stamped(write[PAYLOAD], xid)) != write[PAYLOAD]:
            transaction.buffer.put(key, payload, write[VSHARD])
        if at % _STAMPED_AT_ONCE == _STAMPED_AT_ONCE - 1:
            yield


class RowVersions:
    """Implements ``sql.functions.columns.system_columns.RowFacts`` over a statement's view."""

    __slots__ = ("_store",)

    def __init__(self, store: RowView) -> None:
        self._store = store

    def _check_cluster(self) -> None:
        if not self._store.manager.may_write_chunks():
            raise FeatureNotSupported(
                'system column "xmin" is not supported until all nodes are upgraded'
            )

    def shown_xid(self) -> int:
        """Return the transaction's xid as the monitoring views show it, without assigning one."""
        return self._store.transaction.xid

    async def own_xid(self, *, is_kept: bool = True) -> int:
        """Return the transaction's xid. If it ``is_kept``, its rows will have that ``xmin``."""
        transaction = self._store.transaction
        await self._store.manager.ids.assign(transaction)
        if is_kept and not transaction.stamps_rows:
            self._check_cluster()
            transaction.stamps_rows = True
        return transaction.xid

    async def xmin(self, table: Table, clustering: Values, when: Moment) -> int | None:
        """Return the ``xmin`` of one of a row's versions."""
        store, key = self._store, codec_of(table).rows.key(clustering)
        if store.buffer.visible(key, COMMAND_MAX if when == "newest" else store.before_command):
            return await self.own_xid()
        if when == "newest":
            timestamp, payload = store.locker.latest.newest_version(key)
            return None if payload is None else xmin_of(timestamp, payload)
        if when == "locked" and store.locker.renewed and (renewed := store.locker.renewed.get(key)):
            return renewed[0]
        version = await self._committed(table, clustering, key)
        return None if version is None else version[0]

    async def _committed(self, table: Table, clustering: Values, key: bytes) -> Version | None:
        del table, clustering
        return version_at(self._store.group, key, self._store.timestamp)

    async def read_xmins(self, rows: Iterable[tuple[Table, Sequence[Values]]]) -> None:
        """Get ready for calls of ``xmin`` on the rows with some clustering keys."""

    def is_renewed(self, table: Table, clustering: Values) -> bool:
        """Tell whether a lock has returned a newer version of a row than the statement has read."""
        renewed = self._store.locker.renewed
        return bool(renewed and renewed.get(codec_of(table).rows.key(clustering)))

    async def written_at(self, table: Table, clustering: Values) -> tuple[int, int]:
        """Return the commit timestamp of the version read, and the command if it is our own.

        The timestamp is 0 if it is not known.
        """
        key = codec_of(table).rows.key(clustering)
        if write := self._store.buffer.visible(key, self._store.before_command):
            return TIMESTAMP_MAX, write[COMMAND]
        version = await self._committed(table, clustering, key)
        return 0 if version is None else version[1], 0

    def note_shown_ctid(self, table_id: int, ctid: bytes, *, is_written: bool) -> None:
        """Note that the statement hands out the ctid of a row that it has read, or written."""
        store, transaction = self._store, self._store.transaction
        if (shown := transaction.shown_ctids) is None:
            shown = transaction.shown_ctids = {}
        first, later = shown.get(table_id) or ((store.timestamp, store.before_command), None)
        moment = (
            TIMESTAMP_MAX if store.locker.renewed else store.timestamp,
            store.buffer.command + 1 if is_written else store.before_command,
        )
        if moment[0] != first[0] or (moment != first and store.buffer.writes):
            later = transaction.new_map() if later is None else later
            known = later.get(ctid) or first  # A cursor may show an older version.
            later.put(ctid, tuple(map(max, known, moment)), len(ctid))
        shown[table_id] = first, later

    async def is_as_shown(self, table_id: int, ctid: bytes, table: Table, key: Values) -> bool:
        """Tell whether a row is no newer than when the transaction last handed out its ctid."""
        shown = self._store.transaction.shown_ctids
        if shown is None or table_id not in shown:
            return True
        first, later = shown[table_id]
        last_timestamp, last_command = (None if later is None else later.get(ctid)) or first
        timestamp, command = await self.written_at(table, key)
        return command < last_command if command else timestamp <= last_timestamp

    def new_map(self) -> SpillingMap[bytes]:
        """Return a map for the statement, which may spill to disk."""
        return self._store.transaction.new_map()

    def has_replaced(self, table: Table, clustering: Values) -> bool:
        """Tell whether a row that was just written, under a lock, took the place of another."""
        key, buffer = codec_of(table).rows.key(clustering), self._store.buffer
        older = next(islice(buffer.writes_of(key), 1, None), None)
        if self._store.locker.latest.newest(key) if older is None else older[PAYLOAD]:
            return True
        return any(move.new_key == key for move in reversed(buffer.moves))

    async def new_row_id(self) -> int:
        """Return the hidden key for a row that is about to be inserted."""
        return await fetch_rowids(self._store, 1)

    def packed_key(self, table: Table, identity: Values) -> bytes:
        """Return a row's identity as bytes that ``unpacked_key`` reads."""
        return identity_codec(table).encode_clustering(identity)

    def unpacked_key(self, table: Table, data: bytes) -> Values | None:
        """Decode the result of ``packed_key``; None if the bytes are no key of this table."""
        codec = identity_codec(table)
        try:
            clustering = codec.decode_clustering(data)
            codec.rows.key(clustering)
            is_key = None not in clustering and codec.encode_clustering(clustering) == data
        except (MsgspecError, HasLongValues, SqlError, *_NO_KEY):
            return None
        return clustering if is_key else None


class RoutedRowVersions(RowVersions):
    """The same in a cluster, whose leaders are asked."""

    __slots__ = ("_routed",)

    def __init__(self, store: RowView, routed: RoutedKeys) -> None:
        super().__init__(store)
        self._routed = routed

    async def _committed(self, table: Table, clustering: Values, key: bytes) -> Version | None:
        routed = self._routed
        if not routed.xmins or key not in routed.xmins:
            await self.read_xmins([(table, (clustering,))])
        assert routed.xmins is not None
        answer = routed.xmins[key]
        return None if answer is None else version_in(answer)

    async def read_xmins(self, rows: Iterable[tuple[Table, Sequence[Values]]]) -> None:
        """Fetch them ahead, with one request for each table and group."""
        routed = self._routed
        for table, clusterings in rows:
            self._check_cluster()
            codec = codec_of(table)
            places = [routed.row_place(codec, each) for each in clusterings]
            found = await routed.read_at_leaders(places, wants_xmins=True)
            if routed.xmins is None or len(routed.xmins) > _AHEAD_MAX:
                routed.xmins = {}
            routed.xmins |= found
