"""An online change of distribution beside other sessions, faults and backups."""

from __future__ import annotations

import random

import psycopg
import pytest
from psycopg import errors

from bench import redistribution
from tests.lib.archived import Archived
from tests.lib.cluster_process import query, wait_for, wait_sparingly
from tests.lib.node_process import running
from tests.lib.online_load import Statement
from tests.lib.redistributed import LONG_LENGTH, change, distribution_of, rows_of
from tests.lib.servers import default_cluster

pytestmark = [pytest.mark.timeout(400), pytest.mark.distribution("auto")]
ROWS = 3000
WAIT_SECONDS = 90
TO_HASH = "ALTER TABLE t SET (distribution = 'hash')"
PROGRESS = "SELECT command, phase, tuples_done FROM pg_stat_progress_create_index"
WAITING = [("ALTER TABLE", "waiting for the lock to swap storages", ROWS)]


def make_table(node, rows=ROWS, name="t", options=""):
    query(node, f"CREATE TABLE {name} (id int PRIMARY KEY, n int, body text) {options}")
    query(
        node, f"INSERT INTO {name} SELECT g, 0, repeat('b', 200) FROM generate_series(1, {rows}) g"
    )


def held_before_the_swap(node, text=TO_HASH):
    """Return a session that has read the table, and a change that waits for that session."""
    reader = node.connect()
    reader.execute("BEGIN; SELECT count(*) FROM t")
    statement = Statement(node, text)
    wait_for(lambda: query(node, PROGRESS) == WAITING, WAIT_SECONDS, "copy that is complete")
    return reader, statement


def hashed_keys(node):
    return query(node, "SELECT sum(keys) FROM [SHOW RANGES] WHERE vshard_id < 1024")[0][0]


@pytest.mark.soak
def test_both_ways_under_writers_a_subscriber_and_kills(tmp_path):
    """This runs the benchmark. ``test_interrupted_distribution.py`` has a kill amid a copy."""
    redistribution.run(tmp_path, 50_000, random.randrange(1 << 30))


@pytest.mark.soak
def test_a_key_is_widened_under_writers_a_subscriber_and_a_kill(tmp_path):
    """This runs the benchmark. The simulation rewrites under writers in ``test_fills.py``."""
    redistribution.run(tmp_path, 100_000, random.randrange(1 << 30), rewrites=True)


def test_writers_pass_a_change_that_waits_and_a_failed_one_leaves_nothing(tmp_path):
    with running(tmp_path / "store", "--gc-ttl-seconds", "1") as node:
        make_table(node)
        empty, connection = hashed_keys(node), node.connect()

        def is_as_before():
            wait_for(lambda: hashed_keys(node) == empty, WAIT_SECONDS, "cleared storage")
            return distribution_of(node.connect(), "t") == "home"

        reader, statement = held_before_the_swap(node)
        assert hashed_keys(node) == empty + ROWS
        connection.execute("UPDATE t SET n = 1 WHERE id <= 10")
        connection.execute("SELECT pg_cancel_backend(%s)", (statement.process_id,))
        assert isinstance(statement.end(), errors.QueryCanceled)
        assert is_as_before()

        connection.execute("SET lock_timeout = 100")
        with pytest.raises(errors.LockNotAvailable):
            connection.execute(TO_HASH)
        reader.execute("COMMIT")
        assert is_as_before()

        _, statement = held_before_the_swap(node)
        node.kill()
        assert isinstance(statement.end(), psycopg.OperationalError)
        node.start()
        assert is_as_before()
        assert query(node, "SELECT count(*), sum(n) FROM t") == [(ROWS, 10)]


