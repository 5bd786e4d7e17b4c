"""xmin between sessions and over a restart; ctid where its key is served.

``test_ctid_order`` has the order of ctids.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for
from tests.lib.keyed_tables import KEYED_TABLES
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from tests.lib.servers import Serve

ADD = "UPDATE counter SET n = %s WHERE id = 1 AND xmin = %s::xid RETURNING xmin::text"
READ = "SELECT n, xmin::text FROM counter WHERE id = 1"
WAITING = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
ROUNDS = 30


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("versions")) as node:
        yield node


def make_counter(node: NodeProcess) -> None:
    query(node, "DROP TABLE IF EXISTS counter")
    query(node, "CREATE TABLE counter (id int PRIMARY KEY, n int)")
    query(node, "INSERT INTO counter VALUES (1, 0)")


def one(connection: psycopg.Connection[Any], statement: str, *values: Any) -> Any:
    return connection.execute(statement, values or None).fetchone()


def count_optimistically(nodes: Sequence[NodeProcess]) -> None:
    """Each session goes on with the xmin that its own update has returned, until that fails."""

    def add(node: NodeProcess) -> int:
        done = kept = 0
        with node.connect() as connection:
            count, version = one(connection, READ)
            is_own = False
            while done < ROUNDS:
                if (row := one(connection, ADD, count + 1, version)) is None:
                    (count, version), is_own = one(connection, READ), False
                else:
                    kept += is_own
                    done, count, version, is_own = done + 1, count + 1, row[0], True
        return kept

    make_counter(nodes[0])
    with ThreadPoolExecutor() as pool:
        assert sum(pool.map(add, nodes)) > 0
    assert query(nodes[0], "SELECT n FROM counter") == [(ROUNDS * len(nodes),)]


def test_no_update_is_lost(node: NodeProcess) -> None:
    count_optimistically([node] * 3)


def test_who_has_waited_for_a_row_sees_its_new_xmin(node: NodeProcess) -> None:
    make_counter(node)
    with node.connect() as first, node.connect() as second, ThreadPoolExecutor() as pool:
        for statement in (ADD, READ + " FOR UPDATE"):
            _, before = one(second, READ)
            first.execute("BEGIN; UPDATE counter SET n = n")
            waiting = pool.submit(one, second, statement, *((7, before) * (statement == ADD)))
            wait_for(lambda: query(node, WAITING), 30, "a wait")
            first.execute("COMMIT")
            assert waiting.result() == (None if statement == ADD else one(first, READ))
            assert one(first, READ)[1] != before


def check_refused(connection: psycopg.Connection, query: str) -> None:
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="system column") as raised:
        connection.execute(query)
    assert raised.value.diag.message_hint, query


def test_a_view_with_a_refused_use_loads_and_serves_its_other_columns(node: NodeProcess) -> None:
    make_counter(node)
    summary = "SELECT count(*) AS n, max(xmin::text::bigint) AS stamp FROM counter"
    with node.connect() as connection:
        connection.execute(f"CREATE TEMP VIEW summary AS {summary}")
        assert one(connection, "SELECT n FROM summary") == (1,)
        check_refused(connection, "TABLE summary")
        check_refused(connection, f"CREATE MATERIALIZED VIEW kept AS {summary}")


@pytest.mark.parametrize(
    "condition",
    [
        "(ctid::text::point)[0] BETWEEN 0 AND 99",
        "split_part(ctid::text, ',', 1) = '(0'",
        "ctid::text LIKE '(0,%'",
        "NOT pg_visible_in_snapshot(xmin::text::xid8, pg_current_snapshot())",
        "txid_current() - xmin::text::bigint BETWEEN 0 AND 1000",
        "pg_xact_status(xmin::text::xid8) = 'committed'",
        "xmin::text > '1'",
        "(SELECT greatest(xmin::text::bigint, 5)) > 7",
        "xmax <> 0",
        "cmin = '0'",
        "ctid <= '(0,5)'",
        "ctid > '(0,1)'",
        "ctid BETWEEN '(3,2)' AND '(4,0)'",
        "ctid = '(0,1)'",
        "ctid IN ('(0,1)', '(0,2)')",
        "ctid NOT IN (SELECT '(0,1)'::tid)",
    ],
)
def test_a_use_that_would_be_wrong_is_refused(node: NodeProcess, condition: str) -> None:
    make_counter(node)
    check_refused(node.connect(), f"SELECT count(*) FROM counter WHERE {condition}")


def test_a_purge_in_two_transactions_keeps_a_renewed_row(node: NodeProcess) -> None:
    make_counter(node)
    query(node, "INSERT INTO counter VALUES (2, 0)")
    with node.connect() as reader, node.connect() as purger:
        (places,) = one(reader, "SELECT array_agg(ctid)::text FROM counter WHERE n = 0")
        query(node, "UPDATE counter SET n = 1 WHERE id = 1")
        purge = "DELETE FROM counter WHERE ctid = ANY (%s::tid[]) RETURNING id"
        assert purger.execute(purge, (places,)).fetchall() == [(2,)]


@pytest.mark.parametrize(
    ("key", "change", "sqlstate"),
    [
        ("", "ALTER TABLE changed ADD PRIMARY KEY (id)", "55000"),
        ("PRIMARY KEY", "ALTER TABLE changed DROP CONSTRAINT changed_pkey", "55000"),
        ("PRIMARY KEY", "ALTER TABLE changed SET (distribution = 'hash')", "40001"),
    ],
)
def test_a_purge_by_ctids_from_before_a_new_layout_fails(
    node: NodeProcess, key: str, change: str, sqlstate: str
) -> None:
    query(node, "DROP TABLE IF EXISTS changed, keepers CASCADE")
    query(node, f"CREATE TABLE changed (id bigint {key}); INSERT INTO changed VALUES (1), (2)")
    query(node, "CREATE TABLE keepers AS SELECT ctid AS place FROM changed WHERE id = 1")
    query(node, change)
    with pytest.raises(psycopg.Error) as raised:
        query(node, "DELETE FROM changed WHERE ctid NOT IN (TABLE keepers)")
    assert raised.value.sqlstate == sqlstate


def test_two_locks_of_one_table_do_not_mix_their_versions(node: NodeProcess) -> None:
    make_counter(node)
    twice = """WITH l AS MATERIALIZED (SELECT xmin AS seen FROM counter FOR UPDATE)
        SELECT id FROM counter, l WHERE xmin = seen FOR UPDATE OF counter"""
    with node.connect() as first, node.connect() as second, ThreadPoolExecutor() as pool:
        first.execute("BEGIN; UPDATE counter SET n = n")
        second.execute("BEGIN")  # Otherwise the server runs the statement again.
        waiting = pool.submit(one, second, twice)
        wait_for(lambda: query(node, WAITING), 30, "a wait")
        first.execute("COMMIT")
        with pytest.raises(psycopg.errors.SerializationFailure):
            waiting.result()
        second.execute("ROLLBACK")
        assert one(second, twice) == (1,)


def test_who_has_waited_for_a_row_gets_its_new_ctid(node: NodeProcess) -> None:
    make_counter(node)
    read = "SELECT ctid::text FROM counter"
    with node.connect() as first, node.connect() as second, ThreadPoolExecutor() as pool:
        for statement in (f"{read} FOR UPDATE", "DELETE FROM counter RETURNING ctid::text"):
            first.execute("BEGIN")
            written = one(first, "UPDATE counter SET n = n RETURNING ctid::text")
            waiting = pool.submit(one, second, statement)
            wait_for(lambda: query(node, WAITING), 30, "a wait")
            first.execute("COMMIT")
            assert waiting.result() == written


@pytest.mark.parametrize(
    "condition",
    [
        "ctid = (SELECT ctid FROM sought WHERE id = 5 FOR UPDATE SKIP LOCKED)",
        "ctid = ANY (ARRAY(SELECT ctid FROM sought WHERE id = 5))",
        "ctid IN (SELECT ctid FROM sought WHERE id = 5 LIMIT 10)",
    ],
)
def test_a_claim_by_ctid_reads_only_its_rows(node: NodeProcess, condition: str) -> None:
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE TABLE sought (id int PRIMARY KEY)")
        connection.execute("INSERT INTO sought SELECT generate_series(1, 2000); ANALYZE sought")
        plan = connection.execute(f"EXPLAIN DELETE FROM sought WHERE {condition}").fetchall()
        assert "Seq Scan" not in str(plan)


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TEMP TABLE copied AS SELECT xmin::text::bigint AS x FROM counter",
        "CREATE MATERIALIZED VIEW copied AS SELECT xmin::text::bigint AS x FROM counter",
        "INSERT INTO stage (x) SELECT xmin::text::bigint FROM counter",
        "UPDATE stage SET x = (SELECT xmin::text::bigint FROM counter)",
        "UPDATE counter SET n = 1 RETURNING xmax = 0",
    ],
)
def test_no_write_keeps_a_number_that_is_not_postgresqls(node, statement):
    make_counter(node)
    with node.connect() as connection:
        connection.execute("CREATE TEMP TABLE stage AS SELECT xmin AS seen, 0::int8 x FROM counter")
        check_refused(connection, statement)
        assert one(connection, "SELECT id FROM counter, stage WHERE counter.xmin = seen") == (1,)


@pytest.mark.parametrize(
    "script",
    [
        """CREATE FUNCTION pg_temp.f() RETURNS SETOF bigint LANGUAGE sql
            AS 'SELECT xmin::text::bigint FROM counter'; SELECT max(v) FROM pg_temp.f() v""",
        """DO $$DECLARE r record; BEGIN FOR r IN SELECT xmin::text::bigint AS x FROM counter LOOP
            ASSERT r.x > 0; END LOOP; END$$""",
        """CREATE FUNCTION pg_temp.f() RETURNS bigint[] LANGUAGE plpgsql AS 'BEGIN RETURN
            (SELECT array_agg(xmin)::text[]::bigint[] FROM counter); END'; SELECT pg_temp.f()""",
    ],
)
def test_no_statement_of_a_routine_gives_xmin_as_a_number(node, script):
    make_counter(node)
    with node.connect() as connection:
        check_refused(connection, script)


