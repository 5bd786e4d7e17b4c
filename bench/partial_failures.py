"""Measures what one broken link or one slow disk does to the writes of a cluster.

    python -m bench.partial_failures links disks
    python -m bench.partial_failures links --nodes 5 --links 1-2 2-4 --directions out
    python -m bench.partial_failures disks --faults 500 stall

Every node has a client for a hashed table, whose INSERTs reach all groups, and one for a table at
home in each of several databases. ``links`` cuts each link both ways, and each way alone. ``disks``
slows the fsyncs of the metadata leader, and at last those of all nodes. The exit status is 1 if a
target is missed.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import random
import sys
import tempfile
import threading
import time
import urllib.request
from collections import Counter
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING

import psycopg

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.partial_failures import cut_link, heal, leads, slow_disk, stall_disk
from tests.lib.watching import metric, shown

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

DATABASES = 4
HASHED_ROWS = 16
PAUSE_SECONDS = 0.2
SETTLE_SECONDS = 60.0
GAP_SECONDS_MAX = 5.0
CUT_SECONDS = 6.5
STABLE_SECONDS = 2.5
"""At the end of a cut, in which no group may change its leader."""
HAND_OVER_SECONDS = 10.0
MEASURED_SECONDS = 6.0
SLOWER_MAX = 2.0
DIRECTIONS = {"both": "<->", "out": "->", "in": "<-"}
DISK_FAULTS = ("200", "500", "stall", "all")
_keys = itertools.count(0, HASHED_ROWS)


class Writer(threading.Thread):
    """One client, which inserts into one table again and again."""

    def __init__(self, node: NodeProcess, database: str, table: str, row_count: int) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.writes: list[tuple[float, float]] = []
        """When each write ended, and how long it took."""
        self.errors: list[tuple[float, str]] = []
        self.is_stopped = threading.Event()
        self._dsn = node.dsn(dbname=database)
        rows = ", ".join(f"(%(key)s::int + {number})" for number in range(row_count))
        self._insert = f"INSERT INTO {table} VALUES {rows}"

    def run(self) -> None:
        connection = None
        while not self.is_stopped.wait(PAUSE_SECONDS * random.uniform(0.5, 1.5)):
            try:
                if connection is None or connection.closed:
                    connection = psycopg.connect(self._dsn, autocommit=True)
                began = time.monotonic()
                connection.execute(self._insert, {"key": next(_keys)}, prepare=True)
                self.writes.append((time.monotonic(), time.monotonic() - began))
            except psycopg.Error as error:
                self.errors.append((time.monotonic(), error.sqlstate or "lost"))

    def longest_gap(self, start: float, end: float) -> float:
        times = [start, *(at for at, _ in self.writes if start < at < end), end]
        return max(later - earlier for earlier, later in itertools.pairwise(times))


@contextlib.contextmanager
def loaded_cluster(size: int) -> Iterator[tuple[ClusterProcess, list[Writer]]]:
    with (
        tempfile.TemporaryDirectory() as folder,
        running_cluster(Path(folder), size, "--fault-injection") as cluster,
    ):
        first = cluster.nodes[0]
        wait_for(cluster.leads_everywhere, SETTLE_SECONDS, "leader on each node")
        query(first, "CREATE TABLE spread (id int PRIMARY KEY) WITH (distribution = 'hash')")
        tables = [("nodedb", "spread", HASHED_ROWS)]
        for database in (f"home{number}" for number in range(DATABASES)):
            query(first, f"CREATE DATABASE {database}")
            with first.connect(dbname=database) as connection:
                connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
            tables.append((database, "t", 1))
        writers = [Writer(node, *table) for node in cluster.nodes for table in tables]
        for writer in writers:
            writer.start()
        try:
            await_calm(cluster)
            yield cluster, writers
        finally:
            for writer in writers:
                writer.is_stopped.set()


def leaders(nodes: list[NodeProcess]) -> set[tuple[int, int]]:
    """Return (group, term) of all that the nodes lead."""
    return {led for node in nodes for led in leads(node).items()}


def await_calm(cluster: ClusterProcess) -> None:
    """Wait until each node leads something, and no leader has changed for a few seconds."""

    def is_calm() -> bool:
        before = leaders(cluster.nodes)
        time.sleep(3)
        return leaders(cluster.nodes) == before and all(map(leads, cluster.nodes))

    wait_for(is_calm, SETTLE_SECONDS, "stable leaders")


def is_ready(node: NodeProcess) -> bool:
    try:
        with urllib.request.urlopen(node.http_url + "/health/ready", timeout=1):
            return True
    except OSError:
        return False


def errors_since(writers: list[Writer], start: float) -> Counter[str]:
    return Counter(code for writer in writers for at, code in writer.errors if at > start)


def sleep_until(moment: float) -> None:
    time.sleep(max(moment - time.monotonic(), 0))


def verdict(line: str, **targets: bool) -> bool:
    missed = [name.replace("_", " ") for name, is_met in targets.items() if not is_met]
    print(line + (f"  MISSED: {', '.join(missed)}" if missed else ""), flush=True)
    return not missed


# Links


def measure_links(size: int, options: argparse.Namespace) -> list[bool]:
    links = [
        (one, other)
        for one, other in itertools.combinations(range(size), 2)
        if not options.links or f"{one + 1}-{other + 1}" in options.links
    ]
    with loaded_cluster(size) as (cluster, writers):
        return [
            measure_cut(cluster, writers, link, direction)
            for direction in options.directions
            for link in links
        ]


def measure_cut(
    cluster: ClusterProcess, writers: list[Writer], link: tuple[int, int], direction: str
) -> bool:
    nodes = cluster.nodes
    ends = [nodes[place] for place in link]
    source, target = reversed(ends) if direction == "in" else ends
    has_metadata_leader = any(0 in leads(node) for node in ends)
    before, start = leaders(nodes), time.monotonic()
    cut_link(cluster, source, target, both_ways=direction == "both")
    sleep_until(start + CUT_SECONDS - STABLE_SECONDS)
    settled = leaders(nodes)
    sleep_until(start + CUT_SECONDS)
    ready, end, after = list(filter(is_ready, nodes)), time.monotonic(), leaders(nodes)
    gap = max((w.longest_gap(start, end) for w in writers if w.node in ready), default=CUT_SECONDS)
    heal(source)

    def has_healed() -> bool:
        time.sleep(0.3)
        is_direct = not any(metric(node, "nodedb_peer_detours") for node in ends)
        return is_direct and all(map(is_ready, nodes))

    wait_for(has_healed, SETTLE_SECONDS, "direct link between nodes that are ready")
    return verdict(
        f"{len(nodes)} nodes, {link[0] + 1} {DIRECTIONS[direction]:>3} {link[1] + 1}"
        f"{' (metadata leader)' if has_metadata_leader else '':18}: longest gap {gap:.1f} s, "
        f"{len(ready)} ready, {len(after - before)} new leaders, healed in "
        f"{time.monotonic() - end:.1f} s, errors {dict(errors_since(writers, start))}",
        writes_go_on=gap <= GAP_SECONDS_MAX,
        a_majority_is_ready=2 * len(ready) > len(nodes),
        leaders_are_stable=after == settled,
    )


# Disks


def medians_ms(writers: list[Writer], start: float, end: float) -> dict[NodeProcess, float]:
    """Return the median write of each node's clients. A client that has none counts as endless."""
    times: dict[NodeProcess, list[float]] = {}
    for writer in writers:
        taken = [seconds for at, seconds in writer.writes if start < at < end]
        times.setdefault(writer.node, []).extend(taken or [float("inf")] * 1000)
    return {node: 1000 * median(taken) for node, taken in times.items()}


