"""Which characters the C library takes for letters and digits; extensions make words of those.

That is Unicode's property Alphabetic, and the decimal digits. Our tables do not have it: the marks
that have it are told by their combining class, which is wrong for some of rare scripts.
"""

import re
from typing import Final

from sql.types.characters import unicode

_LETTERS: Final = frozenset(("Lu", "Ll", "Lt", "Lm", "Lo", "Nl", "Nd"))
_VOWEL_CLASSES: Final = frozenset((0, *range(10, 37), 84, 91, 103, 118, 129, 130, 132, 240))
"""Of vowel signs; accents, tones and viramas have others."""
_NO_VOWELS: Final = re.compile(
    "[\u034f\u0e47\u0e4c\u0e4e\u0ecc\u17b4\u17b5\u17c9-\u17d3\u180b-\u180f\ufe00-\ufe0f"
    "\U000e0100-\U000e01ef]"
)
"""Though of those classes: a joiner, signs of Thai, Lao and Khmer, variation selectors."""


def is_alphanumeric(char: str) -> bool:
    """Tell whether a character belongs to a word."""
    category = unicode.category(char)
    if category in ("Mn", "Mc"):
        return unicode.combining(char) in _VOWEL_CLASSES and not _NO_VOWELS.match(char)
    return category in _LETTERS or (category == "So" and unicode.has_case(char))
