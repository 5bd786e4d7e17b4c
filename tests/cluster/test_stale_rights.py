"""Stale reads of a role that may not read the past, on three real nodes (ADR 0187)."""

import pytest
from psycopg import errors

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.revocations import LEAKS, SCHEMA


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("rights"), 3) as cluster:
        query(cluster.nodes[0], SCHEMA)
        yield cluster


def stale(node, level="eventual"):
    return node.connect(user="ann", options=f"-c nodedb.read_consistency={level}")


def reads_here(client, table):
    plan = client.execute(f"EXPLAIN ANALYZE SELECT * FROM {table}").fetchall()
    return any("Follower Read: as of" in line for (line,) in plan)


def is_unavailable(node, text):
    try:
        assert stale(node).execute(text).fetchall() == []
    except errors.CannotConnectNow:
        return True
    return False


@pytest.mark.parametrize("level", ["eventual", "bounded_staleness:5"])
@pytest.mark.parametrize("begin", ["", "BEGIN READ ONLY"])
def test_a_revocation_counts_at_once(cluster, level, begin):
    admin = cluster.nodes[0].connect()
    clients = [stale(node, level) for node in cluster.nodes]
    for text in LEAKS:
        admin.execute("INSERT INTO member VALUES ('ann') ON CONFLICT DO NOTHING")
        admin.execute("REVOKE ALL ON card FROM ann; UPDATE card SET number = 'secret'")
        for client in clients:
            wait_for(lambda c=client: reads_here(c, "plain"), 10, "an answer of the replica")
        if "card" in text:
            admin.execute("UPDATE card SET number = 'xxxx'; GRANT SELECT ON card TO ann")
        else:
            admin.execute("DELETE FROM member")
        for _ in range(4):  # The later ones take the fast path.
            for client in clients:
                client.execute(begin)
                assert client.execute(text, prepare=True).fetchall() == []
                client.rollback()


@pytest.mark.parametrize("text", ["SET TRANSACTION", "BEGIN"])
def test_an_open_block_takes_its_time_under_a_stale_level(cluster, text):
    admin = cluster.nodes[1].connect(options="-c nodedb.read_consistency=eventual")
    wait_for(lambda: reads_here(admin, "plain"), 10, "an answer of the replica")
    middle = "SELECT (now() + '50 ms')::text FROM pg_sleep(0.1)"
    [(moment,)] = query(cluster.nodes[1], middle)
    query(cluster.nodes[1], "INSERT INTO vault VALUES (2, 'later')")
    counting = "SELECT count(*) FROM vault"
    wait_for(lambda: admin.execute(counting).fetchall() == [(2,)], 10, "the new row")
    admin.execute("BEGIN")
    admin.execute(f"{text} AS OF SYSTEM TIME '{moment}'")
    assert admin.execute(counting).fetchall() == [(1,)]
    admin.rollback()
    query(cluster.nodes[1], "DELETE FROM vault WHERE id = 2")


def test_a_grant_during_a_stale_block_opens_no_older_rows(cluster):
    node = cluster.nodes[1]
    query(node, "CREATE DATABASE open")
    admin = node.connect(dbname="open")
    admin.execute("""CREATE TABLE plain AS SELECT 1; GRANT SELECT ON plain TO ann;
        CREATE TABLE pin AS SELECT 'secret' AS code""")
    ann = node.connect(dbname="open", user="ann", options="-c nodedb.read_consistency=eventual")

    def begins_stale():
        ann.rollback()
        ann.execute("BEGIN READ ONLY")
        return reads_here(ann, "plain")

    wait_for(begins_stale, 10, "a block at the replica")
    admin.execute("UPDATE pin SET code = 'xxxx'; GRANT SELECT ON pin TO ann")
    granted = "SELECT has_table_privilege('pin', 'SELECT')"
    wait_for(lambda: ann.execute(granted).fetchone()[0], 10, "the grant")
    assert ann.execute("TABLE plain").fetchall() == [(1,)]
    with pytest.raises(errors.SerializationFailure, match="change of privileges"):
        ann.execute("TABLE pin")
    ann.rollback()
    ann.execute("BEGIN READ ONLY")
    assert ann.execute("TABLE pin").fetchall() == [("xxxx",)]
    ann.rollback()


def test_without_a_majority_only_whole_tables_are_read(cluster):
    survivor, *others = cluster.nodes
    query(survivor, "DELETE FROM member")
    ann = stale(survivor)
    wait_for(lambda: reads_here(ann, "plain"), 10, "an answer of the replica")
    for node in others:
        node.kill()
    for text in LEAKS[:2]:
        wait_for(lambda text=text: is_unavailable(survivor, text), 30, "the end of the lease")
    assert ann.execute("TABLE plain").fetchall() == [(1,)]
    ann.execute("BEGIN READ ONLY")
    assert ann.execute("TABLE plain").fetchall() == [(1,)]
    with pytest.raises(errors.InsufficientPrivilege, match="past of table"):
        ann.execute(LEAKS[2])
