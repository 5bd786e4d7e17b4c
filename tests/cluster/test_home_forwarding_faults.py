"""Upstreams and gateways are killed, paused, cut off and drained under forwarded statements."""

from __future__ import annotations

import signal
import threading
from collections import Counter

import psycopg
import pytest

from tests.lib.cluster_process import RECOVERY_SECONDS, http, query, wait_for
from tests.lib.forwarding import LOST, home_group, in_thread, is_forwarded, roles, status_at
from tests.lib.servers import default_cluster

pytestmark = pytest.mark.timeout(180)
SCHEMA = """
    SET nodedb.distribution = 'home';
    CREATE TABLE t (id int PRIMARY KEY, n int);
    CREATE TABLE log (id bigserial PRIMARY KEY, writer int, step int);
    INSERT INTO t SELECT g, 0 FROM generate_series(1, 100) g;
"""
WRITE = "UPDATE t SET n = n + 1 WHERE id = 100"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    flags = "--fault-injection", "--set", "nodedb.replica_reads=off"  # Reads have upstreams too.
    with default_cluster(tmp_path_factory.mktemp("faults"), *flags) as running:
        query(running.nodes[0], SCHEMA)
        yield running


@pytest.fixture
def nodes(cluster):
    for node in set(cluster.nodes) - set(cluster.running()):
        node.start()
    yield roles(cluster)
    for node in cluster.nodes:
        node.close_connections()
    assert "Traceback" not in cluster.logs()


class Writer(threading.Thread):
    """Counts a row of its own up, in single statements or in blocks that also write a log."""

    def __init__(self, node, key, *, in_blocks):
        super().__init__(daemon=True)
        self.connection, self.key, self.in_blocks = node.connect(), key, in_blocks
        self.count, self.errors, self.is_over = 0, Counter(), False

    def run(self):
        while not self.is_over and not self.connection.closed:
            try:
                self._write()
            except psycopg.Error as error:
                print(f"writer {self.key}: {error}")
                self.errors[error.sqlstate] += 1
            else:
                self.count += 1

    def _write(self):
        update = "UPDATE t SET n = n + 1 WHERE id = %s RETURNING n"
        if self.in_blocks:
            with self.connection.transaction():
                found = self.connection.execute(update, (self.key,)).fetchall()
                insert = "INSERT INTO log (writer, step) VALUES (%s, %s)"
                self.connection.execute(insert, (self.key, self.count))
        else:
            found = self.connection.execute(update, (self.key,)).fetchall()
            assert self.connection.execute(f"SELECT n FROM t WHERE id = {self.key}").fetchall()
        if found != [(self.count + 1,)]:
            self.errors[f"{found} after {self.count}"] += 1
            self.is_over = True


class Writers:
    """Runs writers at some nodes, and checks at the end that each commit took effect once."""

    def __init__(self, gateways):
        self.gateways = gateways
        query(gateways[0], "UPDATE t SET n = 0; DELETE FROM log")
        places = [(node, in_blocks) for node in gateways for in_blocks in (False, False, True)]
        self.all = [Writer(n, key, in_blocks=b) for key, (n, b) in enumerate(places, 1)]
        for writer in self.all:
            writer.start()
        self.await_progress()

    def await_progress(self):
        wanted = [writer.count + 10 for writer in self.all]
        wait_for(
            lambda: all(w.count >= n or w.is_over for w, n in zip(self.all, wanted, strict=True)),
            2 * RECOVERY_SECONDS,
            "progress of all writers",
        )

    def finish(self, *, blocks_may_get=()):
        self.await_progress()
        for writer in self.all:
            writer.is_over = True
        for writer in self.all:
            writer.join()
            assert set(writer.errors) <= set(blocks_may_get if writer.in_blocks else ())
        stored = dict(query(self.gateways[0], "SELECT id, n FROM t WHERE n > 0"))
        assert stored == {writer.key: writer.count for writer in self.all}
        logged = dict(query(self.gateways[0], "SELECT writer, count(*) FROM log GROUP BY 1"))
        assert logged == {writer.key: writer.count for writer in self.all if writer.in_blocks}


def plant(node, **faults):
    assert http(node, "/debug/fault", faults)[0] == 200


def test_an_orderly_change_of_leader_gives_no_error(cluster, nodes):
    writers = Writers(nodes[1:])
    upstream_id = dict(query(nodes[0], "SHOW CLUSTER"))["node_id"]
    query(nodes[1], f"ALTER NODE {upstream_id} SET may_lead = off")
    group_id = home_group(cluster)
    wait_for(lambda: cluster.leader(group_id) is not nodes[0], RECOVERY_SECONDS, "hand-over")
    writers.finish()
    query(nodes[1], f"ALTER NODE {upstream_id} RESET may_lead")


def test_a_drain_lets_a_forwarded_block_finish(nodes):
    upstream, gateway, _ = nodes
    client = gateway.connect()
    writers = Writers(nodes[1:])
    client.execute("BEGIN")
    assert is_forwarded(gateway, client, "UPDATE t SET n = 0 WHERE id = 100")
    upstream.signal(signal.SIGTERM)
    wait_for(lambda: "drain: transactions" in upstream.log(), RECOVERY_SECONDS, "drain")
    writers.await_progress()
    client.execute("COMMIT")
    assert upstream.wait() == 0
    writers.finish()


def test_a_killed_upstream_loses_and_doubles_nothing(nodes):
    writers = Writers(nodes[1:])
    nodes[0].kill()
    writers.finish(blocks_may_get=["40001"])


