"""The stretch of a text's trigrams that is most like some wanted ones: word similarity.

PostgreSQL's answer is not the best of all stretches, but of those that one pass comes to: the
stretch grows at its end, and after each step loses as much of its beginning as does it most good.
Here it is a dict of its distinct trigrams, in the order of their last occurrences.
"""

from itertools import chain, islice

from sql.extensions.pg_trgm.trigrams import of_word
from sql.types.scalar_text import to_float4


def best_stretch(wanted: set[bytes], words: list[bytes], enough: float = 1.0) -> float:
    """Return the similarity, or the first that is ``enough``; a step ends at a wanted trigram."""
    stretch: dict[bytes, int] = {}
    best = 0.0
    is_mixed = False
    for place, trigram in enumerate(chain.from_iterable(map(of_word, words))):
        if trigram in wanted:
            stretch.pop(trigram, None)
            stretch[trigram] = place
            if is_mixed:
                stretch, reached = _trimmed(stretch, wanted)
                is_mixed = not wanted.issuperset(stretch)
            else:
                reached = len(stretch) / len(wanted)
            if reached > best:
                best = reached
                if best >= enough and to_float4(best) >= enough:
                    break
        elif stretch:
            stretch.pop(trigram, None)
            stretch[trigram] = place
            is_mixed = True
    return to_float4(best)


def best_words(wanted: set[bytes], words: list[bytes], enough: float = 1.0) -> float:
    """Return the strict similarity, or the first that is ``enough``; a step is a word."""
    stretch: dict[bytes, int] = {}
    best = 0.0
    for place, word in enumerate(words if wanted else ()):
        for trigram in of_word(word):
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
