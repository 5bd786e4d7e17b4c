"""A statement that has had an effect outside its transaction does not run again at any node."""

import pytest

from tests.lib.cluster_process import RECOVERY_SECONDS, query, wait_for
from tests.lib.forwarding import await_blocked, home_group, in_thread, is_forwarded, roles
from tests.lib.servers import default_cluster

pytestmark = [pytest.mark.timeout(180), pytest.mark.distribution("auto")]
SCHEMA = """
    CREATE TABLE t (id int PRIMARY KEY, n int);
    INSERT INTO t VALUES (1, 0);
    CREATE TABLE events (data bytea, id uuid PRIMARY KEY DEFAULT gen_random_uuid());
    CREATE PUBLICATION p FOR TABLE t;
    CREATE SEQUENCE cached CACHE 100;
    CREATE FUNCTION consume(slot name) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO events SELECT data FROM pg_logical_slot_get_binary_changes(
            slot, NULL, NULL, 'proto_version', '1', 'publication_names', 'p');
        UPDATE t SET n = n + 1;
    END $$;
"""
WRITE = "UPDATE t SET n = n + 1"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with default_cluster(tmp_path_factory.mktemp("effects")) as running:
        query(running.nodes[0], SCHEMA)
        for number in range(3):
            create = f"SELECT pg_create_logical_replication_slot('s{number}', 'pgoutput')"
            query(running.nodes[0], create)
        yield running


@pytest.fixture
def nodes(cluster):
    """The home's leader, where a block holds the row of t, and the gateways."""
    for node in set(cluster.nodes) - set(cluster.running()):
        node.start()
    found = roles(cluster)
    query(found[0], WRITE)
    found[0].connect().execute(f"SET application_name = holder; BEGIN; {WRITE}")
    yield found
    for node in cluster.nodes:
        node.close_connections()
    assert "Traceback" not in cluster.logs()


def blocked(node, text, *before):
    client = node.connect()
    for statement in before:
        client.execute(statement)
    waiting = in_thread(client, text)
    await_blocked(node, client.info.backend_pid)
    return waiting


def test_a_consumer_keeps_its_changes_at_every_node_when_the_leader_hands_over(cluster, nodes):
    waiting = [blocked(node, f"SELECT consume('s{at}')") for at, node in enumerate(nodes)]
    leader_id, group_id = dict(query(nodes[0], "SHOW CLUSTER"))["node_id"], home_group(cluster)
    query(nodes[1], f"ALTER NODE {leader_id} SET may_lead = off")
    wait_for(lambda: cluster.leader(group_id) is not nodes[0], 3 * RECOVERY_SECONDS, "hand-over")
    holder = "FROM pg_stat_activity WHERE application_name = 'holder'"
    query(nodes[0], f"SELECT pg_terminate_backend(pid) {holder}")
    assert [each.result(RECOVERY_SECONDS) for each in waiting] == [[("",)]] * 3
    updates = "SELECT count(*) FROM events WHERE get_byte(data, 0) = ascii('U')"
    assert query(nodes[1], updates) == [(3,)]
    query(nodes[1], f"ALTER NODE {leader_id} RESET may_lead")


def test_a_killed_upstream_causes_no_second_effect_and_no_value_twice(nodes):
    upstream, gateway, third = nodes
    single = blocked(gateway, "SELECT consume('s1')")
    first_of_block = blocked(third, "SELECT consume('s2')", "BEGIN")
    local = blocked(third, "SELECT consume('s0')", "SET nodedb.forwarding = off")
    plain = blocked(third, WRITE)
    drawer, shown = gateway.connect(), []
    drawer.add_notice_handler(lambda notice: shown.append(int(notice.message_primary)))
    assert is_forwarded(gateway, drawer, "BEGIN; SELECT nextval('cached') FROM t")
    body = f"BEGIN RAISE NOTICE '%', nextval('cached'); {WRITE}; END"
    drawing = in_thread(drawer, f"DO $$ {body} $$")
    wait_for(lambda: shown, RECOVERY_SECONDS, "the notice")
    upstream.kill()
    ends = [each.result(2 * RECOVERY_SECONDS) for each in (single, first_of_block, drawing, plain)]
    assert ends == ["40001", "40001", "40001", 1]
    assert local.result(RECOVERY_SECONDS) == [("",)]  # It has claimed its locks, and goes on.
    drawer.execute("ROLLBACK")
    assert drawer.execute("SELECT nextval('cached')").fetchone()[0] > shown[0]
