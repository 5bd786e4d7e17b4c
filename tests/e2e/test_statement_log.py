"""What the log says of statements, and that no password gets there or elsewhere."""

from __future__ import annotations

import re
import zipfile
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.node_process import NodeProcess, run_to_end, running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.one_node
_EVENT = re.compile(r"^\S+ \S+ (INFO|ERROR) nodedb\.statements: ", re.MULTILINE)
_TIME = re.compile(r"duration: [0-9.]+ ms")


def events(node: NodeProcess) -> list[str]:
    """Return what the log says of statements, without times."""
    lines = [line for line in node.log().splitlines() if _EVENT.match(line)]
    return [_TIME.sub("duration: T ms", _EVENT.sub("", line)) for line in lines]


def logged(node: NodeProcess, settings: dict[str, str], *statements: str) -> list[str]:
    """Run statements in a session with some settings; return what is logged of them."""
    before = len(events(node))
    with node.connect() as connection:
        for name, value in settings.items():
            connection.execute("SELECT set_config(%s, %s, false)", [name, value])
        cursor = psycopg.ClientCursor(connection)
        for statement in statements:
            try:
                cursor.execute(statement)
            except psycopg.Error:
                continue
    return [event for event in events(node)[before:] if "set_config" not in event]


def test_log_statement(node: NodeProcess) -> None:
    statements = (
        "CREATE TABLE t (id int PRIMARY KEY, v text)",
        "INSERT INTO t VALUES (1, 'a')",
        "SELECT 1; DELETE FROM t",
        "SELECT v FROM t WHERE id = 1",
        "SELECT v FROM t WHERE id = 1",
        "EXPLAIN ANALYZE UPDATE t SET v = 'b'",
        "EXPLAIN UPDATE t SET v = 'b'",
        "PREPARE p AS INSERT INTO t VALUES (2, 'b')",
        "EXECUTE p",
        "TRUNCATE t",
        "BEGIN",
        "SELECT wrong syntax here",
        "ROLLBACK",
        "SELECT * INTO u FROM t",
        "DROP TABLE t, u",
    )
    texts = [f"statement: {statement}" for statement in statements]
    texts[8] += f"  DETAIL: prepare: {statements[7]}"
    of_level = {"none": [], "ddl": [0, 13, 14], "mod": [0, 1, 2, 5, 7, 8, 9, 13, 14]}
    of_level["all"] = [number for number in range(len(statements)) if number != 11]
    for level, expected in of_level.items():
        found = logged(node, {"log_statement": level}, *statements)
        assert found == [texts[number] for number in expected], level


def test_the_extended_protocol_and_its_parameters(node: NodeProcess) -> None:
    before = len(events(node))
    with node.connect() as connection:
        connection.execute("CREATE TABLE t (id int PRIMARY KEY, password text)")
        connection.execute("SET log_statement = 'all'")
        for _ in range(2):
            connection.execute("SELECT %s::int, %s, %s::text", [5, "it's\n", None])
        for _ in range(3):
            connection.execute("SELECT id FROM t WHERE id = %s", [7], prepare=True)
        connection.execute("UPDATE t SET password = %s", ["topsecret"])
        connection.execute("SET log_parameter_max_length = 2")
        connection.execute("SELECT %s", ["abc"])
    found = events(node)[before:]
    first = r"execute <unnamed>: SELECT $1::int, $2, $3::text  DETAIL: parameters: $1 = '5', $2 = 'it''s\n', $3 = NULL"
    assert found[:2] == [first] * 2
    prepared = r"execute _pg3_\d+: SELECT id FROM t WHERE id = \$1  DETAIL: parameters: \$1 = '7'"
    assert all(re.fullmatch(prepared, event) for event in found[2:5]), found
    assert found[5:] == [
        "execute <unnamed>: UPDATE t SET password = $1  DETAIL: parameters: $1 = '<redacted>'",
        "statement: SET log_parameter_max_length = 2",
        "execute <unnamed>: SELECT $1  DETAIL: parameters: $1 = 'ab...'",
    ]


