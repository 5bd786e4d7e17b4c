"""Vshards move between data groups, replicas between nodes, and clients go on, while faults strike.

The processes are those of ``tests.simulation.distributed_member``, and each coordinates for its own
clients, who name keys, not groups. An operator adds nodes, decommissions others, and wants vshards
to be in other groups. Some process is always waited for, so those that fall silent are fenced. In
every fourth run all transactions of several keys are long.

Watched beside what ``PlacementWorld`` and ``TransactionWorld`` watch (PROTOCOL rules 73, 80): no
process has a lease in an epoch that has ended; nothing commits at a timestamp from after the end of
its epoch; nothing is collected that a live transaction reads; no two transactions have one name. At
the end every vshard is where it is wanted, and each row is in its vshard's group and in no other.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Any

from cluster.ids import METADATA_GROUP, VSHARD_COUNT
from cluster.metadata.command import WantVshards
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, TIMESTAMP_MAX, vshard_of
from nodedb.kv.log_commands import RowWrites
from nodedb.kv.requests import request as r
from sql.errors import SnapshotTooOld
from tests.lib.raft_checks import Violation
from tests.simulation.distributed_member import KEPT_SECONDS, DistributedMember
from tests.simulation.keyed_workloads import (
    ChildInsert,
    Lockless,
    NewestRead,
    ParentDelete,
    Relocking,
    UnknownWriter,
    place_of,
)
from tests.simulation.placement import PlacementWorld
from tests.simulation.transactions import DATA_GROUPS, TransactionWorld
from tests.simulation.workloads import (
    EQUALS,
    LISTS,
    MUTEXES,
    Attempt,
    Clients,
    Everywhere,
    Snapshot,
)

if TYPE_CHECKING:
    from tests.simulation.world import World

MOVES = 12


class LockedEverywhere(Everywhere):
    """Locks what it writes: who moves a vshard waits for those who have locks in it."""

    lock_counts = (3,)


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


class LivingClients(Clients):
    """Clients of all members."""

    world: DistributedWorld
    long_reader_share = 0.02

    def __init__(self, world: TransactionWorld, chance: Any) -> None:
        super().__init__(world, chance)
        self.kinds = [LockedEverywhere if kind is Everywhere else kind for kind in self.kinds]
        self.kinds += [NewestRead, Relocking, ChildInsert, ParentDelete, Lockless, UnknownWriter]
        self.count += 2

    def servers(self) -> list[Any]:
        known = self.world.cluster.nodes
        return [
            node
            for node in super().servers()
            if node.manager.coordination.is_distributed
            and node.node_id in known
            and known[node.node_id].state == "active"
        ]

    def _next_kind(self) -> type[Attempt]:
        is_long = self.chance.random() < self.long_reader_share
        return LongReader if is_long else super()._next_kind()

    def check(self) -> None:
        super().check()
        for attempt in self.done:
            if isinstance(attempt, Lockless) and attempt.outcome == "ok":
                self.world.paths["unknown writer"] += isinstance(attempt, UnknownWriter)
                groups = [n.machines[g] for g in DATA_GROUPS for n in self.world._members(g)]
                if not any(group.newest(attempt.key) for group in groups):
                    raise Violation(f"{attempt} has committed, and its row is nowhere")

    def written_groups(self, attempt: Any) -> tuple[int, ...]:
        """Return none: they are those of the moment, and ``KeyedTransaction`` has looked."""
        del attempt
        return ()


class Errors(logging.Handler):
    """What the product logs as an error: a background task's is told nowhere else."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(self.format(record))


