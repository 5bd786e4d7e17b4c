"""Tells by their text which values a change of keys may concern (ADR 0134)."""

import re
from typing import Final

from sql.types.characters import unicode

LATER_CASES: Final = frozenset(
    map(
        chr,
        (
            *(0x19B, 0x264, 0x1C89, 0x1C8A, 0xA7CB, 0xA7CC, 0xA7CD, 0xA7DA, 0xA7DB, 0xA7DC),
            *range(0x10D50, 0x10D66),
            *range(0x10D70, 0x10D86),
        ),
    )
)
"""The 27 pairs of letters that Python 3.14 knows as cases of each other, and Unicode 14 not."""
_EMOJI: Final = range(0x1F300, 0x1FB00)
"""What later versions add here belongs to no word, and has no case or decomposition."""
has_dotted_capital: Final = re.compile("\u0130").search
has_inner_dotted_capital: Final = re.compile("\\w\u0130").search
has_iota_below: Final = re.compile("[\u1f80-\u1fa7\u1fb3\u1fc3\u1ff3]").search
has_named_zone: Final = re.compile(r"\d:\d+(\.\d+)? ?[A-Za-z]").search
has_infinity: Final = re.compile("(?i)infinity|214748364[78]|178956970").search


def has_later_case(text: str) -> bool:
    """Tell whether interpreters may disagree about the other case of a letter."""
    return not LATER_CASES.isdisjoint(text)


def has_later_character(text: str) -> bool:
    """Tell whether interpreters may disagree about a character's case, or about words."""
    return has_later_case(text) or (
        not unicode.is_settled(text)
        and any(unicode.category(each) == "Cn" and ord(each) not in _EMOJI for each in set(text))
    )


def is_beyond_ascii(text: str) -> bool:
    """Tell whether a text has a character outside ASCII."""
    return not text.isascii()
