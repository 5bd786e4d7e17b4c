"""Soundex: a word's first letter, and three digits for the consonants that follow.

Unlike in the census's rules, H and W part consonants of one digit as vowels do.
"""

from typing import Final

CODE_CHARACTERS: Final = 4
_GROUPS: Final = ("AEIOUYHW", "BFPV", "CGJKQSXZ", "DT", "L", "MN", "R")
_DIGITS: Final = {
    letter: str(digit) for digit, group in enumerate(_GROUPS) for letter in group + group.lower()
}


def soundex(text: str) -> str:
    """Return the code, which is empty for a text without ASCII letters."""
    code = previous = ""
    for char in text:
        digit = _DIGITS.get(char)
        if digit is not None and not code:
            code = char.upper()
        elif digit is not None and digit not in ("0", previous):
            code += digit
            if len(code) == CODE_CHARACTERS:
                break
        previous = digit or char
    return code and code.ljust(CODE_CHARACTERS, "0")


def difference(left: str, right: str) -> int:
    """Return in how many places the codes agree."""
    codes = [soundex(text).ljust(CODE_CHARACTERS) for text in (left, right)]
    return sum(map(str.__eq__, *codes))
