"""What does a backup write into an encrypted repository when a hundredth of the rows has changed?

One table; a full backup; then an incremental one after each kind of change. ``read`` is what the
backup fetched to make its patches. The last one is verified. The repository is a folder, or
``--repository``, which must be empty.

Usage: ``python -m bench.backups [--rows 1000000] [--repository LOCATION]``
"""

import argparse
import resource
import tempfile
import time
from pathlib import Path

from bench.servers import nodedb
from nodedb.backup.keys import make_key_file
from nodedb.backup.progress import SILENT
from nodedb.backup.repository import Repository
from nodedb.backup.taking import cluster_of, take_backup
from nodedb.backup.verifying import verify_backups
from nodedb.cli.backup.command import connect

LOAD_ROWS = 50_000
ROW = "g, g % 1000, md5(g::text), 'ordered by customer ' || g % 5000 || ' and sent by post', now()"
CHANGE = "UPDATE orders SET amount = amount + 1, token = md5(token), changed = now() WHERE "


def measure(url: str, location: str, key_file: Path, rows: int) -> None:
    """Print a line for each backup."""
    client = connect(url)
    client.run(
        "CREATE TABLE orders (id int PRIMARY KEY, amount int, token text, note text, "
        "changed timestamptz)"
    )
    for first in range(0, rows, LOAD_ROWS):
        last = min(rows, first + LOAD_ROWS) - 1
        client.run(f"INSERT INTO orders SELECT {ROW} FROM generate_series({first}, {last}) g")
    repository = Repository.open_or_create(location, make_key_file(key_file), cluster_of(client))
    fetched: list[int] = []
    get = repository.store.get
    repository.store.get = lambda name: (data := get(name), fetched.append(len(data)))[0]
    print(f"{'':24}{'rows MB':>9}{'written':>9}{'of full':>9}{'read':>7}{'CPU s':>7}{'s':>7}")
    full = 0
    for what, statement in (
        ("full", "SELECT 1"),
        ("nothing changed", "SELECT 1"),
        ("1 % in one range", f"{CHANGE} id BETWEEN {rows // 2} AND {rows // 2 + rows // 100 - 1}"),
        ("1 % scattered", f"{CHANGE} id % 100 = 7"),
        ("another 1 % scattered", f"{CHANGE} id % 100 = 53"),
    ):
        client.run(statement)
        fetched.clear()
        began = time.process_time()
        summary = take_backup(repository, client)
        full = full or summary.uploaded_bytes
        print(
            f"{what:24}{summary.byte_count / 1e6:9.1f}{summary.uploaded_bytes / 1e6:9.2f}"
            f"{summary.uploaded_bytes / full:9.1%}{sum(fetched) / 1e6:7.1f}"
            f"{time.process_time() - began:7.1f}{summary.seconds:7.1f}",
            flush=True,
        )
    client.close()
    (verdict,) = verify_backups(repository, [summary.id], SILENT)
    assert not verdict.faults, verdict
    print(f"most memory: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10} MiB")


def main() -> None:
    """Measure on a node of its own."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--repository")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as name, nodedb(folder := Path(name)) as server:
        url = f"postgresql://nodedb@127.0.0.1:{server.port}/nodedb"
        measure(url, arguments.repository or f"{name}/backups", folder / "key", arguments.rows)


if __name__ == "__main__":
    main()
