"""Measures the rate of running servers while each of their processes has a share of a core."""

import contextlib
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.limits import limited, stolen_seconds
from bench.servers import Server, cpu_seconds, find_program

PERIOD_US = 4000
WARM_UP_SECONDS = 2
_PROGRESS = re.compile(r"^progress: (\S+) s, (\S+) tps", re.MULTILINE)

Clients = Callable[[int], float]
"""Works for ``WARM_UP_SECONDS`` and then for so many seconds, and returns the rate of the latter."""


class Throughput(NamedTuple):
    """Operations a second, microseconds of CPU for each, and the busiest process's part of them."""

    rate: float
    cpu_us: float = 0.0
    busiest: float = 0.0
    stolen_cores: float = 0.0


def median(runs: Sequence[Throughput]) -> Throughput:
    return Throughput(*map(statistics.median, zip(*runs, strict=True)))


def process_ids(servers: Sequence[Server]) -> list[int]:
    """Return the nodes' processes, and those that they have started."""
    roots = [server.process_id for server in servers]
    children = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(path.read_text().rsplit(")", 1)[1].split()[1]) in roots:
                children.append(int(path.parent.name))
    return roots + children


def measure(clients: Sequence[Clients], ids: list[int], seconds: int, cores: float) -> Throughput:
    """Run all clients at once. The processes are limited and timed once the clients are at work."""
    with ThreadPoolExecutor(len(clients)) as pool:
        loads = [pool.submit(each, seconds) for each in clients]
        time.sleep(WARM_UP_SECONDS - 0.5)
        with limited(ids, cores, PERIOD_US):
            time.sleep(0.5)
            before = [cpu_seconds(each) for each in ids]
            stolen_before = stolen_seconds()
            time.sleep(seconds)
            stolen = (stolen_seconds() - stolen_before) / seconds
            used = [cpu_seconds(each) - start for each, start in zip(ids, before, strict=True)]
            rate = sum(load.result() for load in loads)
    return Throughput(rate, sum(used) * 1e6 / (rate * seconds), max(used) / sum(used), stolen)


def pgbench(server: Server, count: int, arguments: Sequence[str], script: str = "") -> Clients:
    """Return so many clients with prepared statements. ``script`` is what ``-f -`` reads."""

    def run(seconds: int) -> float:
        command = [find_program("pgbench"), "-n", "-M", "prepared", "-P", "1", "-c", str(count)]
        done = subprocess.run(
            [*command, "-T", str(WARM_UP_SECONDS + seconds + 1), *arguments],
            input=script,
            env=server.environment(),
            capture_output=True,
            text=True,
            timeout=seconds * 4 + 60,
            check=False,
        )
        reports = [(float(at), float(rate)) for at, rate in _PROGRESS.findall(done.stderr)]
        rates = [rate for at, rate in reports if 0 < round(at) - WARM_UP_SECONDS <= seconds]
        if done.returncode or not rates:
            raise RuntimeError(f"pgbench: {done.stderr.strip()[-800:]}")
        return statistics.mean(rates)

    return run
