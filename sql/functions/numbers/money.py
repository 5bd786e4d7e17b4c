"""Arithmetic and casts of money, which is a number of cents.

Source: PostgreSQL docs, "Monetary Types".
"""

from collections.abc import Callable
from decimal import Decimal
from typing import Final

from sql.errors import DivisionByZero, NumericValueOutOfRange
from sql.functions.implementation import implements, register
from sql.functions.numbers.arithmetic import check_int, divide_truncating
from sql.functions.numbers.casts import numeric_to_int
from sql.types.scalars.money import MONEY_LIMIT


def check_money(value: int) -> int:
    """Return an amount; 22003 beyond 64 bits."""
    if -MONEY_LIMIT <= value < MONEY_LIMIT:
        return value
    raise NumericValueOutOfRange("money out of range")


def _from_float(value: float) -> int:
    """Round half to even."""
    if value - value != 0.0:
        raise NumericValueOutOfRange("money out of range")
    return check_money(round(value))


def _times_float(amount: int, factor: float) -> int:
    return _from_float(amount * factor)


def _divided_by_float(amount: int, divisor: float) -> int:
    if divisor == 0.0:
        raise DivisionByZero("division by zero")
    return _from_float(amount / divisor)


def _times_int(amount: int, factor: int) -> int:
    return check_money(amount * factor)


def _divided_by_int(amount: int, divisor: int) -> int:
    """Cut the fraction of a cent off."""
    return check_money(divide_truncating(amount, divisor))


def _reversed(function: Callable[[int, float], int]) -> Callable[[float, int], int]:
    return lambda factor, amount: function(amount, factor)


def _register_products() -> None:
    for size in (4, 8):
        register(f"cash_mul_flt{size}(money,float{size})", _times_float)
        register(f"flt{size}_mul_cash(float{size},money)", _reversed(_times_float))
        register(f"cash_div_flt{size}(money,float{size})", _divided_by_float)
    for size in (2, 4, 8):
        register(f"cash_mul_int{size}(money,int{size})", _times_int)
        register(f"int{size}_mul_cash(int{size},money)", lambda a, b: _times_int(b, a))
        register(f"cash_div_int{size}(money,int{size})", _divided_by_int)


@implements("cash_pl(money,money)")
def _add(a: int, b: int) -> int:
    return check_money(a + b)


@implements("cash_mi(money,money)")
def _subtract(a: int, b: int) -> int:
    return check_money(a - b)


@implements("cash_div_cash(money,money)")
def _ratio(a: int, b: int) -> float:
    if b == 0:
        raise DivisionByZero("division by zero")
    return float(a) / float(b)


@implements("cashlarger(money,money)")
def _larger(a: int, b: int) -> int:
    return max(a, b)


@implements("cashsmaller(money,money)")
def _smaller(a: int, b: int) -> int:
    return min(a, b)


@implements("money(int4)", "money(int8)")
def _from_int(value: int) -> int:
    return check_int(value * 100, 8)


@implements("money(numeric)")
def _from_numeric(value: Decimal) -> int:
    if value.is_finite():
        sign, digits, exponent = value.as_tuple()
        assert isinstance(exponent, int)
        value = Decimal((sign, digits, exponent + 2))
    return numeric_to_int(value, 8)


@implements("numeric(money)")
def _to_numeric(value: int) -> Decimal:
    return Decimal(value).scaleb(-2)


_SMALL: Final = (
    "zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten",
    "eleven", "twelve", "thirteen", "fourteen", "fifteen", "sixteen", "seventeen", "eighteen",
    "nineteen",
)  # fmt: skip
_TENS: Final = ("twenty", "thirty", "forty", "fifty", "sixty", "seventy", "eighty", "ninety")
_GROUPS: Final = ("quadrillion", "trillion", "billion", "million", "thousand")


def _words_below_thousand(number: int) -> str:
    hundreds, rest = divmod(number, 100)
    if rest < 20:
        words = _SMALL[rest]
        joint = " and "
    else:
        words = _TENS[rest // 10 - 2] + (f" {_SMALL[rest % 10]}" if rest % 10 else "")
        joint = " "
    if not hundreds:
        return words
    return f"{_SMALL[hundreds]} hundred" + (joint + words if rest else "")


@implements("cash_words(money)")
def _words(value: int) -> str:
    dollars, cents = divmod(abs(value), 100)
    text = "minus " if value < 0 else ""
    for power, name in zip(range(5, 0, -1), _GROUPS, strict=True):
        group = dollars // 1000**power % 1000
        if group:
            text += f"{_words_below_thousand(group)} {name} "
    # PostgreSQL leaves the blank behind the last group when nothing follows it.
    if dollars % 1000 or not dollars:
        text += _words_below_thousand(dollars % 1000)
    text += " dollar and " if dollars == 1 else " dollars and "
    text += _words_below_thousand(cents) + (" cent" if cents == 1 else " cents")
    return text[0].upper() + text[1:]


_register_products()
