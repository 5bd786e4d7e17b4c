"""Random definitions give the same answers after pg_dump and a restore, here and in PostgreSQL.

The views are also printed under other search paths, and made again under these.
"""

import argparse
import random
import re
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

import psycopg
from psycopg.conninfo import make_conninfo

from tests.fuzz.dump_expressions import PATH, RIVALS, SETUP, VALUES, Expressions
from tests.fuzz.sql_servers import postgres_server
from tests.isolation.postgresql import BINARIES
from tests.lib.dumps import output_of
from tests.lib.node_process import running

_BATCH: Final = 300
_ROWS: Final = 8
_READER: Final = "dumps_reader"
_COLUMNS: Final = {f"{kind}_{number}": kind for kind in VALUES for number in (1, 2)}
_PATHS: Final = (PATH, "public", "rival, pg_catalog", f"rival, {PATH}, pg_catalog")
_ACCEPTED: Final = f"""CREATE FUNCTION accepted(statement text) RETURNS SETOF int AS $$ BEGIN
    FOR id IN 0..{_ROWS - 1} LOOP
        BEGIN EXECUTE statement USING id; RETURN NEXT id; EXCEPTION WHEN check_violation THEN END;
    END LOOP; END $$ LANGUAGE plpgsql"""
_SKIP: Final = "CREATE FUNCTION skip() RETURNS trigger AS 'BEGIN RETURN NULL; END' LANGUAGE plpgsql"


class Place(NamedTuple):
    """A definition around the condition ``{e}``, and the statements that show what it means."""

    definition: str
    question: str = "SELECT id, v FROM {t}"
    row: str | None = ""
    has_queries: bool = False
    constants: float = 0.15
    """The share of values that are no columns."""


_TABLE: Final = "CREATE TABLE {t} ({columns}); "
_FILL: Final = "INSERT INTO {t} SELECT {names} FROM samples"
_TWICE: Final = _FILL + ", generate_series(1, 2) ON CONFLICT DO NOTHING RETURNING id"
_VIEW: Final = "CREATE VIEW {t} AS SELECT "
_PLACES: Final = (
    Place(_VIEW + "id, {e} AS v FROM samples", has_queries=True),
    Place(_VIEW + "*, {e} AS v FROM (SELECT {names} FROM samples) x", has_queries=True),
    Place(_VIEW + "id, rank() OVER (ORDER BY {e}) AS v FROM samples", has_queries=True),
    Place(_VIEW + "sum(id) AS id, {e} AS v FROM samples GROUP BY {e}"),
    Place(_VIEW + "id, 1 AS v FROM samples GROUP BY id HAVING bool_or({e})"),
    *[
        Place(
            "CREATE TABLE {t} ({columns}, CHECK ({e}))", f"SELECT accepted('{_FILL} WHERE id = $1')"
        )
    ]
    * 2,
    Place(_TABLE + "CREATE UNIQUE INDEX ON {t} (id) WHERE {e}", _TWICE),
    Place(_TABLE + "CREATE UNIQUE INDEX ON {t} (id, NULLIF({e}, false))", _TWICE),
    *[
        Place(
            "CREATE TABLE {t} (v bool DEFAULT {e})",
            "INSERT INTO {t} DEFAULT VALUES RETURNING v",
            None,
        )
    ]
    * 2,
    *[
        Place(
            _TABLE
            + "ALTER TABLE {t} ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON {t} USING ({e})",
            f"{_FILL}; SET LOCAL ROLE {_READER}; SELECT id FROM {{t}}",
            has_queries=True,
        )
    ]
    * 2,
    Place(
        "CREATE TABLE {t} ({columns}, v bool GENERATED ALWAYS AS ({e}) STORED)",
        _FILL + " RETURNING id, v",
        constants=0,  # Here PostgreSQL finds no collation for comparing two constants.
    ),
    Place(
        _TABLE
        + "CREATE TRIGGER g BEFORE INSERT ON {t} FOR EACH ROW WHEN ({e}) EXECUTE FUNCTION skip()",
        _FILL + " RETURNING id",
        "new.",
    ),
    Place(
        _TABLE + "CREATE RULE r AS ON INSERT TO {t} WHERE {e} DO INSTEAD NOTHING",
        _FILL + "; SELECT id FROM {t}",
        "new.",
    ),
    Place(
        "CREATE FUNCTION {t}({columns}) RETURNS bool RETURN {e}",
        "SELECT id, {t}({names}) FROM samples",
        has_queries=True,
    ),
    Place("CREATE FUNCTION {t}(v bool = {e}) RETURNS bool RETURN v", "SELECT {t}()", None),
    Place(
        "CREATE DOMAIN {t}_d AS bool DEFAULT {e} CHECK (VALUE = {e}); CREATE TABLE {t} (v {t}_d)",
        "INSERT INTO {t} DEFAULT VALUES RETURNING v",
        None,
    ),
)


class Case(NamedTuple):
    name: str
    definition: str
    question: str


@dataclass
class Report:
    compared: int = 0
    faults: list[str] = field(default_factory=list)


