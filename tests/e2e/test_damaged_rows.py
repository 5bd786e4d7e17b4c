"""A standalone node with a flipped bit in its store: XX001 for that row alone, and ways out."""

import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from psycopg.errors import DataCorrupted

from tests.lib.cluster_process import wait_for
from tests.lib.flipped_bits import flip_in_store
from tests.lib.node_process import NodeProcess, run_to_end, running

ROWS = 3000
SETUP = f"""
CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE, kind int, tags int[], note text);
CREATE INDEX ON t (kind);
CREATE INDEX ON t USING gin (tags);
INSERT INTO t SELECT n, 'code' || n, n % 7, ARRAY[n % 5], 'note of ' || n || '.'
    FROM generate_series(1, {ROWS}) n;
CREATE TABLE small (name text, n int, note text, PRIMARY KEY (name, n));
INSERT INTO small VALUES ('a', 1, 'the first of small'), ('b', 2, 'other');
CREATE TABLE indexed (id int PRIMARY KEY, word text);
CREATE INDEX by_word ON indexed (word);
INSERT INTO indexed SELECT n, 'word' || n FROM generate_series(1, 1000) n;
CREATE TABLE long_one (id int PRIMARY KEY, body text);
ALTER TABLE long_one ALTER body SET STORAGE EXTERNAL;
INSERT INTO long_one VALUES (1, repeat('a', 200000) || 'amid a long value' || repeat('b', 200000));
CREATE ROLE clerk LOGIN;
GRANT SELECT (note) ON t TO clerk;
"""


@pytest.fixture(scope="module")
def damaged_store(tmp_path_factory: pytest.TempPathFactory) -> Path:
    store = tmp_path_factory.mktemp("damaged") / "store"
    with running(store) as node:
        with node.connect() as connection:
            connection.execute(SETUP)
        assert node.stop() == 0
    for text in (b"note of 1500.", b"the first of small", b"amid a long value"):
        flip_in_store(store, text, offset=2)
    # Behind the word stand the end of the text, the row's key and the entry's key check.
    flip_in_store(store, b"word500\0", offset=24)
    return store


@pytest.fixture
def node(damaged_store: Path, tmp_path: Path) -> Iterator[NodeProcess]:
    shutil.copytree(damaged_store, tmp_path / "store")
    with running(tmp_path / "store", "--gc-ttl-seconds", "0") as started:
        yield started
        assert not started.has_ended
        assert "Traceback" not in started.log()
        started.close_connections()


def rows(connection: psycopg.Connection, text: str) -> list[tuple]:
    return connection.execute(text).fetchall()


def test_every_read_names_the_row_and_others_stay_readable(
    node: NodeProcess, tmp_path: Path
) -> None:
    connection = node.connect()
    connection.execute(
        "CREATE FUNCTION note_of(n int) RETURNS text LANGUAGE plpgsql "
        "AS $$ BEGIN RETURN (SELECT note FROM t WHERE id = n); END $$"
    )
    for text in (
        "SELECT * FROM t WHERE id = 1500",
        "SELECT * FROM t WHERE id IN (1, 1500)",
        "SELECT * FROM t WHERE id BETWEEN 1490 AND 1510",
        "SELECT * FROM t WHERE code = 'code1500'",
        "SELECT max(note) FROM t WHERE tags @> '{0}'",
        "SELECT max(note) FROM t",
        "SELECT * FROM t ORDER BY id DESC",
        "SELECT a.note FROM t a JOIN t b ON a.id = b.id + 1 WHERE b.id = 1499",
        "SELECT * FROM t WHERE id = 1500 FOR UPDATE",
        "SELECT note_of(1500)",
        "UPDATE t SET kind = 1 WHERE id = 1500",
        "INSERT INTO t VALUES (1500)",
        "DELETE FROM t WHERE id = 1500 RETURNING note",
        "DELETE FROM t WHERE id = 1500 AND kind = 0",
        "CREATE INDEX ON t (note)",
        "CREATE INDEX CONCURRENTLY ON t (note)",
        "ALTER TABLE t ALTER kind TYPE bigint",
        "CREATE TABLE copied AS TABLE t",
        "ANALYZE t",
    ):
        # Repeated, a statement takes the fast path or a compiled plan.
        for turn in range(1 if text.startswith(("CREATE", "ALTER")) else 4):
            with pytest.raises(DataCorrupted) as raised:
                connection.execute(text, prepare=turn > 1)
            report = raised.value.diag
            assert report.message_primary == 'a row of table "t" is damaged', text
            assert "(id)=(1500)" in report.message_detail
            assert "backup" in report.message_hint
            assert (report.schema_name, report.table_name) == ("public", "t")
    assert '"t" is damaged' in node.psql("-c", "COPY t TO STDOUT", check=False).stderr
    url = f"postgresql://nodedb@{node.host}:{node.port}/nodedb"
    backup = run_to_end(["backup", "--url", url, str(tmp_path / "backup")])
    assert backup.returncode == 1
    assert "is damaged" in backup.stderr
    for text, expected in {
        "id = 1499": [1499],
        "id BETWEEN 1498 AND 1499": [1498, 1499],
        "id > 1500 ORDER BY id LIMIT 1": [1501],
        "id > 1496 ORDER BY id LIMIT 3": [1497, 1498, 1499],
        "id > 1490 AND kind = 1 ORDER BY id LIMIT 2": [1492, 1499],
        "id < 1504 AND note LIKE '%1.' ORDER BY id DESC LIMIT 1": [1501],
        "code >= 'code15' ORDER BY code LIMIT 2": [15, 150],
        "code >= 'code1498' AND note <> '' ORDER BY code LIMIT 2": [1498, 1499],
    }.items():
        for _ in range(4):
            found = rows(connection, f"SELECT id, note FROM t WHERE {text}")
            assert found == [(n, f"note of {n}.") for n in expected], text
    assert connection.execute("UPDATE t SET kind = 9 WHERE id < 1500").rowcount == 1499
    assert connection.execute("DELETE FROM t WHERE id > 1500").rowcount == 1500
    connection.execute("VACUUM")
    assert rows(connection, "SELECT pg_total_relation_size('t') > 0") == [(True,)]
    assert rows(connection, "SELECT note FROM small WHERE name > 'a'") == [("other",)]
    with pytest.raises(DataCorrupted, match=r"\(name, n\)=\(a, 1\)"):
        connection.execute("TABLE small")
    with pytest.raises(DataCorrupted) as raised:
        node.connect(user="clerk").execute("SELECT note FROM t")
    assert raised.value.diag.message_detail == "A value does not match its checksum."
    assert node.metric("nodedb_damaged_reads_total") > 0


