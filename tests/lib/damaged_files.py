"""Damages the files of a node's store at random places that are in use, also while it runs."""

from __future__ import annotations

import contextlib
import os
import time
from collections import deque
from functools import lru_cache
from typing import TYPE_CHECKING

from nodedb.runtime.errors import StoreCorrupted
from nodedb.storage.files.log_file import RealLogFile
from nodedb.storage.lmdb.page_check import _PageCheck
from tests.lib.cluster_process import http, query, wait_for

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path
    from random import Random

    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

PAGE_BYTES = 4096
UNAIMED_SHARE = 0.05
AIM_SECONDS = 2.0
"""For so long the pages that were found in use are taken to be so."""


def data_file(store: Path) -> Path:
    return store / "data" / "data.mdb"


def any_file(store: Path, chance: Random) -> Path:
    """Choose the data file, a segment of the log or another file, the first most often."""
    files = sorted(path for path in store.rglob("*") if path.is_file())
    logs = [path for path in files if path.parent.name == "log"]
    return chance.choice(chance.choices([[data_file(store)], logs or files, files], (7, 2, 1))[0])


def flip_bit(path: Path, chance: Random) -> bool:
    """Flip one bit, nearly always in a byte that is in use. False if there is nothing to hit."""
    with contextlib.suppress(FileNotFoundError), path.open("r+b", buffering=0) as file:
        if (start := _page_start(path, chance)) is not None:
            page = os.pread(file.fileno(), PAGE_BYTES, start)
            # A zero between two others is a byte of a number, and no padding.
            used = [at for at in range(len(page)) if any(page[max(at - 4, 0) : at + 1])]
            if page:
                at = chance.choice(used or range(len(page)))
                os.pwrite(file.fileno(), bytes([page[at] ^ 1 << chance.randrange(8)]), start + at)
                return True
    return False


def zero_page(path: Path, chance: Random) -> bool:
    """Overwrite one page with zeros, nearly always one in use. False if there is nothing to hit."""
    with contextlib.suppress(FileNotFoundError), path.open("r+b", buffering=0) as file:
        if (start := _page_start(path, chance)) is not None:
            os.pwrite(file.fileno(), bytes(len(os.pread(file.fileno(), PAGE_BYTES, start))), start)
            return True
    return False


def make_lead(cluster: ClusterProcess, node: NodeProcess, seconds: float = 60.0) -> None:
    """Have a node lead every group, now and whenever it can. Nodes need ``--fault-injection``."""
    ids = dict(zip(cluster.nodes, cluster.node_ids(), strict=True))
    for other, node_id in ids.items():
        query(node, f"ALTER NODE {node_id} SET may_lead = {'on' if other is node else 'off'}")
    wait_for(lambda: takes_lead(cluster, node), seconds, "lead of all groups")


def takes_lead(cluster: ClusterProcess, node: NodeProcess) -> bool:
    """Tell whether a node leads every group. If not, have them handed to it without a back-off."""
    roles = query(node, "SELECT group_id, role FROM [SHOW RAFT GROUPS]")
    if all(role == "leader" for _, role in roles):
        return True
    target = http(node, "/cluster/info")[1]["node_id"]
    transfers = [
        {"group": group_id, "target": target} for group_id, role in roles if role != "leader"
    ]
    for other in cluster.nodes:
        if other is not node:
            http(other, "/debug/fault", {"transfer": transfers})
    return False


class _FreePages(_PageCheck):
    free: frozenset[int] = frozenset()

    def _claim_free(self, value: bytes) -> None:
        count, *numbers = memoryview(value).cast("Q")
        self.free |= set(numbers[:count])


def _page_start(path: Path, chance: Random) -> int | None:
    status = path.stat()
    starts: Sequence[int] = range(0, status.st_size, PAGE_BYTES)
    if chance.random() >= UNAIMED_SHARE:
        starts = _aims(path, status.st_ino, int(time.monotonic() / AIM_SECONDS)) or starts
    return chance.choice(starts) if starts else None


@lru_cache(maxsize=16)
def _aims(path: Path, _inode: int, _period: int) -> list[int]:
    """Return where the pages in use begin."""
    data, blank = path.read_bytes(), bytes(PAGE_BYTES)
    starts = [at for at in range(0, len(data), PAGE_BYTES) if not data.startswith(blank, at)]
    return _used_pages(path, starts) if path.name == "data.mdb" else starts


def _used_pages(path: Path, starts: list[int]) -> list[int]:
    """Leave out the pages that LMDB lists as free, as far as earlier damage lets that be read."""
    with path.open("rb") as file:
        check = _FreePages(RealLogFile(path.name, file.fileno()), str(path))
        with contextlib.suppress(StoreCorrupted, TypeError, ValueError):
            deque(check.run(is_thorough=False), maxlen=0)
    return [start for start in starts if start // PAGE_BYTES not in check.free]
