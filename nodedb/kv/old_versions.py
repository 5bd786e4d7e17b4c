"""The versions that newer ones have replaced, in the two spaces of ``nodedb.kv.group``."""

from nodedb.kv.keys import HEADER, HEADER_BYTES, history_key, history_timestamp
from nodedb.storage.engine import Space


def replaced_version(history: Space, key: bytes, timestamp: int) -> bytes | None:
    """Return the value that a key had at a timestamp, if another has replaced it since."""
    wanted = history_key(key, timestamp)
    found = history.scan(wanted, key + b"\xff" * 9, 1)
    if not found:
        return None
    stored_key, value = found[0]
    if len(stored_key) != len(wanted) or not stored_key.startswith(key):
        return None
    return value


def collect_replaced(
    rows: Space, history: Space, watermark: int, position: bytes, limit: int
) -> tuple[bytes | None, int]:
    """Remove what nobody can read of some entries; returns where to go on, and how many went."""
    items = history.scan(position, b"\xff" * 16, limit)
    removed = 0
    newer_key, newer_timestamp = b"", 0
    for stored_key, _ in items:
        key = stored_key[:-8]
        if key != newer_key:
            newer_key = key
            newer_timestamp = _version_above(rows, history, key, history_timestamp(stored_key))
        if newer_timestamp <= watermark:
            history.delete(stored_key)
            removed += 1
        newer_timestamp = history_timestamp(stored_key)
    for key in {stored_key[:-8] for stored_key, _ in items}:
        _drop_tombstone(rows, history, watermark, key)
    return (items[-1][0] + b"\0" if len(items) == limit else None), removed


def _version_above(rows: Space, history: Space, key: bytes, timestamp: int) -> int:
    """Return the commit timestamp of the version that replaced the one at ``timestamp``."""
    above = history.scan(key + b"\0" * 8, history_key(key, timestamp), 1, reverse=True)
    if above and len(above[0][0]) == len(key) + 8 and above[0][0].startswith(key):
        return history_timestamp(above[0][0])
    newest = rows.get(key)
    assert newest is not None, "history without a newest version"
    newest_timestamp: int = HEADER.unpack_from(newest)[0]
    return newest_timestamp


def _drop_tombstone(rows: Space, history: Space, watermark: int, key: bytes) -> None:
    value = rows.get(key)
    if value is None or len(value) > HEADER_BYTES or HEADER.unpack_from(value)[0] > watermark:
        return
    if not history.scan(key + b"\0" * 8, key + b"\xff" * 9, 1):
        rows.delete(key)
