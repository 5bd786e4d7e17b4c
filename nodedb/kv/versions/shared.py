"""Replaced versions share their long values with the versions that follow them (ADR 0173).

When one packed row (``nodedb.storage.codecs.packed_rows``) replaces another, ``history`` gets the
old one *shortened*, with a *gap* in the place of each long element that the new row has too::

    header | 0xc1 | the packed row, with gaps          gap:  0xd6 | 4 | CRC-32 of the element:4

A reader fills a gap from the nearest newer version that has none in that column. Collection removes
a version only when no older one can be read, so that one stays while the gap matters (PROTOCOL
rule 185). No references are counted: the last version that has a value simply stays whole.

A hot row has thousands of versions, and a reader would pass them all. So some stay whole, chosen by
their keys: so many that, on average, a reader passes about as many bytes as the whole row has.

The stored form depends only on the two versions, so all replicas have the same bytes.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec
from zlib_ng.zlib_ng import crc32

from nodedb.kv.keys import HEADER_BYTES, is_row_key
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.codecs.packed_rows import PACKED_TAG, elements_of, joined
from nodedb.storage.engine import Space

UNSHARED_BYTES_MAX: Final = 500
"""A version or an element of at most this length is copied."""
VERSION_BYTES_MIN: Final = 512
"""Passing a shortened version costs a reader at least as much as this many bytes of a whole one."""
WHOLE_SHARE_MAX: Final = 0.5
_CRC_LIMIT: Final = 1 << 32
_SHORTENED: Final = b"\xc1"
"""MessagePack never uses this byte."""
_SHORTENED_START: Final = _SHORTENED + bytes((PACKED_TAG, 0, 0))
_GAP: Final = b"\xd6\x04"
_GAP_BYTES: Final = 6
_PASSED_AT_ONCE_MAX: Final = 64
_TIMESTAMP_BYTES: Final = 8


def shortened(stored_key: bytes, old: bytes, payload: bytes) -> bytes:
    """Return what ``history`` keeps under a key for a version that a payload replaces."""
    if (
        len(old) <= max(UNSHARED_BYTES_MAX, HEADER_BYTES)
        or old[HEADER_BYTES] != PACKED_TAG
        or not payload
        or payload[0] != PACKED_TAG
        or not is_row_key(stored_key)
    ):
        return old
    try:
        olds, news = elements_of(old[HEADER_BYTES:]), elements_of(payload)
    except (msgspec.DecodeError, RecursionError):  # Applying never fails for what an entry holds.
        return old
    kept: list[Any] = list(olds)
    has_gaps = False
    for position in range(min(len(olds), len(news))):
        element = olds[position]
        if len(element) > UNSHARED_BYTES_MAX and element == news[position]:
            kept[position], has_gaps = _gap_for(bytes(element)), True
    if not has_gaps:
        return old
    short = old[:HEADER_BYTES] + _SHORTENED + joined(kept)
    share = min(max(len(short), VERSION_BYTES_MIN) / len(old), WHOLE_SHARE_MAX)
    return old if crc32(stored_key) < share * _CRC_LIMIT else short


def is_shortened(key: bytes, version: bytes) -> bool:
    """Tell whether a replaced version has gaps."""
    return version.startswith(_SHORTENED_START, HEADER_BYTES) and is_row_key(key)


def whole_version(rows: Space, history: Space, stored_key: bytes, version: bytes) -> bytes:
    """Return a shortened version as it was written. Raises DamagedValue."""
    whole = filled(version, _newer_versions(rows, history, stored_key))
    if whole is None:
        raise DamagedValue(history.name, stored_key)
    return whole


def filled(version: bytes, newer: Iterable[bytes]) -> bytes | None:
    """Fill a shortened version's gaps from those that follow it, the nearest first.

    Return None if they lack a value, which means that one of them has been lost.
    """
    elements = [bytes(each) for each in _elements_in(version)]
    gaps = [position for position, each in enumerate(elements) if _is_gap(each)]
    for following in newer:
        theirs, left = _elements_in(following), []
        for position in gaps:
            element = bytes(theirs[position]) if position < len(theirs) else b""
            if element == elements[position]:
                left.append(position)
            elif _gap_for(element) == elements[position]:
                elements[position] = element
            else:
                return None
        if not left:
            return version[:HEADER_BYTES] + joined(elements)
        gaps = left
    return None


def _newer_versions(rows: Space, history: Space, stored_key: bytes) -> Iterator[bytes]:
    key, end, limit = stored_key[:-_TIMESTAMP_BYTES], stored_key, 1
    while items := history.scan(key, end, limit, reverse=True):
        for _, value in items:
            yield value
        end, limit = items[-1][0], min(4 * limit, _PASSED_AT_ONCE_MAX)
    if (newest := rows.get(key)) is not None:
        yield newest


def _elements_in(version: bytes) -> list[msgspec.Raw]:
    start = HEADER_BYTES + version.startswith(_SHORTENED, HEADER_BYTES)
    return elements_of(version[start:]) if len(version) > start else []


def _gap_for(element: bytes) -> bytes:
    return _GAP + crc32(element).to_bytes(4, "big")


def _is_gap(element: bytes) -> bool:
    return len(element) == _GAP_BYTES and element.startswith(_GAP)
