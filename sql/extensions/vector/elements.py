"""What the three types share: the numbers in their texts, and their number of dimensions."""

from __future__ import annotations

import math
import re
from decimal import Decimal
from typing import TYPE_CHECKING, Final

import msgspec

from sql.errors import (
    DataException,
    InvalidBinaryRepresentation,
    InvalidParameterValue,
    InvalidTextRepresentation,
    NullValueNotAllowed,
    NumericValueOutOfRange,
    ProgramLimitExceeded,
    ProtocolViolation,
)
from sql.extensions.vector.numerics import Array, np, quietly
from sql.types.methods import Modifier
from sql.types.scalar_text import float4_in, float4_out
from sql.types.typmod import integers

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.types.array import ArrayValue

_SPACES: Final = re.compile(r"[ \t\n\r\v\f]*")
_NUMBER: Final = re.compile(
    r"[-+]?(?:0x(?:[0-9a-f]+\.?[0-9a-f]*|\.[0-9a-f]+)(?:p[-+]?[0-9]+)?"
    r"|(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[-+]?[0-9]+)?|inf(?:inity)?|nan)",
    re.IGNORECASE | re.ASCII,
)
_INTEGER: Final = re.compile(r"([-+]?)0*([0-9]+)")
_INT4_MAX: Final = 2**31 - 1
_DECADES: Final = 10.0 ** np.arange(-4, 7)
"""Between the first and the last a float4 is written without an exponent."""
_SCALES: Final = np.array(
    [[float(10 ** max(digits + 4 - place, 0)) for place in range(12)] for digits in (6, 7, 8, 9)]
)
"""By a number's place among the decades: what makes so many digits of it a whole number."""


class Reader:
    """A place in the text of a value."""

    def __init__(self, text: str, type_name: str) -> None:
        self._text = text
        self._type_name = type_name
        self._at = 0

    def error(self, detail: str = "") -> InvalidTextRepresentation:
        """Return the error for this text."""
        message = f'invalid input syntax for type {self._type_name}: "{self._text}"'
        return InvalidTextRepresentation(message, detail=detail)

    def take(self, sign: str) -> bool:
        """Go past a sign if it comes next."""
        self._match(_SPACES)
        is_there = self._text.startswith(sign, self._at)
        self._at += is_there
        return is_there

    def expect(self, sign: str, detail: str = "") -> None:
        """Go past a sign that must come next."""
        if not self.take(sign):
            raise self.error(detail)

    def expect_end(self, detail: str) -> None:
        """Raise unless only spaces are left."""
        self._match(_SPACES)
        if self._at < len(self._text):
            raise self.error(detail)

    def integer(self) -> int:
        """Read a whole number; one beyond an int4 counts as the nearest that is."""
        self._match(_SPACES)
        sign, digits = self._match(_INTEGER).groups()
        return int(sign + "1") * min(int(digits[:11]), _INT4_MAX)

    def element(self, *, magnitude_max: float = math.inf, may_vanish: bool = True) -> float:
        """Read a finite float4; unless it ``may_vanish``, one that rounds to zero is refused."""
        self._match(_SPACES)
        text = self._match(_NUMBER)[0]
        try:
            value = float4_in(text)
        except NumericValueOutOfRange:
            is_tiny = "p-" in text.lower() if "x" in text.lower() else abs(float(text)) < 1
            if not (is_tiny and may_vanish):
                raise out_of_range(text, self._type_name) from None
            return -0.0 if text[0] == "-" else 0.0
        if not math.isfinite(value):
            raise _not_finite(value, self._type_name)
        if abs(value) >= magnitude_max:
            raise out_of_range(text, self._type_name)
        return value

    def _match(self, pattern: re.Pattern[str]) -> re.Match[str]:
        found = pattern.match(self._text, self._at)
        if found is None:
            raise self.error()
        self._at = found.end()
        return found


def out_of_range(text: str, type_name: str) -> NumericValueOutOfRange:
    """Return the error for an element."""
    return NumericValueOutOfRange(f'"{text}" is out of range for type {type_name}')


