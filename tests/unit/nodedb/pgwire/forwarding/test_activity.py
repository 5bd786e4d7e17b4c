"""What one node shows of the sessions, transactions and requests of all."""

from typing import Any

import pytest
from forwarding_world import SYNC, Calls, Client, World, bind, execute, parse

from cluster.transport.api import Peer, PeerHealth, RemoteError
from cluster.transport.methods import PING, STATUS
from nodedb.session.context import reports
from tests.unit.nodedb.txn.simulation import Task

ALL = "SELECT pid, state, wait_event, query FROM pg_stat_activity ORDER BY pid"


@pytest.fixture
def calls(world: World) -> Calls:
    return Calls(world)


def shown(client: Client, text: str = ALL) -> dict[int, list[str]]:
    """Return the view's rows by process id."""
    rows = [row.split(",", 3) for row in client.rows(text)]
    assert len({row[0] for row in rows}) == len(rows), "a session is shown twice"
    return {int(row[0]): row[1:] for row in rows}


def test_each_session_once_whoever_works_for_it(world: World) -> None:
    idle, busy, local, asking = world.client(2), world.client(2), world.client(3), world.client(3)
    idle.run("SELECT * FROM t")
    busy.run("BEGIN")
    busy.run("UPDATE t SET b = 'z' WHERE a = 1")
    blocked = world.client(3)
    blocked.run("UPDATE t SET b = 'y' WHERE a = 1")
    assert busy.upstream_session.is_busy
    assert blocked.upstream_session.is_busy
    local.run("SELECT pg_sleep(60)")
    expected = {
        idle.process_id: ["idle", "ClientRead", "SELECT * FROM t"],
        busy.process_id: [
            "idle in transaction",
            "ClientRead",
            "UPDATE t SET b = 'z' WHERE a = 1",
        ],
        blocked.process_id: ["active", "transactionid", "UPDATE t SET b = 'y' WHERE a = 1"],
        local.process_id: ["active", "PgSleep", "SELECT pg_sleep(60)"],
    }
    for client in (asking, world.client(1), world.client(2)):
        found = shown(client)
        assert {pid: found.get(pid) for pid in expected} == expected
    waits = (
        "SELECT pid, state, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity "
        "WHERE cardinality(pg_blocking_pids(pid)) > 0"
    )
    assert shown(asking, waits) == {
        blocked.process_id: ["active", "transactionid", f"{{{busy.process_id}}}"]
    }
    # The newest statement counts, also when the leader has not heard of it.
    idle.run("SHOW work_mem")
    assert shown(asking)[idle.process_id][2] == "SHOW work_mem"


@pytest.mark.parametrize("at", [1, 2])
@pytest.mark.parametrize("text", ["SELECT b FROM t", "UPDATE t SET b = 'z'"])
def test_a_client_is_idle_after_a_statement_that_took_the_fast_path(
    world: World, at: int, text: str
) -> None:
    """Drivers send Parse each time; the second time its plan is known."""
    client, asking = world.client(at), world.client(3)
    for state in ("idle", "idle in transaction"):
        for _ in range(3):
            client.send(parse(f"{text} WHERE a = $1"), bind("1"), execute(), SYNC)
            assert shown(asking)[client.process_id][:2] == [state, "ClientRead"]
        client.run("BEGIN")


def test_a_node_that_does_not_answer_is_named_and_left_out(world: World) -> None:
    asking, there, gone = world.client(3), world.client(2), world.client(1)
    world.upstream.freeze()
    world.gateway.freeze()
    assert asking.run(ALL) == []
    world.advance(1.05)
    answers = asking.take()
    warning = "N WARNING 01000 node 1 at node1 does not answer: its sessions are not shown"
    assert [a for a in answers if a.startswith("N ")] == [
        warning,
        warning.replace("1 at node1", "2 at node2"),
    ]
    assert [a for a in answers if a.startswith(f"D {asking.process_id},")]
    world.gateway.thaw()
    world.lose(1)
    answers = asking.run(ALL)
    assert answers.count(warning) == 1
    assert not [a for a in answers if a.startswith(f"D {gone.process_id},")]
    assert [a for a in answers if a.startswith(f"D {there.process_id},")]


def test_waiting_for_the_others_can_be_cancelled(world: World) -> None:
    asking = world.client(3)
    world.gateway.freeze()
    asking.run(ALL)
    asking.session.context.cancel()
    world.run()
    assert asking.take()[0].startswith("E ERROR 57014")


def test_who_has_left_is_not_asked(world: World) -> None:
    asking = world.client(3)
    world.lose(1)
    asking.server.states[1] = "left"
    answers = asking.run(ALL)
    assert answers[-1] == "Z I"
    assert not [a for a in answers if a.startswith("N ")]


