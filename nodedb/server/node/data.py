"""Builds the groups' replicas, and transactions over them, on a node's log and engine."""

from __future__ import annotations

import os
import secrets
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.raft.message import Configuration
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.metadata.state import MetadataState
from nodedb.kv.replication.removal import floor_of
from nodedb.kv.replication.replicator import Replicator
from nodedb.pgwire.connection import ENTRANCES
from nodedb.runtime import preemption
from nodedb.runtime.clock import (
    Clock,
    LineClock,
    boot_seconds,
    thread_seconds,
)
from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.memory import UNLIMITED_BYTES, node_memory, process_limits
from nodedb.server.member.membership.first_groups import initial_configuration
from nodedb.server.member.raft.tuning import agreed_config, raft_config
from nodedb.session.fast_path.base import charge_tick
from nodedb.session.variables.settings import node_setting
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.sharing.foreign_file import ForeignFile
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.checks import ALL_CHECKS, checks_of
from nodedb.txn.manager import TransactionManager
from nodedb.txn.snapshots.mvcc_gc import (
    REPLICATED_TTL_SECONDS_MIN,
    GarbageCollector,
    Horizon,
    LeaderVersions,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.core import Started
    from cluster.raft.amnesia import Bound
    from nodedb.kv.fault_points import PassPlace
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.errors import StorageError
    from nodedb.runtime.tasks import LoopTimers
    from nodedb.server.http.phases import StartPhases
    from nodedb.server.member.raft.links import RaftLinks
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.sharing.shared_file import SharedFile
    from nodedb.storage.wal.log import Wal


class NodeData:
    """``started`` and ``links`` are those of a member of a cluster, else None."""

    def __init__(
        self,
        config: NodeConfig,
        wal: Wal,
        engine: LmdbEngine,
        clock: Clock,
        timers: LoopTimers,
        *,
        node_id: int,
        started: Started | None,
        links: RaftLinks | None,
        promise_ms: int,
        bound_of: Callable[[int], Bound | None],
        phases: StartPhases,
        on_fatal: Callable[[StorageError], None],
        pass_place: PassPlace,
    ) -> None:
        """Read the log back into the groups."""
        self._config = config
        self._wal = wal
        self._engine = engine
        self._clock = clock
        self._timers = timers
        self._started = started
        self._on_fatal = on_fatal
        self._collection_of: dict[int, GarbageCollector] = {}
        self.metadata = MetadataState(engine)
        self.replicator = Replicator(
            wal,
            engine,
            timers,
            on_fatal,
            pass_place,
            node_id=node_id,
            config=agreed_config(
                self.metadata.cluster,
                raft_config(config, promise_ms),
            ),
            now=boot_seconds,
            seed=secrets.randbits(32),
            outside=links,
        )
        self.replicator.bound_of = bound_of
        self.group = DataGroup(FIRST_DATA_GROUP, engine)
        self.groups: dict[int, DataGroup] = {FIRST_DATA_GROUP: self.group}
        initial = None if started is None else initial_configuration(started)
        self.replicator.start_group(METADATA_GROUP, self.metadata, initial)
        phases.enter("data_groups_replay")
        self.replicator.start_group(FIRST_DATA_GROUP, self.group, initial)
        if started is not None:
            for group_id in sorted(self._groups_at_start(started)):
                if group_id > FIRST_DATA_GROUP:
                    self.open_group(group_id)
        oracle = TimestampOracle(
            max(self.metadata.timestamp_window, self.group.last_timestamp, pack_timestamp(1))
        )
        node, process_count = config.of_node or config, config.processes or 1
        whole_bytes = process_limits(node.memory_bytes or UNLIMITED_BYTES).resident
        memory = node_memory(config.memory_bytes, whole_bytes // process_count)
        self.replicator.applier.pace.fit_into(memory.limit_bytes)
        files = TemporaryFiles(config.store, config.disk_reserve_bytes, node_id)
        self.transactions = TransactionManager(
            group=self.group,
            replicator=self.replicator,
            oracle=oracle,
            clock=clock,
            timers=timers,
            checks=checks_of(os.environ) if config.fault_injection else ALL_CHECKS,
            memory=memory,
            spill=SpillSpace(files, memory.limit_bytes, memory.has_room),
            snapshot_age_seconds_max=node_setting(config.variables, "max_snapshot_age") / 1000,
            outcome_of=None if started is None else self.metadata.refusal,
            storage_since=lambda storage_id: self.metadata.changed.storage_since(storage_id),  # noqa: PLW0108
        )
        self.transactions.scheduler.meter.cpu_clock = thread_seconds
        preemption.sample_for(self.transactions.scheduler, ENTRANCES)
        preemption.add_sampler(charge_tick)
        self.transactions.cluster_version = self._cluster_version
        self.transactions.scatter_ids()
        self.line_clock = LineClock(clock)
        self.transactions.timestamps.follow(self.line_clock)
        ttl_seconds = config.gc_ttl_seconds
        self.horizon = Horizon()
        self._amid_round: set[GarbageCollector] = set()
        self.collections = [
            GarbageCollector(
                self.transactions,
                clock,
                timers,
                ttl_seconds,
                line_at=self._line_at,
                horizon=self.horizon,
                amid_round=self._amid_round,
                has_room=self._has_room,
            )
        ]

    def _groups_at_start(self, started: Started) -> set[int]:
        """Return the groups that this node had; others are opened when it hears of them."""
        cluster = self.metadata.cluster
        if cluster.groups or not started.identity.is_bootstrap_node or self.is_being_rebuilt:
            return set(filter(self.has_log, cluster.groups))
        return {group.group_id for group in started.routing.groups}

    @property
    def is_being_rebuilt(self) -> bool:
        """Tell whether the metadata group's state here is lost, and has to come from a peer."""
        return self.replicator.replicas[METADATA_GROUP].is_torn

    @property
    def shared_file(self) -> SharedFile:
        """This process's data file, as the node's other processes read it."""
        return self._engine.sharing

    def open_foreign(self, folder: str) -> ForeignFile:
        """Open the data file of one of those processes. Raises StorageError."""
        file = ForeignFile(folder)
        file.pages.start(self._timers, self._timers.post, 0)
        return file

    def has_log(self, group_id: int) -> bool:
        """Tell whether anything of a group is here, open or not."""
        return bool(self._wal.last_index(group_id) or self._engine.applied(group_id)[0])

    def open_group(self, group_id: int) -> DataGroup:
        """Start this node's replica of a data group that is not the first one."""
        assert self._started is not None
        record = self.metadata.cluster.groups.get(group_id)
        configuration = initial_configuration(self._started)
        if floor_of(self._engine, group_id).index:
            configuration = Configuration((), ())
        elif record is not None and record.initial_voters:
            # All who are to vote begin alike; others hear from the log who is in the group.
            is_voter = self.replicator.node_id in record.initial_voters
            configuration = Configuration(record.initial_voters if is_voter else (), ())
        machine = self.groups[group_id] = DataGroup(group_id, self._engine)
        self.replicator.start_group(group_id, machine, configuration)
        return machine

    def close_group(self, group_id: int) -> None:
        """Let go of a group whose replica was removed."""
        group = self.groups.pop(group_id)
        group.row_cache.clear()
        group.watermark = TIMESTAMP_MAX  # A remaining reader must not take it for empty.
        collection = self._collection_of.pop(group_id)
        collection.stop()
        self.collections.remove(collection)

    def reload_group(self, group_id: int) -> None:
        """Have a group's state machine read its state again: a snapshot has replaced it."""
        machine = self.replicator.replicas[group_id].machine
        assert isinstance(machine, (MetadataState, DataGroup))
        try:
            machine.reload()
        except DamagedValue as damage:
            self._on_fatal(damage)  # Half of the state machine is loaded.
            raise

    def collect_in(self, leader: GroupLeader) -> None:
        """Collect garbage in a group as far as nobody reads it; the first one has that already."""
        if leader.group.group_id == FIRST_DATA_GROUP:
            return
        collection = self._collection_of[leader.group.group_id] = GarbageCollector(
            LeaderVersions(leader.group, self.replicator, leader.lock_leases.readable_from),
            self._clock,
            self._timers,
            max(self._config.gc_ttl_seconds, REPLICATED_TTL_SECONDS_MIN),
            line_at=self._line_at,
            horizon=self.horizon,
            amid_round=self._amid_round,
            has_room=self._has_room,
        )
        self.collections.append(collection)
        collection.schedule_rounds()

    def _has_room(self) -> bool:
        return self.replicator.applier.has_room

    def _cluster_version(self) -> int:
        cluster = self.metadata.cluster
        return cluster.cluster_version if cluster.cluster_id else 0

    def _line_at(self, clock_ms: int) -> int:
        return self.line_clock.line.at(clock_ms)

    async def collect_garbage(self) -> None:
        """Collect everything the watermark allows, now (VACUUM)."""
        for collection in list(self.collections):
            await collection.collect_now()