def _not_finite(value: float, type_name: str) -> DataException:
    what = "NaN" if math.isnan(value) else "infinite value"
    return DataException(f"{what} not allowed in {type_name}")


def check_finite(values: Array, type_name: str) -> None:
    """Raise 22000 for the first element that is no number."""
    finite = np.isfinite(values)
    if not finite.all():
        raise _not_finite(float(values[finite.argmin()]), type_name)


def check_dimensions(count: int, type_name: str, count_max: int) -> None:
    """Raise unless a value may have so many."""
    if count < 1:
        raise DataException(f"{type_name} must have at least 1 dimension")
    if count > count_max:
        raise ProgramLimitExceeded(f"{type_name} cannot have more than {count_max} dimensions")


def check_length(data: bytes, length: int, *, is_all: bool = True) -> None:
    """Raise unless a binary form has so many bytes, or at least so many."""
    if len(data) < length:
        raise ProtocolViolation("insufficient data left in message")
    if is_all and len(data) > length:
        raise InvalidBinaryRepresentation("incorrect binary data format")


def check_unused(unused: int) -> None:
    """Raise unless the spare field of a binary form is empty."""
    if unused:
        raise DataException(f"expected unused to be 0, not {unused}")


@quietly
def elements_text(values: Array) -> str:
    """Write float4 values as that type does, with commas between them.

    Each becomes the double nearest to its shortest decimal, which the JSON encoder finds again.
    """
    wide = values.astype(np.float64)
    places = _DECADES.searchsorted(np.abs(wide), "right")
    scales = _SCALES.take(places, axis=1)
    rounded = np.rint(wide * scales) / scales
    shortest = (rounded.astype(np.float32) == values).argmax(axis=0)
    numbers = rounded[shortest, np.arange(len(values))].tolist()
    for at in np.flatnonzero((places % len(_DECADES) == 0) & (wide != 0)).tolist():
        numbers[at] = msgspec.Raw(float4_out(float(wide[at])))
    return (msgspec.json.encode(numbers)[1:-1] + b",").replace(b".0,", b",")[:-1].decode()


@quietly
def array_elements(array: ArrayValue) -> Array:
    """Return the numbers of an array as float4; those beyond it are infinite."""
    if len(array.dims) > 1:
        raise DataException("array must be 1-D")
    elements = array.elements
    if None in elements:
        raise NullValueNotAllowed("array must not contain nulls")
    if elements and isinstance(elements[0], Decimal):
        elements = tuple([float4_in(f"{element:f}") for element in elements])
    return np.array(elements, np.float64).astype(np.float32)


def dimensions_modifier(
    type_name: str, count_max: int, dimensions_of: Callable[[bytes], int]
) -> Modifier:
    """Return the modifier of a type: its number of dimensions."""

    def encode(given: tuple[int | str, ...]) -> int:
        numbers = integers(given)
        if len(numbers) != 1:
            raise InvalidParameterValue("invalid type modifier")
        if numbers[0] < 1:
            raise InvalidParameterValue(f"dimensions for type {type_name} must be at least 1")
        if numbers[0] > count_max:
            raise InvalidParameterValue(
                f"dimensions for type {type_name} cannot exceed {count_max}"
            )
        return numbers[0]

    def apply(value: bytes, typmod: int) -> bytes:
        if typmod >= 0 and (count := dimensions_of(value)) != typmod:
            raise DataException(f"expected {typmod} dimensions, not {count}")
        return value

    return Modifier(encode, "({})".format, apply)


def cosine_distance(product: float, squares: float) -> float:
    """Return it from two vectors' inner product and the product of their squared lengths."""
    if squares == 0:
        similarity = math.copysign(math.inf, product) if product else math.nan
    else:
        similarity = product / math.sqrt(squares)
    return math.nan if math.isnan(similarity) else 1.0 - max(-1.0, min(similarity, 1.0))
