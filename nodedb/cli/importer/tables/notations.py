"""Finds every way in which one cell can be read as a number, a date or another typed value.

A notation is a decimal mark or an order of day, month and year. ``1,234`` has a reading in both
notations of numbers, and ``1,5`` in only one.
"""

from __future__ import annotations

import datetime
import functools
import re
from typing import Final

from nodedb.cli.importer.tables.grid import TypedCell

NOTATIONS: Final = {"number": ("point", "comma"), "date": ("dmy", "mdy", "ymd")}
MISSING_MARKS: Final = frozenset(("NULL", "null", "\\N", "NA", "N/A", "n/a", "#N/A"))
"""What programs write for a missing value. These mean NULL only among typed values."""
PLAIN_NUMBER: Final = {
    notation: str.maketrans(f"{mark}\N{MINUS SIGN}", ".-", f"{gap} '\u2019\xa0\u202f")
    for notation, mark, gap in (("point", ".", ","), ("comma", ",", "."))
}
"""Translates a number that fits a notation into what the server reads."""
_FAMILIES: Final = {
    "number": r"(?:small|big)?int(?:eger|\d)?\b|numeric|decimal|real|double|float|money",
    "date": r"date\b|timestamp",
    "time": r"time\b|interval",
}
_TRUTH: Final = {
    **dict.fromkeys(("true", "wahr", "vrai", "verdadero"), "true"),
    **dict.fromkeys(("false", "falsch", "faux", "falso"), "false"),
}
_MONTH_NAMES: Final = (
    *("january", "february", "march", "april", "may", "june", "july", "august", "september"),
    *("october", "november", "december"),
)
_MONTHS: Final = {
    name[:length]: number for number, name in enumerate(_MONTH_NAMES, 1) for length in (3, 4, 9)
}
_SMALL_INTEGER: Final = re.compile(r"0|-?[1-9][0-9]{0,17}")
_NOT_FINITE: Final = re.compile(r"NaN|nan|-?(?:[Ii]nf|Infinity)")
_CODE: Final = re.compile(r"\+[\d ]+|\d+[eE]\d+|[12]?\d?\d(?:\.[012]\d\d){3}")
"""Telephone numbers, article numbers and IP addresses that would pass for numbers."""
_NUMBERS: Final = {
    notation: re.compile(
        rf"(?P<sign>[-+]?)(?=[{mark}]?\d)(?P<whole>|0|[1-9]\d*|[1-9]\d?(?:{lakh}\d\d)+,\d{{3}}"
        rf"|[1-9]\d{{0,2}}(?P<gap>[{gap} '\u2019\xa0\u202f])\d{{3}}(?:(?P=gap)\d{{3}})*)"
        rf"(?:[{mark}](?P<fraction>\d+))?(?P<exponent>[eE][-+]?\d{{1,3}})?",
        re.ASCII,
    )
    for notation, mark, gap, lakh in (("point", ".", ",", ","), ("comma", ",", ".", "(?!)"))
}
_CLOCK: Final = (
    r"(?P<hour>\d\d?):(?P<minute>[0-5]\d)(?::(?P<second>[0-5]\d)(?:[.,](?P<fraction>\d+))?)?"
    r"(?:[ \u202f]?(?P<half>[ap])m)?"
)
_TIME: Final = re.compile(_CLOCK, re.ASCII | re.IGNORECASE)
_DATE: Final = re.compile(
    r"(?!\d\.\d+\.\d\d$|\d\d\.\d\.\d\d$)"  # 1.2.10 is a version.
    r"(?!\d+ \d+ )(\d{1,4}|[a-z]{3,9})(?:[-/ ]|\. ?)(\d\d?|[a-z]{3,9})(?:[-/ ]|\. ?|, )(\d{1,4})"
    rf"(?:(?:T|,? +){_CLOCK} ?(?P<zone>Z|UTC|GMT|[-+](?:0\d|1[0-5])(?::?[0-5]\d)?)?)?",
    re.ASCII | re.IGNORECASE,
)
UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


