"""A portal keeps the tables that its names meant at Bind, as in PostgreSQL."""

from contextlib import closing

import pytest

from tests.lib.raw_client import RawClient, bind, execute, parse, run

SCHEMA = """
    CREATE ROLE ann; CREATE SCHEMA ann AUTHORIZATION ann; CREATE SCHEMA closed;
    CREATE TABLE t (id int PRIMARY KEY, place text); INSERT INTO t VALUES (1, 'public');
    CREATE TABLE ann.t (LIKE t INCLUDING ALL); INSERT INTO ann.t VALUES (1, 'ann');
    CREATE TABLE closed.t (LIKE t INCLUDING ALL); INSERT INTO closed.t VALUES (1, 'closed');
    GRANT ALL ON t, ann.t, closed.t TO ann"""
WRITE = "UPDATE t SET place = place WHERE id = $1 RETURNING place"
TURN, AGAIN = run("SET search_path = ann"), bind("1", statement="s")
MEANWHILE = {
    "another path": TURN,
    "bound again": TURN + AGAIN,
    "and back": TURN + AGAIN + run("RESET search_path"),
    "other DDL": TURN + run("CREATE TEMP TABLE unrelated ()"),
    "a role with a schema": run("SET ROLE ann"),
}


@pytest.fixture(scope="module")
def tenants(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("tenants")) as node:
        with node.connect() as connection:
            connection.execute(SCHEMA)
        yield node


def answers(node, *messages):
    with closing(RawClient(node.host, node.port)) as client:
        return [value for tag, value in client.batch(*messages) if tag in "DE"]


@pytest.mark.parametrize("meanwhile", MEANWHILE)
@pytest.mark.parametrize("text", ["SELECT place FROM t WHERE id = $1", WRITE])
def test_a_portal_keeps_its_search_path(tenants, text, meanwhile):
    bound = parse(text, "s"), bind("1", statement="s", portal="p"), MEANWHILE[meanwhile]
    present = "public" if meanwhile == "and back" else "ann"
    for read in (execute("p"), execute("p", 5), run("FETCH p")):
        assert answers(tenants, *bound, read, AGAIN, execute()) == [("public",), (present,)]


def test_a_write_does_not_pass_over_a_schema_that_its_new_role_may_not_use(tenants):
    """PostgreSQL writes to the table in that schema."""
    bound = run("SET search_path = closed, public"), parse(WRITE), bind("1", portal="p")
    assert answers(tenants, *bound, run("SET ROLE ann"), execute("p")) == ["42501"]


HIDING = "CREATE TABLE front.t AS SELECT 1 AS id, 'new' AS place"
NAMESAKES = {
    "earlier": [HIDING],
    "temporary": [HIDING.replace("front", "pg_temp")],
    "renamed": ["ALTER TABLE t RENAME TO former", HIDING.replace("front", "public")],
}
FRONT = run("CREATE SCHEMA front") + run("SET search_path = front, public")
UNDO = run("ROLLBACK")


@pytest.mark.parametrize("namesake", NAMESAKES)
def test_a_portal_keeps_its_table(tenants, namesake):
    bound = FRONT, parse(WRITE, "s"), bind("1", statement="s", portal="p")
    anew = parse(WRITE), bind("1"), execute()
    for read in (execute("p"), execute("p", 5), run("FETCH p")):
        found = answers(tenants, *bound, *map(run, NAMESAKES[namesake]), read, *anew, UNDO)
        assert found == [("public",), ("new",)]


