"""The rows of ``nodedb_internal.busy_tenants``: the tenants that all processes work for most.

A tenant's values are data. A role sees them only if it could select them from every row of a table
by which they were counted. Members of pg_monitor get the other rows too, but without the values.
"""

from __future__ import annotations

from collections import defaultdict
from functools import cache, partial
from typing import TYPE_CHECKING

from nodedb.session.context.reports import BusyTenant
from nodedb.session.statements.admin.node_reports import Pacer, may_monitor, quick_reports
from nodedb.session.statements.views.hot_key_rows import may_see_values
from nodedb.session.statements.views.lock_rows import tables_by_storage
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row


async def report_tenants(node: NodeContext) -> list[BusyTenant]:
    """Return the tenants for which this process has lately run the most statements."""
    tables, pacer, found = tables_by_storage(node.metadata.catalog), Pacer(node), []
    plain = FormatContext()
    for vshard, (storage_id, values), rate in node.statements.load.tenants.busiest(
        node.clock.monotonic()
    ):
        table = tables.get(storage_id)
        if table is not None and not table.temporary_session and None not in values:
            pairs = zip(table.distribute_by, values, strict=True)
            texts = (text_output(table.columns[at].type, plain)(value) for at, value in pairs)
            found.append(BusyTenant(storage_id, ", ".join(texts), vshard, rate))
        await pacer.checkpoint()
    return found


async def busy_tenant_rows(session: SessionContext) -> list[Row]:
    """Return the tenants that the role may know of, the busiest first."""
    node, is_monitor = session.node, may_monitor(session)
    origin_of = cache(partial(_origin, session))
    rates: defaultdict[tuple[str, str, int], float] = defaultdict(float)
    readable = set()
    for report, _ in await quick_reports(session, "tenants", report_tenants):
        for tenant in report or ():
            database, is_readable = origin_of(tenant.storage_id)
            key = database, tenant.text, tenant.vshard
            if is_readable:
                readable.add(key)
            if database and (is_readable or is_monitor):
                rates[key] += tenant.rate
        await session.time_slice.checkpoint()
    rows: list[Row] = []
    for key in sorted(rates, key=rates.__getitem__, reverse=True):
        database, text, vshard = key
        group_id = node.cluster.group_of_vshard(vshard)
        leader_id = node.cluster.leader_of_group(group_id)
        machine_id = node.metadata.cluster.machine_of(leader_id) if leader_id else None
        shown = text if key in readable else None
        rows.append((database, shown, round(rates[key], 2), vshard, group_id, machine_id))
    return rows


def _origin(session: SessionContext, storage_id: int) -> tuple[str, bool]:
    """Return a table's database, "" if it is gone, and whether the role may see its tenants."""
    snapshot = session.node.metadata.catalog
    table = tables_by_storage(snapshot).get(storage_id)
    if table is None or (database := snapshot.get(snapshot.database_of(table))) is None:
        return "", False
    return database.name, may_see_values(session, table, table.distribute_by)
