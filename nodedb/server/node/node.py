"""One node: builds the subsystems in order, starts, drains and stops them.

Order of start: HTTP (answering "starting"), store, engine, log, membership (with ``--join``, or a
store that belongs to a cluster), groups (replay), catalog (bootstrap on an empty store), sessions,
SQL. A fault in any of them ends the start with an error that names it; what was opened is closed
again in reverse order. A fatal storage error later stops the node at once, without acknowledging
anything more.

The end is a drain (``nodedb.server.drain``), begun by SIGTERM, over HTTP, or by
``nodedb node drain``.

What only a member of a cluster, TLS or HTTP needs is imported where it is first used: a standalone
node starts sooner.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import logging
import os
import secrets
import signal
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final, Literal

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.admission import decommissioned_sentence
from cluster.membership.core import StartFailed
from cluster.membership.lineage import Amnesia
from cluster.metadata.command import encode_command
from cluster.transport.api import TransportError
from cluster.transport.credentials.driver import CredentialsError
from nodedb.kv.fault_points import PassPlace, fault_points, pass_no_step, pass_none
from nodedb.kv.replication.fault_log import FaultDirectory, FaultFlusher
from nodedb.pgwire.buffers import ClientBuffers
from nodedb.pgwire.driver import PgWireServer
from nodedb.pgwire.login.auth import make_scram_secret
from nodedb.pgwire.outbox import ClientOutbox
from nodedb.runtime import huge_pages, preemption, stack
from nodedb.runtime.clock import (
    Clock,
    FaultClock,
    SystemClock,
    boot_seconds,
    processor_seconds,
)
from nodedb.runtime.config.node_config import RELOADED_SETTINGS, Address, changed_settings
from nodedb.runtime.errors import (
    CertificateError,
    LogCorrupted,
    MapFull,
    StartAgain,
    StorageError,
    StorageFull,
    StoreMismatch,
)
from nodedb.runtime.file_descriptors import take_budget
from nodedb.runtime.freezing import Freezer
from nodedb.runtime.log import set_node
from nodedb.runtime.memory import (
    MemoryReturn,
    memory_releaser,
)
from nodedb.runtime.system import page_merging
from nodedb.runtime.system.usage import private_bytes
from nodedb.runtime.tasks import LoopTimers, loop_result
from nodedb.runtime.tracing import Tracer
from nodedb.server.checksum_backfill import ChecksumBackfill
from nodedb.server.cron.checks import BackgroundChecks
from nodedb.server.cron.database_sizes import DatabaseSizes
from nodedb.server.cron.outdated_keys import OutdatedKeys
from nodedb.server.cron.outgrown_tables import OutgrownTables
from nodedb.server.cron.scheduler import Scheduler
from nodedb.server.cron.side_storages import SideStorages
from nodedb.server.disk_space import DiskSpaceMonitor
from nodedb.server.drain import (
    Drain,
    DrainObstacles,
    DrainSettings,
    drain_settings,
    with_cluster_waits,
)
from nodedb.server.http.health import why_not_ready
from nodedb.server.http.phases import StartPhases
from nodedb.server.http.services import HttpServices, MoveRefused
from nodedb.server.http.tokens import TokenIssuer
from nodedb.server.member.maintenance.temporary_schemas import TemporarySchemas
from nodedb.server.member.maintenance.timekeeping import Timekeeping
from nodedb.server.member.membership.store_memory import StoreMemory
from nodedb.server.member.monitoring.processor import ProcessorWatch
from nodedb.server.member.raft.links import RaftLinks
from nodedb.server.metrics import MetricsRegistry
from nodedb.server.monitoring.disk_watch import DiskWatch
from nodedb.server.monitoring.layout_alerts import LAYOUT_SECONDS, LayoutAlerts
from nodedb.server.monitoring.measuring import VitalsMeter
from nodedb.server.monitoring.monitor import NodeMonitor
from nodedb.server.monitoring.stalled_tasks import watch_tasks
from nodedb.server.node.bootstrap import first_command, needs_bootstrap, standalone_identity
from nodedb.server.node.client_port import listen_to_clients, port_settings
from nodedb.server.node.data import NodeData
from nodedb.server.node.data_file_checks import (
    DataFileWatch,
    open_checked_engine,
    remove_damaged_file,
)
from nodedb.server.node.departure import record_departure
from nodedb.server.node.extension_directory import ExtensionDirectory
from nodedb.server.node.faults import NodeFaults
from nodedb.server.node.former_stores import discard_former_stores, former_cluster_id
from nodedb.server.node.http_port import NodeHttp
from nodedb.server.node.identity_pin import check_pin, record_pin
from nodedb.server.node.stop_signals import on_stop_signal
from nodedb.server.node.warming import start_fetching
from nodedb.server.node.workers import attach_workers
from nodedb.server.reload import Reloads, file_stamps
from nodedb.server.subscriptions.launcher import SubscriptionLauncher
from nodedb.session.context.system_identifier import StoreIdentity
from nodedb.session.manager import SessionManager
from nodedb.session.statements.admin.leaving import go_or_stay
from nodedb.session.variables.node_defaults import session_defaults
from nodedb.storage.crash_report import CrashReport
from nodedb.storage.files.disk_jobs import DiskThread
from nodedb.storage.files.free_space import DirectoryBeside
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.local_socket import remove_local_socket
from nodedb.storage.map_size import fitting_map
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.snapshot_receive import DIRECTORY_NAME, SnapshotInbox
from nodedb.storage.snapshot_source import SnapshotSources
from nodedb.storage.store import StoreDirectory
from nodedb.storage.wal.log import InlineFlusher, Wal
from nodedb.storage.wal.timed_flusher import TimedFlusher
from sql.ast.utility import MoveNode
from sql.catalog.packaging.extension_packages import find_extensions_in
from sql.errors import SqlError
from sql.functions.text_search.files import read_files_with
from sql.system_catalogs import virtual_tables

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.catalog import Identity
    from cluster.membership.core import Started
    from cluster.metadata.command import JoinTokenTransition
    from cluster.metadata.outcome import Outcome
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.home_sessions import HomeSessions
    from nodedb.runtime.config import NodeConfig
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.member.membership.joining import Entrance
    from nodedb.server.member.monitoring.activity import Activity
    from nodedb.storage.files.log_file import LogDirectory

_LOGGER: Final = logging.getLogger("nodedb")
REPORT_SECONDS: Final = 0.25
START_FAILURES: Final = (
    StorageError,
    ValueError,
    StartFailed,
    CertificateError,
    CredentialsError,
    SqlError,
)
"""What ends a start, or a node, with a sentence for the operator."""
_NOT_OF_THE_DATA_FILE: Final = (
    OSError,
    ValueError,
    KeyboardInterrupt,
    asyncio.CancelledError,
    TransportError,
    LogCorrupted,
    MapFull,
    StorageFull,
    StoreMismatch,
    StartAgain,
    StartFailed,
    CertificateError,
    CredentialsError,
)


class NodeServer:
    """A running node. ``run`` returns the exit status."""

    def __init__(
        self,
        config: NodeConfig,
        clock: Clock | None = None,
        read_config: Callable[[], NodeConfig] | None = None,
    ) -> None:
        """Make a node of its settings; ``read_config`` reads them again at SIGHUP."""
        self._config = config
        self._read_config = read_config
        real = clock or SystemClock()
        self._clock = FaultClock(real) if config.fault_injection and clock is None else real
        self._fatal: StorageError | None = None
        self._closers: list[Callable[[], None]] = []
        self._phases = StartPhases()
        self._reloads = Reloads()
        self._certificate_stamps = file_stamps(config.certs_dir)
        self._drain = Drain(self._drain_settings, self, self._clock)
        self._faults = NodeFaults(self._clock) if config.fault_injection else None
        self._member: ClusterMember | None = None
        self._activity: Activity | None = None
        self._entrance: Entrance | None = None
        self._started: Started | None = None
        self._standalone: Identity | None = None
        self._home_sessions: HomeSessions | None = None
        self._crash_report: CrashReport | None = None
        self._exit_reason = ""
        self._starts_again = False
        self._was_staying = False
        self._sql_port = config.sql_addr.port
        self.node_id = config.node_id or 1
        self._descriptors = take_budget(config.max_connections)
        self._http = NodeHttp(config, self._make_services(), self._clock, self._descriptors.http)

    @cached_property
    def _timers(self) -> LoopTimers:
        return LoopTimers(asyncio.get_running_loop())

    async def run(self, announce: Callable[[str], None]) -> int:
        """Start, announce readiness, serve until told to stop, drain.

        Raises StorageError, OSError, StartFailed, CredentialsError on a failed start, and
        StartAgain if the store needs a repair that begins with a start.
        """
        loop = asyncio.get_running_loop()
        on_stop_signal(self._drain.start)
        loop.add_signal_handler(signal.SIGHUP, self._reloads.run)
        self._timers.supervise_loop()
        try:
            stack.widen()
            preemption.start()
            if await self._start_unless_stopped(self._timers):
                announce(self._ready_line())
                await self._drain.run()
                await self._stop()
                await self._await_removal()
        except BaseException as error:
            self._phases.fail(str(error))
            self._report_crash(error)
            raise
        finally:
            await self._leave()
            self._close()
            preemption.stop()
        if self._starts_again:
            raise StartAgain
        if self._fatal is not None:
            raise self._fatal
        if self._exit_reason:
            raise StorageError(self._exit_reason)
        return 0

    def config_with_ports(self) -> NodeConfig:
        """Return the settings for a start on the same ports, where the system has chosen them."""
        config = self._config
        rpc_port = 0 if self._entrance is None else self._entrance.rpc_port
        return dataclasses.replace(
            config,
            sql_addr=config.sql_addr._replace(port=self._sql_port),
            http_addr=config.http_addr._replace(port=self._http.port or config.http_addr.port),
            rpc_addr=config.rpc_addr._replace(port=rpc_port or config.rpc_addr.port),
        )

    def request_stop(self) -> None:
        """Begin to drain; harmless when repeated."""
        self._drain.start("asked to stop")

    async def _start_unless_stopped(self, timers: LoopTimers) -> bool:
        """Start; False when a signal ended the start, which may wait for other nodes."""
        loop = asyncio.get_running_loop()
        starting = loop.create_task(self._start(timers))
        stopping = loop.create_task(self._drain.started())
        await asyncio.wait((starting, stopping), return_when=asyncio.FIRST_COMPLETED)
        stopping.cancel()
        if not starting.done():
            starting.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await starting
        return not starting.cancelled()

    # Start

    async def _start(self, timers: LoopTimers) -> None:
        self._outbox = ClientOutbox(timers.first, self._clock.monotonic)
        config = self._config
        with self._answering_http():
            self._phases.enter("wal_recovery")
            pass_place = fault_points(os.environ) if config.fault_injection else None
            self._open_storage(timers, pass_place)
            self._memory.check_engine(self.wal, self.engine)
            if self._memory.amnesia is None:
                self._standalone = standalone_identity(config, self.store, self.engine, self.wal)
            if self._standalone is not None:
                self.node_id = self._standalone.node_id
            is_alone = not config.is_clustered and (
                self._standalone is not None or not self._is_member()
            )
            if is_alone:
                self._open_groups(timers, pass_place)
        await self._http.start()
        if not is_alone:
            await self._enter_cluster()
            self._open_groups(timers, pass_place)
        self._open_sessions(timers)
        timekeeping = Timekeeping(
            self.transactions, self.metadata, self._clock, self.data.line_clock, timers
        )
        timekeeping.run()
        self._processor = ProcessorWatch(self._clock, timers, processor_seconds)
        self._processor.run()
        if self._entrance is not None:
            await self._take_part(timers, timekeeping)
        else:
            self.sessions.schema_changes.resume()
            self._scheduler.resume()
            TemporarySchemas(self.sessions).run()
        await self._start_sql()
        if self._member is not None:
            assert self._entrance is not None
            self._member.serve(self._entrance.addresses(self.sql.port, self._http.port))
        self.data.collections[0].schedule_rounds()
        self.disk_space.run(self.data.collections, self._member)
        ChecksumBackfill(self.engine, self.replicator, timers).run()
        self.sessions.statements.load.run()
        self.sessions.hot_keys.run()
        self._scheduler.backups.run()
        self._subscriptions.run()
        self.sessions.auto_analyze.run()
        DatabaseSizes(self.sessions, lambda: self._scheduler.is_leading).run()
        OutdatedKeys(self.sessions, lambda: self._scheduler.is_leading).run()
        self._checks = BackgroundChecks(self.sessions)
        self._checks.run()
        SideStorages(self.sessions, self.data.collections[0].unneeded_until).run()
        if self._member is not None:
            OutgrownTables(self.sessions).run()
        memory = self.transactions.memory
        plans = self.sessions.plans.kept
        memory.shed = plans.shed
        memory.at_each_look += plans.look, Freezer(plans).look
        memory.watch(timers)
        release = memory_releaser()
        if release is not None:
            MemoryReturn(timers, private_bytes, self.data.group.row_cache.idle_first(release)).run()
        if page_merging.are_allowed() and memory.limit_bytes >= huge_pages.MEMORY_BYTES_MIN:
            huge_pages.merge_once_busy(timers)
        self._register_reloads()
        self._start_monitor()
        watch_tasks(timers, self.sessions.health.alerts)
        if config.has_http:
            self._add_collectors()
        self._phases.finish()

    def _add_collectors(self) -> None:
        from nodedb.server.node.collectors import add_collectors

        add_collectors(
            self.metrics,
            sessions=self.sessions,
            workers=self._workers,
            scheduler=self._scheduler,
            subscriptions=self._subscriptions,
            wal=self.wal,
            flusher=self._flusher,
            engine=self.engine,
            disk_space=self.disk_space,
            processor=self._processor,
            sql=self.sql,
            member=self._member,
            files=self._monitor.meter.certificates,
        )

    def _start_monitor(self) -> None:
        meter = VitalsMeter(
            self.sessions,
            self._config,
            disk_space=self.disk_space,
            processor=self._processor,
            descriptors=self._descriptors,
            sql=self.sql,
            why_not_ready=lambda: why_not_ready(self._services),
            disk=DiskWatch(
                self.engine, self._flusher, self.replicator.applier, self._clock.monotonic
            ),
            member=self._member,
        )
        self._monitor = NodeMonitor(self.sessions, self._config.store, meter)
        self._monitor.run(has_joined=self._started is not None and self._started.kind == "join")
        if (member := self._member) is not None:
            report = partial(
                member.rejoining.report, self.sessions.health.alerts, self.sessions.health.events
            )
            report()
            member.tasks.repeat("stores", REPORT_SECONDS, report)
            member.tasks.repeat("layout", LAYOUT_SECONDS, LayoutAlerts(self.sessions).look)
            discard = partial(discard_former_stores, self._config.store, member.view)
            member.tasks.complete("former stores", discard)

    def _answering_http(self) -> contextlib.AbstractContextManager[None]:
        return self._http.answering_early()

    def _is_member(self) -> bool:
        """Tell whether the store belongs to a node of a cluster, whatever the settings say."""
        saved = MembershipFile(self.store).load()
        return saved.topology is not None

    async def _enter_cluster(self) -> None:
        """Find this node's membership, listening for peers from now on."""
        from nodedb.server.member.membership.joining import Entrance

        self._phases.enter("cluster_catalog_open")
        entrance = self._entrance = Entrance(
            self._config,
            self.store,
            now=boot_seconds,
            faults=None if self._faults is None else self._faults.policy,
            handshakes_max=self._descriptors.rpc,
            on_phase=lambda label, detail: _LOGGER.info("%s: %s", label, detail),
            alone=self._standalone,
            wall_ms=lambda: self._clock.wall_us() // 1000,
            incarnation_min=self._memory.incarnation_min(),
        )
        self._services.waits_for = lambda: entrance.waits_for
        self._started = await entrance.find(former_cluster_id(self._config.store))
        self.node_id = self._started.identity.node_id

    def _open_groups(self, timers: LoopTimers, pass_place: PassPlace | None) -> None:
        """Read the log back into the groups, and make the first catalog of an empty store."""
        set_node(self.node_id)
        self._phases.enter("raft_metadata_replay")
        started, entrance = self._started, self._entrance
        self._links = (
            None
            if entrance is None
            else RaftLinks(entrance.transport, self._address_of, self.node_id)
        )
        self.data = NodeData(
            self._config,
            self.wal,
            self.engine,
            self._clock,
            timers,
            node_id=self.node_id,
            started=started,
            links=self._links,
            promise_ms=0 if entrance is None else entrance.file.promise_ms(),
            bound_of=self._memory.bound_of,
            phases=self._phases,
            on_fatal=self._on_fatal,
            pass_place=pass_place or pass_none,
        )
        self.metadata, self.replicator = self.data.metadata, self.data.replicator
        self.transactions = self.data.transactions
        self._closers.append(self.replicator.close)
        self.disk_space = DiskSpaceMonitor(
            self.engine, self.wal, self.replicator, timers, self._config
        )
        is_whole = self._memory.amnesia is None and not self.data.is_being_rebuilt
        if is_whole and needs_bootstrap(self.metadata, started):
            self._bootstrap()
        # Not before: the bootstrap needs its flush to be over when the call returns.
        self.replicator.flush_seconds = self._flusher.last_seconds
        if not self.store.manifest.cluster_id:
            self.store.set_cluster_id(secrets.token_hex(8))
        record_pin(self._config, self.store.manifest.cluster_id)

    def _address_of(self, node_id: int) -> str | None:
        return None if self._member is None else self._member.address_of(node_id)

    def _open_sessions(self, timers: LoopTimers) -> None:
        config = self._config
        tracer = None
        if config.otlp_endpoint:
            tracer = Tracer(config.otlp_endpoint, self.node_id, self._clock)
            self._closers.append(tracer.close)
        memory = self.transactions.memory
        self._client_buffers = ClientBuffers(config.client_buffer_bytes, memory.ensure)
        if (directory := config.text_search_dir) is not None:
            read_files_with(lambda name: (directory / name).read_bytes())
        find_extensions_in(ExtensionDirectory(config.extension_dir, f"node {self.node_id}"))
        self.sessions = SessionManager(
            transactions=self.transactions,
            metadata=self.metadata,
            virtual_tables=virtual_tables(),
            timers=timers,
            clock=self._clock,
            make_scram_secret=make_scram_secret,
            collect_garbage=self.data.collect_garbage,
            defaults=session_defaults(config, config.sql_addr.port),
            node_id=self.node_id,
            rpc_address=str(config.advertise_rpc or config.rpc_addr),
            connections_max=self._descriptors.sessions,
            connections_reserved=config.superuser_reserved_connections,
            tracer=tracer,
            disk_space=self.disk_space,
        )
        self._workers = attach_workers(self.sessions, config, timers, memory)
        self._closers += [each.close for each in self._workers]
        self._scheduler = Scheduler(self.sessions)
        self._subscriptions = SubscriptionLauncher(self.sessions)
        self.sessions.attached.add(StoreIdentity(self.store.manifest.cluster_id))
        self._services.cluster = self.sessions.cluster
        self._services.disk_space = self.disk_space.report

    async def _take_part(self, timers: LoopTimers, timekeeping: Timekeeping) -> None:
        """Become an active member: replicate, elect, and wait for the catalog."""
        from nodedb.server.member.data_groups import DataGroups
        from nodedb.server.member.member import ClusterMember
        from nodedb.server.member.membership.first_votes import FirstVotes
        from nodedb.server.member.monitoring.activity import TRY_PERIOD_SECONDS, Activity
        from nodedb.server.member.session_wiring import join_sessions
        from nodedb.server.member.transactions.home_forwarding import forward_to_homes

        self._phases.enter("warm_peers")
        assert self._entrance is not None
        assert self._started is not None
        assert self._links is not None
        sessions = self.sessions
        sessions.cluster_secret = self._entrance.secret
        directory = os.path.join(self.store.path, DIRECTORY_NAME)
        member = self._member = ClusterMember(
            config=self._config,
            entrance=self._entrance,
            started=self._started,
            links=self._links,
            replicator=self.replicator,
            transactions=self.transactions,
            metadata=self.metadata,
            engine=self.engine,
            flusher=self._flusher,
            sources=SnapshotSources(self.engine, lambda: secrets.randbits(64)),
            inbox=SnapshotInbox(
                DirectoryBeside(directory, self.engine.tail_bytes),
                disk_reserve_bytes=self._config.disk_reserve_bytes,
            ),
            clock=self._clock,
            timers=timers,
            faults=None if self._faults is None else self._faults.policy,
            reload_group=self.data.reload_group,
            on_foreign=self._on_foreign,
            on_decommissioned=self._on_decommissioned,
            memory=self._memory,
            start_again=self._start_again,
            refuse=self._refuse,
            trouble=lambda: self._processor.trouble,
        )
        self.wal.on_damage = self._on_log_damage
        member.leadership.on_begin.append(timekeeping.step)
        watch = DataFileWatch(
            self.store,
            self.engine,
            member.tasks,
            self._on_fatal,
            self.replicator.applier.may_stand_still,
        )
        member.repairs.on_suspicion = watch.begin_check
        member.repairs.on_damage_outside = self.engine.on_corrupted
        member.repairs.on_all_repaired = partial(remove_damaged_file, self.store)
        groups = DataGroups(
            member,
            self.data,
            self.transactions,
            self.metadata,
            timers,
            lambda: sessions.statements.latency.count,
            member.follower_reads.closed_in,
            pass_no_step if self._faults is None else self._faults.pass_step,
        )
        join_sessions(sessions, self._scheduler, member, groups)
        self.data.horizon.follow(member.liveness)
        groups.start()
        if self._faults is not None:
            self._faults.transfer = member.placing.transfer
            member.placing.pass_step = self._faults.pass_step
        self._services.cluster = member.view

        async def order(command: JoinTokenTransition) -> Outcome | None:
            index: int = await loop_result(member.propose_metadata(command))
            return self.metadata.outcome(index)

        self._services.issue_token = TokenIssuer(self._entrance.secret, order, self._clock)
        self._services.move_node = self._move_node
        self._activity = Activity(
            sessions, member.transport, member.address_of, member.view.leaving
        )
        member.tasks.repeat("lost peers", TRY_PERIOD_SECONDS, self._activity.try_lost_peers)
        member.on_emptied = self._on_emptied
        self._home_sessions = forward_to_homes(
            sessions, member, groups.router, self._sql_settings()
        )
        self._note_standing()
        self.metadata.on_cluster_change.append(lambda _: self._note_standing())
        self._services.waits_for = member.change_over.waits_for
        await member.start()
        self._phases.enter("health_loop_start")
        await member.catalog_is_there()
        if self._config.rejoin:
            votes = FirstVotes(self.node_id, self.metadata, member.directory)
            self._services.waits_for = votes.waits_for

    async def _move_node(
        self,
        word: Literal["decommission", "recommission"],
        node_id: int,
        is_dry_run: bool,  # noqa: FBT001  a service's shape
    ) -> str:
        """Do for the HTTP port what ALTER CLUSTER ... NODE does."""
        try:
            told: str = await loop_result(
                go_or_stay(self.sessions, MoveNode(word, node_id, is_dry_run))
            )
        except (SqlError, TransportError) as error:
            raise MoveRefused(str(error)) from error
        return told

    def _on_emptied(self) -> None:
        """Finish the clients' transactions, which are all that a decommission still waits for."""
        if self._phases.is_over:
            self._drain.start("this node is being decommissioned", stops=False)

    async def _await_removal(self) -> None:
        """Stay until the decommission has ended. A node that is taken back starts again."""
        if self._member is not None:
            await self._member.await_removal(lambda: self._drain.is_stop_wanted)
            self._starts_again |= not self._drain.is_stop_wanted

    def _on_decommissioned(self) -> None:
        """Leave at once: no group answers this node any more, so its clients go elsewhere."""
        self._record_departure()
        self._drain.start("this node was decommissioned")
        self._drain.hurry()

    def _on_foreign(self, sentence: str) -> None:
        """Stop: this store's cluster is not the one that the seeds are members of."""
        if sentence.endswith(decommissioned_sentence(self.node_id)):
            self._record_departure()
        self._refuse(sentence)

    def _note_standing(self) -> None:
        """Remember whether the cluster has known this start as that of a node that stays."""
        assert self._entrance is not None
        known = self.metadata.cluster.nodes.get(self.node_id)
        if known is not None and known.state in ("learner", "active"):
            self._was_staying |= known.incarnation == self._entrance.incarnation

    def _record_departure(self) -> None:
        record_departure(self._config.store, was_down=not self._was_staying)

    def _on_log_damage(self, damage: LogCorrupted) -> None:
        if self._member is not None and self._memory.has_peers():
            self._member.meetings.end_run(Amnesia(f"is damaged: its {damage}", "log"))

    def _start_again(self) -> None:
        self._starts_again = not self._drain.progress().is_draining
        self._exit_reason = "its store needs a repair, which begins with the next start"
        self._drain.stop_now()

    def _refuse(self, sentence: str) -> None:
        _LOGGER.critical("%s", sentence)
        self._exit_reason = sentence
        self._drain.stop_now()

    def _open_storage(self, timers: LoopTimers, pass_place: PassPlace | None) -> None:
        config = self._config
        threads = DiskThread("log", timers.post), DiskThread("engine", timers.post)
        self._closers += [thread.close for thread in threads]
        self.store = StoreDirectory(str(config.store))
        self._closers.append(self.store.close)
        check_pin(config, self.store.manifest.cluster_id)
        engine_applied: list[LmdbEngine] = []
        directory: LogDirectory = self.store.log_directory()
        faulty = None if pass_place is None else FaultDirectory(directory, pass_place)
        flusher = InlineFlusher() if pass_place is None else FaultFlusher(pass_place)
        self._flusher = TimedFlusher(flusher, self._clock.monotonic)
        self._memory = StoreMemory(self.store, is_enclosed=config.is_enclosed)
        self.wal = self._memory.open_log(
            lambda: Wal(
                faulty or directory,
                segment_bytes=config.wal_segment_bytes,
                flusher=self._flusher,
                compact_limit=lambda group_id: engine_applied[0].recyclable_applied(group_id),  # noqa: PLW0108  bound later
            )
        )
        if faulty is not None:
            faulty.is_recovering = False
            if self._faults is not None:
                self._faults.directory = faulty
        self._closers.append(self.wal.close)
        report = self._crash_report = CrashReport(self.store.path)
        self._closers.append(report.close)
        map_size = fitting_map(config.map_bytes)
        make_engine = partial(
            LmdbEngine,
            self.store.engine_path,
            map_bytes=map_size.data_bytes,
            map_reserve_bytes=map_size.reserve_bytes,
            disk_reserve_bytes=config.disk_reserve_bytes,
            fsynced_index=self.wal.durable_index,
        )
        self.engine = open_checked_engine(self.store, self.wal, report, make_engine)
        engine_applied.append(self.engine)
        if self._faults is not None:
            self._faults.engine = self.engine
        self._closers.append(self.engine.close)
        self.engine.on_corrupted = lambda error: timers.soon(partial(self._on_fatal, error))
        self.wal.jobs.errands, self.engine.jobs.errands = threads
        start_fetching(self.engine, config, timers)

    def _bootstrap(self) -> None:
        """Give a store its first catalog, or member, durably, before anybody connects."""
        command = first_command(self._config, self._entrance, self._started, self.metadata)
        waiter = self.replicator.propose(METADATA_GROUP, encode_command(command), command)
        self.replicator.flush()
        if self._fatal is not None:
            raise self._fatal
        if waiter.error is not None:
            raise StorageFull(f"the first catalog cannot be written: {waiter.error}")
        if self._standalone is not None:
            # The log of a standalone node may have entries that are too long for peers: those who
            # join get a snapshot.
            self.replicator.commit()
            self.replicator.commit()

    def _sql_settings(self) -> PgWireSettings:
        secret = (self._entrance and self._entrance.secret) or self.store.manifest.store_id.encode()
        return port_settings(self._config, self._descriptors, self._client_buffers, secret)

    async def _open_sql(self) -> None:
        config = self._config
        self.sql = PgWireServer(self.sessions, self._sql_settings(), self._outbox)
        await listen_to_clients(self.sql, config, self._clock)
        self._closers.append(lambda: remove_local_socket(config.store))

    async def _start_sql(self) -> None:
        await self._open_sql()
        self._sql_port = self.sql.port
        self._renew_defaults()
        self.sessions.sessions.front_end, self.sql.offers_tls = self.sql, self.sessions.offers_tls
        self._http.open_console(self.sessions, self.sql)

    def _renew_defaults(self) -> None:
        self.sessions.config = self._config
        self.sessions.set_defaults(session_defaults(self._config, self.sql.port))

    def _register_reloads(self) -> None:
        """Say what SIGHUP reads again."""
        if self._read_config is not None:
            read_config = self._read_config
            self._reloads.register("settings", lambda: self._take_settings(read_config()))
        if (directory := self._config.certs_dir) is not None:
            from nodedb.server.node.certificate_renewal import CertificateRenewal

            renewal = CertificateRenewal(
                directory, lambda: self._config, self._clock, self.sessions, self.sql, self._member
            )
            self._reloads.register("certificates", renewal.reload)
            renewal.watch(self._certificate_stamps)

    def _take_settings(self, config: NodeConfig) -> str:
        """Take over what may change in a running node; says what did, and what needs a restart."""
        changed = changed_settings(self._config, config)
        taken = {name: getattr(config, name) for name in changed if name in RELOADED_SETTINGS}
        self._config = dataclasses.replace(self._config, **taken)
        self._renew_defaults()
        self._drain.read_settings()
        self.sql.settings = self._sql_settings()
        texts = [f"{name} is {value}" for name, value in taken.items()]
        return "; ".join(texts + [f"{n} needs a restart" for n in changed if n not in taken])

    def _make_services(self) -> HttpServices:
        config = self._config
        self.metrics = MetricsRegistry()
        self._services = HttpServices(
            phases=self._phases,
            drain=self._drain,
            metrics=self.metrics,
            node_id=lambda: self.node_id,
            cluster_id=lambda: self.store.manifest.cluster_id,
            info=self._info,
            connection_count=lambda: len(self.sessions.sessions.local),
            durable_index=lambda: self.wal.durable_index(FIRST_DATA_GROUP),
            store=str(config.store),
            trusts_this_machine=config.insecure,
            admin_token=lambda: config.http_admin_token or "",
            metrics_token=config.http_metrics_token or "",
            faults=self._faults,
            debug_enabled=config.debug,
            raft_detail=self._raft_detail,
        )
        return self._services

    def _info(self) -> dict[str, Any]:
        """Return what an operator needs to let another node join this one."""
        return (
            self._entrance.info(self.sql.port, self._http.port)
            if self._entrance
            else {
                "node_id": self.node_id,
                "cluster_id": self.store.manifest.cluster_id,
                "store_id": self.store.manifest.store_id,
            }
        )

    def _raft_detail(self, group_id: int) -> dict[str, Any] | None:
        replica = self.replicator.replicas.get(group_id)
        return None if replica is None else replica.describe(boot_seconds())

    def _ready_line(self) -> str:
        config = self._config
        sql = config.advertise_sql or Address(config.sql_addr.host, self.sql.port)
        http = config.advertise_http or Address(config.http_addr.host, self._http.port)
        rpc = str(config.advertise_rpc or config.rpc_addr)
        if self._entrance is not None:
            rpc = self._entrance.identity.address
        return (
            f"ready sql=postgresql://nodedb@{sql}/nodedb http=http://{http} rpc={rpc} "
            f"node={self.node_id} cluster={self.store.manifest.cluster_id}"
        )

    # Drain; implements ``nodedb.server.drain.DrainTarget``

    def _drain_settings(self) -> DrainSettings:
        own = drain_settings(self._config)
        if not self._phases.is_over:
            return own
        return with_cluster_waits(own, self.metadata.cluster, self.node_id)

    def become_unready(self) -> None:
        """Tell the cluster; health says 503 from now on, because the drain has begun."""
        if self._activity is not None and self._entrance is not None:
            self._activity.tell_draining(self._entrance.incarnation)

    def stop_listening(self) -> None:
        """Take no new client connections."""
        self.sessions.is_draining = True
        self.sql.stop_listening()

    def end_sessions_when_idle(self) -> None:
        """End idle sessions, the others at the end of their transaction."""
        self.sql.end_sessions_when_idle()

    def end_sessions_now(self) -> None:
        """End every session, amid its statement if need be."""
        self.sql.end_sessions_now()
        self._scheduler.abort_runs()
        if self._home_sessions is not None:
            self._home_sessions.close()

    def shed_work(self) -> None:
        """Offer the leads to others, and send idle forwarded sessions back to their gateways."""
        if self._member is not None:
            self._member.placing.offer_all()
        if self._home_sessions is not None and self.sessions.is_draining:
            self._home_sessions.dismiss_idle()

    def hand_over_leases(self) -> None:
        """Ask for the transfer of each group led here."""
        if self._member is not None:
            self._member.placing.hand_over_all()

    def obstacles(self) -> DrainObstacles:
        """Count connections, forwarded sessions and scheduled runs, and the groups led here."""
        member, executed, router = self._member, self._home_sessions, self.transactions.router
        connection_count = self.sql.open_count + (len(executed.sessions) if executed else 0)
        if member is None:
            return DrainObstacles(connection_count, 0)
        connection_count += self._scheduler.unfinished_count
        leaders = {} if router is None else router.local.leaders
        offered = leaders.keys() & member.placing.offered_groups()
        has_lock_holders = any(leaders[group_id].state.is_in_use for group_id in offered)
        return DrainObstacles(connection_count, member.lease_count(), has_lock_holders)

    # Stop

    def _on_fatal(self, error: StorageError) -> None:
        """Stop without another acknowledgement: the log or the engine failed."""
        if self._fatal is not None:
            return
        _LOGGER.critical("fatal storage error, stopping: %s", error)
        self._fatal = error
        self._report_crash(error)
        report = self._crash_report
        if self._member is not None and report is not None and report.calls_for_start(error):
            self._start_again()  # The start checks the data file, and has it rebuilt.
        self._drain.stop_now()

    def _report_crash(self, error: BaseException) -> None:
        """Have the next start check the data file, unless the failure has a known other cause."""
        if self._crash_report is not None and not isinstance(error, _NOT_OF_THE_DATA_FILE):
            self._crash_report.write(error)

    async def _stop(self) -> None:
        """Everything that still has to be said, after the drain."""
        self._monitor.stop(self._drain.progress().reason, self._fatal or self._exit_reason)
        self.sessions.auto_analyze.stop()
        self._checks.stop()
        self._scheduler.stop()
        self._subscriptions.stop()
        is_orderly = self._fatal is None and not self._starts_again
        if is_orderly:
            self.sessions.schema_changes.stop()
            await loop_result(self.sessions.sequences.stop())
        if self._home_sessions is not None:
            self._home_sessions.close()
        await self.sql.close()
        if self._member is not None and is_orderly:
            await loop_result(self._member.liveness.resign())

    async def _leave(self) -> None:
        """Stop listening and talking, also after a start that failed."""
        with contextlib.suppress(OSError):
            if self._member is not None:
                await self._member.stop()
            elif self._entrance is not None:
                await self._entrance.transport.close()
        await self._http.close()

    def _close(self) -> None:
        while self._closers:
            close = self._closers.pop()
            with contextlib.suppress(StorageError):
                close()
