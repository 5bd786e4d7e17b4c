"""xmin between sessions and over a restart; ctid where its key is served."""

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
PAGE = "WITH page AS (SELECT ctid AS place, k FROM mail WHERE ctid > '(0,0)' ORDER BY 1 LIMIT 9)"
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


def test_the_last_rows_by_ctid_are_right_or_refused(node: NodeProcess) -> None:
    last = "SELECT {} FROM chosen ORDER BY ctid DESC LIMIT 1"
    with node.connect() as connection:
        connection.execute("CREATE TABLE chosen (id int PRIMARY KEY)")
        for key in (2, 1):
            connection.execute("INSERT INTO chosen VALUES (%s)", (key,))
        assert one(connection, last.format("id")) == (1,)
        check_refused(connection, last.format("id, ctid"))


def with_chosen_keys(node: NodeProcess) -> psycopg.Connection:
    """Two duplicates, whose keys are in the opposite order of their writes."""
    connection = node.connect()
    connection.execute("CREATE TEMP TABLE mail (address text PRIMARY KEY, k int)")
    for address in "za":
        connection.execute("INSERT INTO mail VALUES (%s, 1)", (address,))
    connection.execute("CREATE TEMP TABLE staged AS SELECT ctid AS place, k FROM mail")
    return connection


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT address, ctid FROM mail ORDER BY ctid LIMIT 1",
        "SELECT ctid, k FROM mail ORDER BY k, ctid",
        "SELECT ctid, row_number() OVER (ORDER BY ctid) FROM mail",
        "SELECT array_agg(ctid ORDER BY ctid) FROM mail",
        "SELECT min(ctid) FROM mail",
        "SELECT max(ctid) FROM mail WHERE address = 'z'",
        "DELETE FROM mail WHERE ctid NOT IN (SELECT min(place) FROM staged GROUP BY k)",
        "SELECT DISTINCT ON (k) place FROM staged ORDER BY k, place",
        "SELECT rank() OVER (PARTITION BY k ORDER BY place) FROM staged",
        "SELECT array_agg(k ORDER BY place) FROM staged",
        "SELECT 1 FROM staged a, staged b WHERE a.place < b.place",
        "SELECT 1 FROM staged a, staged b WHERE (a.k, a.place) < (b.k, b.place)",
        "SELECT greatest(a.place, b.place) FROM staged a, staged b",
        "SELECT 1 FROM staged WHERE place > ANY (ARRAY(SELECT place FROM staged))",
        "SELECT percentile_disc(0) WITHIN GROUP (ORDER BY place) FROM staged",
        "SELECT array_agg(DISTINCT place ORDER BY place) FROM staged",
        "DELETE FROM mail USING staged WHERE mail.k = staged.k AND mail.ctid > place",
        "DELETE FROM mail WHERE (SELECT place FROM staged LIMIT 1) > ctid",
        "SELECT 1 FROM mail WHERE (k, ctid) > (1, (SELECT place FROM staged LIMIT 1))",
        "SELECT 1 FROM mail WHERE (ctid, k) < ('(100,0)', 0)",
        "SELECT ctid FROM mail ORDER BY ctid LIMIT 1 FOR UPDATE",
        "SELECT address FROM mail ORDER BY k, ctid FOR UPDATE",
        "SELECT address FROM mail ORDER BY ctid OFFSET 1 FOR UPDATE",
        "SELECT k FROM staged ORDER BY (k, place)",
        "SELECT k FROM staged ORDER BY staged",
        "SELECT 1 FROM staged a, staged b WHERE a > b",
        "SELECT 1 FROM staged a, staged b WHERE ARRAY[a.place] > ARRAY[b.place]",
        "WITH c AS MATERIALIZED (SELECT (k, place) AS r FROM staged) SELECT 1 FROM c ORDER BY r",
        "SELECT address FROM mail ORDER BY ctid FOR UPDATE",
        "SELECT DISTINCT ON (ctid) address FROM mail ORDER BY ctid LIMIT 1",
        """SELECT max(next) FROM staged, LATERAL
            (SELECT ctid AS next FROM mail WHERE ctid > place ORDER BY ctid LIMIT 1) later""",
        """SELECT max(place) FROM (SELECT ctid AS place FROM mail
            WHERE ctid > (SELECT place FROM staged LIMIT 1)
            ORDER BY ctid LIMIT 1 FOR UPDATE SKIP LOCKED) claimed""",
        "SELECT array_agg(k ORDER BY ARRAY[place]) FROM staged",
        """SELECT 1 FROM mail WHERE ctid > (SELECT place FROM staged LIMIT 1)
            ORDER BY ctid LIMIT 1 FOR UPDATE SKIP LOCKED""",
        f"{PAGE} DELETE FROM mail USING page WHERE mail.k = page.k AND mail.ctid > place",
        f"""{PAGE} DELETE FROM mail
            WHERE ctid <> (SELECT place FROM page WHERE k = mail.k ORDER BY place LIMIT 1)""",
        f"""{PAGE} SELECT ctid FROM mail WHERE ctid > (SELECT min(place) FROM page)
            OR ctid > (SELECT min(ctid) FROM mail other WHERE other.k = mail.k)""",
        """SELECT ctid, ntile(2) OVER (ORDER BY ctid), rank() OVER (PARTITION BY k ORDER BY ctid)
            FROM mail""",
        """DO $$DECLARE r record; kept tid := '(0,0)'; BEGIN FOR r IN SELECT ctid FROM mail LOOP
            IF r.ctid > kept THEN kept := r.ctid; END IF; END LOOP; END$$""",
    ],
)
def test_ctids_that_leave_their_statement_do_not_pass_for_the_order_of_writes(node, statement):
    with with_chosen_keys(node) as connection:
        check_refused(connection, statement)


