"""Vshards move between data groups, replicas between nodes, and clients go on, while faults strike.

Each node has all that the product has below sessions and transport: placement, leadership, the data
groups (``nodedb.server.member.data_groups``), transactions (``nodedb.txn.manager``) and relocation.
An operator adds nodes, decommissions others, and wants vshards to be in other groups; the clients
are those of ``tests.simulation.workloads``, who name keys, not groups. Some are at nodes that do not
coordinate, which read, and append to a list, as gateway transactions
(``nodedb.server.older_clusters.central.gateway_transactions``).

Watched beside what ``PlacementWorld`` and ``TransactionWorld`` watch: at the end every vshard is
where it is wanted, and each row is in its vshard's group and in no other; a transaction's name in the
groups is a timestamp that its node was given. In every fifth run the cluster stays at version 4:
nothing may be asked or logged that release 04c3864 does not know; in every fourth all transactions
of several keys are long.
"""

from __future__ import annotations

import contextlib
import logging
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from cluster import features
from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP, VSHARD_COUNT
from cluster.metadata.command import WantVshards
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.raft.message import Configuration
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, TIMESTAMP_MAX, vshard_of
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.log_commands import RowsChunk, RowWrites
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts
from nodedb.server.member.data_groups import DataGroups
from nodedb.server.member.leadership.leadership import DataLeadership
from nodedb.server.member.leadership.serving import Serving, make_liveness
from nodedb.server.node.coordination import CoordinationChoice
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.manager import TransactionManager
from nodedb.txn.participants import Level
from nodedb.txn.rows.routed_scan import RoutedScan
from nodedb.txn.snapshots.mvcc_gc import GarbageCollector, Horizon, LeaderVersions
from nodedb.txn.snapshots.timestamps import leader_has_changed
from sql.errors import SerializationFailure
from tests.lib.raft_checks import Violation
from tests.serializability.list_append import KEYS
from tests.simulation.keyed_workloads import (
    HOMES,
    ChildInsert,
    NewestRead,
    ParentDelete,
    Relocking,
    UnknownWriter,
    place_of,
)
from tests.simulation.placement import ClusterMachine, PlacementMember, PlacementWorld
from tests.simulation.transactions import DATA_GROUPS, TransactionWorld
from tests.simulation.transport import SimulatedTransport
from tests.simulation.workloads import (
    EQUALS,
    LISTS,
    MUTEXES,
    Clients,
    Everywhere,
    Lists,
    Snapshot,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.txn.groups.places import Place
    from tests.simulation.world import World

START_US = 1_700_000_000_000_000
SKEW_SECONDS = 0.2
KEPT_SECONDS = 10
"""So old are the versions that are collected."""
MOVES = 12
OLD_VERSION = 4
OLD_REQUEST_TAGS, OLD_ENTRY_TAGS = range(1, 19), range(1, 13)
"""What release 04c3864 can decode."""


async def _no_leftovers(_term: int) -> None:
    """No coordinator of an older cluster has run in this world."""


class MovingMember(PlacementMember):
    """A node that may coordinate; stands for the ``ClusterMember`` of ``DataGroups``."""

    world: MovingWorld

    def __init__(self, world: Any, node_id: int) -> None:
        super().__init__(world, node_id)
        self._skew_us = int(self.random.uniform(0, SKEW_SECONDS) * 1_000_000)

    def make_machine(self, group_id: int) -> Any:
        if group_id == METADATA_GROUP:
            return ClusterMachine(self.engine)
        return self.world.group_type(group_id, self.engine, self.world)

    def start(self) -> None:
        self.leadership: DataLeadership | None = None
        super().start()
        groups = {group_id: self.machines[group_id] for group_id in DATA_GROUPS}
        stored: Any = SimpleNamespace(
            groups=groups, collect_in=self._collect_in, shared_file=None, open_foreign=None
        )
        self.follower_reads = SimpleNamespace(newest_pairs={})
        self.directory = self.placing.directory
        member: Any = self
        self._open_collection(self.manager)
        self.groups = DataGroups(
            member, stored, self.manager, self.metadata, self, int, lambda _: 0
        )
        self.router = self.groups.router
        if self.world.is_staging:
            self.router.coordinator.long_keys, self.router.coordinator.chunk_keys_max = 1, 2
        self._allocate = self.manager.allocate_timestamp
        self.manager.allocate_timestamp = self._allocate_noted  # type: ignore[method-assign]
        self.router.coordinator.ask = self._ask
        self.choice = CoordinationChoice(member, self.groups, self.manager, self.metadata)
        self.choice.start()
        self.coordinator = Statements(self)

    def make_leadership(self) -> DataLeadership:
        self.manager = TransactionManager(
            group=self.machines[FIRST_DATA_GROUP],
            replicator=self.replicator,
            oracle=TimestampOracle(pack_timestamp(1)),
            clock=self,
            timers=self,
            outcome_of=self.metadata.refusal,
        )
        leadership = DataLeadership(self.replicator, self.manager, self.metadata, str)
        leadership.before_begin = _no_leftovers
        self.transport: Any = SimulatedTransport(self)
        self.tasks = self.timers = self
        self.liveness = make_liveness(
            self.manager, self.metadata, leadership, self.transport, str, self.incarnation
        )
        self.serving = Serving(leadership, self.liveness, self.manager)
        self.horizon = Horizon()
        self.horizon.follow(self.liveness)
        self.leadership = leadership
        return leadership

    def _allocate_noted(self, count: int = 1) -> int:
        timestamp = self._allocate(count)
        self.world.given[timestamp] = self.node_id
        return timestamp

    async def _ask(self, group_id: int, request: r.Request, payer: Any = None) -> r.Answer:
        """Ask a group, in the name of a transaction of this very node."""
        if (
            isinstance(request, (r.Lock, r.Prepare, r.Commit))
            and not self.manager.coordination.is_distributed
        ):
            name = request.transaction_id
            if self.world.given.get(name) != self.node_id:
                raise Violation(f"node {self.node_id} was not given the name {name}, and uses it")
        self.world.check_request(request)
        await self.world.hold_up(self, request)
        return await self.groups.ask(group_id, request, payer)

    def _collect_in(self, leaseholder: GroupLeader) -> None:
        group = leaseholder.group
        if group.group_id != FIRST_DATA_GROUP:
            versions = LeaderVersions(group, self.replicator, leaseholder.lock_leases.readable_from)
            self._open_collection(versions)

    def _open_collection(self, versions: Any) -> None:
        GarbageCollector(versions, self, self, KEPT_SECONDS, horizon=self.horizon).schedule_rounds()

    def on_cycle(self) -> None:
        super().on_cycle()
        if self.leadership is not None:
            self.leadership.on_cycle()
            self.liveness.on_cycle()

    def crash(self, *, power_loss: bool) -> None:
        super().crash(power_loss=power_loss)
        self.forget_waiters()

    def forget_waiters(self) -> None:
        """Have nobody woken by a move that is torn down with its node."""
        getattr(self.router.relocation, "_waiting", []).clear()

    # Clock

    def wall_us(self) -> int:
        return START_US + int(self.world.time.now * 1_000_000) + self._skew_us

    def monotonic(self) -> float:
        return self.now()

    # Member

    def liveness_of(self, node_id: int) -> str:
        return "alive" if self._is_live(node_id) else "suspect"

    def address_of(self, node_id: int) -> str:
        return str(node_id)

    def repeat(self, name: str, seconds: float, step: Callable[[], None]) -> None:
        """Stand in for the supervisor."""

        def again() -> None:
            step()
            self.repeat(name, seconds, step)

        self.later(seconds, again)


class Statements:
    """Begins transactions at a node, as ``nodedb.txn.groups.coordinator.Coordinator`` does."""

    def __init__(self, node: MovingMember) -> None:
        self._node = node
        self.pause = node.router.coordinator.pause

    async def begin(self, level: Level) -> KeyedTransaction:
        node = self._node
        if node.leadership is not None and node.leadership.may_serve:
            return KeyedTransaction(node, level)
        if node.choice.older is None or node.manager.router is None:
            raise leader_has_changed()
        statements = node.choice.older.gateway_statements
        timestamp, is_gateway = await statements.reach(to_write=True), True
        if not timestamp:
            timestamp, is_gateway = await statements.reach(), False
        if not timestamp or node.manager.leader_term:
            raise leader_has_changed()
        if timestamp in node.world.given:
            raise Violation(f"two transactions are given the name {timestamp}")
        node.world.given[timestamp] = node.node_id
        return KeyedTransaction(node, level, timestamp, is_gateway=is_gateway)


class KeyedTransaction:
    """A transaction of sessions, for clients that name keys; the groups they name mean nothing.

    Its methods are those of ``nodedb.txn.participants.Participants``.
    """

    locked_groups = ()
    catalog_change: Callable[[], bytes] | None = None

    def __init__(
        self, node: MovingMember, level: Level, timestamp: int = 0, *, is_gateway: bool = False
    ) -> None:
        """Begin; at a node that does not coordinate at a timestamp, and with leave to write."""
        self._node = node
        self._manager = node.manager
        self._is_placed = timestamp > 0
        self._check_server()
        self._transaction = self._manager.begin(self._manager._next_id, Interrupts())
        self._transaction.snapshot = timestamp
        self._transaction.is_gateway = is_gateway
        self._transaction.is_snapshot = level is not Level.READ_COMMITTED
        self._transaction.is_validated = level is Level.SERIALIZABLE
        participants = self._node.router.coordination.participants_of(self._transaction)
        participants.homes.update((prefix[:4], home) for prefix, home in HOMES.items())
        self.id = participants.id
        self._store = self._manager.statement_store(self._transaction)
        self._writes: dict[int, dict[bytes, tuple[int, bytes, bytes]]] = {}

    @property
    def snapshot(self) -> int:
        return self._store.timestamp

    def _check_server(self) -> None:
        if not self._is_placed and not self._node.serving.may_serve:
            raise leader_has_changed()

    async def begin_statement(self) -> None:
        self._check_server()
        self._manager.check_epoch(self._transaction)
        self._transaction.interrupts.check()
        self._transaction.buffer.command += 1
        if not self._is_placed:  # Or it is its only statement.
            self._store = self._manager.statement_store(self._transaction)

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        transaction, key = self._transaction, places[0][1]
        is_point = (
            len(places) == 1
            and key > FIRST_TABLE_STORAGE_ID
            and key not in transaction.buffer.writes
        )
        if is_point and not self._is_placed:
            with contextlib.suppress(NotLocal):
                if transaction.is_snapshot:
                    return [self._store.routed.read_now(key, place_of(key))]
                payload = self._node.router.newest(key, place_of(key))
                self._node.world.paths["read without a timestamp"] += 1
                return [payload]
        return await self._store.routed.read_keys(_placed(places))

    async def scan(
        self, _group_id: int, start: bytes, end: bytes, limit: int, *, is_current: bool = False
    ) -> list[tuple[bytes, bytes]]:
        if is_current:
            await self.catch_up_in(start)
        store = self._store.current() if is_current else self._store
        scan = store.scan_keys([(start, end)], reverse=False, limit=limit)
        if start.startswith(LISTS) and isinstance(scan, RoutedScan):
            scan.calls.vshards = frozenset((place_of(start),))
        found: list[tuple[bytes, bytes]] = []
        while batch := await scan.next_batch():
            found += batch
        self._node.world.paths["children found"] += is_current and bool(found)
        return found

    async def catch_up_in(self, _key: bytes) -> None:
        """Take the snapshot of a constraint check on the table of a key."""
        await self._store.catch_up()

    async def lock(
        self, places: Sequence[Place], mode: int = ROW_UPDATE
    ) -> list[tuple[int, bytes | None]]:
        placed = _placed(places)
        while left := await self._store.locker.lock_keys(placed, mode):
            await self._store.locker.acquire(left[0][0], mode)
        part = self._node.router.coordination.participants_of(self._transaction)
        self._node.world.paths["plain lock"] += bool(part.terms)
        versions = [part.known[key] for key, _ in placed]
        if self._transaction.is_snapshot and max(versions)[0] > self.snapshot:
            raise SerializationFailure("could not serialize access due to concurrent update")
        return versions

    async def lock_and_give_back(self, place: Place) -> None:
        """Lock a key behind a savepoint, and roll back to that."""
        mark = self._transaction.mark()
        await self.lock([place])
        self._manager.rollback_to(self._transaction, mark, release_locks=True)

    def put(self, place: Place, payload: bytes, _vshard: int) -> None:
        group_id, key = place
        self._writes.setdefault(group_id, {})[key] = place_of(key), key, payload
        self._transaction.buffer.put(key, payload, place_of(key))

    async def rollback(self) -> None:
        self._manager.rollback(self._transaction)

    async def commit(self) -> int:
        await self._manager.commit(self._transaction, self.catalog_change)
        timestamp = self._node.world.outcomes.get(self.id, 0)
        if self._writes and not timestamp:
            raise Violation(f"transaction {self.id} is said to be committed, and is nowhere")
        return timestamp


def _placed(places: Sequence[Place]) -> list[tuple[bytes, int]]:
    return [(key, place_of(key)) for _, key in places]


class LockedEverywhere(Everywhere):
    """Locks what it writes: who moves a vshard waits for those who have locks in it."""

    lock_counts = (3,)


class GatewayAppend(Lists):
    """Appends to one list."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        self.steps = [(self.chance.randrange(KEYS), False)]


class GatewayRead(Lists):
    """Reads one list."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        self.is_weak = False
        self.steps = [(self.chance.randrange(KEYS), True)]


class MovingClients(Clients):
    """Clients who find the node that coordinates, or are served by another one."""

    gateway_kinds = GatewayAppend, GatewayAppend, GatewayRead, Snapshot
    gateway_share = 0.4

    def __init__(self, world: TransactionWorld, chance: Any) -> None:
        super().__init__(world, chance)
        self.kinds = [LockedEverywhere if kind is Everywhere else kind for kind in self.kinds]
        self.kinds += [NewestRead, Relocking, ChildInsert, ParentDelete]
        self.count += 2

    def servers(self) -> list[Any]:
        nodes: list[Any] = super().servers()
        return [node for node in nodes if node.leadership.may_serve]

    def _go_on(self, client: int) -> None:
        others = [node for node in super().servers() if not node.leadership.may_serve]
        if self.is_over or not others or self.chance.random() > self.gateway_share:
            super()._go_on(client)
            return
        self._begin(
            self.chance.choice(self.gateway_kinds)(self, client, self.chance.choice(others))
        )

    def check(self) -> None:
        super().check()
        for attempt in self.done:
            if isinstance(attempt, UnknownWriter) and attempt.outcome == "ok":
                self.world.paths["unknown writer"] += 1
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


class MovingWorld(PlacementWorld, TransactionWorld):
    """One run."""

    member_type = MovingMember
    clients_type = MovingClients
    name = " WORLD=moves"
    safety_seconds = 20.0
    cluster_version = features.DISTRIBUTED.version - 1
    node_count = 5
    change_count = 5

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.given: dict[int, int] = {}
        """Which node's oracle gave a timestamp."""
        self.errors = Errors()
        self.clients.long_share = 0.0  # The product says which are long.
        if seed % 5 == 0:
            self.cluster_version = OLD_VERSION
        if self.cluster_version > OLD_VERSION:
            self.clients.kinds.append(UnknownWriter)

    def run(self) -> World:
        logger = logging.getLogger("nodedb")
        logger.addHandler(self.errors)
        try:
            return super().run()
        finally:
            logger.removeHandler(self.errors)
            for node in self.nodes.values():
                node.forget_waiters()

    def _check(self) -> None:
        super()._check()
        if self.errors.texts:
            raise Violation(self.errors.texts[0])

    def check_entry(self, value: Any) -> None:
        """Rule 83; with several groups that release does not know which transaction chunks belong to."""
        super().check_entry(value)
        self.paths["one-step commit"] += isinstance(value, RowWrites) and value.transaction_id > 0
        is_new = value.__struct_config__.tag not in OLD_ENTRY_TAGS or isinstance(value, RowsChunk)
        if is_new and self.cluster_version == OLD_VERSION:
            raise Violation(f"an older node cannot take over {type(value).__name__}")

    def check_request(self, request: r.Request) -> None:
        """Rule 83."""
        is_new = request.__struct_config__.tag not in OLD_REQUEST_TAGS
        if is_new and self.cluster_version == OLD_VERSION:
            self.errors.texts.append(f"an older node cannot answer {type(request).__name__}")

    async def hold_up(self, node: MovingMember, request: r.Request) -> None:
        """Let later requests for locks overtake one that gives some back."""
        if isinstance(request, r.Unlock):
            self.paths["late unlock"] += 1
            await node.coordinator.pause(self.random.uniform(0, 0.2))

    def _plan(self) -> None:
        super()._plan()
        for _ in range(MOVES):
            self.time.later(self.random.uniform(0, self.safety_seconds - 2), self.move_vshards)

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


class StandaloneWorld(MovingWorld):
    """One node has all groups to itself, so one batch of its log commits in several of them."""

    name = " WORLD=lone"
    node_count = 0

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.initial_voters = (1,)
        self.initial = Configuration(self.initial_voters, ())
        self.clients.gateway_share = 0.0
        self._first_keys: dict[int, bytes] = {}

    def change_members(self) -> None:
        """Have the power fail instead."""
        self.crash(self.nodes[1], power_loss=True, down_seconds=0.01)

    def check_entry(self, value: Any) -> None:
        super().check_entry(value)
        if isinstance(value, RowWrites) and value.transaction_id:
            key = value.writes[0][1]
            is_second = self._first_keys.setdefault(value.transaction_id, key) != key
            self.paths["one step in several groups"] += is_second
