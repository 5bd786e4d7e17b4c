"""All sessions of a node, and what they share. The door for front ends (``SessionFactory``)."""

from __future__ import annotations

import secrets
from collections import defaultdict
from typing import TYPE_CHECKING, Final, Protocol

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import encode_command
from nodedb.catalog import acl
from nodedb.catalog.changes import IdAllocator
from nodedb.catalog.session_catalog import SessionCatalog
from nodedb.clock import sql_timestamp
from nodedb.gateway.leadership import AlwaysLeader
from nodedb.gateway.plan_cache import PlanCache
from nodedb.gateway.process_ids import ProcessIds, node_of
from nodedb.gateway.signals import Signal
from nodedb.gateway.stale_reads import StaleReads
from nodedb.latency import Latency
from nodedb.schema_change.build import BuildServices
from nodedb.schema_change.manager import SchemaChanges
from nodedb.session import assignment
from nodedb.session.api import Credential
from nodedb.session.auto_analyze import AutoAnalyze
from nodedb.session.block import Outcomes
from nodedb.session.client import Client
from nodedb.session.client_socket import ClientSocket, SocketOwner
from nodedb.session.cluster_view import SoloClusterView
from nodedb.session.context import SessionContext
from nodedb.session.forwarding import Forwarding
from nodedb.session.lock_rows import SessionLockNames
from nodedb.session.newer_variables import known_here
from nodedb.session.notifications import NotificationHub
from nodedb.session.read_only import ReadOnlySetting
from nodedb.session.services import Services
from nodedb.session.session import Session
from nodedb.session.settings import node_setting_text
from nodedb.session.statement_statistics import StatementStatistics
from nodedb.session.vshard_load import VshardLoad
from nodedb.txn.manager import young_snapshot
from nodedb.txn.sequences import Sequences
from sql.catalog.descriptor import Database, Role, Schema
from sql.errors import (
    CannotConnectNow,
    InsufficientPrivilege,
    InvalidAuthorizationSpecification,
    InvalidCatalogName,
    ObjectNotInPrerequisiteState,
    SqlError,
    TooManyConnections,
)
from sql.planner.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from cluster.transport.api import Transport
    from nodedb.catalog.metadata import MetadataState
    from nodedb.catalog.session_catalog import VirtualTables
    from nodedb.clock import Clock
    from nodedb.gateway.leadership import Leadership
    from nodedb.gateway.message import Prime
    from nodedb.gateway.signals import Signals
    from nodedb.schedule import Schedule
    from nodedb.session.cluster_view import ClusterView
    from nodedb.session.reports import Colleagues
    from nodedb.temporary_files import TemporaryFiles
    from nodedb.tracing import Tracer
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction
    from nodedb.waiter import Waiter
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.types.base import Row

_NOT_SETTINGS: Final = ("user", "database", "replication")
SUPERUSER_SESSIONS: Final = 8
"""Room for the console, whose sessions have no connection, when the SQL port is full."""
ROOM_CHECK_SECONDS: Final = 0.1
WRITTEN_BYTES_MAX: Final = 64 * 1024 * 1024
"""What clients write between two checks at the most."""
"""What is written meanwhile fits into the reserves that the check keeps."""


class FrontEnd(SocketOwner, Protocol):
    """What sessions ask of the server their clients are connected to."""

    def deliver_asynchronous(self, process_id: int) -> None:
        """Send what a session has pending for its idle client."""

    def terminate(self, process_id: int, error: SqlError) -> bool:
        """End a session's connection with a FATAL error."""

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""


class StoreRoom(Protocol):
    """The room of the node's store (``nodedb.disk_room``)."""

    def describe(self) -> str:
        """Return a few words for operators."""

    def begin_rewrite(self) -> Waiter[None]:
        """Give the disk what the store does not use (VACUUM FULL)."""


