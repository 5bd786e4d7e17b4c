"""How PostGIS writes an ordinate: the shortest digits that identify it, rounded half to even."""

from decimal import ROUND_HALF_EVEN, Context, Decimal
from math import isfinite, isnan
from typing import Final

DIGITS: Final = 15
"""After the decimal point, unless the caller asks for another number."""
NUMBER: Final = r"(?:-?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?|[nN][aA][nN])"
"""A pattern for what is read as one."""
_CONTEXT: Final = Context(prec=60, rounding=ROUND_HALF_EVEN)


def number_text(number: float, digits: int = DIGITS) -> str:
    """Write a number with at most so many digits after its point."""
    if not isfinite(number):
        return "NaN" if isnan(number) else "Infinity" if number > 0 else "-Infinity"
    if not number:
        return "0"
    text, digits = repr(float(number)), max(digits, 0)
    if 1e-4 <= abs(number) < 1e15 and len(text) - text.index(".") <= digits + 1:
        return text.removesuffix(".0")
    exact, exponent = Decimal(text), ""
    if not 1e-8 < abs(number) < 1e15:
        exponent = f"e{exact.adjusted():+}"
        exact = exact.scaleb(-exact.adjusted(), _CONTEXT)
    rounded = _CONTEXT.quantize(exact, Decimal(f"1e-{min(digits, 30)}"))
    return f"{rounded.normalize(_CONTEXT):f}{exponent}" if rounded else "0"
