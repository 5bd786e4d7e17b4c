"""How alike texts are: the share of their trigrams that both have, as a ``real``.

Source: PostgreSQL docs, "pg_trgm Functions".
"""

from collections.abc import Callable
from functools import lru_cache, partial
from itertools import groupby
from typing import Final, NamedTuple

from sql.extensions.pg_trgm.stretches import best_stretch, best_words
from sql.extensions.pg_trgm.trigrams import (
    KEPT_TEXT_CHARACTERS_MAX,
    KEPT_WORD_BYTES_MAX,
    kept_trigrams,
    of_word,
    trigrams,
    words_of,
)
from sql.types.scalar_text import to_float4
from sql.types.text_cache import text_cache

_GAP: Final = -1
_ENOUGH: Final = -2
_VERDICTS_MAX: Final = 30_000


class Likeness(NamedTuple):
    """One of the three similarities. None is above the share of the sought trigrams in a text."""

    name: str
    default_threshold: float
    of: Callable[[str, str], float]
    """Of a sought text in another."""
    test: Callable[[str, float], Callable[[str], bool]]
    """Gives for a sought text and a threshold what tells whether a text reaches that."""

    @property
    def setting(self) -> str:
        """The name of the variable that holds its threshold."""
        return f"pg_trgm.{self.name}_threshold"

    def threshold(self, get_setting: Callable[[str], str | None]) -> float:
        """Return the session's threshold."""
        return float(get_setting(self.setting) or self.default_threshold)


@lru_cache(maxsize=4096)
def share(common: int, total: int) -> float:
    """Return a similarity as SQL sees it, and as thresholds are compared with it."""
    return to_float4(common / total) if common else 0.0


@lru_cache(maxsize=4096)
def distance(similarity: float) -> float:
    """Return what the distance operators make of a similarity."""
    return to_float4(1.0 - similarity)


def least_common(count: int, threshold: float) -> int:
    """Return how many of ``count`` sought trigrams a text must have; more if none can."""
    least = int(count * threshold * 0.999)
    while least <= count and share(least, count) < threshold:
        least += 1
    return least


def _of_wholes(left: str, right: str) -> float:
    first, second = kept_trigrams(left), kept_trigrams(right)
    common = len(first & second)
    return share(common, len(first) + len(second) - common)


def distance_to(sought: str) -> Callable[[str], float]:
    """Return what tells how far many texts are from one, each as a whole."""
    wanted = kept_trigrams(sought)
    count = len(wanted)

    def compare(text: str) -> float:
        found = trigrams(text)
        common = len(wanted & found)
        return _distance_of(common, count + len(found) - common)

    return compare


@lru_cache(maxsize=4096)
def _distance_of(common: int, total: int) -> float:
    return distance(share(common, total))


def _test_of_wholes(sought: str, threshold: float) -> Callable[[str], bool]:
    wanted = kept_trigrams(sought)
    count = len(wanted)

    def test(text: str) -> bool:
        found = trigrams(text)
        common = len(wanted & found)
        return share(common, count + len(found) - common) >= threshold

    return test


def _of_stretch(sought: str, text: str) -> float:
    return best_stretch(kept_trigrams(sought), words_of(text))


def _of_words(sought: str, text: str) -> float:
    return best_words(kept_trigrams(sought), words_of(text))


class _WordTest(dict[bytes, int]):
    """Decides most texts by what it has learnt of their words, without looking for stretches.

    A word is ``_ENOUGH`` by itself, or so unlike that no stretch goes over it (``_GAP``), or has a
    bit for each sought trigram in it.
    """

    def __init__(self, sought: str, threshold: float, *, is_strict: bool) -> None:
        self._wanted = kept_trigrams(sought)
        self._places = {trigram: place for place, trigram in enumerate(self._wanted)}
        self._threshold = threshold
        self._least = least_common(len(self._wanted), threshold)
        self._best = best_words if is_strict else best_stretch
        self._is_strict = is_strict

    def __missing__(self, word: bytes) -> int:
        wanted, in_order = self._wanted, of_word(word)
        found = set(in_order)
        common = wanted & found
        if not common:
            is_gap = share(len(wanted), len(wanted) + len(found)) < self._threshold
            verdict = _GAP if is_gap else 0
        elif len(common) >= self._least and self._is_enough(in_order, len(common), len(found)):
            verdict = _ENOUGH
        else:
            verdict = sum([1 << self._places[trigram] for trigram in common])
        if len(self) < _VERDICTS_MAX and len(word) <= KEPT_WORD_BYTES_MAX:
            self[word] = verdict
        return verdict

    def _is_enough(self, word: tuple[bytes, ...], common: int, count: int) -> bool:
        """Tell whether a word holds a stretch that will be tried, whatever stands before it."""
        if self._is_strict:
            return share(common, len(self._wanted) + count - common) >= self._threshold
        runs = groupby(word, self._wanted.__contains__)
        return any(is_wanted and len(set(run)) >= self._least for is_wanted, run in runs)

    def test(self, text: str) -> bool:
        words = words_of(text)
        seen = most = 0
        for verdict in map(self.__getitem__, words):
            if verdict == _GAP:
                seen = 0
            elif verdict == _ENOUGH:
                return True
            else:
                seen |= verdict
                most = max(most, seen.bit_count())
        threshold = self._threshold
        return most >= self._least and self._best(self._wanted, words, threshold) >= threshold


@text_cache(maxsize=4)
def _kept_test(sought: str, threshold: float, *, is_strict: bool) -> Callable[[str], bool]:
    # A statement asks for its test with each batch of rows.
    return _WordTest(sought, threshold, is_strict=is_strict).test


def _test_of_parts(sought: str, threshold: float, *, is_strict: bool) -> Callable[[str], bool]:
    if len(sought) <= KEPT_TEXT_CHARACTERS_MAX:
        return _kept_test(sought, threshold, is_strict=is_strict)
    wanted, best = trigrams(sought), best_words if is_strict else best_stretch
    return lambda text: best(wanted, words_of(text), threshold) >= threshold


SIMILARITY: Final = Likeness("similarity", 0.3, _of_wholes, _test_of_wholes)
WORD_SIMILARITY: Final = Likeness(
    "word_similarity",
    0.6,
    _of_stretch,
    partial(_test_of_parts, is_strict=False),
)
STRICT_WORD_SIMILARITY: Final = Likeness(
    "strict_word_similarity",
    0.5,
    _of_words,
    partial(_test_of_parts, is_strict=True),
)
