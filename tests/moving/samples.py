"""Compares imported dumps with their own systems: ``python -m tests.moving.samples FOLDER``.

Each ``NAME.sql`` or ``NAME.sql.gz`` is imported, and also run in SQLite, MariaDB or PostgreSQL.
``NAME-schema`` or ``NAME-tables`` goes with ``NAME-data``. Every table and view must have equal
rows in both. MySQL's zero dates count as NULL, and floats of views are compared to 12 digits.
"""

import argparse
import contextlib
import datetime
import functools
import gzip
import re
import sqlite3
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace
from decimal import Decimal
from pathlib import Path
from typing import Any

from bench import servers
from nodedb.cli.importer import dialects, stream
from tests.moving.mysql_server import MysqlServer, mysql_server

Relations = dict[str, tuple[str, bool]]
"""By its name here, each relation's name in the source and whether it is a view."""
POSTGRESQL_RELATIONS = """
    SELECT oid::regclass::text, relkind IN ('v', 'm') FROM pg_class
    WHERE relkind IN ('r', 'p', 'v', 'm') AND relispopulated AND oid >= 16384
"""


class SourceSystems(contextlib.ExitStack):
    """Runs scripts with the systems' own clients. A server starts when it is first needed."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self._folder = folder

    @functools.cached_property
    def _postgresql(self) -> servers.Server:
        return self.enter_context(servers.postgresql(self._folder / "postgresql"))

    @functools.cached_property
    def _mariadb(self) -> MysqlServer:
        return self.enter_context(mysql_server("mariadb", self._folder))

    def sqlite(self, _name: str, script: bytes) -> tuple[Any, Relations]:
        connection = self.enter_context(contextlib.closing(sqlite3.connect(":memory:")))
        # SQLite's shell reads lines, and drops their carriage returns.
        connection.executescript(script.decode("utf-8-sig").replace("\r\n", "\n"))
        found = connection.execute(
            "SELECT name, type = 'view' FROM sqlite_master "
            "WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite%'"
        )
        return connection.cursor(), {f'"{n.lower()}"': (f'"{n}"', is_view) for n, is_view in found}

    def mysql(self, name: str, script: bytes) -> tuple[Any, Relations]:
        database = self._mariadb.run_script(name, script)
        cursor = self.enter_context(self._mariadb.connect(database)).cursor()
        cursor.execute("SHOW FULL TABLES")
        return cursor, {f'"{n.lower()}"': (f"`{n}`", kind == "VIEW") for n, kind in cursor}

    def postgresql(self, name: str, script: bytes) -> tuple[Any, Relations]:
        printed = subprocess.check_output(
            [servers.find_program("psql"), "-Xq", "-v", "ON_ERROR_STOP=1"],
            input=f"CREATE DATABASE {name};\n\\c {name}\n".encode() + script + b"\n\\echo :DBNAME",
            env=self._postgresql.environment() | {"PGTZ": "UTC"},
        )
        server = replace(self._postgresql, database=printed.splitlines()[-1].decode())
        cursor = self.enter_context(server.connect()).execute(POSTGRESQL_RELATIONS)
        return cursor, {name: (name, is_view) for name, is_view in cursor}


def samples_in(folder: Path) -> dict[str, list[Path]]:
    found = defaultdict(list)
    for path in sorted(folder.iterdir(), key=lambda path: ("-data." in path.name, path)):
        if named := re.fullmatch(r"(.*?)(-schema|-tables|-data)?\.sql(\.gz)?", path.name):
            found[named[1]].append(path)
    return found


def script_of(path: Path) -> bytes:
    script = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    # PostgreSQL 15 lacks this setting of later dumps.
    return script.replace(b"\nSET transaction_timeout = 0;", b"\n")


def comparable(value: Any, here: type, *, is_view: bool) -> object:
    """Return a value in one form for all drivers; ``here`` is the class of its column in nodedb."""
    if isinstance(value, str) and issubclass(here, datetime.date):
        value = None if value.startswith("0000-00-00") else here.fromisoformat(value)
    if isinstance(value, str) and here is bytes:
        return value.encode()
    if isinstance(value, datetime.datetime):
        return value if value.tzinfo else value.replace(tzinfo=datetime.UTC)
    if isinstance(value, float | Decimal):
        return Decimal(f"{float(value):.12g}" if is_view else str(value))
    return repr(value) if isinstance(value, list | dict) else value


def differences(ours: Any, theirs: Any, relations: Relations) -> Iterator[tuple[int, str]]:
    """Yield each relation's number of rows in the source, and how it differs here, if at all."""
    classes = {"bytea": bytes, "date": datetime.date}
    classes |= dict.fromkeys(("timestamp", "timestamptz"), datetime.datetime)
    for name, (source_name, is_view) in relations.items():
        if ours.execute("SELECT to_regclass(%s)", [name]).fetchone() == (None,):
            yield 0, f"{name} is missing"
            continue
        ours.execute(f"SELECT * FROM {name}")
        theirs.execute(f"SELECT * FROM {source_name}")
        here = [classes.get(c.type_display.partition("(")[0], object) for c in ours.description]
        found, expected = (
            Counter(
                tuple(comparable(*pair, is_view=is_view) for pair in zip(row, here, strict=True))
                for row in cursor.fetchall()
            )
            for cursor in (ours, theirs)
        )
        sides = {"here": found - expected, "in the source": expected - found}
        faults = [
            f"{name}: {rows.total()} rows only {side}, such as {next(iter(rows))!s:.300}"
            for side, rows in sides.items()
            if rows
        ]
        yield expected.total(), "\n".join(faults)


def is_equal(name: str, paths: list[Path], node: servers.Server, systems: SourceSystems) -> bool:
    database = "sample_" + re.sub(r"\W", "_", name.lower())
    url = f"postgresql://{node.user}@127.0.0.1:{node.port}/{node.database}?sslmode=disable"
    flags = ["--url", url, "--database", database, "--quiet", "--widen-types", "--no-owner"]
    command = [servers.NODEDB, "import", *paths, *flags]
    if subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode not in (0, 3):
        print(f"{name}: not imported")
        return False
    script = b"\n".join(map(script_of, paths))
    dialect = dialects.detect([(name, stream.preview(script[: stream.CHUNK_BYTES]))])
    theirs, relations = getattr(systems, dialect or "postgresql")(database, script)
    with replace(node, database=database).connect() as ours:
        counts, faults = zip(*differences(ours.cursor(), theirs, relations), strict=True)
    views = sum(is_view for _, is_view in relations.values())
    size = f"{len(relations) - views} tables, {views} views, {sum(counts):,} rows"
    print(f"{name}: {size}: {'DIFFERENT' if any(faults) else 'equal'}", flush=True)
    for fault in filter(None, faults):
        print(fault)
    return not any(faults)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--only", default="", metavar="PATTERN", help="of the samples' names")
    arguments = parser.parse_args()
    samples = [s for s in samples_in(arguments.folder).items() if re.search(arguments.only, s[0])]
    if not samples:
        parser.error("no sample was found")
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        with servers.nodedb(Path(name, "nodedb")) as node, SourceSystems(Path(name)) as systems:
            outcomes = [is_equal(*sample, node, systems) for sample in samples]
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
