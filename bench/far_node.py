"""What one far node costs NOTIFY and temporary tables: ``python -m bench.far_node``.

Three nodes run on this machine, and one that leads nothing of the work is 100 ms away in each
direction. Each workload runs in turns with and without the delay, so that a busy machine slows both
alike. The command exits with 1 if a workload keeps less than 0.7 of its rate, or if a listener at
the far node misses a notification.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Final

from tests.lib.cluster_process import query
from tests.lib.far_node import bystander, delayed
from tests.lib.servers import default_cluster

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

DELAY_SECONDS: Final = 0.1
SHARE_MIN: Final = 0.7
HEARING_SECONDS: Final = 30.0
NOTIFYING: Final = ("INSERT INTO jobs VALUES (1); NOTIFY jobs",)
TEMPORARY: Final = (
    "CREATE TEMP TABLE scratch (id int PRIMARY KEY)",
    "INSERT INTO scratch VALUES (1)",
    "SELECT count(*) FROM scratch",
    "DROP TABLE scratch",
)
WORKLOADS: Final = (
    ("NOTIFY", NOTIFYING, False),
    ("NOTIFY, far listener", NOTIFYING, True),
    ("temporary table", TEMPORARY, False),
)


def run(
    nodes: list[NodeProcess], texts: tuple[str, ...], clients: int, seconds: float
) -> list[float]:
    """Repeat the statements in each client. Returns how often they ran, and how long that took."""

    def repeat(number: int) -> tuple[int, float]:
        with nodes[number % len(nodes)].connect() as connection:
            count, began = 0, time.monotonic()
            while time.monotonic() < began + seconds:
                for text in texts:
                    connection.execute(text)
                count += 1
            return count, time.monotonic() - began

    with ThreadPoolExecutor(clients) as pool:
        counts, times = zip(*pool.map(repeat, range(clients)), strict=True)
    return [sum(counts), max(times)]


def compare(
    near: list[NodeProcess], far: NodeProcess, texts: tuple[str, ...], clients: int, seconds: float
) -> tuple[float, float, int]:
    """Return the rates without and with the delay, and the number of all repetitions."""
    counts, times = [0.0, 0.0], [0.0, 0.0]
    for is_far in (False, True, True, False):
        with delayed(far, DELAY_SECONDS) if is_far else contextlib.nullcontext():
            count, took = run(near, texts, clients, seconds / 2)
        counts[is_far] += count
        times[is_far] += took
    return counts[0] / times[0], counts[1] / times[1], int(sum(counts))


def main() -> int:
    """Print the rates, and return 1 if a target is missed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=4.0, help="for each rate")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 8])
    options = parser.parse_args()
    is_missed = False
    with (
        tempfile.TemporaryDirectory() as folder,
        default_cluster(Path(folder), "--fault-injection") as cluster,
    ):
        far = bystander(cluster)
        near = [node for node in cluster.nodes if node is not far]
        query(near[0], "CREATE TABLE jobs (kind int)")
        run(near, NOTIFYING + TEMPORARY, 2, 0.5)
        print(f"{'per second':22} {'clients':>7} {'near':>7} {'far':>7} {'kept':>6}")
        for name, texts, listens in WORKLOADS:
            for clients in options.clients:
                with far.connect() as listener:
                    if listens:
                        listener.execute("LISTEN jobs")
                    usual, slowed, count = compare(near, far, texts, clients, options.seconds)
                    heard = listener.notifies(timeout=HEARING_SECONDS, stop_after=count)
                    missing = count - len(list(heard)) if listens else 0
                share = slowed / usual
                miss = "  MISSED" if share < SHARE_MIN or missing else ""
                miss += f" ({missing} not heard)" if missing else ""
                print(f"{name:22} {clients:7} {usual:7.0f} {slowed:7.0f} {share:6.2f}{miss}")
                is_missed |= bool(miss)
    return int(is_missed)


if __name__ == "__main__":
    sys.exit(main())
