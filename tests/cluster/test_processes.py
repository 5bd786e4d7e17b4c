"""One node of three processes, as its clients and its operator see it."""

from __future__ import annotations

import os
import signal
import socket
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.lib.cluster_process import READY_SECONDS, http, query, wait_for
from tests.lib.machine_process import (
    eventually,
    member_of,
    one_in_each,
    pids,
    stopped,
    wait_until_idle,
)
from tests.lib.node_process import run_to_end, running

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

CONNECTIONS_MAX = 20
HASHED = "WITH (distribution = 'hash')"
"""Every process has rows of such a table, and runs its own clients' statements on it."""


@pytest.fixture(scope="module")
def shared_machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    flags = "--processes", "3", "--max-connections", str(CONNECTIONS_MAX)
    with running(tmp_path_factory.mktemp("machine") / "store", *flags) as node:
        yield node
        assert "Traceback" not in node.log()


@pytest.fixture
def machine(shared_machine: NodeProcess) -> Iterator[NodeProcess]:
    wait_until_idle(shared_machine)
    yield shared_machine
    shared_machine.close_connections()
    print(shared_machine.log())


def one(connection: psycopg.Connection, text: str) -> Any:
    return connection.execute(text).fetchone()[0]


def test_processes_appear_to_clients_as_one_node(machine: NodeProcess) -> None:
    sessions = one_in_each(machine, 3)
    sessions[1].execute("CREATE TABLE seen (id int PRIMARY KEY)")
    for number, session in enumerate(sessions):
        session.execute(f"INSERT INTO seen VALUES ({number})")
        assert one(session, "SELECT count(*) FROM seen") == number + 1
        assert [row[0] for row in session.execute("SHOW NODES")] == [1]
        assert one(session, "SHOW port") == str(machine.port)
        assert one(session, "SHOW data_directory") == str(machine.store)
        assert one(session, "SELECT host(inet_client_addr())") == "127.0.0.1"


def test_reset_password_reaches_the_node_through_the_stores_socket(machine: NodeProcess) -> None:
    done = run_to_end(["reset-password", "--store", str(machine.store)])
    assert done.returncode == 0, done.stderr


def test_second_start_on_the_same_store_is_refused(machine: NodeProcess) -> None:
    done = run_to_end(machine.command()[1:])
    assert done.returncode == 1
    assert "another process has the store open" in done.stderr


def test_limits_on_connections_are_the_nodes(machine: NodeProcess) -> None:
    admin = machine.connect()
    admin.execute("CREATE ROLE few LOGIN CONNECTION LIMIT 2; CREATE ROLE many LOGIN")
    for user, count, refusal in (
        ("few", 2, "too many connections for role"),
        ("many", CONNECTIONS_MAX - 6, "reserved"),
        ("nodedb", 3, "too many clients"),
    ):
        for _ in range(count):
            wait_for(lambda user=user: connects(machine, user), READY_SECONDS, "place")
        with pytest.raises(psycopg.OperationalError, match=refusal):
            machine.connect(user=user)
    admin.close()
    wait_for(lambda: connects(machine, "nodedb"), READY_SECONDS, "place")


def connects(node: NodeProcess, user: str) -> bool:
    try:
        node.connect(user=user)
    except psycopg.OperationalError:
        return False
    return True


def test_a_cancel_request_finds_its_process(machine: NodeProcess) -> None:
    with ThreadPoolExecutor() as pool:
        for session in one_in_each(machine, 3):
            sleep = pool.submit(session.execute, "SELECT pg_sleep(100)")
            wait_for(lambda s=session, f=sleep: s.cancel() or f.done(), READY_SECONDS, "cancel")
            assert isinstance(sleep.exception(), psycopg.errors.QueryCanceled)