def test_only_lost_peers_that_may_live_are_tried(world: World, calls: Calls) -> None:
    server = world.servers[2]

    def tried(health: PeerHealth) -> list[tuple[str, int]]:
        server.transport.peer_health, calls.called = [health], []
        server.activity.try_lost_peers()
        world.run()
        return calls.called

    lost = PeerHealth("node1", 1, "closed", 1, None, "the peer closed the connection")
    assert tried(lost) == tried(lost._replace(circuit="half-open")) == [("node1", PING)]
    assert tried(lost._replace(circuit="OPEN")) == []  # The reachability driver's.
    assert tried(lost._replace(is_connected=True)) == []
    assert tried(lost._replace(failures=0)) == []
    assert tried(lost._replace(address="stranger")) == []
    server.states[1] = "dead"
    assert tried(lost) == []


def test_others_statements_are_hidden(world: World) -> None:
    world.client(1).run("CREATE ROLE nobody LOGIN")
    asked, asking = world.client(2), world.client(3, user="nobody", database="nodedb")
    asked.run("SELECT 1")
    found = shown(asking)
    assert found[asked.process_id] == ["NULL", "NULL", "<insufficient privilege>"]
    assert found[asking.process_id][0] == "active"


def test_the_functions_below_the_view_ask_once(world: World, calls: Calls) -> None:
    asked, asking = world.client(2), world.client(3)
    asked.run("SELECT 42")
    rows = asking.rows(
        "SELECT pg_stat_get_backend_pid(s), pg_stat_get_backend_activity(s) "
        "FROM pg_stat_get_backend_idset() s"
    )
    assert f"{asked.process_id},SELECT 42" in rows
    assert len(calls.answers) == 2, "one report of each other node"


def test_statistics_of_databases_add_up(world: World) -> None:
    text = (
        "SELECT numbackends, sessions, xact_commit FROM pg_stat_database WHERE datname = 'nodedb'"
    )
    clients = [world.client(number) for number in (1, 2, 2, 3)]
    backends, sessions, commits = map(int, clients[3].rows(text)[0].split(","))
    assert (backends, sessions) == (4, 5)  # The fixture's client has left.
    for client in clients:
        client.run("SELECT * FROM t")
    assert int(clients[0].rows(text)[0].split(",")[2]) >= commits + 4
    assert clients[0].rows(
        "SELECT pg_stat_get_db_numbackends(oid) FROM pg_database WHERE datname = 'nodedb'"
    ) == ["4"]


def test_requests_by_vshard_add_up(world: World) -> None:
    """By whatever way a row is reached: simple, prepared, on the fast path, forwarded."""
    text = (
        "SELECT vshard_id, requests_total, qps > 0, p99_latency_ms IS NOT NULL "
        "FROM nodedb_internal.ranges WHERE requests_total > 0"
    )
    near, far, asking = world.client(1), world.client(2), world.client(3)
    before = sum(int(row.split(",")[1]) for row in asking.rows(text))
    place = near.rows("SHOW ROUTING FOR TABLE t KEY (1)")[0].split(",")[0]
    counts = {int(row.split(",")[0]): int(row.split(",")[1]) for row in asking.rows(text)}
    known = counts.get(int(place), 0)
    number = 0
    for client in (near, far):
        for _ in range(3):
            client.run("SELECT b FROM t WHERE a = 1")
            client.run("UPDATE t SET b = 'w' WHERE a = 1")
            client.send(parse("SELECT b FROM t WHERE a = $1"), bind("1"), execute(), SYNC)
            number += 3
    near.run("SELECT * FROM t")  # A scan counts for the table's home.
    number += 1
    near.run("CREATE TABLE hashed (a int PRIMARY KEY) WITH (distribution = 'hash')")
    near.run("SELECT * FROM hashed")  # Of no vshard.
    rows = [row.split(",") for row in asking.rows(text)]
    assert [int(place), known + number] in [[int(row[0]), int(row[1])] for row in rows]
    assert sum(int(row[1]) for row in rows) == before + number
    assert all(row[2:] == ["t", "t"] for row in rows)
    world.servers[0].manager.statements.load.run()
    world.servers[1].manager.statements.load.run()
    world.advance(11)
    assert asking.rows(text.replace("qps > 0", "qps"))[0].split(",")[2:] == ["0", "f"]


def test_reports_are_bounded(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nodedb.session.statements.views.activity_rows.SESSIONS_MAX", 3)
    clients = [world.client(2) for _ in range(5)]
    answers = world.client(3).run(ALL)
    own = [c for c in clients if [a for a in answers if a.startswith(f"D {c.process_id},")]]
    assert len(own) == 3
    assert "N WARNING 01000 2 more sessions of node 2 are not shown" in answers


def test_a_report_nobody_has(world: World) -> None:
    handler: Any = world.gateway.transport.calls[STATUS]
    for payload in (b"", b"\xff", b"secrets"):
        with pytest.raises(RemoteError):
            Task(handler(Peer(1, "c", "node1", 1, 1), payload)).result()
    assert reports.SESSIONS_MAX == 10_000
