"""Tables at home on a default cluster."""

from __future__ import annotations

from contextlib import closing

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import run_to_end, running

pytestmark = pytest.mark.distribution("auto")

SECONDS = 60
LONG = "repeat(md5(id::text), 10000)"
FILLED = f"""
    CREATE TABLE t (
        id serial PRIMARY KEY, name text UNIQUE, n int, tags int[], body text,
        rank int UNIQUE DEFERRABLE
    );
    CREATE INDEX ON t (n);
    CREATE INDEX ON t USING gin (tags);
    INSERT INTO t (name, n, tags, rank)
        SELECT nullif('n' || g, 'n1'), g % 10, ARRAY[g % 7], g FROM generate_series(1, 100) g;
    UPDATE t SET body = {LONG} WHERE id <= 2
"""
TENANTS = f"""
    {FILLED};
    CREATE TABLE spread WITH (distribution = 'hash') AS SELECT generate_series(1, 100) AS id;
    SET nodedb.home = schema; CREATE SCHEMA acme; SET search_path = acme;
    {FILLED}
"""
PLACES = "SELECT schema_name || '.' || table_name, home FROM nodedb_internal.table_distributions"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("homes")) as started:
        query(started.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        yield started


def new_database(cluster, name, script):
    query(cluster.nodes[0], f"CREATE DATABASE {name}")
    cluster.nodes[0].connect(dbname=name).execute(script)
    cluster.nodes[0].close_connections()


def move_homes(node, database):
    """Move a database's homes to other groups, which leaves behind any key with another vshard."""
    with node.connect(dbname=database) as connection:
        listed = "SELECT vshard_id, group_id FROM nodedb_internal.table_distributions"
        before = set(connection.execute(f"{listed} WHERE vshard_id > 0"))
        for home, group_id in before:
            connection.execute(f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP {group_id % 3 + 1}")
        wait_for(lambda: before.isdisjoint(connection.execute(listed)), SECONDS, "moved homes")


def check_rows(nodes, database, table):
    """Use the rows, each index, the long values and the sequence of ``FILLED`` at each node."""
    for node in nodes:
        with node.connect(dbname=database, options="-c enable_seqscan=off") as connection:
            conditions = "true", "name = 'n5'", "n = 3", "tags @> '{0}'", f"body = {LONG}"
            counts = [f"(SELECT count(*) FROM {table} WHERE {each})" for each in conditions]
            assert connection.execute(f"SELECT {', '.join(counts)}").fetchone() == (
                100,
                1,
                10,
                14,
                2,
            )
            for duplicate in ("(name) VALUES ('n5')", "(rank) VALUES (5)", "(id) VALUES (5)"):
                with pytest.raises(psycopg.errors.UniqueViolation):
                    connection.execute(f"INSERT INTO {table} {duplicate}")
            with connection.transaction(force_rollback=True):
                made = connection.execute(f"INSERT INTO {table} DEFAULT VALUES RETURNING id")
                assert made.fetchone()[0] > 100


def check_tenants(nodes, database):
    with nodes[0].connect(dbname=database) as connection:
        assert dict(connection.execute(PLACES).fetchall()) == {
            "public.t": database,
            "public.spread": None,
            "acme.t": f"{database}.acme",
        }
        assert connection.execute("SELECT sum(id) FROM spread").fetchone() == (5050,)
    for table in ("public.t", "acme.t"):
        check_rows(nodes, database, table)


def command(node, *words):
    done = run_to_end([*words, "--url", f"postgresql://nodedb@{node.host}:{node.port}/nodedb"])
    assert done.returncode == 0, done.stderr


def test_new_homes_go_to_different_groups_and_are_shown(cluster):
    """This comes first, because new homes avoid a group that another test has made busy."""
    script = "".join(f"CREATE SCHEMA {n}; CREATE TABLE {n}.t (a int PRIMARY KEY);" for n in "abcd")
    new_database(cluster, "shown", f"SET nodedb.home = schema; {script}")
    with cluster.nodes[1].connect(dbname="shown") as connection:
        ranges = connection.execute("SHOW RANGES FROM DATABASE shown").fetchall()
        assert [row[-1] for row in ranges] == [f"shown.{name}" for name in "abcd"]
        assert {row[1] for row in ranges} == {1, 2, 3}
        (route,) = connection.execute("SHOW ROUTING FOR TABLE b.t KEY (1)")
        assert (route[:2], route[-1]) == (ranges[1][:2], "shown.b")
        plan = [line for (line,) in connection.execute("EXPLAIN VERBOSE TABLE b.t")]
        assert any(line.startswith(f"Home shown.b: vshard={route[0]} ") for line in plan), plan
        shown = {
            form: connection.execute(f"EXPLAIN (VERBOSE, FORMAT {form}) TABLE b.t").fetchone()[0]
            for form in ("json", "yaml", "xml")
        }
        (home,) = shown["json"][0]["Homes"]
        assert (home["Name"], home["Vshard"], home["Group"]) == ("shown.b", *route[:2])
        assert f'Homes: \n    - Name: "shown.b"\n      Vshard: {route[0]}\n' in shown["yaml"]
        assert "<Homes>\n      <Home>\n        <Name>shown.b</Name>" in shown["xml"]
        (((analyzed,),),) = connection.execute("EXPLAIN (ANALYZE, FORMAT JSON) TABLE b.t")
        assert {"Homes", "Round Trips"} <= analyzed.keys()


def test_a_table_at_home_is_in_one_vshard_and_keeps_its_constraints(cluster):
    first, second, third = cluster.nodes
    query(
        first,
        "CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, n int) WITH (distribution = 'home')",
    )
    query(first, "CREATE INDEX ON t (n)")
    query(second, "INSERT INTO t SELECT g, 'n' || g, g % 10 FROM generate_series(1, 200) g")
    query(third, "UPDATE t SET name = 'other', n = 77 WHERE id = 5")
    for node in cluster.nodes:
        with pytest.raises(psycopg.errors.UniqueViolation):
            query(node, "INSERT INTO t VALUES (201, 'other', 0)")
        assert query(node, "SELECT id FROM t WHERE name = 'other'") == [(5,)]
        assert query(node, "SELECT id FROM t WHERE n = 77") == [(5,)]
        assert query(node, "SELECT count(*) FROM t") == [(200,)]
    shown = {query(first, f"SHOW ROUTING FOR TABLE t KEY ({key})")[0][0] for key in range(20)}
    assert shown == {query(first, "SHOW RANGES FROM TABLE t")[0][0]}
    assert min(shown) >= 1024


def test_a_table_keeps_its_home_through_rewrites_and_another_schema(cluster):
    new_database(cluster, "rewritten", f"CREATE SCHEMA old; SET search_path = old; {FILLED}")
    with cluster.nodes[1].connect(dbname="rewritten") as connection:
        for text in (
            "SET nodedb.home = schema; CREATE SCHEMA new; CREATE TABLE new.native (a int)",
            "ALTER TABLE old.t SET SCHEMA new; SET search_path = new",
            "ALTER TABLE t ALTER n TYPE bigint",
            "CREATE TABLE saved AS TABLE t; TRUNCATE t; INSERT INTO t TABLE saved; DROP TABLE saved",
            "DROP INDEX t_n_idx",
            "CREATE INDEX CONCURRENTLY ON t (n)",
            "REINDEX TABLE t",
        ):
            connection.execute(text)
        assert dict(connection.execute(PLACES).fetchall()) == {
            "new.t": "rewritten",
            "new.native": "rewritten.new",
        }
    move_homes(cluster.nodes[0], "rewritten")
    check_rows(cluster.nodes, "rewritten", "new.t")


@pytest.mark.parametrize("change", ["move", "hash"])
def test_a_ctid_from_before_rows_were_copied_fails(cluster, change):
    """It would otherwise silently miss its row, and a purge of all other rows would take all."""
    script = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)"
    new_database(cluster, name := f"copied_by_{change}", script)
    with cluster.nodes[1].connect(dbname=name) as connection:
        connection.execute("CREATE TABLE kept AS SELECT ctid AS place FROM t WHERE id = 1")
        if change == "move":
            move_homes(cluster.nodes[0], name)
        else:
            connection.execute("ALTER TABLE t SET (distribution = 'hash')")
        found = {
            "SELECT count(*) FROM t WHERE ctid NOT IN (TABLE kept)": (1, 2),
            "SELECT count(*) FROM t WHERE ctid IN (TABLE kept)": (1, 0),
            "SELECT count(*) FROM t WHERE ctid = (TABLE kept)": (1, 0),
            "SELECT count(*) FROM t WHERE ctid::text = (TABLE kept)::text": (1, 0),
            "SELECT count(*) FROM t WHERE ctid::text IN (SELECT place::varchar FROM kept)": (1, 0),
            "SELECT count(*) FROM t, kept WHERE t.ctid = coalesce(place, t.ctid)": (1, 0),
            "SELECT count(DISTINCT place) FROM (TABLE kept UNION ALL SELECT ctid FROM t) s": (2, 3),
            "SELECT count(*) FROM t WHERE ctid = ANY (ARRAY(TABLE kept))": (1, 0),
            "SELECT count(*) FROM t LEFT JOIN kept ON t.ctid = place WHERE place IS NULL": (1, 2),
            "SELECT count(*) FROM (SELECT ctid FROM t EXCEPT TABLE kept) s": (1, 2),
        }
        query(cluster.nodes[0], "CREATE TABLE IF NOT EXISTS elsewhere ()")
        for text in found:
            with pytest.raises(psycopg.errors.SerializationFailure, match="rows have moved"):
                connection.execute(f"BEGIN; {text}")
            connection.execute("ROLLBACK")
        connection.execute("UPDATE kept SET place = (SELECT ctid FROM t WHERE id = 1)")
        for step in range(2):
            for text, counts in found.items():
                assert connection.execute(text).fetchone() == (counts[step],), text
            connection.execute("UPDATE t SET n = 1")
        move_homes(cluster.nodes[0], "nodedb")  # A move of other rows casts no doubt on these.
        assert connection.execute("DELETE FROM t WHERE ctid IN (TABLE kept)").rowcount == 0


@pytest.mark.parametrize("change", ["move", "hash"])
def test_copied_rows_have_the_order_of_their_inserts_or_none(cluster, change):
    script = "CREATE TABLE t (n int); CREATE TABLE keyed (n int PRIMARY KEY)"
    new_database(cluster, name := f"ordered_after_{change}", script)
    page = "SELECT ctid::text, n FROM t WHERE ctid > %s::tid ORDER BY t.ctid"
    with cluster.nodes[1].connect(dbname=name) as connection:
        for n in (9, 5, 7, 3, 8):
            connection.execute(f"INSERT INTO t VALUES ({n}); INSERT INTO keyed VALUES ({n})")
        bound = connection.execute(page, ("(0,0)",)).fetchone()[0]
        connection.execute("DELETE FROM t WHERE n = 9")
        assert [n for _, n in connection.execute(page, (bound,))] == [5, 7, 3, 8]
        if change == "move":
            move_homes(cluster.nodes[0], name)
        else:
            for table in ("t", "keyed"):
                connection.execute(f"ALTER TABLE {table} SET (distribution = 'hash')")
        connection.execute("INSERT INTO t VALUES (1)")
        assert [n for _, n in connection.execute(page, ("(0,0)",))] == [5, 7, 3, 8, 1]
        for text in (page % f"'{bound}'", "SELECT n FROM keyed ORDER BY ctid"):
            with pytest.raises(psycopg.errors.FeatureNotSupported, match="is not known"):
                connection.execute(text)


def test_a_sweep_across_a_move_is_whole_or_fails(cluster):
    page = "SELECT ctid::text, n FROM {0} WHERE ctid > %s::tid ORDER BY {0}.ctid"
    script = "CREATE TABLE t (n int PRIMARY KEY); CREATE TABLE h (LIKE t INCLUDING ALL)"
    new_database(cluster, "swept", f"{script} WITH (distribution = 'hash')")
    with (
        cluster.nodes[1].connect(dbname="swept") as connection,
        cluster.nodes[2].connect(dbname="swept") as older,
    ):
        for n in (3, 2, 1):  # A stamp keeps a row's ctid through a move.
            connection.execute(f"INSERT INTO t VALUES ({n}) RETURNING ctid")
            connection.execute(f"INSERT INTO h VALUES ({n})")
        older.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
        bounds = {each: older.execute(page.format(each), ("(0,0)",)).fetchone()[0] for each in "th"}
        move_homes(cluster.nodes[0], "swept")
        for reader, table in ((older, "t"), (connection, "h")):
            assert [n for _, n in reader.execute(page.format(table), (bounds[table],))] == [2, 1]
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="is not known"):
            connection.execute(page.format("t"), (bounds["t"],))


