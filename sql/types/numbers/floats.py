"""Arithmetic of float8 that raises 22003 where a finite computation overflows or vanishes."""

import math
from typing import NoReturn

from sql.errors import DivisionByZero, NumericValueOutOfRange


def float_overflow() -> NoReturn:
    """Raise 22003 for a float too large."""
    raise NumericValueOutOfRange("value out of range: overflow")


def float_underflow() -> NoReturn:
    """Raise 22003 for a float that vanished."""
    raise NumericValueOutOfRange("value out of range: underflow")


def float_add(a: float, b: float) -> float:
    """Add with overflow check."""
    result = a + b
    if math.isinf(result) and not math.isinf(a) and not math.isinf(b):
        float_overflow()
    return result


def float_subtract(a: float, b: float) -> float:
    """Subtract with overflow check."""
    result = a - b
    if math.isinf(result) and not math.isinf(a) and not math.isinf(b):
        float_overflow()
    return result


def float_multiply(a: float, b: float) -> float:
    """Multiply with overflow and underflow check."""
    result = a * b
    if math.isinf(result) and not math.isinf(a) and not math.isinf(b):
        float_overflow()
    if result == 0.0 and a != 0.0 and b != 0.0:
        float_underflow()
    return result


def float_divide(a: float, b: float) -> float:
    """Divide with all checks; DivisionByZero (22012) except for NaN divided by zero."""
    if b == 0.0:
        if a != a:  # noqa: PLR0124
            return a
        raise DivisionByZero("division by zero")
    result = a / b
    if math.isinf(result) and not math.isinf(a):
        float_overflow()
    if result == 0.0 and a != 0.0 and not math.isinf(b):
        float_underflow()
    return result
