"""Does it help to move a hot vshard, or to split a hot group? Three nodes, 90 % of the load there.

One distribution key is hot; its vshard is first in the data group led by the node that leads the
metadata group too. Then it is moved to another group (``ALTER CLUSTER MOVE VSHARDS``), and back,
again and again. With ``--split`` six keys of that group are hot, and the group is split and merged
in turn. Clients are connected to that first node, or, with ``--everywhere``, as many to each node.
Printed are transactions a second before and after, each node's share of a core, and the ratio.

All three nodes share the machine's cores, with the clients too. ``--cores 0.5`` gives each node
half a core of its own, as if it had a machine to itself (for root, by control groups).
"""

from __future__ import annotations

import argparse
import os
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

from bench.clusters import nodedb_cluster
from bench.limits import limited
from bench.servers import cpu_seconds
from bench.side_by_side import pgbench

if TYPE_CHECKING:
    import psycopg

    from bench.clusters import System
    from bench.servers import Server
    from bench.side_by_side import Measure

PERIOD_US = 10_000
TENANTS = 140
STATEMENTS = {
    "aggregate": "SELECT sum(amount) FROM purchase WHERE tenant = :tenant;",
    "get": "SELECT amount FROM purchase WHERE tenant = :tenant AND id = :id;",
    "update": "UPDATE purchase SET amount = amount + 1 WHERE tenant = :tenant AND id = :id;",
}


def script(statement: str, rows: int, hot: list[int]) -> str:
    """Return a script of pgbench whose statement concerns a hot tenant nine times of ten."""
    chosen = " ".join(f"when :pick = {place} then {tenant}" for place, tenant in enumerate(hot))
    lines = [
        "\\set dice random(1, 10)",
        f"\\set id random(1, {rows})",
        f"\\set pick random(0, {len(hot) - 1})",
        f"\\set other random(1, {TENANTS})",
        f"\\set tenant case when :dice = 1 then :other {chosen} end",
        STATEMENTS[statement],
    ]
    return "\n".join(lines) + "\n"


def fill(connection: psycopg.Connection, rows: int) -> dict[int, tuple[int, int]]:
    """Make the table; returns each tenant's vshard and data group."""
    connection.execute(
        "CREATE TABLE purchase (tenant int, id int, amount int, PRIMARY KEY (tenant, id))"
        " WITH (distribute_by = 'tenant')"
    )
    connection.execute(
        "INSERT INTO purchase SELECT t, i, i"
        f" FROM generate_series(1, {TENANTS}) t, generate_series(1, {rows}) i"
    )
    found: dict[int, tuple[int, int]] = {}
    for tenant in range(1, TENANTS + 1):
        row = connection.execute(f"SHOW ROUTING FOR TABLE purchase KEY ({tenant})").fetchone()
        assert row is not None
        found[tenant] = int(row[0]), int(row[1])
    return found


def places(connection: psycopg.Connection, system: System) -> tuple[int, int]:
    """Return the data group led where statements run, and one that is led elsewhere."""
    text = "SELECT group_id, leader_id FROM [SHOW RAFT GROUPS] WHERE group_id > 0 ORDER BY group_id"
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        led = dict(connection.execute(text).fetchall())
        other = next((group for group, leader in led.items() if leader != led[1]), 0)
        if all(led.values()) and other:
            return 1, other
        time.sleep(0.1)
    raise RuntimeError(f"one node leads all groups of {system.name}")


def moved(connection: psycopg.Connection, order: str) -> float:
    """Order a move and wait for its end; returns the seconds."""
    started = time.monotonic()
    connection.execute(order)
    while connection.execute("SHOW MIGRATIONS").fetchall():
        time.sleep(0.05)
    return time.monotonic() - started


def measure_all(measure: Measure, servers: list[Server], seconds: float) -> float:
    """Run the load at several servers at once; returns the sum."""
    with ThreadPoolExecutor(len(servers)) as pool:
        return sum(pool.map(lambda server: measure(server, seconds).rate, servers))


def main() -> None:
    """Measure both places in turn, and compare."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--statement", choices=STATEMENTS, default="aggregate")
    parser.add_argument("--rows", type=int, default=200, help="of each tenant")
    parser.add_argument("--clients", type=int, default=8, help="of each node that has some")
    parser.add_argument("--everywhere", action="store_true", help="clients at all three nodes")
    parser.add_argument("--cores", type=float, default=0.0, help="of each node; 0: all share")
    parser.add_argument("--seconds", type=float, default=5.0)
    parser.add_argument("--split", action="store_true", help="a hot group, which is split")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        folder = Path(directory)
        with (
            nodedb_cluster(folder / "cluster", 3) as system,
            limited([each.process_id for each in system.members], options.cores, PERIOD_US),
            system.leader().connect() as admin,
        ):
            tenants = fill(admin, options.rows)
            here, elsewhere = places(admin, system)
            hot = [tenant for tenant, (_, group_id) in tenants.items() if group_id == here]
            load = folder / "load.sql"
            load.write_text(
                script(options.statement, options.rows, hot[: 6 if options.split else 1])
            )
            measure = pgbench("-M", "prepared", "-f", str(load), clients=options.clients)
            vshard = tenants[hot[0]][0]
            orders = [
                f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {here}",
                f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {elsewhere}",
            ]
            admin.execute("ALTER CLUSTER SET rebalance_interval = 0")
            if options.split:
                orders = [f"ALTER GROUP 4 MERGE INTO {here}", f"ALTER GROUP {here} SPLIT"]
                moved(admin, orders[1])
            servers = system.members if options.everywhere else [system.leader()]
            measure_all(measure, servers, options.seconds)
            rates: list[list[float]] = [[], []]
            for _ in range(options.rounds):
                for order, found in zip(orders, rates, strict=True):
                    seconds = moved(admin, order)
                    before = [cpu_seconds(member.process_id) for member in system.members]
                    found.append(measure_all(measure, servers, options.seconds))
                    after = [cpu_seconds(member.process_id) for member in system.members]
                    shares = [(b - a) / options.seconds for a, b in zip(before, after, strict=True)]
                    shown = " ".join(f"{share:.0%}" for share in shares)
                    print(
                        f"{order} ({seconds:.1f} s): {found[-1]:,.0f} a second; CPU {shown}",
                        flush=True,
                    )
    start, end = (statistics.median(found) for found in rates)
    print(
        f"{options.statement}: {start:,.0f} a second, {end:,.0f} after {orders[1]}:"
        f" {end / start:.2f} ({os.cpu_count()} cores)"
    )


if __name__ == "__main__":
    main()