@pytest.mark.parametrize(
    ("definition", "value", "old", "new"),
    [
        ("FUNCTION {}.x() RETURNS int RETURN {}", "x()", "1", "2"),
        ("SEQUENCE {}.x START {}", "nextval('x')", "1", "2"),
        ("DOMAIN {}.x AS varchar({})", "'12'::x::text", "1", "2"),
        ("VIEW {}.x AS SELECT {}", "(TABLE x)", "1", "2"),
        ("TABLE {}.x (a {})", "('(01)'::x).a::text", "int", "text"),
        ("OPERATOR {}.### (rightarg = int, function = {})", "### 1", "int4abs", "int4um"),
    ],
)
def test_a_portal_keeps_its_other_objects(tenants, definition, value, old, new):
    first, second = (
        run("CREATE " + definition.format(*each)) for each in [("public", old), ("front", new)]
    )
    bound = parse(f"UPDATE t SET id = id RETURNING {value}"), bind(portal="p")
    assert answers(tenants, FRONT, first, *bound, second, execute("p"), UNDO) == [("1",)]


@pytest.mark.parametrize("meanwhile", [run(HIDING), TURN], ids=["namesake", "path"])
@pytest.mark.parametrize(
    ("head", "read"), [("CREATE TEMP TABLE c AS", "TABLE c"), ("DECLARE c CURSOR FOR", "FETCH c")]
)
def test_a_query_inside_a_command_keeps_its_table(tenants, head, read, meanwhile):
    bound = run("BEGIN"), FRONT, parse(f"{head} SELECT place FROM t"), bind(portal="p")
    assert answers(tenants, *bound, meanwhile, execute("p"), run(read), UNDO) == [("public",)]


def test_a_portal_fails_if_its_transaction_has_dropped_its_table(tenants):
    bound = FRONT, parse(WRITE), bind("1", portal="p")
    assert answers(tenants, *bound, run("DROP TABLE t"), run(HIDING), execute("p"), UNDO) == [
        "42P01"
    ]


def test_an_explained_write_keeps_its_table(tenants):
    bound = FRONT, parse("EXPLAIN ANALYZE DELETE FROM t"), bind(portal="p")
    left = run("SELECT (SELECT count(*) FROM public.t), count(*) FROM front.t")
    assert answers(tenants, *bound, run(HIDING), execute("p"), left, UNDO)[-1] == ("0", "1")


def test_a_new_index_gets_the_entries_that_later_statements_search_for(tenants):
    loose = run("CREATE FUNCTION f(numeric) RETURNS int IMMUTABLE RETURN 0")
    bound = loose, parse("INSERT INTO t VALUES (5)"), bind(portal="p")
    meanwhile = (
        run("CREATE FUNCTION f(int) RETURNS int IMMUTABLE RETURN -$1"),
        run("CREATE FUNCTION g(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT public.f($1)'"),
        run("CREATE INDEX ON t (g(id))"),
        run("SET enable_seqscan = off"),
    )
    search = run("SELECT id FROM t WHERE g(id) = -5")
    assert answers(tenants, *bound, *meanwhile, execute("p"), search, UNDO) == [("5",)]


@pytest.mark.parametrize("call", ["x()", "front.x()"])
def test_a_portal_keeps_the_functions_of_a_schema_that_is_swapped(tenants, call):
    old, new = (run(f"CREATE FUNCTION front.x() RETURNS int RETURN {n}") for n in (1, 2))
    bound = FRONT, old, parse(f"DELETE FROM t RETURNING {call}"), bind(portal="p")
    swap = run("ALTER SCHEMA front RENAME TO former"), FRONT, new
    assert answers(tenants, *bound, *swap, execute("p"), UNDO) == [("1",)]


@pytest.mark.parametrize(
    ("path", "table"), [("closed, public", "t"), ("public", "closed.t")], ids=["bare", "qualified"]
)
@pytest.mark.parametrize("is_granted", [False, True])
def test_a_new_role_needs_its_present_right_to_a_schema(tenants, path, table, is_granted):
    changes = ["GRANT USAGE ON SCHEMA closed TO ann", "REVOKE USAGE ON SCHEMA closed FROM ann"]
    before, after = map(run, reversed(changes) if is_granted else changes)
    write = parse(f"DELETE FROM {table} RETURNING place")
    bound = before, run(f"SET search_path = {path}"), write, bind(portal="p")
    found = answers(tenants, *bound, after, run("SET ROLE ann"), execute("p"), UNDO)
    assert found == [("closed",) if is_granted else "42501"]
