"""A session keeps its state when its statements run now here, now at a home's leader."""

from contextlib import closing

import pytest

from tests.lib import raw_client as raw

LEAVE = "BEGIN; SELECT FROM t"
"""At a gateway, it begins a forwarded block."""
TWICE = "PREPARE p AS SELECT 1; DEALLOCATE p; PREPARE p AS SELECT 2"
BOUND = raw.bind(statement="p") + raw.execute()
ESCAPED = r"SELECT length('a\n')"
ESCAPES = "SET standard_conforming_strings = off"
PYTHON = "DO LANGUAGE plpython3u $$ {} $$"
CASES = {
    "prepared twice": ([TWICE], "EXECUTE p"),
    "prepared by a program": ([f"DO 'BEGIN {TWICE}; END'"], "EXECUTE p"),
    "prepared by dynamic SQL": ([f"DO $$ BEGIN EXECUTE '{TWICE}'; END $$"], BOUND),
    "prepared under other rules": ([ESCAPES, f"PREPARE p AS {ESCAPED}", "RESET ALL"], BOUND),
    "parsed under other rules": ([ESCAPES, raw.parse(ESCAPED, "p"), "RESET ALL"], BOUND),
    "prepared beside a SET": ([f"{ESCAPES}; PREPARE p AS {ESCAPED} - 1; RESET ALL"], BOUND),
    "prepared in one message": (
        [
            "PREPARE q AS SELECT 1; PREPARE p AS SELECT 2; SET search_path = public",
            raw.bind(statement="q") + raw.execute(),
        ],
        BOUND,
    ),
    "longer than a chunk": ([f"PREPARE p AS SELECT 2 /* {'x' * 1_100_000} */"], "EXECUTE p"),
    "no longer valid": (
        ["CREATE VIEW v AS SELECT 1", "PREPARE p AS TABLE v", "DROP VIEW v"],
        "DEALLOCATE p; SELECT 2",
    ),
    "literals read again": (
        [
            "PREPARE p AS SELECT extract(month FROM date '01/02/2020')",
            f"COMMIT; {LEAVE}; SET DateStyle = DMY; SET search_path = public, information_schema",
            "EXECUTE p; RESET DateStyle",
        ],
        "EXECUTE p",
    ),
    "plans discarded": (
        [
            "PREPARE p AS SELECT extract(month FROM date '01/02/2020')",
            *[BOUND] * 3,
            "SET DateStyle = DMY; DISCARD PLANS",
        ],
        BOUND,
    ),
    "names of cursors": (["SELECT opened()"], "SELECT substr(opened()::text, 17, 1)"),
    "Python's dictionary": (
        [PYTHON.format("GD['n'] = 2")],
        PYTHON.format("plpy.execute('SET app.n = %d' % GD['n'])") + "; SHOW app.n",
    ),
}
"""What makes some state, and what then answers 2."""


@pytest.fixture(scope="module")
def server(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("state")) as running:
        running.connect().execute(
            "CREATE TABLE t (id int) WITH (distribution = 'home'); CREATE EXTENSION plpython3u;"
            "CREATE FUNCTION opened() RETURNS refcursor LANGUAGE plpgsql"
            " AS 'DECLARE c refcursor; BEGIN OPEN c FOR SELECT 1; RETURN c; END'"
        )
        yield running


def values_at_each_node(server, *steps):
    """Run a session three times, and yield the first column of all its rows."""
    for _ in range(3):
        with closing(raw.RawClient(server.host, server.port)) as client:
            answers = []
            for step in steps:
                answers += client.simple(step) if isinstance(step, str) else client.batch(step)
        assert [code for tag, code in answers if tag == "E"] == []
        yield [row[0] for tag, row in answers if tag == "D"]


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("way", ["there", "back"])
def test_state_follows_its_session(server, case, way):
    making, asking = CASES[case]
    between = ("COMMIT", *making, "COMMIT", LEAVE) if way == "there" else (*making, "COMMIT")
    assert [each[-1] for each in values_at_each_node(server, LEAVE, *between, asking)] == ["2"] * 3


def test_a_session_uses_up_its_sequence_cache(server):
    create = "CREATE SEQUENCE s CACHE 1000; ALTER TABLE t ALTER id SET DEFAULT nextval('s')"
    draws = ["SELECT nextval('s')", "INSERT INTO t DEFAULT VALUES RETURNING id"] * 20
    for values in values_at_each_node(
        server, create, *draws, "DROP SEQUENCE s CASCADE; TRUNCATE t"
    ):
        assert list(map(int, values)) == list(range(1, 41))


def test_setval_leaves_lastval_with_its_sequence(server):
    create = "CREATE SEQUENCE a; CREATE SEQUENCE b"
    steps = create, "SELECT nextval('a'), setval('b', 7)", "SELECT lastval(); DROP SEQUENCE a, b"
    assert list(values_at_each_node(server, *steps)) == [["1", "1"]] * 3


@pytest.mark.parametrize(
    ("before", "batch", "sqlstate"),
    [
        ("", raw.run("TABLE t") + raw.run("BEGIN ISOLATION LEVEL SERIALIZABLE"), "25001"),
        (f"{TWICE}; BEGIN; SELECT 1 / 0", raw.parse("SELECT", "p"), "25P02"),
        (f"{TWICE}; BEGIN; SELECT 1 / 0", raw.bind("1", statement="p"), "08P01"),
    ],
)
def test_errors_come_in_the_order_of_postgresql(server, before, batch, sqlstate):
    with closing(raw.RawClient(server.host, server.port)) as client:
        client.simple(before)
        assert ("E", sqlstate) in client.batch(batch)


def test_what_random_sessions_have_found(server):
    steps = (
        "COMMIT; DECLARE c CURSOR FOR SELECT",
        f"{TWICE}; EXECUTE p(5); SELECT opened()",
        f"{LEAVE}; DO 'BEGIN PERFORM pg_advisory_lock(1), pg_advisory_xact_lock(1); END'",
        "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()",
    )
    assert list(values_at_each_node(server, *steps)) == [["2", "<unnamed portal 2>", "1"]] * 3


@pytest.mark.parametrize("end", ["COMMIT", "DO 'BEGIN DISCARD TEMP; END'"])
def test_temporary_objects_go_without_a_notice(server, end):
    with closing(raw.RawClient(server.host, server.port)) as client:
        client.simple("BEGIN; CREATE TEMP TABLE a () ON COMMIT DROP; CREATE TEMP VIEW b AS TABLE a")
        assert [tag for tag, _ in client.simple(end)] == ["C", "Z"]
        assert ("E", "42P01") in client.simple("TABLE b")