def test_a_routine_still_locks_by_xmin_and_computes_with_ids(node):
    make_counter(node)
    script = """DO $$DECLARE seen xid; own bigint; BEGIN
        SELECT xmin INTO seen FROM counter; UPDATE counter SET n = 1 WHERE xmin = seen;
        SELECT xmin::text::bigint INTO own FROM counter; ASSERT own = txid_current();
        seen := pg_current_xact_id()::xid; ASSERT age(seen) = 0 AND seen::text::bigint = own; END$$"""
    query(node, script)
    assert query(node, "SELECT n FROM counter") == [(1,)]


def test_the_xmin_of_an_own_row_is_an_id_that_may_be_stored(node):
    make_counter(node)
    with node.connect() as connection, connection.transaction():
        connection.execute("CREATE TEMP TABLE audit (x int8); UPDATE counter SET n = 1")
        connection.execute("INSERT INTO audit SELECT xmin::text::bigint FROM counter")
        assert one(connection, "SELECT x = txid_current() FROM audit") == (True,)


@pytest.mark.parametrize(
    "script",
    [
        "CREATE TABLE copied AS SELECT ctid, * FROM counter",
        "CREATE VIEW box AS SELECT 1.5 AS xmin; CREATE TABLE copied (LIKE box)",
        "CREATE TYPE extent AS (xmin real); CREATE TABLE copied OF extent",
    ],
)
def test_no_table_is_made_with_the_name_of_a_system_column(node, script):
    make_counter(node)
    with pytest.raises(psycopg.errors.DuplicateColumn):
        query(node, script)


