"""On three nodes, a change of distribution is refused, stopped or backed up in the middle."""

from __future__ import annotations

import psycopg
import pytest
from psycopg import errors

from tests.lib.archived import Archived, url_of
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_sparingly
from tests.lib.node_process import run_to_end
from tests.lib.online_load import Statement
from tests.lib.redistributed import LONG_LENGTH, rows_of
from tests.lib.servers import has_spread

pytestmark = [pytest.mark.timeout(400), pytest.mark.distribution("auto")]
ROWS, GATE_ROW = 6000, 5500
WAIT_SECONDS = 60
BOTH_WAYS = pytest.mark.parametrize(("start", "end"), [("home", "hash"), ("hash", "home")])
SCHEMA = f"""
CREATE FUNCTION gate(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
    IF id = {GATE_ROW} THEN PERFORM pg_advisory_xact_lock_shared(1); END IF;
    RETURN id;
END $$;
CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, body text) WITH (distribution = '{{}}');
CREATE INDEX ON t (gate(id));
INSERT INTO t SELECT g, g, repeat(g::text, CASE g WHEN 3 THEN {LONG_LENGTH} ELSE 9 END)
    FROM generate_series(1, {ROWS}) g
"""
"""The copy computes index entries, so it stops at one row while a session holds the gate's lock."""
PROGRESS = "SELECT phase, tuples_done FROM pg_stat_progress_create_index"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    flags = "--gc-ttl-seconds", "1"
    with running_cluster(tmp_path_factory.mktemp("nodes"), 3, *flags) as started:
        wait_sparingly(lambda: has_spread(started), WAIT_SECONDS, "rows led by every node")
        yield started


def make_table(node, start):
    query(node, "DROP TABLE IF EXISTS t; DROP FUNCTION IF EXISTS gate")
    query(node, SCHEMA.format(start))


def change_to(wanted):
    return f"ALTER TABLE t SET (distribution = '{wanted}')"


def held_amid_the_copy(node, watcher, wanted):
    """Return a session that holds the gate, and a change that has copied some of the rows."""
    keeper = watcher.connect()
    keeper.execute("SELECT pg_advisory_lock(1)")
    statement = Statement(node, change_to(wanted))
    waiting = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
    wait_sparingly(lambda: query(watcher, waiting), WAIT_SECONDS, "copy at the gate")
    ((phase, done),) = query(watcher, PROGRESS)
    assert (phase, 0 < done < GATE_ROW) == ("copying rows", True)
    return keeper, statement


def write_on_both_sides(node, number):
    """Change rows that the copy has passed and rows that it has not, and swap two unique codes."""
    early, late = 10 * number, ROWS - 10 * number
    query(
        node,
        f"DELETE FROM t WHERE id IN ({early}, {late});"
        f"UPDATE t SET code = -code WHERE id IN ({early + 1}, {late + 1});"
        f"UPDATE t SET code = {early + late + 2} + code WHERE id IN ({early + 1}, {late + 1});"
        f"UPDATE t SET body = body || 'x' WHERE id = 3;"
        f"INSERT INTO t VALUES ({-number}, {early}), ({ROWS + number}, {late})",
    )


def state_of(node, database="nodedb"):
    """Return the table's distribution and rows, after checking both indexes against the rows."""
    with node.connect(dbname=database, options="-c enable_seqscan=off") as connection:
        rows = rows_of(connection, "SELECT id, code, md5(body) FROM t ORDER BY id")
        for condition in ("code > -99999", "gate(id) > -99999"):
            text = f"SELECT id, code, md5(body) FROM t WHERE {condition} ORDER BY id + 0"
            assert rows_of(connection, text) == rows, condition
        shown = "SELECT distribution FROM nodedb_internal.table_distributions"
        return rows_of(connection, shown)[0][0], rows


def keys_in(node, distribution):
    """Count the keys of all hashed storages, or of all that are at home."""
    text = "SELECT coalesce(sum(keys), 0) FROM [SHOW RANGES] WHERE (vshard_id < 1024) = %s"
    return query(node, text, distribution == "hash")[0][0]


