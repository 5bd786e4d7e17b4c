"""pg_stat_activity: what each session does, and what it waits for.

Shape: PostgreSQL's columns. A role that may not read another role's statistics sees that the
session is there, and no more. A session waits in one of these ways:

    Lock / transactionid, tuple, relation, object, advisory   as pg_locks says
    IO / WALSync          its commit is being made durable
    IO / DataFileRead     this process fetches pages for it
    Timeout / CheckpointWriteDelay   it pauses after a commit, for an overloaded disk
    Timeout / PgSleep     pg_sleep
    Client / ClientRead   for the next message (idle, or amid COPY FROM STDIN)
    Client / ClientWrite  for the client to take what was sent

Not waiting: all else, giving way to other sessions included.

Source: PostgreSQL docs, "The Cumulative Statistics System".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.waits import wait_of
from nodedb.runtime.statement_text import without_passwords
from nodedb.session.context.progress import Sleeping
from nodedb.session.context.replication_progress import ReplicationProgress, WalSender
from nodedb.session.context.reports import (
    SESSIONS_MAX,
    SLICE_SESSIONS,
    ActivityRow,
    SessionsReport,
)
from nodedb.session.context.session_list import AUTOVACUUM_WORKER
from nodedb.session.context.transaction_id import has_transaction_id
from nodedb.session.statements.admin.node_reports import let_others_run, reports
from nodedb.session.statements.views.lock_rows import waits_of
from sql.access import acl
from sql.catalog.descriptor import Database, Role
from sql.types.scalars.network import socket_inet
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Datum, Row

READ_ALL_STATS: Final = 3375
"""The role pg_read_all_stats."""
INSUFFICIENT: Final = "<insufficient privilege>"


async def activity_rows(session: SessionContext) -> list[ActivityRow]:
    """Return the rows of pg_stat_activity, of all nodes, as a session may see them."""
    told = await reports(session, "sessions", report_sessions)
    for report in told:
        if report.left_out:
            session.notice(
                "WARNING",
                "01000",
                f"{report.left_out} more sessions of node {report.node_id} are not shown",
            )
    found = merged(told)
    if session.node.transactions.lock_waits.cluster is not None:
        found = await _with_lock_waits(session, found)
    return as_seen_by(session, found)


def as_seen_by(session: SessionContext, found: list[ActivityRow]) -> list[ActivityRow]:
    """Return rows without what a session may not see of other roles."""
    catalog = session.catalog()
    if Change.WAIT_EVENT_NAMES in catalog.postgres.changes:
        found = [
            a._replace(wait_event="WalSync") if a.wait_event == "WALSync" else a for a in found
        ]
    roles = acl.roles_of(session.node.metadata.catalog, session.user_id, session.database_id)
    if catalog.is_superuser or READ_ALL_STATS in roles:
        return found
    return [each if each.usesysid in roles else _hidden(each) for each in found]


async def _with_lock_waits(session: SessionContext, rows: list[ActivityRow]) -> list[ActivityRow]:
    """Add the waits that only a row's leader, or the global lock manager, knows of."""
    if not any(each.state == "active" and each.pid != session.process_id for each in rows):
        return rows
    waits, names = await waits_of(session)
    events = {pid: wait_of(requests[0], names).locktype for pid, requests in waits.items()}
    return [
        each._replace(wait_event_type="Lock", wait_event=events[each.pid])
        if each.state == "active" and each.pid in events
        else each
        for each in rows
    ]


def merged(found: Iterable[SessionsReport]) -> list[ActivityRow]:
    """Put the reports of nodes together, each session once.

    A client whose statements another node runs is known to both. Amid a statement or a transaction
    block the one that works knows more: the locks it waits for, the transaction. Otherwise it may
    not have heard of the client's newest statement.
    """
    rows: dict[int, ActivityRow] = {}
    served: list[ActivityRow] = []
    for report in found:
        rows.update((activity.pid, activity) for activity in report.own)
        served += report.served
    for activity in served:
        if activity.state != "idle" or activity.pid not in rows:
            rows[activity.pid] = activity
    return [
        each._replace(client_addr=socket_inet(each.client_addr or "")) for each in rows.values()
    ]


async def report_sessions(node: NodeContext, text_bytes_max: int | None = None) -> SessionsReport:
    """Describe the sessions that a node knows, with so much of each statement at most."""
    client_waits = node.sessions.client_waits()
    sessions = [*node.sessions.all(), *node.sessions.analyzing.values()]
    report = SessionsReport(node.node_id, [], [], max(len(sessions) - SESSIONS_MAX, 0))
    for number, other in enumerate(sessions[:SESSIONS_MAX], 1):
        if other.is_closed:
            continue
        is_own = other.remote_front_end is None or other.process_id in node.sessions.local
        rows = report.own if is_own else report.served
        rows.append(_activity(other, client_waits, text_bytes_max))
        if number % SLICE_SESSIONS == 0:
            await let_others_run(node)
    return report


def _backend_type(other: SessionContext) -> str:
    if other.node.attached.ensure(ReplicationProgress).is_receiver(other.process_id):
        return "logical replication worker"
    if other.node.sessions.is_own_work(other.process_id):
        return AUTOVACUUM_WORKER
    return "client backend" if other.attached.find(WalSender) is None else "walsender"