def test_ctids_of_chosen_keys_still_serve_claims_pages_and_purges(node):
    with with_chosen_keys(node) as connection:
        claim = "SELECT address, ctid FROM mail ORDER BY ctid LIMIT 1 FOR UPDATE SKIP LOCKED"
        assert one(connection, claim)[0] == "z"
        last = "SELECT address, ctid FROM mail WHERE ctid = (SELECT max(ctid) FROM mail)"
        assert one(connection, last)[0] == "a"
        page = (
            "SELECT ctid::text, address FROM mail WHERE ctid > %s::tid ORDER BY mail.ctid LIMIT 1"
        )
        bound, first = one(connection, page, "(0,0)")
        assert {first, one(connection, page, bound)[1]} == {"a", "z"}
        assert one(connection, page.replace("ctid::text, ", ""), "(0,0)") == (first,)
        assert one(connection, f"{page} FOR UPDATE", bound) == one(connection, page, bound)
        up_to = """SELECT ctid::text, address FROM mail WHERE ctid > %(last)s::tid AND ctid <= (
            SELECT max(ctid) FROM (SELECT ctid FROM mail WHERE ctid > %(last)s::tid
                ORDER BY ctid LIMIT 1) page)"""
        assert connection.execute(up_to, {"last": "(0,0)"}).fetchall() == [(bound, first)]
        assert len(connection.execute(up_to, {"last": bound}).fetchall()) == 1
        by_row = page.replace("ctid > %s::tid", "(k, ctid) > (1, %s::tid)").replace("BY", "BY k,")
        assert one(connection, by_row, "(0,0)") == (bound, first)
        assert one(connection, by_row, bound) == one(connection, page, bound)
        assert (
            connection.execute("DELETE FROM mail WHERE ctid IN (SELECT place FROM staged)").rowcount
            == 2
        )


@pytest.mark.parametrize(
    "choice",
    [
        "ctid NOT IN (SELECT min(place) FROM page GROUP BY k)",
        "ctid > (SELECT min(place) FROM page WHERE k = mail.k)",
        "ctid IN (SELECT ctid FROM mail WHERE ctid >= '(0,0)' ORDER BY ctid OFFSET 1)",
        "ctid IN (SELECT place FROM page WHERE place > (SELECT min(ctid) FROM mail))",
    ],
)
def test_duplicates_within_a_page_have_the_order_of_their_writes(node, choice):
    purge = f"DELETE FROM mail WHERE {choice}"
    with with_chosen_keys(node) as connection:
        assert connection.execute(f"{PAGE} {purge} RETURNING address").fetchall() == [("a",)]


@pytest.mark.parametrize(
    ("choice", "deleted"),
    [
        ("ctid <> (SELECT min(ctid) FROM mail)", "a"),
        ("ctid <> (SELECT min(ctid) FROM mail WHERE ctid >= '(0,0)')", "a"),
        ("ctid IN (SELECT ctid FROM mail ORDER BY ctid OFFSET 1)", "a"),
        ("ctid NOT IN (SELECT ctid FROM mail ORDER BY ctid DESC LIMIT 1)", "z"),
    ],
)
def test_so_do_those_within_a_range_of_pages(node, choice, deleted):
    purge = f"DELETE FROM mail WHERE ctid >= '(0,0)' AND ctid < '(9,0)' AND {choice}"
    with with_chosen_keys(node) as connection:
        assert connection.execute(f"{purge} RETURNING address").fetchall() == [(deleted,)]


