"""The services that a node's sessions share: subsystems, counters, and the list of sessions.

Sessions are made elsewhere (``nodedb.session.manager``). Here they are only kept and found, so
their type is a parameter, and no more is known of it than ``ListedSession`` says.
"""

from __future__ import annotations

import gc
from collections import defaultdict
from typing import TYPE_CHECKING, Final, Generic, NotRequired, Protocol, TypedDict, TypeVar, Unpack

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import encode_command
from nodedb.backup.status import BackupBoard
from nodedb.derived.checks.checker import Checker, CheckServices
from nodedb.derived.feed.slots import Slots
from nodedb.derived.feed.source import JournalSource
from nodedb.derived.index_build.build import BuildServices
from nodedb.derived.index_build.manager import SchemaChanges
from nodedb.kv.replication.log_retention import no_space
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.health.alerts import AlertTracker
from nodedb.runtime.health.events import EventLog
from nodedb.runtime.health.history import History
from nodedb.runtime.health.vitals import Vitals
from nodedb.runtime.latency import Latency
from nodedb.runtime.sized_cache import SizedCache
from nodedb.session.context.cluster_view import SoloClusterView
from nodedb.session.context.database_statistics import DatabaseStatistics
from nodedb.session.context.forwarding import Forwarding
from nodedb.session.context.node_ceilings import Ceilings
from nodedb.session.context.notifications import ChannelUser, NotificationHub
from nodedb.session.context.shares import DatabaseShares
from nodedb.session.context.statement_ledger import StatementLedger
from nodedb.session.context.statement_statistics import StatementStatistics
from nodedb.session.context.vshard_load import VshardCounters
from nodedb.session.peers.signals import Signal
from nodedb.session.plans.plan_cache import PlanCache
from nodedb.session.plans.process_ids import ProcessIds, node_of
from nodedb.session.variables.client_socket import SocketOwner
from nodedb.txn.hot_keys import HotKeys
from nodedb.txn.leadership import AlwaysLeader
from nodedb.txn.sequences.id_counter import IdCounter
from nodedb.txn.sequences.sequences import Sequences
from nodedb.txn.snapshots.stale_reads import StaleReads
from nodedb.txn.transaction_outcomes import TransactionOutcomes
from sql.access.session_catalog import SessionCatalog
from sql.catalog.changes import IdAllocator
from sql.catalog.descriptor import Database, Schema
from sql.planner.compiler.tables import table_access
from sql.versions import POSTGRES_15, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from cluster.transport.api import Transport
    from nodedb.derived.columns.parts.asking import PartCalls
    from nodedb.derived.columns.pool import ColumnWorkers
    from nodedb.derived.vectors.graphs import VectorGraphs
    from nodedb.kv.estimates.disk_use import DiskUse
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.fibers import BackgroundRoutines, BuildRoutines
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.tracing import Tracer
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.session.context.client import ClientIdentity
    from nodedb.session.context.cluster_view import ClusterView
    from nodedb.session.context.replication_progress import DecodedCounts, ReceiverProgress
    from nodedb.session.context.reports import Colleagues, LogCounts
    from nodedb.session.peers.questions import Questions
    from nodedb.session.peers.signals import Signals
    from nodedb.storage.temporary_files import TemporaryFiles
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager
    from sql.access.session_catalog import VirtualTables
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.errors import SqlError
    from sql.executor.store import TableAccess
    from sql.types.base import Row

DROPPED_DATABASES_MAX: Final = 64
"""Left to the garbage collector, which by itself seldom looks at what has lived as long."""
SPACE_CHECK_SECONDS: Final = 0.1
"""What is written meanwhile fits into the reserves that the check keeps."""
AUTOVACUUM_WORKER: Final = "autovacuum worker"
"""The ``backend_type`` of automatic ANALYZE, and of the renewal of outdated keys."""
STATUS_CHECK_SECONDS: Final = 0.01
"""For the word of other nodes, which takes ten times as long to come."""
WRITTEN_BYTES_MAX: Final = 64 * 1024 * 1024
"""What clients write between two checks at the most."""