def test_durations(node: NodeProcess) -> None:
    both = "SELECT 1; SELECT 'a'"
    assert logged(node, {"log_duration": "on"}, "SELECT 1")[1:] == ["duration: T ms"]
    found = logged(node, {"log_min_duration_statement": "0"}, "SELECT 1", both)
    assert found[-3:] == [f"duration: T ms  statement: SELECT {n}" for n in ("1", "1", "'a'")]
    assert logged(node, {"log_min_duration_statement": "1h"}, "SELECT 1") == []
    found = logged(node, {"log_statement": "all", "log_min_duration_statement": "0"}, "SELECT 1")
    assert found[-2:] == ["statement: SELECT 1", "duration: T ms"]


def test_errors_when_they_are_asked_for(node: NodeProcess) -> None:
    assert logged(node, {}, "SELECT 1 / 0") == []
    assert logged(node, {"log_min_error_statement": "error"}, "SELECT 1 / 0", "SELECT (") == [
        "22012: division by zero  STATEMENT: SELECT 1 / 0",
        "42601: syntax error at end of input  STATEMENT: SELECT (",
    ]


def test_a_statement_forges_no_event(node: NodeProcess) -> None:
    forged = "SELECT 1 /*\n2026-01-01 00:00:00,000 ERROR nodedb: all is lost\x1b[2J\u202e*/"
    (event,) = logged(node, {"log_statement": "all"}, forged)
    assert event.startswith(r"statement: SELECT 1 /*\n2026-01-01 ")
    assert event.endswith(r"all is lost\x1b[2J\u202e*/")


@pytest.mark.parametrize("form", ["text", "json"])
def test_no_password_is_kept_or_told(store: Path, tmp_path: Path, form: str) -> None:
    statements = (
        "CREATE ROLE joe PASSWORD 'topsecret'",
        "ALTER ROLE joe PASSWORD 'topsecret'; SELECT 1",
        "ALTER ROLE joe PASSWORD 'topsecret' VALID",
        "ALTER ROLE joe PASSWORD topsecret",
        "ALTER ROLE joe PASSWORD 'topsecret",
        "SELECT 'postgresql://joe:topsecret@host/db'::int",
        "ALTER USER joe PASSWORD $$topsecret$$",
    )
    with running(store, "--log-format", form) as node:
        with node.connect() as connection, node.connect() as other:
            for name in ("log_statement", "log_min_duration_statement", "log_min_error_statement"):
                value = {"log_statement": "all", "log_min_error_statement": "error"}.get(name, "0")
                connection.execute(f"SET {name} = '{value}'")
            cursor = psycopg.ClientCursor(connection)
            for statement in statements:
                for run in (cursor.execute, connection.execute):
                    try:
                        run(statement)
                    except psycopg.Error:
                        connection.rollback()
                    told = other.execute("SELECT * FROM pg_stat_activity").fetchall()
                    assert "ALTER" in str(told) or "CREATE" in str(told) or "SELECT" in str(told)
                    assert "topsecret" not in str(told)
            told = other.execute("SELECT query FROM pg_stat_statements").fetchall()
            assert "ALTER ROLE joe PASSWORD '<redacted>'" in str(told)
            assert "topsecret" not in str(told)
            archive = tmp_path / "bundle.zip"
            address = f"postgresql://nodedb@{node.host}:{node.port}/nodedb"
            done = run_to_end(["debug", "zip", str(archive), "--url", address])
            assert done.returncode == 0, done.stderr
            with zipfile.ZipFile(archive) as bundle:
                told = [bundle.read(name).decode() for name in bundle.namelist()]
            assert "ALTER USER joe PASSWORD '<redacted>'" in str(told).replace("\\\\", "").replace(
                "\\'", "'"
            )
            assert "topsecret" not in str(told)
        assert "ALTER ROLE joe PASSWORD '<redacted>'" in node.log()
        assert "topsecret" not in node.log()