def test_a_column_with_the_name_of_a_system_column_can_be_renamed(node):
    make_counter(node)
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE MATERIALIZED VIEW box AS SELECT 7 AS xmin")
        connection.execute("ALTER TABLE box RENAME xmin TO west")
        assert one(connection, "SELECT west FROM box") == (7,)
        with pytest.raises(psycopg.errors.FeatureNotSupported):
            connection.execute("ALTER TABLE counter RENAME xmin TO west")


def test_a_view_does_not_give_a_hidden_key_away(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute("""BEGIN; CREATE ROLE viewer; GRANT USAGE ON SCHEMA public TO viewer;
            CREATE TABLE person (number int PRIMARY KEY, name text); INSERT INTO person VALUES (7);
            CREATE VIEW listed AS SELECT ctid AS place, name FROM person;
            GRANT SELECT ON listed TO viewer; SET ROLE viewer""")
        assert one(connection, "SELECT name FROM listed") == (None,)
        guess = "SELECT count(*) FROM (SELECT place FROM listed INTERSECT SELECT '(0,0)') s"
        for text in ("SELECT place FROM listed", guess):
            with pytest.raises(psycopg.errors.InsufficientPrivilege), connection.transaction():
                connection.execute(text)
        connection.rollback()


def test_what_depends_on_the_order_of_xmin_is_refused(node: NodeProcess) -> None:
    make_counter(node)
    with node.connect() as connection:
        for tail in (
            "WHERE xmin::text::bigint >= 1000",
            "WHERE 100 > age(xmin) OR random() < 0",
            "ORDER BY age(xmin)",
            "ORDER BY xmin::text::bigint DESC",
        ):
            for table in ("counter", "pg_class"):
                check_refused(connection, f"SELECT 1 FROM {table} {tail}")
        for value in (
            "max(xmin::text::bigint)",
            "min(age(xmin))",
            "max(age(xmin)) OVER ()",
            "rank() OVER (ORDER BY age(xmin))",
            "array_agg(id ORDER BY xmin::text::bigint)",
        ):
            check_refused(connection, f"SELECT {value} FROM counter")
        connection.execute(
            "CREATE TEMP VIEW stamps AS"
            " SELECT id, xmin AS raw, xmin::text::bigint AS stamp, age(xmin) AS old FROM counter"
        )
        for passed_on in (
            "SELECT max(stamp) FROM stamps",
            "SELECT min(old) FROM stamps",
            "SELECT id FROM stamps WHERE stamp > 1000",
            "SELECT id FROM stamps WHERE old::bigint < 1000",
            "SELECT id FROM stamps ORDER BY age(raw)",
            "SELECT stamp FROM stamps GROUP BY stamp ORDER BY stamp",
            "SELECT DISTINCT ON (id) id, stamp FROM stamps ORDER BY id, stamp DESC",
            "SELECT max(t::bigint) FROM (SELECT raw::text AS t FROM stamps) s",
            "WITH s AS (SELECT * FROM stamps) SELECT max(stamp) FROM s",
            "SELECT max(n) FROM (SELECT 1 AS n UNION SELECT stamp FROM stamps) s",
            "SELECT stamp FROM stamps UNION SELECT 1 ORDER BY 1",
        ):
            check_refused(connection, passed_on)
        assert one(connection, "SELECT max(id) FROM stamps WHERE stamp > 0 AND old > 0") == (1,)
        for monitoring in (
            "max(age(datfrozenxid)) FROM pg_database",
            "max(age(relfrozenxid)) FROM pg_class",
            "coalesce(max(age(backend_xmin)), 0) FROM pg_stat_activity",
            "coalesce(max(age(xmin)), 0) FROM pg_replication_slots",
            "count(DISTINCT xmin::text::bigint) FROM counter",
        ):
            assert one(connection, f"SELECT {monitoring}")[0] >= 0
        connection.execute("INSERT INTO counter SELECT generate_series(2, 20)")
        connection.execute("BEGIN; UPDATE counter SET n = 1 WHERE id = 2")
        count = "SELECT count(*) FROM counter WHERE "
        assert one(connection, count + "xmin::text::bigint > 0") == (20,)
        assert one(connection, count + "age(xmin) = 0") == (1,)
        assert one(connection, count + "age(xmin) <= 0") == (1,)
        assert one(connection, count + "age(xmin) > 0") == (19,)


def test_a_snapshot_keeps_its_xmin(node: NodeProcess) -> None:
    make_counter(node)
    with node.connect() as connection:
        connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        before = one(connection, READ)
        query(node, "UPDATE counter SET n = 1")
        assert one(connection, READ) == before


def test_stamped_rows_are_read_as_others(node: NodeProcess) -> None:
    with node.connect() as connection:
        columns = ", ".join(f"c{n} int" for n in range(13))
        connection.execute(f"CREATE TABLE wide (id int PRIMARY KEY, long text, {columns})")
        connection.execute("BEGIN; INSERT INTO wide SELECT generate_series(1, 9000)")
        connection.execute("UPDATE wide SET long = repeat('x', 300000) WHERE id = 1")
        connection.execute("SAVEPOINT s")
        (version,) = one(connection, "SELECT xmin::text FROM wide WHERE id = 2")
        connection.execute("ROLLBACK TO s; COMMIT; ALTER TABLE wide ADD more int DEFAULT 2")
        connection.execute("CREATE INDEX CONCURRENTLY ON wide (more)")
        assert query(node, "SELECT DISTINCT xmin::text FROM wide") == [(version,)]
        connection.execute("UPDATE wide SET c1 = 1 WHERE id < 3")
        assert one(connection, "SELECT sum(more), sum(length(long)) FROM wide") == (18000, 300000)


def test_xmin_outlives_a_kill_and_is_not_given_again(tmp_path: Path) -> None:
    node = NodeProcess(tmp_path).start()
    try:
        make_counter(node)
        ((version,),) = query(node, "UPDATE counter SET n = 1 RETURNING xmin::text")
        node.kill()
        assert query(node.start(), READ) == [(1, version)]
        with node.connect() as connection:
            bump = "UPDATE counter SET n = 1 RETURNING xmin::text"
            assert version not in [one(connection, bump)[0] for _ in range(50)]
    finally:
        node.kill()


@pytest.mark.parametrize("kind", KEYED_TABLES)
def test_ranges_of_pages_give_each_row_once(node: NodeProcess, kind: str) -> None:
    members = """SELECT oid::regclass::text, pg_relation_size(oid) / 8192 FROM pg_class
        WHERE relname IN ('t', 't0', 't1') AND relkind = 'r'"""
    ranges = (
        ("ctid BETWEEN %s::tid AND %s::tid", "({0},0)", "({0},65535)"),
        ("ctid >= %s::tid AND ctid < %s::tid", "({0},0)", "({1},0)"),
        ("%s::tid < ctid AND %s::tid >= ctid", "({0},0)", "({1},0)"),
        ("ctid >= %s::tid AND ctid < %s::tid", "({0},1)", "({1},1)"),
    )
    with node.connect() as connection:
        connection.execute(KEYED_TABLES[kind].statements(1000))
        sizes = connection.execute(members).fetchall()
        assert min(pages for _, pages in sizes) > 1
        for tables in ([(f"ONLY {name}", pages) for name, pages in sizes], [("t", 3)]):
            for condition, *ends in ranges:
                seen = []
                for table, pages in tables:
                    for page in range(pages):
                        bounds = [end.format(page, page + 1) for end in ends]
                        statement = f"SELECT n FROM {table} WHERE {condition}"
                        seen += connection.execute(statement, bounds).fetchall()
                assert sorted(seen) == [(n,) for n in range(1, 1001)]
        later = "EXPLAIN ANALYZE SELECT n FROM t WHERE ctid >= '(1,0)' AND ctid < '(2,0)'"
        scans = [line for (line,) in connection.execute(later) if "Scan" in line]
        assert all("never executed" in line for line in scans), scans


def test_ranges_of_pages_give_each_row_once_through_other_queries(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute("CREATE TABLE ranged AS SELECT generate_series(1, 9) n")
        connection.execute("CREATE VIEW passing AS SELECT ctid AS c, n FROM ranged")
        for source in (
            "passing",
            "(SELECT ctid AS c, n FROM ranged OFFSET 0) s",
            "(SELECT ctid AS c, min(n) AS n FROM ranged GROUP BY ctid) s",
            "(WITH w AS MATERIALIZED (TABLE passing) TABLE w) s",
            "(TABLE passing UNION TABLE passing) s",
        ):
            read = f"SELECT n FROM {source} WHERE c >= %s::tid AND %s::tid > c ORDER BY n"
            pages = [connection.execute(read, (f"({p},0)", f"({p + 1},0)")) for p in range(3)]
            assert [row for page in pages for row in page] == [(n,) for n in range(1, 10)], source
        mixed = "(TABLE passing UNION ALL SELECT '(2,0)', 0) s"
        assert one(connection, f"SELECT array_agg(n) FROM {mixed} WHERE c > '(1,0)'") == ([0],)
        later = "SELECT count(*) FROM ranged r, passing p WHERE p.c < r.ctid"
        assert one(connection, later) == (36,)


def test_a_table_with_uncommitted_rows_has_a_page(node: NodeProcess) -> None:
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE TABLE fresh (id int)")
        assert one(connection, "SELECT pg_relation_size('fresh')") == (0,)
        connection.execute("INSERT INTO fresh VALUES (1)")
        assert one(connection, "SELECT pg_relation_size('fresh')") == (8192,)


@pytest.mark.parametrize("comparison", ["=", ">"])
@pytest.mark.parametrize("ctid", ["(1073807362,4)", "(281474976710656,1)"])
def test_a_ctid_that_the_last_release_gave_is_refused(
    node: NodeProcess, ctid: str, comparison: str
) -> None:
    make_counter(node)
    with pytest.raises(psycopg.errors.NumericValueOutOfRange, match="not a ctid of this release"):
        query(node, f"SELECT ctid FROM counter WHERE ctid {comparison} '{ctid}' ORDER BY ctid")


def test_a_snapshot_lists_whose_rows_it_does_not_see(node: NodeProcess) -> None:
    sees = (
        "SELECT pg_visible_in_snapshot(%s::xid8, pg_current_snapshot()), pg_xact_status(%s::xid8)"
    )
    make_counter(node)
    with node.connect() as writer, node.connect() as reader:
        writer.execute("BEGIN; UPDATE counter SET n = 1")
        numbers = one(writer, "SELECT txid_current()::text") * 2
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert one(reader, sees, *numbers) == (False, "in progress")
        writer.execute("COMMIT")
        assert one(reader, sees, *numbers) == (False, "committed")
        reader.execute("COMMIT")
        assert one(reader, sees, *numbers) == (True, "committed")