@pytest.mark.parametrize("key", ["", "id serial PRIMARY KEY,"])
def test_a_purge_takes_the_rows_that_the_same_query_has_archived(node, key):
    oldest = "FROM entry ORDER BY ctid LIMIT 2"
    with node.connect() as connection:
        connection.execute(f"CREATE TEMP TABLE entry ({key} n int)")
        connection.execute("INSERT INTO entry (n) VALUES (1), (2), (3)")
        connection.execute("UPDATE entry SET n = n WHERE n = 1")
        assert connection.execute(f"SELECT n {oldest}").fetchall() == [(2,), (3,)]
        connection.execute(f"DELETE FROM entry WHERE ctid IN (SELECT ctid {oldest})")
        assert connection.execute("SELECT n FROM entry").fetchall() == [(1,)]


def test_stored_ctids_of_a_table_without_a_key_have_the_order_of_its_inserts(node):
    with node.connect() as connection:
        connection.execute("CREATE TEMP TABLE note AS VALUES ('z'), ('a'), ('m')")
        connection.execute("CREATE TEMP TABLE staged AS SELECT ctid AS place FROM note")
        first = "SELECT column1 FROM note WHERE ctid = (SELECT min(place) FROM staged)"
        assert one(connection, first) == ("z",)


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


def test_duplicates_of_one_commit_have_no_order_unless_their_key_has(node: NodeProcess) -> None:
    purge = "DELETE FROM {0} a USING {0} b WHERE a.v = b.v AND a.ctid < b.ctid RETURNING a.n"
    with node.connect() as connection:
        connection.execute("CREATE TABLE keyed (n int PRIMARY KEY, v int)")
        connection.execute("CREATE TABLE drawn (id serial PRIMARY KEY, n int, v int)")
        for table in ("keyed", "drawn"):
            connection.execute(f"INSERT INTO {table} (n, v) VALUES (2, 0), (1, 0)")
        check_refused(connection, purge.format("keyed"))
        assert one(connection, purge.format("drawn")) == (2,)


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


def test_pages_by_ctid_meet_each_row_once_without_a_sort(node: NodeProcess) -> None:
    page = "SELECT ctid::text, id FROM paged WHERE ctid > %s::tid ORDER BY paged.ctid LIMIT 500"
    with node.connect() as connection:
        connection.execute("CREATE TABLE paged (id bigint PRIMARY KEY)")
        connection.execute("INSERT INTO paged SELECT i * 70000 FROM generate_series(-999, 1000) i")
        connection.execute("ANALYZE paged")
        plan = str(connection.execute("EXPLAIN " + page % "'(0,0)'").fetchall())
        assert "Index Cond" in plan
        assert "Sort" not in plan
        last, seen = "(0,0)", []
        while rows := connection.execute(page, (last,)).fetchall():
            last = rows[-1][0]
            seen += [key for _, key in rows]
        assert seen == [i * 70000 for i in range(-999, 1001)]
        assert len(connection.execute("SELECT ctid FROM paged", binary=True).fetchall()) == 2000
        connection.execute("INSERT INTO paged VALUES (1::bigint << 32)")
        with pytest.raises(psycopg.errors.NumericValueOutOfRange):
            connection.execute("SELECT ctid FROM paged", binary=True)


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


@pytest.mark.parametrize("kind", KEYED_TABLES)
def test_ranges_between_ctids_give_each_row_once(node: NodeProcess, kind: str) -> None:
    tiles = """SELECT min(ctid)::text, max(ctid)::text
        FROM (SELECT ctid, ntile(4) OVER (ORDER BY ctid) FROM t) s GROUP BY ntile"""
    between = "SELECT n FROM t WHERE ctid BETWEEN %s::tid AND %s::tid"
    with node.connect() as connection:
        connection.execute(KEYED_TABLES[kind].statements(40))
        parts = [connection.execute(between, ends).fetchall() for ends in query(node, tiles)]
        assert [len(part) for part in parts] == [10] * 4
        assert sorted(n for part in parts for (n,) in part) == list(range(1, 41))
        for ctid, n in query(node, "SELECT ctid::text, n FROM t"):
            assert query(node, f"SELECT n FROM t WHERE ctid = '{ctid}'") == [(n,)]
        if kind not in ("inherited", "partitioned_without_key"):
            plan = query(node, f"EXPLAIN SELECT n FROM t WHERE ctid = '{ctid}'")
            assert "Index Cond" in str(plan)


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
