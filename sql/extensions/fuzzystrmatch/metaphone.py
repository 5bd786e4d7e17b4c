"""Lawrence Philips's Metaphone, in the variety that PostgreSQL has. ``0`` is the sound of TH."""

import re
from typing import Final

from sql.errors import InvalidParameterValue, ZeroLengthCharacterString
from sql.extensions.fuzzystrmatch.rules import Sound, Spellings, in_capitals

BYTES_MAX: Final = 255
_FIRST: Final = r"(?<=\0)"
"""A zero stands before the first letter."""
_LETTERS: Final = {
    "A": [Sound(f"{_FIRST}AE", "E"), Sound(f"{_FIRST}A", "A")],
    **{vowel: [Sound(_FIRST + vowel, vowel)] for vowel in "EIOU"},
    "B": [Sound("(?<!M)B", "B")],
    "C": [
        Sound("CI(?=A)", "X"),
        Sound("(?<=S)C(?=[EIY])", ""),
        Sound("C(?=[EIY])", "S"),
        Sound("CH(?=R)|(?<=S)CH", "K"),
        Sound("CH", "X"),
        Sound("C", "K"),
    ],
    "D": [Sound("DG(?=[EIY])", "J"), Sound("D", "T")],
    "G": [
        Sound(f"{_FIRST}GN", "N"),
        Sound("(?:(?<=[BDH]..)|(?<=H...))G(?=H)", ""),
        Sound("GH", "F"),
        Sound("G(?=N(?![A-Z])|NED)", ""),
        Sound("G(?=[EIY])", "J"),
        Sound("G", "K"),
    ],
    "H": [Sound("(?<![CGPST])H(?=[AEIOU])", "H")],
    "K": [Sound(f"{_FIRST}KN", "N"), Sound("(?<!C)K", "K")],
    "P": [Sound(f"{_FIRST}PN", "N"), Sound("P(?=H)", "F"), Sound("P", "P")],
    "Q": [Sound("Q", "K")],
    "S": [Sound("S(?=I[AO])|SH|SCH(?=W)", "X"), Sound("S", "S")],
    "T": [Sound("T(?=I[AO])", "X"), Sound("TH", "0"), Sound("T", "T")],
    "V": [Sound("V", "F")],
    "W": [Sound(f"{_FIRST}WR", "R"), Sound(f"{_FIRST}WH", "H"), Sound("W(?=[AEIOU])", "W")],
    "X": [Sound(f"{_FIRST}X", "S"), Sound("X", "KS")],
    "Y": [Sound("Y(?=[AEIOU])", "Y")],
    "Z": [Sound("Z", "S")],
    **{letter: [Sound(letter, letter)] for letter in "FJLMNR"},
}
_RULES: Final = Spellings(
    {
        # Of a doubled letter the second is silent, but for C.
        letter: rules if letter == "C" else [Sound(f"(?<={letter}){letter}", ""), *rules]
        for letter, rules in _LETTERS.items()
    }
)
_BEFORE_LETTERS: Final = re.compile("^[^A-Z]*")


def metaphone(text: str, length: int) -> str:
    """Return a code of at most ``length`` characters; 22023 and 2200F for lengths out of range."""
    word = in_capitals(text)
    if not word:
        return ""
    if len(word) > BYTES_MAX:
        raise InvalidParameterValue(f"argument exceeds the maximum length of {BYTES_MAX} bytes")
    if length > BYTES_MAX:
        raise InvalidParameterValue(f"output exceeds the maximum length of {BYTES_MAX} bytes")
    if length <= 0:
        raise ZeroLengthCharacterString("output cannot be empty string")
    word = _BEFORE_LETTERS.sub("\0", word, count=1)
    return "".join([rule.sound for rule in _RULES.applied(word)])[:length]
