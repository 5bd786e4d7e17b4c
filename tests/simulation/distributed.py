"""The world of ``tests.simulation.moves`` under distributed coordination.

Some process is always waited for, so those that fall silent are fenced. Every third run begins
with one coordinator, and its version is raised amid the faults. A replica that leaves its group
stays open here; ``tests.simulation.spreading`` removes them.

Also watched (PROTOCOL rules 73, 80): no process has a lease in an epoch that has ended; nothing
commits at a timestamp from after the end of its epoch; nothing is collected that a live
transaction reads; no two transactions have one name.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any

from cluster import features
from cluster.ids import METADATA_GROUP
from cluster.metadata.command import ClusterVersionBump
from cluster.transport.methods import CATALOG
from nodedb.runtime.waiter import Interrupts
from nodedb.server.member.transactions.global_locks import GlobalLockWiring
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import SnapshotTooOld
from tests.lib.raft_checks import Violation
from tests.simulation.keyed_workloads import STRANGERS, UnknownWriter, place_of
from tests.simulation.moves import (
    KEPT_SECONDS,
    KeyedTransaction,
    MovingClients,
    MovingMember,
    MovingWorld,
    Statements,
)
from tests.simulation.workloads import LISTS, Attempt, Clients, Snapshot

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.groups.places import Place
    from nodedb.txn.participants import Level

LEASE_TRIES = 40


class DistributedMember(MovingMember):
    """A process whose epochs the world watches."""

    world: DistributedWorld

    def start(self) -> None:
        super().start()
        self.coordinator = OwnStatements(self)
        self.replicator.remove_group = lambda *_: False
        self._give, self.manager.timestamps.give = self.manager.timestamps.give, self._give_noted
        self.metadata.on_cluster_change.append(partial(self.world.note_epochs, self))
        self.repeat("liveness", 0.2, partial(self.liveness.tick, self._is_live))
        # Groups ask for the outcome of a cutover; other global locks would need sessions.
        wiring = GlobalLockWiring.__new__(GlobalLockWiring)
        wiring._transactions, wiring._liveness = self.manager, self.liveness
        self.liveness.on_call(CATALOG, wiring._on_question)

    def _give_noted(self, count: int = 1) -> int:
        first = self._give(count)
        if first:
            self.world.note_given(first, count)
        return first

    def _allocate_noted(self, count: int = 1) -> int:
        first = super()._allocate_noted(count)
        if self.manager.coordination.is_distributed:
            self.world.note_given(first, count)
        return first

    def crash(self, *, power_loss: bool) -> None:
        super().crash(power_loss=power_loss)
        self.transport.close()


async def admit(node: MovingMember) -> None:
    """Wait for the lease and take a timestamp, as a statement does."""
    for _ in range(LEASE_TRIES):
        if node.serving.may_serve:
            await node.manager.catch_up(Interrupts())
            return
        await node.manager.pause(0.05)
    raise leader_has_changed()


class OwnStatements(Statements):
    """Begins transactions where their clients are."""

    async def begin(self, level: Level) -> KeyedTransaction:
        if not self._node.manager.coordination.is_distributed:
            return await super().begin(level)
        await admit(self._node)
        return OwnTransaction(self._node, level)


class OwnTransaction(KeyedTransaction):
    """A transaction that belongs to an epoch of its process."""

    def __init__(self, node: Any, level: Level) -> None:
        super().__init__(node, level)
        self.epoch = self._transaction.epoch
        self._read_at = 0
        if self.id in node.world.epoch_of:
            raise Violation(f"two transactions have the name {self.id}")
        node.world.epoch_of[self.id] = self.epoch

    @property
    def snapshot(self) -> int:
        return self._read_at or self._store.timestamp

    async def begin_statement(self) -> None:
        await admit(self._node)
        self._read_at = 0
        await super().begin_statement()

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        """Read; without a timestamp that must show what the newest one of the oracle would."""
        transaction, key, world = self._transaction, places[0][1], self._node.world
        if transaction.is_snapshot:
            return await super().read(places)
        if key.startswith(LISTS) and key not in transaction.buffer.writes:
            with contextlib.suppress(NotLocal):
                payload = self._node.router.newest(key, place_of(key))
                world.paths["read without a timestamp"] += 1
                self._read_at = world.newest_given
                return [payload]
        return await self._store.routed.read_keys([(key, place_of(key)) for _, key in places])


class Lockless(UnknownWriter):
    """Inserts a row without any lock, as into a table without a key."""

    begin = Attempt.begin

    async def work(self, transaction: Any) -> None:
        self.key += transaction.id.to_bytes(8, "big")
        assert self.key.startswith(STRANGERS)
        await self.think()
        transaction.put((0, self.key), b"stranger", 0)


class LongReader(Snapshot):
    """Reads at a snapshot that is older than what is kept for nobody."""

    async def work(self, transaction: Any) -> None:
        await self.node.coordinator.pause(KEPT_SECONDS + 5)
        try:
            await super().work(transaction)
        except SnapshotTooOld as error:
            if transaction.epoch not in self.node.world.ended_at:
                raise Violation(f"{self}: what it reads was collected") from error
            raise
        self.node.world.paths["old snapshot"] += 1

    def _ended(self, error: BaseException | None) -> None:
        if isinstance(error, Violation):
            raise error
        super()._ended(error)


class LivingClients(MovingClients):
    """Clients of all members."""

    world: DistributedWorld
    long_reader_share = 0.02

    def servers(self) -> list[Any]:
        return self._members() or super().servers()

    def _members(self) -> list[Any]:
        known = self.world.cluster.nodes
        return [
            node
            for node in Clients.servers(self)
            if node.manager.coordination.is_distributed
            and node.node_id in known
            and known[node.node_id].state == "active"
        ]

    def _go_on(self, client: int) -> None:
        members = self._members()
        if not members:
            super()._go_on(client)
        elif not self.is_over:
            is_long = self.chance.random() < self.long_reader_share
            kind = LongReader if is_long else self.chance.choice([*self.kinds, Lockless])
            self._begin(kind(self, client, self.chance.choice(members)))


class DistributedWorld(MovingWorld):
    """One run."""

    member_type = DistributedMember
    clients_type = LivingClients
    name = " WORLD=lives"

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        if seed % 3:
            self.cluster_version = features.DISTRIBUTED.version
        self.clients.kinds = [kind for kind in self.clients.kinds if kind is not UnknownWriter]
        self.newest_given = 0
        self.epoch_of: dict[int, int] = {}
        """By the name of a transaction."""
        self.ended_at: dict[int, int] = {}
        """The newest timestamp that was given when an epoch's end was first applied."""
        self._living: set[int] = set()

    @property
    def cluster(self) -> Any:
        """The newest state of the metadata group."""
        started = (node.metadata.cluster for node in self.nodes.values() if node.incarnation)
        return max(started, key=lambda cluster: cluster.applied_index)

    def _plan(self) -> None:
        super()._plan()
        self.time.later(self.random.uniform(2, self.safety_seconds / 2), self._raise_version)
        for _ in range(2):
            self.time.later(self.random.uniform(2, self.safety_seconds - 4), self._silence)
        self._suspect()

    def _raise_version(self) -> None:
        cluster = self.cluster
        if not cluster.is_distributed:
            if cluster.nodes:
                self._order(
                    ClusterVersionBump(cluster.cluster_version, features.DISTRIBUTED.version)
                )
            self.time.later(0.5, self._raise_version)

    def _silence(self) -> None:
        node = self.nodes[self.random.choice(self.initial_voters)]
        self.note(f"silence: node {node.node_id}")
        node.freeze(self.random.uniform(2, 5))

    def _suspect(self) -> None:
        node = self.random.choice(list(self.nodes.values()))
        for epoch in sorted(self._living):
            node.run(partial(node.liveness.suspect, epoch))()
        if not self.clients.is_over:
            self.time.later(0.3, self._suspect)

    # Watching

    def note_given(self, first: int, count: int) -> None:
        if first <= self.newest_given:
            raise Violation(f"the oracle gives {first} after {self.newest_given}")
        self.newest_given = first + count - 1

    def note_epochs(self, node: DistributedMember, cluster: Any) -> None:
        if cluster.is_distributed:
            self.cluster_version = features.DISTRIBUTED.version
        self._living |= cluster.live_epochs.keys() - self.ended_at.keys()
        for epoch in sorted(filter(cluster.has_ended, self._living)):
            self._living.remove(epoch)
            self.ended_at[epoch] = self.newest_given
            self.paths["life ended"] += 1
            self.note(f"node {node.node_id} applies the end of life {epoch}")

    def _check(self) -> None:
        super()._check()
        for node in self.nodes.values() if self.ended_at else ():
            if node.is_running and node.liveness.epoch in self.ended_at and node.liveness.has_lease:
                raise Violation(f"node {node.node_id} has a lease in a life that has ended")

    def note_outcome(
        self, group_id: int, transaction_id: int, timestamp: int, keys: list[bytes]
    ) -> None:
        super().note_outcome(group_id, transaction_id, timestamp, keys)
        if timestamp > self.ended_at.get(self.epoch_of.get(transaction_id, 0), timestamp):
            self.errors.texts.append(f"{transaction_id} commits after the end of its life")

    def _unplaced(self) -> str:
        leader = self.newest_leader(METADATA_GROUP)
        if leader is not None and not leader.metadata.cluster.is_distributed:
            return "the version is not raised"
        return super()._unplaced()
