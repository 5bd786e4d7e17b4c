"""Geohashes: each bit halves a cell, by longitude and by latitude in turn."""

from __future__ import annotations

from typing import Final

from sql.errors import InternalError
from sql.extensions.postgis import ewkb
from sql.extensions.postgis.shape import check_vertex_count

_ALPHABET: Final = "0123456789bcdefghjkmnpqrstuvwxyz"
_WORLD: Final = (-180.0, -90.0, 180.0, 90.0)
_POINT_LENGTH: Final = 20


def _cell_around(box: ewkb.Bounds) -> tuple[list[float], int]:
    """Return the smallest cell that has a box well inside, and the bits that it takes."""
    cell, bits = [*_WORLD], 0
    while True:
        for axis in (0, 1):
            middle = (cell[axis] + cell[axis + 2]) / 2
            if not cell[axis] < middle < cell[axis + 2] or box[axis] <= middle <= box[axis + 2]:
                return cell, bits
            cell[axis if box[axis] > middle else axis + 2] = middle
            bits += 1


def geohash(value: bytes, length: int) -> str | None:
    """Return that of a shape's centre; without a length, the longest whose cell holds the shape."""
    box = ewkb.bounds(value)
    if box is None:
        return None
    if not (box[0] >= -180 and box[1] >= -90 and box[2] <= 180 and box[3] <= 90):
        corners = "({:g} {:g}, {:g} {:g})".format(*box)
        raise InternalError(f"Geohash requires inputs in decimal degrees, got {corners}.")
    if length <= 0:
        length = _POINT_LENGTH if box[:2] == box[2:] else _cell_around(box)[1] // 5
    check_vertex_count(length)
    cell, letters, number = [*_WORLD], [], 0
    for bit in range(5 * length):
        axis = bit % 2
        middle = (cell[axis] + cell[axis + 2]) / 2
        is_above = box[axis] + (box[axis + 2] - box[axis]) / 2 >= middle
        cell[axis if is_above else axis + 2] = middle
        number = (number << 1 | is_above) & 31
        if bit % 5 == 4:
            letters.append(_ALPHABET[number])
    return "".join(letters)


def geohash_cell(text: str, length: int | None) -> ewkb.Bounds:
    """Return the cell of a geohash, or of its first letters."""
    cell = [*_WORLD]
    for at, letter in enumerate(text if length is None or length < 0 else text[:length]):
        if (number := _ALPHABET.find(letter.lower())) < 0:
            raise InternalError(f"decode_geohash_bbox: Invalid character '{letter}'")
        for bit in range(5):
            axis = (at + bit) % 2
            cell[axis if number << bit & 16 else axis + 2] = (cell[axis] + cell[axis + 2]) / 2
    return cell[0], cell[1], cell[2], cell[3]
