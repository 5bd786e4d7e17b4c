"""Conversions between long integers and decimals, in steps between which others can run.

Python's own conversions take quadratic time in one call: two seconds for the longest numeric.
"""

from decimal import MAX_EMAX, MAX_PREC, ROUND_DOWN, Context, Decimal
from typing import Final

_SHORT_DIGITS: Final = 1000
_SHORT_BITS: Final = 3000
_BEYOND_ANY_RANGE: Final = Decimal("1e30")
_WHOLE: Final = Context(prec=MAX_PREC, Emax=MAX_EMAX)


def decimal_of(whole: int) -> Decimal:
    """Return ``Decimal(whole)``."""
    if whole.bit_length() <= _SHORT_BITS:
        return Decimal(whole)
    half = whole.bit_length() // 2
    high, low = decimal_of(whole >> half), decimal_of(whole & ((1 << half) - 1))
    return _WHOLE.fma(high, _WHOLE.power(2, half), low)


def integer_of(value: Decimal) -> int:
    """Return ``int(value)``."""
    if value.adjusted() <= _SHORT_DIGITS or not value:
        return int(value)
    half = value.adjusted() // 2
    high = value.scaleb(-half, _WHOLE).to_integral_value(ROUND_DOWN)
    low = _WHOLE.subtract(value, high.scaleb(half, _WHOLE))
    factor: int = 10**half
    return integer_of(high) * factor + integer_of(low)


def clamped_integer(digits: str) -> int:
    """Return ``int(digits)`` for a caller that checks the range: ``int`` refuses long texts."""
    if len(digits) <= _SHORT_DIGITS:
        return int(digits)
    return int(max(-_BEYOND_ANY_RANGE, min(Decimal(digits), _BEYOND_ANY_RANGE)))