@pytest.mark.sample(1)
@pytest.mark.parametrize("fault", ["kill", "cancel"])
@BOTH_WAYS
def test_a_change_that_is_stopped_loses_nothing_and_leaves_nothing(cluster, start, end, fault):
    node = cluster.leader(0)  # It also has the job of clearing the copy.
    other = next(each for each in cluster.nodes if each is not node)
    make_table(other, start)
    wait_sparingly(
        lambda: keys_in(other, end) < 100, WAIT_SECONDS, "cleared tables of earlier tests"
    )
    keeper, statement = held_amid_the_copy(node, other, end)
    assert keys_in(other, end) > 1000
    write_on_both_sides(other, 1)
    _, rows = state_of(other)
    if fault == "cancel":
        query(other, "SELECT pg_cancel_backend(%s)", statement.process_id)
        assert isinstance(statement.end(), errors.QueryCanceled)
    else:
        node.kill()
        assert isinstance(statement.end(), psycopg.OperationalError)
    keeper.close()
    if fault == "kill":
        node.start(WAIT_SECONDS)
    wait_sparingly(lambda: keys_in(other, end) < 100, WAIT_SECONDS, "cleared copy")
    assert query(other, PROGRESS) == []
    assert state_of(node) == (start, rows)
    query(other, "SET lock_timeout = '30s'; BEGIN; LOCK TABLE t; COMMIT")
    query(node, change_to(end))
    assert state_of(other) == (end, rows)


@pytest.mark.parametrize(
    ("start", "end", "restore_count"),
    [
        ("hash", "home", 2),
        pytest.param("home", "hash", 5, marks=pytest.mark.slow),
        pytest.param("hash", "home", 5, marks=pytest.mark.slow),
    ],
)
def test_backups_and_moments_before_amid_and_after_a_change_are_restored(
    cluster, tmp_path, start, end, restore_count
):
    node, other, third = cluster.nodes
    make_table(node, start)
    archived = Archived(cluster.nodes, tmp_path)
    expected = {}

    def note_backup():
        expected["--backup", archived.back_up().id] = state_of(other)

    def note_moment():
        ((moment,),) = query(other, "SELECT clock_timestamp()::text FROM pg_sleep(0.05)")
        expected["--at", moment] = state_of(other)
        archived.mark()

    archived.archiver.step()
    archived.back_up()
    keeper, statement = held_amid_the_copy(node, other, end)
    write_on_both_sides(third, 1)
    note_moment()
    note_backup()
    write_on_both_sides(third, 2)
    archived.mark()
    keeper.close()
    assert statement.end() is None
    write_on_both_sides(third, 3)
    note_moment()
    query(third, change_to(start))
    write_on_both_sides(third, 4)
    note_moment()
    note_backup()
    archived.archiver.step()
    archived.archiver.close()
    assert archived.compare_all() == 4
    assert [each for each, _ in expected.values()] == [start, start, end, start, start]
    for choice, state in list(expected.items())[:restore_count]:
        words = "restore", archived.location, *choice, "--database", "nodedb=restored"
        done = run_to_end([*words, "--url", url_of(third)], WAIT_SECONDS)
        assert done.returncode == 0, done.stderr
        assert state_of(node, "restored") == state, choice
        query(node, "DROP DATABASE restored WITH (FORCE)")
    done = run_to_end(["backup", "archive", archived.location, "--stop", "--url", url_of(node)])
    assert done.returncode == 0, done.stderr


@pytest.mark.sample(1)
@BOTH_WAYS
def test_a_change_is_refused_if_another_node_lacks_the_space(tmp_path, start, end):
    cluster = ClusterProcess(tmp_path, 3)
    node, _, small = cluster.nodes
    small.flags += ["--map-bytes", str(64 << 20)]
    try:
        cluster.start()
        wait_sparingly(lambda: has_spread(cluster), WAIT_SECONDS, "rows led by every node")
        query(node, f"CREATE TABLE t (id int PRIMARY KEY, b text) WITH (distribution = '{start}')")
        insert = "INSERT INTO t SELECT g, repeat('b', 900) FROM generate_series(%s::int, %s) g"
        for first in range(0, 28_000, 1000):
            query(node, insert, first, first + 999)
        wait_sparingly(
            lambda: small.metric("nodedb_store_room_bytes") < 36 << 20, WAIT_SECONDS, "use"
        )
        before, small_id = keys_in(node, end), cluster.node_ids()[2]
        for text in (change_to(end), f"BEGIN; {change_to(end)}"):
            with pytest.raises(errors.DiskFull, match="could not change the distribution") as error:
                query(node, text)
            assert error.value.diag.message_detail.startswith(f"Node {small_id} needs")
        assert keys_in(node, end) == before
        query(node, "DELETE FROM t WHERE id >= 1000")
        query(node, change_to(end))
        assert query(small, "SELECT count(*) FROM t") == [(1000,)]
    finally:
        cluster.close()