@functools.cache
def type_family(type_name: str) -> str:
    """Return ``number``, ``date`` or ``time`` for the types of those kinds, else the type."""
    found = (family for family, pattern in _FAMILIES.items() if re.match(pattern, type_name))
    return next(found, type_name)


def readings_of(cell: str | TypedCell, first_year: int = 1950) -> dict[str, TypedCell]:
    """Return a cell's value in each notation that it fits. Plain text fits none."""
    if isinstance(cell, TypedCell):
        return _in_every_notation(cell)
    text = cell.strip()
    if _SMALL_INTEGER.fullmatch(text):
        return _in_every_notation(TypedCell("bigint", text))
    if date := _DATE.fullmatch(text):
        return _dates(date, first_year)
    if truth := _TRUTH.get(text.lower()):
        return _in_every_notation(TypedCell("boolean", truth))
    if (time := _TIME.fullmatch(text)) and (clock := _clock(time)):
        return _in_every_notation(TypedCell("time", clock))
    if UUID.fullmatch(text):
        return _in_every_notation(TypedCell("uuid", text))
    if _NOT_FINITE.fullmatch(text):
        return _in_every_notation(TypedCell("numeric", text))
    return {} if _CODE.fullmatch(text) else _numbers(text.replace("\N{MINUS SIGN}", "-"))


def family_of_readings(readings: dict[str, TypedCell]) -> str:
    """Return the family of types that a cell's readings share."""
    for value in readings.values():
        return type_family(value.type)
    return "text"


def lacks_century(text: str) -> bool:
    """Tell whether a text is a date with a two-digit year."""
    date = _DATE.fullmatch(text.strip())
    return date is not None and not any(_is_full_year(part) for part in date.group(1, 3))


def _is_full_year(part: str) -> bool:
    return len(part) == 4 and part.isdigit()


def _in_every_notation(value: TypedCell) -> dict[str, TypedCell]:
    return dict.fromkeys(NOTATIONS.get(type_family(value.type), ("",)), value)


def _numbers(text: str) -> dict[str, TypedCell]:
    readings = {}
    for notation, pattern in _NUMBERS.items():
        found = pattern.fullmatch(text)
        if found is None or (found["gap"] and found["exponent"]) or len(text) > 1000:
            continue
        plain = text.translate(PLAIN_NUMBER[notation])
        is_bigint = not (found["fraction"] or found["exponent"]) and -(2**63) <= int(plain) < 2**63
        readings[notation] = TypedCell("bigint" if is_bigint else "numeric", plain)
    return readings


def _dates(found: re.Match[str], first_year: int) -> dict[str, TypedCell]:
    type_name, time = "date", ""
    if found["hour"]:
        if not (clock := _clock(found)):
            return {}
        type_name = "timestamptz" if found["zone"] else "timestamp"
        time = f" {clock}{found['zone'] or ''}"
    parts = found.group(1, 2, 3)
    readings = {
        order: TypedCell(type_name, day + time)
        for order in NOTATIONS["date"]
        if (day := _day(dict(zip(order, parts, strict=True)), first_year))
    }
    is_explicit = _is_full_year(parts[0]) or not "".join(parts).isdigit()
    if is_explicit and len(readings) == 1:
        return _in_every_notation(*readings.values())
    return readings


def _day(parts: dict[str, str], first_year: int) -> str:
    if len(parts["y"]) not in (2, 4) or len(parts["d"]) > 2 or _is_full_year(parts["m"]):
        return ""
    try:
        year, month = int(parts["y"]), _MONTHS.get(parts["m"].lower()) or int(parts["m"])
        if len(parts["y"]) == 2:
            year = first_year + (year - first_year) % 100
        return datetime.date(year, month, int(parts["d"])).isoformat()
    except ValueError:
        return ""


def _clock(found: re.Match[str]) -> str:
    hour = int(found["hour"])
    if hour > (12 if found["half"] else 23):
        return ""
    if found["half"]:
        hour = hour % 12 + 12 * (found["half"].lower() == "p")
    clock = f"{hour:02}:{found['minute']}"
    if found["second"]:
        clock += f":{found['second']}"
    return f"{clock}.{found['fraction']}" if found["fraction"] else clock
