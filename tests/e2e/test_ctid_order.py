"""Ctids have the order of their rows' writes. ``765_ctid_order.sql`` has PostgreSQL's answers."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.e2e.test_system_columns import WAITING, check_refused, one
from tests.lib.cluster_process import query, wait_for
from tests.lib.keyed_tables import KEYED_TABLES
from tests.lib.node_process import NodeProcess, running

PAGE = "WITH page AS (SELECT ctid AS place, k FROM mail WHERE ctid > '(0,0)' ORDER BY 1 LIMIT 9)"
NEXT = "SELECT ctid::text, n FROM t WHERE ctid > %s::tid ORDER BY t.ctid LIMIT 2"


@pytest.fixture(scope="module")
def node(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("order")) as node:
        yield node


def with_chosen_keys(node: NodeProcess, *, is_one_commit=False) -> psycopg.Connection:
    """Two duplicates, whose keys are in the opposite order of their writes."""
    connection = node.connect()
    connection.execute("CREATE TEMP TABLE mail (address text PRIMARY KEY, k int)")
    for rows in ["('z', 1), ('a', 1)"] if is_one_commit else ["('z', 1)", "('a', 1)"]:
        connection.execute(f"INSERT INTO mail VALUES {rows}")
    connection.execute("CREATE TEMP TABLE staged AS SELECT ctid AS place, k FROM mail")
    return connection


@pytest.mark.parametrize(
    ("statement", "first"),
    [
        ("SELECT address, ctid FROM mail ORDER BY ctid LIMIT 1", "z"),
        ("SELECT address, ctid FROM mail ORDER BY ctid DESC LIMIT 1", "a"),
        ("SELECT address, ctid FROM mail ORDER BY k, ctid", "z"),
        ("SELECT address, ctid, row_number() OVER (ORDER BY ctid) FROM mail ORDER BY 3", "z"),
        ("SELECT (array_agg(address ORDER BY ctid))[1], array_agg(ctid) FROM mail", "z"),
        ("SELECT address, ctid FROM mail WHERE ctid = (SELECT min(ctid) FROM mail)", "z"),
        ("SELECT DISTINCT ON (ctid) address FROM mail ORDER BY ctid LIMIT 1", "z"),
        ("SELECT a.address FROM mail a, mail b WHERE (a.k, a.ctid) < (b.k, b.ctid)", "z"),
        ("DELETE FROM mail WHERE ctid > (SELECT min(ctid) FROM mail) RETURNING address", "a"),
        *(
            (f"DELETE FROM mail WHERE ctid {choice} RETURNING address", "a")
            for choice in (
                "<> (SELECT min(ctid) FROM (SELECT ctid FROM mail ORDER BY ctid LIMIT 100) s)",
                "> (SELECT c FROM (SELECT ctid c FROM mail ORDER BY ctid LIMIT 9) s LIMIT 1)",
                "NOT IN (SELECT ctid FROM mail, generate_series(1, 2) ORDER BY ctid LIMIT 2)",
                "> (SELECT ctid FROM mail ORDER BY ctid LIMIT 2 - 1)",
                "> (SELECT ctid FROM mail ORDER BY ctid LIMIT (SELECT 1))",
            )
        ),
        (f"{PAGE} DELETE FROM mail USING page WHERE mail.ctid > place RETURNING address", "a"),
        (
            f"""{PAGE} DELETE FROM mail WHERE ctid <>
                (SELECT place FROM page WHERE k = mail.k ORDER BY place LIMIT 1) RETURNING address""",
            "a",
        ),
    ],
)
def test_a_choice_goes_by_the_commits_and_fails_within_one(node, statement, first):
    with with_chosen_keys(node) as connection:
        assert one(connection, statement)[0] == first
    with with_chosen_keys(node, is_one_commit=True) as connection:
        check_refused(connection, statement)


@pytest.mark.parametrize(
    "statement",
    [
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
        "SELECT address FROM mail ORDER BY k, ctid FOR UPDATE",
        "SELECT address FROM mail ORDER BY ctid OFFSET 1 FOR UPDATE",
        "SELECT k FROM staged ORDER BY (k, place)",
        "SELECT k FROM staged ORDER BY staged",
        "SELECT 1 FROM staged a, staged b WHERE a > b",
        "SELECT 1 FROM staged a, staged b WHERE ARRAY[a.place] > ARRAY[b.place]",
        "WITH c AS MATERIALIZED (SELECT (k, place) AS r FROM staged) SELECT 1 FROM c ORDER BY r",
        "SELECT address FROM mail ORDER BY ctid FOR UPDATE",
        "SELECT array_agg(k ORDER BY ARRAY[place]) FROM staged",
        """DO $$DECLARE r record; kept tid := '(0,0)'; BEGIN FOR r IN SELECT ctid FROM mail LOOP
            IF r.ctid > kept THEN kept := r.ctid; END IF; END LOOP; END$$""",
    ],
)
def test_an_order_that_is_not_known_is_refused(node, statement):
    with with_chosen_keys(node) as connection:
        check_refused(connection, statement)


def test_ctids_of_chosen_keys_serve_claims_pages_and_purges(node):
    with with_chosen_keys(node) as connection:
        claim = "SELECT address, ctid FROM mail ORDER BY ctid LIMIT 1 FOR UPDATE SKIP LOCKED"
        assert one(connection, claim)[0] == "z"
        last = "SELECT address, ctid FROM mail WHERE ctid = (SELECT max(ctid) FROM mail)"
        assert one(connection, last)[0] == "a"
        page = (
            "SELECT ctid::text, address FROM mail WHERE ctid > %s::tid ORDER BY mail.ctid LIMIT 1"
        )
        bound, first = one(connection, page, "(0,0)")
        assert (first, one(connection, page, bound)[1]) == ("z", "a")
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


def test_stored_ctids_of_a_table_without_a_key_have_no_order_either(node):
    with node.connect() as connection:
        connection.execute("CREATE TEMP TABLE note AS VALUES ('z'), ('a')")
        connection.execute("UPDATE note SET column1 = 'y' WHERE column1 = 'z'")
        connection.execute("CREATE TEMP TABLE staged AS SELECT ctid AS place FROM note")
        check_refused(connection, "SELECT min(place) FROM staged")


def test_a_batch_may_take_any_rows_of_one_commit_unless_it_has_only_one(node):
    purge = "DELETE FROM mail WHERE ctid IN (SELECT ctid FROM mail ORDER BY ctid LIMIT %s)"
    with with_chosen_keys(node, is_one_commit=True) as connection:
        check_refused(connection, purge % 1)
        with pytest.raises(psycopg.errors.FeatureNotSupported):
            connection.execute(purge, (1,))
        assert connection.execute(purge, (2,)).rowcount == 2


def test_a_purge_returns_where_its_batch_has_ended(node):
    purge = """WITH gone AS (DELETE FROM mail WHERE ctid IN (SELECT ctid FROM mail
        WHERE ctid > %s::tid ORDER BY ctid LIMIT 2) RETURNING ctid) SELECT max(ctid)::text FROM gone"""
    with with_chosen_keys(node, is_one_commit=True) as connection:
        assert one(connection, purge, *one(connection, purge, "(0,0)")) == (None,)


def test_the_order_after_cluster_is_not_known(node):
    with with_chosen_keys(node) as connection:
        connection.execute("CLUSTER mail USING mail_pkey")
        check_refused(connection, "SELECT address FROM mail ORDER BY ctid")


def sweep(connection, change=""):
    """Return the numbers of the rows in the order of the pages, and change each page meanwhile."""
    last, seen = "(0,0)", []
    while rows := connection.execute(NEXT, (last,)).fetchall():
        last, numbers = rows[-1][0], [n for _, n in rows]
        if change and not set(numbers) & set(seen):
            connection.execute(change, (numbers,))
        seen += numbers
    return seen


@pytest.mark.parametrize("kind", KEYED_TABLES)
def test_a_sweep_goes_on_behind_a_row_that_has_changed_or_gone(node, kind):
    with node.connect() as connection:
        connection.execute(KEYED_TABLES[kind].statements(6))
        connection.execute("UPDATE t SET v = 1 WHERE n = 2")
        seen = sweep(connection)
        assert (sorted(seen), seen[-1]) == ([1, 2, 3, 4, 5, 6], 2)
        twice = sweep(connection, "UPDATE t SET v = 2 WHERE n = ANY (%s)")
        assert (twice[:6], sorted(twice[6:])) == (seen, sorted(seen))
        assert sweep(connection, "DELETE FROM t WHERE n = ANY (%s)") == twice[6:]


def test_a_sweep_goes_on_after_the_commit_of_its_own_rows(node):
    with node.connect() as connection:
        connection.execute("DROP TABLE IF EXISTS t CASCADE; CREATE TABLE t (n int PRIMARY KEY)")
        with connection.transaction():
            for n in (4, 3, 2, 1):
                connection.execute("INSERT INTO t VALUES (%s)", (n,))
            last = connection.execute(NEXT, ("(0,0)",)).fetchall()[-1][0]
        assert [n for _, n in connection.execute(NEXT, (last,))] == [2, 1]


def test_pages_without_a_sort_fail_where_the_scan_has_another_order(node):
    page = "SELECT ctid::text, n FROM t WHERE ctid > '{}' LIMIT 1"
    with node.connect() as connection:
        connection.execute(KEYED_TABLES["none"].statements(3))
        assert one(connection, page.format(one(connection, page.format("(0,0)"))[0]))[1] == 2
        connection.execute("UPDATE t SET v = 1 WHERE n = 1")
        last = one(connection, page.format("(0,0)"))[0]
        check_refused(connection, page.format(last))
        for end in ("'(9,0)'", "(SELECT '(9,0)'::tid)"):
            check_refused(connection, f"SELECT n FROM t WHERE ctid > '{last}' AND ctid < {end}")


@pytest.mark.parametrize("source", ["t", "t, generate_series(1, 1)"])
def test_so_do_pages_with_an_end(node, source):
    page = f"SELECT ctid::text FROM {source} WHERE ctid > '{{}}' AND ctid <= '{{}}' LIMIT 1"
    with node.connect() as connection:
        connection.execute(KEYED_TABLES["none"].statements(4))
        connection.execute("UPDATE t SET v = 1 WHERE n = 1")
        (end,) = one(connection, "SELECT max(ctid)::text FROM t")
        check_refused(connection, page.format(*one(connection, page.format("(0,0)", end)), end))


@pytest.mark.parametrize("rest", ["", ", generate_series(1, 1)", "OFFSET 1", "FOR UPDATE"])
def test_a_limit_without_a_sort_gives_no_bound(node, rest):
    with with_chosen_keys(node) as connection:
        check_refused(connection, f"SELECT max(ctid) FROM (SELECT ctid FROM mail {rest} LIMIT 1) s")


@pytest.mark.parametrize(
    "batch",
    [
        "SELECT c FROM (SELECT ctid c, min(ctid) OVER () f FROM mail) z WHERE c > f LIMIT 9",
        "SELECT ctid FROM mail WHERE ctid > '{first}' AND ctid <= '{last}' LIMIT 9",
        "SELECT max(ctid) FROM mail WHERE ctid > '{first}' AND ctid <= '{last}' LIMIT 1",
    ],
)
def test_it_still_ends_the_batch_of_a_purge(node, batch):
    with with_chosen_keys(node) as connection:
        first, last = one(connection, "SELECT min(ctid)::text, max(ctid)::text FROM mail")
        purge = f"DELETE FROM mail WHERE ctid IN ({batch.format(first=first, last=last)})"
        assert connection.execute(f"{purge} RETURNING address").fetchall() == [("a",)]


@pytest.mark.parametrize(
    ("probe", "sqlstate"),
    [
        ("SELECT id FROM top ORDER BY c", "0A000"),
        ("SELECT (SELECT count(*) FROM top a, top b WHERE a.c <= b.c), c > '{}' FROM top", "0A000"),
        ("SELECT n FROM (SELECT *, lag(c, 9, '{}') OVER () g FROM unkeyed) z WHERE c = g", "42501"),
        (
            """WITH RECURSIVE r (g, step) AS (SELECT '{}'::tid, 0 UNION SELECT c, 1 FROM r, unkeyed)
                SELECT n FROM unkeyed, r WHERE c = g AND step = 0""",
            "42501",
        ),
        ("SELECT n FROM unkeyed WHERE concat(c, '{0}') = concat('{0}', c)", "42501"),
        ("SELECT n FROM unkeyed WHERE (c, '{0}'::tid)::text = ('{0}'::tid, c)::text", "42501"),
        ("SELECT n FROM unkeyed, LATERAL (VALUES (c), ('{}')) z (g) WHERE c = g", "42501"),
        ("SELECT n FROM unkeyed WHERE c = (array_append(ARRAY[c], '{}'))[2]", "42501"),
    ],
)
def test_no_guess_beside_a_views_ctids_is_confirmed(node, probe, sqlstate):
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute("""CREATE ROLE prober; GRANT USAGE ON SCHEMA public TO prober;
            CREATE TABLE s (id serial PRIMARY KEY, n int); INSERT INTO s (n) VALUES (1), (2);
            CREATE VIEW top WITH (security_barrier) AS SELECT ctid AS c, id FROM s ORDER BY n LIMIT 1;
            CREATE VIEW unkeyed AS SELECT ctid AS c, n FROM s; GRANT SELECT ON top, unkeyed TO prober""")
        (guess,) = one(connection, "SELECT ctid::text FROM s WHERE id = 2")
        connection.execute("SET LOCAL ROLE prober")
        with pytest.raises(psycopg.Error) as raised:
            connection.execute(probe.format(guess))
        assert raised.value.sqlstate == sqlstate


def test_an_unsorted_limit_gives_no_bound_although_another_step_orders_its_rows(node):
    text = """WITH y AS (SELECT ctid AS c FROM mail) SELECT address FROM mail
        WHERE ctid >= (SELECT min(c) FROM y) AND ctid <= (SELECT max(c) FROM (TABLE y LIMIT 1) z)"""
    with with_chosen_keys(node) as connection:
        check_refused(connection, text)


@pytest.mark.parametrize("rows", ["SELECT", "SELECT DISTINCT"])
def test_no_error_about_a_ctid_tells_of_a_row_behind_a_barrier(node, rows):
    with node.connect() as connection:
        connection.execute("DROP SCHEMA IF EXISTS rewritten CASCADE")
        connection.execute(f"""CREATE SCHEMA rewritten; SET search_path = rewritten;
            CREATE TABLE s (id int PRIMARY KEY, more int); INSERT INTO s VALUES (1), (2);
            CREATE TABLE allowed AS SELECT 1 AS id; CREATE VIEW shown WITH (security_barrier)
            AS SELECT s.* FROM ({rows} ctid AS c, id FROM s) s JOIN allowed ON allowed.id - s.id = 0""")
        (hidden,) = one(connection, "SELECT ctid::text FROM s WHERE id = 2")
        connection.execute("ALTER TABLE s ALTER more TYPE bigint")
        for probe in (f"c = '{hidden}'", "id = 2 AND c <> '(0,0)'", "id = 2 AND c <> '(0,1)'"):
            assert one(connection, f"SELECT id FROM shown WHERE {probe}") is None
        (fresh,) = one(connection, "SELECT c::text FROM shown")
        assert one(connection, f"SELECT id FROM shown WHERE c = '{fresh}'") == (1,)


def test_duplicates_can_be_removed_for_some_groups_at_a_time(node):
    purge = """DELETE FROM mail USING (SELECT k, min(ctid) AS kept FROM mail GROUP BY k LIMIT 100) d
        WHERE mail.k = d.k AND mail.ctid > kept RETURNING address"""
    with with_chosen_keys(node) as connection:
        assert connection.execute(purge).fetchall() == [("a",)]


@pytest.mark.parametrize(
    ("script", "source"),
    [
        (
            """CREATE TABLE elder (v int); ALTER TABLE s INHERIT elder; GRANT SELECT ON s TO prober;
            ALTER TABLE s ENABLE ROW LEVEL SECURITY; CREATE POLICY shown ON s USING (id = 1)""",
            "(SELECT ctid AS c FROM s) own",
        ),
        (
            """CREATE VIEW top WITH (security_barrier) AS SELECT ctid AS c, id FROM s
                ORDER BY v, -id DESC LIMIT 1; GRANT SELECT ON top TO prober""",
            "top",
        ),
    ],
)
def test_a_parent_or_a_view_does_not_tell_of_a_hidden_row_either(node, script, source):
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE ROLE prober; GRANT USAGE ON SCHEMA public TO prober")
        connection.execute("CREATE TABLE s (id int PRIMARY KEY, v int)")
        connection.execute("INSERT INTO s VALUES (1, 0), (2, 0)")
        (hidden,) = one(connection, "SELECT ctid::text FROM s WHERE id = 2")
        connection.execute(f"{script}; SET LOCAL ROLE prober")
        check_refused(connection, f"SELECT c FROM {source} WHERE c > '{hidden}' ORDER BY c")


def test_ranges_of_pages_need_no_order(node):
    with with_chosen_keys(node) as connection:
        connection.execute("CLUSTER mail USING mail_pkey")
        both = "(SELECT ctid AS c FROM mail UNION ALL SELECT ctid FROM staged) s"
        count = f"SELECT count(*) FROM {both} WHERE c >= %s::tid AND c < %s::tid"
        assert one(connection, count, "(0,0)", "(1,0)") == (4,)


def test_a_row_that_has_changed_during_a_wait_is_the_last(node):
    locked = "SELECT array_agg(n ORDER BY c) FROM (SELECT ctid AS c, n FROM t FOR UPDATE) s"
    query(node, KEYED_TABLES["none"].statements(3))
    with node.connect() as first, node.connect() as second, ThreadPoolExecutor() as pool:
        first.execute("BEGIN; UPDATE t SET v = 1 WHERE n = 2")
        second.execute("BEGIN")
        waiting = pool.submit(one, second, locked)
        wait_for(lambda: query(node, WAITING), 30, "a wait")
        first.execute("COMMIT")
        assert waiting.result() == ([1, 3, 2],)
        second.execute("ROLLBACK")


@pytest.mark.parametrize(
    ("grant", "table"),
    [
        ("GRANT SELECT ON t TO prober; ALTER TABLE t ENABLE ROW LEVEL SECURITY; {policy}", "t"),
        ("GRANT SELECT ON t0 TO prober", "t0"),
    ],
)
def test_a_bound_does_not_tell_that_a_hidden_row_exists(node, grant, table):
    policy = "CREATE POLICY shown ON t USING (tableoid = 't0'::regclass)"
    with node.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute(KEYED_TABLES["partitioned"].statements(9))
        (hidden,) = one(connection, "SELECT ctid::text FROM t1")
        probe = f"SELECT ctid::text AS place FROM {table} WHERE ctid > '{hidden}' ORDER BY ctid"
        connection.execute(probe)
        connection.execute("CREATE ROLE prober; GRANT USAGE ON SCHEMA public TO prober")
        connection.execute(f"{grant.format(policy=policy)}; SET LOCAL ROLE prober")
        check_refused(connection, probe)


def test_a_bound_fails_once_its_version_is_collected(tmp_path):
    def is_refused():
        try:
            assert [n for _, n in connection.execute(NEXT, (last,))] == [3]
        except psycopg.errors.FeatureNotSupported:
            return True
        connection.execute("UPDATE t SET v = v + 1 WHERE n = 3")
        return False

    with running(tmp_path, "--gc-ttl-seconds", "1") as node, node.connect() as connection:
        connection.execute(KEYED_TABLES["none"].statements(3))
        last = connection.execute(NEXT, ("(0,0)",)).fetchall()[-1][0]
        connection.execute("DELETE FROM t WHERE n = 2")
        wait_for(is_refused, 60, "a refusal")


def test_duplicates_of_one_commit_have_no_order_unless_their_key_has(node: NodeProcess) -> None:
    purge = "DELETE FROM {0} a USING {0} b WHERE a.v = b.v AND a.ctid < b.ctid RETURNING a.n"
    with node.connect() as connection:
        connection.execute("CREATE TABLE keyed (n int PRIMARY KEY, v int)")
        connection.execute("CREATE TABLE drawn (id serial PRIMARY KEY, n int, v int)")
        for table in ("keyed", "drawn"):
            connection.execute(f"INSERT INTO {table} (n, v) VALUES (2, 0), (1, 0)")
        check_refused(connection, purge.format("keyed"))
        assert one(connection, purge.format("drawn")) == (2,)


def test_pages_by_ctid_meet_each_row_once(node: NodeProcess) -> None:
    page = "SELECT ctid::text, id FROM paged WHERE ctid > %s::tid ORDER BY paged.ctid LIMIT 500"
    with node.connect() as connection:
        connection.execute("CREATE TABLE paged (id bigint PRIMARY KEY)")
        connection.execute("INSERT INTO paged SELECT i * 70000 FROM generate_series(-999, 1000) i")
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
