"""ICU's sort keys put together of the weights of single characters, byte for byte.

Weights are learnt from the library when a character is first met. So is, for it and every other
known character, whether the two keep their weights side by side: a text with a pair that does not,
as ``ch`` in Czech, is left to the library.

Source: Unicode Technical Standard 10, "Reducing Sort Key Lengths"; ICU User Guide, "Collation
Service Architecture".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.types.characters import unicode

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

CHARACTERS_MAX: Final = 500
"""Pairs are their square. Further characters, and ideographs, are left to the library."""
_FIRST_IDEOGRAPH: Final = "\u2e80"
_USUAL: Final = "\u0100"
"""Stands for the weight of no accent, or of a small letter, among bytes read as Latin-1."""
_RUN: Final = re.compile(f"{_USUAL}+(.?)", re.DOTALL)
_LOWER_GROUP: Final = "\x03"
_HIGHER_GROUP: Final = "\xff"
_PROBES: Final = ("fB", "Bf", "éf", "f" * 230, "f" * 130 + "ÉB" + "f" * 33 + "é" + "b" * 97 + "B")


class _Runs(NamedTuple):
    """How a level writes a run of usual weights: counted up from ``low``, or down from ``high``.

    Which of them, the weight that follows decides.
    """

    low: int
    high: int

    def spread(self, level: str) -> str:
        """Return a single character's level with its runs written out."""
        middle = (self.low + self.high) // 2
        return "".join(
            _USUAL * (1 + (code - self.low if code <= middle else self.high - code))
            if self.low <= (code := ord(each)) <= self.high
            else each
            for each in level
        )

    def counted(self, run: re.Match[str]) -> str:
        """Return a run, and the weight behind it, as a key has them."""
        following, half = run[1], (self.high - self.low) // 2
        whole, rest = divmod(len(run[0]) - len(following) - 1, half + 1)
        last = self.high - rest if following > chr(self.low) else self.low + rest
        return chr(self.low + half) * whole + chr(last) + following


_ACCENTS: Final = _Runs(0x05, 0x45)
_CASES: Final = (_Runs(0x05, 0xC5), _Runs(0x85, 0xC5), _Runs(0x05, 0x45))
"""As usual, with capitals first, with small letters first."""


class Alphabet:
    """The characters of one order that have been met."""

    def __init__(self, ask: Callable[[Sequence[str]], list[bytes]], cases: _Runs) -> None:
        self._ask = ask
        self._cases = cases
        self._letters: dict[int, str] = {}
        self._groups: dict[str, str] = {}
        """The first byte of a weight, where a script writes it once for a row of its letters."""
        self._levels: list[tuple[_Runs, dict[int, str]]] = []
        self._known: frozenset[str] = frozenset()
        self._refused: set[str] = set()
        self._joined: dict[str, set[str]] = {}
        """What changes its weight behind a character."""

    def key(self, text: str) -> bytes | None:
        """Return the library's key; None if only the library knows."""
        characters = set(text)
        if not characters <= self._known and not self._learn(characters):
            return None
        for first in self._joined.keys() & characters:
            if any(first + second in text for second in self._joined[first] & characters):
                return None
        return self._composed(text) if text else None

    def _composed(self, text: str) -> bytes:
        is_plain = self._groups.keys().isdisjoint(text)
        levels = [text.translate(self._letters) if is_plain else self._grouped(text)]
        levels += [_RUN.sub(runs.counted, text.translate(own)) for runs, own in self._levels]
        return "\x01".join(levels).encode("latin-1")

    def _grouped(self, text: str) -> str:
        parts, group = [], ""
        for each in text:
            weight = self._letters[ord(each)]
            if group and weight[:1] == group:
                parts.append(weight[1:])
            elif weight:
                end = group and (_LOWER_GROUP if weight < group else _HIGHER_GROUP)
                parts.append(end + weight)
                group = self._groups.get(each, "")
        return "".join(parts)

    def _learn(self, characters: set[str]) -> bool:
        """Learn all that are new, or tell that one cannot be."""
        while new := characters - self._known:
            character, known = min(new), self._known
            if len(known) >= CHARACTERS_MAX or not all(map(self._may_learn, new)):
                return False
            pairs = [pair for old in known for pair in (old + character, character + old)]
            single, double, *keys = self._ask([character, character * 2, *pairs])
            self._weigh(character, single, double)
            if self._composed(character) != single:
                self._refused.add(character)
                return False
            for pair, key in zip((character * 2, *pairs), (double, *keys), strict=True):
                if self._composed(pair) != key:
                    self._joined[pair[0]] = self._joined.get(pair[0], set()) | {pair[1]}
            if known is self._known:  # Else another statement has learnt one meanwhile.
                self._known = known | {character}
        return True

    def _may_learn(self, character: str) -> bool:
        """Rule out marks, which act on more than their neighbour."""
        is_mark = unicode.category(character).startswith("M")
        return character < _FIRST_IDEOGRAPH and not is_mark and character not in self._refused

    def _weigh(self, character: str, single: bytes, double: bytes) -> None:
        letter, *levels = single.decode("latin-1").split("\x01")
        if not self._levels:
            self._levels = [(runs, {}) for runs in (_ACCENTS, self._cases)[: len(levels)]]
        self._letters[ord(character)] = letter
        if len(double.partition(b"\x01")[0]) == 2 * len(letter) - 1 > 1:
            self._groups[character] = letter[0]
        for (runs, weights), level in zip(self._levels, levels, strict=False):
            weights[ord(character)] = runs.spread(level)


def alphabet_for(ask: Callable[[Sequence[str]], list[bytes]]) -> Alphabet | None:
    """Return an alphabet that writes keys as the library does; None for options that none does."""
    wanted = ask(_PROBES)
    for cases in _CASES:
        alphabet = Alphabet(ask, cases)
        pairs = zip(_PROBES, wanted, strict=True)
        if all(alphabet.key(probe) == key for probe, key in pairs):
            return alphabet
    return None
