"""Upper and lower case by locale: ICU's, the builtin provider's, and the C library's for Turkish.

Source: The Unicode Standard, "Default Case Algorithms" and SpecialCasing.txt; Unicode Standard
Annex 29, "Word Boundaries".
"""

import re
from collections.abc import Callable
from functools import cache
from typing import Final

from sql.functions.regex.classes import class_members
from sql.functions.regex.unicode import pinned
from sql.types.characters import unicode
from sql.types.locales.names import SIMPLE

Change = Callable[[str], str]
_MARKS: Final = "\u0300-\u036f"
_UNSPACED: Final = (
    *((0x3005, 0x30FF), (0x31F0, 0x31FF), (0x3400, 0x9FFF), (0xAC00, 0xD7A3)),
    *((0xF900, 0xFAFF), (0xFF66, 0xFF9D), (0x17000, 0x1B2FF), (0x20000, 0x3FFFF)),
)
"""Scripts whose letters make no word with those of an alphabet, such as kana and Han."""
_BETWEEN_BOTH: Final = ".'\u2018\u2019\u2024\ufe52\uff07\uff0e"
_ZERO_WIDTH_SPACE: Final = ((0x200B, 0x200B),)
_SIMPLE_WORD: Final = pinned(r"[^\W_]+", words=unicode.libc_word_characters)
_ACCENTED_GREEK: Final = re.compile(f"([\u0391-\u03a9])([{_MARKS}]+)")
_DOTTED_BELOW_ACCENT: Final = re.compile("([IJ\u012e])(?=[\u0300-\u0314])")
_LITHUANIAN: Final = str.maketrans(
    {"\xcc": "i\u0307\u0300", "\xcd": "i\u0307\u0301", "\u0128": "i\u0307\u0303"}
)


def _turkish(lower: Change, upper: Change) -> tuple[Change, Change]:
    return (
        lambda text: lower(text.replace("\u0130", "i").replace("I", "\u0131")),
        lambda text: upper(text.replace("i", "\u0130")),
    )


def _greek_upper(text: str) -> str:
    """Capitals have no accents, but keep the diaeresis."""

    def bare(letter: re.Match[str]) -> str:
        return letter[1] + "\u0308" * ("\u0308" in letter[2])

    capitals = unicode.full_upper(text)
    spelled = unicode.normalize("NFD", capitals)
    plain = _ACCENTED_GREEK.sub(bare, spelled)
    return capitals if plain == spelled else unicode.normalize("NFC", plain)


def _lithuanian_lower(text: str) -> str:
    """Keep the dot of an i below an accent."""
    return unicode.full_lower(_DOTTED_BELOW_ACCENT.sub("\\1\u0307", text).translate(_LITHUANIAN))


@cache
def _icu_word() -> re.Pattern[str]:
    """Return the pattern of a word from its first letter or digit on."""
    of, members = unicode.of_category, unicode.members
    alphabetic = unicode.without(unicode.libc_word_characters(), of("M") + of("Nd") + of("Pc"))
    letters, digits = members(unicode.without(alphabetic, _UNSPACED)), members(of("Nd"))
    joining = members(unicode.without(of("M") + of("Cf") + of("Pc"), _ZERO_WIDTH_SPACE))
    return re.compile(
        f"[{letters}{digits}](?:[{letters}{digits}{joining}]"
        f"|(?<=[{letters}])[{_BETWEEN_BOTH}\xb7](?=[{letters}])"
        f"|(?<=[{digits}])[{_BETWEEN_BOTH},;](?=[{digits}]))*"
    )


@cache
def case_functions(case: str) -> dict[str, Change]:
    """Return the functions by name, for a ``Locale.case`` other than ASCII and the plain one."""
    language, is_simple = case.rpartition(" ")[2], case.startswith(SIMPLE)
    lower: Change = unicode.lower if is_simple else unicode.full_lower
    upper: Change = unicode.upper if is_simple else unicode.full_upper
    title: Change = upper if is_simple else unicode.full_title
    fold: Change = lower if is_simple else unicode.full_fold
    if language in ("tr", "az"):
        fold = _turkish(fold, upper)[0]
        lower, upper = _turkish(lower, upper)
        title = _turkish(lower, title)[1]
    elif language == "el":
        upper = _greek_upper
    elif language == "lt":
        lower = _lithuanian_lower

    def capitalized(found: re.Match[str]) -> str:
        word = found[0]
        if language == "nl" and word[:2].lower() == "ij":
            return f"IJ{lower(word[2:])}"
        # The whole word tells whether its last letter is a final one.
        return title(word[:1]) + lower(word)[len(lower(word[:1])) :]

    words = _SIMPLE_WORD if is_simple else _icu_word()
    if language == "builtin":
        words = re.compile(f"[{class_members('alnum', 'posix' if is_simple else 'unicode')}]+")
        fold = unicode.fold if is_simple else fold
    return {
        "casefold": fold,
        "lower": lower,
        "upper": upper,
        "initcap": lambda text: words.sub(capitalized, text),
    }
