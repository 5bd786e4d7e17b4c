"""The limits that Linux's control groups put on this process. Other systems have none."""

from __future__ import annotations

import math
from itertools import product
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

CGROUPS: Final = Path("/sys/fs/cgroup")
OWN_GROUPS: Final = Path("/proc/self/cgroup")
_MEMORY_FILES: Final = ("memory.max", "memory.high", "memory.limit_in_bytes")
_QUOTA_FILES: Final = (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us"))


def memory_limits(cgroups: Path, own: Path) -> Iterator[int]:
    """Yield the bytes that the process's control groups allow, and those that they are in."""
    for group, name in product(_groups("memory", cgroups, own), _MEMORY_FILES):
        try:
            text = (group / name).read_text(encoding="ascii").strip()
        except OSError:
            continue
        if text.isdigit() and int(text) > 0:
            yield int(text)


def core_limits(cgroups: Path, own: Path) -> Iterator[int]:
    """Yield the quotas of the same groups, in whole cores."""
    for group, names in product((cgroups, *_groups("cpu", cgroups, own)), _QUOTA_FILES):
        try:
            quota, period = " ".join((group / name).read_text() for name in names).split()
        except (OSError, ValueError):
            continue
        if quota.isdigit():
            yield math.ceil(int(quota) / int(period))


def _groups(controller: str, cgroups: Path, own: Path) -> Iterator[Path]:
    """Yield the directories in which a controller may have limits for this process.

    Version 1 has a hierarchy for each controller, version 2 one for all. A container may see its
    own group as the root, whatever ``own`` says: then the root's files are there.
    """
    try:
        lines = own.read_text(encoding="utf-8").splitlines()
    except OSError:
        return
    for line in lines:
        _, controllers, path = line.split(":", 2)
        if controllers and controller not in controllers.split(","):
            continue
        for root in (cgroups / controller, cgroups / "unified", cgroups):
            group = root / path.lstrip("/")
            while True:
                yield group
                if group == root or root not in group.parents:
                    break
                group = group.parent
