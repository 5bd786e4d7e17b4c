"""Tells Windows-1252 from the other code pages of Latin letters, by the words that each gives.

Nearly all bytes are valid in all of them, but a wrong one tends to give words that no language
can spell: Polish ``Łódź`` in Windows-1252 is ``£ódŸ``.
"""

from __future__ import annotations

import re
from typing import Final

WESTERN: Final = "cp1252"
_CENTRAL: Final = (
    *("ąćęłńóśźż", "áčďéěíňóřšťúůýž", "áäčďéíĺľňóôŕšťúýž", "áéíóöőúüű", "čćđšž", "ăâîşţ"),
    "äöüßé",
)
_ALPHABETS: Final[dict[str, tuple[str, ...]]] = {
    WESTERN: (
        *("àâæçéèêëîïôœùûüÿ", "äöüßé", "áéíñóúü", "áàâãçéêíóôõúü", "àèéìíîòóùúçïü"),
        *("åæøéèêóòô", "åäöéšžõü", "áæðéíóúýþö", "æðóúø"),
    ),
    "cp1250": _CENTRAL,
    "iso8859-2": _CENTRAL,
    "cp1254": ("âçğ\N{LATIN SMALL LETTER DOTLESS I}îöşûü",),
    "cp1257": ("ąčęėįšųūž", "āčēģīķļņšūž", "äõöüšž"),
}
"""By code page, the letters beyond ASCII of each language that is written in it."""
RIVALS: Final = tuple(page for page in _ALPHABETS if page != WESTERN)
_WORD: Final = re.compile(r"[A-Za-zŠŒŽšœžŸ¡£¥¦©ª¬®¯±³µ¶¹º¼¾¿À-ÖØ-öø-ÿ]+")
"""What is a letter in one of these code pages, as Windows-1252 shows it."""
_WESTERN_SIGNS: Final = re.compile(r"^[¿¡©µ±]|[®©¹ªº]$|(?<=m)³")
_TELLING_LETTERS_MIN: Final = 4
"""A shorter word may be a unit or a sign, such as ``£bn``."""


def words_beyond_ascii(text: str) -> list[str]:
    """Return the words of a text that was read as Windows-1252."""
    return [word for word in _WORD.findall(text) if not word.isascii()]


def reread(word: str, page: str) -> str:
    """Return what a word that was read as Windows-1252 is in another code page."""
    return word.encode(WESTERN).decode(page, errors="replace")


def is_spellable(word: str, page: str) -> bool:
    """Tell whether one language of a code page has all the letters that a word gets in it."""
    word = _WESTERN_SIGNS.sub("", word) if page == WESTERN else reread(word, page)
    letters = {each for each in word.replace("İ", "I").lower() if not each.isascii()}
    return any(letters.issubset(alphabet) for alphabet in _ALPHABETS[page])


def misfit_count(words: list[str], page: str) -> int:
    """Count the words that speak against a code page."""
    return sum(len(word) >= _TELLING_LETTERS_MIN and not is_spellable(word, page) for word in words)
