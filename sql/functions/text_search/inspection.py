"""Functions that show how texts are read, and those that run a query: ts_stat and ts_rewrite.

Source: PostgreSQL docs, "Testing and Debugging Text Search", "Gathering Document Statistics".
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.text_search import (
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchObject,
    TextSearchParser,
    TextSearchTemplate,
)
from sql.catalog.lookup.text_search_names import is_visible, object_by_oid, object_named
from sql.errors import InternalError, InvalidParameterValue
from sql.functions.implementation import implements, register
from sql.functions.naming.reg import split_name
from sql.functions.text_search.documents import register_configured
from sql.functions.text_search.loading import dictionary_of
from sql.functions.text_search.parser import TOKEN_TYPES, tokens_of
from sql.functions.text_search.rewriting import rewritten
from sql.functions.text_search.values import result_row
from sql.types.array import ArrayValue
from sql.types.catalog import TSQUERY, TSVECTOR
from sql.types.text_search.tsvector import WEIGHTS, entries_of, unpack_marks

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.types.base import Row

_KINDS: Final[dict[str, type[TextSearchObject]]] = {
    "config": TextSearchConfiguration,
    "dict": TextSearchDictionary,
    "parser": TextSearchParser,
    "template": TextSearchTemplate,
}


def _is_visible(kind: type[TextSearchObject], context: ExecutionContext, oid: int) -> bool | None:
    found = object_by_oid(context.catalog, kind, oid)
    return None if found is None else is_visible(context.catalog, found)


for _name, _kind in _KINDS.items():
    register(f"pg_ts_{_name}_is_visible(oid)", partial(_is_visible, _kind), context=True)


def _require_parser(context: ExecutionContext, parser: int | str) -> None:
    if isinstance(parser, str):
        object_named(context.catalog, TextSearchParser, split_name(parser))
    elif object_by_oid(context.catalog, TextSearchParser, parser) is None:
        raise InternalError(f"cache lookup failed for text search parser {parser}")


@implements("ts_token_type(oid)", "ts_token_type(text)", context=True)
def _token_types(context: ExecutionContext, parser: int | str) -> Iterable[Row]:
    _require_parser(context, parser)
    return map(result_row("ts_token_type(oid)"), TOKEN_TYPES)


@implements("ts_parse(oid,text)", "ts_parse(text,text)", context=True)
def _parse(context: ExecutionContext, parser: int | str, text: str) -> Iterable[Row]:
    _require_parser(context, parser)
    return map(result_row("ts_parse(oid,text)"), tokens_of(text))


@implements("ts_lexize(regdictionary,text)", context=True)
def _lexize(context: ExecutionContext, dictionary: int, word: str) -> ArrayValue | None:
    found = dictionary_of(context, dictionary).lexize(word)
    return None if found is None else ArrayValue(tuple(each.text for each in found))


def _debug(context: ExecutionContext, configuration: int, text: str) -> Iterator[Row]:
    """Ask each dictionary about each token by itself: filters and phrases are not followed."""
    found = object_by_oid(context.catalog, TextSearchConfiguration, configuration)
    make_row = result_row("ts_debug(text)")
    mapping = {} if found is None else found.mapping
    for token_type, token in tokens_of(text) if found else ():
        ids = mapping.get(token_type, [])
        answers = ((each, _lexize(context, each, token)) for each in ids)
        unknown = (ids[0] if ids else None, None)
        answer = next((each for each in answers if each[1] is not None), unknown)
        yield make_row((*TOKEN_TYPES[token_type - 1][1:], token, ArrayValue(tuple(ids)), *answer))


register_configured("ts_debug", "text", _debug)


@implements("ts_stat(text)", "ts_stat(text,text)", context=True)
def _statistics(context: ExecutionContext, query: str, letters: str = "") -> list[Row]:
    weights = {weight for weight, letter in enumerate(WEIGHTS) if letter in letters.upper()}
    documents: Counter[bytes] = Counter()
    occurrences: Counter[bytes] = Counter()

    def count(fields: RowFields, rows: Sequence[Row]) -> None:
        if [sql_type.base for _, sql_type, _ in fields] != [TSVECTOR]:
            raise InvalidParameterValue("ts_stat query must return one tsvector column")
        for (vector,) in rows:
            for lexeme, packed in entries_of(vector or b""):
                marks = unpack_marks(packed)
                found = sum(mark & 3 in weights for mark in marks) if weights else len(marks) or 1
                if found:
                    documents[lexeme] += 1
                    occurrences[lexeme] += found

    context.session.programs.read(query, context, count)
    lexemes = sorted(documents, reverse=True)
    make_row = result_row("ts_stat(text)")
    return [make_row((each.decode(), documents[each], occurrences[each])) for each in lexemes]


@implements("ts_rewrite(tsquery,text)", context=True)
def _rewrite_by_table(context: ExecutionContext, query: str, select: str) -> str:
    rules: list[tuple[str, str]] = []

    def collect(fields: RowFields, rows: Sequence[Row]) -> None:
        if [sql_type for _, sql_type, _ in fields] != [TSQUERY, TSQUERY]:
            raise InvalidParameterValue("ts_rewrite query must return two tsquery columns")
        rules.extend((row[0], row[1]) for row in rows if None not in row)

    if query:
        context.session.programs.read(select, context, collect)
    return rewritten(query, rules, is_sorted=True)
