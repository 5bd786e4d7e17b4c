"""What does archiving the log cost a node that writes, and one that is idle?

Two nodes rest, one of them with ``nodedb backup archive`` beside it; pgbench runs the same
transactions on both in turns; then both load rows in bulk.
Times are processor times, which other work on the machine changes least. At last the newest moment
is read back, as a restore would.

Usage: ``python -m bench.archiving [--transactions 4000] [--rounds 3] [--rows 200000] [--groups 0]``
"""

import argparse
import contextlib
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from bench import servers
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.repository import Repository

INTERVAL_SECONDS = 5
SETTLE_SECONDS = 2 * INTERVAL_SECONDS + 2
"""By then a stretch is archived, confirmed and removed from the journal."""
IDLE_SECONDS = 30


def pgbench(server: servers.Server, *arguments: str) -> None:
    """Run it to its end."""
    program = servers.find_program("pgbench")
    subprocess.run([program, *arguments], env=server.environment(), capture_output=True, check=True)


def load(server: servers.Server, row_count: int) -> None:
    """Insert rows of about 100 bytes in one transaction."""
    with server.connect() as connection:
        connection.execute("CREATE TABLE bulk (id int PRIMARY KEY, a int, b text)")
        rows = "SELECT g, g %% 100, repeat(md5(g::text), 3) FROM generate_series(1, %s) g"
        connection.execute(f"INSERT INTO bulk {rows}", (row_count,))


def backup(server: servers.Server, location: Path, *words: str) -> list[str]:
    """Return the command ``nodedb backup`` for a server."""
    url = f"postgresql://nodedb@127.0.0.1:{server.port}/nodedb?sslmode=disable"
    return [str(servers.NODEDB), "backup", *words, "--url", url, "--repository", str(location)]


@contextlib.contextmanager
def archiver(server: servers.Server, location: Path) -> Iterator[int]:
    """Archive for the length of a block, from a first backup on; gives the process id."""
    command = backup(server, location, "archive")
    subprocess.run([*command, "--once"], capture_output=True, check=True)
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    try:
        yield process.pid
    finally:
        servers.end(process, signal.SIGTERM)


def log_bytes(location: Path) -> int:
    """Return the size of the archived log."""
    return sum(path.stat().st_size for path in location.glob("log/**/*") if path.is_file())


def main() -> None:
    """Print a line for each kind of work."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("transactions", 4000), ("rounds", 3), ("rows", 200_000), ("groups", 0)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        location = folder / "repository"
        nodes = [
            stack.enter_context(servers.nodedb(folder / name, groups=options.groups))
            for name in ("plain", "archived")
        ]
        process_ids = [node.process_id for node in nodes]
        process_ids.append(stack.enter_context(archiver(nodes[1], location)))

        def measure(
            what: str, count: int, work: Callable[[servers.Server], None], turns: int
        ) -> None:
            time.sleep(SETTLE_SECONDS)
            before, size = list(map(servers.cpu_seconds, process_ids)), log_bytes(location)
            for node in nodes * turns:
                work(node)
            time.sleep(SETTLE_SECONDS if turns else IDLE_SECONDS)
            plain, archived, own = (
                (servers.cpu_seconds(each) - seconds) / count * 1e6
                for each, seconds in zip(process_ids, before, strict=True)
            )
            print(
                f"{what:12} node {plain:7.1f} us, archived {archived:7.1f} us; "
                f"archiver {own:6.1f} us; log {(log_bytes(location) - size) / count:5.1f} bytes",
                flush=True,
            )

        measure("idle second", IDLE_SECONDS, lambda _: None, 0)
        for node in nodes:
            pgbench(node, "--initialize", "--scale=1")
        subprocess.run(backup(nodes[1], location), capture_output=True, check=True)
        flags = "--no-vacuum", "--protocol=prepared", "--client=4"
        each_client = f"--transactions={options.transactions // 4}"
        count = options.transactions * options.rounds
        measure("transaction", count, lambda n: pgbench(n, *flags, each_client), options.rounds)
        measure("loaded row", options.rows, partial(load, row_count=options.rows), 1)
        began = time.process_time()
        with ClusterAsOf(Repository.open(str(location), None), "latest") as moment:
            source = moment.read()
            for table in source.manifest.tables:
                assert sum(map(len, source.chunks(table.id))) == table.bytes
        seconds, changes = time.process_time() - began, 4 * count + options.rows
        print(
            f"read back    {source.manifest.row_count:,} rows, {changes:,} changes: {seconds:.1f} s"
        )


if __name__ == "__main__":
    main()
