"""Creates the sessions of a node. Front ends use it as their ``SessionFactory``."""

from __future__ import annotations

import secrets
from functools import partial
from typing import TYPE_CHECKING, Final, Unpack

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.latency import Latency
from nodedb.session.context import assignment, roles
from nodedb.session.context.api import Credential
from nodedb.session.context.client import KEY_TAIL_BYTES, ClientIdentity, SharedSessionCounts
from nodedb.session.context.context import SessionContext
from nodedb.session.context.forwarding import Forwarding
from nodedb.session.context.limits.node_ceilings import Ceilings
from nodedb.session.context.node_services import GivenServices, NodeServices
from nodedb.session.context.replication_progress import WalSender
from nodedb.session.context.system_defaults import SystemDefaults
from nodedb.session.large_objects import SessionLargeObjects
from nodedb.session.programs.background import BackgroundCaller, BuildCaller
from nodedb.session.services import Services
from nodedb.session.session import Session
from nodedb.session.statements.admin.read_only import ReadOnlySetting
from nodedb.session.statements.auto_analyze import AutoAnalyze
from nodedb.session.statements.views.lock_rows import SessionLockNames
from nodedb.session.variables.client_socket import SocketVariables
from nodedb.session.variables.newer_variables import known_here
from nodedb.session.variables.settings import node_setting_text
from nodedb.txn.leadership import AlwaysLeader
from nodedb.txn.manager import young_snapshot
from sql.access import acl
from sql.catalog.descriptor import SUPERUSER_ID, Database
from sql.catalog.newer_roles import PG_USE_RESERVED_CONNECTIONS
from sql.errors import (
    CannotConnectNow,
    ConfigurationLimitExceeded,
    InsufficientPrivilege,
    InvalidAuthorizationSpecification,
    InvalidCatalogName,
    ObjectNotInPrerequisiteState,
    TooManyConnections,
)
from sql.functions.information.system_acl import PG_MONITOR
from sql.versions import POSTGRES_15, VERSIONS, PostgresVersion

if TYPE_CHECKING:
    from cluster.transport.api import Transport
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.session_list import RemoteFrontEnd
    from nodedb.session.peers.message import Prime
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Role, Table
    from sql.catalog.snapshot import CatalogSnapshot

_NOT_SETTINGS: Final = ("user", "database", "replication")
SUPERUSER_SESSIONS: Final = 8
"""Extra sessions for the console, which needs no connection, when the SQL port is full."""
MONITOR_SESSIONS: Final = 4
"""So many of them are for members of pg_monitor too."""


