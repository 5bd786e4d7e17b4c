"""The session state that running statements use. It knows nothing of protocols or forwarding.

Who it acts for, its variables, its transaction block, its prepared statements and portals, and the
catalog as the next statement sees it. What happens with them is decided by functions that take a
``SessionContext``, each in the module of its job; ``nodedb.session.session`` joins them for the
front end.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.memory import STEP_BYTES
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.session.context.advisory_locks import AdvisoryLocks
from nodedb.session.context.api import Notice, ResultColumn
from nodedb.session.context.attachments import Attachments
from nodedb.session.context.batch_position import BatchPosition
from nodedb.session.context.block import TransactionBlock
from nodedb.session.context.client import WithoutConnection
from nodedb.session.context.limits.time_slice import TimeSlice
from nodedb.session.context.limits.timeouts import Timeouts
from nodedb.session.context.node_services import NodeServices
from nodedb.session.context.notifications import Channels
from nodedb.session.context.portals import Portals
from nodedb.session.context.prepared import PreparedNames, PreparedStatement
from nodedb.session.context.recent_rows import RecentRows
from nodedb.session.context.sequence_values import SequenceValues
from nodedb.session.context.session_random import SessionRandom
from nodedb.session.variables.settings import starting_settings
from nodedb.storage.files.temporary_files import SessionFiles
from sql.access.session_catalog import SessionCatalog
from sql.catalog.changes import Author
from sql.catalog.options.ceilings import DATABASE_SIZE, QUERY_MEMORY, STATEMENT_TIME
from sql.catalog.snapshot import CatalogSnapshot
from sql.errors import (
    ActiveSqlTransaction,
    AdminShutdown,
    NoActiveSqlTransaction,
    QueryCanceled,
    ReadOnlySqlTransaction,
)
from sql.executor.constraints.foreign_keys import DEFERRED
from sql.functions.context import ExecutionContext, MemoryBudget
from sql.planner.emptiness import executed_typmods

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.tracing import TraceSpan
    from nodedb.session.context.client import ClientIdentity
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.limits.ceilings import Ceiling
    from nodedb.session.context.prepared import NestedUtility
    from nodedb.session.context.session_list import FrontEnd, RemoteFrontEnd
    from nodedb.session.context.statistics.database_statistics import DatabaseStatistics
    from nodedb.session.peers.message import GatewayFacts
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.leadership import Leadership
    from sql.catalog.descriptor import Table
    from sql.errors import SqlError
    from sql.functions.context import SessionServices
    from sql.functions.draws import DrawTape
    from sql.planner import PhysicalPlan
    from sql.types.base import Datum

_NO_CATALOG: Final = CatalogSnapshot()


class SessionContext:
    """One session's state."""

    __slots__ = (
        "_catalog",
        "_catalog_key",
        "_new_temporary_file",
        "advisory_locks",
        "attached",
        "batch",
        "block",
        "ceilings",
        "channels",
        "checkpoint",
        "client",
        "database_id",
        "draws",
        "executed",
        "gateway",
        "has_on_commit_tables",
        "interrupts",
        "is_closed",
        "is_running",
        "leadership",
        "nested",
        "node",
        "notices",
        "on_hold",
        "on_request_end",
        "outer_user_id",
        "point_context",
        "portals",
        "prepared",
        "process_id",
        "query_start",
        "query_text",
        "random",
        "reads_newest",
        "recent_rows",
        "remote_front_end",
        "restriction",
        "row_count",
        "seen_timestamp",
        "sequence_values",
        "services",
        "session_user_id",
        "settings",
        "state_change",
        "tables_in_work",
        "time_slice",
        "timeouts",
        "trace",
        "uncounted_bytes",
        "user_id",
        "work_start",
    )

    def __init__(
        self,
        node: NodeContext,
        client: ClientIdentity,
        defaults: dict[str, str],
        *,
        make_services: Callable[[SessionContext], SessionServices],
        statistics: DatabaseStatistics,
        leadership: Leadership,
        remote_front_end: RemoteFrontEnd | None = None,
        interrupts: Interrupts | None = None,
    ) -> None:
        """Begin with what the client has proved, and with the variables in ``defaults``."""
        # Whose session it is, and where it runs.
        self.node = node
        self.client = client
        self.process_id = client.process_id
        self.database_id = client.database_id
        self.leadership = leadership
        """Tells whether this process may run the session's statements on rows just now."""
        self.remote_front_end = remote_front_end
        """In a forwarded session, the way to its client; otherwise None."""
        self.gateway: GatewayFacts | None = None
        """In a session that is forwarded to a home's leader, what it knows of the client's node."""
        self.is_closed = False

        # Roles and variables.
        self.session_user_id = client.user_id
        """The ``session_user``, which SET SESSION AUTHORIZATION changes."""
        self.user_id = client.user_id
        """The ``current_user``, whose privileges are checked."""
        self.outer_user_id = 0
        """The ``current_user`` outside of ``roles.acting_as``, while that lasts; otherwise 0."""
        self.restriction = ""
        """Not empty while it acts as another role and may not SET ROLE (``roles.acting_as``).

        The text says in errors what forbids it, for example a security-definer function.
        """
        self.settings = settings = starting_settings(defaults, is_superuser=self._is_superuser)

        # Stopping a statement, and letting others run.
        self.interrupts = interrupts or Interrupts()
        """Delivers a cancellation to the statement at its next wait or checkpoint."""
        self.interrupts.is_accounted = True
        self.timeouts = Timeouts(node.timers, self.interrupts, self.end, self._is_queued)
        self.time_slice = TimeSlice(
            node.transactions.scheduler,
            self.interrupts,
            node.transactions.memory,
            client.database_id,
        )
        self.checkpoint = self.time_slice.checkpoint
        """Long work awaits this now and then, to be cancelled or to let other sessions run."""

        # What it keeps between statements; see ``nodedb.session.state_parts``.
        self.portals = Portals()
        self.block = TransactionBlock(
            node.transactions,
            node.metadata,
            node.allocate_id,
            settings,
            client.process_id,
            self.interrupts,
            portals=self.portals,
            author=self._author,
            statistics=statistics,
            timeouts=self.timeouts,
        )
        is_shared = remote_front_end is not None or node.forwarding is not None
        self.prepared: dict[str, PreparedStatement] = PreparedNames() if is_shared else {}
        """The prepared statements by name; the unnamed one has the name ""."""
        self.advisory_locks = AdvisoryLocks(
            node.transactions, client.database_id, client.process_id
        )
        self.channels = Channels()
        self.sequence_values = SequenceValues()
        self.random = SessionRandom(client.secret_key, lambda: settings.format.postgres)
        self.has_on_commit_tables = False
        """Whether it has made a temporary table with ON COMMIT, which each commit must look at."""
        self.attached = Attachments()
        """The state of the other features that it has used."""
        self.on_hold: Callable[[int], None] | None = None
        """Called with the process's epoch when the session takes an advisory lock or listens.

        Both are lost with that epoch, so the front end then checks its lease before each answer.
        """
        self.seen_timestamp = 0
        """The newest timestamp that forwarding has shown the client. No later read is older."""

        # Limits.
        self.ceilings: dict[str, Ceiling] = {}
        """The limits that bind the session user in this database, by their variables' names."""
        self.uncounted_bytes = -STEP_BYTES
        """Grows with each cursor, statement or savepoint; above 0 ``holdings`` counts them all."""
        files = node.transactions.spill.files
        self._new_temporary_file = (
            None if files is None else SessionFiles(files, settings, statistics).open
        )
        """Opens a file for what exceeds a query's memory; None if the node has no disk."""

        # Kept for the next statement.
        self._catalog: SessionCatalog | None = None
        """What ``catalog`` has returned last."""
        self._catalog_key: object = None
        """The catalog's version, the role and the search path for which that was made."""
        self.point_context: ExecutionContext | None = None
        """The execution context that statements on one row reuse, until ``catalog`` changes."""
        self.recent_rows = RecentRows(node, client.process_id)

        # The running request, or the last one; see ``nodedb.session.request``.
        self.is_running = False
        self.query_text = ""
        self.draws: DrawTape | None = None
        """Only a forwarded session has one."""
        self.query_start = client.connected_at
        """When the request began, as a SQL timestamp: the value of statement_timestamp()."""
        self.state_change = client.connected_at
        """The column of that name in pg_stat_activity."""
        self.notices: list[Notice] = []
        """The notices and warnings that the client has not been sent yet."""
        self.on_request_end: list[Callable[[], None]] = []
        """Each is called once, when the request is over in whatever way."""
        self.trace: TraceSpan | None = None
        """The request's span, if it is traced."""

        # The running statement.
        self.batch = BatchPosition()
        self.work_start = 0.0
        """When the statement began, on the monotonic clock."""
        self.row_count = 0
        """The rows that it has returned or affected so far, for pg_stat_statements."""
        self.executed: tuple[PreparedStatement, PhysicalPlan, ExecutionContext | None] | None = None
        """The client's statement with the plan that it runs by, for ``statement_plans``."""
        self.nested: NestedUtility | None = None
        """Set while a stored program runs DDL or a utility statement."""
        self.tables_in_work: tuple[Table, ...] = ()
        """The tables whose rows DDL is going through. Its functions may not write to them."""
        self.reads_newest = False
        """Whether reads ignore the transaction's snapshot, as those of DDL and ANALYZE must."""

        self.services = make_services(self)
        """The session as SQL functions see it, such as nextval and pg_sleep."""
        settings.format.clock = self._transaction_start
        self.follow_ceilings()

    def follow_ceilings(self) -> None:
        """Take over the ceilings of the session user in this database."""
        ceilings = self.node.ceilings.lowest(self.session_user_id, self.database_id)
        if ceilings != self.ceilings:
            self.ceilings = ceilings
            self.settings.set_ceilings({name: each.value for name, each in ceilings.items()})
            self.timeouts.set_ceiling(ceilings.get(STATEMENT_TIME))
            self.time_slice.memory_ceiling = ceilings.get(QUERY_MEMORY)
            accounts = self.node.ceilings.size_accounts
            self.block.charge_to(accounts[self.database_id] if DATABASE_SIZE in ceilings else None)

    @property
    def is_stale_read(self) -> bool:
        """Tell whether the transaction reads in the past, for which this replica is good enough."""
        return self.block.read_timestamp > 0

    @property
    def forwarding(self) -> Forwarding | None:
        """The way to the node that serves the rows, None if this one always does."""
        return None if self.remote_front_end is not None else self.node.forwarding

    @property
    def is_in_block(self) -> bool:
        """Tell whether the transaction goes on after the statement: in a block or a program."""
        return self.block.state == "open" or self.batch.in_implicit_block or self.nested is not None

    def require_no_block(self, command: str, *, in_multi_statement: bool) -> None:
        """Have the statement be a transaction of its own. Raises ActiveSqlTransaction (25001)."""
        if self.block.state == "open" or in_multi_statement or self.batch.is_pipelined:
            raise ActiveSqlTransaction(f"{command} cannot run inside a transaction block")
        self.batch.commits_at_once = True

    @property
    def needs_lease(self) -> bool:
        """Tell whether its client relies on advisory locks or channels, which a lease protects."""
        return bool(self.channels) or self.advisory_locks.are_held_anywhere

    def note_hold(self, epoch: int | None = None) -> None:
        """Note that it has come to need the lease of an epoch, by default the present one."""
        if self.on_hold is not None:
            self.on_hold(self.node.transactions.epoch if epoch is None else epoch)

    def _is_superuser(self) -> bool:
        """Tell whether the current role may set everything."""
        role = self.node.metadata.catalog.role_by_id(self.user_id)
        return role is not None and role.superuser

    # The client

    @property
    def front_end(self) -> FrontEnd | None:
        """The way to the client."""
        return self.remote_front_end or self.node.sessions.front_end

    def notice(
        self, severity: str, sqlstate: str, message: str, detail: str = "", hint: str = ""
    ) -> None:
        """Queue a notice unless client_min_messages hides it."""
        if self.shows(severity):
            self.notices.append(Notice(severity, sqlstate, message, detail, hint))

    def shows(self, severity: str) -> bool:
        """Tell whether the client wants notices of a severity."""
        return _NOTICE_RANK[severity] >= _NOTICE_RANK[self.settings.client_min_messages.upper()]

    def forget_program_notices(self) -> None:
        """Drop what programs have said in a statement that is run again."""
        self.notices[:] = [notice for notice in self.notices if notice.report is None]

    def finish_request(self) -> None:
        """Call what waits for the end of the request."""
        # What a callback adds is for the next request.
        for at in reversed(range(len(self.on_request_end))):
            self.on_request_end.pop(at)()

    def notify_front_end(self) -> None:
        """Something is pending for the client, which may be idle."""
        front_end = self.front_end
        if front_end is not None and not self.is_running:
            front_end.deliver_asynchronous(self.process_id)

    def cancel(self, message: str = "canceling statement due to user request") -> None:
        """Cancel the running statement, if any."""
        if self.time_slice.leave_queue is not None:
            self.time_slice.leave_queue()
            # If a coroutine calls this, the request begins only when that waits. Get in behind it.
            begun: Waiter[None] = Waiter()
            begun.on_done(partial(self.cancel, message))
            begun.set_result(None)
        elif self.is_running:
            self.interrupts.interrupt(QueryCanceled(message))

    def watch_idleness(self) -> None:
        """Arm the time limit on the client's silence. A transaction block has its own."""
        settings = self.settings
        if self.block.state != "idle":
            if settings.idle_in_transaction_timeout_ms:
                self.timeouts.start_idle(
                    settings.idle_in_transaction_timeout_ms, in_transaction=True
                )
        elif settings.idle_session_timeout_ms and self.remote_front_end is None:
            self.timeouts.start_idle(settings.idle_session_timeout_ms, in_transaction=False)

    def _is_queued(self) -> bool:
        return self.time_slice.leave_queue is not None

    def work_in_background(self) -> None:
        """Have the rest of the request yield to clients."""
        job, scheduler = self.time_slice.job, self.time_slice.scheduler
        own, job.account = scheduler.account(self.database_id), scheduler.background
        self.on_request_end.append(lambda: setattr(job, "account", own))

    def terminate(self) -> None:
        """End the session on another session's command."""
        self.end(AdminShutdown("terminating connection due to administrator command"))

    def end(self, reason: SqlError) -> None:
        """End the session: its statement fails and the front end closes the connection."""
        front_end = self.front_end
        if (unconnected := self.attached.find(WithoutConnection)) is not None:
            unconnected.stop(reason)
        elif front_end is not None:
            front_end.terminate(self.process_id, reason)

    # Time

    def now(self) -> int:
        """Return the wall clock as a SQL timestamp."""
        return sql_timestamp(self.node.clock.wall_us())

    def _transaction_start(self) -> int:
        """Return what the text ``now`` means. Raises 25P01 before the request has its time.

        The quick paths, which read parameters before, then leave the statement to the ordinary one.
        """
        if not (self.block.started_at or self.is_running):
            raise NoActiveSqlTransaction("there is no transaction in progress")
        return self.block.started_at or self.query_start

    # The catalog

    def catalog(self) -> SessionCatalog:
        """Return the catalog as the next statement sees it."""
        overlay = self.block.overlay
        snapshot = (
            self.block.ensure_overlay().snapshot
            if overlay is not None and overlay.is_changed
            else self.node.metadata.catalog
        )
        key = (
            id(snapshot),
            snapshot.schema_version,
            self.user_id,
            self.database_id,
            self.settings.search_path_version,
        )
        if (
            self._catalog is None
            or key != self._catalog_key
            or self._catalog.all_databases is not snapshot
        ):
            self._catalog = SessionCatalog(
                snapshot,
                database_id=self.database_id,
                user_id=self.user_id,
                search_path=self.settings.search_path,
                session_id=self.process_id,
                session_user_id=self.session_user_id,
                virtual_tables=self.node.virtual_tables,
                is_replica=self.settings.is_replica,
                applies_policies=self.settings.applies_policies,
                restricted_kinds=self.settings.restricted_kinds,
                reads_weakly=self.settings.format.reads_weakly,
                postgres=self.settings.format.postgres,
            )
            self._catalog_key = key
            self.point_context = None
        return self._catalog

    def forget_point_context(self) -> None:
        """Keep fast paths from using the catalog of another search path."""
        self.point_context = None

    def forget_catalog(self) -> None:
        """Drop what is kept of it: nothing more is run."""
        self.point_context = None
        self._catalog = self._catalog_key = None
        self.block.first_catalog = _NO_CATALOG

    # What statements ask for

    def check_writable(self, what: str) -> None:
        """Refuse writes in a read-only transaction (25006)."""
        if self.settings.is_read_only or self.settings.as_of:
            raise ReadOnlySqlTransaction(f"cannot execute {what} in a read-only transaction")

    def check_leader(self, what: str) -> None:
        """Refuse what only the leader can do in a transaction that reads from a replica (25006)."""
        if self.is_stale_read and not self.leadership.may_serve:
            raise ReadOnlySqlTransaction(
                f"cannot execute {what} in a transaction that reads from a replica"
            )

    def check_memory(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        """Raise OutOfMemory (53200) unless one value may take so much while it is computed."""
        if not by_ceiling:
            memory = self.node.transactions.memory
            MemoryBudget(self.settings.query_memory_bytes, memory).check(byte_count)
        elif (ceiling := self.ceilings.get(QUERY_MEMORY)) and byte_count > ceiling.value * 1024:
            raise ceiling.out_of_memory(f"One computation needs about {byte_count} bytes.")

    def make_context(self, parameters: tuple[Datum, ...], store: Any) -> ExecutionContext:
        """Return an execution context over a store."""
        context = ExecutionContext(
            parameters=parameters,
            catalog=self.catalog(),
            format_context=self.settings.format,
            session=self.services,
            store=store,
            memory=MemoryBudget(
                self.settings.query_memory_bytes,
                self.node.transactions.memory,
                self._new_temporary_file,
                self.node.transactions.disposal.free,
            ),
            clock=self.now,
            statement_timestamp=self.query_start,
            transaction_timestamp=self.block.started_at or self.query_start,
            rng=self.random,
            checkpoint=self.checkpoint,
        )
        context.cache[DEFERRED] = self.block.deferred
        context.draws = self.draws
        return context

    def result_columns(self, plan: PreparedPlan) -> tuple[ResultColumn, ...] | None:
        """Return a plan's columns.

        The same object each time, so the front end can keep its encoder.
        """
        if plan.columns is None and (plan.bound.kind == "select" or plan.bound.has_returning):
            typmods = executed_typmods(plan.bound, lambda: self.make_context((), None))
            plan.columns = tuple(
                ResultColumn(c.name, c.type, typmod, c.table_oid, c.column_number)
                for c, typmod in zip(plan.bound.columns, typmods, strict=True)
            )
        return plan.columns

    def deallocate_all(self) -> None:
        """Forget the prepared statements that have names."""
        for name in list(filter(None, self.prepared)):
            del self.prepared[name]

    # Effects that keep a statement from running again (PROTOCOL rule 26)

    def note_effect(self) -> None:
        """Note a change of the session's own state that no rollback undoes, such as PREPARE."""
        self.block.lasting_count += 1

    async def before_outside_effect(self) -> None:
        """Prepare for an effect that outlasts a rollback and this process, such as setval."""
        if self.remote_front_end is not None:
            await self.remote_front_end.announce_effect()
        self.note_effect()

    # Transactions; see ``nodedb.session.statements.transaction_control.committing`` too.

    def end_command(self) -> None:
        """Let what follows in the same statement see what was written so far."""
        transaction = self.block.ensure_transaction(self.query_start)
        self.node.transactions.end_statement(transaction)

    def rollback(self) -> None:
        """Roll the running transaction back."""
        if self.portals:
            self.portals.end_transaction(committed=False)
        self.block.rollback()

    def trace_transaction(self) -> None:
        """Have what the transaction asks data groups for be parts of the running request."""
        transaction = self.block.transaction
        if transaction is not None and transaction.participants is not None:
            transaction.participants.trace = self.trace

    def _author(self) -> Author:
        """Return who commits, for the audit of catalog changes: the role that logged in."""
        client = self.client
        role = self.node.metadata.catalog.role_by_id(client.user_id)
        name = role.name if role is not None else str(client.user_id)
        return Author(name, client.process_id, client.address, self.now())


NodeContext = NodeServices[SessionContext]
"""What runs statements knows of its node."""

_NOTICE_RANK: Final = {
    "DEBUG5": 0,
    "DEBUG4": 0,
    "DEBUG3": 0,
    "DEBUG2": 0,
    "DEBUG1": 0,
    "DEBUG": 0,
    "LOG": 1,
    "NOTICE": 2,
    "INFO": 9,
    "WARNING": 3,
    "ERROR": 4,
}
