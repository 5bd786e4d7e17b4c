"""Whether a tsquery holds: of a stored vector (``@@``), or of any positions of its operands.

Source: PostgreSQL docs, "Basic Text Matching".
"""

from __future__ import annotations

from functools import lru_cache, reduce
from operator import or_
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.types.text_cache import text_cache
from sql.types.text_search.tsquery import NOT, Connective, Item, Operand, items_of
from sql.types.text_search.tsvector import END, START, unpack_marks

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from collections.abc import Set as AbstractSet

    Test = Callable[[bytes], bool]
    Found = tuple[tuple[bytes, ...], ...]
    """For each operand, the packed marks of each lexeme that it matches."""

QUERIES_MAX: Final = 128
"""That are kept ready for use."""
ALL_WEIGHTS: Final = 15
_POSITION_SETS_MAX: Final = 2048
_NOWHERE: Final[frozenset[int]] = frozenset()


def needle_of(operand: Operand) -> bytes:
    """Return what a vector contains if it has an operand's lexeme."""
    return START + operand.lexeme.encode() + (b"" if operand.is_prefix else END)


def packed_marks(vector: bytes, needle: bytes) -> list[bytes]:
    """Return the marks of each lexeme that a needle finds."""
    found = []
    at = vector.find(needle)
    while at >= 0:
        start = vector.find(END, at) + 1
        at = vector.find(START, start)
        if at < 0:
            found.append(vector[start:])
            break
        found.append(vector[start:at])
        if not vector.startswith(needle, at):
            break
    return found


def marks_finder(operands: Sequence[Operand]) -> Callable[[bytes], Found]:
    """Return what finds the marks of all operands in a vector."""
    needles = [needle_of(each) for each in operands]
    if any(each.is_prefix for each in operands):
        return lambda vector: tuple([tuple(packed_marks(vector, each)) for each in needles])
    return lambda vector: tuple(
        [
            (rest.partition(START)[0],) if is_there else ()
            for _, is_there, rest in map(vector.partition, needles)
        ]
    )


def positions_in(vector: bytes, operand: Operand) -> AbstractSet[int] | None:
    """Return where an operand is, by its weights; None if it is there without positions."""
    found = packed_marks(vector, needle_of(operand))
    if b"" in found:
        return None
    weights = operand.weights or ALL_WEIGHTS
    return {mark >> 2 for mark in unpack_marks(b"".join(found)) if weights >> (mark & 3) & 1}


class _Matches(NamedTuple):
    """Where a part of a phrase ends; if ``is_negated``, where it does not."""

    ends: AbstractSet[int]
    is_negated: bool = False
    width: int = 0

    @property
    def exists(self) -> bool:
        return self.is_negated or bool(self.ends)


class Evaluator:
    """A query that is asked about positions of its operands, which are numbered from the left."""

    def __init__(self, items: Sequence[Item]) -> None:
        self.operands = [item for item in items if isinstance(item, Operand)]
        self._steps: list[tuple[Item, bool]] = []
        """Each item, and whether it is inside a phrase."""
        expected = [False]
        for item in reversed(items):
            is_inside = expected.pop()
            self._steps.append((item, is_inside))
            if isinstance(item, Connective):
                expected += [is_inside or item.sign == "<"] * (1 if item == NOT else 2)
        self._steps.reverse()

    def holds(self, positions: Sequence[AbstractSet[int] | None]) -> bool:
        """Tell whether it holds; no phrase does that needs an operand without positions (None)."""
        truths: list[bool] = []
        parts: list[_Matches | None] = []
        given = iter(positions)
        for item, is_inside in self._steps:
            if isinstance(item, Operand):
                found = next(given)
                if is_inside:
                    parts.append(None if found is None else _Matches(found))
                else:
                    truths.append(found is None or bool(found))
            elif is_inside:
                parts.append(_applied(item, parts))
            elif item.sign == "<":
                whole = _applied(item, parts)
                truths.append(whole is not None and whole.exists)
            elif item.sign == "!":
                truths[-1] = not truths[-1]
            else:
                right = truths.pop()
                truths[-1] = truths[-1] and right if item.sign == "&" else truths[-1] or right
        return any(truths)


def _applied(operator: Connective, parts: list[_Matches | None]) -> _Matches | None:
    """Take an operator's operands off the stack, and return its matches; None: nobody can tell."""
    right = parts.pop()
    if operator == NOT:
        return right and right._replace(is_negated=not right.is_negated)
    left = parts.pop()
    absent = [each is not None and not each.exists for each in (left, right)]
    if all(absent) if operator.sign == "|" else any(absent):
        return _Matches(_NOWHERE)
    if left is None or right is None:
        return None
    if operator.sign == "<":
        width = left.width + operator.distance + right.width
        return _both(_stretched(left, width), right._replace(width=width))
    width = max(each.width for each in (left, right) if each.exists)
    left, right = _stretched(left, width), _stretched(right, width)
    if operator.sign == "&":
        return _both(left, right)
    neither = _both(*(each._replace(is_negated=not each.is_negated) for each in (left, right)))
    return neither._replace(is_negated=not neither.is_negated)


