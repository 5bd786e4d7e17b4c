"""Whether a statement of a pipeline, or of a query with several, is in a transaction block."""

import json

import pytest

from tests.e2e import pipelines
from tests.lib.node_process import SqlServer
from tests.lib.raw_client import FLUSH, RawClient, bind, execute, parse, run

_COMMITS_ANYWAY = (
    "INSERT INTO t VALUES (1) | PREPARE TRANSACTION 'p' | SELECT 1 / count(*) FROM t WHERE id < 0"
)
"""PostgreSQL 15 answers ROLLBACK, and commits the row. nodedb does what it answers."""
_LEAVE_NO_TRANSACTION = ("SHOW work_mem", "VACUUM t", "DEALLOCATE ALL")
"""Earlier releases let VACUUM follow these in a pipeline, so it still may."""


@pytest.fixture
def client(node: SqlServer):
    client = RawClient(node.host, node.port)
    client.simple(pipelines.SCHEMA)
    yield client
    client.close()


@pytest.mark.parametrize("version", ["15", "18"])
@pytest.mark.usefixtures("client")
def test_statements_are_in_a_block_where_postgresql_has_one(node: SqlServer, version: str) -> None:
    expected = json.loads(pipelines.RECORDED.read_text())[version]
    played = pipelines.play(node.host, node.port, version)
    if version == "15":
        expected[_COMMITS_ANYWAY] = expected[_COMMITS_ANYWAY].replace("('1',", "('0',")
        for script in (f"{first} | VACUUM t" for first in _LEAVE_NO_TRANSACTION):
            refusal = "25001 VACUUM cannot be executed within a pipeline"
            expected[script] = expected[script].replace(refusal, "VACUUM")
    assert played == expected


@pytest.mark.parametrize("is_flushed", [False, True])
def test_a_pipeline_that_ends_on_the_fast_path_leaves_no_block(
    client: RawClient, is_flushed: bool
) -> None:
    client.simple("SET nodedb.postgres_version = 18")
    client.batch(parse("SELECT id FROM t WHERE id = $1", "point"))
    point = bind("1", statement="point") + execute()
    for _ in range(4):
        client.batch(point)
    client.send(point)
    if is_flushed:
        client.send(FLUSH)
        assert [client.read(), client.read()][-1] == ("C", "SELECT 0")
    client.batch(point)
    assert ("C", "CALL") in client.batch(run("CALL commits()"))
    assert ("E", "2D000") in client.batch(point, run("CALL commits()"))
    assert ("E", "2D000") in client.batch(point, parse("CALL commits()"), bind(), execute(limit=1))
    for _ in range(3):
        client.batch(point, run("LOCK t"))
        assert ("N", "25P01") in client.simple("SET LOCAL work_mem = '7MB'")


def test_a_database_is_made_and_dropped_whatever_follows(client: RawClient) -> None:
    for statement, count in (("CREATE", "1"), ("DROP", "0")):
        answers = client.batch(run(f"{statement} DATABASE piped"), run("SELECT 1 / 0"))
        assert ("E", "22012") in answers
        found = client.simple("SELECT count(*) FROM pg_database WHERE datname = 'piped'")
        assert ("D", (count,)) in found


def test_a_time_in_the_past_is_not_ignored(client: RawClient) -> None:
    statements = ("SET TRANSACTION AS OF SYSTEM TIME '-1ms'", "TABLE t")
    assert ("E", "25P01") in client.batch(*map(run, statements))
    assert ("E", "25P01") in client.simple("; ".join(statements))
