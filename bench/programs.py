"""What PL/pgSQL costs, in the servers' own CPU time.

Loops of a million turns are compared with PostgreSQL 15's. INSERTs into a table whose trigger sets
a column are compared with the same into a table without one. Each figure is the least of several
rounds, in which the two sides take turns. A line is marked where its ratio is above the limit.

Usage: ``python -m bench.programs [--rounds 5]``
"""

import argparse
import itertools
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

from bench.queries import Side, cpu_ns
from bench.servers import nodedb, postgresql
from bench.side_by_side import ROOT

LOOP_RATIO_MAX: Final = 8.0
TRIGGER_RATIO_MAX: Final = 1.5
TURNS: Final = 1_000_000
SINGLE_ROWS: Final = 1000
SELECTED_ROWS: Final = 20_000
_BRANCHES: Final = "IF i % 3 = 0 THEN total := total + i * 2; ELSE total := total - 1; END IF;"
LOOPS: Final = {
    "FOR, a sum": "FOR i IN 1..n LOOP total := total + i; END LOOP;",
    "FOR, IF and arithmetic": f"FOR i IN 1..n LOOP {_BRANCHES} END LOOP;",
    "WHILE, a sum": "WHILE i < n LOOP i := i + 1; total := total + i; END LOOP;",
    "WHILE, IF and arithmetic": f"WHILE i < n LOOP i := i + 1; {_BRANCHES} END LOOP;",
}
TABLES: Final = """
CREATE TABLE plain (id bigint PRIMARY KEY, amount int, note text, doubled int);
CREATE TABLE triggered (id bigint PRIMARY KEY, amount int, note text, doubled int);
CREATE FUNCTION set_doubled() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN NEW.doubled := NEW.amount * 2; RETURN NEW; END';
CREATE TRIGGER set_doubled BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION set_doubled();
"""
_KEYS: Final = itertools.count(0, SELECTED_ROWS)


def insert_simple(connection: Any, table: str, first: int) -> int:
    """Insert single rows by the simple protocol; return how many."""
    for key in range(first, first + SINGLE_ROWS):
        connection.execute(f"INSERT INTO {table} VALUES ({key}, 7, 'a note')", prepare=False)
    return SINGLE_ROWS


def insert_prepared(connection: Any, table: str, first: int) -> int:
    """Insert single rows by a prepared statement; return how many."""
    text = f"INSERT INTO {table} VALUES (%s, %s, %s)"
    for key in range(first, first + SINGLE_ROWS):
        connection.execute(text, (key, 7, "a note"), prepare=True)
    return SINGLE_ROWS


def insert_selected(connection: Any, table: str, first: int) -> int:
    """Insert many rows by one statement; return how many."""
    series = f"generate_series({first}, {first + SELECTED_ROWS - 1})"
    connection.execute(f"INSERT INTO {table} SELECT g, 7, 'a note' FROM {series} g")
    return SELECTED_ROWS


INSERTS: Final = {
    "INSERT, simple": insert_simple,
    "INSERT, prepared": insert_prepared,
    "INSERT ... SELECT": insert_selected,
}


def least(rounds: int, *measures: Callable[[], float]) -> list[float]:
    """Return the least figure of each measure."""
    figures = [[measure() for measure in measures] for _ in range(rounds)]
    return [min(column) for column in zip(*figures, strict=True)]


def show(name: str, cost: float, base: float, ratio_max: float) -> bool:
    """Print a line, and tell whether it is marked."""
    is_marked = cost > base * ratio_max
    mark = f"  <- above {ratio_max}" if is_marked else ""
    print(f"{cost:10.1f} {base:10.1f} {cost / base:6.2f}  {name}{mark}", flush=True)
    return is_marked


def compare_loops(sides: list[Side], rounds: int) -> int:
    """Print each loop's milliseconds on both servers; return how many are marked."""
    totals = set()

    def milliseconds(side: Side) -> float:
        before = cpu_ns(side.process_id)
        totals.add(side.connection.execute("SELECT turns(%s)", (TURNS,)).fetchone())
        return (cpu_ns(side.process_id) - before) / 1e6

    print(f"{'nodedb ms':>10} {'PG ms':>10} {'ratio':>6}")
    marked = 0
    for name, loop in LOOPS.items():
        totals.clear()
        for side in sides:
            side.connection.execute(
                "CREATE OR REPLACE FUNCTION turns(n int) RETURNS bigint LANGUAGE plpgsql AS "
                f"'DECLARE i int := 0; total bigint := 0; BEGIN {loop} RETURN total; END'"
            )
        ours, theirs = least(rounds, *(partial(milliseconds, side) for side in sides))
        assert len(totals) == 1, f"{name}: {totals}"
        marked += show(name, ours, theirs, LOOP_RATIO_MAX)
    return marked


def compare_inserts(side: Side, rounds: int) -> int:
    """Print microseconds per row with the trigger and without; return how many are marked."""

    def microseconds(insert: Callable[[Any, str, int], int], table: str) -> float:
        before = cpu_ns(side.process_id)
        count = insert(side.connection, table, next(_KEYS))
        return (cpu_ns(side.process_id) - before) / count / 1e3

    side.connection.execute(TABLES)
    print(f"{'trigger us':>10} {'plain us':>10} {'ratio':>6}")
    marked = 0
    for name, insert in INSERTS.items():
        measures = [partial(microseconds, insert, table) for table in ("triggered", "plain")]
        marked += show(name, *least(rounds, *measures), TRIGGER_RATIO_MAX)
    doubled = side.connection.execute("SELECT DISTINCT doubled FROM triggered").fetchall()
    assert doubled == [(14,)], doubled
    return marked


def main() -> int:
    """Measure both; 1 when a line is marked."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=5, help="of each measurement")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="programs-", dir=arguments.folder) as name:
        folder = Path(name)
        folder.chmod(0o755)
        with (
            nodedb(folder / "nodedb") as node,
            postgresql(folder / "postgresql") as other,
            node.connect() as ours,
            other.connect() as theirs,
        ):
            sides = [Side(ours, node.process_id), Side(theirs, theirs.info.backend_pid)]
            marked = compare_loops(sides, arguments.rounds)
            marked += compare_inserts(sides[0], arguments.rounds)
    print(f"{marked} marked")
    return int(marked > 0)


if __name__ == "__main__":
    sys.exit(main())