def test_a_copy_of_a_template_has_homes_of_its_own(cluster):
    new_database(cluster, "model", TENANTS)
    query(cluster.nodes[1], "CREATE DATABASE copied TEMPLATE model")
    query(cluster.nodes[2], "DROP DATABASE model")
    check_tenants(cluster.nodes[:1], "copied")
    move_homes(cluster.nodes[0], "copied")
    check_tenants(cluster.nodes, "copied")


def test_a_restore_writes_to_the_homes_of_its_destination(cluster, tmp_path):
    backup, first = str(tmp_path / "backup"), cluster.nodes[0]
    with running(tmp_path / "source") as source:
        source.connect().execute(TENANTS)
        command(source, "backup", backup)
    command(cluster.nodes[1], "restore", backup, "--database", "nodedb=restored")
    move_homes(first, "restored")
    check_tenants(cluster.nodes, "restored")

    command(first, "backup", again := str(tmp_path / "again"))
    with first.connect(dbname="restored") as connection:
        connection.execute("DROP SCHEMA acme CASCADE; DROP TABLE t")
    tables = "--table", "restored.acme.t", "--table", "restored.public.t"
    command(cluster.nodes[2], "restore", again, *tables)
    move_homes(first, "restored")
    check_tenants(cluster.nodes, "restored")


