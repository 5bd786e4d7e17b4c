"""A role that runs another role's prepared statement or portal lends it no rights."""

from contextlib import closing

import pytest

from tests.lib.raw_client import RawClient, bind, execute, parse, run

SCHEMA = """
    CREATE TABLE vault (id int PRIMARY KEY);
    INSERT INTO vault VALUES (1);
    ALTER TABLE vault ENABLE ROW LEVEL SECURITY;
    CREATE ROLE visitor;
    GRANT SELECT ON vault TO visitor;
    CREATE TABLE ledger (id int PRIMARY KEY);
    INSERT INTO ledger VALUES (1);
    CREATE FUNCTION next_of(c refcursor, OUT id int) LANGUAGE plpgsql SECURITY DEFINER
        AS $$BEGIN FETCH c INTO id; END$$;
    CREATE FUNCTION look_along() RETURNS void LANGUAGE plpgsql SECURITY DEFINER
        SET search_path = '$user', public AS $$BEGIN EXECUTE 'EXECUTE peek(1)'; END$$;
    CREATE FUNCTION look() RETURNS void LANGUAGE plpgsql SECURITY DEFINER
        AS $$BEGIN EXECUTE 'EXECUTE peek(1)'; END$$"""
LOOK = parse("SELECT WHERE look() IS NULL"), bind(), execute()
BATCHES = {
    "bound later": [LOOK, (bind("1", statement="peek"), execute())],
    "bound earlier": [(bind("1", statement="peek", portal="p"), *LOOK, execute("p"))],
}


@pytest.fixture(scope="module")
def bank(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("bank")) as node:
        with node.connect() as connection:
            connection.execute(SCHEMA)
        yield node


@pytest.mark.parametrize("order", BATCHES)
def test_the_policy_still_hides_the_row(bank, order):
    with closing(RawClient(bank.host, bank.port)) as client:
        client.batch(parse("SET ROLE visitor"), bind(), execute())
        client.batch(parse("SELECT id FROM vault WHERE id = $1", "peek"))
        answers = [each for batch in BATCHES[order] for each in client.batch(*batch)]
    assert [tag for tag, _ in answers if tag in "CDE"] == ["C", "C"], answers


def visit(bank, *messages):
    """Return the rows and errors of one batch in a new session of the visitor."""
    with closing(RawClient(bank.host, bank.port)) as client:
        client.simple("SET ROLE visitor")
        return [value for tag, value in client.batch(*messages) if tag in "DE"]


@pytest.mark.parametrize("routine", ["look", "look_along"])
def test_the_fast_path_still_needs_the_privilege(bank, routine):
    with closing(RawClient(bank.host, bank.port)) as client:
        client.simple("SET ROLE visitor")
        client.batch(parse("SELECT id FROM ledger WHERE id = $1", "peek"))
        assert ("C", "SELECT 1") in client.simple(f"SELECT {routine}()")
        assert ("E", "42501") in client.batch(bind("1", statement="peek"), execute())


@pytest.mark.parametrize("text", ["SELECT count(*) FROM ledger", "UPDATE ledger SET id = id"])
def test_a_portal_that_another_role_runs_opens_nothing_to_other_sessions(bank, text):
    visit(bank, parse(text), bind(portal="p"), run("RESET ROLE"), execute("p"))
    assert visit(bank, run(text)) == ["42501"]


@pytest.mark.parametrize("limit", [0, 5])
def test_a_bound_query_keeps_the_policies_of_the_role_that_bound_it(bank, limit):
    bound = parse("SELECT count(*), current_user FROM vault"), bind(portal="p")
    assert visit(bank, *bound, run("RESET ROLE"), execute("p", limit)) == [("0", "nodedb")]


def test_a_bound_write_needs_the_privilege_of_the_role_that_runs_it(bank):
    bound = run("RESET ROLE"), run("DELETE FROM ledger WHERE id = 2"), bind(portal="p")
    assert visit(bank, *bound, run("SET ROLE visitor"), execute("p")) == ["42501"]


@pytest.mark.parametrize(
    ("text", "answer"),
    [("SELECT id FROM vault", (None,)), ("SELECT id FROM ledger", "42501"), ("SELECT 7", ("7",))],
)
def test_a_definer_fetches_a_bound_query_with_its_callers_rights(bank, text, answer):
    assert visit(bank, parse(text), bind(portal="p"), run("SELECT next_of('p')")) == [answer]


def test_a_definer_does_not_begin_its_callers_write(bank):
    """PostgreSQL runs it with the owner's privileges and the caller's policies."""
    text = "UPDATE ledger SET id = id RETURNING id"
    fetched = visit(bank, parse(text), bind(portal="p"), run("SELECT next_of('p')"))
    assert visit(bank, run(text)) == fetched == ["42501"]
