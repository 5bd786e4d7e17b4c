"""Catalog queries beside PostgreSQL 15: what tools ask a database with many tables.

Figures are the servers' own CPU time: of the node, and of PostgreSQL's backends. Each is taken
twice, after a change of the catalog and again without one. Tables are created among few and among
many: that must cost the same.

Usage: ``python -m bench.catalog [--name TEXT] [--tables 1000] [--many 5000]``

With ``--schema FILE [--one-transaction] [--cluster] [--rounds 3]`` it instead has psql load a file
into fresh servers, and dumps that. These figures include the servers' background work.
"""

import argparse
import contextlib
import io
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

import django
import sqlalchemy
from django.conf import settings
from django.core.management import call_command
from django.db import connections

from bench.clusters import nodedb_cluster
from bench.queries import cpu_ns
from bench.servers import Server, cpu_by_process, find_program, nodedb, postgresql
from bench.side_by_side import ROOT

FEW: Final = 100
DDL_ROUNDS: Final = 15
CREATED: Final = 40
"""Tables made for one figure."""
REFLECTION_RATIO_MAX: Final = 10.0
LOAD_RATIO_MAX: Final = 3.0
GROWTH_MAX: Final = 1.2
_EXIT_SECONDS: Final = 10

TABLE: Final = """CREATE TABLE {name} (
    id serial PRIMARY KEY,
    parent integer REFERENCES {parent} (id) ON DELETE CASCADE,
    name varchar(80) NOT NULL UNIQUE,
    price numeric(10,2) DEFAULT 0 CHECK (price >= 0),
    made timestamptz DEFAULT now()
)"""
INDEX: Final = "CREATE INDEX {name}_made ON {name} (made, price)"

QUERIES: Final = (
    "SELECT oid::regclass::text FROM pg_class",
    "SELECT (quote_ident(nspname) || '.' || quote_ident(relname))::regclass::oid FROM pg_class c"
    " JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r'",
    "SELECT 't7'::regclass",
    "SELECT * FROM pg_indexes",
    "SELECT * FROM pg_indexes WHERE schemaname = 'public' AND tablename = 't7'",
    "SELECT * FROM pg_tables WHERE schemaname = 'public'",
    "SELECT * FROM information_schema.tables WHERE table_schema = 'public'",
    "SELECT * FROM information_schema.columns",
    "SELECT * FROM information_schema.columns WHERE table_schema = 'public' AND table_name = 't7'",
    "SELECT * FROM information_schema.table_constraints",
    "SELECT * FROM information_schema.table_constraints WHERE table_name = 't7'",
    "SELECT * FROM information_schema.key_column_usage",
    "SELECT * FROM information_schema.key_column_usage WHERE table_name = 't7'",
    "SELECT tc.table_name, kcu.column_name, ccu.table_name, ccu.column_name"
    " FROM information_schema.table_constraints tc"
    " JOIN information_schema.key_column_usage kcu USING (constraint_schema, constraint_name)"
    " JOIN information_schema.constraint_column_usage ccu"
    " USING (constraint_schema, constraint_name) WHERE tc.constraint_type = 'FOREIGN KEY'",
    "SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute"
    " WHERE attrelid = 't7'::regclass AND attnum > 0",
    "SELECT pg_get_indexdef(indexrelid) FROM pg_index",
    "SELECT pg_get_constraintdef(oid) FROM pg_constraint",
    "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attnum > 0",
    "SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef",
    "SELECT obj_description(oid, 'pg_class') FROM pg_class",
    "SELECT col_description(attrelid, attnum) FROM pg_attribute WHERE attnum > 0",
    "SELECT has_table_privilege(oid, 'SELECT') FROM pg_class WHERE relkind = 'r'",
    "SELECT pg_table_is_visible(oid) FROM pg_class",
    "SELECT pg_get_serial_sequence(relname, 'id') FROM pg_class"
    " WHERE relkind = 'r' AND relname LIKE 't%' AND relnamespace = 'public'::regnamespace",
)
PSQL: Final = (r"\d", r"\d t7", r"\di", r"\dt+", r"\dt t7", r"\ds", r"\dn", r"\dT", r"\dp")


Ask = Callable[[], object]
Open = Callable[[Server], contextlib.AbstractContextManager[Ask]]
"""Connects a client to a server, and gives what has it ask once."""


class Subject(NamedTuple):
    """What is measured."""

    name: str
    open: Open
    ratio_max: float = math.inf