def _activity(
    other: SessionContext, client_waits: dict[int, str], text_bytes_max: int | None
) -> ActivityRow:
    snapshot = other.node.metadata.catalog
    database, role = snapshot.get(other.database_id), snapshot.get(other.session_user_id)
    block = other.block
    transaction = block.transaction
    has_id = transaction is not None and has_transaction_id(other)
    wait = wait_event(other, client_waits)
    activity = ActivityRow(
        datid=other.database_id,
        datname=database.name if isinstance(database, Database) else None,
        pid=other.process_id,
        leader_pid=None,
        usesysid=other.session_user_id,
        usename=role.name if isinstance(role, Role) else None,
        application_name=other.settings.get("application_name"),
        client_addr=other.client.address or None,
        client_hostname=None,
        client_port=other.client.port,
        backend_start=other.client.connected_at,
        xact_start=None if transaction is None or block.state == "failed" else block.started_at,
        query_start=other.query_start if other.query_text else None,
        state_change=other.state_change,
        wait_event_type=wait[0],
        wait_event=wait[1],
        state=_state(other),
        backend_xid=transaction.xid if transaction is not None and has_id else None,
        backend_xmin=_oldest_visible(other),
        query_id=None,
        query=_clipped(other, text_bytes_max),
        backend_type=_backend_type(other),
    )
    if other.settings.get("track_activities") == "on":
        return activity
    return activity._replace(
        xact_start=None,
        query_start=None,
        state_change=None,
        wait_event_type=None,
        wait_event=None,
        state="disabled",
        query="",
    )


def _hidden(activity: ActivityRow) -> ActivityRow:
    """Return what any role may see of a session."""
    return activity._replace(
        client_addr=None,
        client_port=None,
        backend_start=None,
        xact_start=None,
        query_start=None,
        state_change=None,
        wait_event_type=None,
        wait_event=None,
        state=None,
        query=INSUFFICIENT,
        backend_type=None,
    )


def _state(session: SessionContext) -> str:
    if session.is_running:
        return "active"
    state = session.block.client_state
    if state == "failed":
        return "idle in transaction (aborted)"
    return "idle" if state == "idle" else "idle in transaction"


def _oldest_visible(session: SessionContext) -> int | None:
    """Return the transaction whose traces must be kept for a session's snapshot.

    Its own xid stands for all that it may not see.
    """
    transaction = session.block.transaction
    if transaction is None or not transaction.is_active or not transaction.snapshot:
        return None
    return transaction.xid if session.is_running or transaction.is_snapshot else None


def wait_event(
    session: SessionContext, client_waits: dict[int, str]
) -> tuple[str, str] | tuple[None, None]:
    """Return (type, event) of what a session waits for; ``client_waits`` is the front end's."""
    locks = session.node.transactions.locks
    request = locks.request_of(str(session.process_id))
    if request is not None:
        return "Lock", wait_of(request, locks.names).locktype
    if not session.is_running:
        return "Client", "ClientRead"
    transaction = session.block.transaction
    if transaction is not None and not transaction.is_active and session.block.state != "failed":
        return "IO", "WALSync"
    if session.process_id in session.node.transactions.replicator.applier.throttle.pausing:
        return "Timeout", "CheckpointWriteDelay"
    if session.interrupts.disk_waits:
        return "IO", "DataFileRead"
    if session.attached.find(Sleeping):
        return "Timeout", "PgSleep"
    event = client_waits.get(session.process_id)
    return (None, None) if event is None else ("Client", event)


def _clipped(session: SessionContext, bytes_max: int | None) -> str:
    """Return the text of the statement, at most ``track_activity_query_size`` - 1 bytes of it."""
    limit = int(session.settings.get("track_activity_query_size")) - 1
    if bytes_max is not None:
        limit = min(limit, bytes_max)
    text = without_passwords(session.query_text[:limit])
    if len(text) * 4 <= limit:
        return text
    return text.encode()[:limit].decode(errors="ignore")


# Functions on one backend; backends are numbered by their process ids.

_FACTS: Final[dict[str, str]] = {
    "pid": "pid",
    "dbid": "datid",
    "userid": "usesysid",
    "activity": "query",
    "activity_start": "query_start",
    "client_addr": "client_addr",
    "client_port": "client_port",
    "start": "backend_start",
    "wait_event": "wait_event",
    "wait_event_type": "wait_event_type",
    "xact_start": "xact_start",
}


def backend_fact(rows: Sequence[Row], backend_id: int, fact: str) -> Datum:
    """Return what ``pg_stat_get_backend_<fact>`` says of a backend, NULL if there is none.

    ``rows`` are those of pg_stat_activity.
    """
    found = next((a for a in rows if isinstance(a, ActivityRow) and a.pid == backend_id), None)
    if found is None:
        is_text = fact in ("activity", "wait_event", "wait_event_type")
        return "<backend information not available>" if is_text else None
    if fact.startswith("wait_event") and found.backend_type is None:
        return INSUFFICIENT
    value: Datum = getattr(found, _FACTS[fact])
    return value
