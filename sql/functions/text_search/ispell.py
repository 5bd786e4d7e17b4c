"""Dictionaries of a language's words and affixes, which also take compound words apart.

Source: PostgreSQL docs, "Ispell Dictionary".
"""

from __future__ import annotations

from functools import cache, lru_cache
from itertools import groupby, islice
from typing import TYPE_CHECKING, Final

from sql.functions.text_search.affixes import (
    BEGINS,
    CONTINUES,
    ENDS,
    FORBIDDEN,
    ONLY_IN_COMPOUND,
    Affix,
    Affixes,
)
from sql.functions.text_search.dictionaries import (
    Dictionary,
    DictionaryOptions,
    Lexeme,
    Lexemes,
)
from sql.functions.text_search.files import lines_of
from sql.types.characters.unicode import lower

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.catalog.descriptors.text_search import DictionaryOption

WORD_CHARACTERS_MAX: Final = 256
"""Longer words are not known."""
LEXEMES_MAX: Final = 1023
"""Of one word."""
_ANSWERS_MAX: Final = 1 << 15
_ALONE: Final = 0
"""The place of a word that is no part of another."""


class Ispell(Dictionary):
    """Answers with each base form that a word may have."""

    is_plain = False

    def __init__(self, given: Iterable[DictionaryOption]) -> None:
        options = DictionaryOptions(given, "Ispell", "DictFile", "AffFile", "StopWords")
        affix_name, name = options.text("AffFile"), options.text("DictFile")
        lines = lines_of(name, "dict", "dictionary")
        self._affixes = affixes = Affixes(lines_of(affix_name, "affix", "affix"))
        self._stop_words = options.stop_words()
        self._words: dict[str, tuple[frozenset[str], int]] = {}
        """The flags of each, and where in a compound word it may stand."""
        self._answer = lru_cache(_ANSWERS_MAX)(self._look_up)

        @cache
        def entry_of(written: str) -> tuple[frozenset[str], int]:
            flags = affixes.flags_in(written)
            return flags, affixes.places_of(flags)

        parts = (line.split()[0].partition("/") for line in lines if line.strip())
        for word, written in sorted((lower(w), affixes.unaliased(f)) for w, _, f in parts):
            flags, places = entry = entry_of(written)
            if word in self._words:
                more, others = self._words[word]
                entry = flags | more, (places | others) & ~((places ^ others) & ONLY_IN_COMPOUND)
            self._words[word] = entry

    def lexize(self, word: str) -> Lexemes:
        """Return the base forms, then the parts of each way to split the word."""
        return self._answer(lower(word)) if 0 < len(word) <= WORD_CHARACTERS_MAX else None

    def _look_up(self, word: str) -> Lexemes:
        variants: list[tuple[str, ...]] = [(form,) for form in self._forms(word, _ALONE)]
        if self._affixes.has_compounds:
            variants += self._splits(word)
        found = (Lexeme(part, number) for number, each in enumerate(variants, 1) for part in each)
        kept = (each for each in islice(found, LEXEMES_MAX) if each.text not in self._stop_words)
        return tuple(kept) if variants else None

    def _splits(self, word: str) -> list[tuple[str, ...]]:
        """Return the ways to make a word of several, those with shorter first parts first."""
        tails: dict[int, list[tuple[str, ...]]] = {}
        for start in reversed(range(len(word))):
            found: list[tuple[str, ...]] = []
            for end in (end for end in range(start + 1, len(word)) if tails[end]):
                part = word[start:end]
                if self._has(part, "", CONTINUES if start else BEGINS):
                    head = [part] if len(part) > 1 else []
                else:
                    head = self._forms(part, CONTINUES)
                if head:
                    found += [(*head, *tail) for tail in tails[end]]
            if start:
                found += [(form,) for form in self._forms(word[start:], ENDS)]
            tails[start] = found[:LEXEMES_MAX]
        return tails[0]

    def _forms(self, word: str, place: int) -> list[str]:
        """Return the words of which this one is made by a prefix, a suffix, or both."""
        found = [word] if self._has(word, "", place) else []
        for prefix, base in self._bases(word, place, is_suffix=False):
            if self._has(base, prefix.flag, place):
                found.append(base)
        for suffix, base in self._bases(word, place, is_suffix=True):
            if self._has(base, suffix.flag, place):
                found.append(base)
            for prefix, root in self._bases(base, place, is_suffix=False):
                flag = "" if prefix.is_crossed and suffix.is_crossed else prefix.flag
                is_apart = len(word) - len(suffix.added) + len(prefix.stripped) > len(prefix.added)
                if is_apart and self._has(root, flag, place):
                    found.append(root)
        return [form for form, _ in groupby(found)]

    def _bases(self, word: str, place: int, *, is_suffix: bool) -> Iterator[tuple[Affix, str]]:
        """Yield what is left of a word without each affix that it may have, the shortest first."""
        rules = self._affixes.suffixes if is_suffix else self._affixes.prefixes
        for length in range(len(word) + 1):
            cut = len(word) - length if is_suffix else length
            left, right = word[:cut], word[cut:]
            for affix in rules.get(right if is_suffix else left, ()):
                base = left + affix.stripped if is_suffix else affix.stripped + right
                if _may_stand(affix, place, is_suffix=is_suffix) and self._affixes.meets(
                    base, affix, is_suffix=is_suffix
                ):
                    yield affix, base

    def _has(self, word: str, flag: str, place: int) -> bool:
        if word not in self._words:
            return False
        flags, places = self._words[word]
        fits = places & place if place else not places & ONLY_IN_COMPOUND
        return bool(fits) and (not flag or flag in flags)


def _may_stand(affix: Affix, place: int, *, is_suffix: bool) -> bool:
    if place == _ALONE:
        return not affix.places & ONLY_IN_COMPOUND
    is_outermost = place == (ENDS if is_suffix else BEGINS)
    return not affix.places & FORBIDDEN and (is_outermost or bool(affix.places & place))
