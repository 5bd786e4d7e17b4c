"""Functions and operators of tsvector and tsquery that need no configuration.

Source: PostgreSQL docs, "Text Search Functions and Operators".
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from sql.errors import (
    InternalError,
    InvalidParameterValue,
    NullValueNotAllowed,
    ZeroLengthCharacterString,
)
from sql.functions.implementation import implements, register
from sql.functions.prepared import prepares
from sql.functions.tables import SIGNATURE_BY_KEY
from sql.functions.text_search.matching import QUERIES_MAX, matcher
from sql.functions.text_search.ranking import (
    DEFAULT_WEIGHTS,
    cover_ranker,
    frequency_ranker,
    weights_in,
)
from sql.functions.text_search.rewriting import rewritten
from sql.types.array import ArrayValue
from sql.types.base import NO_TYPMOD
from sql.types.record import row_maker
from sql.types.text_search.tsquery import (
    AND,
    NOT,
    OR,
    Connective,
    Item,
    Operand,
    followed_by,
    items_of,
    operands_of,
    query_of,
    tsquery_out,
    tsquery_send,
)
from sql.types.text_search.tsvector import (
    END,
    POSITION_MAX,
    POSITIONS_MAX,
    START,
    WEIGHTS,
    checked,
    columns_of,
    entries_of,
    joined,
    pack_marks,
    tsvector_send,
    unpack_marks,
    vector_of,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.functions.text_search.ranking import Weights
    from sql.types.base import Datum, Row

_RANKERS: Final = {"ts_rank": frequency_ranker, "ts_rank_cd": cover_ranker}

register("tsvectorsend(tsvector)", tsvector_send)
register("tsquerysend(tsquery)", tsquery_send)


@implements("ts_match_vq(tsvector,tsquery)")
def matches(vector: bytes, query: str) -> bool:
    """Compute ``@@``."""
    return matcher(query)(vector)


@implements("ts_match_qv(tsquery,tsvector)")
def _is_matched(query: str, vector: bytes) -> bool:
    return matcher(query)(vector)


prepares(matches, 1)(lambda _, query: matcher(query))
prepares(_is_matched, 0)(lambda _, query: matcher(query))


def _register_rank(
    name: str, ranker: Callable[[str, Weights, int], Callable[[bytes], float]]
) -> None:
    @lru_cache(QUERIES_MAX)
    def default_ranker(query: str) -> Callable[[bytes], float]:
        return ranker(query, DEFAULT_WEIGHTS, 0)

    def by_default(vector: bytes, query: str) -> float:
        return default_ranker(query)(vector)

    def normalized(vector: bytes, query: str, method: int) -> float:
        return ranker(query, DEFAULT_WEIGHTS, method)(vector)

    def weighted(weights: ArrayValue, vector: bytes, query: str, method: int = 0) -> float:
        return ranker(query, weights_in(weights), method)(vector)

    register(f"{name}(tsvector,tsquery)", by_default)
    register(f"{name}(tsvector,tsquery,int4)", normalized)
    register(f"{name}(_float4,tsvector,tsquery)", weighted)
    register(f"{name}(_float4,tsvector,tsquery,int4)", weighted)
    prepares(by_default, 1)(lambda _, query: default_ranker(query))


for _name, _ranker in _RANKERS.items():
    _register_rank(_name, _ranker)


@implements("length(tsvector)")
def _length(vector: bytes) -> int:
    return vector.count(START)


@implements("strip(tsvector)")
def _strip(vector: bytes) -> bytes:
    return joined((lexeme, b"") for lexeme in columns_of(vector)[0])


def _lexemes_in(array: ArrayValue) -> set[bytes]:
    return {each.encode() for each in array.elements if each is not None}


def _remarked(marks: list[bytes], shift: int = 0, kept: int = 3, weight: int = 0) -> list[bytes]:
    """Move all lexemes at once, and keep the bits of their weights or set others."""
    old = unpack_marks(END.join(marks))
    mask, last = ~3 | kept, POSITION_MAX << 2
    new = [mark and (mark + shift) & mask | weight for mark in old]
    if max(new, default=0) > last:
        new = [min(mark, last | mark & 3) for mark in new]
    return pack_marks(new).split(END) if marks else []


@implements("setweight(tsvector,char)", "setweight(tsvector,char,_text)")
def _set_weight(vector: bytes, letter: str, chosen: ArrayValue | None = None) -> bytes:
    weight = WEIGHTS.find(letter.upper() or "?")
    if weight < 0:
        shown = ord(letter or "\0") if chosen is None else letter
        raise InternalError(f"unrecognized weight: {shown}").in_18(
            sqlstate="22023", message=f'unrecognized weight: "{letter}"'
        )
    lexemes, old = columns_of(vector)
    new = _remarked(old, kept=0, weight=weight)
    if chosen is not None:
        wanted = _lexemes_in(chosen)
        new = [new[at] if lexeme in wanted else old[at] for at, lexeme in enumerate(lexemes)]
    return joined(zip(lexemes, new, strict=True))


@implements("tsvector_concat(tsvector,tsvector)")
def _concatenated(left: bytes, right: bytes) -> bytes:
    """Put the positions of the right one behind all of the left one."""
    entries = dict(entries_of(left))
    shift = max(unpack_marks(b"".join(entries.values())), default=0) & ~3
    last = POSITION_MAX << 2
    lexemes, marks = columns_of(right)
    moved = _remarked(marks, shift)
    last_start = pack_marks((last,))[:2]
    for lexeme, packed in zip(lexemes, moved, strict=True):
        both = entries.get(lexeme, b"") + packed
        if len(both) > POSITIONS_MAX or (len(both) > 3 and both.count(last_start) > 1):
            found = unpack_marks(both)
            both = pack_marks(found[: min(sum(mark < last for mark in found) + 1, POSITIONS_MAX)])
        entries[lexeme] = both
    return checked(joined(sorted(entries.items())))


@implements("ts_delete(tsvector,text)", "ts_delete(tsvector,_text)")
def _without(vector: bytes, given: str | ArrayValue) -> bytes:
    unwanted = {given.encode()} if isinstance(given, str) else _lexemes_in(given)
    return joined(entry for entry in entries_of(vector) if entry[0] not in unwanted)


@implements("ts_filter(tsvector,_char)")
def _of_weights(vector: bytes, letters: ArrayValue) -> bytes:
    wanted = set()
    for letter in letters.elements:
        if letter is None:
            raise NullValueNotAllowed("weight array may not contain nulls")
        if not letter or letter.upper() not in WEIGHTS:
            raise InvalidParameterValue(f'unrecognized weight: "{letter}"')
        wanted.add(WEIGHTS.index(letter.upper()))
    entries = (
        (lexeme, pack_marks(mark for mark in unpack_marks(packed) if mark & 3 in wanted))
        for lexeme, packed in entries_of(vector)
    )
    return joined(entry for entry in entries if entry[1])


def result_row(signature: str) -> Callable[[Iterable[Datum]], Row]:
    """Return what makes a function's rows, which know their types where they are taken whole."""
    return row_maker(tuple((*column, NO_TYPMOD) for column in SIGNATURE_BY_KEY[signature].columns))