class FrontEnd(SocketOwner, Protocol):
    """What sessions ask of the server their clients are connected to."""

    def deliver_asynchronous(self, process_id: int) -> None:
        """Send what a session has pending for its idle client."""

    def terminate(self, process_id: int, error: SqlError) -> bool:
        """End a session's connection with a FATAL error."""

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""


class StoreSpace(Protocol):
    """The free space of the node's store (``nodedb.server.disk_space``)."""

    @property
    def is_ample(self) -> bool:
        """Whether nothing has to be freed in a hurry."""

    def describe(self) -> str:
        """Return a few words for operators."""

    @property
    def use(self) -> DiskUse:
        """What measures the store."""

    def pack_leaves(self) -> Waiter[None]:
        """Free the room inside pages (VACUUM FULL), as far as readers and the disk allow."""

    def begin_rewrite(self) -> Waiter[str]:
        """Give the disk what the store does not use (VACUUM FULL), or say why not."""


class ListedSession(ChannelUser, Protocol):
    """What it takes to find the session that works for a client, and to cancel its statement."""

    client: ClientIdentity
    remote_front_end: FrontEnd | None
    is_running: bool

    def cancel(self) -> None:
        """Cancel the running statement, if any."""

    def terminate(self) -> None:
        """End it."""


class GivenServices(TypedDict):
    """What a node gives to its sessions."""

    transactions: TransactionManager
    metadata: MetadataState
    virtual_tables: VirtualTables
    timers: Timers
    clock: Clock
    make_scram_secret: Callable[..., str]
    collect_garbage: Callable[[], Awaitable[None]]
    node_id: int
    rpc_address: str
    tracer: NotRequired[Tracer | None]
    """Where statements are traced."""
    temporary_files: NotRequired[TemporaryFiles | None]
    """Where queries may put what does not fit in their memory."""
    disk_space: NotRequired[StoreSpace | None]
    """Where the store has a file."""


SessionT = TypeVar("SessionT", bound=ListedSession)


