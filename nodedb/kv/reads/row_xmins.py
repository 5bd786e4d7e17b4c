"""Answers a read of keys with their payloads, or with the ``xmin`` of their rows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import HEADER, HEADER_BYTES
from nodedb.kv.requests import request as r
from nodedb.kv.versions.old_versions import replaced_version
from nodedb.storage.codecs.stamps import xmin_of

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup


def xmin_at(group: DataGroup, key: bytes, timestamp: int) -> int | None:
    """Return the ``xmin`` of a key's row at a timestamp, if any. Raises SnapshotTooOld (72000)."""
    value = group.rows.get(key)
    if value is None:
        group.read(key, timestamp)  # It raises where the row may have been collected.
    elif HEADER.unpack_from(value)[0] > timestamp:
        group.read(key, timestamp)  # The same goes for the version.
        value = replaced_version(group.rows, group.history, key, timestamp)
    if value is None or len(value) == HEADER_BYTES:
        return None
    return xmin_of(HEADER.unpack_from(value)[0], value[HEADER_BYTES:])


def answer_read(group: DataGroup, request: r.Read) -> r.Payloads:
    """Read keys. The caller ensures that no more commits can come at or below the timestamp."""
    timestamp = request.timestamp
    if type(request) is r.Read:
        read = group.read
        return r.Payloads([read(key, timestamp) for key in request.keys])
    xmins = (xmin_at(group, key, timestamp) for key in request.keys)
    return r.Payloads([None if xmin is None else xmin.to_bytes(4, "big") for xmin in xmins])
