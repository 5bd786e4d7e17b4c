"""What all sessions of one process share: the subsystems, the counters and the list of sessions.

A feature that needs an object of its own for each process keeps it in ``attached``.
"""

from __future__ import annotations

from abc import abstractmethod
from collections import defaultdict
from typing import TYPE_CHECKING, Final, Generic, NotRequired, Protocol, TypedDict, Unpack

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import encode_command
from nodedb.derived.checks.checker import Checker, CheckServices
from nodedb.derived.feed.slots import Slots
from nodedb.derived.feed.source import JournalSource
from nodedb.derived.index_build.build import BuildServices
from nodedb.derived.index_build.manager import SchemaChanges
from nodedb.kv.replication.log_retention import no_space
from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.health.records import HealthRecords
from nodedb.runtime.sized_cache import SizedCache
from nodedb.session.context.attachments import NodeAttachments
from nodedb.session.context.cluster_view import SoloClusterView
from nodedb.session.context.dropped_databases import DroppedDatabases
from nodedb.session.context.limits.node_ceilings import Ceilings
from nodedb.session.context.limits.shares import DatabaseShares
from nodedb.session.context.notifications import NotificationHub
from nodedb.session.context.session_list import SessionList, SessionT
from nodedb.session.context.statement_records import StatementRecords
from nodedb.session.context.statistics.database_statistics import DatabaseStatistics
from nodedb.session.peers.signals import Signal
from nodedb.session.plans.plan_cache import PlanCache
from nodedb.session.plans.process_ids import node_of
from nodedb.txn.hot_keys import HotKeys
from nodedb.txn.sequences.id_counter import IdCounter
from nodedb.txn.sequences.sequences import Sequences
from nodedb.txn.snapshots.stale_reads import StaleReads
from nodedb.txn.transaction_outcomes import TransactionOutcomes
from sql.access.session_catalog import SessionCatalog
from sql.catalog.changes import IdAllocator
from sql.catalog.descriptor import Schema
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from nodedb.kv.estimates.disk_use import DiskUse
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.fibers import BackgroundRoutines, BuildRoutines
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.tracing import Tracer
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.session.context.cluster_view import ClusterView
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.reports import Colleagues
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager
    from sql.access.session_catalog import VirtualTables
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.versions import PostgresVersion

SPACE_CHECK_SECONDS: Final = 0.1
"""How long a check of the free space holds. The reserves take what is written meanwhile."""
WRITTEN_BYTES_MAX: Final = 64 * 1024 * 1024
"""What clients write between two such checks at the most."""
STATUS_CHECK_SECONDS: Final = 0.01
"""How long it holds where other nodes report their space, which they do a tenth as often."""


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


class GivenServices(TypedDict):
    """What a node gives to its sessions. ``NodeServices`` explains each."""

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
    disk_space: NotRequired[StoreSpace | None]


