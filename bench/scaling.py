"""Do more nodes, and more processes, do more work and hold more rows?

Each process is held to a quarter of a core (1 ms in 4; for root, by control groups), so one machine
stands for several. 96 clients of pgbench, prepared, are spread over all nodes. Both sides of a
comparison run at once and are measured in turn. Printed are medians, their ratio beside its target,
the CPU time that all processes of a side take for one operation, and the lowest and the highest
ratio of a round: a target between these two is neither surely met nor surely missed. ``stolen`` are
the cores that the host of a virtual machine withheld while the larger side ran. That side needs
most of two cores and the smaller one does not, so what is stolen lowers the ratio.

| comparison | larger | smaller |
| --- | --- | --- |
| nodes | 4 nodes, one replica | one standalone node |
| replicas | 6 nodes, three replicas | 3 nodes, three replicas |
| processes | 4 processes of one node | one standalone node |
| apart-4 | 4 standalone nodes | one standalone node |
| apart-6 | 6 standalone nodes | 3 such nodes |
| twins | 2 clusters of 3 nodes, three replicas | one such cluster |

The last three are run on request. Their nodes or clusters exchange nothing, so they show what the
machine allows: all share its cores, caches and disk. ``twins`` is ``replicas`` without any request
between the two halves.

| row | what is counted |
| --- | --- |
| select, update | one account is read, or changed, by its key |
| transfer | two accounts are changed in a block |
| insert | one row comes into a table with a second unique key |
| tpcb | pgbench's own transaction |
| room | rows before the first 53100, each node on a small disk; one tenant has 45 MB of them |

Usage: ``python -m bench.scaling [--compare nodes] [--rows select,update] [--scale 40]``
"""

import argparse
import contextlib
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import psycopg

from bench import rates
from bench.rates import Throughput, process_ids
from bench.servers import Server, Unavailable, find_program, hash_new_tables
from bench.side_by_side import ROOT, machine, write_report
from tests.lib.cluster_process import ClusterProcess, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.small_disk import small_disk

SPREAD_SECONDS = 90
MIB = 1 << 20
DISK_FLAGS = ("--disk-reserve-bytes", str(32 * MIB), "--wal-segment-bytes", str(4 * MIB))
LARGE_TENANT_ROWS = 35_000
BATCH_ROWS = 500
_ACCOUNT = "random(1, 100000 * :scale)"
_CHANGE = "UPDATE pgbench_accounts SET abalance = abalance"
SCRIPTS = {
    "update": f"\\set aid {_ACCOUNT}\n{_CHANGE} + 1 WHERE aid = :aid;\n",
    "transfer": (
        f"\\set one {_ACCOUNT}\n\\set other {_ACCOUNT}\n"
        "\\set low least(:one, :other)\n\\set high greatest(:one, :other)\n"
        f"BEGIN;\n{_CHANGE} - 1 WHERE aid = :low;\n{_CHANGE} + 1 WHERE aid = :high;\nCOMMIT;\n"
    ),
    "insert": (
        f"\\set id random(1, {1 << 62})\n\\set code random(1, {1 << 62})\n"
        "INSERT INTO member VALUES (:id, :code, 'somebody');\n"
    ),
    "select": "select-only",
    "tpcb": "tpcb-like",
}
"""Each row's text, or the name of one of pgbench's own."""


class ClusterShape(NamedTuple):
    """One side of a comparison; ``processes`` are those of each node.

    ``nodes`` are those of each of its ``clusters``, which do not know each other.
    """

    nodes: int = 1
    replicas: int = 1
    processes: int = 1
    clusters: int = 1


Rounds = list[list[Throughput]]
"""Of each round the larger side and the smaller one."""

_OF_FOUR = {"select": 2.2, "update": 1.9, "transfer": 1.6, "insert": 1.5, "tpcb": 1.4}
_NO_TARGETS = dict.fromkeys(_OF_FOUR, 0.0)
COMPARISONS = {
    "nodes": ((ClusterShape(4), ClusterShape()), _OF_FOUR | {"room": 3.2}),
    "replicas": ((ClusterShape(6, 3), ClusterShape(3, 3)), {"update": 1.6, "room": 1.8}),
    "processes": ((ClusterShape(processes=4), ClusterShape()), _OF_FOUR),
    "apart-4": ((ClusterShape(clusters=4), ClusterShape()), _NO_TARGETS),
    "apart-6": ((ClusterShape(clusters=6), ClusterShape(clusters=3)), _NO_TARGETS),
    "twins": ((ClusterShape(3, 3, clusters=2), ClusterShape(3, 3)), {"update": 0.0}),
}
"""The larger side and the smaller one, and the target of each row."""