def test_the_sweep_spares_a_storage_that_is_being_filled(tmp_path):
    with running(tmp_path / "store", "--gc-ttl-seconds", "1") as node:
        make_table(node)
        make_table(node, 2 * ROWS, "failing")
        empty, connection = hashed_keys(node), node.connect()
        reader, statement = held_before_the_swap(node)
        reader.execute("SELECT count(*) FROM failing")
        connection.execute("SET lock_timeout = 100")
        with pytest.raises(errors.LockNotAvailable):
            connection.execute("ALTER TABLE failing SET (distribution = 'hash')")
        # This shows that the sweep has run.
        wait_for(lambda: hashed_keys(node) <= empty + ROWS, WAIT_SECONDS, "cleared storage")
        reader.execute("COMMIT")
        ended = statement.end(), query(node, "SELECT count(*) FROM t")
        assert ended == (None, [(ROWS,)]), "the copy was cleared"


def test_a_former_storage_goes_when_no_snapshot_needs_it(tmp_path):
    with running(tmp_path / "store", "--gc-ttl-seconds", "1") as node:
        old, admin = node.connect(), node.connect()
        empty = hashed_keys(node)
        for name in ("early", "t", "dropped", "emptied"):
            make_table(node, 100, name, "WITH (distribution = 'hash')")
        change(admin, "early", "home")
        old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM early")
        ((moment,),) = rows_of(admin, "SELECT clock_timestamp()::text FROM pg_sleep(0.02)")
        admin.execute("SELECT pg_sleep(0.02)")
        for name in ("t", "dropped", "emptied"):
            change(admin, name, "home")
        admin.execute("DROP TABLE dropped; TRUNCATE emptied")
        wait_for(lambda: hashed_keys(node) <= empty + 100, WAIT_SECONDS, "three cleared storages")
        assert rows_of(old, "SELECT count(*) FROM t") == [(100,)]
        old.execute("COMMIT")
        wait_for(lambda: hashed_keys(node) == empty, WAIT_SECONDS, "cleared storage")
        assert node.stop() == 0
        with pytest.raises(errors.SnapshotTooOld):
            query(node.start(), f"SELECT count(*) FROM t AS OF SYSTEM TIME '{moment}'")


def test_feeds_see_no_copy_and_restores_begin_amid_one(tmp_path):
    with running(tmp_path / "store") as node:
        make_table(node)
        make_table(node, 3, "small")
        connection, archived = node.connect(), Archived([node], tmp_path)
        long = f"repeat(id::text, {LONG_LENGTH})"
        connection.execute(f"UPDATE t SET body = {long} WHERE id < 4")
        connection.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        archived.archiver.step()
        archived.back_up()
        archived.mark()
        reader, statement = held_before_the_swap(node)
        connection.execute("DELETE FROM t WHERE id = 5")
        archived.back_up()
        connection.execute("DELETE FROM t WHERE id = 6; INSERT INTO t VALUES (5, 5, 'again')")
        connection.execute(f"UPDATE t SET body = {long} || 'x' WHERE id = 1")
        archived.mark()
        reader.execute("COMMIT")
        assert statement.end() is None
        archived.mark()
        change(connection, "small", "hash")
        connection.execute(
            "UPDATE t SET n = 7 WHERE id IN (1, 2, 7); DELETE FROM small WHERE id = 1"
        )
        archived.mark()
        archived.archiver.step()
        archived.archiver.close()
        assert archived.compare_all() == 4
        lines = (
            "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data ~ '^table'"
        )
        kinds = sorted(line.split(": ")[1] for (line,) in rows_of(connection, lines))
        assert kinds == ["DELETE"] * 3 + ["INSERT"] + ["UPDATE"] * 4


def test_a_scheduled_backup_waits_for_a_rewrite(tmp_path):
    with running(tmp_path / "store") as node:
        make_table(node)
        reader, statement = held_before_the_swap(node, "ALTER TABLE t ALTER id TYPE bigint")
        query(node, "ALTER CLUSTER SET backup_schedule = ''")
        query(node, f"ALTER CLUSTER SET backup_location = '{tmp_path / 'repository'}'")
        waiting = "SELECT FROM pg_locks WHERE NOT granted AND mode = 'ShareUpdateExclusiveLock'"
        wait_for(lambda: query(node, waiting), WAIT_SECONDS, "waiting backup")
        reader.execute("COMMIT")
        assert statement.end() is None
        wait_for(lambda: query(node, "SHOW BACKUPS"), WAIT_SECONDS, "first backup")


