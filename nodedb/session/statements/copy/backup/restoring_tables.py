"""The steps of ``nodedb restore --table``. Each plans anew, against the catalog of its moment.

* ``try`` makes everything without rows, and takes it back: it tells, or refuses.
* ``begin`` does the same, then makes the staging tables. Rows follow as in any restore.
* ``check`` does the same with the rows. It builds the indexes that need the tables' programs, and
  looks whether foreign keys hold. That takes time, and no lock that anybody would wait for.
* ``finish`` makes everything in one catalog change. Foreign keys need their live tables' writers to
  pause, so they are added NOT VALID, which takes no time, and validated after the commit.

Source: nodedb's own; docs/adr/0087.
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from nodedb.backup.catalog.restored_catalog import (
    not_begun,
    staged_objects,
    staged_tables,
    staging_ids,
)
from nodedb.backup.catalog.restored_tables.choice import TableChoice, WantedTable
from nodedb.backup.catalog.restored_tables.descriptors import ChosenDescriptors
from nodedb.backup.catalog.restored_tables.links import as_inherited
from nodedb.backup.catalog.saved import decode_saved
from nodedb.backup.stream import REPORT_NOTICE, KeyName, TablesReport
from nodedb.session.statements.copy.backup.restored_homes import keep_homes, staged_at_home
from nodedb.session.statements.copy.backup.restored_indexes import (
    build_indexes,
    fault_text,
    set_faults,
    unbuilt_lines,
)
from nodedb.session.statements.copy.backup.restored_names import follow_new_ids
from nodedb.session.statements.ddl.ddl import change_catalog
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.owners_work import run_as_owner
from nodedb.session.statements.ddl.row_work import RowWork
from nodedb.session.statements.ddl.statement_locks import NotedLocks
from sql.ast.ddl import AlterTable, ValidateConstraint
from sql.ast.deparse_names import quote_identifier
from sql.ast.query import QualifiedName
from sql.catalog.descriptor import Database, Schema, Sequence, Table, View
from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.lookup.row_types import layouts_of, row_type
from sql.ddl.drop.dependency import extension_of
from sql.ddl.execute import execute_ddl
from sql.ddl.expressions.stored_statements import follow_relation_rename
from sql.ddl.expressions.view_queries import follow_in_views, relation_renamed
from sql.ddl.partitions.derived_keys import change_key
from sql.ddl.partitions.links import current
from sql.errors import CheckViolation, ObjectNotInPrerequisiteState, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Mapping

    from nodedb.backup.catalog.restored_tables.links import TableLink
    from nodedb.backup.catalog.saved import SavedCatalog
    from nodedb.backup.stream import RestoreTables
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.statement_locks import StatementLocks
    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import AnyDescriptor, Check, ForeignKey, Index
    from sql.types.base import Datum

_CHECKED: Final = "checked"
"""The comment of the staging schema once all indexes have their entries."""
_DOES_NOT_FIT: Final = ("42", "0A", "22", "23")
"""Classes of errors that say a link cannot be made, however often it is tried."""


async def restore_tables(session: SessionContext, request: RestoreTables) -> None:
    """Take one step, and tell the client what there is to tell.

    Errors: those of ``TableChoice``, 55006 amid another restore, 55000 without this one.
    """
    saved = decode_saved(request.catalog)
    report = TablesReport()

    async def plan(env: SessionDdlEnvironment) -> str:
        nonlocal report
        report = await _TablesStep(session, env, request, saved).take()
        return "COPY"

    is_staged = staged_tables(session.catalog().all_databases, request.name) is not None
    if is_staged and request.step == "finish":
        await session.node.outcomes.follow_backup(saved.last_transaction_id, session.interrupts)
    if is_staged or request.step in ("try", "begin"):
        await change_catalog(session, plan, in_block=True)
    elif not (request.is_repeated and _are_there(session, request)):
        raise not_begun()
    for key in request.holding if request.step == "finish" else ():
        session.end_command()
        await session.block.commit()
        try:
            await change_catalog(session, partial(_validate, session, key), in_block=True)
        except _EvaluationFailed as failure:  # A row has gone since the check.
            report.broken.append((key, failure.error.detail or failure.error.message))
    session.notice("INFO", "00000", REPORT_NOTICE, msgspec.json.encode(report).decode())


def _are_there(session: SessionContext, request: RestoreTables) -> bool:
    snapshot = session.catalog().all_databases
    for database_name, schema_name, _, name in request.tables:
        database = snapshot.database(database_name)
        schema = database and snapshot.schema(database.id, schema_name)
        if schema is None or snapshot.relation(schema.id, name) is None:
            return False
    return True


async def _validate(session: SessionContext, key: KeyName, env: SessionDdlEnvironment) -> str:
    database = env.overlay.snapshot.database(key.database)
    if database is not None:
        table = QualifiedName(key.table, key.schema)
        with _in_database(session, database.id):
            statement = AlterTable(table, (ValidateConstraint(key.name),))
            rows = _OwnersRowWork(session)
            inner = SessionDdlEnvironment(session, in_block=True, locks=env.locks, rows=rows)
            await execute_ddl(statement, inner)
    return "COPY"


@contextmanager
def _in_database(session: SessionContext, database_id: int) -> Iterator[None]:
    """Have the session find names and programs in another database."""
    own, session.database_id = session.database_id, database_id
    session.forget_catalog()
    try:
        yield
    finally:
        session.database_id = own
        session.forget_catalog()


class _EvaluationFailed(Exception):
    """A table's rows do not satisfy an expression, or that cannot be computed."""

    def __init__(self, error: SqlError) -> None:
        super().__init__(error.message)
        self.error = error


