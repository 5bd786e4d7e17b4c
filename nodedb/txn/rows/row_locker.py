"""One statement's locks on single keys, and the newest versions of those keys.

A lock makes the newest state of a key final, whether the key is present or absent. So writes and
their unique checks look at that state, and not at the statement's snapshot.

Source: PostgreSQL docs, "Transaction Isolation".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.keys import HEADER_BYTES
from nodedb.kv.locks.table import (
    ROW_UPDATE,
    LockTable,
)
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.moves import OTHER_TABLE, lost_track
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.checked_keys import checked_keys
from nodedb.txn.rows.cursors.scan import BufferedScan
from nodedb.txn.rows.cursors.warm_reads import await_pages
from nodedb.txn.rows.row_batches import BATCH_ROWS_MIN, BatchWriter
from nodedb.txn.transaction import Transaction
from sql.errors import (
    SerializationFailure,
)

if TYPE_CHECKING:
    from collections.abc import Sequence, Sized

    from nodedb.kv.group import DataGroup
    from nodedb.kv.locks.table import LockOwner
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.storage.spill.spilling_map import SpillingMap
    from nodedb.txn.buffer.preconditions import Preconditions
    from nodedb.txn.encoding.table_codec import (
        TableCodec,
        Values,
    )
    from nodedb.txn.participants import Participants
    from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.running import RunningTransactions
    from sql.executor.store import WaitPolicy
    from sql.types.base import Row

    _Renewal = tuple[int | None, int | None]


class RowLocker:
    """Locks keys for the statement that reads at ``timestamp``, and reads what they hold now.

    ``latest`` gives the newest version of a key and ``locks`` grants its lock. Here these are
    the only data group and the process's lock table, so nothing takes a request. A cluster has
    ``nodedb.txn.rows.routed_locker.RoutedLocker`` instead.
    """

    __slots__ = (
        "before_command", "buffer", "contended", "latest", "locks", "manager", "renewed",
        "timestamp", "transaction",
    )  # fmt: skip

    def __init__(
        self,
        manager: RunningTransactions,
        transaction: Transaction,
        timestamp: int,
        before_command: int,
    ) -> None:
        self.latest: DataGroup | Participants = manager.group
        self.locks: LockTable | LeaderLocks = manager.locks
        self.manager = manager
        self.transaction = transaction
        self.buffer = transaction.buffer
        self.timestamp = timestamp
        self.before_command = before_command
        self.contended = b"", 0
        """The key whose lock has stopped a write, and the mode that the write needs."""
        self.renewed: dict[bytes, _Renewal] | SpillingMap[_Renewal] | None = None
        """The ``xmin`` and the serial of each newer version that ``row_locks`` has returned.

        It is None until ``row_locks`` has returned such a version or has waited for a row.
        """

    def use_preconditions(self, keys: Preconditions) -> None:
        """Record preconditions instead of locking, for an optimistic write of one row.

        The row must keep its key, and none of its indexes may be deferrable or under construction.
        """
        self.transaction.preconditions = keys
        self.latest = self.locks = keys  # type: ignore[assignment]  # such a row takes no more

    # Keys

    def row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Return the key of a row that is about to be locked or inspected."""
        return codec.rows.key(clustering)

    def note_place(self, codec: TableCodec, row: Row) -> None:
        """Let the transaction route the key of a row that is about to be inserted."""

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return the read set for a key's group; None unless SERIALIZABLE."""
        del key
        return self.transaction.reads

    def rowid_nearby(self, codec: TableCodec) -> int:
        """Return a row id that adds no participant to the commit, if it can. Raises NotLocal."""
        del codec
        return self.manager.timestamps.allocate_fresh(1)

    def early_rowid(self, codec: TableCodec) -> int | None:
        """Take the next of the row ids that were chosen for early locks, if there is one."""
        del codec
        return None

    # Taking and releasing locks

    def try_lock(self, key: bytes, mode: int) -> bool:
        """Lock a key if that needs no waiting; otherwise record it in ``contended``."""
        if self.locks.try_acquire(self.transaction, key, mode):
            return True
        self.contended = key, mode
        return False

    def try_lock_all(self, codec: TableCodec, keys: Sequence[bytes], mode: int) -> bool:
        """Lock keys of one table without a wait. After False some of them may be locked."""
        del codec
        if self.manager.group.cold.pages.may_miss and self._lacks(keys):
            return False  # Their versions are read next.
        locks, transaction = self.manager.locks, self.transaction
        if len(keys) >= BATCH_ROWS_MIN and locks.claim_all(transaction, keys, mode):
            return True
        for key in keys:  # noqa: SIM110  A generator would cost short statements more.
            if not locks.try_acquire(transaction, key, mode):
                return False
        return True

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Lock a key, waiting in its queue if necessary."""
        if not self.manager.locks.try_acquire(self.transaction, key, mode):
            await self.manager.wait_for_lock(self.transaction, key, mode, purpose)

    async def request(self, key: bytes, mode: int, wait: WaitPolicy) -> None:
        """Have ``locks`` grant a key next, if it is free."""

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Lock keys up to the first that another transaction holds; return how many."""
        keys, locks = [key for key, _ in places], self.manager.locks
        if len(keys) >= BATCH_ROWS_MIN and locks.claim_all(self.transaction, keys, mode):
            return len(keys)
        taken = (n for n, key in enumerate(keys) if not self.try_lock(key, mode))
        return next(taken, len(places))

    async def lock_ahead(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Have ``locks`` grant the free keys that it takes to replace ``gone`` by ``come``."""
        if come and self.manager.group.cold.pages.may_miss:
            await self._await_pages(checked_keys(codec, makers, gone, come))

    def lock_ahead_now(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> bool:
        """Do the same for all those keys, or return False if that would have to wait."""
        del codec, makers, gone, come
        return True

    def lock_unread(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int
    ) -> bytes | None:
        """Lock and return a row, where a lock brings its row along. After None nothing is done."""
        del codec, key, clustering, mode
        return None

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Get a row for which the store's ``read_now`` raised NotLocal; False if it would again."""
        del mode
        keys = (codec.rows.key(clustering),)
        await self._await_pages(keys)
        return not self._lacks(keys, self.timestamp if self.transaction.is_snapshot else -1)

    def release_entry(self, key: bytes) -> None:
        """Give up a unique entry that was locked ahead, before a wait for its row's holder."""

    def release_vacant(self, keys: Sequence[bytes], mark: int) -> None:
        """Unlock keys without rows. Entries of ``held`` below ``mark`` stay, for savepoints."""
        locks, owner = self.manager.locks, self.transaction
        locks.release_rows(owner, locks.taken_since(owner, keys, mark))

    def batch_writer(self, codec: TableCodec, makers: dict[int, Any]) -> BatchWriter:
        """Return what writes many rows at once, after ``lock_ahead``."""
        return BatchWriter(self.manager, self.transaction, codec, makers)

    # The newest versions

    def newest_payload(self, key: bytes) -> bytes | None:
        """Return this transaction's last write to a key, else its newest committed payload."""
        write = self.buffer.writes.get(key)
        if write is not None:
            return write[PAYLOAD] or None
        return self.latest.newest(key)

    def locked_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Like ``newest_payload``, for many keys that are locked."""
        if not keys or self.buffer.has_written(keys):
            return list(map(self.newest_payload, keys))
        return self._newest_payloads(keys)

    def _newest_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        if self.is_vacant_now(keys):
            return [None] * len(keys)
        if (
            values := self.manager.group.read_values(keys, self.manager.group.last_timestamp)
        ) is None:
            return list(map(self.manager.group.newest, keys))
        return [value[HEADER_BYTES:] for value in values]

    def peek(self, codec: TableCodec, key: bytes) -> bytes | None:
        """Like ``newest_payload``, for a key that need not be locked. Raises NotLocal."""
        del codec
        if self._lacks((key,)):
            raise NotLocal
        return self.newest_payload(key)

    async def inspect(self, key: bytes, *, to_insert: bool = False) -> None:
        """Have ``latest`` know a key that need not be locked; ``to_insert``: and its writers."""
        del to_insert
        if self.manager.group.cold.pages.may_miss:
            await self._await_pages((key,))

    def require_checked_keys(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Raise NotLocal if the unique checks of a write that cannot wait would read cold pages."""
        if self.manager.group.cold.pages.may_miss and self._lacks(
            checked_keys(codec, makers, gone, come)
        ):
            raise NotLocal

    def is_vacant_now(self, keys: Sequence[bytes]) -> bool:
        """Tell whether surely no committed row lies between the least and the greatest key."""
        return not self.manager.group.has_keys(min(keys), max(keys))

    async def is_vacant(self, keys: Sequence[bytes]) -> bool:
        """Like ``is_vacant_now``, but find it out wherever the rows are."""
        return self.is_vacant_now(keys)

    def has_holders(self, key: bytes) -> bool | None:
        """Tell whether a deferrable constraint's locked key has a row; None if that is unknown."""
        return count_holders(self.manager.group, self.transaction, key, 1) > 0

    # What other transactions have done since the statement read a row

    def is_newest(self) -> bool:
        """Tell whether surely nothing has been committed since this view's timestamp."""
        return self.timestamp >= self.manager.group.last_timestamp

    def are_unchanged(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one call can show that all keys have rows, and none has a newer version."""
        return (
            not self.buffer.has_written(keys)
            and self.manager.group.read_values(keys, self.timestamp) is not None
        )

    def has_read(self, timestamp: int) -> bool:
        """Tell whether the statement has read a locked row's version of this timestamp."""
        return timestamp <= self.timestamp

    def may_have_changed(self, key: bytes) -> bool:
        """Tell whether a row may have got a new version while ``acquire`` waited for it."""
        del key
        return True

    def has_no_writer(self, key: bytes) -> bool:
        """Tell whether nobody is changing a key that was locked or inspected."""
        return not any(writes(owner, key) for owner in self.manager.locks.holders(key, ROW_UPDATE))

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether the holder of a row's lock has a pending write to it."""
        del key
        return False

    def check_serializable(self, key: bytes) -> None:
        """Raise 40001 if a locked key has changed since the transaction's snapshot.

        This is the rule that the first committer wins. It does not apply under READ COMMITTED.
        """
        transaction = self.transaction
        if transaction.is_snapshot and key not in self.buffer.writes:
            timestamp, payload = self.latest.newest_version(key)
            if timestamp > self.timestamp and self.manager.checks.first_committer_wins:
                self.where_now(key, "updating")  # A row that has left its key was updated.
                raise not_serializable("delete" if payload is None else "update")

    # Rows that change their keys

    def where_now(self, key: bytes, purpose: str) -> bytes | None:
        """Return the current key of the row that was read under ``key``; None if deleted.

        Raises SerializationFailure (40001) if the transaction's snapshot does not see that change.
        """
        if key in self.buffer.writes or not self.manager.checks.looks_again:
            return key
        current = self.follow(key)
        if (
            current != key
            and self.transaction.is_snapshot
            and self.manager.checks.first_committer_wins
        ):
            is_gone = current is None and purpose != "locking"
            raise not_serializable("delete" if is_gone else "update")
        if current == OTHER_TABLE:
            raise _moved_away()
        return current

    def has_left(self, key: bytes, purpose: str) -> bool:
        """Tell whether a statement's only row changed its key while ``acquire`` waited."""
        return self.where_now(key, purpose) != key

    def changed_keys(self) -> Sized:
        """Return what is known of rows that have changed their keys; empty if there are none."""
        return self.manager.moves

    def follow(self, key: bytes) -> bytes | None:
        """Like ``where_now``, whatever the isolation level."""
        return self.manager.moves.follow(key, self.timestamp)

    def committed_key(self, key: bytes, since: int) -> bytes | None:
        """Return the committed key of the row that had ``key`` at ``since``; None if deleted.

        Raises 40001 if the row may have changed its key without a record.
        """
        moves, transaction = self.manager.moves, self.transaction
        if not (moves.is_complete(key, since) or transaction.is_snapshot):
            timestamp, payload = self.latest.newest_version(key)
            if timestamp > since or (payload is None and key not in self.buffer.writes):
                raise lost_track()
        return moves.follow(key, since, self.timestamp)

    # Pages that are not in memory

    def _lacks(self, keys: Sequence[bytes], timestamp: int = -1) -> bool:
        cold = self.manager.group.cold
        return cold.pages.may_miss and cold.lacks_keys(keys, timestamp)

    async def _await_pages(self, keys: Sequence[bytes]) -> None:
        await await_pages(self.manager.group, keys, self.timestamp, self.transaction.interrupts)


def writes(owner: LockOwner, key: bytes) -> bool:
    """Tell whether the holder of a key's lock may be about to change the key."""
    return isinstance(owner, Transaction) and (
        key in owner.buffer.writes or bool(owner.buffer.encoded_writes.counts)
    )


def _moved_away() -> SerializationFailure:
    """Return the error for a row that another transaction has moved to another partition."""
    return SerializationFailure(
        "tuple to be locked was already moved to another partition due to concurrent update"
    )


def not_serializable(what: str) -> SerializationFailure:
    """Return the error for a concurrent "update" or "delete" after the snapshot."""
    return SerializationFailure(f"could not serialize access due to concurrent {what}")


def count_holders(group: DataGroup, transaction: Transaction, key: bytes, enough: int) -> int:
    """Count the rows that share a unique key now, up to ``enough``.

    Both committed rows and this transaction's own count.
    """
    scan = BufferedScan(
        group,
        transaction.buffer,
        transaction.interrupts,
        [(key, prefix_end(key))],
        timestamp=group.last_timestamp,
        before_command=COMMAND_MAX,
        reverse=False,
        limit=enough,
    )
    count = 0
    while count < enough and (items := scan.next_items()):
        count += len(items)
    return min(count, enough)
