"""Lawrence Philips's Metaphone, in the variety that PostgreSQL has. ``0`` is the sound of TH."""

import re
from typing import Final

from sql.errors import InvalidParameterValue, ZeroLengthCharacterString
from sql.extensions.fuzzystrmatch.rules import Rule, Rules, in_capitals

BYTES_MAX: Final = 255
_FIRST: Final = r"(?<=\0)"
"""A zero stands before the first letter."""
_LETTERS: Final = {
    "A": [Rule(f"{_FIRST}AE", "E"), Rule(f"{_FIRST}A", "A")],
    **{vowel: [Rule(_FIRST + vowel, vowel)] for vowel in "EIOU"},
    "B": [Rule("(?<!M)B", "B")],
    "C": [
        Rule("CI(?=A)", "X"),
        Rule("(?<=S)C(?=[EIY])", ""),
        Rule("C(?=[EIY])", "S"),
        Rule("CH(?=R)|(?<=S)CH", "K"),
        Rule("CH", "X"),
        Rule("C", "K"),
    ],
    "D": [Rule("DG(?=[EIY])", "J"), Rule("D", "T")],
    "G": [
        Rule(f"{_FIRST}GN", "N"),
        Rule("(?:(?<=[BDH]..)|(?<=H...))G(?=H)", ""),
        Rule("GH", "F"),
        Rule("G(?=N(?![A-Z])|NED)", ""),
        Rule("G(?=[EIY])", "J"),
        Rule("G", "K"),
    ],
    "H": [Rule("(?<![CGPST])H(?=[AEIOU])", "H")],
    "K": [Rule(f"{_FIRST}KN", "N"), Rule("(?<!C)K", "K")],
    "P": [Rule(f"{_FIRST}PN", "N"), Rule("P(?=H)", "F"), Rule("P", "P")],
    "Q": [Rule("Q", "K")],
    "S": [Rule("S(?=I[AO])|SH|SCH(?=W)", "X"), Rule("S", "S")],
    "T": [Rule("T(?=I[AO])", "X"), Rule("TH", "0"), Rule("T", "T")],
    "V": [Rule("V", "F")],
    "W": [Rule(f"{_FIRST}WR", "R"), Rule(f"{_FIRST}WH", "H"), Rule("W(?=[AEIOU])", "W")],
    "X": [Rule(f"{_FIRST}X", "S"), Rule("X", "KS")],
    "Y": [Rule("Y(?=[AEIOU])", "Y")],
    "Z": [Rule("Z", "S")],
    **{letter: [Rule(letter, letter)] for letter in "FJLMNR"},
}
_RULES: Final = Rules(
    {
        # Of a doubled letter the second is silent, but for C.
        letter: rules if letter == "C" else [Rule(f"(?<={letter}){letter}", ""), *rules]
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
