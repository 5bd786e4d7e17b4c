"""pg_stat_ssl: how each client of this node is connected.

Source: PostgreSQL docs, "pg_stat_ssl". Of another role's clients only
those see anything who may read its statistics.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.statements.views.activity_rows import READ_ALL_STATS
from sql.access import acl

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row


def tls_rows(session: SessionContext) -> list[Row]:
    """Return the rows that a session may see."""
    node = session.node
    roles = acl.roles_of(node.metadata.catalog, session.user_id, session.database_id)
    sees_all = session.catalog().is_superuser or READ_ALL_STATS in roles
    return [
        (process_id, *facts)
        for process_id, facts in node.tls_facts().items()
        if process_id in node.sessions
        and (sees_all or node.sessions[process_id].session_user_id in roles)
    ]