class SessionManager(NodeServices[SessionContext]):
    """Lets clients in, and makes their sessions over what the node shares."""

    __slots__ = (
        "_connections_max",
        "_connections_reserved",
        "_reserved_for_role",
        "_worker_ids",
        "auto_analyze",
        "defaults",
        "leadership",
        "read_only",
        "shared_counts",
    )

    def __init__(
        self,
        *,
        defaults: dict[str, str],
        connections_max: int,
        connections_reserved: int = 0,
        **given: Unpack[GivenServices],
    ) -> None:
        """``defaults`` are the variables that sessions begin with."""
        super().__init__(**given)
        self.leadership: Leadership = AlwaysLeader()
        """Tells this process's sessions whether they may run statements here."""
        self.transactions.locks.names = SessionLockNames(self)
        self.transactions.needed_snapshots = self._needed_snapshots
        self.read_only = ReadOnlySetting(self)
        self.defaults = SystemDefaults(self, defaults)
        self.slots.setting = lambda name: int(node_setting_text(self.defaults.values, name))
        self.shared_counts = SharedSessionCounts()
        self._worker_ids: set[int] = set()
        """The sessions that have no client, and take no client's place."""
        self._connections_max = connections_max
        # Another client must be able to get in too, however low the limit is.
        self._connections_reserved = min(connections_reserved, connections_max - 1)
        self._reserved_for_role = int(node_setting_text(defaults, "reserved_connections"))
        self.auto_analyze = AutoAnalyze(
            self,
            lambda name: node_setting_text(self.defaults.values, name),
            partial(self._open_as_owner, 0),
        )
        self.metadata.on_catalog_change.append(self._follow_ceilings)

    def forward_by(self, leadership: Leadership, transport: Transport) -> None:
        """Make the sessions that begin from now on those of a cluster's member."""
        self.leadership = leadership
        self.forwarding = Forwarding(leadership, transport, self.metadata, self.timers, self.clock)

    def _follow_ceilings(self, catalog: CatalogSnapshot) -> None:
        if not self.ceilings.are_those_of(catalog):
            self.ceilings = Ceilings(catalog, self.ceilings.size_accounts)
            for session in self.sessions.local_and_forwarded():
                session.follow_ceilings()

    def set_defaults(self, defaults: dict[str, str]) -> None:
        """Give sessions that begin from now on these variables."""
        self.defaults.renew(defaults)

    @property
    def configured_postgres(self) -> PostgresVersion:
        """The version that ``--set`` or ALTER SYSTEM has given the node."""
        chosen = self.defaults.values.get("nodedb.postgres_version")
        return VERSIONS[chosen] if chosen else POSTGRES_15

    def offers_tls(self) -> bool:
        """Tell whether ALTER SYSTEM has left ``ssl`` as it was."""
        return not self.defaults.is_off("ssl")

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
        system_user: str = "",
        is_console: bool = False,
        has_long_key: bool = False,
        is_worker: bool = False,
    ) -> Session:
        """Make a session. Errors.

        57P03 draining, 28000, 3D000, 42501 no CONNECT, 53300, and bad start-up settings. As in
        PostgreSQL, CONNECTION LIMIT ignores replication connections and subscriptions' workers.
        """
        del tls
        if self.is_draining:
            raise CannotConnectNow("the database system is shutting down")
        snapshot = self.metadata.catalog
        role = snapshot.role(user)
        if role is None:
            raise InvalidAuthorizationSpecification(f'role "{user}" does not exist')
        if "replication" in parameters and not (role.superuser or role.replication):
            raise InsufficientPrivilege("must be superuser or replication role to start walsender")
        is_limited = not is_worker and "replication" not in parameters
        if is_limited:
            self._check_role_limit(role)
        if not is_worker:
            self._check_node_limit(role, is_console=is_console)
        elif len(self._worker_ids) >= self._connections_max:
            raise ConfigurationLimitExceeded(
                "out of logical replication worker slots", hint="Raise max_connections."
            )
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
        if is_limited:
            self._check_database_limit(role, found)
        client = ClientIdentity(
            process_id=self._process_id_in(found),
            secret_key=secrets.randbits(32),
            key_tail=secrets.token_bytes(KEY_TAIL_BYTES) if has_long_key else b"",
            user_id=role.id,
            database_id=found.id,
            peer=peer,
            server_address=server_address,
            system_user=system_user,
            connected_at=sql_timestamp(self.clock.wall_us()),
        )
        opened = self._open(client, self._start_settings(role, found.id))
        if is_console:
            # Or to look at a node's rate and times of statements would change them.
            opened.request.latency = Latency()
        session, settings = opened.context, opened.context.settings
        asked = {name: text for name, text in parameters.items() if name not in _NOT_SETTINGS}
        assignment.start(session, role, found, asked)
        if self.sessions.front_end is not None:
            socket = SocketVariables(self.sessions.front_end, client.process_id, settings.get)
            settings.client_socket = socket
            if socket.is_asked_for:
                # Later: the front end does not know the session yet.
                self.timers.soon(socket.follow)
        self.sessions.local[client.process_id] = session
        if is_worker:
            self._worker_ids.add(client.process_id)
        else:
            role_id, database_id = (role.id, found.id) if is_limited else (0, 0)
            self.shared_counts.note(client.process_id, role_id=role_id, database_id=database_id)
        session.block.statistics.sessions += 1
        return opened

    def forget(self, session: SessionContext) -> None:
        """Forget a session that is over."""
        super().forget(session)
        if session.process_id not in self.sessions.local:
            self.shared_counts.forget(session.process_id)
            self._worker_ids.discard(session.process_id)

    def _process_id_in(self, database: Database) -> int:
        """Return a number that no session from before a restart has left temporary tables under."""
        while True:
            process_id = self.sessions.take_process_id()
            if self.metadata.catalog.schema(database.id, f"pg_temp_{process_id}") is None:
                return process_id

    def _open(
        self,
        client: ClientIdentity,
        defaults: dict[str, str],
        remote_front_end: RemoteFrontEnd | None = None,
        interrupts: Interrupts | None = None,
    ) -> Session:
        """Make a session that begins with these variables."""
        context = SessionContext(
            self,
            client,
            defaults,
            make_services=Services,
            statistics=self.statistics[client.database_id],
            leadership=self.leadership,
            remote_front_end=remote_front_end,
            interrupts=interrupts,
        )
        return Session(context)

    def _limited_sessions(self) -> list[SessionContext]:
        """Return the sessions that count against a CONNECTION LIMIT."""
        sessions = self.sessions.local.values()
        return [
            s
            for s in sessions
            if not (s.attached and s.attached.find(WalSender))
            and s.process_id not in self._worker_ids
        ]

    def _check_role_limit(self, role: Role) -> None:
        if role.connection_limit >= 0 and not role.superuser:
            count = sum(s.session_user_id == role.id for s in self._limited_sessions())
            count += self.shared_counts.sessions_elsewhere(role_id=role.id)
            if count >= role.connection_limit:
                raise TooManyConnections(f'too many connections for role "{role.name}"')

    def _check_node_limit(self, role: Role, *, is_console: bool) -> None:
        total = (
            len(self.sessions.local)
            - len(self._worker_ids)
            + self.shared_counts.sessions_elsewhere()
        )
        if role.superuser:
            if total >= self._connections_max + SUPERUSER_SESSIONS:
                raise TooManyConnections("sorry, too many clients already")
            return
        room = self._connections_max - self._connections_reserved
        held = acl.roles_of(self.metadata.catalog, role.id, 0)
        if is_console and PG_MONITOR in held:
            room = self._connections_max + MONITOR_SESSIONS
        elif (
            PG_USE_RESERVED_CONNECTIONS not in held and 0 < room - total <= self._reserved_for_role
        ):
            raise TooManyConnections(
                "remaining connection slots are reserved for roles with privileges of the "
                '"pg_use_reserved_connections" role'
            )
        if total >= room:
            raise TooManyConnections(
                "remaining connection slots are reserved for non-replication superuser connections"
            )

    def _check_database_limit(self, role: Role, database: Database) -> None:
        if database.connection_limit >= 0 and not role.superuser:
            count = sum(s.database_id == database.id for s in self._limited_sessions())
            count += self.shared_counts.sessions_elsewhere(database_id=database.id)
            if count >= database.connection_limit:
                raise TooManyConnections(f'too many connections for database "{database.name}"')

    def _start_settings(self, role: Role, database_id: int) -> dict[str, str]:
        """Return the node's settings; ``nodedb.session.context.assignment.start`` adds the rest."""
        settings = self.defaults.values | self.read_only.defaults
        settings["max_connections"] = str(self._connections_max)
        settings["superuser_reserved_connections"] = str(self._connections_reserved)
        if isinstance(database := self.metadata.catalog.get(database_id), Database):
            settings |= {"lc_collate": database.collate, "lc_ctype": database.ctype}
        settings["session_authorization"] = role.name
        settings["is_superuser"] = "on" if role.superuser else "off"
        return settings

    def open_forwarded(self, prime: Prime, front_end: RemoteFrontEnd) -> Session:
        """Make a session that runs statements for a client of another node, which let it in.

        Raises CannotConnectNow (57P03) while draining, or if the catalog here lacks its database.
        """
        if self.is_draining:
            raise CannotConnectNow("the database system is shutting down")
        if self.metadata.catalog.get(prime.database_id) is None:
            raise CannotConnectNow("the executor does not know the session's database")
        state = prime.state.settings
        client = ClientIdentity(
            process_id=prime.process_id,
            secret_key=secrets.randbits(32),
            user_id=prime.login_user_id,
            database_id=prime.database_id,
            peer=prime.peer,
            server_address=prime.server_address,
            connected_at=prime.backend_start,
            system_user=prime.system_user,
        )
        defaults = {} if state is None else known_here(state.defaults)
        opened = self._open(client, defaults, front_end)
        session = self.sessions.forwarded[prime.process_id] = opened.context
        if (gateway := prime.state.gateway) is not None:
            settings = session.settings
            session.gateway = gateway
            settings.given_at_start = dict.fromkeys(gateway.given_at_start)
            settings.client_socket = SocketVariables(front_end, prime.process_id, settings.get)
        return opened

    def background_routines(self, process_id: int, interrupts: Interrupts) -> BackgroundCaller:
        """Return what runs users' functions for work that no client's session does."""
        return BackgroundCaller(partial(self._open_as_owner, process_id, interrupts))

    def build_routines(self, process_id: int, interrupts: Interrupts) -> BuildCaller:
        """Return what runs them for an index build."""
        open_session = partial(self._open_as_owner, process_id, interrupts)
        return BuildCaller(open_session, partial(self.sessions.find, process_id))

    def _open_as_owner(
        self, process_id: int, interrupts: Interrupts, table: Table
    ) -> SessionContext:
        """Make an unlisted session of a table's owner, with the waiting session's search path."""
        owner = self.metadata.catalog.role_by_id(table.owner)
        assert owner is not None, table.owner
        client = self._without_connection(
            process_id or self.sessions.take_process_id(),
            owner,
            self.catalog_for(table).database_id,
        )
        defaults = self._start_settings(owner, client.database_id)
        if (waiting := self.sessions.find(process_id)) is not None:
            defaults["search_path"] = roles.maintenance_path(waiting, table)
        session = self._open(client, defaults, None, interrupts).context
        session.restriction = roles.MAINTENANCE
        return session

    def open_for_maintenance(self, database_id: int, variables: dict[str, str]) -> Session:
        """Make a superuser's session for the node's own work in a database that exists.

        Limits on connections, and the variables stored for role and database, are for clients.
        """
        catalog = self.metadata.catalog
        database, role = catalog.get(database_id), catalog.role_by_id(SUPERUSER_ID)
        assert isinstance(database, Database), database_id
        assert role is not None
        client = self._without_connection(self._process_id_in(database), role, database_id)
        defaults = self._start_settings(role, database_id) | variables
        opened = self._open(client, defaults)
        self.sessions.local[client.process_id] = opened.context
        self._worker_ids.add(client.process_id)
        return opened

    def _without_connection(self, process_id: int, role: Role, database_id: int) -> ClientIdentity:
        return ClientIdentity(
            process_id=process_id,
            secret_key=secrets.randbits(32),
            user_id=role.id,
            database_id=database_id,
            peer="",
            server_address="",
            connected_at=sql_timestamp(self.clock.wall_us()),
        )

    def _needed_snapshots(self, transaction: Transaction, earliest: float) -> list[int]:
        """Return the timestamps that a transaction may still read at.

        READ COMMITTED needs that of the statement it runs, however old, and those of open cursors
        that were opened since ``earliest``; between statements it needs none. At the other levels
        a statement that began in time keeps the snapshot to its end, while the disk has space.
        """
        process_id = transaction.process_id
        candidates = (self.sessions.forwarded.get(process_id), self.sessions.local.get(process_id))
        session = next((s for s in candidates if s and s.block.transaction is transaction), None)
        if transaction.is_snapshot or session is None:
            has_space = self.disk_space is None or self.disk_space.is_ample
            if session is not None and session.is_running and has_space:
                earliest -= max(session.now() - session.query_start, 0) / 1e6
            return young_snapshot(transaction, earliest)
        needed = [
            portal.snapshot
            for portal in session.portals.values()
            if portal.execution is not None and portal.opened_at >= earliest
        ]
        if objects := session.attached.find(SessionLargeObjects):
            needed += (at for at, since in objects.snapshots.values() if since >= earliest)
        if not session.is_running:
            transaction.snapshot = 0  # The next statement takes another one.
        elif transaction.snapshot:
            needed.append(transaction.snapshot)
        return needed
