"""A worker's use of the store's disk. The store comes first: the worker can be made again."""

from __future__ import annotations

import contextlib
import os
import shutil
import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from nodedb.derived.columns.message import Configure

_WATCH_SECONDS: Final = 0.25


def used_bytes(settings: Configure) -> int:
    """Return the size of the worker's files."""
    total = 0
    with contextlib.suppress(FileNotFoundError), os.scandir(settings.folder) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                total += entry.stat().st_size
    return total


def room_bytes(settings: Configure) -> int:
    """Return the free space beyond what is kept for the store; it may be negative."""
    return shutil.disk_usage(os.path.dirname(settings.folder)).free - settings.kept_bytes


def end_when_short(settings: Configure) -> None:
    """Wait until the store needs the space of the worker's files, and then end the process."""
    while not used_bytes(settings) or room_bytes(settings) >= 0:
        time.sleep(_WATCH_SECONDS)
    shutil.rmtree(settings.folder, ignore_errors=True)
    os._exit(1)
