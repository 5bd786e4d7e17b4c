"""Rows about the workers of subscriptions and their errors, of all nodes and databases.

Source: PostgreSQL docs, "pg_stat_subscription", "pg_stat_subscription_stats".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict, replace

from nodedb.session.context.replication_progress import ReceiverProgress
from nodedb.session.execution.replication_records import ReplicationRecords
from nodedb.session.plans.process_ids import node_of
from nodedb.session.statements.admin.node_reports import quick_reports
from nodedb.session.statements.views.replication_rows import report_replication
from sql.catalog.descriptors.subscriptions import SubscribedTable, Subscription
from sql.catalog.replication.replication_store import (
    OriginProgress,
    SubscriptionFailures,
    TableSync,
)

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row

_CONFLICTS: Final = (
    *("insert_exists", "update_origin_differs", "update_exists", "update_missing"),
    *("delete_origin_differs", "delete_missing", "multiple_unique_conflicts"),
)


async def receiver_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_stat_subscription. A worker that copies a table has a second one."""
    rows: list[Row] = []
    for subscription, worker in await _with_workers(session):
        who = subscription.id, subscription.name, worker.process_id or None
        received = worker.received_lsn, worker.sent_at, worker.received_at
        facts = [each or None for each in (*received, worker.confirmed_lsn, worker.confirmed_at)]
        rows.append((*who, None, *facts, "apply" if worker.process_id else None, None))
        if worker.copied_table_id:
            rows.append((*who, worker.copied_table_id, *facts, "table synchronization", None))
    return rows


async def failure_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_stat_subscription_stats."""
    rows: list[Row] = []
    for subscription in _subscriptions(session):
        failures = await _failures(session, subscription)
        errors = (failures.counts.get(f"{kind}_error_count", 0) for kind in ("apply", "sync"))
        conflicts = (failures.counts.get(f"confl_{kind}", 0) for kind in _CONFLICTS)
        rows.append((subscription.id, subscription.name, *errors, failures.reset_at, *conflicts))
    return rows


async def reset_failure_counts(session: SessionContext, subscription_id: int | None) -> None:
    """Forget the counts of a subscription, or of all."""
    for subscription in _subscriptions(session):
        if subscription_id in (None, subscription.id):
            records = ReplicationRecords(session, subscription.database_id)
            name = str(subscription.id)
            old = await records.lock(SubscriptionFailures, name) or SubscriptionFailures(name)
            await records.put(replace(old, counts={}, reset_at=session.now()))


async def subscription_state_rows(session: SessionContext) -> list[Row]:
    """Return the rows of ``nodedb_internal.subscriptions``."""
    return [await _state_row(session, *each) for each in await _with_workers(session)]


async def _state_row(
    session: SessionContext, subscription: Subscription, worker: ReceiverProgress
) -> Row:
    catalog = session.catalog().all_databases
    records = ReplicationRecords(session, subscription.database_id)
    origin = (await records.all(OriginProgress)).get(subscription.origin_name)
    stored, failures = await records.all(TableSync), await _failures(session, subscription)
    if worker.failure is not None:
        failures = replace(failures, finish_lsn=None, **asdict(worker.failure))
    tables = catalog.users(subscription.id, SubscribedTable)
    copies = [stored.get(str(each.id), TableSync("")) for each in tables if each.copy_data]
    database = catalog.get(subscription.database_id)
    return (
        subscription.name,
        database and database.name,
        _state(subscription, worker, failures),
        node_of(worker.process_id) if worker.process_id else None,
        max(worker.confirmed_lsn, origin.remote_lsn if origin else 0) or None,
        worker.lag_us / 1e6 if worker.confirmed_at else None,
        sum(each.state == "d" for each in copies),
        sum(each.row_count for each in copies),
        *(failures.failed_at, failures.sqlstate, failures.message, failures.finish_lsn),
    )


def _state(
    subscription: Subscription, worker: ReceiverProgress, failures: SubscriptionFailures
) -> str:
    if not subscription.enabled:
        return "disabled"
    if failures.message:
        return "failing"
    if worker.copied_table_id:
        return "copying"
    return "streaming" if worker.received_at else "starting"


def _subscriptions(session: SessionContext) -> list[Subscription]:
    return list(session.catalog().all_databases.all(Subscription))


async def _with_workers(session: SessionContext) -> list[tuple[Subscription, ReceiverProgress]]:
    subscriptions = _subscriptions(session)
    workers: dict[int, ReceiverProgress] = {}
    if subscriptions:
        for report, _ in await quick_reports(session, "replication", report_replication):
            workers |= {} if report is None else report.receivers
    return [(each, workers.get(each.id, ReceiverProgress(0))) for each in subscriptions]


async def _failures(session: SessionContext, subscription: Subscription) -> SubscriptionFailures:
    stored = await ReplicationRecords(session, subscription.database_id).all(SubscriptionFailures)
    return stored.get(str(subscription.id), SubscriptionFailures(""))
