"""How long do the clients of a small table wait while another table takes a large commit?

Each shape runs on a fresh cluster of three nodes. Both tables are in one home (``home``), or hashed
over all data groups (``hash``), or in a cluster that has one data group (``one-group``). Each node
has a reader and a writer of the small table, in a process that the large client cannot hold up.

Each step is one statement in a transaction block and then its COMMIT, which counts until the nodes
are quiet again. The columns:

* ``s``: how long the large client waited for its answer;
* ``reader ms``, ``writer ms``: the longest wait of any reader and of any writer;
* ``held ms``: the most CPU time that one node's event loop spent during any of those waits. Other
  programs on the machine change that figure less than they change the waits.

The step ``cancel`` cancels the COMMIT of an UPDATE while its chunks are being logged, and ``s``
counts from the cancel request. A line is marked if somebody waits above ``WAIT_SECONDS_MAX``
beside a COMMIT.

Usage: ``python -m bench.large_commit [--rows 500000] [--shape home hash] [--step insert update]``
"""

import argparse
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import psycopg

from bench.bystanders import Errands, bystanders, timed
from bench.servers import Server
from bench.side_by_side import ROOT
from tests.lib.cluster_process import running_cluster

WAIT_SECONDS_MAX: Final = 0.5
PAUSE_SECONDS: Final = 0.05
"""Between two statements of a reader or a writer."""
CANCEL_SHARE: Final = 0.25
"""The cancel request comes after this share of the time that the first COMMIT took."""
QUIET_SECONDS: Final = 0.3
QUIET_SHARE: Final = 0.3
"""A node whose loop is busy for less than this share of the time has finished the commit."""
SHAPES: Final = {
    "home": ((), "WITH (distribution = 'home')"),
    "hash": ((), "WITH (distribution = 'hash')"),
    "one-group": (("--num-groups", "1"), ""),
}
"""The flags of the nodes, and the clause of CREATE TABLE."""
STEPS: Final = {
    "insert": "INSERT INTO big SELECT i, 0, 'label ' || i FROM generate_series(1, {rows}) i",
    "update": "UPDATE big SET n = n + 1",
    "cancel": "UPDATE big SET n = n + 1",
    "delete": "DELETE FROM big",
}
READ: Final = "SELECT sum(n) FROM small"
WRITE: Final = "UPDATE small SET n = n + 1 WHERE id % 3 = {place}"
SMALL_ROWS: Final = 12
"""Enough for each reader and writer of a hashed table to meet several groups."""


class Wait(NamedTuple):
    """One statement of a reader or a writer; ``began`` is on the machine's monotonic clock."""

    is_write: bool
    began: float
    seconds: float
    held_ms: float
    sqlstate: str


class Phase(NamedTuple):
    """A statement or a COMMIT of the large client, and how long it waited for the answer."""

    label: str
    began: float
    ended: float
    seconds: float


def errands_at(nodes: list[Server]) -> tuple[Errands, list[Wait]]:
    """Return the bystanders' errands: read and write the small table at every node."""
    waits: list[Wait] = []

    def run(connection: psycopg.Connection, statement: str) -> None:
        sqlstate = ""

        def execute() -> None:
            nonlocal sqlstate
            try:
                connection.execute(statement.encode(), prepare=True)
            except psycopg.Error as error:
                sqlstate = error.sqlstate or "lost"

        timing = timed(nodes, execute)
        waits.append(Wait(statement != READ, *timing, sqlstate))

    errands: Errands = [
        (partial(run, node.connect(), statement), PAUSE_SECONDS)
        for place, node in enumerate(nodes)
        for statement in (READ, WRITE.format(place=place))
    ]
    return errands, waits


def wait_until_quiet(nodes: list[Server]) -> None:
    """Wait for the followers, which may apply a commit after its client has the answer."""
    pause = partial(time.sleep, QUIET_SECONDS)
    while timed(nodes, pause).held_ms >= QUIET_SHARE * QUIET_SECONDS * 1000:
        pass