def _stretched(matches: _Matches, width: int) -> _Matches:
    """Return matches that begin at the same positions."""
    more = width - matches.width
    return _Matches({end + more for end in matches.ends}, matches.is_negated, width)


def _both(left: _Matches, right: _Matches) -> _Matches:
    if left.is_negated:
        ends = left.ends | right.ends if right.is_negated else right.ends - left.ends
    else:
        ends = left.ends - right.ends if right.is_negated else left.ends & right.ends
    return _Matches(ends, left.is_negated and right.is_negated, left.width)


class Branch(NamedTuple):
    """An operator with its operands; a chain of ``&``, of ``|`` or of phrases is one."""

    sign: str
    parts: list[Branch | Operand]
    span: slice
    """Its place among the items."""


def tree_of(items: Sequence[Item]) -> Branch | Operand:
    """Return a query that is not empty as a tree."""
    stack: list[tuple[Branch | Operand, int]] = []
    for at, item in enumerate(items):
        if isinstance(item, Operand):
            stack.append((item, at))
            continue
        right, start = stack.pop()
        parts = [right]
        if item != NOT:
            left, start = stack.pop()
            parts = _chained(left, item.sign)
            parts += _chained(right, item.sign)
        stack.append((Branch(item.sign, parts, slice(start, at + 1)), start))
    return stack[0][0]


def _chained(part: Branch | Operand, sign: str) -> list[Branch | Operand]:
    return part.parts if isinstance(part, Branch) and part.sign == sign else [part]


@text_cache(QUERIES_MAX)
def matcher(query: str) -> Test:
    """Return the test of vectors for a query."""
    items = items_of(query)
    return _test(tree_of(items), items) if items else lambda _: False


def _test(node: Branch | Operand, items: list[Item]) -> Test:
    if isinstance(node, Operand):
        needle = needle_of(node)
        if node.weights:
            return lambda vector: vector.find(needle) >= 0 and positions_in(vector, node) != set()
        return lambda vector: vector.find(needle) >= 0
    if node.sign == "<":
        return _phrase_test(node, items)
    tests = [_test(part, items) for part in node.parts]
    if node.sign == "!":
        (inner,) = tests
        return lambda vector: not inner(vector)
    if len(tests) == 2:
        left, right = tests
        if node.sign == "&":
            return lambda vector: left(vector) and right(vector)
        return lambda vector: left(vector) or right(vector)
    deciding = node.sign == "|"

    def test_each(vector: bytes) -> bool:
        for test in tests:
            if test(vector) is deciding:
                return deciding
        return not deciding

    return test_each


def _phrase_test(phrase: Branch, items: list[Item]) -> Test:
    needles = [needle_of(part) for part in phrase.parts if isinstance(part, Operand)]
    evaluator = Evaluator(items[phrase.span])
    operands = evaluator.operands

    def test(vector: bytes) -> bool:
        for needle in needles:
            if vector.find(needle) < 0:
                return False
        return evaluator.holds([positions_in(vector, operand) for operand in operands])

    if len(needles) < len(phrase.parts):
        return test
    steps = [
        (needle, offset, each.weights or ALL_WEIGHTS, each.is_prefix)
        for needle, offset, each in zip(
            needles, _offsets(items[phrase.span]), operands, strict=True
        )
    ]

    def test_plain(vector: bytes) -> bool:
        starts = -1
        for needle, offset, weights, is_prefix in steps:
            _, is_there, rest = vector.partition(needle)
            if not is_there:
                return False
            packed = packed_marks(vector, needle) if is_prefix else rest.partition(START)[:1]
            starts &= _position_bits(tuple(packed), weights) >> offset
            if not starts:
                return False
        return True

    return test_plain


@lru_cache(_POSITION_SETS_MAX)
def _position_bits(packed: tuple[bytes, ...], weights: int) -> int:
    """Return a bit for each position with one of some weights; none if a lexeme has no marks."""
    marks = () if b"" in packed else unpack_marks(b"".join(packed))
    return reduce(or_, [1 << (mark >> 2) for mark in marks if weights >> (mark & 3) & 1], 0)


def _offsets(items: list[Item]) -> list[int]:
    """Return how far behind the first each operand stands, in a phrase of nothing else."""
    stack: list[list[int]] = []
    for item in items:
        if isinstance(item, Operand):
            stack.append([0])
        else:
            right, start = stack.pop(), stack[-1][-1] + item.distance
            stack[-1] += [start + offset for offset in right]
    return stack[0]
