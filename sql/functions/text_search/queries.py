"""The four ways from a text to a tsquery.

Source: PostgreSQL docs, "Parsing Queries".
"""

from __future__ import annotations

import re
from itertools import groupby
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.functions.regex.unicode import pinned
from sql.types.text_search.tsquery import (
    AND,
    NEXT,
    NOT,
    OR,
    Connective,
    Item,
    Operand,
    postfix,
    query_of,
    written_items,
)
from sql.types.text_search.tsvector import SPACES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from sql.functions.text_search.analyzer import Analyzer, OnLongWord

_STOP_WORD: Final = Operand("")
_IGNORED: Final = f"!&|()<{SPACES}"
_WEB_OPERAND: Final = re.compile(
    rf'[{_IGNORED}]*+(?:(-)|"([^"]*)"?|(.[^":{_IGNORED}]*))?', re.DOTALL
)
_WEB_OPERATOR: Final = pinned(rf"[{_IGNORED}]*+([oO][rR](?=[^-\w][{SPACES}]*+.))?", re.DOTALL)


def _whole(text: str) -> Iterator[Item]:
    if text:
        yield Operand(text)


def _web_items(text: str) -> Iterator[Item]:
    """Yield the items of what is typed into a search box, which has no syntax errors."""
    at = 0
    while text.strip():
        match = _WEB_OPERAND.match(text, at)
        assert match is not None
        at = match.end()
        if match[1]:
            yield NOT
            continue
        yield Operand(match[2] or match[3] or "")
        match = _WEB_OPERATOR.match(text, at)
        assert match is not None
        at = match.end()
        if at == len(text):
            return
        yield OR if match[1] else AND


class QuerySyntax(NamedTuple):
    """How a text is read, and what joins the words of one operand."""

    items: Callable[[str], Iterable[Item]]
    joiner: Connective


SYNTAXES: Final = {
    "to_tsquery": QuerySyntax(written_items, NEXT),
    "plainto_tsquery": QuerySyntax(_whole, AND),
    "phraseto_tsquery": QuerySyntax(_whole, NEXT),
    "websearch_to_tsquery": QuerySyntax(_web_items, NEXT),
}


def parsed_query(
    analyzer: Analyzer, syntax: QuerySyntax, text: str, on_long_word: OnLongWord
) -> str | None:
    """Return a tsquery; None if the text has no operands, not even stop words."""

    def expand(operand: Operand) -> Iterator[Item]:
        last = 0
        found = analyzer.lexemes((operand.lexeme,), on_long_word)
        for position, group in groupby(found, key=lambda each: each[0]):
            for _ in range(last + 1, position if last else 0):
                yield from (_STOP_WORD, syntax.joiner)
            variants = groupby((lexeme for _, lexeme in group), key=lambda each: each.variant)
            for number, (_, parts) in enumerate(variants):
                for count, part in enumerate(parts):
                    yield Operand(part.text, operand.weights, part.is_prefix or operand.is_prefix)
                    yield from (AND,) * bool(count)
                yield from (OR,) * bool(number)
            yield from (syntax.joiner,) * bool(last)
            last = position
        if not last:
            yield _STOP_WORD

    items = postfix(syntax.items(text), expand)
    return query_of(_without_stop_words(items)) if items else None


class _Part(NamedTuple):
    """A part of a query, and the distances that stop words have left at its ends."""

    is_there: bool
    before: int = 0
    after: int = 0


def _without_stop_words(items: list[Item]) -> list[Item]:
    """Leave them out; phrases keep the room that they took."""
    kept: list[Item] = []
    stack: list[_Part] = []
    for item in items:
        if isinstance(item, Operand):
            stack.append(_Part(bool(item.lexeme)))
            kept += [item] * bool(item.lexeme)
        elif item == NOT:
            kept += [item] * stack[-1].is_there
        else:
            right, left = stack.pop(), stack.pop()
            gap = left.after + item.distance + right.before
            if left.is_there and right.is_there:
                kept.append(Connective("<", gap) if item.sign == "<" else item)
            stack.append(_phrase(left, gap, right) if item.sign == "<" else _either(left, right))
    return kept


def _phrase(left: _Part, gap: int, right: _Part) -> _Part:
    return _Part(
        left.is_there or right.is_there,
        left.before if left.is_there else gap,
        right.after if right.is_there else gap,
    )


def _either(left: _Part, right: _Part) -> _Part:
    if left.is_there != right.is_there:
        return left if left.is_there else right
    return _Part(is_there=True) if left.is_there else max(left, right)
