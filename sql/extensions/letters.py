"""Which characters the C library takes for letters and digits; extensions make words of those.

That is Unicode's property Alphabetic, and the decimal digits.
"""

import re
from functools import cache

from sql.types.characters import unicode


@cache
def _word_character() -> re.Pattern[str]:
    return re.compile(f"[{unicode.members(unicode.libc_word_characters())}]")


def is_alphanumeric(char: str) -> bool:
    """Tell whether a character belongs to a word."""
    if char.isascii():
        return char.isalnum()
    return _word_character().match(char) is not None
