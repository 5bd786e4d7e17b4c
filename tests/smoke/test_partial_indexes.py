"""Partial indexes are read where a predicate follows, and by no plan for other values."""

import os
from collections.abc import Iterator

import psycopg
import pytest

from tests.lib.node_process import SqlServer
from tests.lib.predicate_pairs import compare, index_scans
from tests.lib.servers import standalone

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))
JOBS = """
CREATE TABLE owners (id int PRIMARY KEY);
INSERT INTO owners VALUES (1), (2), (3);
CREATE TABLE jobs (id int PRIMARY KEY, state text, tries int, done bool, at int, tags int[],
                   owner int REFERENCES owners ON DELETE CASCADE);
INSERT INTO jobs SELECT n, 'queued', n, false, n, ARRAY[n], 1 + n % 3 FROM generate_series(1, 6) n;
INSERT INTO jobs SELECT n, 'ended', 0, true, n, ARRAY[n] FROM generate_series(7, 600) n;
CREATE INDEX waiting ON jobs (at) WHERE state IN ('queued', 'running');
CREATE INDEX tried ON jobs (at) WHERE tries > 0;
CREATE INDEX undone ON jobs (at) WHERE NOT done;
CREATE INDEX owned ON jobs (owner) WHERE owner IS NOT NULL;
CREATE INDEX tagged ON jobs USING gin (tags) WHERE at < 500;
CREATE INDEX early ON jobs ((at + 1)) WHERE id < 550;
CREATE INDEX earlier ON jobs ((at + 1)) WHERE id < 300;
ANALYZE jobs, owners
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with standalone(tmp_path_factory.mktemp("node")) as server:
        with psycopg.connect(server.dsn(), autocommit=True) as connection:
            connection.execute(JOBS)
        yield server


@pytest.fixture
def db(node: SqlServer) -> Iterator[psycopg.Connection]:
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        yield connection


def plan(db: psycopg.Connection, query: str) -> str:
    return "\n".join(line for (line,) in db.execute(f"EXPLAIN (COSTS off) {query}"))


@pytest.mark.parametrize(
    ("query", "index", "answer"),
    [
        ("SELECT sum(id) FROM jobs WHERE state = 'queued'", "waiting", 21),
        ("SELECT sum(id) FROM jobs WHERE tries > 3", "tried", 15),
        ("SELECT sum(id) FROM jobs WHERE done = false", "undone", 21),
        ("SELECT sum(tries) FROM jobs WHERE NOT done", "undone", 21),
        ("SELECT id FROM jobs WHERE done IS FALSE ORDER BY at LIMIT 1 FOR UPDATE", "undone", 1),
        ("SELECT sum(id) FROM jobs WHERE tries = 2 OR id = 100", "tried", 102),
        ("SELECT sum(id) FROM jobs WHERE (tries > 1 AND at = 2) OR NOT done", "tried", 21),
        ("SELECT max(owner) FROM jobs", "owned", 3),
        ("SELECT count(*) FROM owners o JOIN jobs ON owner = o.id WHERE o.id = 1", "owned", 2),
        ("SELECT count(*) FROM owners o JOIN jobs j ON j.at = o.id + 5 AND NOT done", "undone", 1),
        ("SELECT id FROM jobs WHERE tags @> '{9}' AND at <= 400", "tagged", 9),
        ("SELECT sum(id) FROM jobs WHERE (tags @> '{9}' AND at < 400) OR id = 590", "tagged", 599),
        ("SELECT id FROM jobs WHERE at + 1 = 9 AND id < 290", "earlier", 8),
        (
            "SELECT o.id FROM owners o, jobs j WHERE o.id = 3 AND o.id = at + 1 AND j.id < 9 + 281",
            "earlier",
            3,
        ),
        ("BEGIN; DELETE FROM owners WHERE id = 3; SELECT count(*) FROM jobs; ABORT", "owned", 598),
    ],
)
def test_the_index_is_read(db: psycopg.Connection, query: str, index: str, answer: int) -> None:
    before, cursor = index_scans(db, index), db.execute(query)
    while cursor.description is None:
        assert cursor.nextset()
    assert cursor.fetchall() == [(answer,)]
    assert index_scans(db, index) > before


def test_what_the_predicate_says_fetches_no_row(db: psycopg.Connection) -> None:
    assert "Index Only Scan using tried" in plan(db, "SELECT count(*) FROM jobs WHERE tries > 0")
    assert "Filter: (tries > 1)" in plan(db, "SELECT count(*) FROM jobs WHERE tries > 1")


@pytest.mark.parametrize("mode", ["auto", "force_custom_plan", "force_generic_plan"])
@pytest.mark.parametrize("condition", ["tries >= %(n)s", "tries >= coalesce(%(n)s, tries + 1)"])
def test_a_kept_plan_is_right_for_all_values(
    db: psycopg.Connection, mode: str, condition: str
) -> None:
    db.execute(f"SET plan_cache_mode = {mode}; SET nodedb.compiled_plans = always")
    query = f"SELECT count(*) FROM jobs WHERE {condition}"
    for least, count in [(1, 6), (0, 600), (2, 5), (-1, 600)] * 2:
        before = index_scans(db, "tried")
        assert db.execute(query, {"n": least}, prepare=True).fetchall() == [(count,)]
        assert index_scans(db, "tried") - before == (least > 0 and mode != "force_generic_plan")


def test_not_in_with_a_null_has_no_rows_and_so_implies_any_predicate(
    db: psycopg.Connection,
) -> None:
    db.execute("""
        CREATE TABLE listed AS SELECT n AS a, n AS b FROM generate_series(1, 600) n;
        CREATE INDEX of_listed ON listed (a) WHERE b < 5; ANALYZE listed""")
    query = "SELECT count(*) FROM listed WHERE b NOT IN (%s::int, %s::int)"
    for value, count in [(None, 0), (2, 598)] * 2:
        before = index_scans(db, "of_listed")
        assert db.execute(query, [1, value], prepare=True).fetchall() == [(count,)]
        assert index_scans(db, "of_listed") - before == (value is None)


def test_a_partition_reads_an_index_of_its_own(db: psycopg.Connection) -> None:
    db.execute("""
        CREATE TABLE parted (a int, b int) PARTITION BY LIST (a);
        CREATE TABLE one PARTITION OF parted FOR VALUES IN (1);
        CREATE TABLE two PARTITION OF parted FOR VALUES IN (2);
        CREATE INDEX of_two ON two (b) WHERE b > 0;
        INSERT INTO parted VALUES (1, 0), (1, 5), (2, 0), (2, 5)""")
    for value in (5, 0):
        query = "SELECT sum(a) FROM parted WHERE b = %s"
        assert db.execute(query, [value], prepare=True).fetchall() == [(3,)]
        assert index_scans(db, "of_two") == 1


def test_on_conflict_infers_under_the_collation(db: psycopg.Connection) -> None:
    db.execute("""
        CREATE TABLE names (k int, name text COLLATE "en-x-icu");
        CREATE UNIQUE INDEX ON names (k) WHERE name > 'b'""")
    insert = "INSERT INTO names VALUES (1, 'c') ON CONFLICT (k) WHERE name IN (%s, 'd') DO NOTHING"
    assert [db.execute(insert, ["C"]).rowcount for _ in range(2)] == [1, 0]
    with pytest.raises(psycopg.errors.InvalidColumnReference):
        db.execute(insert, ["ä"])


def test_a_predicate_may_have_arrays_of_times_and_labels(db: psycopg.Connection) -> None:
    db.execute("""
        CREATE TYPE fate AS ENUM ('kept', 'annulled');
        CREATE TABLE deeds (at timestamptz, fate fate);
        SET TimeZone = 'Asia/Tokyo';
        CREATE INDEX few ON deeds (at) WHERE at = ANY ('{2024-01-02}') AND fate = ANY ('{annulled}')
    """)
    query = "SELECT * FROM deeds WHERE at = '2024-01-02' AND fate = 'annulled'"
    assert "using few" in plan(db, query)
    db.execute("SET TimeZone = 'UTC'")
    assert "using few" not in plan(db, query)


def test_a_null_parameter_widens_a_test_that_null_passes(db: psycopg.Connection) -> None:
    db.execute("""
        CREATE TABLE marks (k int, a int); INSERT INTO marks VALUES (1, 1), (1, 2), (1, NULL);
        CREATE INDEX others ON marks (k) WHERE (a = 1) IS NOT TRUE""")
    query = "SELECT count(*) FROM marks WHERE k = 1 AND (a = %s) IS NOT TRUE"
    for value, count in (("1", 2), (None, 3), ("3", 3)):
        assert db.execute(query, [value], prepare=True).fetchall() == [(count,)]
        assert index_scans(db, "others") == 1


def test_a_check_spares_a_scan(db: psycopg.Connection) -> None:
    db.execute("CREATE TABLE low (a int CHECK (a < 9)); INSERT INTO low VALUES (1), (NULL)")
    spared, query = "One-Time Filter: (false)", "SELECT a FROM low WHERE a = 9"
    assert spared not in plan(db, query)
    assert spared in plan(db, f"{query} UNION ALL SELECT 1")
    db.execute("SET constraint_exclusion = on")
    assert spared in plan(db, query)
    for condition, rows in (("= 9", []), ("= 1", [(1,)]), ("IS NULL", [(None,)])):
        assert db.execute(f"SELECT a FROM low WHERE a {condition}").fetchall() == rows


def test_random_pairs_answer_as_without_the_index(node: SqlServer, db: psycopg.Connection) -> None:
    print(f"seed {SEED}")
    with psycopg.connect(node.dsn(), autocommit=True) as plain:
        plain.execute("CREATE SCHEMA plain; SET search_path = plain")
        report = compare(db, plain, SEED, 80, has_index=False)
    assert not report.wrong
    assert 0 < report.used < report.pairs
