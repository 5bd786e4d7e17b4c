"""Tables with ``distribute_by`` from 267f1499 keep their unique entries where that release put them."""

from functools import partial
from itertools import count

import pytest
from psycopg import errors

from tests.cluster.test_check import check, findings
from tests.fault.test_cluster_change import READY_SECONDS
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.servers import has_spread
from tests.lib.upgrading import start_all, upgrade_all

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


@pytest.mark.timeout(600)
def test_unique_keys_hold_after_an_upgrade(tmp_path, release):
    old, numbers = release("267f1499"), {"older": count(1), "reindexed": count(1)}
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        first = cluster.nodes[0]
        wait_for(partial(has_spread, cluster), READY_SECONDS, "rows led by every node")
        for table, own in numbers.items():
            query(first, TABLE.format(table))
            require_unique(cluster.nodes, table, own)
        upgrade_all(cluster.nodes)
        for table, own in numbers.items():
            require_unique(cluster.nodes, table, own)
        for step in (
            "CREATE UNIQUE INDEX ON older (email, id, tenant)",
            "REINDEX TABLE reindexed",
            BY_ID,
        ):
            query(first, step)
            for table, own in numbers.items():
                require_unique(cluster.nodes, table, own)
        assert findings(check(first, "WAIT")) == []


def test_the_tenant_column_of_an_earlier_release_becomes_nullable(tmp_path, release):
    def require_rows(expected):
        found = "SELECT org FROM t WHERE n BETWEEN 1 AND 3 ORDER BY n"
        for node in cluster.nodes:
            assert query(node, found) == expected

    old = release("c6f27bdb")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        first = cluster.nodes[0]
        query(first, "CREATE TABLE t (id int PRIMARY KEY, org int NOT NULL, n int, note text)")
        query(first, "CREATE INDEX ON t (n)")
        query(first, "INSERT INTO t SELECT g, g, g FROM generate_series(1, 200) g")
        query(first, "ALTER TABLE t SET (distribute_by = 'org')")
        upgrade_all(cluster.nodes)
        require_rows([(1,), (2,), (3,)])
        query(first, "ALTER TABLE t SET (distribute_by = 'org NULL')")
        query(first, "ALTER TABLE t ALTER org DROP NOT NULL")
        query(first, "UPDATE t SET org = NULL WHERE id = 2")
        assert first.stop() == 0
        start_all([first])
        require_rows([(1,), (None,), (3,)])
        assert findings(check(first, "WAIT")) == []
