"""Functions that read texts and JSON by a configuration: to_tsvector, to_tsquery, ts_headline.

Source: PostgreSQL docs, "Text Search Functions and Operators".
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.descriptors.text_search import TextSearchConfiguration
from sql.catalog.lookup.text_search_names import object_named
from sql.errors import InvalidParameterValue, ProgramLimitExceeded
from sql.functions.implementation import implements, register
from sql.functions.naming.reg import split_name
from sql.functions.prepared import prepares
from sql.functions.text_search.headlines import headline, headline_options
from sql.functions.text_search.loading import analyzer_of
from sql.functions.text_search.matching import matcher
from sql.functions.text_search.queries import SYNTAXES, QuerySyntax, parsed_query
from sql.types.json.text import check_escapes, jsonb_tree, quote_json

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext

_SETTING: Final = "default_text_search_config"
_JSON_TOKEN: Final = re.compile(
    r'(?P<string>"(?>[^"\\]++|\\.)*+")(?P<key>\s*+:)?|(?P<numeric>-?\d[-+.\deE]*+)'
    r"|(?P<boolean>true|false)|(?P<space>\s++)"
)
_JSON_KINDS: Final = frozenset(("string", "numeric", "boolean", "key"))
_KINDS_HINT: Final = 'Possible values are: "string", "numeric", "boolean", "key", and "all".'


def _notify(context: ExecutionContext, sqlstate: str, message: str) -> None:
    """Send a notice, unless an index's entry is being made: there is nobody to read it."""
    if hasattr(context.session, "notice"):
        context.session.notice("NOTICE", sqlstate, message)


def _on_long_word(context: ExecutionContext) -> Callable[[], None]:
    sqlstate = ProgramLimitExceeded.sqlstate
    return partial(_notify, context, sqlstate, "word is too long to be indexed")


@implements("get_current_ts_config()", context=True)
def _default_configuration(context: ExecutionContext) -> int:
    name = context.session.get_setting(_SETTING) or ""
    key = _SETTING, name, context.catalog.search_path_ids()
    oid: int | None = context.cache.get(key)
    if oid is None:
        found = object_named(context.catalog, TextSearchConfiguration, split_name(name))
        oid = context.cache[key] = found.id
    return oid


def register_configured(name: str, arguments: str, function: Callable[..., Any]) -> None:
    """Register a function with a configuration as its first argument, and without."""

    def by_default(context: ExecutionContext, *given: Any) -> Any:
        return function(context, _default_configuration(context), *given)

    register(f"{name}(regconfig,{arguments})", function, context=True)
    register(f"{name}({arguments})", by_default, context=True)


def to_tsvector(context: ExecutionContext, configuration: int, text: str) -> bytes:
    """Return the vector of a text."""
    return analyzer_of(context, configuration).vector(text, _on_long_word(context))


@prepares(to_tsvector, 0)
def _vectorizer(context: ExecutionContext, configuration: int) -> Callable[[str], bytes]:
    vector, on_long_word = analyzer_of(context, configuration).vector, _on_long_word(context)
    return lambda text: vector(text, on_long_word)


def texts_to_tsvector(context: ExecutionContext, configuration: int, texts: list[str]) -> bytes:
    """Return the vector of texts as if they were one."""
    return analyzer_of(context, configuration).vector_of_all(texts, _on_long_word(context), gap=0)


def _to_tsquery(
    syntax: QuerySyntax, context: ExecutionContext, configuration: int, text: str
) -> str:
    query = parsed_query(analyzer_of(context, configuration), syntax, text, _on_long_word(context))
    if query is None:
        _notify(context, "00000", f'text-search query doesn\'t contain lexemes: "{text}"')
    elif not query:
        message = "text-search query contains only stop words or doesn't contain lexemes, ignored"
        _notify(context, "00000", message)
    return query or ""


@implements("ts_match_tq(text,tsquery)", context=True)
def _text_matches(context: ExecutionContext, text: str, query: str) -> bool:
    return matcher(query)(to_tsvector(context, _default_configuration(context), text))


@implements("ts_match_tt(text,text)", context=True)
def _text_matches_text(context: ExecutionContext, text: str, words: str) -> bool:
    configuration = _default_configuration(context)
    query = _to_tsquery(SYNTAXES["plainto_tsquery"], context, configuration, words)
    return _text_matches(context, text, query)


def _wanted_kinds(flags: str) -> set[str]:
    given = jsonb_tree(flags)
    if isinstance(given, dict):
        raise InvalidParameterValue("wrong flag type, only arrays and scalars are allowed")
    kinds: set[str] = set()
    for flag in given if isinstance(given, list) else [given]:
        if not isinstance(flag, str):
            raise InvalidParameterValue("flag array element is not a string", hint=_KINDS_HINT)
        if flag.lower() not in _JSON_KINDS | {"all"}:
            raise InvalidParameterValue(f'wrong flag in flag array: "{flag}"', hint=_KINDS_HINT)
        kinds.add(flag.lower())
    return set(_JSON_KINDS) if "all" in kinds else kinds


def _json_to_tsvector(
    context: ExecutionContext, configuration: int, document: str, flags: str = '"string"'
) -> bytes:
    kinds = _wanted_kinds(flags)
    check_escapes(document)
    texts = (
        jsonb_tree(match["string"]) if match["string"] else match[0]
        for match in _JSON_TOKEN.finditer(document)
        if match.lastgroup in kinds
    )
    return analyzer_of(context, configuration).vector_of_all(texts, _on_long_word(context), gap=1)


def _headline(
    context: ExecutionContext, configuration: int, text: str, query: str, options: str = ""
) -> str:
    analyzer = analyzer_of(context, configuration)
    return headline(analyzer, text, query, headline_options(options), _on_long_word(context))


def _json_headline(
    space: str, context: ExecutionContext, configuration: int, document: str, *more: str
) -> str:
    """Return a document with the headline of each string; ``space`` stands for all of them."""

    def changed(match: re.Match[str]) -> str:
        if not match["string"]:
            return space if match["space"] else match[0]
        text = jsonb_tree(match["string"])
        if match["key"]:
            return f"{quote_json(text)}:"
        return quote_json(_headline(context, configuration, text, *more))

    check_escapes(document)
    return _JSON_TOKEN.sub(changed, document)


register_configured("to_tsvector", "text", to_tsvector)
for _name, _syntax in SYNTAXES.items():
    register_configured(_name, "text", partial(_to_tsquery, _syntax))
for _type in ("json", "jsonb"):
    register_configured("to_tsvector", _type, _json_to_tsvector)
    register_configured(f"{_type}_to_tsvector", f"{_type},jsonb", _json_to_tsvector)
for _more in ("tsquery", "tsquery,text"):
    register_configured("ts_headline", f"text,{_more}", _headline)
    register_configured("ts_headline", f"json,{_more}", partial(_json_headline, ""))
    register_configured("ts_headline", f"jsonb,{_more}", partial(_json_headline, " "))
