"""Standalone coordination: all rows are in one group, which this process leads.

That group's log orders the commits, so a snapshot is simply the last applied timestamp, rows are
read by synchronous calls, and all locks are in this process's lock table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from nodedb.kv.leader.closed_timestamps import is_settled
from nodedb.kv.log_commands import FinishPrepared, LongWrites, RowWrites
from nodedb.kv.recent_writes import ReadSet
from nodedb.runtime.errors import DamagedValue
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.commit import log_commit
from nodedb.txn.coordination.protocol import Coordination
from nodedb.txn.groups.local_groups import ColdKey
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.snapshots.mvcc_gc import HURRIED_TTL_SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.transaction import Transaction

SETTLE_SECONDS: Final = 0.001
EVERY_KEY: Final = (b"", b"\xff" * 32)
"""The span that stands for a bulk commit whose keys were not recorded."""


class OneLogCoordination(Coordination):
    """Coordination by one log. Older clusters with one data group build on it too."""

    has_one_log = True

    def shown_timestamp(self) -> int:
        """Return the timestamp of the last applied commit."""
        return self._group.last_timestamp

    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Wait until no commit at or below the timestamp is still in flight."""
        manager, group = self._manager, self._group
        group.check_readable(timestamp)
        while not is_settled(group, manager.replicator.in_flight(FIRST_DATA_GROUP), timestamp):
            await manager.pause(SETTLE_SECONDS)
            interrupts.check()

    def statement_store(self, transaction: Transaction) -> StatementStore:
        """Return the rows at the last applied commit, or at the transaction's snapshot."""
        if transaction.snapshot:
            timestamp = (
                transaction.snapshot if transaction.is_snapshot else self._group.last_timestamp
            )
        else:
            if transaction.is_snapshot:
                transaction.began = self._manager.clock.monotonic()  # The snapshot's age counts.
            timestamp = transaction.snapshot = self._group.last_timestamp
            if transaction.is_validated:
                transaction.reads = ReadSet()
                self._watch(transaction)
        return StatementStore(
            self._manager, transaction, timestamp, transaction.buffer.command, transaction.reads
        )

    def _watch(self, transaction: Transaction) -> None:
        """Remember the keys that are committed above a transaction's snapshot, to validate it."""
        recent, group = self._manager.recent_writes, self._group
        is_first = not recent.is_watched
        recent.watch(transaction.id, transaction.snapshot)
        if not is_first:
            return
        if group.amid_timestamp:
            recent.note(group.amid_timestamp, (), [EVERY_KEY])
        for command in self._manager.replicator.in_flight(group.group_id):
            if isinstance(command, RowWrites):
                keys = [key for _, key, _ in command.writes]
                recent.note(command.commit_timestamp, keys)
            elif isinstance(command, (LongWrites, FinishPrepared)) and command.commit_timestamp:
                recent.note(command.commit_timestamp, (), [EVERY_KEY])

    def point_store(self, transaction: Transaction) -> StatementStore:
        """Return the same rows as ``statement_store``, in fewer steps."""
        if transaction.is_snapshot:
            return self.statement_store(transaction)
        timestamp = self._group.last_timestamp
        transaction.snapshot = transaction.snapshot or timestamp
        return StatementStore(self._manager, transaction, timestamp, transaction.buffer.command)

    def store_at(self, transaction: Transaction, timestamp: int) -> StatementStore:
        """Return the group's rows at a timestamp."""
        return StatementStore(self._manager, transaction, timestamp, transaction.buffer.command)

    def read_row(
        self, transaction: Transaction | None, codec: TableCodec, key: bytes, clustering: Values
    ) -> bytes | None:
        """Read the row from the write buffer or from the group. Raises NotLocal if it is cold."""
        if transaction is not None:
            if transaction.is_snapshot:
                if transaction.buffer.writes:
                    self._manager.validate(transaction)
                return self.statement_store(transaction).read_now(codec, key, clustering)
            write = transaction.buffer.writes.get(key)
            if write is not None:
                return write[PAYLOAD] or None
        group = self._group
        if group.cold.pages.may_miss and group.cold.rows.lacks_keys((key,)):
            raise ColdKey(group, key)
        return group.newest(key)

    def has_row(self, key: bytes) -> bool:
        """Look the key up. A damaged row counts as there, so that a wait for it can be shown."""
        try:
            return self._group.newest(key) is not None
        except DamagedValue:
            return True

    async def prepare_commit(self, transaction: Transaction) -> None:
        """Encode the writes of a long transaction."""
        await log_commit.encode_long_writes(self._manager, transaction)

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Propose the rows as one log entry."""
        return log_commit.commit_rows(self._manager, transaction)

    def note_moves(self, transaction: Transaction) -> None:
        """Remember the new keys in this process."""
        manager, moves = self._manager, transaction.buffer.moves
        timestamp = max(self._group.newest_version(move.key)[0] for move in moves)
        manager.moves.record(moves, timestamp, manager.oldest_snapshot())
        moves.clear()

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Take a timestamp from the oracle, and wait for the commits below it."""
        del since
        timestamps = self._manager.timestamps
        timestamp = timestamps.sample()
        if not timestamp and timestamps.is_disk_full:
            return self._group.last_timestamp  # To read on is what frees space.
        if timestamp:
            await self.settle_at(timestamp, interrupts)
        return timestamp

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Also take the moment's timestamp, unless the disk is too full to hand one out."""
        if await super().exclude_ddl(transaction) is None:
            return None
        timestamps = self._manager.timestamps
        return timestamps.sample() or (0 if timestamps.is_disk_full else None)


class StandaloneCoordination(OneLogCoordination):
    """A standalone node. One flush of its log commits entries of both groups atomically."""

    is_standalone = True
    hurried_ttl_seconds = HURRIED_TTL_SECONDS

    @property
    def catalog_fence(self) -> int:
        """Always 0, because there is no other leader."""
        return 0

    async def await_definitions(self, interrupts: Interrupts) -> None:
        """Wait for the metadata entries, which are applied after the rows of their batch."""
        while self._manager.replicator.in_flight(METADATA_GROUP):
            await self._manager.pause(SETTLE_SECONDS)
            interrupts.check()

    async def commit(self, transaction: Transaction) -> None:
        """Commit the rows in one batch of the log, after their chunks if they are long."""
        await log_commit.commit_standalone(self._manager, transaction, None)

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Put the catalog change into the same batch of the log as the rows."""
        return await log_commit.commit_standalone(self._manager, transaction, catalog_change)