@implements("unnest(tsvector)")
def _unnest(vector: bytes) -> Iterator[Row]:
    make_row = result_row("unnest(tsvector)")
    for lexeme, packed in entries_of(vector):
        marks = unpack_marks(packed)
        positions = ArrayValue(tuple(mark >> 2 for mark in marks))
        weights = ArrayValue(tuple(WEIGHTS[mark & 3] for mark in marks))
        yield make_row((lexeme.decode(), positions or None, weights or None))


@implements("tsvector_to_array(tsvector)")
def _to_array(vector: bytes) -> ArrayValue:
    return ArrayValue(tuple(lexeme.decode() for lexeme in columns_of(vector)[0]))


@implements("array_to_tsvector(_text)")
def _of_array(array: ArrayValue) -> bytes:
    for element in array.elements:
        if element is None:
            raise NullValueNotAllowed("lexeme array may not contain nulls")
        if not element:
            raise ZeroLengthCharacterString("lexeme array may not contain empty strings")
    return vector_of(dict.fromkeys(_lexemes_in(array), ()))


def _combined(left: str, operator: Connective, right: str) -> str:
    return f"{left}\0{right}\0{query_of((operator,))}" if left and right else left or right


register("tsquery_and(tsquery,tsquery)", lambda left, right: _combined(left, AND, right))
register("tsquery_or(tsquery,tsquery)", lambda left, right: _combined(left, OR, right))
register("tsquery_not(tsquery)", lambda query: query and f"{query}\0{query_of((NOT,))}")
register("numnode(tsquery)", lambda query: query.count("\0") + bool(query))


@implements("tsquery_phrase(tsquery,tsquery)", "tsquery_phrase(tsquery,tsquery,int4)")
def _phrase(left: str, right: str, distance: int = 1) -> str:
    return _combined(left, followed_by(distance), right)


@implements("tsq_mcontains(tsquery,tsquery)")
def _contains(outer: str, inner: str) -> bool:
    lexemes = {each.lexeme for each in operands_of(outer)}
    return all(each.lexeme in lexemes for each in operands_of(inner))


register("tsq_mcontained(tsquery,tsquery)", lambda inner, outer: _contains(outer, inner))


@implements("querytree(tsquery)")
def _indexable_part(query: str) -> str:
    stack: list[list[Item]] = []
    for item in items_of(query):
        if isinstance(item, Operand):
            stack.append([item])
        elif item == NOT:
            stack[-1] = []
        elif (right := stack.pop()) and stack[-1]:
            stack[-1] += (*right, item)
        else:
            stack[-1] = [] if item == OR else stack[-1] or right
    return query and (tsquery_out(query_of(stack[0])) or "T")


@implements("ts_rewrite(tsquery,tsquery,tsquery)")
def _rewrite(query: str, target: str, substitute: str) -> str:
    return rewritten(query, [(target, substitute)], is_sorted=False) if target else query
