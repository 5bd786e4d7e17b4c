"""Spelling to sound by a table of rules: at each place the first that fits says what is heard."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple


class Sound(NamedTuple):
    """What ``spelling`` matches is heard as ``sound``, and perhaps as ``other``."""

    spelling: str
    sound: str
    other: str | None = None
    word: str = ""
    """The rule holds only for words at whose beginning this matches."""


class Spellings:
    """Rules by the character at which they begin; where none fits, that one is silent."""

    def __init__(self, table: Mapping[str, Sequence[Sound]]) -> None:
        self._by_character = {
            char: [
                (re.compile(rule.spelling, re.DOTALL), re.compile(rule.word, re.DOTALL), rule)
                for rule in rules
            ]
            for characters, rules in table.items()
            for char in characters
        }

    def applied(self, word: str) -> Iterator[Sound]:
        """Yield the rules that read a word, from left to right."""
        at = 0
        fits_word: dict[str, bool] = {"": True}
        while at < len(word):
            for spelling, condition, rule in self._by_character.get(word[at], ()):
                if (found := spelling.match(word, at)) is None:
                    continue
                if rule.word not in fits_word:
                    fits_word[rule.word] = condition.match(word) is not None
                if fits_word[rule.word]:
                    yield rule
                    at = found.end()
                    break
            else:
                at += 1


def in_capitals(text: str) -> str:
    """Return a text as PostgreSQL's rules see it: byte by byte, and only ASCII has a case."""
    return text.encode().upper().decode("latin-1")
