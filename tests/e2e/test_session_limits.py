"""What a session can pile up has a limit. That session gets the error, and the others go on."""

from collections.abc import Iterator

import psycopg
import pytest
from psycopg import errors

from nodedb.session.context.advisory_locks import LOCKS_MAX
from tests.lib.cluster_process import READY_SECONDS, wait_for
from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve

LOOP = "DO $$DECLARE c refcursor; BEGIN FOR i IN 1..100000000 LOOP {}; END LOOP; END$$"
PILES = {
    "cursors": LOOP.format("c := NULL; OPEN c FOR SELECT i"),
    "cursors with rows": LOOP.format(
        "c := NULL; OPEN c SCROLL FOR SELECT repeat(g::text, 50000) FROM generate_series(1, 9) g;"
        " MOVE LAST IN c"
    ),
    "notifications": "SELECT count(pg_notify('c', i::text)) FROM (SELECT generate_series(1, 1e8) i) s",
    "notifications with texts": LOOP.format("PERFORM pg_notify('c', i || repeat('x', 7000))"),
    "variables": LOOP.format("PERFORM set_config('a.v' || i, repeat(i::text, 9000), true)"),
    "prepared statements with comments": LOOP.format(
        "EXECUTE format('PREPARE p%s AS SELECT; -- %s', i, repeat('x', 1000000))"
    ),
    "prepared statements": LOOP.format(
        "EXECUTE format('PREPARE p%s AS SELECT %L', i, repeat('x', 5000))"
    ),
}
DOCUMENTS = [
    "('[' || repeat('{},', 3000000) || '1]')::jsonb",
    "('[' || repeat('[],', 3000000) || '1]')::json",
    """('[' || repeat('"ab",', 3000000) || '1]')::jsonb""",
    "('{' || repeat('ab,', 3000000) || 'c}')::text[]",
    "string_to_array(repeat('ab,', 3000000), ',')",
    "regexp_split_to_array(repeat('ab,', 3000000), ',')",
    "(SELECT min(m) FROM regexp_matches(repeat('a', 3000000), 'a', 'g') m)",
    "to_tsvector(repeat('ab ', 3000000))",
    "('<a>' || repeat('<b/>', 2000000) || '</a>')::xml",
]


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("limits"), "--set", "query_memory_limit=32MB") as started:
        yield started


@pytest.fixture
def connection(node: SqlServer) -> Iterator[psycopg.Connection]:
    with node.connect(options="-c statement_timeout=60s") as connection:
        yield connection


def advisory_count(connection: psycopg.Connection) -> int:
    counted = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
    return connection.execute(counted).fetchall()[0][0]


@pytest.mark.parametrize("kind", PILES)
def test_a_pile_ends_at_the_limit_of_its_session(connection: psycopg.Connection, kind: str) -> None:
    with pytest.raises(errors.OutOfMemory) as caught:
        connection.execute(PILES[kind])
    detail = str(caught.value.diag.message_detail)
    assert "The session holds more than its limit" in detail
    assert f"mostly in {kind.split(' with ', maxsplit=1)[0]}" in detail
    connection.execute("DISCARD ALL")
    connection.execute("BEGIN; DECLARE c CURSOR FOR SELECT 1; NOTIFY c; PREPARE p AS SELECT; END")


def test_savepoints_and_channels_count_too(connection: psycopg.Connection) -> None:
    with pytest.raises(errors.OutOfMemory, match="mostly in savepoints"):
        connection.execute("BEGIN;" + "SAVEPOINT s;" * 80_000)
    connection.execute("ROLLBACK")
    with pytest.raises(errors.OutOfMemory, match="The session holds more"):
        connection.execute(LOOP.format("LISTEN c"))


def test_what_was_released_does_not_count(connection: psycopg.Connection) -> None:
    body = "c := NULL; OPEN c FOR SELECT i; CLOSE c; EXIT WHEN i = 6000"
    assert connection.execute(LOOP.format(body)).statusmessage == "DO"


@pytest.mark.parametrize("document", DOCUMENTS)
def test_a_parsed_value_counts_against_the_query(
    connection: psycopg.Connection, document: str
) -> None:
    with pytest.raises(errors.OutOfMemory, match="The query needs more than its limit"):
        connection.execute(f"SELECT {document} IS NULL")
    small = document.replace("000000", "0000")
    assert connection.execute(f"SELECT {small} IS NULL").fetchone() == (False,)


@pytest.mark.parametrize("kind", ["json", "jsonb"])
def test_punctuation_in_strings_takes_no_room(connection: psycopg.Connection, kind: str) -> None:
    text = f"""SELECT length(('["' || repeat('{{}},', 3000000) || '"]')::{kind} ->> 0)"""
    assert connection.execute(text).fetchone() == (9_000_000,)


@pytest.mark.parametrize("function", ["pg_advisory_lock", "pg_advisory_xact_lock"])
def test_advisory_locks_have_a_limit(node: SqlServer, function: str) -> None:
    with node.connect() as other:
        with node.connect() as greedy:
            with pytest.raises(errors.OutOfMemory, match="out of shared memory"):
                greedy.execute(
                    f"SELECT count({function}(i)) FROM (SELECT generate_series(1, 100000000) i) s"
                )
            assert other.execute("SELECT pg_try_advisory_xact_lock(-1)").fetchone() == (True,)
            if function == "pg_advisory_lock":
                greedy.execute("SELECT pg_advisory_lock(1)")  # One that it has costs nothing.
                unlock = "SELECT bool_and(pg_advisory_unlock(i)) FROM generate_series(1, %s) i"
                assert greedy.execute(unlock, [LOCKS_MAX]).fetchone() == (True,)
        wait_for(lambda: not advisory_count(other), READY_SECONDS, "release")


def test_too_long_a_parameter_gets_its_error_and_the_session_goes_on(
    connection: psycopg.Connection,
) -> None:
    with pytest.raises(errors.ProgramLimitExceeded, match="exceeds the limit of 268435456 bytes"):
        connection.execute("SELECT length(%b)", [bytes(257 << 20)])
    assert connection.execute("SELECT 1").fetchone() == (1,)


def test_the_hint_on_nesting_tells_what_a_subquery_counts(connection: psycopg.Connection) -> None:
    with pytest.raises(errors.StatementTooComplex) as caught:
        connection.execute("SELECT " + "(SELECT " * 1000 + "1" + ")" * 1000)
    assert "A subquery counts as 4 levels" in str(caught.value.diag.message_hint)


def test_settings_and_routing_are_for_monitors(node: SqlServer) -> None:
    with node.connect() as chief:
        chief.execute("CREATE ROLE clerk LOGIN; CREATE ROLE watcher LOGIN IN ROLE pg_monitor")
        chief.execute("CREATE TABLE routed (id int PRIMARY KEY)")
    with node.connect(user="clerk") as clerk, node.connect(user="watcher") as watcher:
        for text in (
            "TABLE nodedb_internal.settings",
            "TABLE nodedb_internal.routing",
            "SHOW ROUTING",
            "SHOW ROUTING FOR TABLE routed KEY (1)",
        ):
            assert watcher.execute(text).fetchall()
            with pytest.raises(errors.InsufficientPrivilege):
                clerk.execute(text)
