"""Cubes: their datum, text, binary form and order.

A datum is two opposite corners as they were given, each a tuple of floats; the second is empty if
the cube is a point. It is stored so too. Dimensions that a cube lacks count as 0.

Source: PostgreSQL docs, "cube".
"""

import re
import struct
from collections.abc import Callable, Sequence
from math import isnan
from operator import eq
from typing import Final

from sql.errors import InvalidTextRepresentation, ProgramLimitExceeded
from sql.types.binary import too_short, unpack_exactly
from sql.types.scalar_text import float_in

Corner = tuple[float, ...]
Cube = tuple[Corner, Corner]

DIMENSIONS_MAX: Final = 100
TOO_MANY_DIMENSIONS: Final = f"A cube cannot have more than {DIMENSIONS_MAX} dimensions."
_TOKEN: Final = re.compile(
    r"[ \t\n\r\f]*+(?:(?P<number>[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[+-]?[0-9]+)?"
    r"|[+-]?inf(?:inity)?|nan)|(?P<mark>.?))",
    re.IGNORECASE | re.DOTALL | re.ASCII,
)
_HEADER: Final = struct.Struct("!I")
_POINT_FLAG: Final = 1 << 31
_BITS: Final = struct.Struct("!d")
_INVERTED: Final = bytes(range(255, -1, -1))


def make_cube(first: Sequence[float], second: Sequence[float]) -> Cube:
    """Return the cube between two corners of as many dimensions."""
    return tuple(first), () if all(map(eq, first, second)) else tuple(second)


def corners(cube: Cube) -> Cube:
    """Return both corners as they were given, also of a point."""
    return cube[0], cube[1] or cube[0]


def extent(cube: Cube, dimensions: int = 0) -> Cube:
    """Return the lower and the upper corner, with at least so many dimensions."""
    lower, upper = corners(cube)
    if cube[1]:
        # The second comes first, as it is the one that is taken where either is NaN.
        lower, upper = tuple(map(min, upper, lower)), tuple(map(max, upper, lower))
    padding = (0.0,) * (dimensions - len(lower))
    return lower + padding, upper + padding


def _invalid(detail: str) -> InvalidTextRepresentation:
    return InvalidTextRepresentation("invalid input syntax for cube", detail=detail)


class _Reader:
    """Reads ``x, y``, ``(x, y)``, ``(x, y), (x, y)`` and the last in square brackets."""

    def __init__(self, text: str) -> None:
        self._tokens = _TOKEN.finditer(text)
        self._token = next(self._tokens)

    def read(self) -> Cube:
        second = None
        if self._accept("["):
            first = self._enclosed()
            self._expect(",")
            second = self._enclosed()
            self._expect("]")
        elif self._token["number"]:
            first = self._numbers()
        else:
            first = self._enclosed()
            second = self._enclosed() if self._accept(",") else None
        if second is not None and len(first) != len(second):
            raise _invalid(
                f"Different point dimensions in ({','.join(first)}) and ({','.join(second)})."
            )
        if len(first) > DIMENSIONS_MAX:
            raise _invalid(TOO_MANY_DIMENSIONS)
        cube = make_cube(list(map(float_in, first)), list(map(float_in, second or ())))
        if self._token["mark"] != "":
            raise self._unexpected()
        return cube

    def _unexpected(self) -> InvalidTextRepresentation:
        text = self._token["number"] or self._token["mark"]
        return _invalid(
            f'syntax error at or near "{text}"' if text else "syntax error at end of input"
        )

    def _accept(self, mark: str) -> bool:
        if self._token["mark"] != mark:
            return False
        self._token = next(self._tokens)
        return True

    def _expect(self, mark: str) -> None:
        if not self._accept(mark):
            raise self._unexpected()

    def _numbers(self) -> list[str]:
        numbers: list[str] = []
        while not numbers or self._accept(","):
            if not self._token["number"]:
                raise self._unexpected()
            numbers.append(self._token["number"])
            self._token = next(self._tokens)
        return numbers

    def _enclosed(self) -> list[str]:
        self._expect("(")
        numbers = self._numbers() if self._token["number"] else []
        self._expect(")")
        return numbers


def cube_in(text: str) -> Cube:
    """Read a cube; 22P02, 22003."""
    return _Reader(text).read()


def cube_writer(number: Callable[[float], str]) -> Callable[[Cube], str]:
    """Return the writer of cubes that writes their numbers so."""
    return lambda cube: ",".join(
        f"({', '.join(map(number, corner))})" for corner in (cube if cube[1] else cube[:1])
    )


def cube_send(cube: Cube) -> bytes:
    """Write ``is point:1 bit | dimensions:31 bits | float8...``."""
    first, second = cube
    header = _HEADER.pack(len(first) | (0 if second else _POINT_FLAG))
    return header + b"".join(map(_BITS.pack, first + second))


def cube_recv(data: bytes) -> Cube:
    """Read the binary form; 08P01, 22P03, 54000."""
    if len(data) < _HEADER.size:
        raise too_short()
    is_point, count = divmod(_HEADER.unpack_from(data)[0], _POINT_FLAG)
    if count > DIMENSIONS_MAX:
        raise ProgramLimitExceeded("cube dimension is too large", detail=TOO_MANY_DIMENSIONS)
    numbers = unpack_exactly(struct.Struct(f"!4x{count if is_point else 2 * count}d"), data)
    return make_cube(numbers[:count], numbers[count:])


def order_key(cube: Cube) -> bytes:
    """Order by the lower corner, then by the upper one, then by the number of dimensions.

    Of a corner only what is not 0 is written, as ``sign:1 | dimension:1 | bits:8``, and then a byte
    between the two signs: so it compares as if it went on with zeros. NaN is the greatest.
    """
    key = bytearray()
    for corner in extent(cube):
        for dimension, number in enumerate(corner):
            if number < 0:
                key += bytes((1, dimension)) + _BITS.pack(number).translate(_INVERTED)
            elif number:
                key += bytes((3, 255 - dimension))
                key += b"\xff" * _BITS.size if isnan(number) else _BITS.pack(number)
        key.append(2)
    key.append(len(cube[0]))
    return bytes(key)
