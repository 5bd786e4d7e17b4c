"""Folders in the store where workers put what exceeds their memory. None outlives its worker."""

from __future__ import annotations

import shutil
from itertools import count
from typing import TYPE_CHECKING, Final

from nodedb.storage.files.log_file import free_bytes

if TYPE_CHECKING:
    from pathlib import Path

_PREFIX: Final = "columns-"
_RESERVES: Final = 2
"""With less than so many reserves free, a node counts as short of space."""


class WorkerFolders:
    """Those of one process. Workers leave ``kept_bytes`` of the disk free."""

    def __init__(self, store: Path, reserve_bytes: int) -> None:
        """Remove the folders that a crash has left."""
        self._store = store.absolute()
        self._numbers = count(1)
        self.kept_bytes = _RESERVES * reserve_bytes
        for left in store.glob(f"{_PREFIX}*"):
            self.remove(str(left))

    def new_path(self) -> str:
        """Name a folder. Its worker makes it when it needs it."""
        return str(self._store / f"{_PREFIX}{next(self._numbers)}")

    def room_bytes(self) -> int:
        """Return how much all workers may still add."""
        return max(0, free_bytes(str(self._store)) - self.kept_bytes)

    def remove(self, path: str) -> None:
        """Remove a worker's folder, if it has made it."""
        shutil.rmtree(path, ignore_errors=True)