@contextlib.contextmanager
def running(
    shape: ClusterShape,
    parent: Path,
    disk_bytes: int = 0,
    *,
    hashes: bool = True,
    prepare: Callable[[NodeProcess], None] = lambda _node: None,
) -> Iterator[list[Server]]:
    """Run one cluster of a side from nothing, once every process leads some of its vshards."""
    flags = ["--processes", str(shape.processes), *(DISK_FLAGS if disk_bytes else ())]
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent)))
        spread = ("--num-groups", "0", "--replication-factor", str(shape.replicas))
        cluster = ClusterProcess(folder, shape.nodes, *flags, *spread)
        if shape.nodes == 1:
            cluster.nodes = [NodeProcess(folder / "node1", *flags)]
        for node in cluster.nodes if disk_bytes else ():
            node.store = stack.enter_context(small_disk(node.store, disk_bytes)) / "store"
        for node in cluster.nodes:
            prepare(node)
        stack.callback(cluster.close)
        cluster.start()
        servers = [
            Server("nodedb", node.port, "nodedb", "nodedb", node.process_id)
            for node in cluster.nodes
        ]
        try:
            if shape.nodes * shape.processes > 1:
                wait_for(lambda: is_balanced(servers[0], shape), SPREAD_SECONDS, "spread vshards")
            if hashes:
                hash_new_tables(servers[0])
            yield servers
        except Exception:
            print(*(node.log()[-2000:] for node in cluster.nodes), sep="\n", file=sys.stderr)
            raise


def is_balanced(server: Server, shape: ClusterShape) -> bool:
    """Tell whether every process leads about its share of the vshards, and none is to move."""
    text = "SELECT count(*) FROM [SHOW RANGES] GROUP BY leaseholder"
    with contextlib.suppress(psycopg.OperationalError), server.connect() as connection:
        connection.execute("SELECT pg_sleep(0.5)")
        counts = [count for (count,) in connection.execute(text)]
        return (
            len(counts) == shape.nodes * shape.processes
            and max(counts) < 1.5 * min(counts)
            and not connection.execute("SHOW MIGRATIONS").fetchall()
        )
    return False


def fill(server: Server, scale: int) -> None:
    """Make pgbench's tables, each branch in a transaction of its own, and that of the inserts."""
    command = [find_program("pgbench"), "-i", "-q", "-I", "dtp"]
    subprocess.run(command, env=server.environment(), capture_output=True, check=True)
    with server.connect() as connection:
        connection.execute("CREATE TABLE member (id int8 PRIMARY KEY, code int8 UNIQUE, name text)")
        for branch in range(1, scale + 1):
            connection.execute(
                f"INSERT INTO pgbench_branches VALUES ({branch}, 0);"
                f"INSERT INTO pgbench_tellers SELECT n, {branch}, 0"
                f" FROM generate_series({branch * 10 - 9}, {branch * 10}) n;"
                f"INSERT INTO pgbench_accounts SELECT n, {branch}, 0, ''"
                f" FROM generate_series({branch * 100_000 - 99_999}, {branch * 100_000}) n"
            )
        connection.execute("ANALYZE")


@contextlib.contextmanager
def filled(shape: ClusterShape, options: argparse.Namespace) -> Iterator[list[Server]]:
    """Run all clusters of a side, each with all rows; gives all their nodes."""
    with contextlib.ExitStack() as stack:
        servers: list[Server] = []
        for _ in range(shape.clusters):
            cluster = stack.enter_context(running(shape, options.folder))
            fill(cluster[0], options.scale)
            servers += cluster
        yield servers


def measure(
    servers: list[Server], ids: list[int], script: str, options: argparse.Namespace
) -> Throughput:
    """Run a script, or one of pgbench's own, at some nodes."""
    arguments = ["-f", "-", "-s", str(options.scale)] if ";" in script else ["-b", script]
    count = options.clients // len(servers)
    clients = [rates.pgbench(server, count, arguments, script) for server in servers]
    return rates.measure(clients, ids, options.seconds, options.cores)


