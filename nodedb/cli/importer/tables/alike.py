"""Treats many cells of a column at once, so that only a few of them have to be parsed.

Cells are *alike* if they differ only in digits that can change neither a type nor a notation,
as ``12.50`` and ``34.75`` do. ``notations`` alone says what a cell means; all of this is a
shortcut to the same result. The texts here have no spaces around them, and NULL is empty.
"""

from __future__ import annotations

import functools
import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.tables.notations import PLAIN_NUMBER, UUID, readings_of

if TYPE_CHECKING:
    from collections.abc import Callable

_ONES: Final = bytes.maketrans(b"2345678", b"1111111")
"""A leading 0 makes a code, and a leading 9 may overflow bigint. Other digits are all the same."""
_ONLY_A_NUMBER: Final = re.compile(
    r"|(?!(?:.*\.){3})[-+\u2212]?"  # With three points it may be an IP address.
    r"(?:1?\d{1,18}|\d{1,3}(?:[.,' \u2019\xa0\u202f]\d{3}){1,4})(?:[.,]\d+)?(?:[eE][-+]\d+)?"
)
_SECONDS: Final = r":[0-5][0-9](?:\.[0-9]{1,6})?"
_AFTER_HOUR: Final = rf":[0-5][0-9](?:{_SECONDS})?"
_STAND_INS: Final = {
    "date": (
        re.compile(
            rf"[ T](?<=[0-9].)(?:(?:[01]?[0-9]|2[0-3]){_AFTER_HOUR}(?= ?[-+ZU\n])"
            rf"|(?:0?[1-9]|1[0-2]){_AFTER_HOUR} ?[AP]M(?=\n))"
        ),
        " 00:00",
    ),
    "time": (re.compile(rf":[0-5][0-9]{_SECONDS}(?=[ \n])"), ":00:00"),
    "uuid": (UUID, "00000000-0000-0000-0000-000000000000"),
}
"""By family, the part of a cell that does not matter, and what replaces it."""
_ISO_LINES: Final = re.compile(r"(?:(?:\d{4}-\d\d-\d\d[ T]?|)(?:\d\d:[-+:.0-9Z]+|)\n)*")
_DAY_AND_CLOCK: Final = re.compile(r"([^:]*\d)[ T](\d\d?)(:[-+:.0-9Z]+)( ?[AP]M|)")


def stand_ins(texts: list[str], family: str) -> list[str]:
    """Return a key for each text; those with equal keys are alike. ``family`` is only a guess."""
    lines = "\n".join(texts) + "\n"
    if lines.count("\n") != len(texts):
        return texts
    if family in _STAND_INS:
        pattern, replacement = _STAND_INS[family]
        return pattern.sub(replacement, lines).split("\n")[:-1]
    if family != "number":
        return texts
    ones = lines.encode().translate(_ONES).replace(b"10", b"11").replace(b"19", b"11")
    keys = ones.decode().split("\n")[:-1]
    if others := {key for key in set(keys) if not _ONLY_A_NUMBER.fullmatch(key)}:
        return [text if key in others else key for text, key in zip(texts, keys, strict=True)]
    return keys


def rewritten(
    texts: list[str], family: str, notation: str, convert: Callable[[str], str | None]
) -> list[str]:
    """Return what ``convert`` makes of texts that are all known to fit a family and notation."""
    lines = "\n".join(texts) + "\n"
    if family == "uuid":
        return texts
    if family == "number":
        return lines.translate(PLAIN_NUMBER[notation]).split("\n")[:-1]
    if _ISO_LINES.fullmatch(lines):
        return lines.replace("T", " ").split("\n")[:-1]
    if family == "date" and ":" in lines:
        return [_timestamp(text, convert) for text in texts]
    return [value or "" for value in map(convert, texts)]


def _timestamp(text: str, convert: Callable[[str], str | None]) -> str:
    """Convert the day and the hour separately, since those recur and ``convert`` has a cache."""
    if found := _DAY_AND_CLOCK.fullmatch(text):
        day, hour, rest, half = found.groups()
        if midnight := convert(f"{day} 00:00"):
            return f"{midnight[:-5]}{_hour(hour, half)}{rest}"
    return convert(text) or ""


@functools.cache
def _hour(hour: str, half: str) -> str:
    return readings_of(f"{hour}:00{half}")[""].text[:2]