def test_a_paused_upstream_commits_nothing_late(nodes):
    writers = Writers(nodes[1:])
    nodes[0].signal(signal.SIGSTOP)
    try:
        writers.await_progress()
    finally:
        nodes[0].signal(signal.SIGCONT)
    assert query(nodes[0], "SELECT count(*) FROM t") == [(100,)]
    writers.finish(blocks_may_get=["40001"])


def test_a_commit_whose_answer_is_lost_is_answered_from_its_record(cluster, nodes):
    upstream, gateway, third = nodes
    single, block = gateway.connect(), gateway.connect()
    assert is_forwarded(gateway, single, "SELECT count(*) FROM log")
    block.execute("BEGIN")
    assert is_forwarded(gateway, block, "INSERT INTO log (writer) VALUES (-1)")
    block.execute("SET app.person = 'ann'")
    lost = gateway.metric(LOST)
    to_gateway = cluster.rpc[cluster.nodes.index(gateway)]
    plant(upstream, delay=[{"peer": to_gateway, "direction": "out", "seconds": 60}])
    inserted = in_thread(single, "INSERT INTO log (writer) VALUES (-2) RETURNING id")
    committed = in_thread(block, "COMMIT")
    text = "SELECT id FROM log WHERE writer < 0 ORDER BY writer"
    wait_for(lambda: len(query(third, text)) == 2, RECOVERY_SECONDS, "commits")
    upstream.kill()
    assert committed.result(RECOVERY_SECONDS) == -1
    assert inserted.result(RECOVERY_SECONDS) == single.execute("SELECT lastval()").fetchall()
    assert inserted.result() == query(third, text)[:-1]
    assert block.execute("SHOW app.person").fetchall() == [("ann",)]
    assert gateway.metric(LOST) == lost + 2


def test_the_locks_of_a_frozen_gateway_end_under_a_healthy_upstream(nodes):
    _, gateway, third = nodes
    frozen, other = gateway.connect(), third.connect()
    frozen.execute("BEGIN")
    assert is_forwarded(gateway, frozen, WRITE)
    other.execute("SET lock_timeout = '12s'")  # The gateway is fenced only after 30 s.
    gateway.signal(signal.SIGSTOP)
    try:
        other.execute(WRITE)
    finally:
        gateway.signal(signal.SIGCONT)
    with pytest.raises(psycopg.errors.SerializationFailure):
        frozen.execute("COMMIT")


def test_a_lost_block_is_not_repeated_and_tells_its_savepoints_why(cluster, nodes):
    upstream, gateway, third = nodes
    nested, failed = gateway.connect(), gateway.connect()
    for client in (nested, failed):
        client.execute("BEGIN")
        assert is_forwarded(gateway, client, "SELECT count(*) FROM log")
    nested.execute("UPDATE t SET n = 0 WHERE id = 100")
    nested.execute("SELECT pg_export_snapshot()")  # No other run gives the same name.
    nested.execute("SAVEPOINT inner_block")
    with pytest.raises(psycopg.errors.DivisionByZero):
        failed.execute("SELECT 1 / 0")
    to_gateway = cluster.rpc[cluster.nodes.index(gateway)]
    plant(upstream, delay=[{"peer": to_gateway, "direction": "out", "seconds": 60}])
    inserted = in_thread(failed, "ROLLBACK; INSERT INTO log (writer) VALUES (7777)")
    text = "SELECT count(*) FROM log WHERE writer = 7777"
    wait_for(lambda: query(third, text) == [(1,)], RECOVERY_SECONDS, "commit")
    upstream.kill()
    assert inserted.result(RECOVERY_SECONDS) == "40003"
    assert query(third, text) == [(1,)]
    for statement in ("SELECT count(*) FROM log", "ROLLBACK TO inner_block"):
        with pytest.raises(psycopg.errors.SerializationFailure):
            nested.execute(statement)
    nested.execute("ROLLBACK")


def test_a_gateway_knows_the_status_of_transactions_whose_upstream_has_gone(nodes):
    upstream, gateway, _ = nodes
    clients, numbers = [gateway.connect() for _ in range(4)], []
    for key, client in enumerate(clients, 1):
        client.execute("BEGIN")
        assert is_forwarded(gateway, client, f"UPDATE t SET n = n WHERE id = {key}")
        numbers.append(client.execute("SELECT txid_current()").fetchone()[0])
    clients[0].execute("COMMIT")
    clients[2].execute("SELECT pg_export_snapshot()")  # So this block cannot run again.
    upstream.signal(signal.SIGSTOP)  # So neither statement is executed.
    lost = [in_thread(each, "COMMIT") for each in clients[1:3]]
    assert [each.result(2 * RECOVERY_SECONDS) for each in lost] == [-1, "40001"]
    upstream.kill()
    assert status_at(gateway, numbers[3]) == "in progress"
    clients[3].execute("ROLLBACK")
    wait_for(lambda: status_at(gateway, numbers[3]) != "in progress", RECOVERY_SECONDS, "the end")
    expected = ["committed", "committed", "aborted", "aborted"]
    assert [status_at(gateway, number) for number in numbers] == expected
    later = gateway.connect()
    later.execute(f"BEGIN; {WRITE}")
    text = "SELECT txid_status(%s)"
    assert [later.execute(text, (each,)).fetchone()[0] for each in numbers] == expected
