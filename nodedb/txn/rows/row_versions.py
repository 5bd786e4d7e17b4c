"""The values of system columns such as ``xmin`` and ``ctid``, for one statement (ADR 0076).

A transaction that has shown its xid, by ``pg_current_xact_id`` or as the ``xmin`` of its own row,
is the ``xmin`` of all its rows for everyone. To ensure that, ``stamp_rows`` stores the xid in these
rows before the commit. If the transaction has shown the ``ctid`` of its own row, the rows get their
serials too, so that the ``ctid`` still names the row after the commit (ADR 0189).
"""

from __future__ import annotations

import struct
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final

from msgspec import MsgspecError

from cluster import features
from nodedb.kv.keys import TIMESTAMP_MAX, is_row_key
from nodedb.kv.reads.row_xmins import Version, version_at, version_in
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.storage.codecs.stamps import stamped, xmin_and_serial, xmin_of
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD, VSHARD
from nodedb.txn.buffer.write_buffer import COMMAND_MAX, COMMAND_STEP
from nodedb.txn.encoding.table_codec import codec_of, identity_codec
from nodedb.txn.rows.row_ids import fetch_rowids
from nodedb.txn.rows.writes.row_locks import renewal_key
from sql.errors import FeatureNotSupported, SnapshotTooOld, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from nodedb.storage.spill.spilling_map import SpillingMap
    from nodedb.txn.buffer.large_buffer import BufferedWrite
    from nodedb.txn.encoding.table_codec import Values
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.row_view import RowView
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.functions.columns.system_columns import Moment

_STAMPED_AT_ONCE: Final = 1024
_AHEAD_MAX: Final = 8192
_SEARCHED_VERSIONS_MAX: Final = 1000
_SERIAL_STEP: Final = 0x9E3779B1
"""It is odd, so the serials of nearby commands differ in their lowest bits too."""
_SERIAL_STEP_INVERSE: Final = pow(_SERIAL_STEP, -1, 1 << 32)
_NO_KEY: Final = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError, struct.error)
"""What codecs raise for values of the wrong type. A client can make up any tid."""


def _own_serial(xid: int, command: int) -> int:
    return xid + command // COMMAND_STEP * _SERIAL_STEP & 0xFFFFFFFF


def _command_of(xid: int, serial: int) -> int:
    """Undo ``_own_serial``. That gives 0 for a version without a serial of its own."""
    return (serial - xid) * _SERIAL_STEP_INVERSE & 0xFFFFFFFF


def stamp_rows(transaction: Transaction) -> Iterator[None]:
    """Store in the rows what was shown of their versions; yields so that others can run."""
    if not transaction.stamps_rows:
        transaction.buffer.watch_writes(None)
        return
    transaction.stamps_rows = False
    xid, buffer = transaction.xid, transaction.buffer
    buffer.watch_writes(None)  # These rows were charged when they were written.
    buffer.enter_nested()  # A key may come again, and this command tells that it is done.
    for at, key in enumerate(buffer.written_since(0)):
        # A large undo log still has the keys that ``forget_cleared`` has dropped.
        write = buffer.writes.get(key) if is_row_key(key) else None
        if write and write[PAYLOAD] and write[COMMAND] < buffer.command:
            serial = _own_serial(xid, write[COMMAND]) if transaction.stamps_serials else None
            buffer.put(key, stamped(write[PAYLOAD], xid, serial), write[VSHARD])
        if at % _STAMPED_AT_ONCE == _STAMPED_AT_ONCE - 1:
            yield
    buffer.leave_nested()


