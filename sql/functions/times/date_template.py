"""Templates for dates and times, cut into their items: what ``to_char`` and ``to_timestamp`` go by.

A key word is known as it stands in PostgreSQL's table: in capitals, in small letters, and names of
months and days also capitalized. One FM or TM may stand before it, one TH, th or SP behind it.

Source: PostgreSQL docs, "Template Patterns for Date/Time Formatting".
"""

import re
from dataclasses import dataclass
from typing import Final

from sql.types.text_cache import text_cache

_NAMES: Final = ("MONTH", "MON", "DAY", "DY")
_KEYWORDS: Final = (
    *("A.D.", "A.M.", "AD", "AM", "B.C.", "BC", "CC", "DDD", "DD", "D", "FX", "HH24", "HH12"),
    *("HH", "IDDD", "ID", "IW", "IYYY", "IYY", "IY", "I", "J", "MI", "MM", "MS", "OF", "P.M."),
    *("PM", "Q", "RM", "SSSSS", "SSSS", "SS", "TZH", "TZM", "TZ", "US", "WW", "W", "Y,YYY"),
    *("YYYY", "YYY", "YY", "Y", *(f"FF{digits}" for digits in range(1, 7)), *_NAMES),
)
_KEYWORD: Final = re.compile(
    "|".join(
        re.escape(word)
        for word in sorted(
            {
                *_KEYWORDS,
                *(word.lower() for word in _KEYWORDS),
                *(word.capitalize() for word in _NAMES),
            },
            key=len,
            reverse=True,
        )
    )
)
_PREFIXES: Final = frozenset(("FM", "fm", "TM", "tm"))
_SUFFIXES: Final = frozenset(("TH", "th", "SP"))
SPACES: Final = frozenset(" \t\n\r\f\v")


@dataclass(frozen=True, slots=True)
class TemplateItem:
    """One piece of a template: a ``keyword`` (as written) with its modifiers.

    Or one character of literal ``text``.
    """

    keyword: str
    text: str = ""
    fill: bool = False
    """FM: neither blanks nor zeros fill up."""
    localized: bool = False
    """TM: names are in the session's language, and not filled up."""
    ordinal: str = ""
    """TH or th, as written."""
    quoted: bool = False


def is_separator(char: str) -> bool:
    """Tell whether a character is a space, or printable and neither letter nor digit."""
    return char in SPACES or ("!" <= char <= "~" and not char.isalnum())


@text_cache(maxsize=256)
def parse_template(template: str) -> tuple[TemplateItem, ...]:
    """Cut a template into its items."""
    items: list[TemplateItem] = []
    at = 0
    while at < len(template):
        prefix = template[at : at + 2]
        prefix = prefix.upper() if prefix in _PREFIXES else ""
        at += len(prefix)
        match = _KEYWORD.match(template, at)
        if match is None:
            at = _literal(template, at, items)
            continue
        at = match.end()
        suffix = template[at : at + 2]
        if suffix in _SUFFIXES:
            at += 2
        ordinal = suffix if suffix in ("TH", "th") else ""
        items.append(
            TemplateItem(match[0], fill=prefix == "FM", localized=prefix == "TM", ordinal=ordinal)
        )
    return tuple(items)


def _literal(template: str, at: int, items: list[TemplateItem]) -> int:
    """Take one character, or a quoted text; returns where the template goes on."""
    if template[at : at + 1] != '"':
        if template.startswith('\\"', at):
            at += 1
        if at < len(template):
            items.append(TemplateItem("", template[at]))
        return at + 1
    at += 1
    while at < len(template) and template[at] != '"':
        if template[at] == "\\" and at + 1 < len(template):
            at += 1
        items.append(TemplateItem("", template[at], quoted=True))
        at += 1
    return at + 1