class SessionManager:
    """The sessions of one node and the services they share."""

    __slots__ = (
        "_connections_max",
        "_connections_reserved",
        "_defaults",
        "_process_ids",
        "_room_until",
        "allocate_id",
        "auto_analyze",
        "clock",
        "cluster",
        "colleagues",
        "collect_garbage",
        "error_count",
        "executor_leadership",
        "executors",
        "forwarding",
        "front_end",
        "is_draining",
        "latency",
        "leadership",
        "load",
        "make_scram_secret",
        "metadata",
        "node_id",
        "notifications",
        "outcomes",
        "plans",
        "propose_metadata",
        "read_only",
        "restart_count",
        "room",
        "rpc_address",
        "schedule",
        "schema_changes",
        "sequences",
        "sessions",
        "signals",
        "stale_reads",
        "started_us",
        "statement_statistics",
        "temporary_files",
        "tls_facts",
        "tracer",
        "transactions",
        "virtual_tables",
    )

    def __init__(
        self,
        *,
        transactions: TransactionManager,
        metadata: MetadataState,
        virtual_tables: VirtualTables,
        schedule: Schedule,
        clock: Clock,
        make_scram_secret: Callable[[str], str],
        collect_garbage: Callable[[], Awaitable[None]],
        defaults: dict[str, str],
        node_id: int,
        rpc_address: str,
        connections_max: int,
        connections_reserved: int = 0,
        tracer: Tracer | None = None,
        temporary_files: TemporaryFiles | None = None,
        room: StoreRoom | None = None,
    ) -> None:
        """Begin without sessions, clients and other nodes.

        ``tracer`` is there where statements are traced, ``temporary_files`` where queries may put
        what does not fit in their memory, ``room`` where the store has a file.
        """
        self.transactions = transactions
        self.metadata = metadata
        self.virtual_tables = virtual_tables
        self.schedule = schedule
        self.clock = clock
        self.started_us = clock.wall_us()
        self.make_scram_secret = make_scram_secret
        self.collect_garbage = collect_garbage
        self.plans = PlanCache()
        self.sequences = Sequences(transactions)
        self.notifications = NotificationHub(clock)
        self.statement_statistics = StatementStatistics()
        self.tracer = tracer
        self.allocate_id = IdAllocator(metadata.catalog)
        metadata.on_catalog_change.append(self.allocate_id.observe)
        self.sessions: dict[int, SessionContext] = {}
        self.outcomes: defaultdict[int, Outcomes] = defaultdict(Outcomes)
        """Ends of transactions by database."""
        transactions.locks.names = SessionLockNames(self)
        transactions.needed_snapshots = self._needed_snapshots
        self.node_id = node_id
        self.rpc_address = rpc_address
        self.leadership: Leadership = AlwaysLeader()
        """Whether this node serves rows; see ``forward_by``."""
        self.executor_leadership: Leadership = self.leadership
        self.stale_reads = StaleReads(transactions.group, metadata)
        self.forwarding: Forwarding | None = None
        self.executors: dict[int, SessionContext] = {}
        """Sessions that run statements for clients of other nodes, by process id."""
        self.signals: Signals | None = None
        """The way to sessions of other nodes, to cancel or end them; None without a cluster."""
        self.colleagues: Colleagues | None = None
        """Who else is to be asked about sessions and load; None without a cluster."""
        self.room = room
        self.temporary_files = temporary_files
        self.cluster: ClusterView = SoloClusterView(transactions, metadata, node_id, rpc_address)
        """What SHOW tells of the cluster; a member's node puts its own view here."""
        self.propose_metadata: Callable[[Command], Awaitable[int]] = self._propose_here
        """Have a command applied by the metadata group; gives its index, once applied here."""
        self.is_draining = False
        self.read_only = ReadOnlySetting(self)
        self.latency = Latency()
        self.load = VshardLoad(self.latency, clock, schedule)
        self.error_count = 0
        self.restart_count = 0
        self.front_end: FrontEnd | None = None
        self.tls_facts: Callable[[], dict[int, Row]] = dict  # columns of pg_stat_ssl by session
        self.set_defaults(defaults)
        self._connections_max = connections_max
        # Somebody else has to get in too, however few may.
        self._connections_reserved = min(connections_reserved, connections_max - 1)
        self._room_until = 0.0
        self._process_ids = ProcessIds(node_id)
        self.auto_analyze = AutoAnalyze(self, lambda name: node_setting_text(self._defaults, name))
        self.schema_changes = SchemaChanges(
            BuildServices(
                transactions,
                metadata,
                schedule,
                self._access_of,
                lambda: sql_timestamp(clock.wall_us()),
            ),
            self.take_process_id,
        )

    async def _propose_here(self, command: Command) -> int:
        """Propose to the metadata group as its only voter does."""
        replicator = self.transactions.replicator
        return await replicator.propose(METADATA_GROUP, encode_command(command), command)

    def take_process_id(self) -> int:
        """Return the number of a new session, or of what works like one in the background."""
        return self._process_ids.take(self.sessions)

    def set_defaults(self, defaults: dict[str, str]) -> None:
        """Give sessions that begin from now on these variables."""
        self._defaults = defaults

    def forward_by(
        self,
        leadership: Leadership,
        transport: Transport,
        executor_leadership: Leadership | None = None,
    ) -> None:
        """Have sessions that begin from now on forward to the leader what this node may not serve.

        ``executor_leadership`` is what this node's executors go by; another one only in tests.
        """
        self.leadership = leadership
        self.executor_leadership = executor_leadership or leadership
        self.forwarding = Forwarding(
            leadership, transport, self.metadata, self.schedule, self.clock
        )

    def _access_of(self, table: Table) -> TableAccess:
        """Compile a table's index expressions for work that no session does."""
        return table_access(self.catalog_for(table), table)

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

    def ensure_room(self) -> None:
        """Refuse what needs space when the disk or the map is full (53100).

        Asks the system but ten times a second while there is more than may be written meanwhile.
        """
        now = self.clock.monotonic()
        if now >= self._room_until:
            left = self.transactions.replicator.ensure_room(0)
            if left > WRITTEN_BYTES_MAX:
                self._room_until = now + ROOM_CHECK_SECONDS

    def credential(self, role: str) -> Credential | None:
        """Return what authentication needs of a role."""
        found = self.metadata.catalog.role(role)
        if found is None:
            return None
        is_expired = (
            found.valid_until is not None
            and found.valid_until < self.clock.wall_us() - 946_684_800_000_000
        )
        secret = "" if is_expired else found.scram_secret
        return Credential(found.name, secret, found.login, is_expired)

    def open_session(
        self,
        *,
        user: str,
        database: str,
        parameters: dict[str, str],
        peer: str,
        tls: bool,
        server_address: str = "",
    ) -> Session:
        """Make a session. Errors.

        57P03 draining, 28000, 3D000, 42501 no CONNECT, 53300, and bad start-up settings.
        """
        del tls
        if self.is_draining:
            raise CannotConnectNow("the database system is shutting down")
        snapshot = self.metadata.catalog
        role = snapshot.role(user)
        if role is None:
            raise InvalidAuthorizationSpecification(f'role "{user}" does not exist')
        self._check_role_limits(role)
        found = snapshot.database(database or user)
        if found is None:
            raise InvalidCatalogName(f'database "{database or user}" does not exist')
        if not found.allow_connections:
            raise ObjectNotInPrerequisiteState(
                f'database "{found.name}" is not currently accepting connections'
            )
        if "c" not in acl.held(snapshot, role.id, found, found.id):
            raise InsufficientPrivilege(
                f'permission denied for database "{found.name}"',
                detail="User does not have CONNECT privilege.",
            )
        self._check_database_limit(role, found)
        client = Client(
            process_id=self.take_process_id(),
            secret_key=secrets.randbits(32),
            user_id=role.id,
            database_id=found.id,
            peer=peer,
            server_address=server_address,
            connected_at=sql_timestamp(self.clock.wall_us()),
        )
        opened = self._open(client, self._start_settings(role), self.leadership)
        session, settings = opened.context, opened.context.settings
        asked = {name: text for name, text in parameters.items() if name not in _NOT_SETTINGS}
        assignment.start(session, role, found, asked)
        if self.front_end is not None:
            socket = ClientSocket(self.front_end, client.process_id, settings.get)
            settings.client_socket = socket
            if socket.is_asked_for:
                # Later: the front end does not know the session yet.
                self.schedule.soon(socket.follow)
        self.sessions[client.process_id] = session
        session.block.outcomes.sessions += 1
        return opened

    def _open(
        self,
        client: Client,
        defaults: dict[str, str],
        leadership: Leadership,
        executor: FrontEnd | None = None,
    ) -> Session:
        """Make a session that begins with these variables."""
        context = SessionContext(
            self,
            client,
            defaults,
            make_services=Services,
            outcomes=self.outcomes[client.database_id],
            leadership=leadership,
            executor=executor,
        )
        return Session(context)

    def _check_role_limits(self, role: Role) -> None:
        if role.superuser:
            if len(self.sessions) >= self._connections_max + SUPERUSER_SESSIONS:
                raise TooManyConnections("sorry, too many clients already")
            return
        if role.connection_limit >= 0:
            count = sum(s.session_user_id == role.id for s in self.sessions.values())
            if count >= role.connection_limit:
                raise TooManyConnections(f'too many connections for role "{role.name}"')
        if len(self.sessions) >= self._connections_max - self._connections_reserved:
            raise TooManyConnections(
                "remaining connection slots are reserved for non-replication superuser connections"
            )

    def _check_database_limit(self, role: Role, database: Database) -> None:
        if database.connection_limit >= 0 and not role.superuser:
            count = sum(s.database_id == database.id for s in self.sessions.values())
            if count >= database.connection_limit:
                raise TooManyConnections(f'too many connections for database "{database.name}"')

    def _start_settings(self, role: Role) -> dict[str, str]:
        """Return the node's settings; ``nodedb.session.assignment.start`` adds the rest."""
        settings = {**self._defaults, **self.read_only.defaults}
        settings = {name.lower(): value for name, value in settings.items()}
        settings["max_connections"] = str(self._connections_max)
        settings["superuser_reserved_connections"] = str(self._connections_reserved)
        settings["session_authorization"] = role.name
        settings["is_superuser"] = "on" if role.superuser else "off"
        return settings

    def open_executor(self, prime: Prime, front_end: FrontEnd) -> Session:
        """Make a session that runs statements for a client of another node, which let it in.

        Raises CannotConnectNow (57P03) while draining.
        """
        if self.is_draining:
            raise CannotConnectNow("the database system is shutting down")
        state = prime.state.settings
        client = Client(
            process_id=prime.process_id,
            secret_key=secrets.randbits(32),
            user_id=prime.login_user_id,
            database_id=prime.database_id,
            peer=prime.peer,
            server_address=prime.server_address,
            connected_at=prime.backend_start,
        )
        defaults = {} if state is None else known_here(state.defaults)
        opened = self._open(client, defaults, self.executor_leadership, front_end)
        self.executors[prime.process_id] = opened.context
        return opened

    def find_session(self, process_id: int) -> SessionContext | None:
        """Return who works for a client: the session itself, or the executor for one elsewhere."""
        executor, session = self.executors.get(process_id), self.sessions.get(process_id)
        if executor is None or session is None:
            return session if executor is None else executor
        is_engaged = executor.is_running or executor.block.state != "idle"
        return executor if is_engaged or executor.query_start >= session.query_start else session

    def all_sessions(self) -> list[SessionContext]:
        """Return who works for each client that is known here, as ``find_session``."""
        process_ids = dict.fromkeys((*self.sessions, *self.executors))
        found = [self.find_session(process_id) for process_id in process_ids]
        return [session for session in found if session is not None]

    def client_waits(self) -> dict[int, str]:
        """Return which sessions wait for their clients: ClientRead or ClientWrite by session."""
        waits = {} if self.front_end is None else self.front_end.client_waits()
        for process_id, executor in self.executors.items():
            if executor.executor is not None and self.find_session(process_id) is executor:
                waits.pop(process_id, None)
                waits |= executor.executor.client_waits()
        return waits

    def _needed_snapshots(self, transaction: Transaction, earliest: float) -> list[int]:
        """Return the timestamps that a transaction may still read at.

        READ COMMITTED needs that of the statement it runs, however old, and those of open cursors
        that were opened since ``earliest``; between statements it needs none.
        """
        process_id = transaction.process_id
        candidates = (self.executors.get(process_id), self.sessions.get(process_id))
        session = next((s for s in candidates if s and s.block.transaction is transaction), None)
        if transaction.is_snapshot or session is None:
            return young_snapshot(transaction, earliest)
        needed = [
            portal.snapshot
            for portal in session.portals.values()
            if portal.execution is not None and portal.opened_at >= earliest
        ]
        if not session.is_running:
            transaction.snapshot = 0  # The next statement takes another one.
        elif transaction.snapshot:
            needed.append(transaction.snapshot)
        return needed

    def cancel(self, process_id: int, secret_key: int) -> None:
        """Cancel the session's running statement if the key fits, wherever in the cluster it is."""
        session = self.sessions.get(process_id)
        if session is None and node_of(process_id) != self.node_id and self.signals is not None:
            self.signals.send(node_of(process_id), Signal(process_id, "cancel", secret_key))
        if session is not None and secrets.compare_digest(
            session.client.secret_key.to_bytes(4, "big"), secret_key.to_bytes(4, "big")
        ):
            session.cancel()

    def forget(self, session: SessionContext) -> None:
        """Forget a session that is over."""
        known = self.sessions if session.executor is None else self.executors
        if known.get(session.process_id) is session:
            del known[session.process_id]
        self.notifications.forget(session)
