"""Control groups that limit the memory of one node each, as a container does.

They are made below the benchmark's own group, and removed afterwards. Version 2 allows no limits
below a group that has processes, so there the caller names an empty group that is delegated to it.
"""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.servers import Unavailable
from nodedb.runtime.system.control_groups import CGROUPS
from tests.lib.cluster_process import wait_for

END_SECONDS = 30
_ADVICE = "name a group that has the memory controller for its children in --control-group"


def own_group() -> Path:
    """Return the folder of the group that limits this process's memory."""
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {name: path.lstrip("/") for _, names, path in lines for name in names.split(",")}
    return CGROUPS / "memory" / paths["memory"] if "memory" in paths else CGROUPS / paths[""]


def set_limit(group: Path, limit_bytes: int) -> None:
    """Limit a group's memory, cached files included, and allow it no swap. Raises Unavailable."""
    for memory, swap, swap_bytes in (
        ("memory.max", "memory.swap.max", 0),
        ("memory.limit_in_bytes", "memory.memsw.limit_in_bytes", limit_bytes),
    ):
        if (group / memory).exists():
            (group / memory).write_text(str(limit_bytes))
            if (group / swap).exists():
                (group / swap).write_text(str(swap_bytes))
            return
    raise Unavailable(f"{group} cannot limit memory: {_ADVICE}")


def kill_count(group: Path) -> int:
    """Return how many of a group's processes the kernel has ended for lack of memory."""
    files = filter(Path.exists, (group / "memory.events", group / "memory.oom_control"))
    counts = dict(line.split() for file in files for line in file.read_text().splitlines())
    return int(counts.get("oom_kill", 0))


def inside(group: Path, program: Sequence[str]) -> list[str]:
    """Return a command that joins a group and becomes a program, which so sees its limit."""
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs"), *program]


@contextlib.contextmanager
def memory_group(parent: Path, name: str, limit_bytes: int) -> Iterator[Path]:
    """Make a group for a block, which fails if a process was killed. Raises Unavailable."""
    group = parent / f"bench-{os.getpid()}-{name}"
    try:
        group.mkdir()
    except OSError as error:
        raise Unavailable(f"no control group can be made ({error}): {_ADVICE}") from error
    try:
        set_limit(group, limit_bytes)
        yield group
    finally:
        killed, members = kill_count(group), group / "cgroup.procs"
        if members.exists():
            wait_for(lambda: not members.read_text(), END_SECONDS, f"the end of {name}'s workers")
        group.rmdir()
        if killed:
            raise RuntimeError(f"the kernel has killed {killed} of {name}'s processes at its limit")