def test_metrics_and_health_are_of_all_processes(machine: NodeProcess) -> None:
    for _ in range(5):
        machine.connect()
    assert http(machine, "/health")[1]["connections"] == 5
    assert http(machine, "/healthz")[0] == http(machine, "/cluster/status?process=2")[0] == 200
    assert http(machine, "/cluster/status?process=3")[0] == 503
    with urllib.request.urlopen(machine.http_url + "/metrics") as answer:
        families = list(text_string_to_metric_families(answer.read().decode()))
    (connections,) = (each.samples for each in families if each.name == "nodedb_connections")
    assert {sample.labels["process"] for sample in connections} == {"0", "1", "2"}
    assert sum(sample.value for sample in connections) == 5


def test_idle_clients_and_other_sites_get_nothing_of_the_http_port(machine: NodeProcess) -> None:
    address = machine.host, int(machine.http_url.rpartition(":")[2])
    idle = [socket.create_connection(address, READY_SECONDS) for _ in range(300)]
    idle[-1].send(b"GET /hea")
    assert http(machine, "/health/live")[0] == 200
    assert idle[0].recv(1) == b""
    idle[-1].send(b"lthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert idle[-1].recv(12) == b"HTTP/1.1 200"
    for each in idle:
        each.close()
    headers = {"Sec-Fetch-Site": "cross-site"}
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(urllib.request.Request(machine.http_url + "/metrics", None, headers))


def test_all_processes_share_one_sequence(machine: NodeProcess) -> None:
    a, b, c = sessions = one_in_each(machine, 3)
    with b.transaction():
        b.execute("CREATE SEQUENCE s START 10 MAXVALUE 100000")
        assert one(b, "SELECT nextval('s')") == 10
    drawn = [one(session, "SELECT nextval('s')") for session in sessions * 20]
    assert drawn == list(range(11, 71))
    assert one(a, "SELECT currval('s')") == 68
    assert one(b, "SELECT last_value FROM s") == 70
    assert one(b, "SELECT last_value FROM pg_sequences WHERE sequencename = 's'") == 70
    c.execute("ALTER SEQUENCE s INCREMENT 2")
    assert one(b, "SELECT nextval('s')") == 72
    text = "SELECT array_agg(nextval('s')) FROM generate_series(1, 300)"
    with ThreadPoolExecutor() as pool:
        values = [v for some in pool.map(lambda each: one(each, text), sessions) for v in some]
    assert sorted(values) == list(range(74, 1874, 2))
    b.execute("SELECT setval('s', 100000)")
    with pytest.raises(psycopg.errors.SequenceGeneratorLimitExceeded):
        c.execute("SELECT nextval('s')")


def test_batches_of_rows_take_as_many_values_as_they_need(machine: NodeProcess) -> None:
    a, b, c = one_in_each(machine, 3)
    a.execute(f"CREATE TABLE loaded (id serial PRIMARY KEY, n int) {HASHED}")
    b.execute("INSERT INTO loaded (n) SELECT generate_series(1, 3000)")
    with c.cursor().copy("COPY loaded (n) FROM STDIN") as copy:
        copy.write("".join(f"{n}\n" for n in range(3001, 5001)))
    b.execute("INSERT INTO loaded (n) VALUES (5001), (5002)")
    assert one(a, "SELECT count(*) FROM loaded WHERE id = n") == 5002
    draw = "SELECT nextval('loaded_id_seq')"
    assert c.execute(f"{draw} FROM loaded LIMIT 2").fetchall() == [(5003,), (5004,)]
    assert one(a, draw) == 5005
    with pytest.raises(psycopg.errors.DivisionByZero):
        b.execute(f"{draw}, 1 / (n - 3) FROM generate_series(1, 9) n")
    assert one(a, draw) + 1 == one(b, draw), "what a failed batch has left is not used later"


def test_sequence_cache_belongs_to_the_session(machine: NodeProcess) -> None:
    a, b, c = one_in_each(machine, 3)
    a.execute("CREATE SEQUENCE cached CACHE 10")
    assert [one(each, "SELECT nextval('cached')") for each in (a, b, c, b)] == [1, 11, 21, 12]
    b.execute("SELECT setval('cached', 100)")
    assert [one(each, "SELECT nextval('cached')") for each in (b, c)] == [101, 22]
    a.execute("ALTER SEQUENCE cached RESTART")
    assert one(c, "SELECT nextval('cached')") == 1


def test_all_listeners_hear_the_order_of_commits(machine: NodeProcess) -> None:
    listeners, senders = one_in_each(machine, 3), one_in_each(machine, 3)
    senders[0].execute(
        f"CREATE TABLE turn (id int PRIMARY KEY, n int) {HASHED}; INSERT INTO turn VALUES (1, 0)"
    )
    for listener in listeners:
        listener.execute("LISTEN turns")
    senders[1].execute("BEGIN; NOTIFY turns, 'never'; ROLLBACK")

    def send(sender: psycopg.Connection) -> None:
        for _ in range(15):
            with sender.transaction():
                n = one(sender, "UPDATE turn SET n = n + 1 WHERE id = 1 RETURNING n")
                sender.execute(f"NOTIFY turns, '{n}'")

    with ThreadPoolExecutor() as pool:
        list(pool.map(send, senders))
    senders[2].execute("SELECT pg_notify('turns', n::text) FROM generate_series(46, 300) n")
    for listener in listeners:
        heard = listener.notifies(timeout=READY_SECONDS, stop_after=300)
        assert [int(each.payload) for each in heard] == list(range(1, 301))


def test_notification_queue_usage_includes_other_processes(machine: NodeProcess) -> None:
    _, listener, sender = one_in_each(machine, 3)
    listener.execute("LISTEN slow")
    with listener.transaction():
        sender.execute("NOTIFY slow")
        assert one(sender, "SELECT pg_notification_queue_usage()") > 0
    text = "SELECT pg_notification_queue_usage() = 0"
    wait_for(lambda: one(sender, text), READY_SECONDS, "empty queue")


def test_a_stopped_process_gets_no_clients(machine: NodeProcess) -> None:
    with stopped(pids(machine)[1]):
        assert len({member_of(machine.connect()) for _ in range(9)}) == 2
        assert http(machine, "/health/live")[0] == 200
        status, body = http(machine, "/health/ready")
        assert status == 503
        assert "process 1 does not answer" in body["reasons"]
    one_in_each(machine, 3)


@pytest.mark.parametrize("number", [2, 0])
def test_a_killed_process_starts_again(machine: NodeProcess, number: int) -> None:
    query(machine, f"CREATE TABLE kept{number} (id serial PRIMARY KEY) {HASHED}")
    insert = f"INSERT INTO kept{number} SELECT FROM generate_series(1, 50)"
    query(machine, insert)
    before = pids(machine)
    os.kill(before[number], signal.SIGKILL)
    wait_until_idle(machine)
    assert [n for n, pid in enumerate(pids(machine)) if pid != before[n]] == [number]
    assert eventually(machine, f"SELECT count(*) FROM kept{number}") == [(50,)]
    for session in one_in_each(machine, 3):
        session.execute(insert)


def test_a_drain_waits_for_the_transactions_of_all(machine: NodeProcess) -> None:
    idle, _, busy = one_in_each(machine, 3)
    busy.execute(f"CREATE TABLE last (id serial PRIMARY KEY) {HASHED}")
    with busy.transaction():
        busy.execute("INSERT INTO last DEFAULT VALUES")
        assert http(machine, "/health/drain", {})[0] == 200
        wait_for(lambda: not connects(machine, "nodedb"), READY_SECONDS, "closed port")
        with pytest.raises(psycopg.OperationalError):
            wait_for(lambda: not idle.execute("SELECT 1"), READY_SECONDS, "end of a session")
        assert http(machine, "/healthz")[0] == 503
        busy.execute("INSERT INTO last SELECT FROM generate_series(1, 50)")
    assert machine.wait() == 0
    done = run_to_end(["debug", "raft", str(machine.store), "--process", "2"])
    assert done.returncode == 0, done.stderr
    assert eventually(machine.start(), "SELECT count(*) FROM last") == [(51,)]
