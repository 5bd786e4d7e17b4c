"""Real nodes whose rows are not in memory, and what their statements read from the disk."""

import contextlib
import urllib.request
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from random import Random

from tests.lib.cluster_process import http, wait_for
from tests.lib.cold_files import evict
from tests.lib.node_process import NodeProcess

FLAGS = "--fault-injection", "--preload-bytes", "0", "--gc-ttl-seconds", "3600"
ROW_COUNT = 60_000
PAGE_BYTES = 4096
SCHEMA = (
    "CREATE TABLE large (id int PRIMARY KEY, code int UNIQUE, kind int, n int, pad text)",
    "CREATE INDEX ON large (kind)",
    "INSERT INTO large SELECT 2 * n, 2 * (n * 7919 % 60013), n * 31 % 1000, 0, repeat(md5(n::text), 16)"
    f" FROM generate_series(1, {ROW_COUNT}) n",
    "CREATE TABLE children (id int PRIMARY KEY, parent int REFERENCES large)",
    "CREATE INDEX ON children (parent)",
    "ANALYZE",
)


def scattered(count: int, seed: int = 1) -> list[int]:
    """Return ids of ``large``. All are even."""
    return [2 * n for n in Random(seed).sample(range(1, ROW_COUNT + 1), count)]


def make_cold(node: NodeProcess) -> None:
    """Stop a node, and take its data file out of memory."""
    node.close_connections()
    node.stop()
    evict(node.store / "data" / "data.mdb")


def lose_pages(nodes: Sequence[NodeProcess]) -> None:
    """Take the data files of running nodes out of memory, and wait until each has noticed."""
    for node in nodes:
        assert http(node, "/debug/fault", {"evict_pages": True})[0] == 200
    wait_for(
        lambda: not any(node.metric("nodedb_data_file_in_memory") for node in nodes),
        30,
        "notice of evicted pages",
    )


def _samples(node: NodeProcess) -> dict[str, float]:
    with urllib.request.urlopen(node.http_url + "/metrics", timeout=30) as answer:
        lines = answer.read().decode().splitlines()
    pairs = (
        line.rpartition(" ") for line in lines if line.startswith(("nodedb_disk", "nodedb_loop"))
    )
    return {name.removeprefix("nodedb_"): float(value) for name, _, value in pairs}


@dataclass
class Reads:
    """One node's, during a block."""

    growth: dict[str, float] = field(default_factory=dict)
    iteration_faults: float = 0.0

    @property
    def faults(self) -> float:
        return self.growth["loop_major_faults_total"]

    @property
    def fetched_pages(self) -> float:
        return self.growth["disk_read_bytes_total"] / PAGE_BYTES

    @property
    def byte_count(self) -> float:
        return (self.fetched_pages + self.faults) * PAGE_BYTES


@contextlib.contextmanager
def slow_reads(nodes: Sequence[NodeProcess], fetch_ms: float = 0) -> Iterator[list[Reads]]:
    """Delay the nodes' reads by 1 ms. What they have read is there after the block.

    A fetch takes ``fetch_ms`` longer still. The loop's faults are spared that: the first engine
    commit on a cold file has about a dozen, whenever its timer fires, and would freeze the node.
    """
    faults = {"read_delay_ms": 1, "fetch_delay_ms": fetch_ms}
    for node in nodes:
        assert http(node, "/debug/fault", faults)[0] == 200
    before, found = list(map(_samples, nodes)), [Reads() for _ in nodes]
    yield found
    for node, first, reads in zip(nodes, before, found, strict=True):
        last = _samples(node)
        reads.growth = {name: last[name] - first.get(name, 0) for name in last}
        reads.iteration_faults = last["loop_iteration_major_faults_max"]
        print(
            f"{reads.fetched_pages} fetched, {reads.faults} faults, {reads.iteration_faults} at once"
        )
