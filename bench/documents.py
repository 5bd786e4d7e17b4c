"""Documents of 3 to 200 kB: their space, what an update of a counter adds, and the CPU of reads.

Each size has a table of 16 MB of ``jsonb`` text, so that reading all its rows decompresses each.
The CPU is that of all nodes, in microseconds for one row. In a cluster the client uses a node that
does not lead the table, without forwarding, so that every row crosses the network.

Usage: ``python -m bench.documents [--nodes 3] [--commit COMMIT] [--sizes 50] [--postgres]``
"""

import argparse
import contextlib
import os
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from bench.servers import postgresql
from tests.lib.cluster_process import ClusterProcess, running_cluster
from tests.lib.documents import order_document
from tests.lib.forwarding import home_leader
from tests.lib.node_process import NodeProcess
from tests.lib.releases import unpack

TABLE_BYTES: Final = 16_000_000
DISTINCT_DOCUMENTS: Final = 16
STATEMENTS: Final = 200
ROUNDS: Final = 3
ONE_ROW: Final = {
    "one row": "SELECT doc FROM t WHERE id = %s",
    "its member": "SELECT doc ->> 'number' FROM t WHERE id = %s",
    "its counter": "SELECT n FROM t WHERE id = %s",
}
ALL_ROWS: Final = {
    "all rows": "SELECT doc FROM t WHERE id > 0",
    "filter": "SELECT count(*) FROM t WHERE id > 0 AND doc ->> 'number' = '7'",
    "length": "SELECT sum(octet_length(doc::text)) FROM t WHERE id > 0",
    "counters": "SELECT sum(n) FROM t WHERE id > 0",
}
UPDATE: Final = "UPDATE t SET n = n + 1 WHERE id = %s"


def load(db: Any, kilobytes: int) -> int:
    """Fill the table with documents that all differ, and return their number."""
    count = TABLE_BYTES // (kilobytes * 1000)
    documents = [order_document(kilobytes * 1000, seed) for seed in range(DISTINCT_DOCUMENTS)]
    db.execute("CREATE TABLE t (id int PRIMARY KEY, n int, doc jsonb)")
    for first, document in enumerate(documents, 1):
        db.execute(
            "INSERT INTO t SELECT g, 0, %s::jsonb || jsonb_build_object('number', g)"
            " FROM generate_series(%s::int, %s::int, %s::int) g",
            (document, first, count, DISTINCT_DOCUMENTS),
        )
    return count


def cpu_us(nodes: Sequence[NodeProcess]) -> float:
    """Return the CPU time of some nodes, with that of threads that have ended."""
    clocks = [~node.process_id << 3 | 2 for node in nodes]  # As clock_getcpuclockid on Linux.
    return sum(map(time.clock_gettime, clocks)) * 1e6


def data_bytes(db: Any, node: NodeProcess) -> int:
    """Return how much of its data file a node has written."""
    db.execute("CHECKPOINT")
    with (node.store / "data" / "data.mdb").open("rb") as file:
        size = os.fstat(file.fileno()).st_size
        return sum(any(file.read(4096)[:16]) for _ in range(0, size, 4096)) * 4096


def measure(
    nodes: Sequence[NodeProcess], cluster: ClusterProcess | None, kilobytes: int
) -> dict[str, float]:
    """Load a table and run everything on it."""
    found: dict[str, float] = {}
    with nodes[0].connect() as db:
        empty, count = data_bytes(db, nodes[0]), load(db, kilobytes)
        found["bytes"] = (data_bytes(db, nodes[0]) - empty) / count
        db.execute("ANALYZE t")
    leader = None if cluster is None else home_leader(cluster)
    node = next(each for each in nodes if each is not leader)
    with node.connect() as db:
        db.prepare_threshold = 0
        db.execute("SET nodedb.forwarding = off")
        keys = [(number % count + 1,) for number in range(STATEMENTS)]
        all_keys = [(number + 1,) for number in range(min(count, STATEMENTS))]

        def cost(text: str, arguments: Sequence[Any], rows: int) -> float:
            spent = []
            for _ in range(ROUNDS):
                before = cpu_us(nodes)
                for each in arguments:
                    db.execute(text, each)
                spent.append(cpu_us(nodes) - before)
            return min(spent) / rows

        found |= {name: cost(text, keys, len(keys)) for name, text in ONE_ROW.items()}
        found["same row"] = cost(ONE_ROW["one row"], [(1,)] * len(keys), len(keys))
        found |= {name: cost(text, [None], count) for name, text in ALL_ROWS.items()}
        for name, updated in ("each once", all_keys), ("the same", [(1,)] * len(keys)):
            size, spent = data_bytes(db, node), cpu_us(nodes)
            for key in updated:
                db.execute(UPDATE, key)
            found[f"update {name}"] = (cpu_us(nodes) - spent) / len(updated)
            found[f"growth {name}"] = (data_bytes(db, node) - size) / len(updated)
    return found


@contextlib.contextmanager
def started(
    folder: Path, count: int, environment: dict[str, str]
) -> Iterator[tuple[list[NodeProcess], ClusterProcess | None]]:
    """Run a standalone node or a cluster."""
    if count > 1:
        with running_cluster(folder, count, environment=environment) as cluster:
            yield cluster.nodes, cluster
        return
    node = NodeProcess(folder / "store")
    node.environment = environment
    try:
        yield [node.start()], None
    finally:
        node.kill()


def main() -> None:
    """Print one line for each size."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--commit", help="run this commit instead of the checkout")
    parser.add_argument("--sizes", type=int, nargs="+", default=[3, 12, 50, 200], help="in kB")
    parser.add_argument("--postgres", action="store_true", help="only give PostgreSQL's space")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as code:
        environment = unpack(options.commit, Path(code)) if options.commit else {}
        for kilobytes in options.sizes:
            with tempfile.TemporaryDirectory() as folder:
                if options.postgres:
                    with postgresql(Path(folder)) as server, server.connect() as db:
                        count = load(db, kilobytes)
                        [(size,)] = db.execute("SELECT pg_total_relation_size('t')").fetchall()
                    found = {"bytes": size / count}
                else:
                    with started(Path(folder), options.nodes, environment) as running:
                        found = measure(*running, kilobytes)
            print(f"{kilobytes} kB:", ", ".join(f"{k} {v:.0f}" for k, v in found.items()))


if __name__ == "__main__":
    main()