class DistributedWorld(PlacementWorld, TransactionWorld):
    """One run."""

    member_type = DistributedMember
    clients_type = LivingClients
    name = " WORLD=lives"
    safety_seconds = 20.0
    node_count = 5
    change_count = 5

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.errors = Errors()
        self.clients.long_share = 0.0  # The product says which are long.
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

    def run(self) -> World:
        logger = logging.getLogger("nodedb")
        logger.addHandler(self.errors)
        try:
            return super().run()
        finally:
            logger.removeHandler(self.errors)

    def _plan(self) -> None:
        super()._plan()
        for _ in range(MOVES):
            self.time.later(self.random.uniform(0, self.safety_seconds - 2), self.move_vshards)
        for _ in range(2):
            self.time.later(self.random.uniform(2, self.safety_seconds - 4), self._silence)
        self._suspect()

    def move_vshards(self) -> None:
        """Want some vshards elsewhere, among them maybe those that all clients use."""
        chance = self.random
        wanted = set(chance.sample(range(VSHARD_COUNT), chance.choice((1, 30, 300))))
        if chance.random() < 0.7:
            used = [
                vshard_of((prefix + number.to_bytes(4, "big"))[6:])
                for prefix in (LISTS, MUTEXES, EQUALS)
                for number in range(8)
            ]
            wanted.update(chance.sample(used, chance.randint(1, len(used))))
        command = WantVshards(chance.choice(DATA_GROUPS), tuple(sorted(wanted)))
        self.note(f"operator: {len(wanted)} vshards to group {command.group_id}")
        self._order(command)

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

    async def hold_up(self, node: DistributedMember, request: r.Request) -> None:
        """Let later requests for locks overtake one that gives some back."""
        if isinstance(request, r.Unlock):
            self.paths["late unlock"] += 1
            await node.coordinator.pause(self.random.uniform(0, 0.2))

    # Watching

    def check_entry(self, value: Any) -> None:
        super().check_entry(value)
        self.paths["one-step commit"] += isinstance(value, RowWrites) and value.transaction_id > 0

    def note_given(self, first: int, count: int) -> None:
        if first <= self.newest_given:
            raise Violation(f"the oracle gives {first} after {self.newest_given}")
        self.newest_given = first + count - 1

    def note_epochs(self, node: DistributedMember, cluster: Any) -> None:
        self._living |= cluster.live_epochs.keys() - self.ended_at.keys()
        for epoch in sorted(filter(cluster.has_ended, self._living)):
            self._living.remove(epoch)
            self.ended_at[epoch] = self.newest_given
            self.paths["life ended"] += 1
            self.note(f"node {node.node_id} applies the end of life {epoch}")

    def _check(self) -> None:
        super()._check()
        if self.errors.texts:
            raise Violation(self.errors.texts[0])
        for node in self.nodes.values() if self.ended_at else ():
            if node.is_running and node.liveness.epoch in self.ended_at and node.liveness.has_lease:
                raise Violation(f"node {node.node_id} has a lease in a life that has ended")

    def note_outcome(
        self, group_id: int, transaction_id: int, timestamp: int, keys: list[bytes]
    ) -> None:
        super().note_outcome(group_id, transaction_id, timestamp, keys)
        if timestamp > self.ended_at.get(self.epoch_of.get(transaction_id, 0), timestamp):
            self.errors.texts.append(f"{transaction_id} commits after the end of its life")

    # The end

    def _unplaced(self) -> str:
        return self._misplaced() or super()._unplaced()

    def _misplaced(self) -> str:
        """Return which vshard or row is not yet where it should be, "" if none."""
        leader = self.newest_leader(METADATA_GROUP)
        if leader is None:
            return "the metadata group has no leader"
        cluster = leader.metadata.cluster
        if cluster.wanted:
            return f"{len(cluster.wanted)} vshards are wanted elsewhere"
        groups = cluster.vshard_groups()
        for group_id in DATA_GROUPS:
            leader = self.newest_leader(group_id)
            if leader is None:
                return f"group {group_id} has no leader"
            gone = leader.machines[group_id].records.vshard_fences.gone
            if any(groups[vshard] == group_id for vshard in gone):
                return f"group {group_id} takes no writes for a vshard that it has"
            bound: bytes | None = FIRST_TABLE_STORAGE_ID
            while bound is not None:
                items, bound = leader.machines[group_id].scan(
                    bound, b"\xff" * 8, TIMESTAMP_MAX, 1000
                )
                for key, _ in items:
                    if groups[place_of(key)] != group_id:
                        return f"group {group_id} has {key!r}, which is of another one"
        return ""
