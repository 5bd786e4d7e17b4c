"""Rows of the system views that show live state.

Sessions, locks, settings, prepared statements, cursors and statistics.

Shapes: the columns of PostgreSQL 15's views, then those that 18 added (``named_row``).
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.assignment import may_examine
from nodedb.session.execution.preparing import plan_restored
from nodedb.session.statements.sharding.advice import statement_advice_rows, table_advice_rows
from nodedb.session.statements.views.activity_rows import activity_rows
from nodedb.session.statements.views.cluster_rows import SYSTEM_ROWS, view_rows
from nodedb.session.statements.views.control_rows import CONTROL_VIEWS
from nodedb.session.statements.views.database_rows import DATABASE_VIEWS
from nodedb.session.statements.views.lock_rows import blocker_rows, lock_rows
from nodedb.session.statements.views.origin_rows import ORIGIN_VIEWS
from nodedb.session.statements.views.receiver_rows import failure_rows, receiver_rows
from nodedb.session.statements.views.replication_rows import decoded_rows, sender_rows, slot_rows
from nodedb.session.statements.views.statement_rows import (
    clients_text_rows,
    history_rows,
    statement_rows,
)
from nodedb.session.statements.views.table_rows import OBJECT_VIEWS
from nodedb.session.statements.views.tls_rows import tls_rows
from nodedb.txn.liveness.calls import started
from sql.errors import InsufficientPrivilege, SqlError
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row


def rows(session: SessionContext, view: str) -> list[Row]:
    """Return a live view's rows; views without any state here are empty."""
    make = _VIEWS.get(view)
    return [] if make is None else make(session)


async def cluster_rows(session: SessionContext, view: str) -> Sequence[Row]:
    """Return the rows of a live view for which other nodes may be asked."""
    return await _CLUSTER_VIEWS[view](session)


def _settings(session: SessionContext) -> list[Row]:
    result: list[Row] = []
    socket = session.settings.client_socket
    for variable in session.settings.listed():
        if not may_examine(session, variable.name):
            continue
        values = variable.values.split("/") if variable.values else None
        value = session.settings.get(variable.name)
        array = None if values is None else ArrayValue(tuple(values), (len(values),), (1,))
        result.append(
            (
                variable.name,
                (socket and socket.shown(variable.name)) or value,
                variable.unit or None,
                variable.category,
                variable.description,
                None,
                variable.context,
                variable.kind,
                "default" if value == variable.default else "session",
                variable.minimum or None,
                variable.maximum or None,
                array,
                variable.default,
                variable.default,
                None,
                None,
                False,
            )
        )
    return result


def _prepared(session: SessionContext) -> list[Row]:
    for prepared in session.prepared.values():
        if prepared.is_unplanned:
            with contextlib.suppress(SqlError):  # Its types are not known then.
                plan_restored(session, prepared)
    return [
        (
            p.name,
            p.text,
            p.prepared_at,
            ArrayValue(tuple(t.oid for t in p.parameter_types), (len(p.parameter_types),), (1,))
            if p.parameter_types
            else ArrayValue((), (), ()),
            p.from_sql,
            0,
            0,
            None if p.columns is None else ArrayValue(tuple(c.type.oid for c in p.columns)),
        )
        for p in session.prepared.values()
        if p.name
    ]


def _cursors(session: SessionContext) -> list[Row]:
    """List the cursors, and the portals that the extended protocol made.

    The unnamed one exists only while it runs what asks for this list: all else replaces it.
    """
    return [
        (
            p.name,
            p.query_text,
            p.is_held,
            p.is_binary,
            p.is_scrollable,
            p.created_at or session.query_start,
        )
        for p in session.portals.values()
        if p.name or p.query_text == session.query_text
    ]


def _transaction_id(session: SessionContext) -> list[Row]:
    """Return the newest provisional xid and the newest real one, from which ``age`` counts."""
    own = session.block.ensure_transaction(session.query_start)
    return [(own.id,), (own.number or session.node.transactions.ids.newest + 1,)]


async def _notification_usage(session: SessionContext) -> list[Row]:
    hub = session.node.notifications
    if hub.announcer is not None:
        await session.interrupts.wait(started(hub.announcer.measure_backlogs()))
    return [(min(hub.usage, 1.0),)]


def _channels(session: SessionContext) -> list[Row]:
    return [(channel,) for channel in session.channels]


async def _index_builds(session: SessionContext) -> list[Row]:
    return await session.node.schema_changes.all_rows(session.interrupts)


def _start_time(session: SessionContext) -> list[Row]:
    return [(sql_timestamp((session.gateway or session.node).started_us),)]


def _ddl_audit(session: SessionContext) -> list[Row]:
    """Return which role committed which catalog changes, oldest first; for superusers."""
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege("permission denied for view nodedb_ddl_audit")
    return [
        (
            record.index,
            record.committed_at or None,
            record.user,
            record.process_id or None,
            record.client or None,
            ArrayValue(record.statements, (len(record.statements),), (1,))
            if record.statements
            else ArrayValue((), (), ()),
        )
        for record in session.node.metadata.audit.records()
    ]


_VIEWS: Final[dict[str, Callable[[Any], list[Row]]]] = {
    "pg_settings": _settings,
    "pg_prepared_statements": _prepared,
    "pg_cursors": _cursors,
    "pg_listening_channels": _channels,
    "nodedb_ddl_audit": _ddl_audit,
    "start time": _start_time,
    "transaction id": _transaction_id,
}
_CLUSTER_VIEWS: Final[dict[str, Callable[[Any], Awaitable[Sequence[Row]]]]] = {
    "pg_locks": lock_rows,
    "pg_replication_slots": slot_rows,
    "pg_stat_replication": sender_rows,
    "pg_stat_replication_slots": decoded_rows,
    "pg_stat_subscription": receiver_rows,
    "pg_stat_subscription_stats": failure_rows,
    "pg_stat_progress_create_index": _index_builds,
    "blockers": blocker_rows,
    "pg_stat_activity": activity_rows,
    "pg_stat_ssl": tls_rows,
    "pg_stat_statements": clients_text_rows,
    "notification usage": _notification_usage,
    **CONTROL_VIEWS,
    **DATABASE_VIEWS,
    **OBJECT_VIEWS,
    **ORIGIN_VIEWS,
    "statements": statement_rows,
    "statements' history": history_rows,
    **{name: partial(view_rows, view=view) for name, view in SYSTEM_ROWS},
    "nodedb_internal.distribution_advice": table_advice_rows,
    "nodedb_internal.distribution_statements": statement_advice_rows,
}
