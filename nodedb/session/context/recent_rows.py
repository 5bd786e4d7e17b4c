"""Where a session's statements have found their rows: in which vshard, and of which tenant.

The running statement's load is counted for that place. The next statement, if it names no tenant,
looks there first (``nodedb.session.execution.tenants``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.session.plans.process_ids import node_of

if TYPE_CHECKING:
    from nodedb.session.context.node_services import NodeServices
    from nodedb.txn.groups.confinement import RowTenant


class RecentRows:
    """A statement is told from the next by its ``query_start``: the fast path resets nothing."""

    __slots__ = (
        "_client_node_id",
        "_first_tenant",
        "_load",
        "_node",
        "likely_tenant",
        "tenant_named_at",
        "vshard",
    )

    def __init__(self, node: NodeServices[Any], process_id: int) -> None:
        self._node = node
        self._load = node.statements.load
        self._client_node_id = node_of(process_id)
        self.vshard = -1
        """The vshard that the running statement is counted for; -1 while it has used no table."""
        self.likely_tenant: RowTenant | None = None
        """The tenant that was named last, or that the gateway has hinted at."""
        self.tenant_named_at = 0
        """The ``query_start`` of the last statement that has named a tenant."""
        self._first_tenant: RowTenant | None = None
        """The first tenant that this statement has named."""

    def note_tenant(self, tenant: RowTenant, query_start: int) -> None:
        """Note that the running statement names a tenant."""
        self.likely_tenant = tenant
        if self.tenant_named_at != query_start:
            self._first_tenant, self.tenant_named_at = tenant, query_start

    def count_load(self, vshard: int, bucket: int, query_start: int) -> None:
        """Count a sampled statement: in a cluster for the first tenant that it has named, if any.

        ``bucket`` is that of its duration (``nodedb.runtime.latency``).
        """
        tenant, counted = self._first_tenant, None
        if tenant and self.tenant_named_at == query_start and self._node.colleagues is not None:
            vshard, counted = tenant.vshard, (tenant.table.storage_id, tuple(tenant.values))
        self._load.add(vshard, bucket, self._client_node_id, counted)
