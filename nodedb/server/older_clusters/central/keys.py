"""How a statement locks keys under central coordination: at the coordinator, then at the leaders.

Transactions wait for each other in the coordinator's lock table, as on a standalone node. That
process also remembers which rows have changed their keys.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.modes import ROW_KEY_SHARE
from nodedb.server.older_clusters.central.relocation import CentralRelocation
from nodedb.txn.buffer.moves import lost_track
from nodedb.txn.groups.concurrent import gather, interruptible
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.groups.places import keys_by_group
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys, ShardedKey
from nodedb.txn.rows.routed_locker import RoutedLocker
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.rows.row_batches import RoutedBatchWriter
from nodedb.txn.rows.row_locker import RowLocker

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable, Sequence

    from nodedb.kv.locks.queue import LockOwner
    from nodedb.server.older_clusters.central.participants import CentralParticipants
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.sharding.router import Router
    from sql.catalog.descriptor import Table
    from sql.executor.store import WaitPolicy


class CentralKeys(RoutedKeys):
    """One statement's keys."""

    __slots__ = ()

    def checking_timestamp(self) -> int:
        """Take a timestamp now. A gateway transaction gets none but its own."""
        return max(self.timestamp, self.router.coordination.fresh_timestamp())

    async def catch_up(self, tables: Sequence[Table]) -> None:
        """Do nothing, because the oracle is in the coordinator's process."""

    def read_now(self, key: bytes, vshard: int) -> bytes | None:
        """Return a row. A gateway transaction does not know for sure where unlocked rows are."""
        transaction = self.transaction
        is_locked = self.participants.modes.get(key, 0) > ROW_KEY_SHARE
        if transaction.is_gateway and not (transaction.is_snapshot or is_locked):
            raise NotLocal
        return super().read_now(key, vshard)


def _relocation_of(router: Router) -> CentralRelocation:
    assert isinstance(router.relocation, CentralRelocation)
    return router.relocation


class CentralLocks(LeaderLocks):
    """Grants a lock only if the coordinator's lock table does so too."""

    __slots__ = ()
    _participants: CentralParticipants

    def try_acquire(self, owner: LockOwner, key: bytes, mode: int) -> bool:
        """Lock a key if that needs neither a wait nor a request."""
        return self._router.running.locks.try_acquire(owner, key, mode) and (
            self._participants.modes.get(key, 0) >= mode
            or self.lock_locally(key, self._participants.vshard_of(key), mode)
        )

    def lock_locally(self, key: bytes, vshard: int, mode: int) -> bool:
        """Lock a key at its leader, if that is this process."""
        router, participants = self._router, self._participants
        return (
            not participants.is_gateway
            and _relocation_of(router).try_enter(participants, vshard)
            and participants.lock_locally(
                router.routing.group_of(key, vshard), key, mode, self._transaction.epoch
            )
        )


class CentralLocker(RoutedLocker):
    """One statement's locks. Each key is locked at the coordinator first, so none in bulk."""

    __slots__ = ()
    locks: CentralLocks
    participants: CentralParticipants

    def __init__(self, routed: RoutedKeys) -> None:
        super().__init__(routed)
        self.locks = CentralLocks(routed.router, routed.transaction, routed.participants)

    # The coordinator knows the holders, and the rows that have left, as a standalone node does.
    has_no_writer = RowLocker.has_no_writer
    may_have_changed = RowLocker.may_have_changed
    changed_keys = RowLocker.changed_keys
    follow = RowLocker.follow

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Wait for a key at the coordinator, and then lock it at its leader."""
        if not self.manager.locks.try_acquire(self.transaction, key, mode):
            await self.manager.wait_for_lock(self.transaction, key, mode, purpose)
        await self.lock_keys([(key, self.participants.vshard_of(key))], mode)

    def _lock_if_present(self, place: ShardedKey, mode: int) -> Awaitable[object]:
        return self.lock_keys([place], mode)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock and fetch a remote row with one request; False if that was not enough."""
        return await self.lock_unseen(codec, clustering, mode, is_alone=True) is not None

    async def lock_keys(
        self, places: Iterable[ShardedKey], mode: int, wait: WaitPolicy = "wait"
    ) -> list[ShardedKey]:
        """Lock keys in the central coordinator's lock table, and then at their leaders."""
        transaction, locks = self.transaction, self.manager.locks
        modes = self.participants.modes
        free: dict[bytes, int] = {}
        places = list(places)
        left: list[ShardedKey] = []
        for position, (key, vshard) in enumerate(places):
            if modes.get(key, 0) >= mode:
                continue
            if locks.try_acquire(transaction, key, mode):
                if not self.locks.lock_locally(key, vshard, mode):
                    free[key] = vshard
            elif wait == "wait":
                left = places[position:]
                break
            else:
                left.append((key, vshard))
        if free:
            await _relocation_of(self.routed.router).enter(
                transaction, self.participants, free.values()
            )
            group_of = self.routed.router.routing.group_of
            self.routed.router.coordination.check_name(transaction)
            wanted = keys_by_group((group_of(key, vshard), key) for key, vshard in free.items())
            locking = [self.participants.lock_keys(g, keys, mode) for g, keys in wanted.items()]
            await interruptible(gather(locking), transaction.interrupts)
        return left

    def release_keys(self, keys: Sequence[bytes]) -> None:
        """Keep the locks. The coordinator's lock table finds a deadlock that comes of them."""

    async def _inspect(self, places: list[ShardedKey], *, to_insert: bool) -> None:
        del to_insert
        routing, version = self.routed.router.routing, -1
        while version != routing.version:  # Keys may move meanwhile.
            version = routing.version
            await self.participants.look(
                [(routing.group_of(key, vshard), key) for key, vshard in places],
                self.transaction.interrupts,
            )

    def batch_writer(self, codec: TableCodec, makers: dict[int, Any]) -> RoutedBatchWriter:
        """Return a writer that has its caller go row by row."""
        return _RowByRow(self.routed, codec, makers)

    # Rows that change their keys

    def _has_left_meanwhile(self, key: bytes) -> None:
        """Return None: every statement has a timestamp, from which ``where_now`` follows a row."""

    async def successor(self, key: bytes, since: int) -> bytes | None:
        """Return the present key of a cursor's row. Raises 40001 if the record may lack it."""
        moves, transaction = self.manager.moves, self.transaction
        if not (moves.is_complete(key, since) or transaction.is_snapshot):
            await self.look([(key, self.participants.vshard_of(key))], to_insert=False)
            timestamp, payload = self.participants.newest_version(key)
            if timestamp > since or (payload is None and key not in transaction.buffer.writes):
                raise lost_track()
        return moves.follow(key, since, self.timestamp)

    async def must_follow_again(self, places: Iterable[ShardedKey]) -> bool:
        """Return False, because the coordinator's record says itself when it is incomplete."""
        del places
        return False


class CentralStore(RoutedStore):
    """One statement's rows."""

    __slots__ = ()
    locker_type = CentralLocker

    @property
    def early_locks(self) -> None:
        """There are none."""

    def codec_now(self, table: Table) -> TableCodec:
        """Leave all writes to the operators, which can wait."""
        del table
        raise NotLocal


class _RowByRow(RoutedBatchWriter):
    __slots__ = ()

    def _refuse(self, *_rows: Any, **_options: Any) -> bool:
        return False

    insert = update = delete = enter = _refuse
