"""Applies those number formats of a spreadsheet that make a code of an integer, as 00000 does."""

from __future__ import annotations

import functools
import operator
import re
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

_SYMBOL: Final = re.compile(r'"[^"]*"|\[[^]]*]|[\\_*].|(?i:general)|.')
_CONDITION: Final = re.compile(r"\[(<>|[<>]?=|[<>])(-?\d+(?:\.\d+)?)]")
_COMPARISONS: Final[dict[str, Callable[[float, float], object]]] = {
    "<": operator.lt,
    "<=": operator.le,
    "=": operator.eq,
    "<>": operator.ne,
    ">=": operator.ge,
    ">": operator.gt,
}
_PLACES: Final = ("0", "#", "?")
_QUANTITY: Final = re.compile(r"(?i)[%@bdeghmsy]|\?/|^[^.]*\.[^.]*$|^[^-]*,[^-]*$")
"""Outside quotes, these show an amount, a date or a fraction."""


class _Section(NamedTuple):
    """The part of a format between semicolons. It has no symbols if it shows no code."""

    condition: re.Match[str] | None
    symbols: list[str]

    def applies_to(self, number: int) -> bool:
        found = self.condition
        return found is None or bool(_COMPARISONS[found[1]](number, float(found[2])))

    def show(self, number: int) -> str:
        digits = str(number)
        remaining, pieces = sum(symbol in _PLACES for symbol in self.symbols), []
        for symbol in reversed(self.symbols):
            if symbol in _PLACES:
                remaining -= 1
                digits, taken = (digits[:-1], digits[-1:]) if remaining else ("", digits)
                pieces.append(taken or symbol.strip("#?"))
            else:
                pieces.append(symbol.removeprefix("\\").strip('"'))
        return "".join(reversed(pieces)).strip()


@functools.cache
def adds_zeros(number_format: str) -> bool:
    """Tell whether a format shows a small integer as a code with leading zeros."""
    # A short number with a unit, such as 01 kg, is a quantity.
    code = r"\D*0(?:[^1]*1|.*0.*1.*)"
    return any(re.fullmatch(code, section.show(1)) for section in _sections(number_format))


def shown_code(number: int, number_format: str) -> str:
    """Return a number that is not negative as a format that ``adds_zeros`` shows it."""
    shown = (each.show(number) for each in _sections(number_format) if each.applies_to(number))
    return next(shown, "") or str(number)


@functools.cache
def _sections(number_format: str) -> list[_Section]:
    """Return the sections that a positive number can reach."""
    groups: list[list[str]] = [[]]
    for symbol in _SYMBOL.findall(number_format):
        if symbol != ";":
            groups[-1].append("#" if symbol.lower() == "general" else symbol)
        elif any(map(_CONDITION.fullmatch, groups[-1])):
            groups.append([])
        else:
            break
    return list(map(_section, groups))


def _section(symbols: list[str]) -> _Section:
    condition = next(filter(None, map(_CONDITION.fullmatch, symbols)), None)
    bare = "".join(symbol for symbol in symbols if len(symbol) == 1)
    has_currency = re.search(r"[€£¥]|\$(?!-)", "".join(symbols))
    if has_currency or _QUANTITY.search(bare) or not any(place in bare for place in _PLACES):
        return _Section(condition, [])
    return _Section(condition, [symbol for symbol in symbols if symbol[0] not in "[_*"])