def test_partitions_of_both_distributions_are_one_table(cluster):
    script = """
        CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
        CREATE TABLE near PARTITION OF p FOR VALUES FROM (0) TO (100);
        CREATE TABLE far (id int PRIMARY KEY, n int) WITH (distribution = 'hash');
        INSERT INTO far SELECT g, g FROM generate_series(100, 149) g;
        ALTER TABLE p ATTACH PARTITION far FOR VALUES FROM (100) TO (200);
        CREATE TABLE child (id int REFERENCES p ON UPDATE CASCADE);
        INSERT INTO p SELECT g, g FROM generate_series(1, 50) g;
        INSERT INTO child VALUES (7), (107)
    """
    new_database(cluster, "parted", script)
    for node, expected in zip(cluster.nodes, ((92, 193), (7, 107), (92, 193)), strict=True):
        with node.connect(dbname="parted") as connection:
            connection.execute("UPDATE p SET id = 200 - id WHERE n <= 50")
            connection.execute(
                "UPDATE p SET id = CASE id WHEN 107 THEN 92 ELSE 107 END WHERE n = 107"
            )
            assert connection.execute("SELECT count(*), sum(n) FROM p").fetchone() == (100, 7500)
            assert connection.execute("SELECT min(id), max(id) FROM child").fetchone() == expected


