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
