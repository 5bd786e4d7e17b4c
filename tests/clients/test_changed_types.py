"""Drivers' prepared statements answer as on PostgreSQL after their column has got another type."""

from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from itertools import permutations
from uuid import UUID

import psycopg
import pytest

from tests.fuzz.sql_servers import postgres_server, why_no_postgres
from tests.lib.node_process import SqlServer
from tests.lib.preparing_drivers import CONNECTORS, HAS_JDBC, Run, as_text

pytestmark = pytest.mark.skipif(bool(why_no_postgres()), reason="PostgreSQL is not installed")

EVENING = datetime(2020, 1, 2, 22, 30, tzinfo=UTC)
FAMILIES = (
    {
        "int2": 5,
        "int4": 5,
        "int8": 5,
        "float4": 5.5,
        "float8": 5.5,
        "numeric": Decimal("5.5"),
        "positive": 5,
    },
    {"date": date(2020, 1, 2), "timestamp": EVENING.replace(tzinfo=None), "timestamptz": EVENING},
    {"time": time(22, 30), "timetz": EVENING.timetz()},
    {"time": time(22, 30), "interval": timedelta(hours=2)},
    {"varchar(9)": "ok", "char(2)": "ok", "name": "ok", "mood": "ok"},
    {"json": '{"a":  1}', "jsonb": '{"a":  1}'},
    {"inet": "192.0.2.0/24", "cidr": "192.0.2.0/24"},
    {"int4[]": [1, 2], "int8[]": [1, 2], "float8[]": [1.5, 2.0]},
    {"bool": True, "int4": 5},
    {"uuid": UUID(int=7)},
)
"""Types that can be cast to each other and to and from text, each with a value."""
VALUES = {name: value for family in FAMILIES for name, value in family.items()}
SAMPLE = [("int8", "float8"), ("int4", "int8"), ("timestamp", "timestamptz"), ("text", "mood")]
PAIRS = SAMPLE + sorted(
    {pair for family in FAMILIES for pair in permutations([*family, "text"], 2)} - set(SAMPLE)
)
SCHEMA = """
DROP SCHEMA IF EXISTS changed CASCADE; CREATE SCHEMA changed;
CREATE TYPE changed.mood AS ENUM ('sad', 'ok'); CREATE DOMAIN changed.positive AS int CHECK (VALUE > 0)
"""
SETTINGS = ("SET search_path = changed", "SET TimeZone = 'Asia/Tokyo'")
AS_TEXT = '::text COLLATE "C"'
"""PostgreSQL alone refuses a result whose collation has changed, as with the type ``name``."""
Side = tuple[psycopg.Connection, list[Run]]


@pytest.fixture(scope="module")
def postgres() -> Iterator[str]:
    with postgres_server() as dsn:
        yield dsn


@pytest.fixture(scope="module")
def sides(client_node: SqlServer, postgres: str) -> Iterator[dict[str, list[Side]]]:
    """By driver, for PostgreSQL and nodedb: a session for DDL, and a client for each of three nodes."""
    with ExitStack() as stack:
        connectors = {n: make(stack) for n, make in CONNECTORS.items() if HAS_JDBC or n != "jdbc"}
        found: dict[str, list[Side]] = {name: [] for name in connectors}
        for dsns in ([postgres] * 3, [client_node.dsn() for _ in range(3)]):
            owner = stack.enter_context(psycopg.connect(dsns[0], autocommit=True))
            owner.execute(";".join((SCHEMA, *SETTINGS)))
            stack.callback(owner.execute, "DROP SCHEMA changed CASCADE")
            for name, connect in connectors.items():
                clients = [connect(dsn) for dsn in dsns]
                assert {run(each) for run in clients for each in SETTINGS} == {"[]"}
                found[name].append((owner, clients))
        yield found


def play(side: Side, table: str, old: str, new: str, values: list[object]) -> list[object]:
    """Return all answers after the change, and the table's rows."""
    owner, clients = side
    keys = iter(range(1000))

    def use() -> Iterator[str]:
        for run in clients:
            for form, value in enumerate(values):
                key = next(keys)
                for text, *arguments in (
                    (f"INSERT INTO {table} VALUES ($1, $2)", key, value),
                    (f"SELECT count(*) FROM {table} WHERE v = $1", value),
                    (f"UPDATE {table} SET w = $1 WHERE id = $2 RETURNING w{AS_TEXT}", value, key),
                    (f"SELECT coalesce(NULL, $1, v){AS_TEXT} FROM {table} WHERE id = 0", value),
                ):
                    yield run(f"{text} -- {form}", *arguments)

    owner.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, v {old}, w {old})")
    if "json" not in (old, new):
        owner.execute(f"CREATE INDEX ON {table} (v)")
    answers: list[object] = [*use()]
    assert answers[0] == "[]"
    result = f"SELECT v FROM {table} WHERE id = $1"
    answers += [run(result, 0) for run in clients]
    changes = [f"ALTER {column} TYPE {new} USING {column}::{new}" for column in "vw"]
    owner.execute(f"ALTER TABLE {table} {', '.join(changes)}")
    answers += use()
    answers += [run("BEGIN") for run in clients]
    answers += use()
    answers += [run("COMMIT") for run in clients]
    answers += [run(result, 0) for run in clients]
    answers += owner.execute(f"SELECT t::text FROM {table} t ORDER BY id").fetchall()
    owner.execute(f"DROP TABLE {table}")
    return answers


@pytest.mark.parametrize(
    ("old", "new"),
    SAMPLE + [pytest.param(*pair, marks=pytest.mark.slow) for pair in PAIRS[len(SAMPLE) :]],
)
def test_rows_and_errors(sides: dict[str, list[Side]], old: str, new: str) -> None:
    value = as_text(VALUES[new]) if old == "text" else VALUES[old]
    for driver, both in sides.items():
        # The others declare the types of values, but leave those of strings to the server.
        values = [value] if driver == "asyncpg" else [as_text(value), value]
        table = f"t{PAIRS.index((old, new))}"
        expected, actual = (play(side, table, old, new, values) for side in both)
        assert actual == expected, driver
