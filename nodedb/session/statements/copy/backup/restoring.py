"""``COPY nodedb_internal.restore FROM STDIN``: one request of ``nodedb restore``.

Each is a transaction of its own, and may be sent again when nobody knows what became of it: a
restore that has begun begins again without effect, rows replace themselves, and what finishes it
finds nothing to finish the second time.

Source: nodedb's own; docs/adr/0027.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cluster import features
from cluster.transport.config import WIRE_VERSION
from nodedb.backup.catalog import restored_catalog
from nodedb.backup.catalog.restored_catalog import RestoredCatalog, not_begun, staged_tables
from nodedb.backup.catalog.saved import decode_saved
from nodedb.backup.stream import (
    REPORT_NOTICE,
    REQUEST_BYTES_MAX,
    BeginRestore,
    FinishRestore,
    LoadRows,
    RestoreTables,
    TablesReport,
    TryRestore,
    decode_request,
    split_rows,
)
from nodedb.derived.fill.stored_rows import StoredRowSink
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.session.context.api import CopyIn, Result
from nodedb.session.context.cluster_version import has_feature, require_feature
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import admission
from nodedb.session.statements.copy.backup.backup import RESTORE, require_alone
from nodedb.session.statements.copy.backup.restore_job import shown_as_job
from nodedb.session.statements.copy.backup.restored_homes import (
    keep_homes,
    locality_faults,
    staged_at_home,
)
from nodedb.session.statements.copy.backup.restored_indexes import build_indexes, unbuilt_lines
from nodedb.session.statements.copy.backup.restored_names import follow_new_ids
from nodedb.session.statements.copy.backup.restored_objects import renumber_roles
from nodedb.session.statements.copy.backup.restored_rows import with_other_ids
from nodedb.session.statements.copy.backup.restored_subscriptions import detach_subscriptions
from nodedb.session.statements.copy.backup.restoring_tables import restore_tables
from nodedb.session.statements.ddl.ddl import change_catalog
from nodedb.session.statements.transaction_control import committing
from sql.catalog.descriptor import Database, Sequence, Table, View
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.key_versions.key_changes import with_trusted_primary_key
from sql.catalog.lookup.row_types import row_type
from sql.errors import (
    BadCopyFileFormat,
    ProgramLimitExceeded,
    QueryCanceled,
)
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from nodedb.backup.stream import RestoreRequest
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.catalog.snapshot import CatalogSnapshot


async def receive_restore(session: SessionContext) -> Result:
    """Begin to take a request."""
    require_alone(session, RESTORE)
    session.check_writable("COPY FROM")
    session.node.ensure_free_space()
    session.block.ensure_transaction(session.query_start)
    result = Result("COPY")
    result.copy_in = _RequestIn(session)
    return result


class _RequestIn(CopyIn):
    """Collects a request, and does it at its end."""

    format_binary = True
    column_count = 1

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._data = bytearray()

    async def data(self, chunk: bytes) -> None:
        """Take some data."""
        if len(self._data) + len(chunk) > REQUEST_BYTES_MAX:
            raise ProgramLimitExceeded(f"a request is limited to {REQUEST_BYTES_MAX} bytes")
        self._data += chunk

    async def done(self) -> str:
        """Do what is asked."""
        session = self._session
        try:
            request = decode_request(self._data)
        except msgspec.DecodeError as error:
            raise BadCopyFileFormat(f"not a request of a restore: {error}") from error
        self._data = bytearray()
        with shown_as_job(session, request):
            await self._do(request)
        return "COPY"

    async def _do(self, request: RestoreRequest) -> None:
        session = self._session
        newest = features.everything_up_to(WIRE_VERSION)
        if not isinstance(request, LoadRows) and not has_feature(session.node, newest):
            saved = decode_saved(request.catalog)
            require_feature(session.node, features.everything_up_to(saved.version), "this backup")
        match request:
            case BeginRestore():
                await change_catalog(
                    session, lambda env: _begin(session, env, request), in_block=True
                )
            case TryRestore():
                _try(session, request)
            case RestoreTables():
                await restore_tables(session, request)
            case LoadRows():
                await _load(session, request)
            case FinishRestore():
                last_id = decode_saved(request.catalog).last_transaction_id
                await session.node.outcomes.follow_backup(last_id, session.interrupts)
                await change_catalog(
                    session, lambda env: _finish(session, env, request), in_block=True
                )
        session.end_command()
        await committing.end_copy(session)

    def fail(self, message: str) -> None:
        """Take the client's refusal to go on."""
        raise QueryCanceled(f"COPY from stdin failed: {message}")


def _try(session: SessionContext, request: TryRestore) -> None:
    """Raise what ``_begin`` would."""
    target = session.catalog().all_databases
    staged_tables(target, request.name)
    RestoredCatalog(decode_saved(request.catalog).snapshot, target, request.databases, int)