class NodeServices(Generic[SessionT]):
    """One node, as its sessions see it."""

    __slots__ = (
        "_has_space_until",
        "allocate_id",
        "attached",
        "ceilings",
        "checker",
        "clock",
        "cluster",
        "cluster_secret",
        "colleagues",
        "collect_garbage",
        "config",
        "disk_space",
        "forwarding",
        "health",
        "hot_keys",
        "is_draining",
        "liveness",
        "make_scram_secret",
        "metadata",
        "node_id",
        "notifications",
        "outcomes",
        "plans",
        "propose_metadata",
        "rpc_address",
        "schema_changes",
        "sequences",
        "sessions",
        "slots",
        "stale_reads",
        "started_us",
        "statements",
        "statistics",
        "timers",
        "tracer",
        "transactions",
        "virtual_tables",
    )

    def __init__(self, **given: Unpack[GivenServices]) -> None:
        """Begin as a standalone node. ``nodedb.server.member.session_wiring`` adds the cluster."""
        # The process.
        self.node_id = node_id = given["node_id"]
        self.clock = clock = given["clock"]
        self.timers = timers = given["timers"]
        self.started_us = clock.wall_us()
        """When the process began, by the wall clock."""
        self.config: NodeConfig | None = None
        """The node's settings as last read; None until the SQL port is open."""
        self.is_draining = False
        """Whether the node is shutting down, and so lets no session in."""
        self.sessions: SessionList[SessionT] = SessionList(node_id)
        self.attached = NodeAttachments()
        """The objects that belong to single features, by their classes."""

        # The catalog.
        self.metadata = metadata = given["metadata"]
        """This process's replica of the metadata group: catalog, members and routing."""
        self.propose_metadata: Callable[[Command], Awaitable[int]] = self._propose_here
        """Has the metadata group apply a command; returns its log index once it is applied here."""
        self.allocate_id = IdAllocator(metadata.catalog)
        """Gives out the OIDs of new catalog objects."""
        self.virtual_tables = given["virtual_tables"]
        """The definitions of pg_catalog and information_schema, which no catalog stores."""
        self.ceilings = Ceilings(metadata.catalog, {})
        """The limits on time, memory and size that the catalog sets for roles and databases."""
        self.make_scram_secret = given["make_scram_secret"]
        """Turns a password into the secret that the catalog stores for a role."""

        # Running statements.
        self.transactions = transactions = given["transactions"]
        self.plans = PlanCache(SizedCache(transactions.memory, PlanCache.OWNED))
        self.sequences = Sequences(transactions)
        self.outcomes = TransactionOutcomes(
            transactions, IdCounter(transactions, self.sequences, metadata)
        )
        """Knows by its number whether a transaction has committed, for pg_xact_status."""
        self.notifications = NotificationHub(clock)
        self.stale_reads = StaleReads(transactions.group, metadata)
        """Decides at which past timestamp this process may answer a read from its own replica."""
        source = JournalSource(transactions, metadata)
        self.slots = Slots(source, lambda command: self.propose_metadata(command))  # noqa: PLW0108
        """The replication slots."""

        # The store.
        self.disk_space = given.get("disk_space")
        """Measures and shrinks the data file; None if the store is in memory."""
        self.collect_garbage = given["collect_garbage"]
        """Removes now all row versions that nobody can read any more (VACUUM)."""
        self._has_space_until = 0.0
        """Until this monotonic time, writes need not check the free space again."""

        # The cluster.
        self.rpc_address = rpc_address = given["rpc_address"]
        """Where other nodes reach this process."""
        self.cluster_secret = b""
        """What the members prove to each other; empty if the node has none."""
        self.cluster: ClusterView = SoloClusterView(transactions, metadata, node_id, rpc_address)
        """The members, groups and leaders as this process knows them."""
        self.colleagues: Colleagues | None = None
        """The way to ask other processes, and to signal their sessions; None without a cluster."""
        self.liveness: Liveness | None = None
        """This process's epoch and its lease on it; None without a cluster."""
        self.forwarding: Forwarding | None = None
        """The way to have another process run a session's statements; None without a cluster."""

        # What operators see.
        self.statements = StatementRecords(clock, timers)
        self.statistics: defaultdict[int, DatabaseStatistics] = defaultdict(DatabaseStatistics)
        """The counts of pg_stat_database and of the views of tables, by the database's OID."""
        self.hot_keys = HotKeys(transactions, clock, timers)
        """Finds the rows that statements use most."""
        self.health = HealthRecords(clock, node_id)
        self.tracer = given.get("tracer")
        """Sends requests' spans to an OpenTelemetry collector; None if none is configured."""

        dropped = DroppedDatabases(
            metadata.catalog, self.plans, self.statements.ledger, self.sessions, timers
        )
        shares = DatabaseShares(transactions.scheduler, metadata.catalog)
        metadata.on_catalog_change += self.allocate_id.observe, dropped.follow, shares.follow

        # Work in the background.
        self.schema_changes = SchemaChanges(
            BuildServices(
                transactions,
                metadata,
                timers,
                self._access_of,
                lambda: sql_timestamp(clock.wall_us()),
                self.build_routines,
            ),
            self.sessions.take_process_id,
        )
        """Runs the online index builds, and lists the progress of long DDL."""
        self.checker = Checker(
            node_id,
            CheckServices(
                transactions,
                metadata,
                clock,
                timers,
                self.health.alerts,
                self.health.events,
                lambda group_id: self.cluster.leader_of_group(group_id),  # noqa: PLW0108  it is replaced
                self._access_of,
                self.background_routines,
                self.sessions.take_process_id,
            ),
        )
        """Compares replicas with each other, and indexes with their tables."""

    async def _propose_here(self, command: Command) -> int:
        """Propose to the metadata group as its only voter does."""
        replicator = self.transactions.replicator
        return await replicator.propose(METADATA_GROUP, encode_command(command), command)

    def is_cache_full(self, count: int, usual_max: int) -> bool:
        """Tell whether a session has to limit its own cache of statements or programs."""
        return count >= usual_max and count >= usual_max + self.plans.session_share(
            len(self.sessions.local) + len(self.sessions.forwarded)
        )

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

    def cancel(self, process_id: int, secret_key: int, key_tail: bytes = b"") -> None:
        """Cancel the session's running statement if the key fits, wherever in the cluster it is."""
        session = self.sessions.local.get(process_id)
        if session is None and node_of(process_id) != self.node_id and self.colleagues is not None:
            signal = Signal(process_id, "cancel", secret_key, key_tail=key_tail)
            self.colleagues.signals.send(node_of(process_id), signal)
        if session is not None and session.client.has_key(secret_key, key_tail):
            session.cancel()

    @property
    @abstractmethod
    def configured_postgres(self) -> PostgresVersion:
        """The version that the administrator has given the node. No session can change it."""

    def forget(self, session: SessionT) -> None:
        """Forget a session that is over."""
        if self.sessions.remove(session):
            self.slots.end_session(session.process_id)
        self.notifications.forget(session)
