"""Wires together what a process needs to lead data groups and to send requests to them.

It starts once the process has learned from the metadata group that there is a cluster to serve.
A new member first has to receive that group's log, and an older cluster has to change over.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.feed.retention import begin_journal
from nodedb.kv.fault_points import OperationStep, pass_no_step
from nodedb.kv.leader.group_leader import GroupLeader
from nodedb.kv.leader.host import LeaderHost, NewestTimestamp
from nodedb.kv.leader.read_jobs import ReadJobs
from nodedb.server.member.groups.decided_changes import DecidedChanges
from nodedb.server.member.groups.group_calls import GroupCalls
from nodedb.server.member.groups.group_timestamps import GroupTimestamps
from nodedb.server.member.groups.local_replicas import LocalReplicas, StoredGroups
from nodedb.server.member.groups.moving import VshardMover
from nodedb.server.member.groups.siblings import Siblings
from nodedb.server.member.transactions.key_change_calls import KeyChangeCalls
from nodedb.server.member.transactions.lock_claim_calls import LockClaimCalls
from nodedb.server.member.transactions.room_calls import RoomCalls
from nodedb.server.member.transactions.transaction_heartbeats import TransactionHeartbeats
from nodedb.server.member.transactions.wait_calls import WaitCalls
from nodedb.txn.commit.ordered_changes import OrderedChanges
from nodedb.txn.coordination.kinds import distributed_coordination
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.groups.key_changes import KeyChanges
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.groups.routing import Routing
from nodedb.txn.sharding.router import Router
from nodedb.txn.snapshots.readers import GroupReaders
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.group import DataGroup
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager

TICK_SECONDS: Final = 0.25


class DataGroups:
    """This process's access to all data groups.

    ``closed(group)`` returns the timestamp up to which the local replica may serve follower reads.
    """

    def __init__(
        self,
        member: ClusterMember,
        stored: StoredGroups,
        transactions: TransactionManager,
        metadata: MetadataState,
        timers: Timers,
        statement_count: Callable[[], int],
        closed: Callable[[int], int],
        pass_step: Callable[[OperationStep], None] = pass_no_step,
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._read_jobs = ReadJobs(transactions.scheduler, lambda: metadata.catalog)
        self._replicator = transactions.replicator
        self._timers = timers
        self._is_routing = False
        self._stored = stored
        self._newest = NewestTimestamp()
        local = LocalGroups(self._newest, closed, transactions.group.cold.pages)
        self.leaseholders = local.leaders
        own = member, transactions, metadata
        self.calls = GroupCalls(member, transactions, local)
        self.timestamps = GroupTimestamps(*own, self.calls.requests)
        coordinator = Coordinator(
            self.calls.ask,
            self._allocate,
            self._newest,
            timers,
            self._replicator.now,
            send=self.calls.requests.send,
        )
        liveness = member.liveness
        key_changes = KeyChanges(coordinator, liveness.announce_key_changes)
        self._key_calls = KeyChangeCalls(liveness, metadata, key_changes)
        self._room_calls = RoomCalls(liveness, metadata, self._replicator, coordinator)
        self._batches = BatchedTimestamps(self.timestamps, coordinator, transactions.timers)
        self.router = Router(
            transactions,
            coordinator,
            Routing(metadata),
            local,
            batches=self._batches,
            readers=GroupReaders(
                Siblings(member, metadata, self.calls.requests),
                stored.open_foreign,
                transactions.group.row_cache,
                local.leaders.__contains__,
                transactions.timers,
                coordinator.now,
            ),
            flush_soon=self.calls.requests.flush_soon,
            ordered_changes=OrderedChanges(
                transactions, coordinator, liveness, lambda: metadata.cluster, self._catch_up
            ),
            key_changes=key_changes,
            may_keys_have_changed=self._key_calls.ask,
            require_room=self._room_calls.require,
            has_lease=lambda: member.leadership.has_lease,
        )
        self.router.coordinator.spill = transactions.spill
        self.router.relocation.pass_step = pass_step
        self._claim_calls = LockClaimCalls(liveness, metadata, self.router)
        member.follower_reads.router = self.router
        self.replicas = LocalReplicas(*own, self.router, stored, self._make_leader, statement_count)
        self.mover = VshardMover(*own, self.router)
        self._heartbeats = TransactionHeartbeats(transactions, self.router)

    def _allocate(self, count: int = 1) -> Awaitable[int]:
        return self._batches.allocate(count)

    async def _catch_up(self, interrupts: Interrupts) -> int:
        await self._batches.catch_up(interrupts)
        return self._batches.recent

    def start(self) -> None:
        """Begin the periodic work, and coordinate at once if the cluster is known."""
        self._member.tasks.repeat("data groups", TICK_SECONDS, self._tick)
        if self._metadata.cluster.is_served:
            self._begin_routing()

    def _begin_routing(self) -> None:
        """Open the local replicas, answer other processes, and ask for an epoch."""
        member, manager, liveness = self._member, self._transactions, self._member.liveness
        manager.use(distributed_coordination(self.router, liveness, member.follower_reads))
        self._is_routing = True
        self._replicator.decouple_groups()
        DecidedChanges(member, manager, self._metadata, self.router).attach(self.calls.requests)
        self.timestamps.attach(self.router, self._stored.shared_file)
        self._claim_calls.attach()
        self.replicas.attach()
        self.calls.attach(self.router)
        WaitCalls(member, self.router).attach()
        self._key_calls.attach()
        self._room_calls.attach()
        self.router.mirrors.attach(liveness, self._metadata)
        liveness.on_fenced.append(self._fence_epoch)
        for term in (0, self._metadata.cluster.fence[0]):
            self._fence_epoch(0, term)
        member.follower_reads.keeps_up = True
        liveness.start()

    def _fence_epoch(self, _node_id: int, epoch: int) -> None:
        for leader in list(self.leaseholders.values()):
            leader.lock_grants.release_epoch(epoch)

    def _make_leader(self, group: DataGroup) -> GroupLeader:
        group.row_cache = self._transactions.group.row_cache  # One budget for the process.
        host = LeaderHost(
            self._replicator,
            self._timers,
            self._newest,
            self._batches.allocate,
            self.calls.ask,
            has_ended=self._member.liveness.has_ended,
            on_wait=self._transactions.lock_waits.note_wait,
            begin_journal=partial(begin_journal, self._replicator, self._metadata, group),
            read_jobs=self._read_jobs,
            spill=self._transactions.spill,
            claimants=self._claim_calls,
        )
        return GroupLeader(group, host)

    def _tick(self) -> None:
        if not self._is_routing and self._metadata.cluster.is_served:
            self._begin_routing()
        if self._is_routing:
            self.replicas.tick()
            for leaseholder in self.leaseholders.values():
                leaseholder.tick()
            self._heartbeats.tick()
            self.mover.tick()
