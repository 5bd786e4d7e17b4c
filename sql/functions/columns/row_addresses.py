"""How a row's number and version make a ``ctid``, and where a page's address stands (ADR 0189).

A row's *number* is its integer key, or any other key read as an integer above 2^32. The version is
a *serial* of 32 bits. A ``ctid`` has the number in its high digits and the serial in its low ones,
so it keeps the order of the numbers. No row has a block that a table reaches by its size. Compared
with the address of a page, every row lies between (0,1) and (0,2) (ADR 0102).

| block | meaning |
| --- | --- |
| below 0 | a row whose number is below -2^31 |
| 0 to 2^30 - 1 | a page |
| 2^30 to 2^31 - 2 | a row whose number is from -2^31 to 2^32 - 1, with a part of its serial |
| 2^31 - 1 to 2^32 - 1 | a page: what clients write for "up to the end" |
| from 2^80 | a row with a greater number |

Only the rows in the middle have a binary form. Their blocks and offsets leave the sign bit clear,
for DuckDB reads both as signed numbers.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from sql.errors import FeatureNotSupported, NumericValueOutOfRange

Tid = tuple[int, int]

END_NUMBER: Final = 1 << 32
"""The numbers from here on have no binary form."""
_FIRST_NUMBER: Final = -(1 << 31)
_BEYOND_INTEGERS: Final = 1 << 128
_FIRST_BLOCK: Final = 1 << 30
_END_BLOCK: Final = (1 << 31) - 1
_OFFSETS: Final = (1 << 15) - 1
_BEFORE_ROWS: Final = (0, 1)
_SLOTS: Final = 291
"""A page of PostgreSQL holds at most so many rows, at the offsets from 1 on."""
_FIRST_PLACE: Final = 1 << 33
"""Most ctids of release 0.6.0 have places below this one, and so are not taken for other rows."""
_SERIAL_BITS: Final = 32
_WIDE_BITS: Final = 64
_WIDE_MARK: Final = 0xC71D
"""It stands between number and serial, and so remains if a client keeps only 48 or 64 bits."""


class _Band(NamedTuple):
    """Numbers from ``first`` on, each of which has 2^``bits`` places, beginning at ``place``."""

    first: int
    bits: int
    place: int


def _bands(*ranges: tuple[int, int]) -> tuple[_Band, ...]:
    bands = [_Band(*ranges[0], _FIRST_PLACE)]
    for first, bits in ranges[1:]:
        last = bands[-1]
        bands.append(_Band(first, bits, last.place + (first - last.first << last.bits)))
    return tuple(reversed(bands))


_BANDS: Final = _bands((_FIRST_NUMBER, 11), (0, 21), (1 << 22, 16), (1 << 27, 12), (1 << 31, 11))
"""The binary form has 45 bits for both, and the commonest keys leave most of them to the serial."""


def is_page(tid: Tid) -> bool:
    """Tell whether a tid is the address of a page, which no row has."""
    return 0 <= tid[0] < _FIRST_BLOCK or _END_BLOCK <= tid[0] < 1 << 32


def side_of_rows(page: Tid) -> int:
    """Return 1 if all rows are after the address of a page, -1 if they are before it."""
    return 1 if page <= _BEFORE_ROWS else -1


def refuse_slot(tid: Tid) -> None:
    """Raise 0A000 for the address at which PostgreSQL could have a row."""
    if 0 <= tid[0] < _FIRST_BLOCK and 1 <= tid[1] <= _SLOTS:
        raise _no_slots(tid, "Select the row's ctid, or name the row by its key.")


def refuse_split_page(bound: Tid, *, is_after: bool) -> None:
    """Raise 0A000 if a range ends amid a page: before the offset of ``bound``, or after it."""
    if 0 <= bound[0] < _FIRST_BLOCK and 1 < bound[1] + is_after <= _SLOTS:
        raise _no_slots(bound, "Take whole pages, as in \"ctid >= '(0,0)' AND ctid < '(1,0)'\".")


def _no_slots(tid: Tid, hint: str) -> FeatureNotSupported:
    return FeatureNotSupported(
        f'comparing system column "ctid" with ({tid[0]},{tid[1]}) is not supported',
        detail="A ctid is computed from the row's key, and names no place in a page.",
        hint=hint,
    )


def address_of(number: int, serial: int = 0) -> Tid:
    """Return the ctid of a row's version."""
    if _FIRST_NUMBER <= number < END_NUMBER:
        for first, bits, start in _BANDS:
            if number >= first:
                place = start + (number - first << bits) + (serial & (1 << bits) - 1)
                block, offset = divmod(place, _OFFSETS)
                return _FIRST_BLOCK + block, offset + 1
    whole = number << _WIDE_BITS | _WIDE_MARK << _SERIAL_BITS | serial
    return whole >> 16, whole & 0xFFFF


def number_near(tid: Tid) -> int:
    """Return the number of the row at a tid, or else of a row beside it.

    Raises NumericValueOutOfRange (22003) for what only looks like a ctid.
    """
    block, offset = tid
    if is_page(tid):
        return -_BEYOND_INTEGERS * side_of_rows(tid)
    if _FIRST_BLOCK <= block < _END_BLOCK:
        place = (block - _FIRST_BLOCK) * _OFFSETS + min(offset - 1, _OFFSETS - 1)
        for first, bits, start in _BANDS:
            if place >= start:
                return min(first + (place - start >> bits), END_NUMBER - 1)
    elif block >> 16 & 0xFFFFFFFF == _WIDE_MARK:
        return block >> _WIDE_BITS - 16
    raise NumericValueOutOfRange(
        f"({block},{offset}) is not a ctid of this release",
        hint="Select the row's ctid again, or name the row by its key.",
    )


def number_at(tid: Tid) -> int | None:
    """Like ``number_near``, but None for the address of a page."""
    if not is_page(tid):
        return number_near(tid)
    if tid[0] >> 16 == _WIDE_MARK:
        raise NumericValueOutOfRange(
            f"ctid ({tid[0]},{tid[1]}) has lost its leading digits",
            hint="This table's ctids do not fit into 64 bits. Name the row by its key.",
        )
    return None