def disk_alerts(node: NodeProcess) -> list[str]:
    return [row["summary"] for row in shown(node, "SHOW ALERTS") if row["name"] == "NodedbDiskSlow"]


def measure_disks(options: argparse.Namespace) -> list[bool]:
    with loaded_cluster(3) as (cluster, writers):
        results = []
        for fault in options.faults:
            wait_for(lambda: not disk_alerts(cluster.nodes[0]), SETTLE_SECONDS, "recovery")
            await_calm(cluster)
            is_all = fault == "all"
            results.append(
                measure_equal_disks(cluster, writers)
                if is_all
                else measure_disk(cluster, writers, fault)
            )
        return results


def measure_disk(cluster: ClusterProcess, writers: list[Writer], fault: str) -> bool:
    time.sleep(MEASURED_SECONDS - 3)
    victim, start = cluster.leader(0), time.monotonic()
    others = [node for node in cluster.nodes if node is not victim]
    normal = medians_ms(writers, start - MEASURED_SECONDS, start)
    group_count = len(leaders(cluster.nodes))
    is_stall = fault == "stall"
    if is_stall:
        stall_disk(victim, HAND_OVER_SECONDS + MEASURED_SECONDS + 5)
    else:
        slow_disk(victim, int(fault))

    def has_handed_over() -> bool:
        time.sleep(0.1)
        is_late = time.monotonic() > start + HAND_OVER_SECONDS
        return is_late or len(leaders(others)) == group_count

    wait_for(has_handed_over, SETTLE_SECONDS, "hand-over")
    handed_over = time.monotonic() - start
    sleep_until(start + HAND_OVER_SECONDS)
    settled = leaders(others)
    sleep_until(start + HAND_OVER_SECONDS + MEASURED_SECONDS)
    slowed = medians_ms(writers, start + HAND_OVER_SECONDS, time.monotonic())
    after, ready = leaders(others), list(filter(is_ready, cluster.nodes))
    alerts, errors = disk_alerts(others[0]), errors_since(writers, start)
    if is_stall:
        wait_for(lambda: is_ready(victim), SETTLE_SECONDS, "end of the stall")
    heal(victim)
    served = others if is_stall else [victim, *others]
    figures = ", ".join(f"{normal[node]:.1f} -> {slowed[node]:.1f}" for node in served)
    return verdict(
        f"{'stalled' if is_stall else f'fsync +{fault} ms'}: handed over in {handed_over:.1f} s, "
        f"median write {figures} ms, {len(ready)} ready, errors {dict(errors)}\n  {alerts}",
        writes_are_fast=all(slowed[node] <= SLOWER_MAX * normal[node] for node in served),
        readiness_is_true=set(ready) == set(served),
        an_alert_names_the_disk=len(alerts) == 1 and str(victim.store) in alerts[0],
        the_lead_stays_away=after == settled and len(after) == group_count,
        no_40001="40001" not in errors,
    )


