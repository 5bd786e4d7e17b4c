"""One server for all drivers, and the last table of docs/reference/clients.md, from their tests."""

import importlib.metadata
import os
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve

MATRIX = Path(__file__).parents[2] / "docs/reference/clients.md"
DISTRIBUTIONS = {
    "asyncpg": "asyncpg",
    "psycopg": "psycopg",
    "psycopg2": "psycopg2-binary",
    "pg8000": "pg8000",
    "sqlalchemy": "SQLAlchemy",
    "sqlalchemy_orm": "SQLAlchemy",
    "django": "Django",
}
TITLES = {
    "asyncpg": "asyncpg",
    "psycopg": "psycopg 3",
    "psycopg2": "psycopg2",
    "pg8000": "pg8000",
    "sqlalchemy": "SQLAlchemy over asyncpg",
    "sqlalchemy_orm": "SQLAlchemy ORM",
    "django": "Django",
}
TABLE_HEAD = "| library | version | tested |\n| --- | --- | --- |\n"

_results: dict[tuple[str, str], str] = {}


@pytest.fixture(scope="session")
def client_node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("clients"), "--set", "autovacuum=off") as node:
        yield node


@pytest.fixture
def node(client_node: SqlServer) -> SqlServer:
    """A node with one empty table ``item`` and nothing else in schema public."""
    with client_node.connect() as connection:
        connection.execute("DROP SCHEMA IF EXISTS public CASCADE")
        connection.execute("CREATE SCHEMA public")
        connection.execute("CREATE TABLE item (id int PRIMARY KEY, name text NOT NULL)")
    return client_node


@pytest.fixture
def observer(node: SqlServer) -> Iterator[psycopg.Connection]:
    with node.connect() as connection:
        yield connection


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Iterator[None]:
    """A test ``test_<feature>`` in ``test_<driver>.py`` names a feature in its driver's row."""
    report = yield
    driver = Path(str(item.path)).stem.removeprefix("test_")
    feature = item.name.split("[")[0].removeprefix("test_").replace("_", " ")
    if driver in TITLES and (report.when == "call" or report.failed):
        mark = {"passed": "yes", "failed": "no", "skipped": ""}[report.outcome]
        if _results.get((feature, driver)) != "no":
            _results[feature, driver] = mark
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    if os.environ.get("CLIENT_MATRIX") != "write" or len({d for _, d in _results}) < len(TITLES):
        return
    text = MATRIX.read_text(encoding="utf-8").partition(TABLE_HEAD)[0] + TABLE_HEAD
    for driver, title in TITLES.items():
        version = importlib.metadata.version(DISTRIBUTIONS[driver])
        passed = [name for (name, of), mark in _results.items() if (of, mark) == (driver, "yes")]
        text += f"| {title} | {version} | {', '.join(passed)} |\n"
    MATRIX.write_text(text, encoding="utf-8")