class _OwnersRowWork(RowWork):
    """Runs expressions as their tables' owners.

    Raises ``_EvaluationFailed``, which the statement does not take for an error of its own.
    """

    def __init__(self, session: SessionContext) -> None:
        super().__init__(session)
        self.linked_id = 0
        """The table that the statement ties to another."""

    async def _as_owner(self, table: Table, work: Callable[[], Awaitable[object]]) -> None:
        if error := await run_as_owner(self._session, table, work):
            raise _EvaluationFailed(error)

    async def evaluate(self, expression: BoundExpr) -> Datum:
        """Compute a partition's bound, which may be of a domain."""
        values, evaluate = [], super().evaluate

        async def work() -> None:
            values.append(await evaluate(expression))

        linked = self._session.block.ensure_overlay().snapshot.table(self.linked_id)
        assert linked is not None, self.linked_id
        await self._as_owner(linked, work)
        return values[-1]

    async def backfill_index(
        self, table: Table, index: Index, command: str = "CREATE INDEX"
    ) -> None:
        """Build an index that a partition's parent has got since the backup."""
        await self._as_owner(table, partial(super().backfill_index, table, index, command))

    async def validate_check(self, table: Table, check: Check) -> None:
        """Check rows against a bound. A live default partition's row refuses the statement."""
        try:
            await self._as_owner(table, partial(super().validate_check, table, check))
        except _EvaluationFailed as failure:
            error = failure.error
            if not (isinstance(error, CheckViolation) and error.table == table.name):
                raise
            snapshot = self._session.block.ensure_overlay().snapshot
            if self.linked_id not in (table.id, *ancestor_ids(snapshot, table)):
                raise error from None
            outside = CheckViolation(f'a row of "{table.name}" does not fit its bound')
            raise _EvaluationFailed(outside) from None

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Check rows against a key, whose comparison may use a user's cast."""
        await self._as_owner(table, partial(super().validate_foreign_key, table, foreign_key))


class _LinkingRowWork(_OwnersRowWork):
    """Leaves the validation of foreign keys for later."""

    def __init__(self, session: SessionContext) -> None:
        super().__init__(session)
        self.unchecked: list[tuple[Table, ForeignKey]] = []

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """Only note it."""
        self.unchecked.append((table, foreign_key))


