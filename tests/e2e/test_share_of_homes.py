"""One tenant's schemas leave homes for the other tenants."""

import pytest

from tests.e2e.test_ceilings import Tenant
from tests.lib import planted_node

HOMES = "SELECT DISTINCT vshard_id FROM nodedb_internal.table_distributions"


@pytest.mark.distribution("auto")
def test_a_tenant_gets_half_through_all_nodes_together(serve, tmp_path, monkeypatch):
    planted_node.plant(monkeypatch, planted_node.has_sixteen_homes)
    with serve(tmp_path) as server:
        greedy = Tenant(server)
        greedy.run("CREATE TABLE t ()")
        for n, run in enumerate(greedy.sessions * 6):
            run(f"SET nodedb.home = schema; CREATE SCHEMA s{n}; CREATE TABLE s{n}.t ()")
        taken = greedy.admin(HOMES).fetchall()
        assert len(taken) == 8
        later = Tenant(server)
        later.run("CREATE TABLE t ()")
        assert later.admin(HOMES).fetchone() not in [None, (None,), *taken]
