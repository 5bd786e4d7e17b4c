"""Rows about slots, and about the sessions that send changes, of all nodes.

Source: PostgreSQL docs, "pg_replication_slots", "pg_stat_replication", "pg_stat_replication_slots".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.derived.feed.lsn import lsn_of
from nodedb.session.context.replication_progress import (
    ReplicationProgress,
    WalSender,
)
from nodedb.session.context.reports import ReplicationReport
from nodedb.session.statements.admin.node_reports import reports
from nodedb.session.statements.views.activity_rows import INSUFFICIENT, activity_rows
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row


async def slot_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_replication_slots."""
    node = session.node
    await node.slots.catch_up(session.interrupts)
    slots, found = node.slots.all(), []
    kept, limit = await node.slots.kept_bytes(session.interrupts) if slots else (0, -1)
    for slot in slots:
        database, lsn = node.metadata.catalog.get(slot.database_id), lsn_of(slot.confirmed)
        idle = node.slots.inactive_seconds(slot)
        since = None if idle is None else round(session.now() - round(idle * 1e6), -3)
        reason = "idle_timeout" if slot.is_lost == "idle" else "wal_removed"
        found.append(
            (
                *(slot.name, slot.plugin, "logical", slot.database_id, database and database.name),
                *(
                    bool(slot.is_temporary),
                    bool(slot.process_id),
                    slot.process_id or None,
                    None,
                    None,
                ),
                *(None if slot.is_lost else lsn, lsn, "lost" if slot.is_lost else "reserved"),
                *(None if slot.is_lost or limit < 0 else limit - kept, False),
                *(None, since, False, reason if slot.is_lost else None),
                *(slot.failover, False),
            )
        )
    return list(found)


async def report_replication(node: NodeContext) -> ReplicationReport:
    """Return how far a node's senders and receivers are, and what it has decoded."""
    senders = {
        pid: sender.progress
        for pid, each in node.sessions.local.items()
        if (sender := each.attached.find(WalSender))
    }
    progress = node.attached.ensure(ReplicationProgress)
    decoded = [(*key, counts) for key, counts in progress.decoded.items()]
    return ReplicationReport(senders, decoded, progress.receivers)


async def sender_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_stat_replication."""
    told = await reports(session, "replication", report_replication)
    senders = {pid: progress for report in told for pid, progress in report.senders.items()}
    found: list[Row] = []
    for each in await activity_rows(session) if senders else ():
        if (progress := senders.get(each.pid)) is None:
            continue
        who = each.pid, each.usesysid, each.usename, each.application_name
        where = each.client_addr, None, each.client_port, each.backend_start, None
        facts = (
            progress.state,
            *(lsn or None for lsn in (progress.sent_lsn, *progress.reached)),
            *(None if lag is None else (0, 0, lag) for lag in progress.lags),
            *(0, "async", progress.replied_at or None),
        )
        found.append(
            (*who, *where, *((None,) * len(facts) if each.query == INSUFFICIENT else facts))
        )
    return found


async def decoded_rows(session: SessionContext) -> list[Row]:
    """Return the rows of pg_stat_replication_slots; nothing is spilled, or sent while open."""
    slots, found = session.node.slots.all(), []
    told = await reports(session, "replication", report_replication) if slots else []
    for slot in slots:
        key = slot.name, slot.created
        own = [each[2] for report in told for each in report.decoded if each[:2] == key]
        totals = sum(c.transactions for c in own), sum(c.byte_count for c in own)
        found.append(
            (slot.name, *(0,) * 6, *totals, max((c.reset_at for c in own), default=0) or None)
        )
    return list(found)


async def reset_decoded(session: SessionContext, name: str | None) -> None:
    """Have all nodes forget what they have counted for a slot, or for all."""
    slots = [slot for slot in session.node.slots.all() if name in (None, slot.name)]
    if name is not None and not slots:
        raise InvalidParameterValue(f'replication slot "{name}" does not exist')
    arguments = session.now(), *(slot.created for slot in slots)
    await reports(
        session, "replication's reset", partial(reset_decoded_here, arguments=arguments), arguments
    )


async def reset_decoded_here(node: NodeContext, arguments: tuple[int, ...]) -> None:
    """Forget a node's counts; ``arguments`` are the time, then ``created`` of the slots."""
    now, *created = arguments
    for slot in node.slots.all():
        if slot.created in created:
            counts = node.attached.ensure(ReplicationProgress).decoded_from(slot)
            counts.transactions, counts.byte_count, counts.reset_at = 0, 0, now