class Figure(NamedTuple):
    """CPU milliseconds after a change of the catalog, and again."""

    first_ms: float
    again_ms: float


def spent_ms(server: Server) -> float:
    """Return the CPU time that a server has spent on its clients so far."""
    if server.name != "postgresql":
        return cpu_ns(server.process_id) / 1e6
    alive = 0.0
    for process_id in _backends(server):
        with contextlib.suppress(OSError):  # It has just ended, and is counted below.
            alive += cpu_ns(process_id) / 1e6
    return alive + _ended_seconds(server) * 1e3


def _ended_seconds(server: Server) -> float:
    """Return the CPU time of a server's children that have ended."""
    fields = Path(f"/proc/{server.process_id}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def _backends(server: Server) -> list[int]:
    """Return the processes that serve clients, by the address in their titles."""
    if server.name != "postgresql":
        return []
    parent = server.process_id
    children = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    found = []
    for child in children:
        with contextlib.suppress(FileNotFoundError):
            title = Path(f"/proc/{child}/cmdline").read_bytes()
            if not title or b"127.0.0.1(" in title:  # Without title: ended, not yet counted.
                found.append(int(child))
    return found


def _wait_for_ends(server: Server, count: int) -> None:
    """Wait until a server has no more than some backends: what they used is counted then."""
    deadline = time.monotonic() + _EXIT_SECONDS
    while len(_backends(server)) > count:
        assert time.monotonic() < deadline, "a backend outlives its client"
        time.sleep(0.01)


@contextlib.contextmanager
def dump(server: Server) -> Iterator[Ask]:
    """Run pg_dump."""
    command = [find_program("pg_dump"), "-s"]

    def ask() -> None:
        before = len(_backends(server))
        subprocess.run(command, env=server.environment(), stdout=subprocess.DEVNULL, check=True)
        _wait_for_ends(server, before)

    yield ask


def psql(command: str) -> Open:
    """Return what has one psql run a command."""

    @contextlib.contextmanager
    def open_(server: Server) -> Iterator[Ask]:
        with subprocess.Popen(
            [find_program("psql"), "-X"],
            env=server.environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as process:
            assert process.stdin is not None
            assert process.stdout is not None
            requests, answers = process.stdin, process.stdout

            def ask() -> None:
                requests.write(f"{command}\n\\echo answered\n")
                requests.flush()
                while (line := answers.readline()) != "answered\n":
                    assert line, "psql has ended"

            yield ask
            requests.close()

    return open_


def query(text: str) -> Open:
    """Return what runs a query."""

    @contextlib.contextmanager
    def open_(server: Server) -> Iterator[Ask]:
        with server.connect() as connection:
            yield lambda: connection.execute(text).fetchall()  # type: ignore[call-overload]

    return open_


@contextlib.contextmanager
def reflect(server: Server) -> Iterator[Ask]:
    """Have SQLAlchemy read all tables."""
    engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=server.connect)
    yield lambda: sqlalchemy.MetaData().reflect(engine)
    engine.dispose()


@contextlib.contextmanager
def inspect(server: Server) -> Iterator[Ask]:
    """Have Django write models of all tables."""

    def ask() -> None:
        output = io.StringIO()
        call_command("inspectdb", database=server.name, stdout=output)
        assert "Unable to inspect" not in output.getvalue(), output.getvalue()[:2000]

    yield ask
    connections[server.name].close()


def subjects() -> Iterator[Subject]:
    """Yield everything that is asked of ``--tables`` tables."""
    yield Subject("SQLAlchemy MetaData.reflect()", reflect, REFLECTION_RATIO_MAX)
    yield Subject("Django inspectdb", inspect, REFLECTION_RATIO_MAX)
    yield Subject("pg_dump -s", dump)
    for command in PSQL:
        yield Subject(f"psql {command}", psql(command))
    for text in QUERIES:
        yield Subject(text, query(text))


def fill(server: Server, start: int, end: int) -> None:
    """Make the tables ``t<start>`` and on, each with a reference to another."""
    with server.connect() as connection:
        for number in range(start, end):
            names = {"name": f"t{number}", "parent": f"t{number // 2}"}
            connection.execute(TABLE.format(**names))  # type: ignore[call-overload]
            connection.execute(INDEX.format(**names))  # type: ignore[call-overload]


def measure(server: Server, subject: Subject) -> Figure:
    """Ask once after a change of the catalog, and once more."""
    with subject.open(server) as ask:
        if subject.name.startswith("SELECT") or subject.name.startswith("psql"):
            ask()  # Connected, and with what a client asks only once.
        with server.connect() as connection:
            connection.execute("CREATE TABLE changed ()")
            connection.execute("DROP TABLE changed")
        _wait_for_ends(server, 1)
        spent = [spent_ms(server)]
        for _ in range(2):
            ask()
            spent.append(spent_ms(server))
    _wait_for_ends(server, 0)
    return Figure(spent[1] - spent[0], spent[2] - spent[1])


def measure_ddl(server: Server) -> dict[str, float]:
    """Return the CPU milliseconds of DDL statements among the tables that there are."""
    steps = {
        "CREATE TABLE": TABLE,
        "CREATE INDEX": INDEX,
        "ALTER TABLE ADD COLUMN": "ALTER TABLE {name} ADD COLUMN note text",
        "DROP TABLE": "DROP TABLE {name}",
    }
    result = {}
    with server.connect() as connection:
        for title, text in steps.items():
            before = spent_ms(server)
            for number in range(CREATED):
                statement = text.format(name=f"new{number}", parent="t1")
                connection.execute(statement)  # type: ignore[call-overload]
            result[title] = (spent_ms(server) - before) / CREATED
        before = spent_ms(server)
        with connection.transaction(force_rollback=True):
            for number in range(CREATED):
                statement = TABLE.format(name=f"new{number}", parent="t1")
                connection.execute(statement)  # type: ignore[call-overload]
        result["CREATE TABLE in one transaction"] = (spent_ms(server) - before) / CREATED
    return result


def compare(servers: list[Server], wanted: str) -> int:
    """Print what tools ask; returns how many lines are marked."""
    marked = 0
    print(f"{'nodedb ms':>18} {'PostgreSQL ms':>18} {'ratio':>14}   (after a change, again)")
    for subject in subjects():
        if not re.search(wanted, subject.name):
            continue
        ours, theirs = (measure(server, subject) for server in servers)
        ratios = [mine / max(other, 0.1) for mine, other in zip(ours, theirs, strict=True)]
        is_slow = max(ratios) > subject.ratio_max
        marked += is_slow
        print(
            f"{ours.first_ms:9.1f} {ours.again_ms:8.1f} {theirs.first_ms:9.1f}"
            f" {theirs.again_ms:8.1f} {ratios[0]:7.1f} {ratios[1]:6.1f}"
            f"  {subject.name[:90]}{'  <- slow' if is_slow else ''}",
            flush=True,
        )
    return marked


def compare_ddl(few: list[dict[str, float]], many: list[dict[str, float]], count: int) -> int:
    """Print what DDL costs among few and many tables; returns how many lines are marked."""
    marked = 0
    print(f"\n{'nodedb ms':>18} {'PostgreSQL ms':>18} {'growth':>14}   (among {FEW}, {count})")
    for title in few[0]:
        (ours, theirs), (ours_many, theirs_many) = ([s[title] for s in x] for x in (few, many))
        growth = ours_many / ours
        marked += growth > GROWTH_MAX
        print(
            f"{ours:9.2f} {ours_many:8.2f} {theirs:9.2f} {theirs_many:8.2f}"
            f" {growth:7.2f} {theirs_many / theirs:6.2f}"
            f"  {title}{'  <- grows' if growth > GROWTH_MAX else ''}",
            flush=True,
        )
    return marked


def configure_django(servers: list[Server]) -> None:
    """Tell Django where the servers are."""
    databases: dict[str, dict[str, Any]] = {"default": {}}
    for server in servers:
        databases[server.name] = {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": "127.0.0.1",
            "PORT": server.port,
            "NAME": server.database,
            "USER": server.user,
        }
    settings.configure(DATABASES=databases)
    django.setup()


def start(stack: contextlib.ExitStack, folder: Path) -> list[Server]:
    """Run a node and a PostgreSQL for as long as the stack lasts."""
    folder.mkdir()
    servers = [
        stack.enter_context(nodedb(folder / "nodedb")),
        stack.enter_context(postgresql(folder / "postgresql")),
    ]
    with servers[1].connect() as connection:
        for setting in ("autovacuum = off", "max_parallel_workers_per_gather = 0"):
            connection.execute(f"ALTER SYSTEM SET {setting}")  # type: ignore[call-overload]
        connection.execute("SELECT pg_reload_conf()")
    return servers


def measure_ddl_in_turn(servers: list[Server]) -> list[dict[str, float]]:
    """Return each server's medians: the machine's speed changes from minute to minute."""
    rounds = [[measure_ddl(server) for server in servers] for _ in range(DDL_ROUNDS)]
    return [
        {title: median(each[title] for each in found) for title in found[0]}
        for found in zip(*rounds, strict=True)
    ]


def load_and_dump(servers: list[Server], options: argparse.Namespace) -> tuple[float, float, int]:
    """Return the CPU seconds of a schema's load and of its dump, and how many statements failed."""
    load = ["psql", "-Xq", "-f", str(options.schema), *["-1"] * options.one_transaction]
    spent, error_count = [_all_seconds(servers)], 0
    for program, *flags in (load, ["pg_dump", "-s"]):
        command, environment = [find_program(program), *flags], servers[0].environment()
        done = subprocess.run(command, env=environment, capture_output=True, check=True)
        error_count += done.stderr.count(b" ERROR: ")
        _wait_for_ends(servers[0], 0)
        spent.append(_all_seconds(servers))
    return spent[1] - spent[0], spent[2] - spent[1], error_count


def _all_seconds(servers: list[Server]) -> float:
    return sum(cpu_by_process(servers).values()) + sum(map(_ended_seconds, servers))


def compare_schema(folder: Path, options: argparse.Namespace) -> int:
    """Print what a schema file costs; returns 1 if it fails, or loads slowly on one node."""
    ours, theirs = [], []
    for number in range(options.rounds):
        with contextlib.ExitStack() as stack:
            place = folder / f"nodedb-{number}"
            if options.cluster:
                servers = stack.enter_context(nodedb_cluster(place, hashes=False)).members
            else:
                servers = [stack.enter_context(nodedb(place))]
            ours.append(load_and_dump(servers, options))
        # By default PostgreSQL cannot lock a large schema in one transaction.
        settings = {"max_locks_per_transaction": "1024"} if options.one_transaction else {}
        with postgresql(folder / f"postgresql-{number}", settings=settings) as server:
            theirs.append(load_and_dump([server], options))
    (load, dumped, errors), (their_load, their_dump, their_errors) = (
        map(median, zip(*rounds, strict=True)) for rounds in (ours, theirs)
    )
    print(f"{'nodedb':>8} {'PostgreSQL':>10} {'ratio':>6}")
    print(f"{load:8.2f} {their_load:10.2f} {load / their_load:6.2f}  CPU seconds of the load")
    print(f"{dumped:8.2f} {their_dump:10.2f} {dumped / their_dump:6.2f}  CPU seconds of the dump")
    print(f"{errors:8.0f} {their_errors:10.0f} {'':6}  statements that failed")
    is_slow = load > LOAD_RATIO_MAX * their_load and not options.cluster
    return int(is_slow or errors > their_errors)


def main() -> int:
    """Run everything on both; 1 when a line is marked."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--name", default="", help="only what this expression finds")
    parser.add_argument("--tables", type=int, default=1000, help="how many tools ask about")
    parser.add_argument("--many", type=int, default=5000, help="where DDL is measured; 0: nowhere")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    parser.add_argument("--schema", type=Path, help="a file of DDL to load and dump instead")
    parser.add_argument("--one-transaction", action="store_true", help="load it as psql -1 does")
    parser.add_argument("--cluster", action="store_true", help="load it into three nodes")
    parser.add_argument("--rounds", type=int, default=3, help="how often it is loaded")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="catalog-", dir=arguments.folder))
    folder.chmod(0o755)
    try:
        if arguments.schema:
            return compare_schema(folder, arguments)
        with contextlib.ExitStack() as stack:
            servers = start(stack, folder / "many")
            configure_django(servers)
            for server in servers:
                fill(server, 0, arguments.tables)
            marked = compare(servers, arguments.name)
            if arguments.many:
                for server in servers:
                    fill(server, arguments.tables, arguments.many)
                small = start(stack, folder / "few")
                for server in small:
                    fill(server, 0, FEW)
                found = measure_ddl_in_turn(small + servers)
                marked += compare_ddl(found[:2], found[2:], arguments.many)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print(f"{marked} marked")
    return int(marked > 0)


if __name__ == "__main__":
    sys.exit(main())