class RowVersions:
    """Implements ``sql.functions.columns.system_columns.RowFacts`` over a statement's view."""

    __slots__ = ("_store",)

    def __init__(self, store: RowView) -> None:
        self._store = store

    def shown_xid(self) -> int:
        """Return the transaction's xid as the monitoring views show it, without assigning one."""
        return self._store.transaction.xid

    async def own_xid(self, *, is_kept: bool = True) -> int:
        """Return the transaction's xid. If it ``is_kept``, its rows will have that ``xmin``."""
        transaction = self._store.transaction
        await self._store.manager.ids.assign(transaction)
        if is_kept:
            transaction.stamps_rows = True
        return transaction.xid

    async def xmin(self, table: Table, clustering: Values, when: Moment) -> int | None:
        """Return the ``xmin`` of one of a row's versions."""
        key = codec_of(table).rows.key(clustering)
        if self._own_write(key, when):
            return await self.own_xid()
        return (await self._of_others(table, clustering, key, when))[0]

    async def serial(self, table: Table, clustering: Values, when: Moment) -> int | None:
        """Return the number that tells one of a row's versions from the others."""
        key, transaction = codec_of(table).rows.key(clustering), self._store.transaction
        if write := self._own_write(key, when):
            transaction.stamps_serials = bool(transaction.stamps_serials)
            return _own_serial(await self.own_xid(is_kept=False), write[COMMAND])
        return (await self._of_others(table, clustering, key, when))[1]

    def _own_write(self, key: bytes, when: Moment) -> BufferedWrite | None:
        store = self._store
        return store.buffer.visible(key, COMMAND_MAX if when == "newest" else store.before_command)

    async def _of_others(
        self, table: Table, clustering: Values, key: bytes, when: Moment
    ) -> tuple[int | None, ...]:
        """Return the ``xmin`` and the serial of a committed version."""
        locker = self._store.locker
        if when == "newest":
            timestamp, payload = locker.latest.newest_version(key)
            return (None, None) if payload is None else xmin_and_serial(timestamp, payload)
        if when != "read" and (renewed := self._renewal(key, when)):
            return renewed
        version = await self._committed(table, clustering, key)
        return version if version and version[0] else (None, None)

    async def _committed(self, table: Table, clustering: Values, key: bytes) -> Version | None:
        del table, clustering
        return version_at(self._store.group, key, self._store.timestamp)

    async def _earlier(self, table: Table, clustering: Values, timestamp: int) -> Version | None:
        return version_at(self._store.group, codec_of(table).rows.key(clustering), timestamp)

    async def read_xmins(self, rows: Iterable[tuple[Table, Sequence[Values]]]) -> None:
        """Get ready for calls of ``xmin`` on the rows with some clustering keys."""

    def _renewal(self, key: bytes, when: Moment) -> tuple[int | None, ...] | None:
        renewed = self._store.locker.renewed
        return renewed.get(renewal_key(key, is_for_write=when == "changed")) if renewed else None

    def is_renewed(self, table: Table, clustering: Values, when: Moment) -> bool:
        """Tell whether a lock has returned a newer version of a row than the statement has read."""
        return self._renewal(codec_of(table).rows.key(clustering), when) is not None

    async def written_at(self, table: Table, clustering: Values) -> tuple[int, int]:
        """Return the commit timestamp of the version read, and its command.

        The timestamp is 0 if it is not known. A commit keeps the commands only in serials.
        """
        key = codec_of(table).rows.key(clustering)
        if write := self._store.buffer.visible(key, self._store.before_command):
            return TIMESTAMP_MAX, write[COMMAND] // COMMAND_STEP
        version = await self._committed(table, clustering, key)
        if version is None or not version[0]:
            return 0, 0
        return version[2], _command_of(version[0], version[1])

    async def find_version(
        self, table: Table, clustering: Values, has_serial: Callable[[int], bool]
    ) -> tuple[int, int] | None:
        """Do as ``written_at`` for the newest of a row's kept versions whose serial passes a test.

        The search ends at the last move or rewrite, because the rows had another order before it.
        """
        key, transaction = codec_of(table).rows.key(clustering), self._store.transaction
        for write in self._store.buffer.writes_of(key) if transaction.number else ():
            if write[PAYLOAD] and has_serial(_own_serial(transaction.xid, write[COMMAND])):
                return TIMESTAMP_MAX, write[COMMAND] // COMMAND_STEP
        version, since = await self._committed(table, clustering, key), self.ordered_since(table)
        with suppress(SnapshotTooOld):
            for _ in range(_SEARCHED_VERSIONS_MAX):
                if version is None or not version[2]:
                    break
                xmin, serial, timestamp = version
                # Only the new serial of a copy shows that a ctid was read after that event.
                is_renamed = (
                    xmin == xmin_of(timestamp) and self.copied_until(table, clustering) == since
                )
                if xmin and has_serial(serial) and (timestamp > since or is_renamed):
                    return timestamp, _command_of(xmin, serial)
                if timestamp <= since:
                    break
                version = await self._earlier(table, clustering, timestamp - 1)
        return None

    def ordered_since(self, table: Table) -> int:
        """Return the timestamp up to which a table's versions may be copies of older ones."""
        return self._store.manager.storage_since(table.storage_id)

    def note_shown_ctid(self) -> None:
        """Note that a ctid leaves the statement; 0A000 if an older node could get it back."""
        transaction, version = self._store.transaction, self._store.manager.cluster_version()
        if version and not features.VERSIONED_CTIDS.is_active(version):
            raise FeatureNotSupported(
                'returning system column "ctid" is not supported until the upgrade is finished',
                hint="Raise the cluster version. Until then, use a ctid within one statement.",
            )
        if transaction.stamps_serials is not None:
            transaction.stamps_rows = transaction.stamps_serials = True

    def has_copies(self, table: Table) -> bool:
        """Tell whether ``copied_until`` may be above 0 for a row of a table."""
        return self._store.manager.storage_since(table.storage_id) > 0

    def copied_until(self, table: Table, clustering: Values) -> int:
        """Return the timestamp up to which a row's version may be a copy of an older one."""
        del clustering
        return self._store.manager.storage_since(table.storage_id)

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

    def has_copies(self, table: Table) -> bool:
        """Count the moves too."""
        return self._routed.router.routing.last_cutover > 0 or super().has_copies(table)

    def copied_until(self, table: Table, clustering: Values) -> int:
        """Count the moves of the row's vshard too."""
        vshard = self._routed.row_place(codec_of(table), clustering)[1]
        arrived = self._routed.router.routing.arrival_of(vshard, self._store.timestamp)
        return max(arrived, super().copied_until(table, clustering))

    def ordered_since(self, table: Table) -> int:
        """Count the moves too that the statement's snapshot has seen."""
        moved = self._routed.router.routing.copied_until(table.home, self._store.timestamp)
        return max(moved, super().ordered_since(table))

    async def _earlier(self, table: Table, clustering: Values, timestamp: int) -> Version | None:
        place = self._routed.row_place(codec_of(table), clustering)
        found = await self._routed.read_at_leaders([place], wants_xmins=True, earlier=timestamp)
        return None if (answer := found[place[0]]) is None else version_in(answer)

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
            codec = codec_of(table)
            places = [routed.row_place(codec, each) for each in clusterings]
            found = await routed.read_at_leaders(places, wants_xmins=True)
            if routed.xmins is None or len(routed.xmins) > _AHEAD_MAX:
                routed.xmins = {}
            routed.xmins |= found
