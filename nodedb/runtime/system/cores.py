"""How many cores this process may use, and how busy they are."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from nodedb.runtime.system.control_groups import CGROUPS, OWN_GROUPS, core_limits


def assigned_cores() -> int:
    """Return on how many cores this process may run."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def usable_cores(cgroups: Path = CGROUPS, own: Path = OWN_GROUPS) -> int:
    """Return how many cores this process may use, by its affinity and its control groups."""
    return min((assigned_cores(), *core_limits(cgroups, own)))


def run_queue_seconds() -> float | None:
    """Return how long the main thread has waited for a processor, or None if that is unknown."""
    try:
        # ``Path.read_text`` would make up a tenth of an idle node's work.
        with open("/proc/self/schedstat", "rb", buffering=0) as file:
            _, waited_ns, _ = file.read().split()
    except (OSError, ValueError):
        return None
    return int(waited_ns) / 1e9


def describe_load() -> str:
    """Return the machine's load, and its CPU pressure over ten seconds, as far as it tells them."""
    load, pressure = "unknown", ""
    with contextlib.suppress(OSError):
        load = f"{os.getloadavg()[0]:.1f}"
    with contextlib.suppress(OSError):
        line = Path("/proc/pressure/cpu").read_text(encoding="ascii").partition("\n")[0]
        pressure = f", pressure {line.split()[1].removeprefix('avg10=')} %"
    return f"load {load} on {os.cpu_count() or 1} processors{pressure}"
