"""ts_rank, by how often and how near lexemes are, and ts_rank_cd, by the density of covers.

Both depend on the marks of the query's lexemes alone, which repeat from row to row: ranks are
remembered by them. Each step is rounded as in PostgreSQL, so that ties fall the same way.

Source: PostgreSQL docs, "Ranking Search Results"; Clarke, Cormack and Tudhope, "Relevance Ranking
for One to Three Term Queries".
"""

from __future__ import annotations

import math
from array import array
from functools import lru_cache
from itertools import chain, pairwise
from typing import TYPE_CHECKING, Final

from sql.errors import ArraySubscriptError, InvalidParameterValue, NullValueNotAllowed
from sql.functions.text_search.matching import (
    ALL_WEIGHTS,
    QUERIES_MAX,
    Evaluator,
    marks_finder,
)
from sql.types.text_cache import text_cache
from sql.types.text_search.tsquery import Connective, Operand, items_of
from sql.types.text_search.tsvector import POSITION_MAX, START, columns_of, unpack_marks

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.functions.text_search.matching import Found
    from sql.types.array import ArrayValue

    Weights = tuple[float, ...]

DEFAULT_WEIGHTS: Final = tuple(array("f", (0.1, 0.2, 0.4, 1.0)))
_BY_LOG_LENGTH: Final = 1
_BY_LENGTH: Final = 2
_BY_DISTANCE: Final = 4
_BY_UNIQUE: Final = 8
_BY_LOG_UNIQUE: Final = 16
_BY_ITSELF: Final = 32
_SUM_OF_INVERSE_SQUARES: Final = 1.64493406685
_NEAR_MAX: Final = 100
_RANKS_MAX: Final = 2048
"""That are remembered for one query."""


def _single(value: float) -> float:
    return array("f", (value,))[0]


def weights_in(given: ArrayValue) -> Weights:
    """Return the weights of D, C, B and A; a negative one means the default."""
    if len(given.dims) != 1:
        raise ArraySubscriptError("array of weight must be one-dimensional")
    if len(given) < len(DEFAULT_WEIGHTS):
        raise ArraySubscriptError("array of weight is too short")
    if None in given.elements:
        raise NullValueNotAllowed("array of weight must not contain nulls")
    pairs = zip(given.elements, DEFAULT_WEIGHTS, strict=False)
    weights = tuple(weight if weight >= 0 else default for weight, default in pairs)
    if max(weights) > 1:
        raise InvalidParameterValue("weight out of range")
    return weights


@text_cache(QUERIES_MAX)
def frequency_ranker(query: str, weights: Weights, method: int) -> Callable[[bytes], float]:
    """Return ts_rank of vectors."""
    items = items_of(query)
    distinct = {item.lexeme: item for item in items if isinstance(item, Operand)}
    find = marks_finder([distinct[lexeme] for lexeme in sorted(distinct)])
    is_joint = len(distinct) > 1 and isinstance(items[-1], Connective) and items[-1].sign in "&<"

    @lru_cache(_RANKS_MAX)
    def nearness_of(found: Found) -> float:
        return _by_nearness(found, weights)

    @lru_cache(_RANKS_MAX)
    def frequencies_of(lexemes: tuple[bytes, ...]) -> tuple[float, ...]:
        classes = (tuple([mark & 3 for mark in unpack_marks(packed)]) for packed in lexemes)
        return tuple([_frequency(each, weights) for each in classes])

    def rank(vector: bytes) -> float:
        if not vector or not items:
            return 0.0
        found = find(vector)
        value = nearness_of(found) if is_joint else _mean(tuple(map(frequencies_of, found)))
        if not method:
            return value
        for divisor in _divisors(vector, method, math.log(2), 0.0):
            value = _single(value / divisor)
        return _single(value / _single(value + 1)) if method & _BY_ITSELF else value

    return rank


def _divisors(vector: bytes, method: int, log_unit: float, distance: float) -> Iterator[float]:
    """Yield what a rank is divided by; the two functions differ in the base of one logarithm."""
    if method & (_BY_LOG_LENGTH | _BY_LENGTH):
        marks = columns_of(vector)[1]
        length = marks.count(b"") + len(b"".join(marks).decode("utf-8", "surrogatepass"))
        if method & _BY_LOG_LENGTH:
            yield math.log(length + 1) / log_unit
        if method & _BY_LENGTH:
            yield length
    if method & _BY_DISTANCE and distance:
        yield distance
    if method & _BY_UNIQUE:
        yield vector.count(START)
    if method & _BY_LOG_UNIQUE:
        yield math.log(vector.count(START) + 1) / math.log(2)


@lru_cache(_RANKS_MAX)
def _mean(by_operand: tuple[tuple[float, ...], ...]) -> float:
    rank = 0.0
    for frequency in chain.from_iterable(by_operand):
        rank = _single(rank + frequency)
    return _single(rank / len(by_operand))


