"""Dictionaries that replace phrases: ``sample words : substitute words``.

Source: PostgreSQL docs, "Thesaurus Dictionary".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import ConfigFileError
from sql.functions.text_search.dictionaries import Dictionary, DictionaryOptions, Lexeme, Lexemes
from sql.functions.text_search.files import lines_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.catalog.descriptors.text_search import DictionaryOption

_STOP_WORD: Final = ""


class _Phrases(dict[str, "_Phrases"]):
    """Samples that begin alike, by their next lexeme."""

    substitute: Lexemes = None


class Thesaurus(Dictionary):
    """Both sides of its rules are normalized by another dictionary."""

    is_plain = False

    def __init__(
        self, given: Iterable[DictionaryOption], dictionary_named: Callable[[str], Dictionary]
    ) -> None:
        options = DictionaryOptions(given, "Thesaurus", "DictFile", "Dictionary")
        lines = lines_of(options.text("DictFile"), "ths", "thesaurus")
        self._normalize = dictionary_named(options.text("Dictionary")).lexize
        self._phrases = _Phrases()
        rules = (line.strip() for line in lines)
        for number, rule in enumerate((r for r in rules if r and not r.startswith("#")), 1):
            sample, _, substitute = rule.partition(":")
            if not sample:
                raise ConfigFileError("unexpected delimiter")
            if not substitute:
                raise ConfigFileError("unexpected end of line")
            places = [self._phrases]
            for word in sample.split():
                keys = self._sample(word, number)
                places = [place.setdefault(key, _Phrases()) for place in places for key in keys]
            lexemes = tuple(self._substitute(substitute.split(), number))
            for place in places:
                place.substitute = lexemes

    def _sample(self, word: str, number: int) -> list[str]:
        if word == "?":
            return [_STOP_WORD]
        return [each.text for each in self._known(word, "sample", number)]

    def _substitute(self, words: list[str], number: int) -> Iterator[Lexeme]:
        for at, word in enumerate(words):
            if word.startswith("*"):
                found: tuple[Lexeme, ...] = (Lexeme(word[1:]),)
            else:
                found = self._known(word.removeprefix("\\"), "substitute", number)
            yield found[0]._replace(is_next=at > 0)
            yield from found[1:]

    def _known(self, word: str, side: str, number: int) -> tuple[Lexeme, ...]:
        found = self._normalize(word)
        if found:
            return found
        fault = "isn't recognized by subdictionary" if found is None else "is a stop word"
        is_hinted = side == "sample" and found is not None
        raise ConfigFileError(
            f'thesaurus {side} word "{word}" {fault} (rule {number})',
            hint='Use "?" to represent a stop word within a sample phrase.' * is_hinted,
        )

    def lexize(self, word: str) -> Lexemes:
        """Return the substitute of a sample of one word."""
        return self.longest([word])[1]

    def longest(self, words: Iterable[str]) -> tuple[int, Lexemes]:
        """Return how many of the first words make the longest sample, and its substitute."""
        best: tuple[int, Lexemes] = 0, None
        places = [self._phrases]
        for count, word in enumerate(words, 1):
            found = self._normalize(word)
            keys = [] if found is None else [each.text for each in found] or [_STOP_WORD]
            places = [place[key] for place in places for key in dict.fromkeys(keys) if key in place]
            if not places:
                break
            best = next(((count, each.substitute) for each in places if each.substitute), best)
        return best