class NodeServices(Generic[SessionT]):
    """One node, as its sessions see it."""

    __slots__ = (
        "_database_ids",
        "_dropped_count",
        "_has_space_until",
        "_process_ids",
        "alerts",
        "allocate_id",
        "analyzing_sessions",
        "backups",
        "ceilings",
        "checker",
        "clock",
        "cluster",
        "cluster_secret",
        "colleagues",
        "collect_garbage",
        "column_peers",
        "column_workers",
        "config",
        "decoded",
        "disk_space",
        "events",
        "forwarded_leadership",
        "forwarded_sessions",
        "forwarded_statistics",
        "forwarding",
        "front_end",
        "history",
        "hot_keys",
        "is_draining",
        "latency",
        "leadership",
        "ledger",
        "liveness",
        "load",
        "log_zeros",
        "make_scram_secret",
        "metadata",
        "node_id",
        "notifications",
        "outcomes",
        "own_work_ids",
        "plans",
        "propose_metadata",
        "questions",
        "receivers",
        "renews_keys",
        "rpc_address",
        "schema_changes",
        "sequences",
        "sessions",
        "signals",
        "slots",
        "stale_reads",
        "started_us",
        "statement_statistics",
        "statistics",
        "store_cluster_id",
        "temporary_files",
        "timers",
        "tls_facts",
        "tracer",
        "transactions",
        "vector_graphs",
        "virtual_tables",
        "vitals",
    )

    def __init__(self, **given: Unpack[GivenServices]) -> None:
        """Begin without sessions, clients and other nodes."""
        self.transactions = transactions = given["transactions"]
        self.metadata = metadata = given["metadata"]
        self.virtual_tables = given["virtual_tables"]
        self.timers = timers = given["timers"]
        self.clock = clock = given["clock"]
        self.started_us = clock.wall_us()
        self.make_scram_secret = given["make_scram_secret"]
        self.collect_garbage = given["collect_garbage"]
        self.plans = PlanCache(SizedCache(transactions.memory, PlanCache.OWNED))
        self.sequences = Sequences(transactions)
        self.outcomes = TransactionOutcomes(
            transactions, IdCounter(transactions, self.sequences, metadata)
        )
        self.notifications = NotificationHub(clock)
        self.ledger = StatementLedger(clock.wall_us())
        self.statement_statistics = StatementStatistics()
        self.forwarded_statistics: dict[int, StatementStatistics] = defaultdict(StatementStatistics)
        """By gateway, the counts of the statements that this process has run as an executor."""
        self.tracer = given.get("tracer")
        self.allocate_id = IdAllocator(metadata.catalog)
        metadata.on_catalog_change.append(self.allocate_id.observe)
        self._database_ids = {each.id for each in metadata.catalog.all(Database)}
        self._dropped_count = 0
        metadata.on_catalog_change.append(self._forget_dropped_databases)
        shares = DatabaseShares(transactions.scheduler, metadata.catalog)
        metadata.on_catalog_change.append(shares.follow)
        self.sessions: dict[int, SessionT] = {}
        self.ceilings = Ceilings(metadata.catalog, {})
        self.statistics: defaultdict[int, DatabaseStatistics] = defaultdict(DatabaseStatistics)
        """By database."""
        self.log_zeros: dict[str, LogCounts] = {}
        """Where the figures of pg_stat_wal and its like stood at their last reset."""
        self.node_id = node_id = given["node_id"]
        self.rpc_address = rpc_address = given["rpc_address"]
        self.store_cluster_id = ""
        """A standalone node has the id only in its store; it keeps it when it bootstraps."""
        self.leadership: Leadership = AlwaysLeader()
        """Whether this node serves rows; see ``forward_by``."""
        self.forwarded_leadership: Leadership = self.leadership
        self.liveness: Liveness | None = None
        """Of a member of a cluster; in use under distributed coordination."""
        self.stale_reads = StaleReads(transactions.group, metadata)
        self.forwarding: Forwarding | None = None
        self.analyzing_sessions: dict[int, SessionT] = {}
        """Those of automatic ANALYZE. They take no connection, and keep no database in use."""
        self.renews_keys = False
        """Whether the task runs that sets outdated indexes aside. Writes wait for it."""
        self.own_work_ids: set[int] = set()
        """The sessions that hash tables or renew keys. They keep no database in use either."""
        self.forwarded_sessions: dict[int, SessionT] = {}
        """Sessions that run statements for clients of other nodes, by process id."""
        self.signals: Signals | None = None
        """The way to sessions of other nodes, to cancel or end them; None without a cluster."""
        self.questions: Questions | None = None
        """The way to ask one other process; None without a cluster."""
        self.colleagues: Colleagues | None = None
        """The other processes to ask about sessions and load; None without a cluster."""
        self.config: NodeConfig | None = None
        """The settings in force, once the node serves."""
        self.cluster_secret = b""
        self.column_peers: PartCalls | None = None
        self.column_workers: ColumnWorkers | None = None
        self.vector_graphs: VectorGraphs | None = None
        self.disk_space = given.get("disk_space")
        self.temporary_files = given.get("temporary_files")
        self.cluster: ClusterView = SoloClusterView(transactions, metadata, node_id, rpc_address)
        """What SHOW tells of the cluster; a member's node puts its own view here."""
        self.propose_metadata: Callable[[Command], Awaitable[int]] = self._propose_here
        """Have a command applied by the metadata group; gives its index, once applied here."""
        source = JournalSource(transactions, metadata)
        self.slots = Slots(source, lambda command: self.propose_metadata(command))  # noqa: PLW0108
        self.is_draining = False
        self.latency = Latency()
        self.load = VshardCounters(self.latency, clock, timers)
        self.hot_keys = HotKeys(transactions, clock, timers)
        self.decoded: dict[tuple[str, int], DecodedCounts] = {}
        """What was read here of slots, by their ``name`` and ``created``."""
        self.receivers: dict[int, ReceiverProgress] = {}
        """The workers that run here, by subscription."""
        self.events = EventLog(clock, node_id)
        self.alerts = AlertTracker(clock, node_id)
        self.backups = BackupBoard()
        self.history = History(node_id)
        self.vitals: Callable[[], Vitals] = lambda: Vitals(
            node_id=node_id, at_us=clock.wall_us(), reasons=("the node is starting",)
        )
        """Measures the process, once ``nodedb.server.monitoring`` runs."""
        self.front_end: FrontEnd | None = None
        self.tls_facts: Callable[[], dict[int, Row]] = dict  # columns of pg_stat_ssl by session
        self._has_space_until = 0.0
        self._process_ids = ProcessIds(node_id)
        self.schema_changes = SchemaChanges(
            BuildServices(
                transactions,
                metadata,
                timers,
                self._access_of,
                lambda: sql_timestamp(clock.wall_us()),
                self.build_routines,
            ),
            self.take_process_id,
        )
        self.checker = Checker(
            node_id,
            CheckServices(
                transactions,
                metadata,
                clock,
                timers,
                self.alerts,
                self.events,
                lambda group_id: self.cluster.leader_of_group(group_id),  # noqa: PLW0108  it is replaced
                self._access_of,
                self.background_routines,
                self.take_process_id,
            ),
        )

    async def _propose_here(self, command: Command) -> int:
        """Propose to the metadata group as its only voter does."""
        replicator = self.transactions.replicator
        return await replicator.propose(METADATA_GROUP, encode_command(command), command)

    def _forget_dropped_databases(self, catalog: CatalogSnapshot) -> None:
        """Free what they have left in memory, and end who came in while they were dropped."""
        before, self._database_ids = self._database_ids, {db.id for db in catalog.all(Database)}
        if dropped := before - self._database_ids:
            self.plans.forget_plans(dropped)
            self.ledger.drop_unwritten(dropped)
            self._dropped_count += len(dropped)
            if self._dropped_count >= DROPPED_DATABASES_MAX:
                self._dropped_count = 0
                self.timers.soon(_collect_all)
            for session in self.sessions.values():
                if session.client.database_id in dropped:
                    self.timers.soon(session.terminate)

    def is_cache_full(self, count: int, usual_max: int) -> bool:
        """Tell whether a session has to limit its own cache of statements or programs."""
        return count >= usual_max and count >= usual_max + self.plans.session_share(
            len(self.sessions) + len(self.forwarded_sessions)
        )

    def take_process_id(self) -> int:
        """Return the number of a new session, or of what works like one in the background."""
        return self._process_ids.take(self.sessions)

    def forward_by(
        self,
        leadership: Leadership,
        transport: Transport,
        forwarded_leadership: Leadership | None = None,
    ) -> None:
        """Have sessions that begin from now on forward to the leader what this node may not serve.

        ``forwarded_leadership`` is what this node's executors go by; another one only in tests.
        """
        self.leadership = leadership
        self.forwarded_leadership = forwarded_leadership or leadership
        self.forwarding = Forwarding(leadership, transport, self.metadata, self.timers, self.clock)

    def _access_of(self, table: Table) -> TableAccess:
        """Compile a table's index expressions for work that no session does."""
        return table_access(self.catalog_for(table), table)

    def background_routines(self, process_id: int, interrupts: Interrupts) -> BackgroundRoutines:
        """Return what runs users' functions for such work; who makes sessions provides it."""
        raise NotImplementedError

    def build_routines(self, process_id: int, interrupts: Interrupts) -> BuildRoutines:
        """Return what runs them for an index build."""
        raise NotImplementedError

    def catalog_for(self, table: Table) -> SessionCatalog:
        """Return the catalog of a table's owner, for work that no session does."""
        schema = self.metadata.catalog.get(table.schema_id)
        assert isinstance(schema, Schema), table
        return SessionCatalog(
            self.metadata.catalog,
            database_id=schema.database_id,
            user_id=table.owner,
            virtual_tables=self.virtual_tables,
        )

    def settle_statements(self) -> None:
        """Enter all recent calls in the ledger, and close its minute if that is over."""
        for statistics in (self.statement_statistics, *self.forwarded_statistics.values()):
            statistics.fold()
        if self.ledger.is_minute_over(now_us := self.clock.wall_us()):
            self.ledger.close_minute(now_us)

    def ensure_free_space(self) -> None:
        """Refuse what needs space when the disk or the map is full (53100).

        Asks the system but ten times a second while there is more than may be written meanwhile.
        """
        now = self.clock.monotonic()
        if now >= self._has_space_until:
            lack = self.cluster.space_shortage()
            if lack:
                raise no_space(lack)
            if lack is not None:
                self._has_space_until = now + STATUS_CHECK_SECONDS
                return
            left = self.transactions.replicator.ensure_free_space(0)
            if left > WRITTEN_BYTES_MAX:
                self._has_space_until = now + SPACE_CHECK_SECONDS

    def find_session(self, process_id: int) -> SessionT | None:
        """Return the session that works for a client: its own, or its forwarded session."""
        forwarded, session = self.forwarded_sessions.get(process_id), self.sessions.get(process_id)
        if forwarded is None or session is None:
            return forwarded or session or self.analyzing_sessions.get(process_id)
        is_engaged = forwarded.is_running or forwarded.block.state != "idle"
        return forwarded if is_engaged or forwarded.query_start >= session.query_start else session

    def all_sessions(self) -> list[SessionT]:
        """Return the session that works for each client that is known here, as ``find_session``.

        An idle session at a home's leader is left out: its gateway may have gone on without it.
        """
        forwarded = (
            process_id
            for process_id, each in self.forwarded_sessions.items()
            if not each.client.gateway_epoch or each.is_running or each.block.state != "idle"
        )
        process_ids = dict.fromkeys((*self.sessions, *forwarded))
        found = [self.find_session(process_id) for process_id in process_ids]
        return [session for session in found if session is not None]

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""
        waits = {} if self.front_end is None else self.front_end.client_waits()
        for process_id, forwarded in self.forwarded_sessions.items():
            if (
                forwarded.remote_front_end is not None
                and self.find_session(process_id) is forwarded
            ):
                waits.pop(process_id, None)
                waits |= forwarded.remote_front_end.client_waits()
        return waits

    def cancel(self, process_id: int, secret_key: int, key_tail: bytes = b"") -> None:
        """Cancel the session's running statement if the key fits, wherever in the cluster it is."""
        session = self.sessions.get(process_id)
        if session is None and node_of(process_id) != self.node_id and self.signals is not None:
            signal = Signal(process_id, "cancel", secret_key, key_tail=key_tail)
            self.signals.send(node_of(process_id), signal)
        if session is not None and session.client.has_key(secret_key, key_tail):
            session.cancel()

    @property
    def configured_postgres(self) -> PostgresVersion:
        """The version that the administrator has given the node. No session can change it."""
        return POSTGRES_15

    def forget(self, session: SessionT) -> None:
        """Forget a session that is over."""
        known = self.sessions if session.remote_front_end is None else self.forwarded_sessions
        if known.get(session.process_id) is session:
            del known[session.process_id]
            self.slots.end_session(session.process_id)
        self.notifications.forget(session)


def _collect_all() -> None:
    gc.collect()
