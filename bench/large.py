"""Large work beside PostgreSQL 15: what it costs, who waits for it, and whether it can be ended.

Each entry of ``bench.large_table`` runs on a fresh node and on PostgreSQL, while another process
reads single rows and asks ``/health/live``. The columns:

* ``CPU s``, ``+MB``: time of the node or of PostgreSQL's backend, and the most by which its own
  memory (not shared, not mapped from files) grew.
* ``wait ms``: the reader's longest wait. ``held ms``: the most CPU time that the node's loop spent
  during one read, which tells the same on a machine that is busy with other things.
* ``live ms``: the longest wait for ``/health/live``.
* ``cancel ms``, ``timeout ms``: from a cancel request half way through the work, or the end of
  ``statement_timeout`` after four fifths, to its end. ``done``: it was not ended, but was over
  within the limit.

A line is marked where the reader waits longer than ``WAIT_MS_MAX`` and three times as long as with
PostgreSQL, where health or an end takes over ``END_MS_MAX``, or a refusal over ``REFUSAL_MS_MAX``.

Usage: ``python -m bench.large [--name NAME ...] [--scale 0.1 | --size N] [--no-ends] [--alone]``
"""

import argparse
import contextlib
import re
import shutil
import sys
import tempfile
import threading
import time
import urllib.request
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.bystanders import Errands, bystanders, cpu_ms, timed
from bench.large_table import ENTRIES, WRITING, Connection, Entry, Work
from bench.servers import NODEDB, Server, nodedb, postgresql
from bench.side_by_side import ROOT

WAIT_MS_MAX: Final = 50.0
WAIT_RATIO_MAX: Final = 3.0
END_MS_MAX: Final = 1000.0
REFUSAL_MS_MAX: Final = 100.0
ENDED_SECONDS_MIN: Final = 0.05
"""Work that is over sooner is not cancelled."""
PAUSE_SECONDS: Final = 0.005
"""Between two reads, and two looks at the memory; health is asked ten times less often."""
READ: Final = "SELECT v FROM public.bystander WHERE id = %s"
_HTTP: Final = re.compile(r" http=(http://\S+)")
_OWN_MEMORY: Final = re.compile(r"RssAnon:\s+(\d+) kB")


@dataclass
class Seen:
    """The worst that bystanders have seen."""

    wait_ms: float = 0.0
    held_ms: float = 0.0
    live_ms: float = 0.0
    bytes_max: int = 0


class Ending(NamedTuple):
    """How long work went on after it was told to end, and whether that ended it."""

    ms: float
    was_cancelled: bool


class Run(NamedTuple):
    """One entry on one server; ``sqlstate`` is empty if it succeeded."""

    seconds: float
    cpu_seconds: float
    grown_bytes: int
    seen: Seen
    sqlstate: str
    cancel: Ending | None = None
    timeout: Ending | None = None


def own_bytes(process_id: int) -> int:
    """Return a process's resident memory that is neither shared nor a file's."""
    found = _OWN_MEMORY.search(Path(f"/proc/{process_id}/status").read_text())
    return 0 if found is None else int(found[1]) * 1024


def errands_at(server: Server, http: str, worker_id: int) -> tuple[Errands, Seen]:
    """Return the bystanders' errands: read a row, ask for health and look at the memory."""
    seen = Seen()
    connection = server.connect()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def read() -> None:
        timing = timed([server], lambda: connection.execute(READ, [1], prepare=True))
        seen.wait_ms = max(seen.wait_ms, timing.seconds * 1000)
        seen.held_ms = max(seen.held_ms, timing.held_ms)

    def ask() -> None:
        started = time.perf_counter()
        try:
            opener.open(f"{http}/health/live", timeout=600).close()
        except OSError:
            seen.live_ms = float("inf")
        seen.live_ms = max(seen.live_ms, (time.perf_counter() - started) * 1000)

    def look() -> None:
        seen.bytes_max = max(seen.bytes_max, own_bytes(worker_id))

    errands: Errands = [(read, PAUSE_SECONDS), (look, PAUSE_SECONDS)]
    errands += [(ask, 10 * PAUSE_SECONDS)] if http else []
    for action, _ in errands * 3:
        action()
    seen = Seen()
    return errands, seen


