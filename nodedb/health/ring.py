"""The newest records of a kind: in memory, and in a file that never outgrows its slots.

A slot is ``crc32 | format | sequence | length | record``; record n lies in slot n modulo their
count. Nothing is fsynced, and nothing here raises: a slot that is torn or of another format is
left out, and what a full disk refuses is still in memory.
"""

from __future__ import annotations

import logging
import os
import struct
from collections import deque
from typing import TYPE_CHECKING, Final
from zlib import crc32

if TYPE_CHECKING:
    from pathlib import Path

_LOGGER: Final = logging.getLogger("nodedb.health")
RING_FORMAT: Final = 1
_CRC: Final = struct.Struct("<I")
_HEAD: Final = struct.Struct("<BQH")


class RecordRing:
    """At most ``count`` records of at most ``record_bytes`` each."""

    def __init__(self, count: int, record_bytes: int) -> None:
        self._count = count
        self._record_bytes = record_bytes
        self._slot_bytes = _CRC.size + _HEAD.size + record_bytes
        self._records: deque[bytes] = deque(maxlen=count)
        self._sequence = 0
        self._path: Path | None = None
        self._is_read = True
        self._has_complained = False

    def keep_in(self, path: Path) -> None:
        """Use a file from now on. It is read when first needed, so that no start waits for it."""
        self._path, self._is_read = path, False

    def records(self) -> list[bytes]:
        """Return all, oldest first."""
        self._read()
        return list(self._records)

    def append(self, record: bytes) -> None:
        """Add one in the place of the oldest."""
        assert len(record) <= self._record_bytes, len(record)
        self._read()
        self._records.append(record)
        if self._path is not None:
            self._write(self._path, record)

    def _write(self, path: Path, record: bytes) -> None:
        body = _HEAD.pack(RING_FORMAT, self._sequence, len(record)) + record
        offset = self._sequence % self._count * self._slot_bytes
        self._sequence += 1
        try:
            descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                os.pwrite(descriptor, _CRC.pack(crc32(body)) + body, offset)
            finally:
                os.close(descriptor)
        except OSError as error:
            self._complain(error)

    def _read(self) -> None:
        if self._is_read or self._path is None:
            return
        self._is_read = True
        data = b""
        try:
            with self._path.open("rb") as file:
                data = file.read(self._count * self._slot_bytes)
        except FileNotFoundError:
            pass
        except OSError as error:
            self._complain(error)
        found = []
        for start in range(0, len(data) - _CRC.size - _HEAD.size + 1, self._slot_bytes):
            head = start + _CRC.size
            version, sequence, length = _HEAD.unpack_from(data, head)
            body = data[head : head + _HEAD.size + length]
            if version == RING_FORMAT and (crc32(body),) == _CRC.unpack_from(data, start):
                found.append((sequence, body[_HEAD.size :]))
        found.sort()
        self._sequence = found[-1][0] + 1 if found else 0
        early = list(self._records)
        self._records = deque((record for _, record in found), self._count)
        for record in early:
            self.append(record)

    def _complain(self, error: OSError) -> None:
        if not self._has_complained:
            self._has_complained = True
            _LOGGER.warning('"%s" may not outlast a restart: %s', self._path, error.strerror)
