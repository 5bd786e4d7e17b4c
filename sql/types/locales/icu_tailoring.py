"""Sort keys under tailoring rules, made of the locale's keys (ADR 0130).

A rule puts a new weight into the gap beside one of the locale's. After ``&a < g``, the first level
of ``bge`` is that of ``ba``, then a mark above every byte and the rank of ``g`` in its gap, then
that of ``e``. So it follows all that begins with ``ba``, and precedes ``bb``.

Source: Unicode Technical Standard 35, part 5, "Collation Tailorings".
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from sql.types.characters import unicode
from sql.types.locales.icu_letters import PREPARED_AT_ONCE, MovedLetters, TextPiece, kept_apart
from sql.types.locales.icu_rules import (
    EQUAL,
    PRIMARY,
    SECONDARY,
    TERTIARY,
    RuleChain,
    parse_rules,
    refuse,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

ELEMENTS_MAX: Final = 31
"""For one letter, as in ICU."""
_LEVELS: Final = (PRIMARY, SECONDARY, TERTIARY)
_LEVEL_END: Final = "\x01"
_AFTER: Final = "\u0100"
_BEFORE: Final = "\u0101"
_USUAL: Final = "\x05"
"""The level of one letter without an accent, or of one small letter."""
_CAPITAL: Final = "\xdc"
_RUN_BOUNDS: Final = {SECONDARY: 0x05 + 0x45, TERTIARY: 0x05 + 0xC5}
"""The sum of the two bytes for a run of usual weights: at the end, and before a higher weight."""
_CONTEXTUAL: Final = re.compile("[·\u1100-\u11ff]")
"""The middle dot and the parts of Hangul syllables, which ICU treats in ways of their own."""


class OrderKeys(Protocol):
    """The sort keys of one order."""

    def key(self, text: str) -> bytes:
        """Return a key without zero bytes; texts that the order holds equal have the same."""

    def prepare(self, texts: Iterable[str]) -> None:
        """Ask the library at once for what ``key`` will need of these."""


@dataclass(eq=False, slots=True)
class _Place:
    """A new weight among the others in its gap."""

    gap: list[_Place]
    is_before: bool
    is_beside_usual: bool
    rank: int = 0

    def written(self, weights: str, level: int) -> str:
        """Return a level of a key with this weight instead of the last, which is its neighbour."""
        last = ord(weights[-1])
        if self.is_before:
            last -= 1
        elif self.is_beside_usual:
            last = _RUN_BOUNDS[level] - last
        return weights[:-1] + chr(last) + (_BEFORE if self.is_before else _AFTER) + chr(self.rank)


class _Weight(NamedTuple):
    """What the locale gives to ``text`` at some level, or a place beside that."""

    text: str
    place: _Place | None = None


_Element = tuple[_Weight, ...]
"""A weight for each level."""
_PLAIN: Final = _Weight("0")
"""Has the usual weight at the second and third level."""


class TailoredKeys:
    """The keys of a locale's order as rules have changed it."""

    def __init__(self, locale: OrderKeys, rules: str) -> None:
        self._locale = locale
        self._letters = MovedLetters(locale.key, locale.prepare)
        self._moved: dict[str, list[_Element]] = {}
        self._gaps: dict[tuple[object, ...], list[_Place]] = {}
        chains = parse_rules(rules)
        texts = [chain.reset for chain in chains]
        texts += [each.text for chain in chains for each in chain.relations]
        for at in range(0, len(texts), PREPARED_AT_ONCE):
            locale.prepare(texts[at : at + PREPARED_AT_ONCE])
        for chain in chains:
            self._follow(chain)
        for gap in self._gaps.values():
            for rank, place in enumerate(gap, 1):
                place.rank = rank

    def key(self, text: str) -> bytes:
        """Return a key without zero bytes; texts that the order holds equal have the same."""
        elements = self._elements(self._letters.pieces(text))
        return _LEVEL_END.join(self._level(elements, level) for level in _LEVELS).encode()

    def prepare(self, texts: Iterable[str]) -> None:
        """Ask the library at once for what ``key`` is likely to need of these."""
        needed: set[str] = set()
        for text in texts:
            pieces = self._letters.likely_pieces(text)
            elements = self._elements(pieces)
            needed |= {text, kept_apart(each.text for each in pieces)}
            needed |= {each.text for level in _LEVELS for each in _stretches(elements, level)}
        self._locale.prepare(needed)

    def _level(self, elements: list[_Element], level: int) -> str:
        parts = []
        for text, place in _stretches(elements, level):
            weights = self._weights(text, level)
            parts.append(weights if place is None else place.written(weights, level))
        return "".join(parts)

    def _weights(self, text: str, level: int) -> str:
        return self._locale.key(text).decode("latin-1").split(_LEVEL_END)[level]

    def _elements(self, pieces: Iterable[TextPiece]) -> list[_Element]:
        found: list[_Element] = []
        for text, is_moved in pieces:
            found += self._moved[text] if is_moved else [(_Weight(text),) * len(_LEVELS)]
        return found

    def _follow(self, chain: RuleChain) -> None:
        position, is_before = self._spelled(chain.reset), chain.is_before
        for level, text, extension in chain.relations:
            if unicode.category(text[0]) == "Mn" or _CONTEXTUAL.search(text):
                refuse(f'a new place for "{text}"')
            if level != EQUAL:
                position = self._next(position, level, is_before=is_before)
            self._move(text, position + self._spelled(extension))
            is_before = False

    def _spelled(self, text: str) -> list[_Element]:
        """Return the elements of a text, letter by letter, under the rules so far."""
        return self._elements(self._letters.letters(text))

    def _move(self, text: str, elements: list[_Element]) -> None:
        if len(elements) > ELEMENTS_MAX:
            refuse(f"an expansion to more than {ELEMENTS_MAX} letters")
        # Characters that have these weights anyway do not become one letter.
        before = self._spelled(text)
        if len(before) != len(elements) or any(
            self._identity(old) != self._identity(new)
            for old, new in zip(before, elements, strict=True)
        ):
            self._moved[text] = elements
            self._letters.add(text)

    def _identity(self, element: _Element) -> list[_Place | str]:
        return [each.place or self._weights(each.text, at) for at, each in enumerate(element)]

    def _next(self, position: list[_Element], level: int, *, is_before: bool) -> list[_Element]:
        """Return a position's new neighbour: its last weight at a level is the one to change."""
        while position and not self._weights(position[-1][level].text, level):
            position = position[:-1]
        if not position:
            refuse("a reset to an ignorable character")
        *head, last = position
        text = last[level].text
        if not self._has_one_element(text):
            refuse(f'a reset to "{text}", which sorts as several characters,')
        new = _Weight(text, self._new_place(last, level, is_before=is_before))
        return [*head, (*last[:level], new, *[_PLAIN] * (TERTIARY - level))]

    def _has_one_element(self, text: str) -> bool:
        accents, cases = self._weights(text, SECONDARY), self._weights(text, TERTIARY)
        return _USUAL in (accents, cases) or (len(cases) == 1 and cases > "\xc5")

    def _new_place(self, beside: _Element, level: int, *, is_before: bool) -> _Place:
        text, old = beside[level]
        weight = old or self._weights(text, level)
        if is_before and level != PRIMARY and weight not in (_USUAL, _CAPITAL):
            # If any rule has made that weight, ICU later takes the new letter for an ignorable one.
            refuse(f"[before {level + 1}] at an accent or a variant of a letter")
        if old is not None:
            new = _Place(old.gap, old.is_before, old.is_beside_usual)
            at = len(old.gap) - 1 if old.gap[-1] is old else old.gap.index(old)
            old.gap.insert(at + (not is_before), new)
            return new
        gap = self._gaps.setdefault((is_before, *self._identity(beside)[: level + 1]), [])
        new = _Place(gap, is_before, level != PRIMARY and weight == _USUAL)
        gap.insert(len(gap) if is_before else 0, new)
        return new


def _stretches(elements: list[_Element], level: int) -> Iterator[_Weight]:
    """Join the weights of a level into texts, each of which goes up to the next new weight."""
    texts = []
    for element in elements:
        text, place = element[level]
        texts.append(text)
        if place is not None:
            yield _Weight(kept_apart(texts), place)
            texts = []
    if texts:
        yield _Weight(kept_apart(texts))
