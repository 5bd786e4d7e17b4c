"""State that cannot be forwarded stays at a session's node, so a change of leader loses none."""

from tests.lib.cluster_process import RECOVERY_SECONDS, query, running_cluster, wait_for

RECALL = """CREATE EXTENSION IF NOT EXISTS plpython3u; CREATE TABLE t ();
    CREATE FUNCTION recall() RETURNS bool LANGUAGE plpython3u AS 'return GD[1]'"""
STATES = {
    "DO 'GD[1] = True' LANGUAGE plpython3u": "SELECT recall()",
    "SELECT pg_create_logical_replication_slot('s{0}', 'pgoutput', true)": (
        "SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 's{0}'"
    ),
    "SELECT pg_replication_origin_session_setup('o{0}')": (
        "SELECT pg_replication_origin_session_is_setup()"
    ),
    "SELECT setseed(0)": "SELECT a = b FROM (SELECT random() a, setseed(0), random() b) drawn",
}
"""What gives a session some state, and the question whether it still has that."""


def test_a_session_keeps_its_state_and_hears_no_warning(tmp_path):
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        leader, sessions, heard = cluster.leader(), [], []
        query(leader, RECALL)
        for at, node in enumerate(cluster.nodes):
            query(node, f"SELECT pg_replication_origin_create('o{at}')")
            for statement, question in STATES.items():
                client = node.connect()
                client.add_notice_handler(lambda notice: heard.append(notice.message_primary))
                client.execute(statement.format(at))
                sessions.append((client, question.format(at)))

        leader_id = dict(query(leader, "SHOW CLUSTER"))["node_id"]
        query(leader, f"ALTER NODE {leader_id} SET may_lead = off")
        wait_for(lambda: cluster.leader() is not leader, 3 * RECOVERY_SECONDS, "hand-over")
        for client, question in sessions:
            client.execute("INSERT INTO t DEFAULT VALUES")
            assert client.execute(question).fetchone() == (True,), question
        assert heard == []
