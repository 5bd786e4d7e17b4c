"""Operator classes of tsvector and tsquery: a token is a lexeme in UTF-8.

The index knows neither positions nor weights, so phrases and weights are tested on the rows.

Source: PostgreSQL docs, "Preferred Index Types for Text Search".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.catalog.operator_classes import ClassKey, OperatorClass, Option
from sql.catalog.tokens import (
    EVERYTHING,
    NOTHING,
    Exact,
    Without,
    all_of,
    any_of,
    starting_with,
)
from sql.functions.text_search.matching import Branch, tree_of
from sql.types.text_search.tsquery import Operand, items_of, operands_of
from sql.types.text_search.tsvector import columns_of

if TYPE_CHECKING:
    from sql.catalog.tokens import TokenQuery

_NO_OPERANDS: Final = b""
"""The token of an empty tsquery, which all others contain."""


class _Rows(NamedTuple):
    """At least the rows for which a part of a query holds."""

    query: TokenQuery
    is_exact: bool


def _rows(node: Branch | Operand, *, is_in_phrase: bool = False) -> _Rows:
    if isinstance(node, Operand):
        token = node.lexeme.encode()
        return _Rows(starting_with(token) if node.is_prefix else token, not node.weights)
    if node.sign == "!":
        return _Rows(EVERYTHING, is_exact=False)
    is_in_phrase = is_in_phrase or node.sign == "<"
    parts, removed = [], []
    for part in node.parts:
        # In a phrase, ! speaks of one position: the lexeme may be elsewhere in the row.
        if node.sign == "&" and not is_in_phrase and isinstance(part, Branch) and part.sign == "!":
            unwanted = _rows(part.parts[0])
            if unwanted.is_exact:
                removed.append(unwanted.query)
                continue
        parts.append(_rows(part, is_in_phrase=is_in_phrase))
    query = (any_of if node.sign == "|" else all_of)(part.query for part in parts)
    if query == EVERYTHING:
        return _Rows(query, is_exact=False)
    is_exact = not is_in_phrase and all(part.is_exact for part in parts)
    return _Rows(Without(query, any_of(removed)) if removed else query, is_exact)


def _matching(query: str, _key: ClassKey) -> TokenQuery | Exact:
    if not query:
        return NOTHING
    found = _rows(tree_of(items_of(query)))
    return Exact(found.query) if found.is_exact else found.query


def _lexemes(vector: bytes, _key: ClassKey) -> list[bytes]:
    return columns_of(vector)[0]


def _operands(query: str, _key: ClassKey) -> list[bytes]:
    return [each.lexeme.encode() for each in operands_of(query)] or [_NO_OPERANDS]


_MATCHES: Final = {"@@ tsquery": _matching, "@@@ tsquery": _matching}
CLASSES: Final = (
    OperatorClass("tsvector_ops", "gin", "tsvector", _lexemes, _MATCHES, is_default=True),
    OperatorClass(
        "tsvector_ops",
        "gist",
        "tsvector",
        _lexemes,
        _MATCHES,
        is_default=True,
        options={"siglen": Option(124, 1, 2024)},
    ),
    OperatorClass(
        "tsquery_ops",
        "gist",
        "tsquery",
        _operands,
        {
            "@> tsquery": lambda query, key: all_of(_operands(query, key)) if query else EVERYTHING,
            "<@ tsquery": lambda query, key: any_of((_NO_OPERANDS, *_operands(query, key))),
        },
        is_default=True,
    ),
)
