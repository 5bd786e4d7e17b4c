"""pg_stat_ssl: how each client of the client's process is connected.

Source: PostgreSQL docs, "pg_stat_ssl". Of another role's clients only
those see anything who may read its statistics.
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING

from nodedb.session.statements.admin.asking import of_clients_node
from nodedb.session.statements.views.activity_rows import READ_ALL_STATS
from sql.access import acl

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row


async def tls_rows(session: SessionContext) -> list[Row]:
    """Return the rows that a session may see."""
    node = session.node
    roles = acl.roles_of(node.metadata.catalog, session.user_id, session.database_id)
    sees_all = session.catalog().is_superuser or READ_ALL_STATS in roles
    return [
        (*facts, None if serial is None else Decimal(serial), issuer)  # A number travels as text.
        for user_id, *facts, serial, issuer in await _connections(session)
        if sees_all or user_id in roles
    ]


@of_clients_node("tls")
def _connections(session: SessionContext) -> list[Row]:
    """Return the session user of each connection, followed by its row."""
    sessions = session.node.sessions
    connections = {} if sessions.front_end is None else sessions.front_end.tls_facts()
    return [
        (sessions.local[process_id].session_user_id, process_id, *facts)
        for process_id, facts in connections.items()
        if process_id in sessions.local
    ]
