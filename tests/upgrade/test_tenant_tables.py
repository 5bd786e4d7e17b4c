"""Tables with ``distribute_by`` from 267f1499 keep their unique entries where that release put them."""

from functools import partial
from itertools import count

import pytest
from psycopg import errors

from cluster import features
from tests.cluster.test_check import check, findings
from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import LAST_COMMITS, unpack
from tests.lib.servers import has_spread
from tests.upgrade.test_rolling import is_raised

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
            f"ALTER CLUSTER SET version = {features.TENANTS.version}",
            "CREATE UNIQUE INDEX ON older (email, id, tenant)",
            "REINDEX TABLE mixed",
            BY_ID,
        ):
            query(first, step)
            for table, own in numbers.items():
                require_unique(cluster.nodes, table, own)
        assert findings(check(first, "WAIT")) == []


def test_nullable_tenants_wait_for_the_cluster_version(tmp_path):
    shard = "ALTER TABLE t SET (distribute_by = 'org NULL')"
    advice = "SELECT action, reason FROM nodedb_internal.distribution_advice"
    with running_cluster(tmp_path, 1, version=features.NULL_TENANTS.version - 1) as cluster:
        db = cluster.nodes[0].connect()
        db.execute("SET nodedb.distribute_by = org; SET nodedb.distribute_nullable = on")
        db.execute("CREATE TABLE t (org int); INSERT INTO t VALUES (1), (NULL)")
        for text in (
            shard,
            "CREATE TABLE u (org int) WITH (distribute_by = 'org NULL')",
        ):
            with pytest.raises(errors.ObjectNotInPrerequisiteState):
                db.execute(text)
        reason = f"org is nullable, which needs cluster version {features.NULL_TENANTS.version}"
        assert db.execute(advice).fetchall() == [("leave", reason)]
        db.execute(f"ALTER CLUSTER SET version = {features.NULL_TENANTS.version}")
        db.execute(shard)
        assert db.execute("SELECT count(*) FROM t WHERE org IS NULL").fetchall() == [(1,)]


@pytest.mark.slow
def test_the_release_before_nullable_tenants_shares_a_cluster(tmp_path):
    def restart(node):
        assert node.stop() == 0
        node.environment = {}
        node.start()
        wait_for(partial(is_ready, node), READY_SECONDS, "a ready node")

    def require_rows(expected):
        found = "SELECT org FROM t WHERE n BETWEEN 1 AND 3 ORDER BY n"
        for node in cluster.nodes:
            assert query(node, found) == expected

    shard = "ALTER TABLE t SET (distribute_by = 'org NULL')"
    old = unpack(LAST_COMMITS[features.NULL_TENANTS.version - 1], tmp_path / "old")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        first, *others = cluster.nodes
        restart(first)
        query(first, "CREATE TABLE t (id int PRIMARY KEY, org int NOT NULL, n int, note text)")
        query(first, "CREATE INDEX ON t (n)")
        query(first, "INSERT INTO t SELECT g, g, g FROM generate_series(1, 200) g")
        query(first, "ALTER TABLE t SET (distribute_by = 'org')")
        query(first, "ALTER DATABASE nodedb SET nodedb.distribute_nullable = on")
        with pytest.raises(errors.ObjectNotInPrerequisiteState):
            query(first, shard)
        require_rows([(1,), (2,), (3,)])
        for node in others:
            restart(node)
        wait_for(partial(is_raised, first), READY_SECONDS, "the new version")
        query(first, shard)
        query(first, "ALTER TABLE t ALTER org DROP NOT NULL")
        query(first, "UPDATE t SET org = NULL WHERE id = 2")
        restart(first)
        require_rows([(1,), (None,), (3,)])
        assert findings(check(first, "WAIT")) == []
