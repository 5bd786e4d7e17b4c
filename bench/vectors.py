"""The ten nearest of 100,000 vectors of 384 numbers, on a node and on PostgreSQL with pgvector.

The vectors are drawn near a few hundred centres in a space of few dimensions, as embeddings lie.
Each way of searching by the cosine is built and then asked, one query at a time, by a prepared
statement. CPU is that of the server's processes together; recall is held to numpy's exact answers.
The build of a node's index lasts until its graph is linked, and its size is memory. Without
``--pgvector`` exact search is the measure.

Usage: ``python -m bench.vectors [--rows 100000] [--pgvector FOLDER_OF_ITS_POSTGRES]``
"""

import argparse
import contextlib
import os
import statistics
import struct
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import psycopg

from bench import servers
from bench.servers import Server, cpu_seconds, nodedb, postgres, with_workers
from bench.side_by_side import ROOT

TARGET: Final = 3.0
DIMENSIONS: Final = 384
SEED: Final = 68
GRAPH_POLLS_MAX: Final = 1800
NEAREST: Final = "SELECT id FROM item {} ORDER BY v <=> %b::vector LIMIT 10"
KINDS: Final = 10
_CENTRES: Final = 300
_INNER_DIMENSIONS: Final = 24
_COPIED_ROWS: Final = 10_000


class Way(NamedTuple):
    """How to search: an index, settings, and whether only one row in ``KINDS`` counts."""

    index: str
    settings: str = "RESET ALL"
    is_filtered: bool = False


HNSW: Final = "hnsw (v vector_cosine_ops)"
WAYS: Final = {
    "exact": Way(""),
    "hnsw": Way(HNSW),
    "hnsw, ef 200": Way(HNSW, "SET hnsw.ef_search = 200"),
    "hnsw, filter": Way(
        HNSW, "RESET ALL; SET hnsw.iterative_scan = strict_order", is_filtered=True
    ),
    "ivfflat": Way("ivfflat (v vector_cosine_ops) WITH (lists = 100)", "SET ivfflat.probes = 10"),
}


class Figures(NamedTuple):
    """Milliseconds of a query, then the index's seconds and megabytes."""

    median: float
    cpu: float
    recall: float
    build: float
    build_cpu: float
    size: float


class VectorDumper(psycopg.adapt.Dumper):
    """Sends an array in the binary form of ``vector``."""

    format = psycopg.pq.Format.BINARY

    def dump(self, obj: Any) -> bytes:
        return struct.pack(">hh", len(obj), 0) + obj.astype(">f4").tobytes()


def make_vectors(count: int) -> Any:
    """Return so many of length 1."""
    rng = np.random.default_rng(SEED)
    inner = rng.normal(size=(_CENTRES, _INNER_DIMENSIONS))[rng.integers(_CENTRES, size=count)]
    inner += rng.normal(size=inner.shape)
    vectors = (inner @ rng.normal(size=(_INNER_DIMENSIONS, DIMENSIONS))).astype(np.float32)
    vectors += rng.standard_normal(vectors.shape, np.float32)
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


@contextlib.contextmanager
def pgvector(folder: Path, programs: Path) -> Iterator[Server]:
    """Run the PostgreSQL in a folder, with the memory that pgvector asks for."""
    with contextlib.ExitStack() as stack:
        usual, servers.BIN_FOLDERS = servers.BIN_FOLDERS, (str(programs),)
        try:
            folder.mkdir()
            options = "--encoding=UTF8", "--auth=trust", "--username=bench", "--no-instructions"
            servers.run_unprivileged(folder, "initdb", *options, "-D", str(folder / "data"))
            more = {"shared_buffers": "768MB", "maintenance_work_mem": "1GB"}
            server = stack.enter_context(postgres(folder, more))
        finally:
            servers.BIN_FOLDERS = usual
        yield server


def server_cpu(server: Server) -> float:
    """Return the seconds of a server's processes, those that have ended included."""
    fields = Path(f"/proc/{server.process_id}/stat").read_text().rsplit(")", 1)[1].split()
    total = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    for process_id in with_workers(server.process_id):
        with contextlib.suppress(OSError):
            total += cpu_seconds(process_id)
    return total