class _TablesStep:
    """One attempt at a step, in the overlay of its transaction."""

    def __init__(
        self,
        session: SessionContext,
        env: SessionDdlEnvironment,
        request: RestoreTables,
        saved: SavedCatalog,
    ) -> None:
        self._session = session
        self._env = env
        self._request = request
        self._saved = saved
        self._target = target = env.overlay.snapshot
        self._is_staged = staged_tables(target, request.name) is not None
        self._choice = TableChoice(
            saved.snapshot,
            target,
            map(WantedTable._make, request.tables),
            with_dependents=request.with_dependents,
            with_keys=request.with_keys,
        )
        self._descriptors = ChosenDescriptors(self._choice, env.overlay.allocate_id)
        self._report = TablesReport()

    async def take(self) -> TablesReport:
        """Take it."""
        step = self._request.step
        self._describe()
        if step in ("check", "finish") and not self._is_staged:
            raise not_begun()
        if step == "check":
            await self._check()
        elif step == "finish":
            await self._finish()
        else:
            await self._begin(is_meant=step == "begin" and not self._is_staged)
        return self._report

    async def _begin(self, *, is_meant: bool) -> None:
        env = self._env
        staging = self._descriptors.staging(self._request.name)
        with self._undone():
            self._put_all({each.name: each for each in staging[2:]})
            await self._link(NotedLocks(self._session))
        await self._warn_of_sequences()
        if is_meant:
            # Other ids: the process remembers what a type's id has meant.
            saved, plan = self._saved.snapshot, self._descriptors
            staging = plan.staging(self._request.name)
            self._put(await staged_at_home(self._session, saved, staging, plan.destination))
            env.overlay.statements.append("BEGIN RESTORE")

    async def _check(self) -> None:
        env, staged = self._env, self._staged()
        loaded = [each for each in staged.values() if isinstance(each, Table)]
        for table in loaded:
            await env.locks.lock_table(table.id, "access exclusive")
        schema = self._staging_schema()
        before = env.overlay.mark()
        made = self._put_all(staged)
        loaded = [table for table in loaded if table.id in made]
        if schema.comment != _CHECKED:
            await build_indexes(self._session, env, loaded)  # Entries name no id, and so they last.
        else:
            self._recall_faults(loaded)
        built = [current(env, table.id) for table in loaded]
        self._report.faults += unbuilt_lines(env.overlay.snapshot, built)
        with self._undone():
            for table, key in await self._link(NotedLocks(self._session)):
                await self._check_key(current(env, table.id), key)
        env.overlay.rollback(before)
        for table, found in zip(loaded, built, strict=True):
            faults = {
                index.index_id: index.fault if index.is_unbuilt else "" for index in found.indexes
            }
            env.overlay.put(replace(table, comment=msgspec.json.encode(faults).decode()))
        env.overlay.put(replace(self._staging_schema(), comment=_CHECKED))
        env.overlay.statements.append("CHECK RESTORE")

    async def _finish(self) -> None:
        env, staged = self._env, self._staged()
        if self._staging_schema().comment != _CHECKED:
            raise not_begun()
        made = self._put_all(staged)
        loaded = [each for each in staged.values() if isinstance(each, Table) and each.id in made]
        await keep_homes(self._session, loaded)
        self._recall_faults(loaded)
        ids = self._descriptors.new_ids()
        self._report.faults += await follow_new_ids(self._session, env, loaded, ids)
        rewritten = [t for t in loaded if current(env, t.id).storage_id != t.storage_id]
        await build_indexes(self._session, env, rewritten)
        built = (current(env, table.id) for table in loaded)
        self._report.faults += unbuilt_lines(env.overlay.snapshot, built)
        for table, key in await self._link(env.locks):
            change_key(env, table.id, key.id, validated=False)
        values = {value.id: value for value in self._saved.sequences}
        for number, old in self._choice.matching.made.items():
            new = made[self._descriptors.id_of(number)] if isinstance(old, Sequence) else None
            if isinstance(new, Sequence):
                value = values[number]
                await env.storage.begin_sequence(new, value.last_value, is_called=value.is_called)
        for each in staged.values():
            if each.id not in made:
                env.overlay.delete(each.id)
                if isinstance(each, Table):
                    await env.storage.clear_storage(each.storage_id)
        for number in staging_ids(self._target):
            env.overlay.delete(number)
        env.overlay.statements.append("RESTORE")

    @contextmanager
    def _undone(self) -> Iterator[None]:
        """Take back what is done within: to the catalog, and to rows."""
        transaction = self._session.block.transaction
        assert transaction is not None
        before, rows = self._env.overlay.mark(), transaction.mark()
        yield
        self._env.overlay.rollback(before)
        self._session.node.transactions.rollback_to(transaction, rows, release_locks=False)

    # Descriptors

    def _staging_schema(self) -> Schema:
        schema = self._env.overlay.get(staging_ids(self._target)[0])
        assert isinstance(schema, Schema)
        return schema

    def _staged(self) -> dict[str, AnyDescriptor]:
        """Return what is staged, by name; 55000 if the plan of this moment needs something else."""
        staged = staged_objects(self._target)
        wanted = {each.name for each in self._descriptors.staging("")[2:]}
        if not wanted <= staged.keys():
            raise ObjectNotInPrerequisiteState(
                "what the tables need has been changed since the restore began"
            )
        return staged

    def _put(self, descriptors: list[AnyDescriptor]) -> None:
        for each in descriptors:
            if isinstance(each, Table | View):
                row_type(each)  # Types may be over it.
            self._env.overlay.put(each)

    def _put_all(self, staged: Mapping[str, AnyDescriptor]) -> dict[int, AnyDescriptor]:
        """Put everything under its name; returns it by id."""
        env = self._env
        final = self._descriptors.final(staged)
        self._put(final)
        for old_id, name in self._choice.own.items():
            old, number = self._saved.snapshot.get(old_id), self._descriptors.id_of(old_id)
            if isinstance(old, Table | View) and old.name != name:
                follow = partial(relation_renamed, relation_id=number, old=old.name, new=name)
                follow_in_views(env, number, follow)
                follow_relation_rename(env, number, old.name, name)
        for table in (each for each in final if isinstance(each, Table)):
            if any(column.layouts for column in table.columns):
                self._lay_out(current(env, table.id))
        return {each.id: each for each in final}

    def _lay_out(self, table: Table) -> None:
        """Tell columns of the fields that live composite types have got since."""
        with _in_database(self._session, self._env.overlay.snapshot.database_of(table)):
            catalog = self._session.catalog()
            columns = tuple(
                replace(column, layouts=layouts_of(catalog, column.type))
                if column.layouts
                else column
                for column in table.columns
            )
        self._env.overlay.put(replace(table, columns=columns))

    def _recall_faults(self, loaded: list[Table]) -> None:
        """Give indexes the states that the check has noted in their staging tables' comments."""
        for table in loaded:
            faults = msgspec.json.decode(table.comment or "{}", type=dict[int, str])
            set_faults(self._env, table.id, faults)

    # Links

    async def _link(self, locks: StatementLocks) -> list[tuple[Table, ForeignKey]]:
        """Attach partitions and add foreign keys; returns the keys, which are not validated yet."""
        work = _LinkingRowWork(self._session)
        env = SessionDdlEnvironment(self._session, in_block=True, locks=locks, rows=work)
        choice, transaction = self._choice, self._session.block.transaction
        assert transaction is not None
        for link in choice.links:
            is_own = link.table.id in choice.matching.made
            before, rows, count = env.overlay.mark(), transaction.mark(), len(work.unchecked)
            work.linked_id = self._descriptors.id_of(link.table.id) if link.key is None else 0
            try:
                await self._make_link(env, link)
            except _EvaluationFailed as failure:
                env.overlay.rollback(before)
                self._session.node.transactions.rollback_to(transaction, rows, release_locks=False)
                del work.unchecked[count:]
                self._report.faults.append(
                    f"DETACHED: {self._link_name(link)} is not restored: "
                    f"{fault_text(failure.error)}. It is a table by itself. "
                    "When that is fixed: ALTER TABLE ... ATTACH PARTITION"
                )
            except SqlError as error:
                if not error.sqlstate.startswith(_DOES_NOT_FIT):
                    raise
                if is_own:
                    raise self._refusal(link, error) from error
                env.overlay.rollback(before)
                del work.unchecked[count:]
                self._report.left_out.append(f"{self._link_name(link)}: {error.message}")
            else:
                if not is_own or link.key is None:
                    self._report.brought_back.append(self._link_name(link))
        return work.unchecked

    async def _make_link(self, env: SessionDdlEnvironment, link: TableLink) -> None:
        saved = self._saved.snapshot
        database = self._choice.matching.found[saved.database_of(link.table)]
        with _in_database(self._session, database.id):
            await execute_ddl(link.statement, env)
        if link.key is None:
            table = current(env, self._descriptors.id_of(link.table.id))
            env.overlay.put(as_inherited(saved, link, table))
        elif link.key.comment:
            made = self._choice.matching.made.get(link.table.id)
            live = None if made else self._choice.matching.namesake(link.table)
            table = current(env, live.id if live else self._descriptors.id_of(link.table.id))
            key = next(key for key in table.foreign_keys if key.name == link.key.name)
            change_key(env, table.id, key.id, comment=link.key.comment)

    def _link_name(self, link: TableLink) -> str:
        if link.key is not None:
            return self._choice.describe_key(link.table, link.key)
        describe = self._choice.matching.describe
        return f"the place of {describe(link.table)} in {describe(link.other)}"

    def _refusal(self, link: TableLink, error: SqlError) -> SqlError:
        return ObjectNotInPrerequisiteState(
            f"{self._link_name(link)} cannot be restored: {error.message}",
            detail=error.detail,
            hint="Go without keys to other tables: --foreign-keys skip."
            if link.key
            else "Under a new name it becomes a table by itself.",
        )

    async def _check_key(self, table: Table, key: ForeignKey) -> None:
        snapshot = self._env.overlay.snapshot
        schema, database = snapshot.get(table.schema_id), snapshot.get(snapshot.database_of(table))
        assert schema is not None
        assert database is not None
        name = KeyName(database.name, schema.name, table.name, key.name)
        try:
            await _OwnersRowWork(self._session).validate_foreign_key(table, key)
        except _EvaluationFailed as failure:
            self._report.broken.append((name, failure.error.detail or failure.error.message))
        else:
            self._report.holding.append(name)

    # The report

    def _describe(self) -> None:
        choice, report, saved = self._choice, self._report, self._saved.snapshot
        describe = choice.matching.describe
        report.table_ids = [table.id for table in choice.tables]
        for number, made in sorted(choice.matching.made.items()):
            old = saved.get(number)
            if old is None or extension_of(saved, number):
                continue
            if number in choice.own:
                new = "" if made.name == old.name else f" as {quote_identifier(made.name)}"
                report.restored.append(describe(old) + new)
            else:
                listed = report.brought_back if number in choice.dependents else report.made
                listed.append(describe(old))
        for role in self._descriptors.roles:
            report.made.append(f"{describe(role)}, without login, attributes or memberships")
        for number in sorted(choice.matching.found):
            old = saved.get(number)
            if not (
                old is None or isinstance(old, Database | Schema) or extension_of(saved, number)
            ):
                report.found.append(describe(old))
        report.left_out = list(choice.left_out)

    async def _warn_of_sequences(self) -> None:
        """Tell of live sequences that would give numbers again which restored rows may have."""
        matching = self._choice.matching
        for value in self._saved.sequences:
            live, old = matching.found.get(value.id), self._saved.snapshot.get(value.id)
            if isinstance(live, Sequence) and old is not None and not live.cycle:
                last, _ = await self._env.storage.sequence_state(live)
                if (value.last_value - last) * live.increment > 0:
                    self._report.warnings.append(
                        f"{matching.describe(old)} is at {last}, and was at {value.last_value}: "
                        "move it on with setval()"
                    )
