"""txid_snapshot and pg_snapshot. A datum is the text ``xmin:xmax:xip,...``, without repetitions.

Source: PostgreSQL docs, "Transaction ID and Snapshot Information Functions".
"""

import re
import struct
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from sql.errors import InvalidBinaryRepresentation, InvalidTextRepresentation

_NUMBER: Final = r"\s*\+?\d{1,20}"
_FORM: Final = re.compile(rf"({_NUMBER}):({_NUMBER}):((?:{_NUMBER},)*(?:{_NUMBER})?)", re.ASCII)
_HEAD: Final = struct.Struct(">iQQ")
_NUMBER_BYTES: Final = 8


class SnapshotParts(NamedTuple):
    """All below ``xmin`` have ended, none from ``xmax`` on; between, all but ``running``."""

    xmin: int
    xmax: int
    running: Sequence[int]

    def is_valid(self) -> bool:
        """Tell whether the numbers are in order."""
        numbers = (self.xmin, *self.running, self.xmax)
        return (
            0 < self.xmin <= self.xmax < 1 << 63
            and all(a <= b for a, b in pairwise(numbers))
            and self.xmax not in self.running
        )

    def text(self) -> str:
        """Return the datum."""
        return f"{self.xmin}:{self.xmax}:{','.join(map(str, dict.fromkeys(self.running)))}"


def snapshot_parts(value: str) -> SnapshotParts:
    """Take a datum apart."""
    xmin, xmax, running = value.split(":")
    return SnapshotParts(int(xmin), int(xmax), [int(n) for n in running.split(",") if n])


def snapshot_in(text: str) -> str:
    """Read either type."""
    if _FORM.fullmatch(text) is None or not (parts := snapshot_parts(text)).is_valid():
        raise InvalidTextRepresentation(f'invalid input syntax for type pg_snapshot: "{text}"')
    return parts.text()


def snapshot_send(value: str) -> bytes:
    """Write the count of the running, xmin, xmax, and those."""
    xmin, xmax, running = snapshot_parts(value)
    return _HEAD.pack(len(running), xmin, xmax) + struct.pack(f">{len(running)}Q", *running)


def snapshot_recv(data: bytes) -> str:
    """Read that."""
    if len(data) >= _HEAD.size:
        count, xmin, xmax = _HEAD.unpack_from(data)
        if len(data) - _HEAD.size == count * _NUMBER_BYTES:
            parts = SnapshotParts(xmin, xmax, struct.unpack_from(f">{count}Q", data, _HEAD.size))
            if parts.is_valid():
                return parts.text()
    raise InvalidBinaryRepresentation("invalid external pg_snapshot data")
