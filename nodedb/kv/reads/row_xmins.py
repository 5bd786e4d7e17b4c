"""Answers a read of keys with their payloads, or with the versions of their rows."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import HEADER, HEADER_BYTES
from nodedb.kv.requests import request as r
from nodedb.kv.versions.old_versions import replaced_version
from nodedb.storage.codecs.stamps import xmin_and_serial

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup

Version = tuple[int, int, int]
"""A row version's ``xmin``, serial and commit timestamp. An older leader gives 0 for the last.
A tombstone has 0 for the first two."""
_VERSION: Final = struct.Struct(">IIQ")
_XMIN_BYTES: Final = 4


def version_at(group: DataGroup, key: bytes, timestamp: int) -> Version | None:
    """Return the version of a key's row at a timestamp, if any. Raises SnapshotTooOld (72000)."""
    value = group.rows.get(key)
    if value is None:
        group.read(key, timestamp)  # It raises where the row may have been collected.
    elif HEADER.unpack_from(value)[0] > timestamp:
        group.read(key, timestamp)  # The same goes for the version.
        value = replaced_version(group.rows, group.history, key, timestamp)
    if value is None:
        return None
    committed = HEADER.unpack_from(value)[0]
    if len(value) == HEADER_BYTES:
        return 0, 0, committed
    return *xmin_and_serial(committed, value[HEADER_BYTES:]), committed


def version_in(answer: bytes) -> Version:
    """Decode one payload of the answer to ``ReadXmins``."""
    if len(answer) == _XMIN_BYTES:
        xmin = int.from_bytes(answer, "big")
        return xmin, xmin, 0
    return _VERSION.unpack(answer)


def _answer(version: Version, request: r.ReadXmins) -> bytes | None:
    whole = _VERSION.pack(*version)
    if request.with_timestamps:
        return whole
    return whole[:_XMIN_BYTES] if version[0] else None


def answer_read(group: DataGroup, request: r.Read) -> r.Payloads:
    """Read keys. The caller ensures that no more commits can come at or below the timestamp."""
    timestamp = request.timestamp
    if not isinstance(request, r.ReadXmins):
        read = group.read
        return r.Payloads([read(key, timestamp) for key in request.keys])
    versions = (version_at(group, key, timestamp) for key in request.keys)
    return r.Payloads([None if each is None else _answer(each, request) for each in versions])