async def _begin(session: SessionContext, env: SessionDdlEnvironment, request: BeginRestore) -> str:
    """Make the staging tables. Errors: those of ``RestoredCatalog``, 55006, 22023."""
    overlay = env.overlay
    if staged_tables(overlay.snapshot, request.name) is None:
        saved = decode_saved(request.catalog)
        plan = RestoredCatalog(
            saved.snapshot, overlay.snapshot, request.databases, overlay.allocate_id
        )
        staging = plan.staging(request.name)
        for descriptor in await staged_at_home(session, saved.snapshot, staging, plan.destination):
            if isinstance(descriptor, Table | View):
                row_type(descriptor)  # Types may be over it.
            overlay.put(descriptor)
        overlay.statements.append("BEGIN RESTORE")
    return "COPY"


async def _load(session: SessionContext, request: LoadRows) -> None:
    """Put rows into a staging table. 55000 when there is none: the restore was given up."""
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    while True:
        staged = staged_tables(session.catalog().all_databases, request.name) or {}
        table = staged.get(request.table_id)
        if table is None:
            raise not_begun()
        if manager.locks.holds(transaction, table.id, ACCESS_EXCLUSIVE):
            break
        await manager.table_locks.take(transaction, table.id, ACCESS_EXCLUSIVE)
    # In an iteration in which this node may serve.
    context = await admission.new_context(session, (), None)
    with as_owner_of(session, table):  # Its indexes may name the types of the staging database.
        access = table_access(session.catalog(), with_trusted_primary_key(table))
    try:
        rows = split_rows(request.rows)
    except ValueError as error:
        raise BadCopyFileFormat(str(error)) from error
    rows = with_other_ids(session.catalog().all_databases, table, rows)
    await StoredRowSink(context.store, access, session.checkpoint).put(rows)


async def _finish(
    session: SessionContext, env: SessionDdlEnvironment, request: FinishRestore
) -> str:
    """Make everything of what was loaded. Errors as of ``_begin``, 55000 without a restore."""
    overlay = env.overlay
    target = overlay.snapshot
    staged = staged_tables(target, request.name)
    if staged is None:
        _report(session, target, request, [])  # The answer to an earlier attempt may be lost.
        raise not_begun()
    saved = decode_saved(request.catalog)
    plan = RestoredCatalog(saved.snapshot, target, request.databases, overlay.allocate_id)
    plan.adopt()
    plan.roles_in_rows = await renumber_roles(session, saved.snapshot, staged, plan.id_of)
    for gone in (*restored_catalog.staging_ids(target), *plan.surplus()):
        overlay.delete(gone)
    values = {plan.id_of(value.id): value for value in saved.sequences}
    restored = plan.descriptors()
    for descriptor in restored:
        overlay.put(descriptor)
        if isinstance(descriptor, Sequence):
            value = values[descriptor.id]
            await env.storage.begin_sequence(
                descriptor, value.last_value, is_called=value.is_called
            )
    for schedule in _copied_schedules(overlay.snapshot, request):
        overlay.put(schedule.copied())
    loaded = list(staged.values())
    await keep_homes(session, loaded)
    faults = await follow_new_ids(session, env, loaded, plan.new_ids())
    await build_indexes(session, env, loaded)
    await detach_subscriptions(session, restored)
    _report(session, overlay.snapshot, request, faults)
    overlay.statements.append("RESTORE")
    return "COPY"


def _copied_schedules(snapshot: CatalogSnapshot, request: FinishRestore) -> list[CronSchedule]:
    """Return those that name another database, of the databases that get a new name."""
    names = {new for old, new in (request.databases or {}).items() if new != old}
    ids = {each.id for each in snapshot.all(Database) if each.name in names}
    return [each for each in snapshot.all(CronSchedule) if each.database_id in ids and each.target]


def _report(
    session: SessionContext, snapshot: CatalogSnapshot, request: FinishRestore, faults: list[str]
) -> None:
    """Tell the client of some faults, and which indexes of the restored databases are invalid."""
    chosen = request.databases
    ids = {d.id for d in snapshot.all(Database) if chosen is None or d.name in chosen.values()}
    tables = (table for table in snapshot.all(Table) if snapshot.database_of(table) in ids)
    misplaced = locality_faults(session, snapshot, ids)
    report = TablesReport(faults=[*faults, *unbuilt_lines(snapshot, tables), *misplaced])
    report.warnings = [
        f'subscription "{each.name}" is restored disabled, without its slot and its list of tables'
        for each in snapshot.all(Subscription)
        if each.database_id in ids
    ]
    report.warnings += [each.copy_warning() for each in _copied_schedules(snapshot, request)]
    session.notice("INFO", "00000", REPORT_NOTICE, msgspec.json.encode(report).decode())
