"""Searches among points beside PostGIS: a box, a radius and the ten nearest, and the rows they read.

The points lie in an area of the size and at the coordinates of a city. Each search is made at 25
places. The rows that it reads are those of ``pg_stat_xact_user_tables``, on both servers.

Usage: ``python -m bench.postgis [--rows 200000]``
"""

import argparse
import contextlib
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Final

from bench.queries import Side
from bench.search import Run, run_once
from bench.servers import nodedb, postgresql

RATIO_MAX: Final = 10
TABLE: Final = """CREATE TABLE places AS
    SELECT id, ST_Point(
        -0.3 + 0.4 * ((id * id * 7919 + id) % 1000003) / 1000003::float8,
        51.4 + 0.2 * ((id * id % 1000033 * 31 + id) % 1000033) / 1000033::float8, 4326)::{type} AS p
    FROM generate_series(1::int8, {rows}) id"""
_PLACES: Final = [(-0.27 + 0.0141 * at, 51.42 + 0.0067 * (at * 7 % 25)) for at in range(25)]
_HERE: Final = "ST_Point({x}, {y}, 4326)::{type}"
_BOX: Final = "ST_MakeEnvelope({x}, {y}, {x} + 0.004, {y} + 0.004, 4326)::{type}"
QUERIES: Final = {
    "box": f"SELECT id FROM places WHERE p && {_BOX}",
    "radius": f"SELECT id FROM places WHERE ST_DWithin(p, {_HERE}, {{radius}})",
    "ten nearest": f"SELECT id FROM places ORDER BY p <-> {_HERE} LIMIT 10",
}
RADII: Final = {"geometry": 0.002, "geography": 200}
_READ: Final = """SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables
    WHERE relname = 'places'"""


def counted(side: Side, query: str) -> tuple[Run, int]:
    """Run a query, and return it with the number of the table's rows that it has read."""
    with side.connection.transaction():
        before = run_once(side, _READ).rows[0][0]
        run = run_once(side, query)
        return run, run_once(side, _READ).rows[0][0] - before


def compare(sides: list[Side], type_name: str, rows: int) -> int:
    """Index points of a type on both and search them; return how many searches fall short."""
    builds = []
    for side in sides:
        run_once(side, TABLE.format(type=type_name, rows=rows))
        builds.append(run_once(side, "CREATE INDEX ON places USING gist (p)").cpu_ms)
        run_once(side, "ANALYZE places")
    print(f"{type_name}: the index takes {builds[0]:.0f} ms of CPU, and {builds[1]:.0f} in PostGIS")
    print(f"  {'':12} rows read  PostGIS   ratio   worst   CPU ms  PostGIS")
    failed = 0
    for name, template in QUERIES.items():
        queries = [
            template.format(x=x, y=y, type=type_name, radius=RADII[type_name]) for x, y in _PLACES
        ]
        ours, theirs = ([counted(side, query) for query in queries] for side in sides)
        pairs = [*zip(ours, theirs, strict=True)]
        worst = max(own / max(other, 1) for (_, own), (_, other) in pairs)
        differs = any(sorted(own.rows) != sorted(other.rows) for (own, _), (other, _) in pairs)
        read = [statistics.mean(count for _, count in each) for each in (ours, theirs)]
        cpu = [statistics.median(run.cpu_ms for run, _ in each) for each in (ours, theirs)]
        print(
            f"  {name:12} {read[0]:9.1f} {read[1]:8.1f} {read[0] / read[1]:7.2f} {worst:7.2f}"
            f" {cpu[0]:8.2f} {cpu[1]:8.2f}{'  <- other rows' * differs}",
            flush=True,
        )
        failed += differs or worst > RATIO_MAX
    for side in sides:
        run_once(side, "DROP TABLE places")
    return failed


def main() -> int:
    """Run all searches on both; 1 when one answers otherwise or reads too many rows."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=200_000, help="how many points")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="postgis-")))
        folder.chmod(0o755)
        ours = stack.enter_context(nodedb(folder / "nodedb"))
        theirs = stack.enter_context(stack.enter_context(postgresql(folder / "pg")).connect())
        theirs.execute("SET max_parallel_workers_per_gather = 0; SET jit = off")
        sides = [
            Side(stack.enter_context(ours.connect()), ours.process_id),
            Side(theirs, theirs.info.backend_pid),
        ]
        for side in sides:
            run_once(side, "CREATE EXTENSION postgis")
        failed = sum(compare(sides, type_name, arguments.rows) for type_name in RADII)
    print(f"{failed} searches answer otherwise, or read more than {RATIO_MAX} times the rows")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
