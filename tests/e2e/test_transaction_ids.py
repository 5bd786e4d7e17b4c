"""Transaction ids, their statuses and snapshots, before and after their records are compacted."""

import psycopg
import pytest

from nodedb.txn.ids.transaction_ids import COMPACTION_IDS
from tests.e2e.test_backup import back_up, restore
from tests.lib.cluster_process import query
from tests.lib.node_process import running

OWN_ID = "SELECT txid_current()"
SNAPSHOT = "SELECT txid_current_snapshot()::text"
XMIN = "SELECT txid_snapshot_xmin(txid_current_snapshot())"


@pytest.fixture(scope="module")
def node(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("ids")) as node:
        query(node, "CREATE TABLE t (id bigint PRIMARY KEY)")
        yield node


def value(connection, text):
    return connection.execute(text).fetchone()[0]


def begin_with_id(connection):
    connection.execute("BEGIN")
    return value(connection, OWN_ID)


def statuses(node, *ids):
    return [query(node, f"SELECT txid_status({each})")[0][0] for each in ids]


def test_only_transactions_that_ask_use_up_ids(node):
    with node.connect() as client:
        before = value(client, OWN_ID)
        client.execute("INSERT INTO t VALUES (1)")
        assert value(client, "SELECT txid_current_if_assigned()") is None
        assert value(client, OWN_ID) == before + 1
        assert value(client, SNAPSHOT) == f"{before + 2}:{before + 2}:"
        with pytest.raises(psycopg.errors.InvalidParameterValue, match="in the future"):
            statuses(node, before + 2)


def test_a_running_transaction_holds_back_xmin_until_it_aborts(node):
    with node.connect() as slow, node.connect() as client, node.connect() as repeatable:
        low, high = begin_with_id(slow), value(client, OWN_ID)
        repeatable.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert value(repeatable, SNAPSHOT) == f"{low}:{high + 1}:{low}"
        assert value(slow, SNAPSHOT) == f"{low}:{high + 1}:"
        slow.execute("ROLLBACK")
        assert value(client, XMIN) == high + 1
        assert value(repeatable, SNAPSHOT) == f"{low}:{high + 1}:{low}"


def test_an_imported_snapshot_does_not_see_later_commits(node):
    with node.connect() as slow, node.connect() as exporter, node.connect() as importer:
        low, high = begin_with_id(slow), value(exporter, OWN_ID)
        exporter.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        name = value(exporter, "SELECT pg_export_snapshot()")
        slow.execute("COMMIT")
        importer.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        importer.execute(f"SET TRANSACTION SNAPSHOT '{name}'")
        assert value(importer, SNAPSHOT) == f"{low}:{high + 1}:{low}"


@pytest.mark.parametrize("mode", ["READ ONLY", "ISOLATION LEVEL SERIALIZABLE"])
def test_a_reader_with_an_id_commits_although_its_rows_have_changed(node, mode):
    with node.connect() as reader:
        reader.execute(f"BEGIN {mode}; SELECT count(*) FROM t; {SNAPSHOT}")
        own = value(reader, OWN_ID)
        query(node, "INSERT INTO t VALUES (txid_current())")
        reader.execute("COMMIT")
    assert statuses(node, own) == ["committed"]


@pytest.mark.parametrize(
    "condition", ["id = txid_current()", "id > txid_snapshot_xmin(txid_current_snapshot())"]
)
def test_ids_are_index_conditions(node, condition):
    assert "Index Cond" in str(query(node, f"EXPLAIN SELECT * FROM t WHERE {condition}"))


def test_the_check_of_a_domain_may_ask_for_the_id(node):
    with node.connect() as client:
        client.execute("CREATE DOMAIN past AS bigint CHECK (VALUE < txid_current())")
        client.execute("CREATE TABLE checked (id int PRIMARY KEY, other past)")
        for key in range(40):
            client.execute("INSERT INTO checked VALUES (%s, %s)", (key, key))
            for where in "id = %s", "id >= %s":
                found = client.execute(f"SELECT id::past FROM checked WHERE {where}", (key,))
                assert found.fetchall() == [(key,)]
        with pytest.raises(psycopg.errors.CheckViolation):
            client.execute("INSERT INTO checked VALUES (-1, txid_current())")


@pytest.mark.parametrize("groups", ["", "3"])
def test_outcomes_survive_compaction_and_a_kill(tmp_path, groups):
    with running(tmp_path / "store", groups=groups) as node:
        client, slow, lost, reader = (node.connect() for _ in range(4))
        first_xmin = value(client, XMIN)
        aborted = begin_with_id(client)
        assert aborted >= first_xmin == 3
        client.execute("ROLLBACK")
        late, never, early = begin_with_id(slow), begin_with_id(lost), value(client, OWN_ID)
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        for ending in "SELECT 1", "COMMIT":
            slow.execute(ending)
            client.execute(
                f"DO 'BEGIN FOR i IN 1..{COMPACTION_IDS + 50} LOOP"
                " PERFORM txid_current(); ROLLBACK; END LOOP; END'"
            )
        last = value(client, OWN_ID)
        assert value(reader, SNAPSHOT) == f"{late}:{early + 1}:{late},{never}"
        assert value(client, SNAPSHOT) == f"{never}:{last + 1}:{never}"
        node.kill()
        node.start()
        assert statuses(node, early, late, last) == ["committed"] * 3
        assert statuses(node, aborted, never, last - 1) == ["aborted"] * 3
        assert query(node, XMIN) == [(last + 1,)]
        assert last < query(node, OWN_ID)[0][0] < last + 10_000


def test_copy_runs_a_check_that_asks_for_the_id(node):
    def load(line):
        with node.connect() as client, client.cursor().copy("COPY copied FROM STDIN") as copy:
            copy.write(line)

    query(node, "CREATE TABLE copied (id bigint CHECK (id < txid_current()))")
    load("1\n")
    with pytest.raises(psycopg.errors.CheckViolation):
        load(f"{1 << 62}\n")
    assert query(node, "TABLE copied") == [(1,)]


def test_ids_go_on_above_those_in_a_restored_backup(node, tmp_path):
    saved = max(query(node, OWN_ID)[0][0] for _ in range(5))
    back_up(node, tmp_path / "backup")
    with running(tmp_path / "target", groups="3") as target:
        restore(target, tmp_path / "backup")
        assert saved < query(target, XMIN)[0][0] <= query(target, OWN_ID)[0][0] < 1 << 32
        assert statuses(target, saved) == [None]