def test_a_change_that_does_not_fit_is_refused_before_it_begins(tmp_path):
    flags = "--map-bytes", str(64 << 20)
    with running(tmp_path / "store", *flags) as node:
        query(node, "CREATE TABLE t (id int PRIMARY KEY, body text)")
        for first in range(0, 28_000, 1000):
            insert = "INSERT INTO t SELECT g, repeat('b', 900) FROM generate_series(%s::int, %s) g"
            query(node, insert, first, first + 999)
        assert node.stop() == 0  # A node measures its store as it starts, and then each second.
        before = hashed_keys(node.start())
        left = "SELECT count(*) FROM t"
        for text in (TO_HASH, f"BEGIN; {TO_HASH}"):
            with pytest.raises(errors.DiskFull, match="could not change the distribution"):
                query(node, text)
        with pytest.raises(errors.DiskFull, match="could not rewrite"):
            query(node, "ALTER TABLE t ALTER id TYPE bigint")
        assert (hashed_keys(node), query(node, left)) == (before, [(28_000,)])


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    with default_cluster(tmp_path_factory.mktemp("online")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    query(shared_cluster.nodes[0], "ALTER CLUSTER RESET ALL")
    query(shared_cluster.nodes[0], "DROP TABLE IF EXISTS t, fixed, small")
    return shared_cluster


def test_the_cluster_hashes_a_table_that_outgrows_its_home(cluster):
    node = cluster.nodes[0]
    make_table(node, 6000, "fixed", "WITH (distribution = 'home')")
    make_table(node, 100, "small")
    make_table(node, 6000)
    query(
        node,
        "CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql"
        " AS 'BEGIN RETURN (SELECT 2 * n); END'; CREATE UNIQUE INDEX ON t (twice(id))",
    )
    query(node, "ALTER CLUSTER SET home_table_size_max = 1")
    shown = "SELECT table_name, distribution, is_fixed FROM nodedb_internal.table_distributions"
    expected = [("fixed", "home", True), ("small", "home", False), ("t", "hash", False)]
    wait_sparingly(lambda: query(node, shown) == expected, WAIT_SECONDS, "hashed table")
    assert query(cluster.nodes[1], "SELECT count(*) FROM t") == [(6000,)]
    events = "SELECT message FROM nodedb_internal.events WHERE kind ~ '^hashing'"
    ((reason,),) = query(node, events)
    assert "table nodedb.public.t has" in reason
    assert "above home_table_size_max (1 MiB)" in reason
    query(node, "ALTER TABLE t RESET (distribution)")
    assert query(node, shown) == expected
    query(node, "ALTER TABLE t SET (distribution = 'home')")
    assert query(node, "SELECT id FROM t WHERE twice(id) = 14") == [(7,)]


def test_rows_move_between_groups_while_a_change_waits(cluster):
    node = cluster.nodes[0]
    make_table(node)
    place = "SELECT vshard_id, group_id FROM nodedb_internal.table_distributions"
    ((home, first),) = query(node, place)
    reader, statement = held_before_the_swap(node)
    for gone, group_id in enumerate((first % 3 + 1, first), 1):
        query(node, f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP {group_id}")
        wait_sparingly(lambda g=group_id: query(node, place) == [(home, g)], WAIT_SECONDS, "move")
        query(node, f"DELETE FROM t WHERE id = {gone}")
    reader.execute("COMMIT")
    assert statement.end() is None
    assert query(node, "SELECT count(*), min(id) FROM t") == [(ROWS - 2, 3)]
    query(node, "ALTER GROUP 3 MERGE INTO 2")
    wait_sparingly(lambda: not query(node, "SHOW MIGRATIONS"), WAIT_SECONDS, "emptied group")
    query(node, "ALTER TABLE t SET (distribution = 'home')")
    assert query(node, "SELECT count(*), min(id) FROM t") == [(ROWS - 2, 3)]