def cancel_commit(connection: psycopg.Connection, after_seconds: float) -> tuple[str, float]:
    """Cancel a COMMIT; returns what became of it, and how long after the request."""
    timer, began = threading.Timer(after_seconds, connection.cancel), time.monotonic()
    timer.start()
    try:
        connection.execute("COMMIT")
        outcome = "COMMIT, cancelled too late"
    except psycopg.errors.QueryCanceled:
        outcome = "COMMIT, cancelled"
    seconds = time.monotonic() - began - after_seconds
    timer.join()
    return outcome, max(seconds, 0.0)


def run_step(nodes: list[Server], step: str, rows: int, cancel_seconds: float) -> Iterator[Phase]:
    """Run one statement and its COMMIT."""
    with nodes[0].connect() as connection:
        began = time.monotonic()
        connection.execute("BEGIN")
        connection.execute(STEPS[step].format(rows=rows).encode())
        middle = time.monotonic()
        yield Phase(f"{step}: statement", began, middle, middle - began)
        if step == "cancel":
            label, seconds = cancel_commit(connection, cancel_seconds)
        else:
            connection.execute("COMMIT")
            label, seconds = "COMMIT", time.monotonic() - middle
        wait_until_quiet(nodes)
        yield Phase(f"{step}: {label}", middle, time.monotonic(), seconds)


def report(shape: str, phase: Phase, waits: list[Wait]) -> bool:
    """Print the waits that overlap a phase; returns whether the line is marked."""
    found = [w for w in waits if w.began < phase.ended and w.began + w.seconds > phase.began]
    reader, writer = (
        max((w.seconds for w in found if w.is_write == is_write), default=0.0)
        for is_write in (False, True)
    )
    marks = sorted({f"error {w.sqlstate}" for w in found if w.sqlstate})
    if "COMMIT" in phase.label and max(reader, writer) > WAIT_SECONDS_MAX:
        marks.append("waits")
    line = f"{shape:10} {phase.label:36} {phase.seconds:6.2f} {reader * 1000:10.0f}"
    line += f" {writer * 1000:10.0f} {max((w.held_ms for w in found), default=0):8.0f}"
    print(line + ("  <- " + ", ".join(marks) if marks else ""), flush=True)
    return bool(marks)


def run_shape(folder: Path, shape: str, steps: list[str], rows: int) -> int:
    """Run the steps on a fresh cluster; returns how many lines are marked."""
    flags, clause = SHAPES[shape]
    with running_cluster(folder, 3, *flags) as cluster:
        nodes = [Server("nodedb", n.port, "nodedb", "nodedb", n.process_id) for n in cluster.nodes]
        with nodes[0].connect() as connection:
            for statement in (
                f"CREATE TABLE big (id int PRIMARY KEY, n int, label text) {clause}",
                "ALTER TABLE big SET (autovacuum_enabled = false)",
                f"CREATE TABLE small (id int PRIMARY KEY, n int) {clause}",
                f"INSERT INTO small SELECT i, 0 FROM generate_series(1, {SMALL_ROWS}) i",
            ):
                connection.execute(statement.encode())
        with bystanders(partial(errands_at, nodes)) as findings:
            wait_until_quiet(nodes)
            phases = list(run_step(nodes, steps[0], rows, 0.0))
            for step in steps[1:]:
                phases += run_step(nodes, step, rows, CANCEL_SHARE * phases[1].seconds)
    return sum(report(shape, phase, findings[0]) for phase in phases)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, default=500_000, help="of each large commit")
    parser.add_argument("--shape", nargs="+", choices=SHAPES, default=list(SHAPES))
    parser.add_argument("--step", nargs="+", choices=STEPS, default=list(STEPS))
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    return parser.parse_args()


def main() -> int:
    """Run the shapes; 1 when a line is marked."""
    arguments = _arguments()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    steps = [step for step in STEPS if step == "insert" or step in arguments.step]
    print(f"{f'{arguments.rows:,} rows':47}      s  reader ms  writer ms  held ms")
    marked = 0
    for shape in arguments.shape:
        with tempfile.TemporaryDirectory(prefix="large-commit-", dir=arguments.folder) as folder:
            marked += run_shape(Path(folder), shape, steps, arguments.rows)
    print(f"{marked} marked")
    return int(marked > 0)


if __name__ == "__main__":
    sys.exit(main())
