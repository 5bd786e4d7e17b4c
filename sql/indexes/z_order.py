"""Points of several dimensions as tokens along a Z curve, searched by ranges and by distance.

A box is a point too, of its lower and its upper bounds, and every operator then asks for a range in
each coordinate. A token is a format on disk::

    family:1 | shell:2 | the coordinates' bits, interleaved:6 for each

The *family* tells which coordinates there are. The *shell* is the binary exponent of the largest,
and all are written as fixed-point numbers relative to it. So cells are as wide as high at every
scale, which they would not be along the bits of floats. Values that have no place (NaN, infinity)
all get ``IRREGULAR``, which every search finds. Tokens are rounded: rows are always tested again.

Source: Tropf and Herzog, "Multidimensional Range Search in Dynamically Balanced Trees" (1981).
"""

from __future__ import annotations

from functools import cache
from math import floor, frexp, inf, isfinite, ldexp
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.catalog.tokens import Region, Sifted, TokenRange, starting_with

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    Ranges = Sequence[tuple[float, float]]
    """The least and the greatest value of each coordinate."""

IRREGULAR: Final = b"\xff"
ANY: Final = (-inf, inf)
_BYTES: Final = 6
_BITS: Final = 8 * _BYTES
_MIDDLE: Final = 1 << (_BITS - 1)
_HEADER_BYTES: Final = 3
_EXPONENT_MIN: Final = -1074
_EXPONENT_MAX: Final = 1024
_MARGIN: Final = 2
"""Cells by which ranges are widened, for what operators lose by rounding."""
_SPLIT_BITS: Final = 2


def token_of(family: int, coordinates: Sequence[float]) -> bytes:
    """Return the token of a point; the family is below 255."""
    if not all(map(isfinite, coordinates)):
        return IRREGULAR
    exponent = _exponent(max(map(abs, coordinates)))
    count, shift = len(coordinates), _BITS - 1 - exponent
    place = 0
    for coordinate in coordinates:
        place = place << 1 | _spread(floor(ldexp(coordinate, shift)) + _MIDDLE, count)
    return _header(family, exponent) + place.to_bytes(count * _BYTES)


def _exponent(size: float) -> int:
    """Return the least e with ``size < 2 ** e``."""
    return _EXPONENT_MAX if size == inf else frexp(size)[1] if size else _EXPONENT_MIN


def _header(family: int, exponent: int) -> bytes:
    return (family << 16 | exponent - _EXPONENT_MIN).to_bytes(_HEADER_BYTES)


def _exponent_of(token: bytes) -> int:
    return (token[1] << 8 | token[2]) + _EXPONENT_MIN


@cache
def _spread_bytes(count: int) -> list[bytes]:
    gap = "0" * (count - 1)
    return [int(gap.join(f"{byte:b}"), 2).to_bytes(count) for byte in range(256)]


def _spread(cell: int, count: int) -> int:
    """Move bit n to ``n * count``."""
    return int.from_bytes(b"".join(map(_spread_bytes(count).__getitem__, cell.to_bytes(_BYTES))))


def _scaled(number: float, shift: int) -> float:
    try:
        return ldexp(number, shift)
    except OverflowError:
        return number * inf


class _Axis(NamedTuple):
    """A coordinate's bits in a place on the curve, and its range written in those bits."""

    mask: int
    least: int
    most: int


class _RangeSearch:
    """What a skip scan asks, for the points in ranges."""

    def __init__(self, ranges_of: Callable[[int], Ranges | None]) -> None:
        self._ranges_of = cache(ranges_of)
        self._axes: dict[bytes, list[_Axis] | None] = {}

    def accepts(self, token: bytes) -> bool:
        axes = self._axes.get(token[:_HEADER_BYTES]) or self._axes_of(token[:_HEADER_BYTES])
        if axes is None:
            return False
        place = int.from_bytes(token[_HEADER_BYTES:])
        for mask, least, most in axes:  # noqa: SIM110 - for each entry read: twice as fast as all()
            if not least <= place & mask <= most:
                return False
        return True

    def following(self, token: bytes) -> bytes:
        if token == IRREGULAR:
            return token
        axes = self._axes_of(token[:_HEADER_BYTES])
        place = None if axes is None else _next_inside(int.from_bytes(token[_HEADER_BYTES:]), axes)
        if place is None:
            return self.first_from(token[0], _exponent_of(token) + 1)
        return token[:_HEADER_BYTES] + place.to_bytes(len(token) - _HEADER_BYTES)

    def first_from(self, family: int, exponent: int) -> bytes:
        """Return where to seek for this shell and those behind it."""
        ranges = self._ranges_of(family)
        if ranges is not None:
            shells = _shells(ranges)
            exponent = max(exponent, shells.start)
            if exponent in shells:
                header = _header(family, exponent)
                corner = sum(axis.least for axis in self._axes_of(header) or ())
                return header + corner.to_bytes(len(ranges) * _BYTES)
        return bytes((family + 1,))

    def _axes_of(self, header: bytes) -> list[_Axis] | None:
        if header == IRREGULAR:
            return []
        if header not in self._axes:
            ranges = self._ranges_of(header[0])
            self._axes[header] = None if ranges is None else _axes(ranges, _exponent_of(header))
        return self._axes[header]


