"""The file of a ``runtime.health.ring.RecordRing``. It holds no descriptor between two writes."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path


class RingFile:
    """Implements ``nodedb.runtime.health.ring.RingSlots``."""

    def __init__(self, path: Path) -> None:
        self.name = str(path)

    def read(self, byte_count: int) -> bytes:
        """Return its beginning; nothing if it is not there."""
        try:
            with open(self.name, "rb") as file:
                return file.read(byte_count)
        except FileNotFoundError:
            return b""

    def write(self, offset: int, data: bytes) -> None:
        """Replace a part of it."""
        descriptor = os.open(self.name, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            os.pwrite(descriptor, data, offset)
        finally:
            os.close(descriptor)
