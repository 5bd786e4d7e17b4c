"""Finds in a text the letters that tailoring rules have moved; a letter may be several characters.

The longest letter wins, whether the rules define it or the locale does, as Czech does ``ch``.

Source: Unicode Technical Standard 10, "Produce Collation Element Arrays".
"""

from __future__ import annotations

from functools import lru_cache
from itertools import groupby
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.types.characters import unicode
from sql.types.locales.icu_rules import refuse
from sql.types.memory_check import ask_for

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

_MIDDLE_DOTS: Final = ("l·", "L·")
"""ICU weighs this dot by the character before it, so the library cannot weigh it alone."""
_SEPARATOR: Final = "\x01"
"""Has no weight, but keeps its neighbours from forming one letter."""
_LOOKAHEAD: Final = 4
_UNCOUNTED_MAX: Final = 1000
_WORKING_BYTES: Final = 160
"""For each character of a longer text, while its pieces and its key are made."""
PREPARED_AT_ONCE: Final = 256
"""One call of the library costs as much as a hundred keys in it."""


class TextPiece(NamedTuple):
    """A letter that rules have moved, or characters that the library weighs."""

    text: str
    is_moved: bool


def kept_apart(texts: Iterable[str]) -> str:
    """Return a text that has the weights of these, one after the other."""
    text = _SEPARATOR.join(texts)
    if text.isascii() or unicode.normalize("NFD", text) != text:
        return text
    return unicode.normalize("NFC", text)  # Without combining marks a key is made much faster.


@lru_cache(4096)
def _decomposed(character: str) -> str:
    return unicode.normalize("NFD", character)


class MovedLetters:
    """The moved letters of one order, in normal form D."""

    def __init__(
        self, locale_key: Callable[[str], bytes], prepare: Callable[[list[str]], None]
    ) -> None:
        self._prepare = prepare
        self._locale_key = locale_key
        self._sorts_marks = locale_key("0\u0301\u0323") == locale_key("0\u0323\u0301")
        self._moved: set[str] = set()
        self._longest: dict[str, int] = {}
        """By first character."""

    def add(self, letter: str) -> None:
        """Count a letter among the moved ones."""
        self._moved.add(letter)
        self._longest[letter[0]] = max(len(letter), self._longest.get(letter[0], 0))

    def pieces(self, text: str) -> list[TextPiece]:
        """Split a text at its moved letters."""
        pieces = self.likely_pieces(text)
        if self._locale_key(kept_apart(each.text for each in pieces)) == self._locale_key(text):
            return pieces
        return list(self.letters(text))

    def likely_pieces(self, text: str) -> list[TextPiece]:
        """Split a text as if all of the locale's letters were single characters."""
        if len(text) > _UNCOUNTED_MAX:
            ask_for(len(text) * _WORKING_BYTES, by_ceiling=True)
        found: list[TextPiece] = []
        letters = self._split(text, lambda _characters, _at: 1)
        for is_moved, group in groupby(letters, lambda each: each.is_moved):
            run = list(group)
            found += run if is_moved else [TextPiece("".join(each.text for each in run), is_moved)]
        return found

    def letters(self, text: str) -> Iterator[TextPiece]:
        """Split a text into all of its letters."""
        return self._split(text, self._length_in_locale)

    def _split(self, text: str, length_at: Callable[[list[str], int], int]) -> Iterator[TextPiece]:
        if self._sorts_marks:
            text = unicode.normalize("NFD", text)
        characters, at = list("".join(map(_decomposed, text))), 0
        while at < len(characters):
            own = "".join(characters[at : at + length_at(characters, at)])
            moved = self._moved_at(characters, at) if own[0] in self._longest else ""
            end = at + len(moved)
            if moved and (pair := "".join(characters[end - 1 : end + 1])) in _MIDDLE_DOTS:
                refuse(f'"{moved}", for a text that has "{pair}",')
            if moved and len(own) > len(moved) and unicode.combining(moved[-1]):
                refuse(f'"{moved}", for a text that has "{own}",')
            is_moved = len(moved) >= len(own)
            yield TextPiece(moved if is_moved else own, is_moved)
            at += max(len(moved), len(own))

    def _moved_at(self, characters: list[str], at: int) -> str:
        """Return the moved letter at a place, if any, and bring its combining marks together."""
        ahead = "".join(characters[at : at + self._longest[characters[at]]])
        letter, skipped_class = ahead, 0
        while len(letter) > 1 and letter not in self._moved:
            letter = letter[:-1]
        for place in range(at + len(letter), len(characters)):
            mark = characters[place]
            if not unicode.combining(mark):
                break
            if unicode.combining(mark) > skipped_class and letter + mark in self._moved:
                characters.insert(at + len(letter), characters.pop(place))
                letter += mark
            else:
                skipped_class = unicode.combining(mark)
        return letter if letter in self._moved else ""

    def _length_in_locale(self, characters: list[str], at: int) -> int:
        """Count the characters up to the first place where a cut changes no weight."""
        if len(characters) > PREPARED_AT_ONCE and not at % PREPARED_AT_ONCE:
            ahead = range(at, at + PREPARED_AT_ONCE)
            self._prepare([text for n in ahead for text in _whole_and_cut(characters, n, n + 1)])
        for end in range(at + 1, len(characters)):
            whole, cut = _whole_and_cut(characters, at, end)
            if self._locale_key(whole) == self._locale_key(cut):
                return end - at
        return len(characters) - at


def _whole_and_cut(characters: list[str], at: int, end: int) -> tuple[str, str]:
    left, right = "".join(characters[at:end]), "".join(characters[end : end + _LOOKAHEAD])
    return kept_apart([left + right]), kept_apart([left, right])
