"""Rows of SHOW SCHEDULES, SHOW SCHEDULE HISTORY, SHOW COLLECTIONS and DESCRIBE.

A role sees the schedules that it owns, for a command may hold what is secret. Their runs are shown
as they are now, whatever the transaction's snapshot. ``all_schedules`` and ``all_schedule_runs``
are for pg_monitor: they have those of every role and database, but not others' commands.
"""

from __future__ import annotations

from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from nodedb.txn import run_records
from sql.access import acl
from sql.access.session_catalog import undefined_relation
from sql.catalog.collections import collection_created_at
from sql.catalog.descriptor import Database, Schema, Table
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.key_versions.key_changes import rebuild_reason
from sql.catalog.options.cron_times import time_after
from sql.errors import InsufficientPrivilege, UndefinedObject, WrongObjectType
from sql.functions.naming.reg import RegResolver
from sql.system_catalogs.dumped_schedules import require_all_owned

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ast.query import QualifiedName
    from sql.types.base import Row


RECENT_RUNS: Final = 20
"""Of each schedule, in ``all_schedule_runs``."""


async def schedule_rows(session: SessionContext) -> list[Row]:
    """Return the rows of ``nodedb_internal.schedules``."""
    await _settle(session)
    catalog, group = session.catalog(), session.node.transactions.group
    rows: list[Row] = []
    schedules = _visible_schedules(session)
    require_all_owned(catalog, session.query_text, len(schedules))
    for schedule in schedules:
        last = next(run_records.history(group, schedule.id), None)
        coming = time_after(schedule.cron, schedule.time_zone, session.now())
        rows.append(
            (
                schedule.name,
                schedule.cron,
                "cluster",
                schedule.target or catalog.database_name,
                schedule.overlap,
                schedule.missed,
                schedule.is_enabled,
                None if last is None else last.status,
                coming if schedule.is_enabled else None,
                acl.role_name(catalog.snapshot, schedule.owner),
                schedule.time_zone,
                (0, 0, schedule.timeout_ms * 1000),
                schedule.history_max,
                schedule.command,
                schedule.id,
                (schedule.job_name or None) if schedule.extension_id else schedule.name,
                bool(schedule.extension_id),
            )
        )
    return rows


async def history_rows(session: SessionContext, name: str | None = None) -> list[Row]:
    """Return the runs of one schedule or of all, the newest of each first; 42704, 42501."""
    await _settle(session)
    schedules = [each for each in _visible_schedules(session) if name in (None, each.name)]
    if name is not None and not schedules:
        if session.catalog().snapshot.find(CronSchedule, session.database_id, name) is None:
            raise UndefinedObject(f'schedule "{name}" does not exist')
        raise InsufficientPrivilege(f"must be owner of schedule {name}")
    group = session.node.transactions.group
    rows: list[Row] = []
    for schedule in schedules:
        runs = [run for run in run_records.claims(group) if run.schedule_id == schedule.id]
        runs += run_records.history(group, schedule.id, session.block.transaction)
        rows += [
            (
                schedule.name,
                run.run_id,
                run.scheduled_at,
                run.started_at,
                run.ended_at,
                run.status,
                run.message,
                run.attempts,
                run.node_id,
                run.process_id,
                run.database or None,
                run.user or None,
                run.command or None,
                schedule.id,
            )
            for run in runs
        ]
        await session.checkpoint()
    return rows


async def all_schedule_rows(session: SessionContext) -> list[Row]:
    """Return the schedules of all databases."""
    await _settle(session)
    catalog, group = session.catalog(), session.node.transactions.group
    rows: list[Row] = []
    for database, schedule in _all_schedules(session):
        last = next(run_records.history(group, schedule.id), None)
        coming = time_after(schedule.cron, schedule.time_zone, session.now())
        state = None if last is None else last.status, coming if schedule.is_enabled else None
        owner = acl.role_name(catalog.snapshot, schedule.owner)
        command = schedule.command if catalog.owns(schedule) else None
        rows.append((database, schedule.name, schedule.cron, *state, owner, command))
        await session.checkpoint()
    return rows


async def all_run_rows(session: SessionContext) -> list[Row]:
    """Return the runs of those that go on, and the last that have ended."""
    await _settle(session)
    group = session.node.transactions.group
    claims = list(run_records.claims(group))
    rows: list[Row] = []
    for database, schedule in _all_schedules(session):
        going = (run for run in claims if run.schedule_id == schedule.id)
        for run in chain(going, islice(run_records.history(group, schedule.id), RECENT_RUNS)):
            outcome = run.started_at, run.ended_at, run.status, run.message, run.node_id
            rows.append((database, schedule.name, run.run_id, *outcome))
        await session.checkpoint()
    return rows


def _all_schedules(session: SessionContext) -> list[tuple[str, CronSchedule]]:
    snapshot = session.catalog().all_databases
    names = {database.id: database.name for database in snapshot.all(Database)}
    return [(names[s.database_id], s) for s in snapshot.all(CronSchedule) if s.database_id in names]


async def _settle(session: SessionContext) -> None:
    if not session.is_stale_read:
        await session.node.transactions.settle(*run_records.RUN_RECORDS)


def _visible_schedules(session: SessionContext) -> list[CronSchedule]:
    catalog = session.catalog()
    schedules = [
        s for s in catalog.snapshot.all(CronSchedule) if s.database_id == catalog.database_id
    ]
    role = catalog.snapshot.role_by_id(catalog.user_id)
    if role and role.bypass_rls and acl.READ_ALL_DATA_ROLE in catalog.roles_of(role.id):
        return schedules  # The usual role for dumps.
    return [each for each in schedules if catalog.owns(each)]


def collection_rows(session: SessionContext) -> list[Row]:
    """Return the collections of the session's database."""
    snapshot = session.catalog().snapshot
    schemas = {s.id: s.name for s in snapshot.all(Schema) if s.database_id == session.database_id}
    return sorted(
        (table.name, acl.role_name(snapshot, table.owner), created_at, schemas[table.schema_id])
        for table in snapshot.all(Table)
        if table.schema_id in schemas and (created_at := collection_created_at(table)) is not None
    )


def outdated_index_rows(session: SessionContext) -> list[Row]:
    """Return the indexes of the session's database whose entries may be outdated, and why."""
    catalog = session.catalog()
    snapshot = catalog.snapshot
    schemas = {s.id: s.name for s in snapshot.all(Schema) if s.database_id == session.database_id}
    return sorted(
        (schemas[table.schema_id], index.name, reason)
        for table in snapshot.all(Table)
        if table.schema_id in schemas
        for index in table.indexes
        if (reason := rebuild_reason(table, index))
    )


def field_rows(session: SessionContext, name: QualifiedName) -> list[Row]:
    """Return the columns of a collection or table; 42P01, 42809."""
    catalog = session.catalog()
    table = catalog.find_relation(name)
    if table is None:
        raise undefined_relation(name)
    if not isinstance(table, Table):
        raise WrongObjectType(f'"{name.name}" is not a collection or table')
    type_name = RegResolver(catalog).type_name
    return [
        (
            column.name,
            type_name(column.type_oid, column.typmod),
            str(not column.refuses_null).lower(),
        )
        for column in table.visible_columns
    ]