@lru_cache(_RANKS_MAX)
def _frequency(classes: tuple[int, ...], weights: Weights) -> float:
    """Count the n-th occurrence of a lexeme 1/n² times, and its weightiest in full."""
    values = [weights[each] for each in classes or (0,)]
    shares = [_single(value / number**2) for number, value in enumerate(values, 1)]
    total = 0.0
    for share in shares:
        total = _single(total + share)
    best = max(values)
    return _single(_single(best + total) - shares[values.index(best)]) / _SUM_OF_INVERSE_SQUARES


def _by_nearness(found: Found, weights: Weights) -> float:
    """Take each pair of occurrences of two operands as evidence of its own."""
    rank = -1.0
    earlier: list[tuple[list[int], bool]] = []
    for lexemes in found:
        each = [(unpack_marks(packed) or [POSITION_MAX << 2], not packed) for packed in lexemes]
        for marks, is_bare in each:
            for others, is_other_bare in earlier:
                for mark in marks:
                    for other in others:
                        distance = abs((mark >> 2) - (other >> 2))
                        if distance or is_bare or is_other_bare:
                            apart = min(distance or POSITION_MAX, _NEAR_MAX + 1)
                            share = _nearness(weights[mark & 3], weights[other & 3], apart)
                            rank = share if rank < 0 else _single(1 - (1 - rank) * (1 - share))
        earlier += each[-1:]
    return _single(1e-20) if rank < 0 else rank


@lru_cache(_RANKS_MAX)
def _nearness(weight: float, other: float, distance: int) -> float:
    factor = 1e-30 if distance > _NEAR_MAX else 1 / (1.005 + 0.05 * math.exp(distance / 1.5 - 2))
    return _single(math.sqrt(_single(_single(weight * other) * _single(factor))))


@text_cache(QUERIES_MAX)
def cover_ranker(query: str, weights: Weights, method: int) -> Callable[[bytes], float]:
    """Return ts_rank_cd of vectors."""
    evaluator = Evaluator(items_of(query))
    operands = evaluator.operands
    find = marks_finder(operands)
    inverses = [1 / weight if weight else math.inf for weight in weights]

    @lru_cache(_RANKS_MAX)
    def density_of(found: Found, names: tuple[tuple[bytes, ...], ...]) -> tuple[float, float]:
        hits: dict[tuple[int, bytes], list[int]] = {}
        for number, operand in enumerate(operands):
            for name, packed in zip(names[number], found[number], strict=False):
                for mark in unpack_marks(packed):
                    if (operand.weights or ALL_WEIGHTS) >> (mark & 3) & 1:
                        hits.setdefault((mark, name), []).append(number)
        ordered = [(mark, hits[mark, name]) for mark, name in sorted(hits)]
        return _density(list(_covers(evaluator, ordered)), inverses)

    own_names = tuple((each.lexeme.encode(),) for each in operands)
    has_prefix = any(each.is_prefix for each in operands)

    def rank(vector: bytes) -> float:
        names: Found = own_names
        if has_prefix:
            lexemes = columns_of(vector)[0]
            names = tuple(
                tuple(each for each in lexemes if each.startswith(own)) for (own,) in own_names
            )
        value, distance = density_of(find(vector), names)
        if value and method:
            for divisor in _divisors(vector, method, 1.0, distance):
                value /= divisor
            if method & _BY_ITSELF:
                value /= value + 1
        return _single(value)

    return rank


def _covers(evaluator: Evaluator, hits: list[tuple[int, list[int]]]) -> Iterator[list[int]]:
    """Yield the marks of each shortest stretch in which the query holds.

    A hit is a mark, and the numbers of the operands that it is one of.
    """

    def reach(indexes: range) -> int | None:
        positions: list[set[int]] = [set() for _ in evaluator.operands]
        for index in indexes:
            mark, numbers = hits[index]
            for number in numbers:
                positions[number].add(mark >> 2)
            if evaluator.holds(positions):
                return index
        return None

    start = 0
    while (last := reach(range(start, len(hits)))) is not None:
        first = reach(range(last, start - 1, -1))
        assert first is not None, "it holds of them all"
        yield [mark for mark, _ in hits[first : last + 1]]
        start = first + 1


def _density(covers: list[list[int]], inverses: list[float]) -> tuple[float, float]:
    """Return the rank, and the harmonic mean of the distances between covers."""
    rank = 0.0
    for marks in covers:
        noise = (marks[-1] >> 2) - (marks[0] >> 2) - (len(marks) - 1)
        if noise < 0:  # Several lexemes have one position.
            noise = (len(marks) - 1) // 2
        rank += len(marks) / sum(inverses[mark & 3] for mark in marks) / (1 + noise)
    middles = [((marks[0] >> 2) + (marks[-1] >> 2)) / 2 for marks in covers]
    closeness = sum(1 / (after - before) for before, after in pairwise(middles) if after > before)
    return rank, len(covers) / closeness if closeness else 0.0
