"""The values of system columns such as ``xmin`` and ``ctid``, for one statement (ADR 0076).

The ``xmin`` that a transaction sees for its own row is the one that others see after it has
committed. To ensure that, ``stamp_rows`` stores the xid in its rows of that table before the
commit.
"""

from __future__ import annotations

import struct
from itertools import islice
from typing import TYPE_CHECKING, Final

from msgspec import MsgspecError

from nodedb.kv.keys import PREFIX
from nodedb.kv.reads.row_xmins import xmin_at
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.storage.codecs.stamps import stamped, xmin_of
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD, VSHARD
from nodedb.txn.buffer.write_buffer import COMMAND_MAX, COMMAND_STEP
from nodedb.txn.encoding.table_codec import codec_of, identity_codec
from nodedb.txn.rows.row_ids import fetch_rowids
from sql.errors import FeatureNotSupported, SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.txn.encoding.table_codec import Values
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
    from nodedb.txn.rows.row_view import RowView
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

_STAMPED_AT_ONCE: Final = 1024
_AHEAD_MAX: Final = 8192
_NO_KEY: Final = (ArithmeticError, AttributeError, LookupError, TypeError, ValueError, struct.error)
"""What codecs raise for values of the wrong type. A client can make up any tid."""


def stamp_rows(transaction: Transaction) -> Iterator[None]:
    """Store the xid in the rows of the tables in ``stamped``; yields so that others can run."""
    prefixes, transaction.stamped = transaction.stamped, frozenset()
    xid = transaction.xid
    transaction.buffer.watch_writes(None)  # These rows were charged when they were written.
    for at, key in enumerate(transaction.buffer.written_since(0) if prefixes else ()):
        # A large undo log still has the keys that ``forget_cleared`` has dropped.
        write = transaction.buffer.writes.get(key) if key[: PREFIX.size] in prefixes else None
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

    async def own_xid(self, tables: Iterable[Table]) -> int:
        """Return the transaction's xid, which its rows of these tables will keep as ``xmin``."""
        transaction = self._store.transaction
        await self._store.manager.ids.assign(transaction)
        for table in tables:
            prefix = codec_of(table).rows.prefix
            if prefix not in transaction.stamped:
                self._check_cluster()
                transaction.stamped |= {prefix}
        return transaction.xid

    async def xmin(
        self, table: Table, clustering: Values, *, is_newest: bool = False
    ) -> int | None:
        """Return the ``xmin`` of the version read, or of the newer one that a lock returned."""
        codec = codec_of(table)
        key = codec.rows.key(clustering)
        if self._store.buffer.visible(
            key, COMMAND_MAX if is_newest else self._store.before_command
        ):
            return await self.own_xid((table,))
        if is_newest:
            timestamp, payload = self._store.locker.latest.newest_version(key)
            return None if payload is None else xmin_of(timestamp, payload)
        if self._store.locker.renewed and (renewed := self._store.locker.renewed.get(key)):
            return renewed[0]
        return await self._committed_xmin(table, clustering, key)

    async def _committed_xmin(self, table: Table, clustering: Values, key: bytes) -> int | None:
        del table, clustering
        return xmin_at(self._store.group, key, self._store.timestamp)

    async def read_xmins(self, rows: Iterable[tuple[Table, Sequence[Values]]]) -> None:
        """Get ready for calls of ``xmin`` on the rows with some clustering keys."""

    def command_of(self, table: Table, clustering: Values, *, is_newest: bool = False) -> int:
        """Return the number of this transaction's command that wrote a row; 0 for others' rows."""
        key = codec_of(table).rows.key(clustering)
        write = self._store.buffer.visible(
            key, COMMAND_MAX if is_newest else self._store.before_command
        )
        return 0 if write is None else write[COMMAND] // COMMAND_STEP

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

    async def _committed_xmin(self, table: Table, clustering: Values, key: bytes) -> int | None:
        routed = self._routed
        if not routed.xmins or key not in routed.xmins:
            await self.read_xmins([(table, (clustering,))])
        assert routed.xmins is not None
        return routed.xmins[key]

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
            for key, xmin in found.items():
                routed.xmins[key] = None if xmin is None else int.from_bytes(xmin, "big")