def fill(connection: psycopg.Connection[Any], vectors: Any) -> None:
    """Make the table."""
    connection.execute("CREATE EXTENSION vector")
    connection.execute(f"CREATE TABLE item (id int PRIMARY KEY, kind int, v vector({DIMENSIONS}))")
    dump = VectorDumper(np.ndarray).dump
    for start in range(0, len(vectors), _COPIED_ROWS):
        with connection.cursor().copy("COPY item FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(["int4", "int4", "bytea"])
            for number, vector in enumerate(vectors[start : start + _COPIED_ROWS], start):
                copy.write_row((number, number % KINDS, dump(vector)))
    connection.execute("VACUUM ANALYZE")


def build(server: Server, connection: psycopg.Connection[Any], index: str, query: Any) -> float:
    """Make an index, or have a node copy the column; returns its megabytes."""
    before = set(with_workers(server.process_id))
    connection.execute("DROP INDEX IF EXISTS near")
    if index:
        connection.execute(f"CREATE INDEX near ON item USING {index}")
    if server.name != "nodedb":
        size = "SELECT coalesce(pg_relation_size(to_regclass('near')), 0) / 1e6::float8"
        return float(connection.execute(size).fetchall()[0][0])
    for _ in range(GRAPH_POLLS_MAX):
        plan = str(connection.execute("EXPLAIN ANALYZE " + NEAREST.format(""), (query,)).fetchall())
        if not any(text in plan for text in ("Unlinked", "does not pay yet")):
            break
        time.sleep(0.5)
    else:
        raise TimeoutError(f"the graph is not complete: {plan}")
    started = set(with_workers(server.process_id)) - before
    sizes = [Path(f"/proc/{each}/statm").read_text().split() for each in started]
    return sum(int(each[1]) - int(each[2]) for each in sizes) * os.sysconf("SC_PAGE_SIZE") / 1e6


def measure(server: Server, vectors: Any, queries: Any) -> dict[str, Figures]:
    """Fill a server, and search it in all ways."""
    connection = server.connect()
    connection.adapters.register_dumper(np.ndarray, VectorDumper)
    started, used = time.perf_counter(), server_cpu(server)
    fill(connection, vectors)
    seconds, used = time.perf_counter() - started, server_cpu(server) - used
    print(f"{server.name}: loaded in {seconds:.1f} s, {used:.1f} s of CPU", flush=True)
    found, index, built = {}, None, (0.0, 0.0, 0.0)
    for name, way in WAYS.items():
        if way.index != index:
            index, started, used = way.index, time.perf_counter(), server_cpu(server)
            size = build(server, connection, index, queries[0])
            built = time.perf_counter() - started, server_cpu(server) - used, size
        connection.execute(way.settings)
        text = NEAREST.format("WHERE kind = 0" if way.is_filtered else "")
        asked = queries if index else queries[: len(queries) // 20 + 1]
        times, answers, used = [], [], server_cpu(server)
        for query in asked:
            started = time.perf_counter()
            answers.append(connection.execute(text, (query,), prepare=True).fetchall())
            times.append(time.perf_counter() - started)
        used = server_cpu(server) - used
        share = recall(vectors, asked, answers, KINDS if way.is_filtered else 1)
        found[name] = Figures(
            1e3 * statistics.median(times), 1e3 * used / len(asked), share, *built
        )
    connection.close()
    return found


def recall(vectors: Any, queries: Any, answers: list[list[Any]], step: int) -> float:
    """Return the share of the true ten nearest among the answers; every ``step``-th row counts."""
    alike = queries @ vectors[::step].T
    best = [set(np.argpartition(each, -10)[-10:] * step) for each in alike]
    pairs = zip(best, answers, strict=True)
    return statistics.mean(len(true & {row[0] for row in rows}) / 10 for true, rows in pairs)


def main() -> int:
    """Measure one server after the other; 1 when exact search is not."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--queries", type=int, default=400, help="a twentieth for exact search")
    parser.add_argument("--pgvector", type=Path, help="the folder of its postgres and initdb")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    options = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    print(f"seed {SEED}")
    vectors, queries = np.split(make_vectors(options.rows + options.queries), [options.rows])
    results = {}
    with tempfile.TemporaryDirectory(dir=options.folder) as made:
        folder = Path(made)
        folder.chmod(0o755)
        with nodedb(folder / "nodedb") as server:
            results["nodedb"] = measure(server, vectors, queries)
        if options.pgvector:
            with pgvector(folder / "pgvector", options.pgvector) as server:
                results["pgvector"] = measure(server, vectors, queries)
    heads = "median ms", "CPU ms", "recall", "build s", "its CPU s", "MB"
    print(f"{'':<24}" + "".join(f"{head:>11}" for head in heads))
    for name in WAYS:
        for side, figures in results.items():
            print(f"{name:<14}{side:<10}" + "".join(f"{each:11.3f}" for each in figures[name]))
        ours = results["nodedb"][name]
        other = results["pgvector"][name] if options.pgvector else results["nodedb"]["exact"]
        ratios = f"{ours.median / other.median:11.2f}{ours.cpu / other.cpu:11.2f}"
        print(f"{f'  ratio (at most {TARGET})':<24}{ratios}")
    return int(results["nodedb"]["exact"].recall < 0.999)


if __name__ == "__main__":
    sys.exit(main())