@pytest.mark.parametrize("isolation", ["READ COMMITTED", "SERIALIZABLE"])
def test_a_damaged_row_is_deleted_by_its_key(node: NodeProcess, isolation: str) -> None:
    connection, older, notices = node.connect(), node.connect(), []
    connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    older.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t WHERE id = 1")
    connection.execute(f"BEGIN ISOLATION LEVEL {isolation}")
    assert connection.execute("DELETE FROM t WHERE id = %s", [1500]).rowcount == 1
    connection.execute("INSERT INTO t VALUES (1500, 'code1500', 77, '{77}', 'from the backup')")
    connection.execute("COMMIT")
    assert notices == ['deleting a damaged row of table "t"']
    with pytest.raises(DataCorrupted, match=r"\(id\)=\(1500\)"):
        older.execute("SELECT note FROM t WHERE id = 1500")
    older.execute("ROLLBACK")
    assert connection.execute("DELETE FROM small WHERE name = 'a' AND n = 1").rowcount == 1
    node.kill()  # The log is applied again, over the damaged rows.
    connection = node.start().connect()
    connection.execute("VACUUM")
    assert rows(connection, "SELECT name FROM small") == [("b",)]
    assert rows(connection, "SELECT count(note) FROM t") == [(ROWS,)]
    connection.execute("SET enable_seqscan = off")
    for condition, found in (("kind = 2", []), ("tags @> '{0}'", []), ("kind = 77", [(1500,)])):
        assert [
            row for row in rows(connection, f"SELECT id FROM t WHERE {condition}") if row == (1500,)
        ] == found

    def vacuum_meets_no_damage() -> bool:
        before = node.metric("nodedb_damaged_reads_total")
        connection.execute("VACUUM")
        return node.metric("nodedb_damaged_reads_total") == before

    # After a quick restart timestamps are ahead of the clock, which garbage collection follows.
    wait_for(vacuum_meets_no_damage, 15, "a history without the damaged versions")


def test_index_entries_and_long_values(node: NodeProcess) -> None:
    connection = node.connect()
    connection.execute("SET enable_seqscan = off")
    with pytest.raises(DataCorrupted, match=r'(?s)index "by_word".*\(word\)=\(word500\).*REINDEX'):
        connection.execute("SELECT id FROM indexed WHERE word = 'word500'")
    connection.execute("REINDEX INDEX by_word")
    assert rows(connection, "SELECT id FROM indexed WHERE word = 'word500'") == [(500,)]
    with pytest.raises(DataCorrupted, match='a long value of table "long_one"'):
        connection.execute("SELECT md5(body) FROM long_one")
    connection.execute("UPDATE long_one SET body = 'short'")
    assert rows(connection, "TABLE long_one") == [(1, "short")]


def test_truncate_and_drop_remove_the_damage(node: NodeProcess) -> None:
    connection = node.connect()
    connection.execute("TRUNCATE t; DROP TABLE small, indexed, long_one")

    def is_removed() -> bool:
        connection.execute("VACUUM")
        return node.metric("nodedb_group_keys") < 10

    wait_for(is_removed, 30, "the removal of the rows")
    connection.execute("INSERT INTO t VALUES (1500)")
    assert rows(connection, "SELECT id FROM t") == [(1500,)]


def test_a_slot_is_told_that_it_has_missed_the_deletion(node: NodeProcess) -> None:
    connection = node.connect()
    connection.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    connection.execute("DELETE FROM t WHERE id = 1500")
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
        connection.execute("SELECT * FROM pg_logical_slot_get_changes('s', NULL, NULL)")


def test_a_wait_for_a_damaged_row_is_shown_and_times_out(node: NodeProcess) -> None:
    delete = "DELETE FROM t WHERE id = 1500"
    with node.connect() as holder, node.connect() as waiter, node.connect() as watcher:
        holder.execute(f"BEGIN; {delete}")
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(waiter.execute, delete)
            try:
                wait_for(
                    lambda: rows(watcher, "SELECT 1 FROM pg_locks WHERE NOT granted"), 10, "wait"
                )
                watcher.execute("SET lock_timeout = 50")
                with pytest.raises(psycopg.errors.LockNotAvailable):
                    watcher.execute(delete)
            finally:
                holder.execute("ROLLBACK")
            assert waiting.result().rowcount == 1
