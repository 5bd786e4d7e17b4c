"""Searches among shapes beside PostgreSQL 15, with the columns of ``bench.search``.

The shapes are small, and lie in an area of the size and at the coordinates of a city.

Usage: ``python -m bench.geometry [--rows 100000] [--seconds 0.5]``
"""

import argparse
import contextlib
import sys
import tempfile
from pathlib import Path
from typing import Final

from bench.queries import Side
from bench.search import measure, run_once, show
from bench.servers import nodedb, postgresql

TABLE: Final = """CREATE TABLE shapes AS
    SELECT id, p, box(p, p + point(id % 11 * 4e-5, id % 13 * 3e-5)) AS b,
        polygon(5, circle(p, 3e-4)) AS g
    FROM generate_series(1::int8, {rows}) id, point(
        -0.3 + 0.4 * ((id * id * 7919 + id) % 100003) / 100003::float8,
        51.4 + 0.2 * ((id * id % 100019 * 31 + id) % 100019) / 100019::float8) p"""
_COUNT: Final = "SELECT count(*), sum(id) FROM shapes WHERE "
_WINDOW: Final = "box '(-0.12,51.51),(-0.116,51.514)'"
_ON_EARTH: Final = "ll_to_earth(p[1], p[0])"
_NEAREST: Final = "SELECT id FROM shapes ORDER BY {} <-> point '(-0.12,51.51)' LIMIT 10"
QUERIES: Final = {
    "p": {"in a box": f"{_COUNT} p <@ {_WINDOW}", "nearest points": _NEAREST.format("p")},
    "b": {"overlapping": f"{_COUNT} b && {_WINDOW}", "nearest boxes": _NEAREST.format("b")},
    "g": {"nearest polygons": _NEAREST.format("g")},
    _ON_EARTH: {"earth_box": f"{_COUNT} earth_box(ll_to_earth(51.51, -0.12), 200) @> {_ON_EARTH}"},
}
"""By the key of their index."""


def compare(sides: list[Side], key: str, seconds: float) -> int:
    """Build an index on both and run its queries; return how many answers differ."""
    print(key)
    ours, theirs = (run_once(side, f"CREATE INDEX ON shapes USING gist ({key})") for side in sides)
    show("build", ours, theirs, "")
    differing = 0
    for name, query in QUERIES[key].items():
        ours, theirs = (measure(side, query, seconds) for side in sides)
        count = theirs.rows[0][0] if query.startswith(_COUNT) else len(theirs.rows)
        differs = sorted(ours.rows) != sorted(theirs.rows)
        differing += differs
        show(name, ours, theirs, f"{count} rows{'  <- other rows' * differs}")
    return differing


def main() -> int:
    """Run all queries on both; 1 when an answer differs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=100_000, help="how many shapes")
    parser.add_argument("--seconds", type=float, default=0.5, help="for each query and server")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="geometry-")))
        folder.chmod(0o755)
        ours = stack.enter_context(nodedb(folder / "nodedb"))
        theirs = stack.enter_context(stack.enter_context(postgresql(folder / "pg")).connect())
        theirs.execute("SET max_parallel_workers_per_gather = 0")
        sides = [
            Side(stack.enter_context(ours.connect()), ours.process_id),
            Side(theirs, theirs.info.backend_pid),
        ]
        for side in sides:
            run_once(side, "CREATE EXTENSION earthdistance CASCADE")
            run_once(side, TABLE.format(rows=arguments.rows))
            run_once(side, "ANALYZE shapes")
        differing = sum(compare(sides, key, arguments.seconds) for key in QUERIES)
    print(f"{differing} answers differ")
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
