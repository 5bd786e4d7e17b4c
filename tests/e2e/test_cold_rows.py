"""A standalone node fetches cold pages beside its loop, for every kind of statement (ADR 0169)."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.cold_files import PageHistory, evict, written_page_count
from tests.lib.cold_nodes import FLAGS, ROW_COUNT, SCHEMA, make_cold, scattered, slow_reads
from tests.lib.node_process import NodeProcess

IDS = scattered(4000)
FAULTS_MAX = 100
LOOP = """DO $$ DECLARE total int; id int; BEGIN
    FOR i IN 1..600 LOOP SELECT n INTO total FROM large WHERE large.id = i * 198; END LOOP; END $$"""
CASES = {
    "keys": ("SELECT id, pad FROM large WHERE id = ANY(%s)", 4000),
    "unique index": ("SELECT pad FROM large WHERE code < 8000", 3999),
    "index join": ("SELECT pad FROM generate_series(0, 9) k JOIN large ON kind = k", 600),
    "backwards": ("SELECT pad FROM large ORDER BY id DESC LIMIT 8000", 8000),
    "update": ("UPDATE large SET n = n + 1, kind = kind + 1 WHERE id = ANY(%s)", 4000),
    "insert": (
        "INSERT INTO large SELECT id + 1, id + 1, -1, 0, '' FROM unnest(%s::int[]) id",
        4000,
    ),
    "foreign key": ("INSERT INTO children SELECT id, id FROM unnest(%s::int[]) id", 4000),
    "program": (LOOP, -1),
    "create index": ("CREATE INDEX made ON large (n, code); DROP INDEX made", -1),
    "create unique index": ("CREATE UNIQUE INDEX made ON large (code, n); DROP INDEX made", -1),
}


READING = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'DataFileRead'"
CANCEL_READS = f"SELECT pg_cancel_backend(pid) FROM ({READING}) reading"


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    node = NodeProcess(tmp_path_factory.mktemp("cold") / "store", *FLAGS).start()
    try:
        for statement in SCHEMA:
            node.connect().execute(statement)
        yield node
    finally:
        node.close_connections()
        node.kill()


@pytest.fixture
def node(filled):
    make_cold(filled)
    return filled.start()


def assert_fetched(reads) -> None:
    assert reads.iteration_faults <= FAULTS_MAX
    assert reads.fetched_pages > 5 * reads.faults


def test_a_point_read_fetches_a_few_pages(node):
    connection = node.connect()
    with slow_reads([node]) as (reads,):
        for key in IDS[:200]:
            text = "SELECT id FROM large WHERE id = %s"
            assert connection.execute(text, (key,), prepare=True).fetchall() == [(key,)]
    assert_fetched(reads)
    assert reads.byte_count <= 200 * 10_000


def test_a_scan_reads_its_table_once(node):
    connection = node.connect()
    with slow_reads([node]) as (reads,):
        ((count, size),) = connection.execute("SELECT count(*), sum(length(pad)) FROM large")
    assert count == ROW_COUNT
    assert_fetched(reads)
    assert reads.byte_count <= 1.5 * size


@pytest.mark.sample(4)
@pytest.mark.parametrize("name", CASES)
def test_the_loop_does_not_wait(node, name):
    text, count = CASES[name]
    connection = node.connect()
    with slow_reads([node]) as (reads,):
        assert connection.execute(text, (IDS,) if "%s" in text else None).rowcount == count
    assert_fetched(reads)


def test_copy_into_an_indexed_table_does_not_wait(node):
    connection = node.connect()
    with slow_reads([node]) as (reads,), connection.cursor().copy("COPY large FROM STDIN") as copy:
        for key in set(scattered(10_000, seed=3)) - set(IDS):
            copy.write_row((key + 1, key + 1, key % 1000, -3, ""))
    connection.execute("DELETE FROM large WHERE n = -3")
    assert_fetched(reads)


def test_short_statements_fall_back_and_draw_each_value_once(node):
    connection = node.connect()
    connection.execute("CREATE SEQUENCE drawn")
    insert = "INSERT INTO large VALUES (%s, %s, -2, nextval('drawn'), '')"
    with slow_reads([node]) as (reads,):
        for key in scattered(60, seed=2):
            if key not in IDS:
                connection.execute(insert, (key + 1, key + 1), prepare=True)
            connection.execute("UPDATE large SET n = 7 WHERE id = %s", (key - 40,), prepare=True)
            text = "SELECT pad FROM large WHERE id > %s ORDER BY id LIMIT 20"
            connection.execute(text, (key + 100,), prepare=True)
    assert_fetched(reads)
    ((count, last),) = connection.execute("SELECT count(*), max(n) FROM large WHERE kind = -2")
    assert count == last > 40


def test_a_wait_for_the_disk_ends_at_a_time_limit(node):
    connection = node.connect()
    connection.execute("SELECT FROM large WHERE id = 2")
    connection.execute("SET statement_timeout = 100")
    with slow_reads([node], fetch_ms=2500), pytest.raises(psycopg.errors.QueryCanceled):
        connection.execute("SELECT FROM large WHERE id = 70000")


@pytest.mark.sample(2)
@pytest.mark.parametrize("opening", ["", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"])
def test_a_prepared_read_that_waits_for_the_disk_can_be_cancelled(node, opening):
    connection, other = node.connect(), node.connect()
    text = "SELECT id FROM large WHERE id = %s::int"
    connection.execute(opening)
    for key in IDS[:20]:
        assert connection.execute(text, (key,), prepare=True).fetchall() == [(key,)]
    with slow_reads([node], fetch_ms=2500), ThreadPoolExecutor() as pool:
        read = pool.submit(connection.execute, text, (IDS[20],), prepare=True)
        wait_for(lambda: other.execute(CANCEL_READS).rowcount, 30, "wait for the disk")
        with pytest.raises(psycopg.errors.QueryCanceled):
            read.result()
    connection.execute("ROLLBACK")
    assert not other.execute(CANCEL_READS).rowcount
    assert connection.execute(text, (IDS[20],), prepare=True).fetchall() == [(IDS[20],)]


def test_a_prepared_read_checks_its_table_again_after_the_wait(node):
    connection, other = node.connect(), node.connect()
    text = "SELECT id FROM large WHERE id = %s::int"
    for key in IDS[:20]:
        connection.execute(text, (key,), prepare=True)
    other.execute("ALTER TABLE large RENAME TO renamed; ALTER TABLE renamed RENAME TO large")
    for key in IDS[:20]:
        connection.execute(text, (key,), prepare=True)
    with slow_reads([node], fetch_ms=2000), ThreadPoolExecutor() as pool:
        read = pool.submit(connection.execute, text, (IDS[20],), prepare=True)
        wait_for(lambda: other.execute(READING).rowcount, 30, "wait for the disk")
        other.execute("ALTER TABLE large RENAME TO renamed")
        try:
            with pytest.raises(psycopg.errors.UndefinedTable):
                read.result()
        finally:
            other.execute("ALTER TABLE renamed RENAME TO large")


def test_a_store_that_fits_is_read_in_after_a_cold_replay(node):
    connection, flags = node.connect(), node.flags
    connection.execute("UPDATE large SET n = -5 WHERE id = ANY(%s)", (IDS[:300],))
    node.kill()
    evict(path := node.store / "data" / "data.mdb")
    history, page_count = PageHistory(path), written_page_count(path)
    node.flags = [flag for flag in flags if flag not in ("--preload-bytes", "0")]
    try:
        node.start()
    finally:
        node.flags = flags
    preloaded, in_memory = "nodedb_disk_preloaded_bytes_total", "nodedb_data_file_in_memory"
    wait_for(lambda: node.metric(preloaded) > ROW_COUNT * 300, 60, "the file read in")

    def has_read_all() -> bool:
        if history.has_lost_pages():  # The node is then right not to call the file whole.
            return history.read_count() >= 0.9 * page_count  # The kill may leave unused pages.
        return node.metric(in_memory)

    wait_for(has_read_all, 60, "the file in memory")
    with slow_reads([node]) as (reads,):
        assert node.connect().execute("SELECT FROM large WHERE n = -5").rowcount == 300
    assert not reads.fetched_pages or history.has_lost_pages()
