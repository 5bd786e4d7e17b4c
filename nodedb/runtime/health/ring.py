"""The newest records of a kind: in memory, and in a file that never outgrows its slots.

A slot is ``crc32 | format | sequence | length | record``; record n lies in slot n modulo their
count. Nothing is fsynced, and nothing here raises: a slot that is torn or of another format is
left out, and what a full disk refuses is still in memory.
"""

from __future__ import annotations

import logging
import struct
from collections import deque
from typing import Final, Protocol
from zlib import crc32

_LOGGER: Final = logging.getLogger("nodedb.health")
RING_FORMAT: Final = 1
_CRC: Final = struct.Struct("<I")
_HEAD: Final = struct.Struct("<BQH")


class RingSlots(Protocol):
    """Where the slots lie; reading and writing raise OSError."""

    name: str

    def read(self, byte_count: int) -> bytes:
        """Return so many bytes from the beginning, or fewer."""

    def write(self, offset: int, data: bytes) -> None:
        """Replace bytes at any place."""


class RecordRing:
    """At most ``count`` records of at most ``record_bytes`` each."""

    def __init__(self, count: int, record_bytes: int) -> None:
        self._count = count
        self._record_bytes = record_bytes
        self._slot_bytes = _CRC.size + _HEAD.size + record_bytes
        self._records: deque[bytes] = deque(maxlen=count)
        self._sequence = 0
        self._file: RingSlots | None = None
        self._is_read = True
        self._has_complained = False

    def keep_in(self, file: RingSlots) -> None:
        """Use a file from now on. It is read when first needed, so that no start waits for it."""
        self._file, self._is_read = file, False

    def records(self) -> list[bytes]:
        """Return all, oldest first."""
        self._read()
        return list(self._records)

    def append(self, record: bytes) -> None:
        """Add one in the place of the oldest."""
        assert len(record) <= self._record_bytes, len(record)
        self._read()
        self._records.append(record)
        if self._file is not None:
            self._write(self._file, record)

    def _write(self, file: RingSlots, record: bytes) -> None:
        body = _HEAD.pack(RING_FORMAT, self._sequence, len(record)) + record
        offset = self._sequence % self._count * self._slot_bytes
        self._sequence += 1
        try:
            file.write(offset, _CRC.pack(crc32(body)) + body)
        except OSError as error:
            self._complain(file, error)

    def _read(self) -> None:
        if self._is_read or self._file is None:
            return
        self._is_read = True
        data = b""
        try:
            data = self._file.read(self._count * self._slot_bytes)
        except OSError as error:
            self._complain(self._file, error)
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

    def _complain(self, file: RingSlots, error: OSError) -> None:
        if not self._has_complained:
            self._has_complained = True
            _LOGGER.warning('"%s" may not outlast a restart: %s', file.name, error.strerror)
