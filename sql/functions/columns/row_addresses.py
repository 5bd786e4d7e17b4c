"""The ``ctid`` of an integer key, and where a ``tid`` that names a page stands (ADR 0102).

A ``tid`` is either the address of a row or the address of a page. Rows have blocks that no table
reaches by its size. Compared with the address of a page, every row lies between (0,1) and (0,2).

| block | meaning |
| --- | --- |
| below 0 | an integer key below -2^31, minus 2^64 |
| 0 to 2^30 - 1 | a page |
| 2^30 to 2^31 - 2 | an integer key from -2^31 to 2^44 - 1 |
| 2^31 - 1 to 2^32 - 1 | a page: what clients write for "up to the end" |
| from 2^48 | any other key, plus 2^64 |

In a hierarchy, the rows of different members must not share an address. There only the keys of 32
bits are in the middle, each member's in a zone of its own. A longer key has the zone appended.

Only the rows in the middle have a binary form. Their blocks and offsets leave the sign bit clear,
for DuckDB reads both as signed numbers.
"""

from __future__ import annotations

from typing import Final, NamedTuple

Tid = tuple[int, int]

WIDE: Final = 1 << 64
ZONE_COUNT: Final = 4093
"""Members of a hierarchy count their keys from different blocks, so that their ctids differ."""
_ZONE_KEYS: Final = 1 << 32
_FIRST_BLOCK: Final = 1 << 30
_END_BLOCK: Final = (1 << 31) - 1
_OFFSETS: Final = (1 << 15) - 1
_FIRST_KEY: Final = -(1 << 31)
_END_KEY: Final = 1 << 44
_BEFORE_ROWS: Final = (0, 1)
_EARLIER_BIAS: Final = 1 << 31 | 1
"""Earlier releases added this to a key of up to 32 bits."""


def tid_of(number: int) -> Tid:
    """Split a number into block and offset."""
    return number >> 16, number & 0xFFFF


def number_of(tid: Tid) -> int:
    """Join block and offset."""
    return tid[0] << 16 | tid[1]


def is_page(tid: Tid) -> bool:
    """Tell whether a tid is the address of a page, which no row has."""
    return 0 <= tid[0] < _FIRST_BLOCK or _END_BLOCK <= tid[0] < 1 << 32


def looks_cut(tid: Tid) -> bool:
    """Tell whether a tid is what a client has left of a wide integer's, by keeping 64 bits."""
    return is_page(tid) and tid[0] >= _END_KEY >> 16 and tid[1] > 0


def side_of_rows(page: Tid) -> int:
    """Return 1 if all rows are after the address of a page, -1 if they are before it."""
    return 1 if page <= _BEFORE_ROWS else -1


class KeyZone(NamedTuple):
    """Where a table's integer keys are: those from -2^31 to ``end`` have a binary form."""

    number: int = 0
    end: int = _END_KEY
    bits: int = 0
    """So many bits for the number are appended to the other keys."""


def member_zone(number: int) -> KeyZone:
    """Return the zone of a member of a hierarchy whose other members may have the same keys."""
    return KeyZone(number, -_FIRST_KEY, ZONE_COUNT.bit_length())


def address_of(key: int, zone: KeyZone) -> Tid:
    """Return the ctid of an integer key. It keeps the order of the keys."""
    if not _FIRST_KEY <= key < zone.end:
        number = key << zone.bits | zone.number
        return tid_of(number - WIDE if key < 0 else number + WIDE)
    block, offset = divmod(key - _FIRST_KEY + zone.number * _ZONE_KEYS, _OFFSETS)
    return _FIRST_BLOCK + block, offset + 1


def key_near(tid: Tid, zone: KeyZone) -> int:
    """Return the key at a tid, or one of the two between which the tid stands."""
    block, offset = tid
    if is_page(tid):
        return -WIDE * side_of_rows(tid)
    if block < 0:
        return min(number_of(tid) + WIDE >> zone.bits, _FIRST_KEY)
    if block >= _END_BLOCK:
        return max(number_of(tid) - WIDE >> zone.bits, zone.end)
    place = (block - _FIRST_BLOCK) * _OFFSETS + min(offset - 1, _OFFSETS)
    return max(_FIRST_KEY, min(place + _FIRST_KEY - zone.number * _ZONE_KEYS, zone.end))


def key_at(tid: Tid, zone: KeyZone, bits: int) -> int | None:
    """Return the key of so many bits that has this ctid, or had it in an earlier release."""
    key = key_near(tid, zone)
    if address_of(key, zone) != tid:
        if zone.bits:
            return None
        key = number_of(tid) - (WIDE if bits > 32 else _EARLIER_BIAS)
    return key if key == within(key, bits) else None


def within(key: int, bits: int) -> int:
    """Return the nearest integer of so many bits."""
    limit = 1 << bits - 1
    return max(-limit, min(key, limit - 1))
