"""SHOW LOCK WAITS: blocked sessions and their blockers, so an operator can end the right one.

Every process is asked for its own lock tables, so no leader is needed. Of other roles' sessions
each role sees what pg_stat_activity shows it.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.waits import blockers_of, wait_of
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.reports import SessionWait, WaitsReport
from nodedb.session.plans.process_ids import node_of
from nodedb.session.statements.admin.node_reports import Pacer, may_monitor, quick_reports
from nodedb.session.statements.views.activity_rows import as_seen_by, merged, report_sessions
from nodedb.session.statements.views.named_rows import internal_row
from nodedb.txn.locking.wait_graph import WaitGraph
from sql.types.scalars.network import host_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.kv.locks.table import LockNames, LockRequest
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.reports import ActivityRow
    from sql.types.base import Datum, Row

BLOCKERS_MAX: Final = 8
"""Shown of each waiter: in a line of a thousand, each waits for all before it."""
WAITS_MAX: Final = 10_000


async def report_waits(node: NodeContext) -> WaitsReport:
    """Return the waits that a process knows whole, or else its part of the cluster's."""
    waits = node.transactions.lock_waits
    if waits.cluster is not None:
        return WaitsReport([], waits.cluster.report())
    return WaitsReport(await _described(node, waits.locks.waiting(), waits.locks.names), None)


async def _described(
    node: NodeContext, requests: Iterable[LockRequest], names: LockNames
) -> list[SessionWait]:
    pacer, found = Pacer(node), []
    for request in islice(requests, WAITS_MAX):
        blockers = [int(each.deadlock_name) for each in blockers_of(request, names)[:BLOCKERS_MAX]]
        if blockers and request in request.lock.queue:  # Else it has ended meanwhile.
            wait, resource = wait_of(request, names), request.lock.resource
            if isinstance(resource, bytes):
                resource = names.relation(resource, is_row=True)[0]
            relation_id = resource if isinstance(resource, int) else 0
            process_id = int(request.owner.deadlock_name)
            what = wait.locktype, wait.mode, relation_id
            found.append(SessionWait(process_id, *what, request.since_us, blockers))
        await pacer.checkpoint()
    return found


async def lock_wait_rows(session: SessionContext) -> list[Row]:
    """Return a row for each waiter and blocker, the longest wait first."""
    node = session.node
    answers = await quick_reports(session, "waits", report_waits)
    waits = [wait for report, _ in answers if report is not None for wait in report.waits]
    parts = {a.node_id: r.part for r, a in answers if r is not None and r.part is not None}
    graph = WaitGraph(parts, node.transactions.locks.names)
    waits += await _described(node, [r for each in graph.requests.values() for r in each], graph)
    if not waits:
        return []
    told = await quick_reports(session, "sessions", report_sessions, warns=False)
    seen = as_seen_by(session, merged(report for report, _ in told if report is not None))
    sessions = {each.pid: each for each in seen}
    waiting = {wait.process_id for wait in waits}
    now_us = node.clock.wall_us()
    rows: dict[tuple[int, int], Row] = {}
    for wait in sorted(waits, key=lambda each: each.since_us or now_us):
        columns = _wait_columns(node, wait, now_us)
        columns |= _session_columns(node, "waiter", wait.process_id, sessions)
        if (waiter := sessions.get(wait.process_id)) is not None:
            columns["database"] = waiter.datname
            if waiter.datid != session.database_id and not may_monitor(session):
                columns.pop("relation", None)  # pg_class would not tell its name either.
        for blocker in wait.blockers:
            other = dict(_session_columns(node, "blocker", blocker, sessions))
            other["blocker_is_waiting"] = blocker in waiting
            rows.setdefault((wait.process_id, blocker), internal_row("lock_waits", columns | other))
        await session.time_slice.checkpoint()
    return list(rows.values())


def _wait_columns(node: NodeContext, wait: SessionWait, now_us: int) -> dict[str, Datum]:
    columns: dict[str, Datum] = {"locktype": wait.locktype, "mode": wait.mode}
    relation = node.metadata.catalog.get(wait.relation_id) if wait.relation_id else None
    if relation is not None:
        columns["relation"] = relation.name
    if wait.since_us:
        columns["waiting_since"] = sql_timestamp(wait.since_us)
        columns["wait_seconds"] = round(max(now_us - wait.since_us, 0) / 1e6, 3)
    return columns


def _session_columns(
    node: NodeContext, side: str, process_id: int, sessions: dict[int, ActivityRow]
) -> Iterator[tuple[str, Datum]]:
    """Yield nothing of a session that nobody has reported, not even its id."""
    if process_id <= 0:
        return
    yield f"{side}_pid", process_id
    yield f"{side}_node_id", node.metadata.cluster.machine_of(node_of(process_id))
    if (found := sessions.get(process_id)) is not None:
        address = found.client_addr
        yield f"{side}_user", found.usename
        yield f"{side}_application", found.application_name
        yield f"{side}_client", address and f"{host_text(address)}:{found.client_port}"
        yield f"{side}_state", found.state
        yield f"{side}_query", found.query
        yield f"{side}_xact_start", found.xact_start