class Trial:
    """One entry at one size on one server."""

    def __init__(self, server: Server, http: str, entry: Entry, size: int) -> None:
        self._server, self._http, self._entry, self._size = server, http, entry, size
        self._work: Work = entry.work(size)

    def run(self, *, with_ends: bool) -> Run:
        """Measure it, then end it in both ways."""
        self._set_up()
        with self._connect() as connection:
            worker_id = self._server.process_id if self._http else connection.info.backend_pid
            with bystanders(partial(errands_at, self._server, self._http, worker_id)) as findings:
                memory, cpu, started = own_bytes(worker_id), cpu_ms(worker_id), time.perf_counter()
                sqlstate = self._attempt(connection)
                seconds, cpu = time.perf_counter() - started, cpu_ms(worker_id) - cpu
        (seen,) = findings
        run = Run(seconds, cpu / 1000, max(seen.bytes_max - memory, 0), seen, sqlstate)
        if sqlstate or not with_ends or seconds < ENDED_SECONDS_MIN:
            return run
        return run._replace(
            cancel=self._end(seconds / 2, by_timeout=False),
            timeout=self._end(seconds * 0.8, by_timeout=True),
        )

    def _connect(self) -> Connection:
        connection = self._server.connect()
        connection.execute("SET search_path = large; SET max_parallel_workers_per_gather = 0")
        connection.execute("SET statement_timeout = '5min'")
        return connection

    def _set_up(self) -> None:
        with self._connect() as connection:
            text: Any
            for text in (
                "DROP SCHEMA IF EXISTS large CASCADE",
                "CREATE SCHEMA large",
                "CREATE TABLE IF NOT EXISTS public.bystander (id int PRIMARY KEY, v text)",
                "INSERT INTO public.bystander VALUES (1, 'one') ON CONFLICT DO NOTHING",
                *self._entry.setup(self._size),
            ):
                connection.execute(text, prepare=False)

    def _attempt(self, connection: Connection) -> str:
        try:
            self._work(connection)
        except psycopg.Error as error:
            return error.sqlstate or "lost"
        return ""

    def _end(self, seconds: float, *, by_timeout: bool) -> Ending:
        if self._entry.name in WRITING:
            self._set_up()
        else:
            with self._connect() as connection:  # Another catalog: no plan is kept.
                connection.execute("CREATE TABLE planned_anew (); DROP TABLE planned_anew")
        with self._connect() as connection:
            timer = threading.Timer(seconds, connection.cancel)
            if by_timeout:
                connection.execute(f"SET statement_timeout = {round(seconds * 1000)}".encode())
            else:
                timer.start()
            started = time.perf_counter()
            sqlstate = self._attempt(connection)
            late = time.perf_counter() - started - seconds
            timer.cancel()
            if not by_timeout:
                timer.join()
        return Ending(max(late, 0) * 1000, sqlstate == "57014")


def marks_of(entry: Entry, ours: Run, theirs: Run | None) -> list[str]:
    """Return which targets a node has missed."""
    wait_ms_max = max(WAIT_MS_MAX, WAIT_RATIO_MAX * theirs.seen.wait_ms if theirs else 0)
    missed = {
        f"ends with {ours.sqlstate or 'success'}": ours.sqlstate != entry.refusal,
        "slow refusal": bool(entry.refusal) and ours.seconds * 1000 > REFUSAL_MS_MAX,
        "reader waits": ours.seen.wait_ms > wait_ms_max,
        "health waits": ours.seen.live_ms > END_MS_MAX,
        "cancel": ours.cancel is not None and ours.cancel.ms > END_MS_MAX,
        "timeout": ours.timeout is not None and ours.timeout.ms > END_MS_MAX,
    }
    return [mark for mark, is_missed in missed.items() if is_missed]


def line_of(label: str, run: Run, *, is_node: bool) -> str:
    """Return a run's figures."""

    def ending(end: Ending | None) -> str:
        if end is None:
            return "-"
        return f"{end.ms:.0f}" if end.was_cancelled or end.ms > END_MS_MAX else "done"

    seen = run.seen
    held, live = (f"{ms:.0f}" if is_node else "-" for ms in (seen.held_ms, seen.live_ms))
    return (
        f"{label:34} {run.cpu_seconds:7.3f} {run.grown_bytes / 1e6:6.0f} {seen.wait_ms:8.0f}"
        f" {held:>8} {live:>8} {ending(run.cancel):>10} {ending(run.timeout):>10} {run.sqlstate}"
    ).rstrip()


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    names = [entry.name for entry in ENTRIES]
    parser.add_argument("--name", nargs="+", choices=names, default=names, metavar="NAME")
    parser.add_argument("--list", action="store_true", help="show the entries and their sizes")
    parser.add_argument("--scale", type=float, default=1.0, help="of each entry's own size")
    parser.add_argument("--size", type=int, help="in each entry's unit")
    parser.add_argument("--no-ends", action="store_true", help="neither cancel nor time out")
    parser.add_argument("--alone", action="store_true", help="without PostgreSQL")
    parser.add_argument("--groups", type=int, default=0, help="data groups, in a cluster of one")
    parser.add_argument("--program", type=Path, default=NODEDB, help="another clone's nodedb")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    return parser.parse_args()


def main() -> int:
    """Run the entries on both; 1 when a line is marked."""
    arguments = _arguments()
    entries = [entry for entry in ENTRIES if entry.name in arguments.name]
    if arguments.list:
        print("\n".join(f"{entry.name:18} {entry.size:9,} {entry.unit}" for entry in entries))
        return 0
    arguments.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="large-", dir=arguments.folder))
    folder.chmod(0o755)
    marked, with_ends = 0, not arguments.no_ends
    print(f"{'':34}   CPU s    +MB  wait ms  held ms  live ms  cancel ms timeout ms")
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        other = None if arguments.alone else stack.enter_context(postgresql(folder / "postgresql"))
        for entry in entries:
            size = arguments.size or max(round(entry.size * arguments.scale), 1)
            # A node of its own: one that has been large before need not grow.
            with nodedb(
                folder / "nodedb", program=arguments.program, groups=arguments.groups
            ) as node:
                http = _HTTP.findall((folder / "nodedb" / "server.log").read_text())[0]
                ours = Trial(node, http, entry, size).run(with_ends=with_ends)
            shutil.rmtree(folder / "nodedb")
            theirs = other and Trial(other, "", entry, size).run(with_ends=False)
            marks = marks_of(entry, ours, theirs)
            marked += bool(marks)
            line = line_of(f"{entry.name}, {size:,} {entry.unit}", ours, is_node=True)
            print(line + ("  <- " + ", ".join(marks) if marks else ""), flush=True)
            if theirs:
                print(line_of("  PostgreSQL", theirs, is_node=False), flush=True)
    print(f"{marked} marked")
    return int(marked > 0)


if __name__ == "__main__":
    sys.exit(main())
