"""Tables with ``distribute_by`` from 267f1499 keep their unique entries where that release put them."""

from functools import partial
from itertools import count

import pytest
from psycopg import errors

from sql.ddl.upgrades.newer import TENANTS_VERSION
from tests.cluster.test_check import check, findings
from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import unpack
from tests.lib.servers import has_spread

TABLE = """CREATE TABLE {} (tenant int, id int, email text, PRIMARY KEY (tenant, id),
    UNIQUE (tenant, email)) WITH (distribute_by = 'tenant')"""
BY_ID = "ALTER TABLE older SET (distribute_by = 'id')"
TENANTS = range(1, 6)


def require_unique(nodes, table, numbers):
    """Insert through each node, and find each key taken through the next, as well as the first."""
    for node, other in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
        number = next(numbers)
        values = ", ".join(f"({tenant}, {number}, {number})" for tenant in TENANTS)
        query(node, f"INSERT INTO {table} VALUES {values}")
        with other.connect() as connection:
            for tenant, email in ((t, e) for t in TENANTS for e in (1, number)):
                found = f"SELECT id FROM {table} WHERE tenant = {tenant} AND email = '{email}'"
                assert connection.execute(found).fetchall() == [(email,)]
                with pytest.raises(errors.UniqueViolation):
                    connection.execute(f"INSERT INTO {table} VALUES ({tenant}, 0, {email})")


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_unique_keys_hold_throughout_a_rolling_upgrade(tmp_path):
    old, numbers = unpack("267f1499", tmp_path / "old"), {"older": count(1), "mixed": count(1)}
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        first = cluster.nodes[0]
        wait_for(partial(has_spread, cluster), READY_SECONDS, "rows led by every node")
        query(first, TABLE.format("older"))
        require_unique(cluster.nodes, "older", numbers["older"])
        for node in cluster.nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            wait_for(partial(is_ready, node), READY_SECONDS, "a ready node")
            if node is first:
                query(first, TABLE.format("mixed"))
                with pytest.raises(errors.ObjectNotInPrerequisiteState):
                    query(first, BY_ID)
            for table, own in numbers.items():
                require_unique(cluster.nodes, table, own)
        for step in (
            f"ALTER CLUSTER SET version = {TENANTS_VERSION}",
            "CREATE UNIQUE INDEX ON older (email, id, tenant)",
            "REINDEX TABLE mixed",
            BY_ID,
        ):
            query(first, step)
            for table, own in numbers.items():
                require_unique(cluster.nodes, table, own)
        assert findings(check(first, "WAIT")) == []
