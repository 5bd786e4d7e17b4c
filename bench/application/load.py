"""Measures the CPU of an operation under load, and watches where a cluster puts the databases."""

import statistics
import time
from collections.abc import Sequence
from typing import NamedTuple

import psycopg

from bench.application.client import Load
from bench.servers import Server, cpu_by_process, cpu_since
from tests.lib.cluster_process import wait_for

WINDOW_SECONDS = 2.5
MOVE_SECONDS = 60
HOMES = "SELECT home, group_id, leaseholder_node_id, vshard_id FROM [SHOW ROUTING] WHERE home <> ''"
LEADERS = "SELECT group_id, leader_id, term FROM [SHOW RAFT GROUPS] ORDER BY 1"


class Cost(NamedTuple):
    """Operations a second, and the microseconds that one costs all processes and the busiest."""

    rate: float
    total_us: float
    busiest_us: float


class Placement(NamedTuple):
    """Each database's group and leader, and each group's leader and term."""

    homes: dict[str, tuple[int, int]]
    leaders: list[tuple[int, int, int]]

    def __str__(self) -> str:
        homes = [f"{name} in group {group} at {node}" for name, (group, node) in self.homes.items()]
        return ", ".join([*homes, f"oracle at {self.leaders[0][1]}"])

    @property
    def is_spread(self) -> bool:
        """Tell whether each database has a leader of its own."""
        return len({node for _, node in self.homes.values()} - {0}) == len(self.homes)


class Watched(NamedTuple):
    """What a cluster did under load. It last moved something ``settled_seconds`` into the load."""

    cost: Cost
    placement: Placement
    settled_seconds: float
    rested_seconds: float


def measure(load: Load, servers: Sequence[Server], seconds: float) -> Cost:
    """Measure the load for so long."""
    started, done, before = time.monotonic(), load.done(), cpu_by_process(servers)
    time.sleep(seconds)
    used, count = cpu_since(before, servers), max(load.done() - done, 1)
    elapsed = time.monotonic() - started
    return Cost(count / elapsed, sum(used) * 1e6 / count, max(used) * 1e6 / count)


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def placement(connection: psycopg.Connection, databases: Sequence[str]) -> Placement:
    """Ask where the homes of some databases are."""
    homes = {name: (group, node or 0) for name, group, node, _ in connection.execute(HOMES)}
    leaders = connection.execute(LEADERS).fetchall()
    return Placement({name: homes[name] for name in databases}, leaders)


def crowd(server: Server, databases: Sequence[str]) -> None:
    """Move all homes into one group, so that the cluster has to move them apart."""
    with server.connect() as connection:
        homes = [row for row in connection.execute(HOMES) if row[0] in databases]
        group, vshards = homes[0][1], ", ".join(str(row[3]) for row in homes)
        connection.execute(f"ALTER CLUSTER MOVE VSHARDS {vshards} TO GROUP {group}")

        def has_moved() -> bool:
            connection.execute("SELECT pg_sleep(0.2)")
            return {each for each, _ in placement(connection, databases).homes.values()} == {group}

        wait_for(has_moved, MOVE_SECONDS, "homes in one group")


def watch(
    load: Load,
    servers: Sequence[Server],
    databases: Sequence[str],
    *,
    rest_seconds: float,
    patience_seconds: float,
) -> Watched:
    """Measure until the databases are spread and nothing has moved for ``rest_seconds``.

    The cost is the median since the last move. The watch ends early if the cluster has not settled
    within ``patience_seconds``.
    """
    started = changed_at = time.monotonic()
    costs: list[Cost] = []
    with servers[0].connect() as connection:
        last = placement(connection, databases)
        print(f"  at first: {last}", flush=True)
        while True:
            cost = measure(load, servers, min(WINDOW_SECONDS, rest_seconds))
            found, now = placement(connection, databases), time.monotonic()
            if found == last:
                costs.append(cost)
            else:
                last, changed_at, costs = found, now, []
                print(f"  after {now - started:.0f} s: {found}", flush=True)
            is_settled = last.is_spread and changed_at - started <= patience_seconds
            if (
                (now - changed_at >= rest_seconds)
                if is_settled
                else now - started > patience_seconds
            ):
                return Watched(
                    median(costs or [cost]), last, changed_at - started, now - changed_at
                )
