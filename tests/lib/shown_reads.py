"""A table to read cold, and the comparison of counted reads with those that were made."""

import contextlib
import threading
from collections.abc import Iterator, Sequence
from itertools import count

from tests.lib.cluster_process import http, query
from tests.lib.cold_nodes import PAGE_BYTES, Reads
from tests.lib.node_process import NodeProcess

BLOCK_BYTES = 8192
TABLE = (
    "CREATE EXTENSION pg_stat_statements",
    "CREATE TABLE wide (id int PRIMARY KEY, n int, pad text) WITH (distribution = 'home')",
    "INSERT INTO wide SELECT n, 0, repeat(md5(n::text), 99) FROM generate_series(1, 10000) n",
    "ANALYZE",
)
"""It takes 40 MB, because a start reads the whole of a smaller data file to check it."""


def database_reads(node: NodeProcess) -> tuple[int, float]:
    """Return the blocks that the database's statements have read, and their time."""
    text = "SELECT blks_read, blk_read_time FROM pg_stat_database WHERE datname = 'nodedb'"
    return query(node, text)[0]


def assert_counted(blocks: int, reads: Sequence[Reads], share: float = 0.9) -> None:
    """Compare with the nodes' metrics, which also have what background work has read."""
    fetched = sum(each.fetched_pages for each in reads) * PAGE_BYTES / BLOCK_BYTES
    assert share * fetched < blocks <= fetched + 4, (blocks, fetched)


@contextlib.contextmanager
def busy(node: NodeProcess, fault: dict[str, float], text: str) -> Iterator[None]:
    """Plant a fault, and repeat a statement with scattered keys."""
    assert http(node, "/debug/fault", fault)[0] == 200
    client, is_over = node.connect(), threading.Event()

    def work() -> None:
        for number in count():
            if is_over.is_set():
                return
            client.execute(text, (number * 7919 % 10_000,))

    worker = threading.Thread(target=work)
    worker.start()
    try:
        yield
    finally:
        is_over.set()
        http(node, "/debug/fault", {})
        worker.join()
