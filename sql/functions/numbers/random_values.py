"""Random numbers in a range and of the normal distribution.

They take their bits as PostgreSQL does, so the same generator gives the same numbers.

Source: PostgreSQL docs, "Random Functions".
"""

import math
from decimal import Decimal
from typing import Final

from sql.errors import InvalidParameterValue
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.types.numbers import numeric

RANDOM_FUNCTIONS: Final = frozenset(
    (
        "random",
        "random_normal",
        "array_sample",
        "array_shuffle",
        "gen_random_uuid",
        "uuidv4",
        "uuidv7",
    )
)
"""The functions that are volatile only because they draw random numbers."""
_GROUP_DIGITS: Final = 4
_DRAWN_DIGITS: Final = 16


def draw(context: ExecutionContext, most: int) -> int:
    """Return a number from 0 to ``most``."""
    while most:
        if (drawn := context.random.getrandbits(most.bit_length())) <= most:
            # A larger number does not fit into the message that would carry it.
            return drawn if most >> 64 else context.drawn(f"up to {most}", drawn)
    return 0


def _check_bounds(low: int | Decimal, high: int | Decimal) -> None:
    if low > high:
        raise InvalidParameterValue("lower bound must be less than or equal to upper bound")


@implements("random(int4,int4)", "random(int8,int8)", context=True)
def _integer_between(context: ExecutionContext, low: int, high: int) -> int:
    _check_bounds(low, high)
    return low + draw(context, high - low)


@implements("random(numeric,numeric)", context=True)
def _numeric_between(context: ExecutionContext, low: Decimal, high: Decimal) -> Decimal:
    for side, bound in (("lower", low), ("upper", high)):
        if not bound.is_finite():
            raise InvalidParameterValue(
                f"{side} bound cannot be {'NaN' if bound.is_nan() else 'infinity'}"
            )
    _check_bounds(low, high)
    length = numeric.subtract(high, low)
    scale = numeric.scale_of(length)
    digits = _draw_digits(context, "".join(map(str, length.as_tuple().digits)), scale)
    return numeric.add(low, Decimal(f"{digits}e-{scale}"))


def _draw_digits(context: ExecutionContext, most: str, scale: int) -> str:
    """Draw up to a long number: in groups of four digits around the point, four groups at once."""
    most = "0" * ((scale - len(most)) % _GROUP_DIGITS) + most
    head = most[:_DRAWN_DIGITS]
    while True:
        drawn = str(draw(context, int(head))).zfill(len(head))
        while missing := len(most) - len(drawn):
            count = _DRAWN_DIGITS if missing >= _DRAWN_DIGITS else min(missing, _GROUP_DIGITS)
            part = str(draw(context, 10**count - 1)).zfill(count)
            for at in reversed(range(0, count, _GROUP_DIGITS)):
                drawn += part[at : at + _GROUP_DIGITS]
        if drawn <= most:
            return drawn


@implements("random_normal(float8,float8)", context=True)
def _normal(context: ExecutionContext, mean: float = 0.0, deviation: float = 1.0) -> float:
    """Transform two uniform numbers as Box and Muller do."""
    radius = math.sqrt(-2.0 * math.log(1.0 - context.drawn("random", context.random.random())))
    return (
        deviation
        * (radius * math.sin(math.tau * (1.0 - context.drawn("random", context.random.random()))))
        + mean
    )
