"""How long does a test wait for a server, and for a clean database? ``nodedb.testing``, PostgreSQL.

Each wait ends with the answer to a first query on a new connection. The template has tables with
keys, indexes and rows. A clean database is asked for *at leisure*, when the server has finished
what it does ahead, and *back to back*, where making and dropping it count in full. PostgreSQL runs
without fsync, as for tests, and its copy is made when it is asked for. Then pytest runs tests that
each read and write a clean database; that time has everything, from Python's start on.

Usage: ``python -m bench.testing [--tables 30] [--starts 7] [--databases 100] [--tests 500]``
"""

import argparse
import compileall
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import psycopg

import nodedb
from bench import servers
from nodedb.testing import Databases

LEISURE_SECONDS = 0.15
ROWS = 5
_ROOT = Path(nodedb.__file__).parents[1]
_ONE_START = """
import time, psycopg
began = time.perf_counter()
import nodedb.testing
with nodedb.testing.database() as url, psycopg.connect(url) as connection:
    connection.execute("SELECT 1")
    print(time.perf_counter() - began)
"""
_SUITE = """
import psycopg, pytest

@pytest.fixture(scope="session")
def nodedb_migrate():
    def migrate(url):
        with psycopg.connect(url) as connection:
            connection.execute({schema!r})
    return migrate

@pytest.mark.parametrize("number", range({tests}))
def test_it_is_clean(nodedb_url, number):
    table = f"thing_{{number % {tables}}}"
    with psycopg.connect(nodedb_url) as connection:
        made = connection.execute(f"INSERT INTO {{table}} (name) VALUES ('new') RETURNING id")
        assert made.fetchone() == ({rows} + 1,)
        assert connection.execute(f"SELECT count(*) FROM {{table}}").fetchone() == ({rows} + 1,)
"""

Clean = Callable[[], contextlib.AbstractContextManager[str]]


def schema(tables: int) -> str:
    """Return tables as an ORM makes them: a sequence, three indexes and a foreign key each."""
    return "".join(
        f"""
        CREATE TABLE thing_{n} (
            id bigserial PRIMARY KEY, name varchar(80) NOT NULL UNIQUE,
            parent_id bigint REFERENCES thing_{n // 2}, amount numeric(12, 2) CHECK (amount >= 0),
            is_open boolean NOT NULL DEFAULT true, made_at timestamptz DEFAULT now(), extra jsonb
        );
        CREATE INDEX ON thing_{n} (parent_id);
        INSERT INTO thing_{n} (name, parent_id, amount)
            SELECT 'name ' || g, g, g FROM generate_series(1, {ROWS}) g;
        """
        for n in range(tables)
    )


def migrate(tables: int, url: str) -> None:
    """Fill a template."""
    with psycopg.connect(url) as connection:
        connection.execute(schema(tables))


def node_start() -> float:
    """Return the seconds from ``import nodedb.testing`` to the first answer, in a new process."""
    return float(subprocess.check_output([sys.executable, "-c", _ONE_START]))


@contextlib.contextmanager
def postgresql() -> Iterator[servers.Server]:
    """Run initdb, and a server for tests."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        options = ("--locale=C.UTF-8", "--auth=trust", "--username=bench", "--no-sync")
        servers.run_unprivileged(folder, "initdb", *options, "-D", str(folder / "data"))
        with servers.postgres(folder, {"fsync": "off"}) as server:
            yield server


def postgresql_start() -> float:
    """Return the seconds from initdb to the first answer."""
    began = time.perf_counter()
    with postgresql() as server, server.connect() as connection:
        connection.execute("SELECT 1")
        return time.perf_counter() - began


@contextlib.contextmanager
def postgresql_copies(tables: int) -> Iterator[Clean]:
    """Give what makes clean databases in PostgreSQL."""
    with postgresql() as server, server.connect() as admin:
        url = f"postgresql://bench@127.0.0.1:{server.port}/"
        admin.execute("CREATE DATABASE model")
        migrate(tables, url + "model")

        @contextlib.contextmanager
        def clean() -> Iterator[str]:
            admin.execute("CREATE DATABASE copy TEMPLATE model")
            yield url + "copy"
            admin.execute("DROP DATABASE copy WITH (FORCE)")

        yield clean


def first_query(url: str) -> None:
    """Connect, and read a table."""
    with psycopg.connect(url, autocommit=True) as connection:
        assert connection.execute("SELECT count(*) FROM thing_0").fetchone() == (ROWS,)


def time_databases(name: str, clean: Clean, count: int) -> None:
    """Print the waits for a clean database."""
    waits = []
    for _ in range(max(count // 4, 1)):
        time.sleep(LEISURE_SECONDS)
        began = time.perf_counter()
        with clean() as url:
            first_query(url)
            waits.append(1000 * (time.perf_counter() - began))
    print(f"{name}: clean database at leisure: {spread(waits, 'ms')}")
    began = time.perf_counter()
    for _ in range(count):
        with clean() as url:
            first_query(url)
    mean = 1000 * (time.perf_counter() - began) / count
    print(f"{name}: clean database back to back, with its drop: mean {mean:.1f} ms of {count}")


def suite_seconds(tests: int, tables: int, workers: int) -> float:
    """Return how long pytest takes for tests that each want a clean database."""
    with tempfile.TemporaryDirectory() as folder:
        text = _SUITE.format(schema=schema(tables), tests=tests, tables=tables, rows=ROWS)
        (Path(folder) / "test_clean.py").write_text(text)
        command = [sys.executable, "-m", "pytest", "-q", "-p", "nodedb.pytest_plugin"]
        command += ["-p", "xdist.plugin", "-n", str(workers)] if workers else []
        environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        began = time.perf_counter()
        done = subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, check=False
        )
        assert f"{tests} passed" in done.stdout, done.stdout + done.stderr
        return time.perf_counter() - began


def spread(values: list[float], unit: str) -> str:
    """Return the median and the worst."""
    middle = statistics.median(values)
    return f"median {middle:.3g} {unit}, worst {max(values):.3g} {unit} of {len(values)}"


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tables", type=int, default=30)
    parser.add_argument("--starts", type=int, default=7)
    parser.add_argument("--databases", type=int, default=100)
    parser.add_argument("--tests", type=int, default=500)
    arguments = parser.parse_args()
    for package in ("nodedb", "sql", "cluster"):
        compileall.compile_dir(_ROOT / package, quiet=1)  # As pip does.
    tables = arguments.tables
    print(f"a template of {tables} tables with {ROWS} rows each")
    print("nodedb: first URL:", spread([node_start() for _ in range(arguments.starts)], "s"))
    with Databases(partial(migrate, tables)) as databases:
        time_databases("nodedb", databases.clean, arguments.databases)
    for workers in (0, 2):
        seconds = suite_seconds(arguments.tests, tables, workers)
        print(f"nodedb: pytest -n {workers}, {arguments.tests} tests: {seconds:.1f} s")
    try:
        starts = [postgresql_start() for _ in range(arguments.starts)]
        print("PostgreSQL: initdb and start:", spread(starts, "s"))
        with postgresql_copies(tables) as clean:
            time_databases("PostgreSQL", clean, arguments.databases)
    except servers.Unavailable as error:
        print(f"PostgreSQL: {error}")


if __name__ == "__main__":
    main()
