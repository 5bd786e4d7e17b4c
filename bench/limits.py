"""Processes that are held to a share of a core, as if each had a small machine to itself.

For root, by control groups of version 1 that are made for the purpose and removed afterwards.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from bench.servers import Unavailable

CONTROL_GROUPS = Path("/sys/fs/cgroup/cpu")


@contextlib.contextmanager
def limited(process_ids: Iterable[int], cores: float, period_us: int) -> Iterator[None]:
    """Give each process so many cores and no more, if it is above 0. Raises Unavailable."""
    with contextlib.ExitStack() as stack:
        for process_id in process_ids if cores else ():
            folder = CONTROL_GROUPS / f"bench-{process_id}"
            try:
                folder.mkdir()
            except OSError as error:
                raise Unavailable(f"no control group can be made ({error}): --cores 0") from error
            stack.callback(_remove, folder)
            (folder / "cpu.cfs_period_us").write_text(str(period_us))
            (folder / "cpu.cfs_quota_us").write_text(str(round(period_us * cores)))
            (folder / "cgroup.procs").write_text(str(process_id))
        yield


def _remove(folder: Path) -> None:
    for process_id in (folder / "cgroup.procs").read_text().split():
        with contextlib.suppress(ProcessLookupError):
            (CONTROL_GROUPS / "cgroup.procs").write_text(process_id)
    folder.rmdir()


def stolen_seconds() -> float:
    """Return how long the cores of this virtual machine, together, have waited for their host."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")
