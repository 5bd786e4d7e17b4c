"""The environment in which DDL runs: the transaction's catalog overlay, locks and rows.

Schema changes that touch rows read them through the statement's store and write through the
transaction's buffer, so they commit or vanish with the catalog change. Implements
``sql.ddl.environment.DdlEnvironment``.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.kv.keys import index_prefix, storage_prefix, vshard_of_key
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ACCESS_SHARE, SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, claims, object_resource
from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.assignment import check_stored
from nodedb.session.context.attachments import Callbacks
from nodedb.session.context.cluster_version import has_version, require_version
from nodedb.session.context.roles import maintaining
from nodedb.session.execution import admission, constraints, planned, preparing
from nodedb.session.execution.large_objects import newest_rows
from nodedb.session.statements.admin.localities import check_locality
from nodedb.session.statements.ddl import (
    database_sessions,
    materialized,
    referenced_rows,
    room,
    schema_rows,
    templates,
)
from nodedb.session.statements.ddl.extension_scripts import run_script
from nodedb.session.statements.ddl.foreign_tables import foreign_schema, truncate_foreign
from nodedb.session.statements.ddl.homes import gives_schemas_homes, home_for
from nodedb.session.statements.ddl.lock_modes import LOCK_MODES
from nodedb.session.statements.ddl.own_snapshot import keep_own_snapshot
from nodedb.session.statements.ddl.owners_work import as_owner_if_asked
from nodedb.session.statements.ddl.truncate_triggers import fire_truncate
from nodedb.session.variables.newer_variables import SET_BY_NEWER_DUMPS
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import join_values, split_identifiers
from nodedb.storage.long_values import chunks_prefix
from nodedb.txn import run_records
from nodedb.txn.locking.table_locks import Taken, is_weak
from nodedb.txn.sequences.sequences import sequence_key
from sql.catalog.descriptor import FIRST_USER_ID, Schema, Sequence
from sql.catalog.large_objects import find_store
from sql.catalog.temporary import is_temporary_of
from sql.ddl.alter_table.relabel import is_always_utc
from sql.ddl.upgrades.newer import SQL_18_VERSION, STREAMS_VERSION
from sql.errors import InsufficientPrivilege, ObjectInUse
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.access.session_catalog import SessionCatalog
    from sql.ast.ddl import Truncate
    from sql.ast.foreign import ImportForeignSchema
    from sql.ast.indexes import OptionValue
    from sql.ast.node import ObjectDdl
    from sql.ast.query import Expression, Query
    from sql.binder.bound import BoundExpr, OutputColumn
    from sql.catalog.changes import CatalogOverlay, OverlayMark
    from sql.catalog.descriptor import Check, Column, Database, ForeignKey, Index, Table
    from sql.catalog.foreign import ForeignServer
    from sql.catalog.subscriptions import Subscription
    from sql.ddl.address import DroppedObject
    from sql.ddl.environment import DdlEnvironment, ExtensionScript, PendingBuild
    from sql.executor.large_objects import ObjectRows
    from sql.functions.context import ExecutionContext
    from sql.functions.replication_services import OriginServices, PublisherConnection
    from sql.types.base import Datum, Row
    from sql.types.io import FormatContext
    from sql.versions import PostgresVersion


class LookAgain(Exception):
    """The statement has waited for a lock: it must be planned again, from its names on."""


class OutdatedByPause(LookAgain):
    """The catalog has changed while the statement let others run, which is no conflict."""


def _table_claims(table_id: int, mode: int) -> list[Claim]:
    if mode < SHARE_UPDATE_EXCLUSIVE:
        return [Claim(table_id, mode)]
    return [Claim(table_id, mode), Claim(object_resource(table_id), SHARE_UPDATE_EXCLUSIVE)]


class SessionDdlEnvironment:
    """One DDL statement's services."""

    def __init__(self, session: SessionContext, *, in_block: bool) -> None:
        self._session = session
        self._in_block = in_block
        self._first_schema = ""
        self._script: tuple[int, tuple[str, ...]] | None = None
        self._seen = session.node.metadata.catalog
        """The catalog when the attempt began."""
        self._claimed: set[Claim] = set()
        self._taken: set[Claim] = set()
        self._early: dict[Claim, Taken] = {}
        """The locks that the attempt holds before it has come to them (PROTOCOL rule 171)."""
        self._kept_storage_id = 0
        self._has_given_back = False
        """Then none is taken early again: each release could outdate the next attempt."""
        self.pending_build: PendingBuild | None = None
        self.is_quiet = False
        """The client has not asked for this DDL, and gets no notices of it."""
        self.has_run_script = False
        """Then its changes are those of other statements, which have seen to what follows."""
        self.sequel: ObjectDdl | None = None
        self.later_steps: list[Callable[[DdlEnvironment], Awaitable[str]]] = []
        self.last_step: Callable[[], Awaitable[None]] | None = None
        self.dropped: list[DroppedObject] = []
        self.dropped_large_objects: list[int] = []
        self.before_rewrite: Callable[[Table, Table, Collection[int]], None] | None = None
        """Told of a table as it was and will be, and of the positions that are converted."""

    @property
    def catalog(self) -> SessionCatalog:
        """The session's view over the overlay's present snapshot."""
        catalog = self._session.catalog()
        if self._script is not None:
            catalog = catalog.as_role(*self._script)
        return catalog.searching_first(self._first_schema) if self._first_schema else catalog

    @contextmanager
    def search_first(self, schema: str) -> Iterator[None]:
        """Look names up in a schema before the search path, while the context lasts."""
        before, self._first_schema = self._first_schema, schema
        try:
            yield
        finally:
            self._first_schema = before

    @contextmanager
    def running_script(self, role_id: int, path: tuple[str, ...]) -> Iterator[None]:
        """Act as a role, with a search path, and check no routine's body meanwhile."""
        before, self._script = self._script, (role_id, path)
        try:
            yield
        finally:
            self._script = before

    @property
    def overlay(self) -> CatalogOverlay:
        """The transaction's catalog changes, over the newest catalog."""
        return self._session.block.ensure_overlay()

    @property
    def in_transaction_block(self) -> bool:
        """Tell whether a block surrounds the statement."""
        return self._in_block

    def commit_at_once(self) -> None:
        """Tell the session, which commits before a pipeline's next statement."""
        self._session.commits_at_once = True

    @property
    def may_commit(self) -> bool:
        """Tell whether the statement is the only one of its transaction, and commits it."""
        return not self._in_block and self._session.ends_batch

    @property
    def default_table_method(self) -> str:
        """The access method of a new table that names none."""
        return self._session.settings.get("default_table_access_method")

    @property
    def default_distribution(self) -> str:
        """The distribution of a new table that names none."""
        return self._session.settings.get("nodedb.distribution")

    @property
    def gives_schemas_homes(self) -> bool:
        """Tell whether a new schema gets a home of its own."""
        return gives_schemas_homes(self._session, self.overlay.snapshot)

    async def home_for(self, schema_id: int, *, is_required: bool) -> int:
        """Return the home of a schema's new tables; 0 if there can be none."""
        planned = self.overlay.snapshot
        schema = planned.get(schema_id)
        assert isinstance(schema, Schema), schema_id
        return await home_for(self._session, planned, schema, is_required=is_required)

    @property
    def has_several_groups(self) -> bool:
        """Tell whether there is more than one data group."""
        return self._session.node.metadata.cluster.has_several_groups

    @property
    def home_table_bytes_max(self) -> int:
        """The size above which a table has outgrown its home; 0 if none ever does."""
        return room.home_table_bytes_max(self._session.node)

    async def stored_bytes(self, table: Table) -> int:
        """Return the bytes of a table's committed rows, long values and indexes."""
        return await room.table_bytes(self._session, table)

    async def require_room(self, table: Table, home: int) -> None:
        """Raise DiskFull (53100) unless a copy of a table fits into a home, or with 0 hashed."""
        await room.require_room(self._session, table, home, "change the distribution of")

    def keep_snapshot(self, table: Table) -> None:
        """Have the rewrite of a storage show this transaction no commits after its snapshot."""
        self._kept_storage_id = table.storage_id

    def note_succession(self, table: Table) -> None:
        """Delete a key that never exists, so that the commit has rows and their timestamp.

        With one log, a snapshot is the last commit of rows, which must not be older.
        """
        transaction, key = self._session.block.transaction, chunks_prefix(table.storage_id)
        assert transaction is not None
        transaction.put(key, b"", vshard_of_key(key, table.home))

    @property
    def is_utc(self) -> bool:
        """Tell whether the session's time zone is UTC."""
        return is_always_utc(self._session.settings.get("timezone"))

    @property
    def formats(self) -> FormatContext:
        """What the session reads and writes values' texts by."""
        return self._session.settings.format

    def has_version(self, version: int) -> bool:
        """Tell whether all nodes can read what came with a cluster version."""
        return has_version(self._session.node, version)

    def require_version(self, version: int, feature: str) -> None:
        """Raise 55000 for a feature unless all nodes can read what came with a cluster version."""
        require_version(self._session.node, version, feature)

    async def run_extension_script(self, script: ExtensionScript, start: OverlayMark) -> None:
        """Lock what has changed since a mark, waiting as ``lock_table``; then run a script."""
        overlay = self.overlay
        await self.lock_all(claims(overlay.changed_since(start), overlay.replaced_since(start)))
        self.has_run_script = True
        run_script(self._session, script)

    def continue_with(self, statement: ObjectDdl) -> None:
        """Have the statement's changes committed, and another one run in a new transaction."""
        self.sequel = statement

    def commit_then(self, step: Callable[[DdlEnvironment], Awaitable[str]]) -> None:
        """Add a step that runs in a new transaction, once all before it is committed."""
        self.later_steps.append(step)

    def finish_with(self, step: Callable[[], Awaitable[None]]) -> None:
        """Have a step that cannot be undone run once, when the statement holds all its locks."""
        self.last_step = step

    def build_later(self, pending: PendingBuild) -> None:
        """Have an index built online once the statement's changes are committed."""
        self.pending_build = pending

    @property
    def session_user_id(self) -> int:
        """The role that logged in."""
        return self._session.session_user_id

    @property
    def session_id(self) -> int:
        """The session's process id."""
        return self._session.process_id

    def notice(
        self, severity: str, sqlstate: str, message: str, detail: str = "", hint: str = ""
    ) -> None:
        """Queue a NoticeResponse."""
        if not self.is_quiet:
            self._session.notice(severity, sqlstate, message, detail, hint)

    def now(self) -> int:
        """Return the wall clock as a SQL timestamp."""
        return self._session.now()

    def check_block(self, body: str) -> None:
        """Check the syntax of a block of PL/pgSQL."""
        self._session.services.programs.validate_block(body)

    def delete_run(self, schedule_id: int, run_id: int) -> None:
        """Take a run out of a schedule's history when the transaction commits."""
        assert self._session.block.transaction is not None
        run_records.delete_run(self._session.block.transaction, schedule_id, run_id)

    @property
    def configured_postgres(self) -> PostgresVersion:
        """The version that the administrator has given the node."""
        return self._session.node.configured_postgres

    @property
    def self_grant_options(self) -> frozenset[str]:
        """The words of ``createrole_self_grant``."""
        return frozenset(
            split_identifiers(self._session.settings.get("createrole_self_grant").lower())
        )

    def make_scram_secret(self, password: str) -> str:
        """Return the stored form of a password."""
        session = self._session
        iterations = int(session.settings.get("scram_iterations"))
        return session.node.make_scram_secret(password, iterations=iterations, pause=self._pause)

    def _pause(self) -> None:
        if (fiber := own_fiber()) is not None:
            fiber.wait(self._session.time_slice.pause())

    def check_locality(self, database: Database, name: str) -> None:
        """Raise 22023 or 55000 unless the cluster can meet a database's new setting ``name``."""
        check_locality(self._session.node, database, name)

    def stored_setting(self, name: str, values: tuple[OptionValue, ...] | None) -> tuple[str, str]:
        """Check ALTER ROLE or DATABASE ...

        SET; return the variable's proper name and the text to keep.
        """
        text = self._session.settings.show(name) if values is None else join_values(name, values)
        check_stored(self._session, name, text)
        variable = BY_NAME.get(name.lower())
        return (name if variable is None else variable.name), text

    def is_written_for_18(self) -> bool:
        """Tell whether the session speaks 18, or loads a dump that PostgreSQL 15 would refuse."""
        if Change.CATALOG_SHAPES in self.catalog.postgres.changes:
            return True
        is_newer_dump = all(map(self._session.settings.is_chosen, SET_BY_NEWER_DUMPS))
        return is_newer_dump and self.has_version(SQL_18_VERSION)

    def tenant_setting(self, name: str, values: tuple[OptionValue, ...]) -> tuple[str, str]:
        """Do as ``stored_setting`` for a share or a ceiling, which no session can set."""
        if not self.catalog.is_superuser:
            raise InsufficientPrivilege(f'permission denied to set parameter "{name}"')
        text = join_values(name, values)
        self._session.settings.checked(name, text)
        require_version(self._session.node, STREAMS_VERSION, name)
        return name, text

    def may_store_setting(self, name: str) -> bool:
        """Tell whether the role may store a variable's value, and take a stored one away."""
        return self._session.settings.may_store(name)

    def validate_routine(self, routine_id: int) -> None:
        """Have its language check a routine that was just put."""
        if self._script is None:
            self._session.services.programs.validate(routine_id)

    async def sessions_staying(self, database_id: int) -> int:
        """Return the number of other sessions in a database, which get some time to leave."""
        return await database_sessions.sessions_staying(self._session, database_id)

    async def end_sessions(self, database_id: int) -> None:
        """End the sessions in another database."""
        await database_sessions.end_sessions(self._session, database_id)

    async def copy_database(self, template: Database, made: Database) -> None:
        """Put a new database with all that is in its template."""
        await templates.copy_database(self._session, self, self.lock, template, made)

    async def lock_table(self, table_id: int, mode: str) -> None:
        """Lock a relation until the transaction ends; ``LookAgain`` as below.

        Its descriptor too, against who changes that without the relation's lock (GRANT), unless the
        mode is one of readers and writers of rows.
        """
        await self.lock_all(_table_claims(table_id, LOCK_MODES[mode]))

    async def announce_drop(self, relation_ids: Iterable[int], dropped_ids: Iterable[int]) -> None:
        """Take early what a drop is going to lock: relations, and the descriptors that go."""
        wanted = [claim for each in relation_ids for claim in _table_claims(each, ACCESS_EXCLUSIVE)]
        wanted += [Claim(object_resource(each), ACCESS_EXCLUSIVE) for each in dropped_ids]
        await self.lock_early(wanted)

    async def exclude_writers_if_empty(self, table: Table) -> bool:
        """Lock a table in SHARE mode if it has neither rows nor writers; tell whether it has."""
        if await self.any_row(table, lambda _row, _context: True):
            return False
        transaction, claim = self._session.block.transaction, Claim(table.id, SHARE)
        assert transaction is not None
        table_locks = self._session.node.transactions.table_locks
        if await table_locks.take(transaction, *claim, waits=False) is Taken.NOT:
            return False
        self._taken.add(claim)
        self._claimed.add(claim)
        return True

    async def lock_object(self, descriptor_id: int, *, to_drop: bool = False) -> None:
        """Lock a descriptor until the transaction ends; ``LookAgain`` as below."""
        mode = ACCESS_EXCLUSIVE if to_drop else SHARE_UPDATE_EXCLUSIVE
        await self.lock(Claim(object_resource(descriptor_id), mode))

    async def keep_role(self, role_id: int) -> None:
        """Keep a role that rows are going to name from being dropped; ``LookAgain`` as below."""
        if role_id >= FIRST_USER_ID:
            await self.lock(Claim(object_resource(role_id), ACCESS_SHARE))

    async def large_objects(self, database_id: int) -> ObjectRows | None:
        """Return a database's large objects as they are now; None if it never had any."""
        tables = find_store(self.overlay.snapshot, database_id)
        if tables is None:
            return None
        self._session.end_command()
        return await newest_rows(self._session, tables)

    async def lock_all(self, wanted: list[Claim]) -> None:
        """Do as ``lock`` for each in turn. Those that are free cost one request together."""
        await self.lock_early(wanted)
        for claim in wanted:
            await self.lock(claim)

    async def lock_early(self, wanted: list[Claim]) -> None:
        """Take the global locks that ``lock`` is about to be asked for, as far as they are free."""
        transaction, manager = self._session.block.transaction, self._session.node.transactions
        if manager.table_locks.global_client is None or self._has_given_back:
            return
        assert transaction is not None
        missing = [
            claim
            for claim in dict.fromkeys(wanted)
            if not (manager.locks.holds(transaction, *claim) or self._is_local(claim))
        ]
        if len(missing) > 1:
            seen_index = self._seen.schema_version
            taken = await manager.table_locks.take_free(transaction, missing, seen_index)
            self._early.update(zip(missing, taken, strict=False))

    async def lock(self, claim: Claim) -> None:
        """Take a lock until the transaction ends.

        Raises ``LookAgain`` when it had to wait for it: who held it may have changed what the
        statement has looked up. The lock is held then.

        What this transaction has created is locked in this process only (PROTOCOL rule 53).
        """
        transaction, manager = self._session.block.transaction, self._session.node.transactions
        assert transaction is not None
        locks = manager.locks
        self._claimed.add(claim)
        if claim in self._early:
            taken = self._early.pop(claim)
        elif locks.holds(transaction, *claim):
            return
        elif self._is_local(claim) and locks.try_acquire(transaction, *claim):
            taken = Taken.FREE
        else:
            self._release_early()
            seen_index, is_private = self._seen.schema_version, self._is_private(claim)
            taken = await manager.table_locks.take(
                transaction, *claim, seen_index=seen_index, is_private=is_private
            )
        self._taken.add(claim)
        if taken is Taken.AFTER_OTHERS or self._has_changed(claim):
            self._release_early()
            raise LookAgain

    def _is_local(self, claim: Claim) -> bool:
        """Tell whether this process grants a lock by itself even in a cluster."""
        overlay = self._session.block.overlay
        is_own = overlay is not None and overlay.has_created(claim.object_id)
        return is_own or is_weak(*claim) or self._is_private(claim)

    def _is_private(self, claim: Claim) -> bool:
        return isinstance(claim.resource, int) and is_temporary_of(
            self._seen.get(claim.resource), self._session.process_id
        )

    def _release_early(self) -> None:
        transaction = self._session.block.transaction
        while self._early and transaction is not None:
            claim, _ = self._early.popitem()
            self._has_given_back = True
            self._session.node.transactions.table_locks.release(transaction, *claim)

    def _has_changed(self, claim: Claim) -> bool:
        """Tell whether a relation was changed while the attempt waited for a global lock.

        Or got a dependent, under a weak lock of which the global lock manager knows nothing.
        """
        node, resource = self._session.node, claim.resource
        if not isinstance(resource, int):
            return False
        return node.metadata.catalog.get(resource) is not self._seen.get(resource) or (
            claim.mode == ACCESS_EXCLUSIVE
            and node.metadata.is_needed_since(resource, self._seen.schema_version)
        )

    def begin_attempt(self) -> None:
        """Forget what the last attempt has asked for; what it has locked stays locked."""
        self.pending_build = self.sequel = self.last_step = None
        self._seen = self._session.node.metadata.catalog
        self._release_early()
        self._claimed.clear()
        self.later_steps.clear()
        self.dropped.clear()
        self.dropped_large_objects.clear()

    def end_attempt(self) -> None:
        """Take note that the statement is planned. After a fill, the table gets its storage."""

    def release_unclaimed(self) -> None:
        """Let go of what only attempts in vain have locked: the name means something else now."""
        transaction = self._session.block.transaction
        assert transaction is not None
        self._release_early()
        for claim in self._taken - self._claimed:
            self._session.node.transactions.table_locks.release(transaction, *claim)

    def require_unused(self, table: Table, command: str) -> None:
        """Refuse a command on a table while deferred checks of its rows wait (55006)."""
        admission.check_not_in_use(self._session, table, command)
        if constraints.are_waiting(self._session, table.id):
            raise ObjectInUse(
                f'cannot {command} "{table.name}" because it has pending trigger events'
            )

    async def evaluate(self, expression: BoundExpr) -> Datum:
        """Compute an expression without columns."""
        return await planned.evaluate(self._session, expression)

    async def evaluate_bound(self, expression: BoundExpr, parent: Table) -> Datum:
        """Compute a value of a partition's bound."""
        with as_owner_if_asked(self._session, parent):
            return await self.evaluate(expression)

    async def missing_value(self, column: Column) -> bytes | None:
        """Evaluate a new column's default once; None: volatile."""
        return await schema_rows.missing_value(self._session, column)

    async def rewrite_table(
        self, old: Table, new: Table, conversions: Mapping[int, Expression]
    ) -> None:
        """Write all rows of ``old`` under ``new.storage_id``."""
        if self.before_rewrite is not None:
            self.before_rewrite(old, new, conversions)
        if old.storage_id == self._kept_storage_id:
            await keep_own_snapshot(self._session, old, new)
        with admission.reading_newest(self._session), admission.working_on(self._session, old):
            await schema_rows.rewrite_table(self._session, old, new, conversions)

    async def backfill_index(
        self, table: Table, index: Index, command: str = "CREATE INDEX"
    ) -> None:
        """Make an index's entries."""
        with (
            admission.reading_newest(self._session),
            maintaining(self._session, table),
            admission.working_on(self._session, table),
        ):
            await schema_rows.backfill_index(self._session, table, index, command)

    async def validate_check(self, table: Table, check: Check) -> None:
        """Check every row against a CHECK constraint."""
        with admission.reading_newest(self._session), admission.working_on(self._session, table):
            await schema_rows.validate_check(self._session, table, check)

    async def any_row(self, table: Table, test: Callable[[Row, ExecutionContext], bool]) -> bool:
        """Tell whether a test holds for some row of a table."""
        with admission.reading_newest(self._session):
            return await schema_rows.any_row(self._session, table, test)

    async def validate_not_null(self, table: Table, column: Column) -> None:
        """Check that a column holds no NULL."""
        with admission.reading_newest(self._session):
            await schema_rows.validate_not_null(self._session, table, column)

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Check every row against a foreign key."""
        with admission.reading_newest(self._session):
            await schema_rows.validate_foreign_key(self._session, table, foreign_key)

    async def validate_unreferenced(self, table: Table, foreign_key: ForeignKey) -> None:
        """Check that no row refers to the partition that a key is for."""
        with admission.reading_newest(self._session):
            await referenced_rows.validate_unreferenced(self._session, table, foreign_key)

    async def clear_storage(self, storage_id: int) -> None:
        """Drop a storage's rows when the transaction commits."""
        self._clear(storage_prefix(storage_id))

    async def drop_index_entries(self, table: Table, index: Index) -> None:
        """Drop an index's entries when the transaction commits."""
        self._clear(index_prefix(table.storage_id, index.index_id))

    def _clear(self, prefix: bytes) -> None:
        transaction = self._session.block.transaction
        assert transaction is not None
        transaction.cleared.append(prefix)

    async def output_columns(self, query: Query) -> tuple[OutputColumn, ...]:
        """Return the columns of the statement's query, which may use a program's variables."""
        plan = preparing.defining_query(self._session, query).prepared.plan
        assert plan is not None
        return plan.bound.columns

    async def fire_truncate(self, tables: Collection[Table], timing: str) -> None:
        """Fire the "BEFORE" or "AFTER" TRUNCATE triggers of tables."""
        await fire_truncate(self._session, tables, timing)

    async def truncate_foreign(self, tables: Collection[Table], statement: Truncate) -> None:
        """Have their wrappers empty foreign tables."""
        await truncate_foreign(self._session, tables, statement)

    async def foreign_schema(
        self, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str] | None:
        """Return what a server's wrapper would create its tables by; None if it cannot tell."""
        return await foreign_schema(self._session, server, statement)

    @property
    def origins(self) -> OriginServices:
        """The replication origins of the database."""
        return self._session.services.origins

    async def connect_publisher(
        self, subscription: Subscription, user: str, *, needs_password: bool
    ) -> PublisherConnection:
        """Log in at a subscription's publisher, by default as ``user``. Raises 08006 and 2F003."""
        services = self._session.services
        return await services.connect_publisher(subscription, user, needs_password=needs_password)

    async def run_query_into(self, query: Query, table: Table) -> int:
        """Insert a query's rows into a table just created."""
        with admission.working_on(self._session, table):
            return await schema_rows.run_query_into(
                self._session, query, table, self._check_sources
            )

    async def fill_view(self, view: Table) -> int:
        """Run a materialized view's query into its empty storage."""
        with admission.working_on(self._session, view):
            return await materialized.fill(self._session, view, self._check_sources)

    def _check_sources(self, plan: PreparedPlan) -> None:
        """Raise ``LookAgain`` if a query may no longer have the columns that were made for it."""
        if not plan.is_good_in(self._session.node.metadata.catalog, self._seen):
            raise LookAgain

    async def change_view(self, view: Table) -> None:
        """Change those rows of a materialized view that its query no longer yields so."""
        with admission.working_on(self._session, view):
            await materialized.replace_changed(self._session, view)

    async def begin_sequence(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Give a new storage its running value: in memory, until the transaction commits."""
        callbacks = self._session.block.attached.ensure(Callbacks)
        sequences, storage_id = self._session.node.sequences, sequence.storage_id
        sequences.begin(sequence, value, is_called=is_called)
        callbacks.on_rollback.append(lambda: sequences.forget(storage_id))
        callbacks.before_commit.append(lambda: self._write_sequence(sequence.id, storage_id))
        callbacks.on_commit.append(lambda: sequences.publish(storage_id))

    def _write_sequence(self, sequence_id: int, storage_id: int) -> None:
        """Write a sequence's value with the transaction, if it still has that storage."""
        block = self._session.block
        assert block.transaction is not None
        overlay, sequences = block.ensure_overlay(), self._session.node.sequences
        found = overlay.get(sequence_id)
        if not isinstance(found, Sequence) or found.storage_id != storage_id:
            return
        if not (overlay.has_created(sequence_id) and sequences.leave_unwritten(found)):
            block.transaction.put(*sequences.write(storage_id))

    async def clear_sequence(self, storage_id: int) -> None:
        """Forget a running value when the transaction commits."""
        sequences = self._session.node.sequences
        self._clear(sequence_key(storage_id))
        callbacks = self._session.block.attached.ensure(Callbacks)
        callbacks.on_commit.append(lambda: sequences.forget(storage_id))

    async def sequence_state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        return await self._session.node.sequences.read(sequence)
