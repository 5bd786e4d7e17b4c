"""A SECURITY DEFINER routine that executes its caller's prepared statement lends it no rights."""

from contextlib import closing

import pytest

from tests.lib.raw_client import RawClient, bind, execute, parse

SCHEMA = """
    CREATE TABLE vault (id int PRIMARY KEY);
    INSERT INTO vault VALUES (1);
    ALTER TABLE vault ENABLE ROW LEVEL SECURITY;
    CREATE ROLE visitor;
    GRANT SELECT ON vault TO visitor;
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
