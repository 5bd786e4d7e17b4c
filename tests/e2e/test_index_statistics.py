"""Statistics of indexed expressions and common tokens, and the plans that follow from them."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

import pytest

from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    import psycopg

TABLE = """
CREATE TABLE a (id int PRIMARY KEY, n int, tags int[], j jsonb, body text) {};
{}
INSERT INTO a SELECT g, g, ARRAY[g % 2, g + 10],
    jsonb_build_object('k', CASE WHEN g % 10 > 0 THEN 'usual' ELSE 'k' || g END),
    'common word' || g
FROM generate_series(1, 2000) g;
CREATE INDEX rest ON a (nullif(n % 4, 0));
CREATE INDEX tenth ON a ((n / 10));
CREATE INDEX kind ON a ((j ->> 'k'));
CREATE INDEX by_tags ON a USING gin (tags);
CREATE INDEX by_j ON a USING gin (j);
CREATE INDEX by_words ON a USING gin (to_tsvector('english', body));
"""
PARTITIONS = """
CREATE TABLE a1 PARTITION OF a FOR VALUES FROM (0) TO (1000);
CREATE TABLE a2 PARTITION OF a FOR VALUES FROM (1000) TO (3000);
"""
SHOWN = "SELECT tablename, null_frac, n_distinct FROM pg_stats WHERE tablename <> 'a' ORDER BY 1"
WORDS = "to_tsvector('english', body) @@ to_tsquery('english', '{}')"


def rows(connection: psycopg.Connection, query: Any) -> list[Any]:
    return connection.execute(query).fetchall()


def estimate(connection: psycopg.Connection, condition: str) -> Any:
    query = f"EXPLAIN (FORMAT JSON) SELECT * FROM a WHERE {condition}"
    return rows(connection, query)[0][0][0]["Plan"]["Plan Rows"]


def fill(connection: psycopg.Connection, *, is_partitioned: bool = False) -> None:
    parts = ("PARTITION BY RANGE (id)", PARTITIONS) if is_partitioned else ("", "")
    connection.execute(TABLE.format(*parts).encode())


def reads(connection: psycopg.Connection, query: Any, *values: Any) -> tuple[list[int], bool, int]:
    """Return a query's ids, whether it has asked a GIN index, and how many rows it has read."""
    searches = """SELECT sum(pg_stat_get_xact_numscans(c.oid))
        FROM pg_class c JOIN pg_am m ON m.oid = relam WHERE amname = 'gin'"""
    read = "SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_user_tables"
    with connection.transaction():
        ids = [row[0] for row in connection.execute(query, values or None, prepare=bool(values))]
        return ids, rows(connection, searches)[0][0] > 0, rows(connection, read)[0][0]


@pytest.fixture
def table(connection: psycopg.Connection) -> psycopg.Connection:
    fill(connection)
    connection.execute("ANALYZE a")
    return connection


def test_estimates(table: psycopg.Connection) -> None:
    expected = {
        "nullif(n % 4, 0) = 1": 500,
        "nullif(n % 4, 0) IN (1, 2)": 1000,
        "nullif(n % 4, 0) IS NULL": 500,
        "nullif(n % 4, 0) IS NOT NULL": 1500,
        "nullif(n % 4, 0) > 1": 1000,
        "j ->> 'k' = 'usual'": 1800,
        "j ->> 'k' = 'k10'": 1,
        "tags @> '{1}'": 1000,
        "'{1}' <@ tags": 1000,
        "tags @> '{77}'": 1,
        "tags && '{0, 1}'": 1500,
        """j @> '{"k": "usual"}'""": 1800,
        "j ? 'k'": 2000,
        WORDS.format("common"): 2000,
        WORDS.format("comm:*"): 2000,
        WORDS.format("common & word7"): 1,
    }
    assert {condition: estimate(table, condition) for condition in expected} == expected
    assert estimate(table, "n / 10 BETWEEN 20 AND 59") == pytest.approx(400, rel=0.1)


def test_a_part_of_the_sample_is_not_misled_by_a_pattern(connection: psycopg.Connection) -> None:
    connection.execute("""
        CREATE TABLE a AS SELECT ARRAY[g % 2] AS tags FROM generate_series(1, 10000) g;
        CREATE INDEX ON a USING gin (tags);
        ANALYZE a""")
    assert estimate(connection, "tags @> '{1}'") == pytest.approx(5000, rel=0.05)


def test_a_prefix_of_an_expression(table: psycopg.Connection) -> None:
    assert rows(table, "SELECT id FROM a WHERE j ->> 'k' LIKE 'k199%'") == [(1990,)]