def measure_equal_disks(cluster: ClusterProcess, writers: list[Writer]) -> bool:
    before, start = leaders(cluster.nodes), time.monotonic()
    for node in cluster.nodes:
        slow_disk(node, 200)
    time.sleep(HAND_OVER_SECONDS + MEASURED_SECONDS)
    slowed = medians_ms(writers, start + HAND_OVER_SECONDS, time.monotonic())
    after, alerts = leaders(cluster.nodes), disk_alerts(cluster.nodes[0])
    heal(*cluster.nodes)
    errors = errors_since(writers, start)
    return verdict(
        f"fsync +200 ms at all nodes: median write {max(slowed.values()):.0f} ms, "
        f"{len(after - before)} new leaders, errors {dict(errors)}",
        leaders_are_stable=after == before,
        no_disk_is_blamed=not alerts,
        no_40001="40001" not in errors,
    )


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m bench.partial_failures",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("parts", nargs="+", choices=("links", "disks"))
    parser.add_argument("--nodes", nargs="+", type=int, default=[3, 5], help="sizes, for links")
    parser.add_argument("--links", nargs="+", metavar="A-B", help="with A below B; default: all")
    parser.add_argument("--directions", nargs="+", choices=DIRECTIONS, default=list(DIRECTIONS))
    parser.add_argument("--faults", nargs="+", choices=DISK_FAULTS, default=DISK_FAULTS)
    options = parser.parse_args()
    results: list[bool] = []
    if "links" in options.parts:
        for size in options.nodes:
            results += measure_links(size, options)
    if "disks" in options.parts:
        results += measure_disks(options)
    print(f"{sum(results)} of {len(results)} cases meet their targets")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
