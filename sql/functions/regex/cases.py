"""What a regular expression matches when it ignores case.

A letter stands for its own lower and upper case and no more, whereas ``re`` would also take the
dotless i for ``i``, and the final sigma for the other. So patterns spell their cases out.

Source: PostgreSQL docs, "Regular Expression Matching Rules"; the server's answers.
"""

from bisect import bisect_left, bisect_right
from functools import cache
from string import ascii_lowercase, ascii_uppercase
from typing import Final

from sql.types.characters import unicode

_TURKISH: Final = {"i": "i\u0130", "I": "I\u0131"}
"""The other two letters have these cases in every locale."""
_ASCII_LETTERS: Final = ascii_uppercase + ascii_lowercase


def cases_of(char: str, *, is_turkish: bool) -> str:
    """Return what a literal matches. One in title case does not match itself."""
    if is_turkish and char in _TURKISH:
        return _TURKISH[char]
    return "".join(sorted({unicode.lower(char), unicode.upper(char)}))


def cases_between(first: str, last: str, *, is_turkish: bool) -> unicode.Ranges:
    """Return what a range in brackets matches besides its own characters."""
    letters = _ASCII_LETTERS if last.isascii() else _letters()
    inside = letters[bisect_left(letters, first) : bisect_right(letters, last)]
    found = (each for char in inside for each in cases_of(char, is_turkish=is_turkish))
    return unicode.joined((ord(each), ord(each)) for each in found if not first <= each <= last)


@cache
def _letters() -> str:
    ranges = unicode.of_case("lut")
    return "".join([chr(code) for first, last in ranges for code in range(first, last + 1)])