@pytest.mark.parametrize("is_partitioned", [False, True])
def test_each_token_gets_its_plan(connection: psycopg.Connection, *, is_partitioned: bool) -> None:
    fill(connection, is_partitioned=is_partitioned)
    connection.execute("ANALYZE a")
    first = "SELECT id FROM a WHERE {} ORDER BY id LIMIT 3".format
    for common, rare in (
        ((first("tags @> '{1}'"),), (first("tags @> '{1511}'"),)),
        ((first("tags @> %s::int[]"), [1]), (first("tags @> %s::int[]"), [1511])),
        ((first(WORDS.format("common")),), (first(WORDS.format("word1501")),)),
    ):
        for _ in range(3):
            ids, has_searched, read = reads(connection, *common)
            assert ids == ([1, 3, 5] if "tags" in common[0] else [1, 2, 3])
            assert not has_searched
            assert read <= 256
            assert reads(connection, *rare) == ([1501], True, 1)


def test_each_value_of_an_expression_gets_its_plan(table: psycopg.Connection) -> None:
    """The name of the member is a parameter too, so only a variant can know the expression."""
    query = "SELECT * FROM a WHERE j ->> %s = %s ORDER BY id LIMIT 3"
    for _ in range(3):
        ids, _, read = reads(table, query, "k", "usual")
        assert ids == [1, 2, 3]
        assert read <= 64
        assert reads(table, query, "k", "k1500") == ([1500], False, 1)


def test_a_common_token_does_not_lead_to_a_whole_scan(table: psycopg.Connection) -> None:
    for condition, count in (("tags @> '{1}'", 1000), (WORDS.format("common"), 2000)):
        assert reads(table, f"SELECT id FROM a WHERE {condition}")[1:] == (True, count)


def test_only_the_owner_sees_them(table: psycopg.Connection) -> None:
    assert ("rest", 0.25, 3.0) in rows(table, SHOWN)
    with table.transaction(force_rollback=True):
        table.execute("CREATE ROLE reader; GRANT SELECT ON a TO reader; SET LOCAL ROLE reader")
        assert rows(table, SHOWN) == []
        table.execute("RESET ROLE; GRANT ALL ON SCHEMA public TO reader")
        table.execute("ALTER TABLE a OWNER TO reader; SET LOCAL ROLE reader")
        assert ("rest", 0.25, 3.0) in rows(table, SHOWN)
        table.execute("ALTER TABLE a ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
        assert rows(table, SHOWN) == []


def test_a_partial_index_speaks_only_of_its_rows(table: psycopg.Connection) -> None:
    before = estimate(table, "10 / (n % 2) = 10")
    table.execute("CREATE INDEX odd ON a ((10 / (n % 2))) WHERE n % 2 = 1; ANALYZE a")
    assert ("odd", 0.0, 1.0) in rows(table, SHOWN)
    assert estimate(table, "10 / (n % 2) = 10") == before


def test_they_follow_definitions(table: psycopg.Connection) -> None:
    table.execute("ALTER TABLE a RENAME n TO m; ALTER INDEX rest RENAME TO other")
    table.execute("REINDEX TABLE a")
    table.execute("ALTER TABLE a DROP body")
    assert estimate(table, "nullif(m % 4, 0) = 1") == 500
    assert estimate(table, "tags @> '{1}'") == 1000
    table.execute("ALTER TABLE a ALTER m TYPE numeric, ALTER tags TYPE text[]")
    assert [row[0] for row in rows(table, SHOWN)] == ["kind"]
    assert estimate(table, "tags @> '{1}'") == 10
    table.execute("ALTER INDEX kind ALTER 1 SET STATISTICS 0; DROP INDEX tenth; ANALYZE a")
    assert [row[0] for row in rows(table, SHOWN)] == ["other"]
    table.execute("TRUNCATE a")
    assert rows(table, SHOWN) == []


def test_values_of_a_former_type_do_no_harm(connection: psycopg.Connection) -> None:
    connection.execute("""
        CREATE TYPE mood AS ENUM ('low', 'high');
        CREATE TABLE t AS SELECT 'v' || g AS x, 'low'::mood AS m FROM generate_series(1, 200) g;
        ANALYZE t;
        ALTER TABLE t ALTER x TYPE int USING length(x);
        ALTER TYPE mood RENAME VALUE 'low' TO 'sad'""")
    assert rows(connection, "SELECT count(*) FROM t WHERE x > 3 AND m < 'high'") == [(101,)]


def test_automatic_analyze_a_restart_and_a_copy(store: Path) -> None:
    with running(store, "--set", "autovacuum_naptime=1") as node, node.connect() as connection:
        connection.execute("CREATE DATABASE first")
        with node.connect(dbname="first") as first:
            fill(first)
            deadline = time.monotonic() + 60
            while not rows(first, SHOWN):
                assert time.monotonic() < deadline
                time.sleep(0.1)
    with running(store) as node, node.connect() as connection:
        connection.execute("CREATE DATABASE second TEMPLATE first")
        with node.connect(dbname="second") as second:
            assert estimate(second, "nullif(n % 4, 0) = 1") == 500
            assert estimate(second, "tags @> '{1}'") == 1000
            assert estimate(second, WORDS.format("common")) == 2000
