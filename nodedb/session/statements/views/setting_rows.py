"""``nodedb_internal.node_settings``: the start settings that are in force at each node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.membership.info import secret_hash
from nodedb.runtime.config.shown import SECRET_HASH, shown_settings
from nodedb.session.statements.admin.node_reports import quick_reports

if TYPE_CHECKING:
    from nodedb.runtime.config.shown import ShownSetting
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row


async def report_settings(node: NodeContext) -> list[ShownSetting]:
    """Return the settings of a process's node."""
    if node.config is None:
        return []
    hashed = "" if node.config.is_enclosed else secret_hash(node.cluster_secret)
    return [*shown_settings(node.config), (SECRET_HASH, hashed, not hashed)]


async def node_setting_rows(session: SessionContext) -> list[Row]:
    """Return those of each node that answers; the secret's hash only to superusers."""
    cluster = session.node.metadata.cluster
    told = {
        cluster.machine_of(answer.node_id): report
        for report, answer in await quick_reports(session, "settings", report_settings)
        if report is not None
    }
    is_superuser = session.catalog().is_superuser
    return [
        (node_id, name, value if is_superuser or name != SECRET_HASH else None, is_default)
        for node_id, report in sorted(told.items())
        for name, value, is_default in report
    ]