def rows_that_fit(shape: ClusterShape, options: argparse.Namespace) -> int:
    """Insert rows of 1.3 kB, first those of the large tenant, until a disk is full."""
    count = 0
    with (
        running(shape, options.folder, options.disk_mib * MIB) as servers,
        servers[0].connect() as connection,
        contextlib.suppress(psycopg.errors.DiskFull),
    ):
        connection.execute(
            "CREATE TABLE document (tenant int, id int, body text, PRIMARY KEY (tenant, id))"
            " WITH (distribute_by = 'tenant')"
        )
        while True:
            tenant = "0" if count < LARGE_TENANT_ROWS else "n / 10"
            connection.execute(
                f"INSERT INTO document SELECT {tenant}, n, repeat(md5(n::text), 40)"
                f" FROM generate_series({count}, {count + BATCH_ROWS - 1}) n"
            )
            count += BATCH_ROWS
    return count


def compare(name: str, options: argparse.Namespace) -> Iterator[tuple[str, Rounds]]:
    """Measure the chosen rows of a comparison; yields each with its rounds."""
    shapes, targets = COMPARISONS[name]
    rows = [row for row in targets if row in options.rows.split(",")]
    loads = [row for row in rows if row != "room"]
    with contextlib.ExitStack() as stack:
        sides = [stack.enter_context(filled(shape, options)) for shape in shapes if loads]
        for row in loads:
            rounds = [
                [measure(each, process_ids(each), SCRIPTS[row], options) for each in sides]
                for _ in range(options.rounds)
            ]
            yield row, rounds
    if "room" in rows:
        yield "room", [[Throughput(rows_that_fit(shape, options)) for shape in shapes]]


def report(name: str, row: str, rounds: Rounds) -> dict[str, Any]:
    """Print one line of the table, and return what the JSON says of it."""
    larger, smaller = map(rates.median, zip(*rounds, strict=True))
    ratios = [one.rate / other.rate for one, other in rounds]
    ratio, target = larger.rate / smaller.rate, COMPARISONS[name][1][row]
    line = f"{name:<10}{row:<9}{larger.rate:>10,.0f}{smaller.rate:>10,.0f}{ratio:>7.2f}"
    line += f"{target or '-':>7}"
    if smaller.cpu_us:
        line += f"{larger.cpu_us:>9.0f} /{smaller.cpu_us:>5.0f}"
        line += f" = {larger.cpu_us / smaller.cpu_us:.2f}{larger.busiest:>9.0%}"
        line += f"{larger.stolen_cores:>8.2f}"
        line += f"{min(ratios):>7.2f} to {max(ratios):.2f}"
    print(line, flush=True)
    sides = {"larger": larger._asdict(), "smaller": smaller._asdict()}
    return {"name": f"{name} {row}", "ratio": ratio, "rounds": ratios, "target": target, **sides}


def parse_arguments() -> argparse.Namespace:
    """Read the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    usual = [name for name, (shapes, _) in COMPARISONS.items() if shapes[0].clusters == 1]
    parser.add_argument("--compare", choices=COMPARISONS, nargs="+", default=usual)
    parser.add_argument("--rows", default=",".join([*_OF_FOUR, "room"]), help="by commas")
    parser.add_argument("--scale", type=int, default=40, help="of pgbench")
    parser.add_argument("--clients", type=int, default=96, help="of all nodes together")
    parser.add_argument("--cores", type=float, default=0.25, help="of each process; 0: all share")
    parser.add_argument("--seconds", type=int, default=10, help="length of one run")
    parser.add_argument("--rounds", type=int, default=3, help="runs per side; the median counts")
    parser.add_argument(
        "--disk-mib", type=int, default=384, help="of each node, for the row 'room'"
    )
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    parser.add_argument("--report", action="store_true", help="write JSON into bench/results")
    options = parser.parse_args()
    if unknown := set(options.rows.split(",")) - {*_OF_FOUR, "room"}:
        parser.error(f"no row is called {min(unknown)}")
    if "room" in options.rows and os.geteuid():
        parser.error("only root can mount the small disks of the row room")
    return options


def main() -> int:
    """Run what was asked for, and print the table."""
    options = parse_arguments()
    options.folder.mkdir(parents=True, exist_ok=True)
    before = machine()
    print(
        f"{'larger':>29}   smaller  ratio target   CPU us per operation  busiest  stolen   rounds",
        flush=True,
    )
    try:
        results = [
            report(name, row, rounds)
            for name in options.compare
            for row, rounds in compare(name, options)
        ]
    except Unavailable as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    if options.report:
        settings = {key: value for key, value in vars(options).items() if key != "folder"}
        write_report({"machine": before, **settings, "results": results}, "-scaling")
    return 0


if __name__ == "__main__":
    sys.exit(main())
