"""Documents of 3 to 200 kB: their space, what an update of a counter adds, and the CPU of reads.

Each size has a table of 16 MB of ``jsonb`` text, so that reading all its rows decompresses each.
A figure without a unit is the CPU of all nodes, in microseconds for one row. In a cluster the client
uses a node that does not lead the table, without forwarding, so that every row crosses the network.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from bench.disks.figures import Figure
from bench.disks.setup import Nodes, Setup
from bench.servers import cpu_by_process, cpu_since
from tests.lib.documents import order_document
from tests.lib.forwarding import home_leader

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


def load(db: Any, kilobytes: int, setup: Setup) -> int:
    """Fill the table with documents that all differ, and return their number."""
    count = setup.scaled(TABLE_BYTES // (kilobytes * 1000))
    documents = [order_document(kilobytes * 1000, seed) for seed in range(DISTINCT_DOCUMENTS)]
    db.execute("CREATE TABLE t (id int PRIMARY KEY, n int, doc jsonb)")
    for first, document in enumerate(documents, 1):
        db.execute(
            "INSERT INTO t SELECT g, 0, %s::jsonb || jsonb_build_object('number', g)"
            " FROM generate_series(%s::int, %s::int, %s::int) g",
            (document, first, count, DISTINCT_DOCUMENTS),
        )
    return count


def measure(nodes: Nodes, kilobytes: int, setup: Setup) -> dict[str, float]:
    """Load a table and run everything on it."""
    found: dict[str, float] = {}
    first, servers, statements = nodes.all[0], nodes.servers(), setup.scaled(STATEMENTS)
    with first.connect() as db:
        empty, count = nodes.checkpointed_bytes(), load(db, kilobytes, setup)
        found["bytes"] = (nodes.checkpointed_bytes() - empty) / count
        db.execute("ANALYZE t")
    leader = nodes.cluster and home_leader(nodes.cluster)
    node = next(each for each in nodes.all if each is not leader)
    with node.connect() as db:
        db.prepare_threshold = 0
        db.execute("SET nodedb.forwarding = off")
        keys = [(number % count + 1,) for number in range(statements)]
        all_keys = [(number + 1,) for number in range(min(count, statements))]

        def cost(text: str, arguments: Sequence[Any], rows: int) -> float:
            spent = []
            for _ in range(ROUNDS):
                before = cpu_by_process(servers)
                for each in arguments:
                    db.execute(text, each)
                spent.append(1e6 * sum(cpu_since(before, servers)))
            return min(spent) / rows

        found |= {name: cost(text, keys, len(keys)) for name, text in ONE_ROW.items()}
        found["same row"] = cost(ONE_ROW["one row"], [(1,)] * len(keys), len(keys))
        found |= {name: cost(text, [None], count) for name, text in ALL_ROWS.items()}
        for name, updated in ("each once", all_keys), ("the same", [(1,)] * len(keys)):
            size, before = nodes.checkpointed_bytes(), cpu_by_process(servers)
            for key in updated:
                db.execute(UPDATE, key)
            found[f"update {name}"] = 1e6 * sum(cpu_since(before, servers)) / len(updated)
            found[f"growth {name}, bytes"] = (nodes.checkpointed_bytes() - size) / len(updated)
    return found


def run(setup: Setup) -> Iterator[Figure]:
    """Give each size new nodes."""
    for kilobytes in setup.document_kilobytes:
        with setup.nodes(setup.document_nodes) as nodes:
            found = measure(nodes, kilobytes, setup)
        yield from (Figure(f"{kilobytes} kB: {name}", value) for name, value in found.items())
