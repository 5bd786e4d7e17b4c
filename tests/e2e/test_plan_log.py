"""Plans of slow statements in the log, as auto_explain words them."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import psycopg
import pytest

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.one_node
_EVENT = re.compile(r"^\S+ \S+ \w+ nodedb\.statements: duration: [0-9.]+ ms  plan:\\n(.*)$", re.M)
_COSTS = re.compile(r"  \(cost=\S+ rows=\d+ width=\d+\)")
ON = {"log_min_duration": "0"}


def plans(node: NodeProcess, settings: dict[str, str], *statements: str) -> list[str]:
    """Run statements in a session with some settings; return the plans that are logged of them."""
    before = len(_EVENT.findall(node.log()))
    with node.connect() as connection:
        cursor = psycopg.ClientCursor(connection)
        for name, value in settings.items():
            cursor.execute(f"SET auto_explain.{name} = {value}")
        for statement in statements:
            try:
                cursor.execute(statement)
            except psycopg.errors.DivisionByZero:
                continue
    found = _EVENT.findall(node.log())[before:]
    return [_COSTS.sub("", plan).replace(r"\n", "\n") for plan in found]


@pytest.fixture
def table(connection: psycopg.Connection) -> None:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, password text)")
    connection.execute("INSERT INTO t SELECT g, 'x' FROM generate_series(1, 10) g")


@pytest.mark.usefixtures("table")
def test_what_is_logged(node: NodeProcess) -> None:
    by_key = "SELECT * FROM t WHERE id = 3"
    texts = (by_key, by_key, by_key, "SELECT 1/0 FROM t", "SHOW work_mem")
    shown = f"Query Text: {by_key}\nIndex Scan using t_pkey on t\n  Index Cond: (id = 3)"
    assert plans(node, ON, *texts) == [shown] * 3
    assert plans(node, {}, *texts) == []
    assert plans(node, {"log_min_duration": "'1h'"}, *texts) == []
    assert plans(node, ON | {"sample_rate": "0"}, *texts) == []
    (plan,) = plans(node, ON | {"log_analyze": "on", "log_timing": "off"}, "SELECT 1 FROM t")
    assert plan == "Query Text: SELECT 1 FROM t\nSeq Scan on t (actual rows=10 loops=1)"


@pytest.mark.usefixtures("table")
def test_the_level_of_a_plan(node: NodeProcess) -> None:
    text = "SELECT 77 AS seen_by_operators"
    plans(node, ON | {"log_level": "warning"}, text)
    (line,) = [each for each in node.log().splitlines() if "plan:" in each and text in each]
    assert " WARNING nodedb.statements: " in line


@pytest.mark.usefixtures("table")
def test_cursors(node: NodeProcess) -> None:
    declare = "DECLARE c CURSOR FOR SELECT id FROM t"
    settings = ON | {"log_analyze": "on", "log_timing": "off"}
    found = plans(node, settings, "BEGIN", declare, "FETCH 2 FROM c", "CLOSE c", "COMMIT")
    (plan,) = found
    assert plan == f"Query Text: {declare}\nSeq Scan on t"


@pytest.mark.usefixtures("table")
def test_parameters(node: NodeProcess) -> None:
    prepare = "PREPARE p (int) AS SELECT id FROM t WHERE id = $1"
    plan = f"Query Text: {prepare}\n%sIndex Scan using t_pkey on t\n  Index Cond: (id = $1)"
    assert plans(node, ON, prepare, "EXECUTE p (12)") == [plan % "Query Parameters: $1 = '12'\n"]
    for length, shown in (("1", "Query Parameters: $1 = '1...'\n"), ("0", "")):
        settings = ON | {"log_parameter_max_length": length}
        assert plans(node, settings, prepare, "EXECUTE p (12)") == [plan % shown]


@pytest.mark.usefixtures("table")
def test_formats_and_passwords(node: NodeProcess) -> None:
    query = "SELECT id FROM t WHERE password = 'topsecret' OR password = 'topsecret2'"
    for form in ("text", "json", "xml", "yaml"):
        settings = ON | {"log_format": form, "log_verbose": "on"}
        (plan,) = plans(node, settings, query)
        assert "topsecret" not in plan
        assert plan.count("redacted") == 4
        if form == "json":
            found = json.loads(plan.replace(r"\\", "\\"))
            assert list(found) == ["Query Text", "Plan"]
            assert found["Plan"]["Node Type"] == "Seq Scan"
    assert "topsecret" not in node.log()


def test_who_may(node: NodeProcess, connection: psycopg.Connection) -> None:
    connection.execute("LOAD 'auto_explain'")
    with pytest.raises(psycopg.errors.UndefinedFile):
        connection.execute("LOAD 'nosuch'")
    connection.execute("DROP ROLE IF EXISTS watched")
    connection.execute("CREATE ROLE watched LOGIN")
    connection.execute("ALTER ROLE watched SET auto_explain.log_min_duration = 0")
    before = len(_EVENT.findall(node.log()))
    with node.connect(user="watched") as other:
        other.execute("SELECT 4321")
        for statement in ("LOAD 'auto_explain'", "SET auto_explain.log_min_duration = -1"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                other.execute(statement)
    assert [p.partition(r"\n")[0] for p in _EVENT.findall(node.log())[before:]] == [
        "Query Text: SELECT 4321"
    ]
    connection.execute("DROP ROLE watched")
