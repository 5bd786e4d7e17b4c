"""How alike texts are: the share of their trigrams that both have, as a ``real``.

Source: PostgreSQL docs, "pg_trgm Functions".
"""

from collections.abc import Callable
from functools import partial
from itertools import chain, islice
from typing import Final, NamedTuple

from sql.extensions.pg_trgm.trigrams import by_word, kept_trigrams, trigrams
from sql.types.scalar_text import to_float4

_Pass = Callable[[set[bytes], list[tuple[bytes, ...]], float], float]


class Measure(NamedTuple):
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


def share(common: int, total: int) -> float:
    """Return a similarity as SQL sees it, and as thresholds are compared with it."""
    return to_float4(common / total) if common else 0.0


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


def _test_of_wholes(sought: str, threshold: float) -> Callable[[str], bool]:
    wanted = kept_trigrams(sought)
    count = len(wanted)
    least = least_common(count, threshold)

    def test(text: str) -> bool:
        found = trigrams(text)
        common = len(wanted & found)
        return common >= least and share(common, count + len(found) - common) >= threshold

    return test


def _of_parts(best: _Pass, sought: str, text: str) -> float:
    return best(kept_trigrams(sought), by_word(text), 1.0)


def _test_of_parts(best: _Pass, sought: str, threshold: float) -> Callable[[str], bool]:
    wanted = kept_trigrams(sought)
    least = least_common(len(wanted), threshold)

    def test(text: str) -> bool:
        words = by_word(text)
        common = len(wanted.intersection(chain.from_iterable(words)))
        return common >= least and best(wanted, words, threshold) >= threshold

    return test


# PostgreSQL's answer is not the best of all stretches, but of those that one pass comes to: the
# stretch grows at its end, and after each step loses as much of its beginning as does it most good.
# Here it is a dict of its distinct trigrams, in the order of their last occurrences.


def _best_stretch(wanted: set[bytes], words: list[tuple[bytes, ...]], enough: float) -> float:
    """Take a step at each wanted trigram; stop at a similarity that is ``enough``."""
    stretch: dict[bytes, int] = {}
    best = 0.0
    for place, trigram in enumerate(chain.from_iterable(words)):
        if trigram in wanted:
            stretch.pop(trigram, None)
            stretch[trigram] = place
            stretch, reached = _trimmed(stretch, wanted)
            if reached > best:
                best = reached
                if to_float4(best) >= enough:
                    break
        elif stretch:
            stretch.pop(trigram, None)
            stretch[trigram] = place
    return to_float4(best)


def _best_words(wanted: set[bytes], words: list[tuple[bytes, ...]], enough: float) -> float:
    """Take a step at each word; stop at a similarity that is ``enough``."""
    stretch: dict[bytes, int] = {}
    best = 0.0
    for place, word in enumerate(words if wanted else ()):
        for trigram in word:
            stretch.pop(trigram, None)
            stretch[trigram] = place
        stretch, reached = _trimmed(stretch, wanted)
        if reached > best:
            best = reached
            if to_float4(best) >= enough:
                break
    return to_float4(best)


def _trimmed(stretch: dict[bytes, int], wanted: set[bytes]) -> tuple[dict[bytes, int], float]:
    """Return the best end of a stretch and its similarity; trigrams of one place stay together."""
    common = len(wanted & stretch.keys())
    total = len(wanted) + len(stretch) - common
    best, cut, last_place = 0.0, 0, -1
    for at, (trigram, place) in enumerate(stretch.items()):
        if not common:
            break
        if place != last_place and common / total > best:
            best, cut = common / total, at
        last_place = place
        if trigram in wanted:
            common -= 1
        else:
            total -= 1
    return dict(islice(stretch.items(), cut, None)) if cut else stretch, best


SIMILARITY: Final = Measure("similarity", 0.3, _of_wholes, _test_of_wholes)
WORD_SIMILARITY: Final = Measure(
    "word_similarity",
    0.6,
    partial(_of_parts, _best_stretch),
    partial(_test_of_parts, _best_stretch),
)
STRICT_WORD_SIMILARITY: Final = Measure(
    "strict_word_similarity",
    0.5,
    partial(_of_parts, _best_words),
    partial(_test_of_parts, _best_words),
)