def _case(chance: random.Random, number: int) -> Case:
    place, name = _PLACES[number % len(_PLACES)], f"d{number}"
    condition = Expressions(
        chance, place.row, has_queries=place.has_queries, constants=place.constants
    ).condition()
    words = set(re.findall(r"\w+", condition))
    used = {"id": "int4"} | {each: kind for each, kind in _COLUMNS.items() if each in words}
    columns = ", ".join(map(" ".join, used.items()))
    parts = {"t": name, "e": condition, "columns": columns, "names": ", ".join(used)}
    return Case(name, place.definition.format_map(parts), place.question.format_map(parts))


def _samples(chance: random.Random) -> str:
    def value(kind: str) -> str:
        return "NULL" if chance.random() < 0.1 else f"'{chance.choice(VALUES[kind])}'"

    rows = ", ".join(f"({n}, {', '.join(map(value, _COLUMNS.values()))})" for n in range(_ROWS))
    columns = ", ".join(map(" ".join, _COLUMNS.items()))
    return f"CREATE TABLE samples (id int, {columns}); INSERT INTO samples VALUES {rows}"


def _answer(connection: psycopg.Connection, statements: str) -> list[str] | str:
    """Return the sorted rows of the last statement, or an error's text. Nothing is committed."""
    try:
        cursor = connection.execute(f"BEGIN; {statements}")
        while cursor.nextset():
            pass
        return sorted(map(str, cursor))
    except psycopg.Error as error:
        return f"{error.sqlstate} {error.diag.message_primary}"
    finally:
        connection.execute("ROLLBACK")


def _connect(dsn: str) -> psycopg.Connection:
    return psycopg.connect(dsn, autocommit=True, prepare_threshold=None)


def _new_database(dsn: str, name: str) -> str:
    with _connect(dsn) as admin:
        admin.execute(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")
        admin.execute(f"CREATE DATABASE {name} TEMPLATE template0 LOCALE 'C'")
        if not admin.execute(f"SELECT 1 FROM pg_roles WHERE rolname = '{_READER}'").fetchall():
            admin.execute(f"CREATE ROLE {_READER} IN ROLE pg_read_all_data")
    return make_conninfo(dsn, dbname=name)


def _printed_again(source: psycopg.Connection, chance: random.Random, view: Case) -> Case:
    path, is_pretty = f"SET LOCAL search_path = {chance.choice(_PATHS)}", chance.random() < 0.5
    with source.transaction():
        source.execute(path)
        [(text,)] = source.execute(f"SELECT pg_get_viewdef('public.{view.name}', {is_pretty})")
    again = f"{path}; CREATE TEMP VIEW again AS {text} SELECT id, v FROM again"
    return view._replace(question=again)


def _run_batch(
    node: str, postgres: str, chance: random.Random, numbers: range, report: Report
) -> None:
    dsn, cases = _new_database(node, "dumps_source"), []
    with _connect(dsn) as source:
        for statement in (*SETUP, _samples(chance), _ACCEPTED, _SKIP):
            source.execute(statement)
        for case in [_case(chance, number) for number in numbers]:
            try:
                source.execute(case.definition)
            except psycopg.Error as error:
                report.faults.append(f"{case.definition}\n  is refused: {error}")
                continue
            cases.append(case)
        expected = {case.name: _answer(source, case.question) for case in cases}
        for statement in RIVALS:
            source.execute(statement)
        cases += [_printed_again(source, chance, c) for c in cases if " VIEW " in c.definition]
    dump = output_of(BINARIES / "pg_dump", dsn, "--no-owner")
    for name, server in (("nodedb", node), ("PostgreSQL", postgres)):
        restored = _new_database(server, "dumps_restored")
        output = output_of(BINARIES / "psql", restored, "-Xqb", script=dump)
        report.faults += [f"{name}: {line}" for line in re.findall(r"(?s)ERROR:.*?;\n", output)]
        with _connect(restored) as target:
            for case in cases:
                before, after = expected[case.name], _answer(target, case.question)
                if after != before or isinstance(after, str):
                    lines = case.definition, case.question, f"before: {before}", f"{name}: {after}"
                    report.faults.append("\n  ".join(lines))
    report.compared += len(expected)


def run_dumps(folder: Path, seed: int, count: int) -> Report:
    """Dump and restore so many definitions, a few hundred to a database."""
    report, chance = Report(), random.Random(seed)
    with postgres_server() as postgres, running(folder / "store") as node:
        for start in range(0, count, _BATCH):
            _run_batch(node.dsn(), postgres, chance, range(start, count)[:_BATCH], report)
    return report


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests.fuzz.dumps", description=__doc__)
    parser.add_argument("--count", type=int, default=3000, help="expressions")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parsed = parser.parse_args()
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"-- seed {seed}", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        report = run_dumps(Path(folder), seed, parsed.count)
    print(*report.faults, f"{report.compared} definitions, {len(report.faults)} faults", sep="\n")
    return 1 if report.faults else 0


if __name__ == "__main__":
    sys.exit(main())
