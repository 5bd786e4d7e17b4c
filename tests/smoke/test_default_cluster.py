"""An application's first day on a default three-node cluster, with a client at every node.

The tests share one cluster and each has its own tables. The last one kills a node.
"""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.lib.console_pages import unserved
from tests.lib.machine_process import eventually
from tests.lib.node_process import run_to_end
from tests.lib.servers import default_cluster

Clients = list[psycopg.Connection]
SECONDS = 60


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with default_cluster(tmp_path_factory.mktemp("smoke")) as cluster:
        yield cluster
        print(cluster.logs())


@pytest.fixture
def clients(cluster: ClusterProcess) -> Iterator[Clients]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(node.connect())) for node in cluster.nodes]


def test_each_node_reads_what_another_has_just_written(clients: Clients) -> None:
    clients[0].execute("CREATE TABLE note (id serial PRIMARY KEY, body text UNIQUE)")
    for number in range(12):
        writer, reader = clients[number % 3], clients[(number + 1) % 3]
        writer.execute("INSERT INTO note (body) VALUES (%s)", [str(number)])
        assert reader.execute("SELECT count(DISTINCT id) FROM note").fetchall() == [(number + 1,)]
        with pytest.raises(psycopg.errors.UniqueViolation):
            reader.execute("INSERT INTO note (body) VALUES (%s)", [str(number)])


def test_ddl_appears_at_other_nodes_with_its_commit(clients: Clients) -> None:
    a, b, c = clients
    for is_kept in (False, True):
        with a.transaction(force_rollback=not is_kept):
            a.execute("CREATE TABLE draft AS SELECT generate_series(1, 50) AS id")
            a.execute("CREATE INDEX ON draft (id)")
            assert b.execute("SELECT to_regclass('draft')").fetchall() == [(None,)]
    assert c.execute("SELECT count(*) FROM draft WHERE id > 40").fetchall() == [(10,)]


def test_transfers_from_all_nodes_keep_the_total(clients: Clients) -> None:
    clients[0].execute("CREATE TABLE account (id int PRIMARY KEY, balance int)")
    clients[0].execute("INSERT INTO account SELECT generate_series(0, 9), 100")

    def transfer(client: psycopg.Connection) -> None:
        for payer in [*range(9)] * 2:
            with client.transaction():
                client.execute("UPDATE account SET balance = balance - 1 WHERE id = %s", [payer])
                client.execute("UPDATE account SET balance = balance + 1 WHERE id = 9")
            assert client.execute("SELECT sum(balance) FROM account").fetchall() == [(1000,)]

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(transfer, clients))
    assert clients[1].execute("SELECT max(balance) FROM account").fetchall() == [(154,)]


def test_serializable_refuses_write_skew_between_nodes(clients: Clients) -> None:
    a, b, c = clients
    c.execute("CREATE TABLE on_call (id int PRIMARY KEY); INSERT INTO on_call VALUES (1), (2)")
    for client in (a, b):
        client.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        assert client.execute("SELECT count(*) FROM on_call").fetchall() == [(2,)]
    a.execute("DELETE FROM on_call WHERE id = 1; COMMIT")
    with pytest.raises(psycopg.errors.SerializationFailure):
        b.execute("DELETE FROM on_call WHERE id = 2; COMMIT")
    assert c.execute("TABLE on_call").fetchall() == [(2,)]


def test_a_prepared_update_that_loses_is_run_again(clients: Clients) -> None:
    clients[0].execute(
        "CREATE TABLE hits (id int PRIMARY KEY, n int); INSERT INTO hits VALUES (1, 0)"
    )

    def count(client: psycopg.Connection) -> None:
        client.execute("SET default_transaction_isolation = 'repeatable read'")
        for _ in range(20):
            client.execute("UPDATE hits SET n = n + 1 WHERE id = 1", prepare=True)

    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(count, clients))
    assert clients[1].execute("SELECT n FROM hits").fetchall() == [(60,)]


def test_a_size_counts_what_any_node_has_just_committed(clients: Clients) -> None:
    for number in range(9):
        writer, reader = clients[number % 3], clients[number // 3]
        writer.execute(f"CREATE TABLE sized_{number} (id int PRIMARY KEY)")
        writer.execute(f"INSERT INTO sized_{number} VALUES (1)")
        assert reader.execute(f"SELECT pg_relation_size('sized_{number}')").fetchall() == [(8192,)]


def test_an_exclusion_constraint_on_an_expression(clients: Clients) -> None:
    a, b, c = clients
    a.execute("CREATE TABLE tag (name text, note text, EXCLUDE (lower(name) WITH =))")
    b.execute("INSERT INTO tag VALUES ('Red', 'first'), ('Blue', 'red')")
    with pytest.raises(psycopg.errors.ExclusionViolation):
        c.execute("INSERT INTO tag VALUES ('RED', 'second')")


def test_a_trigger_notifies_a_listener_at_another_node(clients: Clients) -> None:
    a, b, c = clients
    a.execute(
        """CREATE TABLE job (id int PRIMARY KEY);
        CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN PERFORM pg_notify('jobs', NEW.id::text); RETURN NEW; END $$;
        CREATE TRIGGER announce AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION announce()"""
    )
    b.execute("LISTEN jobs")
    c.execute("INSERT INTO job VALUES (7)")
    assert [each.payload for each in b.notifies(timeout=SECONDS, stop_after=1)] == ["7"]


def test_the_console_is_served(cluster: ClusterProcess) -> None:
    assert unserved(cluster.nodes[1].http_url) == {}


def test_a_backup_from_one_node_is_restored_at_another(
    cluster: ClusterProcess, tmp_path: Path
) -> None:
    source, target = (f"postgresql://nodedb@{n.host}:{n.port}/nodedb" for n in cluster.nodes[1:])
    query(cluster.nodes[0], "CREATE TABLE saved AS SELECT generate_series(1, 100) AS id")
    for words in (
        ["backup", "--url", source, "--repository", str(tmp_path)],
        ["restore", "--url", target, str(tmp_path), "--table", "saved=restored"],
    ):
        done = run_to_end(words)
        assert done.returncode == 0, done.stderr
    assert query(cluster.nodes[0], "SELECT sum(id) FROM restored") == [(5050,)]


def test_a_killed_node_loses_no_write(cluster: ClusterProcess) -> None:
    victim = cluster.leader()
    survivor = next(node for node in cluster.nodes if node is not victim)
    query(victim, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS id")
    victim.kill()
    assert eventually(survivor, "SELECT count(*) FROM kept") == [(100,)]
    query(survivor, "DELETE FROM kept WHERE id > 60")
    victim.start()
    wait_for(cluster.is_whole, SECONDS, "voter on every node")
    assert eventually(victim, "SELECT count(*) FROM kept") == [(60,)]