def test_automatic_analysis_counts_the_rows_of_both_distributions(tmp_path):
    with running(tmp_path / "store", "--set", "autovacuum_naptime=1", groups="3") as node:
        connection = node.connect()
        for name in ("home", "hash"):
            made = f"CREATE TABLE {name} WITH (distribution = '{name}')"
            connection.execute(f"{made} AS SELECT generate_series(1, 3000) AS id")
        counted = "SELECT reltuples FROM pg_class WHERE relname IN ('home', 'hash')"
        wait_for(lambda: min(query(node, counted))[0] > 0, SECONDS, "statistics")
        assert query(node, counted) == [(3000,), (3000,)]


@pytest.mark.parametrize(
    "flags",
    [(), pytest.param(("--processes", "2"), marks=pytest.mark.slow)],
    ids=["three nodes", "two processes"],
)
def test_a_standalone_node_keeps_its_homes_when_it_grows(tmp_path, flags):
    grown = ClusterProcess(tmp_path, 1 if flags else 3, *flags)
    first = grown.nodes[0]
    with running(first.store, "--rpc-addr", grown.rpc[0]) as alone:
        alone.connect().execute(TENANTS)
        alone.close_connections()
        alone.stop()
    with closing(grown):
        grown.start()
        spread = "SELECT count(DISTINCT group_id) FROM [SHOW ROUTING] WHERE home IS NULL"
        wait_for(lambda: query(first, spread)[0][0] > 1, SECONDS, "second group")
        check_tenants(grown.nodes, "nodedb")
