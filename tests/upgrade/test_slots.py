"""A slot of an earlier release goes on after an upgrade, from the LSNs that its consumer has."""

from tests.fault.test_cluster_change import READY_SECONDS
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.subscribers import next_messages, replication_cursor
from tests.lib.upgrading import upgrade, upgrade_all

OPTIONS = {"proto_version": "1", "publication_names": "p"}
NET_EFFECT, EVERY_CHANGE = b"BIIC", b"BIIIDC"


def write(node, first):
    rows = f"INSERT INTO t SELECT generate_series({first}, {first} + 2)"
    query(node, f"{rows}; DELETE FROM t WHERE a = {first}")


def streamed(node, commit_count, start_lsn=0):
    """Return (LSN, message) without descriptions of tables, and confirm nothing."""
    found = []
    with replication_cursor(node.dsn()) as cursor:
        cursor.start_replication("s", start_lsn=start_lsn, options=OPTIONS)
        while kinds(found).count(b"C") < commit_count:
            (message,) = next_messages(cursor, 1)
            if message.payload[:1] != b"R":
                found.append((message.data_start, message.payload))
    active = "SELECT active FROM pg_replication_slots"
    wait_for(lambda: query(node, active) == [(False,)], READY_SECONDS, "a free slot")
    return found


def kinds(messages):
    return bytes(payload[0] for _, payload in messages)


def begin(node):
    query(node, "CREATE TABLE t (a int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
    query(node, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    write(node, 0)
    query(node, "SELECT pg_replication_slot_advance('s', pg_current_wal_lsn())")
    write(node, 10)
    write(node, 20)
    return streamed(node, 2)


def check_stream(node, before):
    write(node, 900)
    after = streamed(node, 3)
    assert kinds(after) == NET_EFFECT * 2 + EVERY_CHANGE
    assert after[: len(before)] == before
    assert [lsn for lsn, _ in after] == sorted(lsn for lsn, _ in after)
    second = len(NET_EFFECT)
    for stored_lsn, _ in (before[second - 1], before[second + 2]):  # A commit's, and a change's.
        assert streamed(node, 2, stored_lsn) == after[second:]


def test_a_standalone_node(tmp_path, release):
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release("4457c64")
        before = begin(node.start())
        upgrade(node)
        check_stream(node, before)
    finally:
        node.kill()


def test_a_cluster(tmp_path, release):
    old = release("4457c64")
    with running_cluster(tmp_path, 3, "--num-groups", "3", environment=old) as cluster:
        before = begin(cluster.nodes[0])
        upgrade_all(cluster.nodes)
        assert [streamed(node, 2) for node in cluster.nodes] == [before] * 3
        check_stream(cluster.nodes[0], before)
