"""Tells by their text which values a change of keys may concern (``sql.catalog.key_changes``)."""

import re
from typing import Final

from sql.types import unicode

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
_CORRECTED_CASES: Final = re.compile("[\u0130\u1f80-\u1fa7\u1fb3\u1fc3\u1ff3]")
has_named_zone: Final = re.compile(r"\d:\d+(\.\d+)? ?[A-Za-z]").search
has_infinity: Final = re.compile("(?i)infinity|214748364[78]|178956970").search


def has_later_character(text: str) -> bool:
    """Tell whether interpreters may disagree about a character."""
    return not LATER_CASES.isdisjoint(text) or (
        not unicode.is_settled(text)
        and any(unicode.category(each) == "Cn" for each in text if not unicode.is_settled(each))
    )


def has_changed_case(text: str) -> bool:
    """Tell whether an earlier release may give a text another upper or lower case."""
    return bool(_CORRECTED_CASES.search(text)) or has_later_character(text)


def is_beyond_ascii(text: str) -> bool:
    """Tell whether a text has a character outside ASCII."""
    return not text.isascii()
