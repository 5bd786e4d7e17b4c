"""Respells texts where the library orders a language otherwise than ICU does (ADR 0075).

A language may put its script first. The library then moves all weights with the same first byte, so
neighbouring scripts come along: Coptic with Greek. These are the *strays*. A run of them is spelled
behind the letter that it should follow and the highest weight, which puts it back.

The library also misses some characters that decompose into one that the language has moved.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.types.characters import unicode

if TYPE_CHECKING:
    from collections.abc import Callable


class _Strays(NamedTuple):
    """The letters within ``ranges`` belong right after the letter ``after``."""

    after: str
    ranges: str


_INDIC: Final = ("as", "bn", "gu", "hi", "kn", "kok", "ml", "mr", "or", "pa", "si", "ta", "te")
_WITH_SINHALA: Final = (
    "\ua800-\ua82c\ua882-\ua8c4\uaae0-\uaaf6\uabc0-\uabed\U00011083-\U000110c2"
    "\U00011150-\U000111dc\U00011200-\U000113d3\U00011b60-\U00011b67"
)
_WITH_KHMER: Final = (
    "\u1700-\u1773\u1900-\u1938\u1a00-\u1a1b\u1bc0-\u1c4f\ua840-\ua873\ua90a-\ua953"
    "\U00010d00-\U00010d23\U00011103-\U00011147\U00011c72-\U00011cb4\U00011ee0-\U00011ef6"
)
_WITH_MONGOLIAN: Final = (
    "\u1950-\u19df\u1a20-\u1a73\u1b05-\u1b4c\u1c5a-\u1c7d\ua984-\ua9c0\uaa00-\uaa4d"
    "\U000104b0-\U000104fb\U00011f02-\U00011f42\U0001e5d0-\U0001e6fe"
)
_WITH_BOPOMOFO: Final = (
    "\ua000-\ua4fd\U000118a0-\U000118df\U000118ff\U00011fb0\U00016f00-\U00016f9f"
)
_STRAYS: Final = {
    **dict.fromkeys(_INDIC, _Strays("\u2dde", _WITH_SINHALA)),
    **dict.fromkeys(("he", "yi"), _Strays("\u0559", "\u0800-\u081b\U00010900-\U00010915")),
    "am": _Strays("\u088e", "\u0710-\u074f\u0780-\u07f5\u0840-\u086a\u2d30-\u2d6f"),
    "bo": _Strays("\uaadc", "\U00011a00-\U00011a9d"),
    "chr": _Strays("\u17d2", _WITH_MONGOLIAN + "\u1820-\u18aa"),
    "el": _Strays("\u02ad", "\u03e2-\u03ef\u2c80-\u2cf3"),
    "km": _Strays("\U00011a9d", _WITH_KHMER + "\u1000-\u109d\ua9e0-\ua9fe\uaa60-\uaa7f"),
    "lo": _Strays("\u0e45", "\uaa80-\uaadc"),
    "mn": _Strays("\u17d2", _WITH_MONGOLIAN + "\u13a0-\u13fd\uab70-\uabbf"),
    "my": _Strays("\U00011a9d", _WITH_KHMER + "\u1780-\u17dc"),
    "zh-TW": _Strays("\U0001b11e", _WITH_BOPOMOFO),
}
_COMPOSED: Final = {
    **dict.fromkeys(("ko", "zh", "zh-TW"), "\uf900-\ufad9\U0002f800-\U0002fa1d"),
    "bo": "\u0f73\u0f75\u0f77\u0f79\u0f81",
}
RESPELLED: Final = frozenset((*_STRAYS, *_COMPOSED))
_APART: Final = "\x01"
"""Has no weight, but keeps its neighbours from forming one letter."""
_LOW: Final = "0"
_HIGH: Final = "\uffff"
_FIRST_UNASSIGNED: Final = "\u0378"
_KEYS_MAX: Final = 4096


class Respelling:
    """The corrections for one of ``RESPELLED``; ``key`` gives the library's keys."""

    def __init__(self, language: str, key: Callable[[str], bytes]) -> None:
        self._after, ranges = _STRAYS.get(language, ("", ""))
        self._strays = _any_of(ranges)
        self._composed = _any_of(_COMPOSED.get(language, ""))
        self._key = lru_cache(_KEYS_MAX)(key)

    def spelled(self, text: str) -> str:
        """Return a text that the library puts where ICU puts this one."""
        text = self._composed.sub(lambda found: unicode.normalize("NFKD", found[0]), text)
        if not self._strays.search(text):
            return text
        if self._key("0\u0301\u0323") == self._key("0\u0323\u0301"):
            text = unicode.normalize("NFD", text)  # The locale sorts marks, even between runs.
        parts, is_in_run = [], False
        for each in text:
            if (is_in_run or self._strays.match(each)) and (weight := self._weight(each)):
                is_stray = bool(self._strays.match(each)) and self._is_of_letter(weight)
                if is_stray and not is_in_run:
                    parts.append(_APART + self._after + _HIGH)
                elif is_in_run and not is_stray:
                    # Another text may have a further stray here, whose own weight is misplaced.
                    parts.append(_HIGH if weight > self._weight(self._after + _HIGH) else _LOW)
                is_in_run = is_stray
            parts.append(each)
        return "".join(parts)

    def _weight(self, text: str) -> bytes:
        return self._key(text).partition(b"\x01")[0]

    def _is_of_letter(self, weight: bytes) -> bool:
        return self._weight("9" + _HIGH) < weight < self._weight(_FIRST_UNASSIGNED)


def _any_of(ranges: str) -> re.Pattern[str]:
    return re.compile(f"[{ranges}]" if ranges else r"\A(?!)")


def adlam_rules() -> str:
    """Return the tailoring of Fula in Adlam, which the library lacks.

    A long letter follows the short one. It is written with a mark, or twice.
    """
    rules: list[str] = []
    for number in range(0x22):
        is_vowel = number in (0x09, 0x0B, 0x0C, 0x13)
        mark = "\U0001e945" if is_vowel else "\U0001e946" if number else "\U0001e944"
        twice = "<<" if is_vowel else "="
        cases = chr(0x1E900 + number), chr(0x1E922 + number)
        rules += (f"&{each}<{each}{mark}{twice}{each}{each}" for each in cases)
    return "".join(rules)
