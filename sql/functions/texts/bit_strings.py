"""Operators, functions and casts of bit and bit varying.

Source: PostgreSQL docs, "Bit String Functions and Operators".
"""

import operator
from collections.abc import Callable
from typing import Final

from sql.errors import (
    ArraySubscriptError,
    InvalidParameterValue,
    NumericValueOutOfRange,
    StringDataLengthMismatch,
    SubstringError,
)
from sql.functions.implementation import implements, register
from sql.functions.numbers.arithmetic import check_int
from sql.functions.texts.strings import slice_bounds
from sql.types.scalars.bits import fit_bit, fit_varbit

_LENGTH_MAX: Final = 83_886_080
"""As long as a column may be; a request for more gets the default length."""
_BITS_MAX: Final = (1 << 31) - 8
_INTEGER_MASK: Final = (1 << 64) - 1

register("bitcat(varbit,varbit)", operator.add, inline="({0} + {1})")
register("length(bit)", len, inline="len({0})")
register("bit_length(bit)", len, inline="len({0})")
register("octet_length(bit)", lambda value: (len(value) + 7) // 8)
register("bit_count(bit)", lambda value: value.count("1"))


def _fitting(fit: Callable[..., str]) -> Callable[[str, int, bool], str]:
    """As in PostgreSQL, a length that no value can have leaves the value as it is."""
    return lambda v, length, explicit: (
        fit(v, length, explicit=explicit) if 0 < length <= _BITS_MAX else v
    )


register("bit(bit,int4,bool)", _fitting(fit_bit))
register("varbit(varbit,int4,bool)", _fitting(fit_varbit))

_FLIPPED: Final = str.maketrans("01", "10")
register("bitnot(bit)", lambda value: value.translate(_FLIPPED))


def combining(word: str, combine: Callable[[int, int], int]) -> Callable[[str, str], str]:
    """Return the function that joins two bit strings of one length bit by bit."""

    def apply(left: str, right: str) -> str:
        if len(left) != len(right):
            raise StringDataLengthMismatch(f"cannot {word} bit strings of different sizes")
        if not left:
            return left
        return format(combine(int(left, 2), int(right, 2)), f"0{len(left)}b")

    return apply


bits_and: Final = combining("AND", operator.and_)
bits_or: Final = combining("OR", operator.or_)
bits_xor: Final = combining("XOR", operator.xor)
register("bitand(bit,bit)", bits_and)
register("bitor(bit,bit)", bits_or)
register("bitxor(bit,bit)", bits_xor)


@implements("bitshiftleft(bit,int4)")
def _shift_left(value: str, count: int) -> str:
    if count < 0:
        return _shift_right(value, -count)
    return value[count:].ljust(len(value), "0")


@implements("bitshiftright(bit,int4)")
def _shift_right(value: str, count: int) -> str:
    if count < 0:
        return _shift_left(value, -count)
    return value[: max(len(value) - count, 0)].rjust(len(value), "0")


@implements("substring(bit,int4)")
def _substring_from(value: str, start: int) -> str:
    return value[max(start - 1, 0) :]


@implements("substring(bit,int4,int4)")
def _substring_for(value: str, start: int, length: int) -> str:
    return value[slice_bounds(start, length)]


@implements("overlay(bit,bit,int4,int4)")
def _overlay_for(value: str, placed: str, start: int, length: int) -> str:
    if start <= 0:
        raise SubstringError("negative substring length not allowed")
    return value[: start - 1] + placed + value[max(check_int(start + length, 4) - 1, 0) :]


@implements("overlay(bit,bit,int4)")
def _overlay(value: str, placed: str, start: int) -> str:
    return _overlay_for(value, placed, start, len(placed))


@implements("position(bit,bit)")
def _position(value: str, wanted: str) -> int:
    return value.find(wanted) + 1 if value else 0


def _check_index(value: str, index: int) -> None:
    if not 0 <= index < len(value):
        raise ArraySubscriptError(f"bit index {index} out of valid range (0..{len(value) - 1})")


@implements("get_bit(bit,int4)")
def _get_bit(value: str, index: int) -> int:
    _check_index(value, index)
    return int(value[index])


@implements("set_bit(bit,int4,int4)")
def _set_bit(value: str, index: int, bit: int) -> str:
    _check_index(value, index)
    if bit not in (0, 1):
        raise InvalidParameterValue("new bit must be 0 or 1")
    return f"{value[:index]}{bit}{value[index + 1 :]}"


@implements("bit(int4,int4)", "bit(int8,int4)")
def _from_integer(value: int, length: int = 1) -> str:
    """Keep the lowest bits; more than the integer has repeat its sign."""
    if not 0 < length <= _LENGTH_MAX:
        length = 1
    bits = format(value & _INTEGER_MASK, "064b")
    return bits[-length:] if length <= len(bits) else bits.rjust(length, bits[0])


def _integer_reader(size: int, name: str) -> Callable[[str], int]:
    def read(value: str) -> int:
        if len(value) > size:
            raise NumericValueOutOfRange(f"{name} out of range")
        number = int(value or "0", 2)
        return number - (1 << size) if number >> (size - 1) else number

    return read


register("int4(bit)", _integer_reader(32, "integer"))
register("int8(bit)", _integer_reader(64, "bigint"))