def within(ranges_of: Callable[[int], Ranges | None]) -> Sifted:
    """Ask for the points in the ranges, none NaN, that are given for their family; None: none."""
    search = _RangeSearch(ranges_of)
    return Sifted(search.first_from(0, _EXPONENT_MIN), search.accepts, search.following)


def _shells(ranges: Ranges) -> range:
    nearest = max(max(least, -most, 0.0) for least, most in ranges)
    farthest = max(max(-least, most, 0.0) for least, most in ranges)
    return range(_exponent(nearest) - 1, min(_exponent(farthest) + 1, _EXPONENT_MAX) + 1)


def _axes(ranges: Ranges, exponent: int) -> list[_Axis] | None:
    count, shift, last = len(ranges), _BITS - 1 - exponent, 2 * _MIDDLE - 1
    axes = []
    for number, ends in enumerate(ranges, 1):
        least, most = (floor(max(-last, min(_scaled(end, shift), last))) + _MIDDLE for end in ends)
        least, most = max(least - _MARGIN, 0), min(most + _MARGIN, last)
        if least > most:
            return None
        axes.append(
            _Axis(*(_spread(cell, count) << count - number for cell in (last, least, most)))
        )
    return axes


def _next_inside(place: int, axes: Sequence[_Axis]) -> int | None:
    """Return the first place from this one on that is in all ranges."""
    wrong = may_rise = 0
    for mask, least, most in axes:
        own = place & mask
        wrong |= own ^ least if own < least else own ^ most if own > most else 0
        if own < most:
            may_rise |= mask & ~own & (1 << (own ^ most).bit_length()) - 1
    if not wrong:
        return place
    # The bits above the highest wrong one fit. The lowest 0 from there up that may be 1 becomes so.
    may_rise &= -1 << wrong.bit_length() - 1
    if not may_rise:
        return None
    bit = may_rise & -may_rise
    beginning = place & -bit | bit
    return sum(max(beginning & mask, least) for mask, least, _ in axes)


class _NearestSearch:
    """Regions that are split where their first and last token differ: empty space costs nothing."""

    def __init__(self, bound: Callable[[int, Ranges], float], rows_max: float) -> None:
        self._bound = bound
        self._rows_max = rows_max

    def region(self, bound: float, query: TokenRange) -> Region:
        return Region(bound, query, self.parts, self._rows_max)

    def parts(self, first: bytes, last: bytes) -> Iterator[Region]:
        family = first[0]
        if family != last[0]:
            yield self.region(-inf, starting_with(first[:1]))
            yield self.region(-inf, TokenRange(bytes((family + 1,)), None))
            return
        count = (len(first) - _HEADER_BYTES) // _BYTES
        inner, outer = _exponent_of(first), _exponent_of(last)
        if inner == outer:
            yield from self._cells(first, last, count)
            return
        middle = (inner + outer + 1) // 2
        yield self._shells(family, count, inner, middle)
        yield self._shells(family, count, middle, outer + 1)

    def _shells(self, family: int, count: int, start: int, end: int) -> Region:
        """Their points are in a cube, and at least one coordinate is outside of a smaller one."""
        hole, size = _scaled(1.0, start - 1), _scaled(1.0, end - 1)
        bound = min(
            self._bound(family, [side if at == outside else (-size, size) for at in range(count)])
            for outside in range(count)
            for side in ((-size, -hole), (hole, size))
        )
        return self.region(bound, TokenRange(_header(family, start), _header(family, end)))

    def _cells(self, first: bytes, last: bytes, count: int) -> Iterator[Region]:
        low, high, size = int.from_bytes(first), int.from_bytes(last), len(first)
        open_bits = max((low ^ high).bit_length() - _SPLIT_BITS, 0)
        shift = _exponent_of(first) + 1 - _BITS
        for prefix in range(low >> open_bits, (high >> open_bits) + 1):
            start, end = prefix << open_bits, prefix + 1 << open_bits
            ranges = [
                (_scaled(least - _MARGIN, shift), _scaled(most + 1 + _MARGIN, shift))
                for least, most in zip(
                    _gathered(start, count), _gathered(end - 1, count), strict=True
                )
            ]
            query = TokenRange(start.to_bytes(size), end.to_bytes(size))
            yield self.region(self._bound(first[0], ranges), query)


def _gathered(place: int, count: int) -> list[int]:
    """Return the cells of the coordinates, counted from the origin."""
    bits = f"{place:0{count * _BITS}b}"[-count * _BITS :]
    return [int(bits[at::count], 2) - _MIDDLE for at in range(count)]


def nearest(bound: Callable[[int, Ranges], float], rows_max: float = inf) -> list[Region]:
    """Return the regions of all rows; no point of a family in ranges is nearer than ``bound``."""
    return [_NearestSearch(bound, rows_max).region(-inf, TokenRange(b"", None))]


def unordered() -> list[Region]:
    """Return the regions of all rows where nothing is known of their distances."""
    return [Region(-inf, TokenRange(b"", None))]
