"""Which operator class an index key has, and what it makes of the key's values.

The tokens of all indexes of a table are told apart by what ``key_tag`` puts before them, so one
query may ask several keys and indexes.
"""

from __future__ import annotations

import importlib
from functools import cache
from importlib.util import find_spec
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import ClassKey
from sql.catalog.packaging.modules import load_module
from sql.catalog.tokens import AtLeast, Sifted, TokenRange, Without, starting_with
from sql.types.catalog import is_row, known_type

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Index, IndexKey, Table
    from sql.catalog.operator_classes import OperatorClass
    from sql.catalog.tokens import TokenQuery
    from sql.types.base import Datum, SqlType

    Encoders = Callable[[SqlType], Callable[[Datum], bytes]]

TAG_BYTES: Final = 3
_FAMILIES: Final = (
    "arrays",
    "documents",
    "ranges",
    "networks",
    "scalars",
    "text_search",
    "geometry",
)
"""Modules of this folder that have ``CLASSES``; imported when the first is needed."""
_STANDS_FOR: Final = {"varchar": ("text", "bpchar"), "text": ("bpchar",), "cidr": ("inet",)}
"""Types whose values are those of another."""


@cache
def built_in_classes() -> dict[tuple[str, str], OperatorClass]:
    """Return the classes of methods other than btree and hash, by method and name."""
    paths = filter(find_spec, (f"{__package__}.{family}" for family in _FAMILIES))
    modules = map(importlib.import_module, paths)
    return {(each.method, each.name): each for module in modules for each in module.CLASSES}


def type_names(sql_type: SqlType) -> list[str]:
    """Return the types that a class may name to take this one, the best first."""
    base = sql_type.base
    names = [base.name, *_STANDS_FOR.get(base.name, ())]
    for name, fits in (
        ("anyarray", base.element is not None),
        ("anyrange", base.subtype is not None),
        ("anymultirange", base.member is not None),
        ("anyenum", base.kind == "e"),
        ("record", is_row(base)),
        ("oid", base.name.startswith("reg") and not base.descriptor_id),
    ):
        if fits:
            names.append(name)
    return names


def key_type(table: Table, key: IndexKey) -> SqlType:
    """Return the type of a key's values."""
    return table.columns[key.position].type if key.position >= 0 else known_type(key.type_oid)


def class_of(index: Index, number: int) -> OperatorClass:
    """Return the class of a key, counted from 0, of an index that is neither btree nor hash."""
    chosen = index.keys[number].chosen_class
    assert chosen is not None, index
    if not chosen.module:
        return built_in_classes()[index.method, chosen.name]
    classes = load_module(chosen.module).operator_classes
    return next(each for each in classes if (each.method, each.name) == (index.method, chosen.name))


def class_key(table: Table, index: Index, number: int, encoders: Encoders) -> ClassKey:
    """Return what a key's class is told; of settings it learns nothing."""
    key = index.keys[number]
    assert key.chosen_class is not None, index
    given = dict(key.chosen_class.options)
    options = {
        name: type(option.default)(given.get(name, option.default))
        for name, option in class_of(index, number).options.items()
    }
    return ClassKey(key_type(table, key).base, options, encoders, _no_setting)


def _no_setting(_name: str) -> None:
    return None


def key_tag(index_id: int, number: int) -> bytes:
    """Return what stands before the tokens of one key."""
    return index_id.to_bytes(2, "big") + bytes((number,))


def tagged(tag: bytes, query: TokenQuery) -> TokenQuery:
    """Return a class's query as one to the table."""
    if isinstance(query, bytes):
        return tag + query
    if isinstance(query, TokenRange):
        end = starting_with(tag).end if query.end is None else tag + query.end
        return TokenRange(tag + query.start, end)
    if isinstance(query, Sifted):
        accepts, following = query.accepts, query.following
        return Sifted(
            tag + query.start,
            lambda token: accepts(token[TAG_BYTES:]),
            lambda token: None if (found := following(token[TAG_BYTES:])) is None else tag + found,
        )
    if isinstance(query, Without):
        return Without(tagged(tag, query.kept), tagged(tag, query.removed))
    return AtLeast(query.count, tuple([tagged(tag, part) for part in query.parts]))


def is_bounded(query: TokenQuery) -> bool:
    """Tell whether each row that a query finds has one of its tokens."""
    if isinstance(query, Without):
        return is_bounded(query.kept)
    if isinstance(query, AtLeast):
        return sum(not is_bounded(part) for part in query.parts) < query.count
    return True


class Tokenizer:
    """Makes the tokens of one index's rows, as they stand in keys."""

    def __init__(self, table: Table, index: Index, prefix: bytes, encoders: Encoders) -> None:
        self._keys = [
            (number, prefix + bytes((number,)), tokens, class_key(table, index, number, encoders))
            for number in range(len(index.keys))
            if (tokens := class_of(index, number).tokens) is not None
        ]

    def heads(self, values: Sequence[Datum]) -> set[bytes]:
        """Return what the entries of a row with these key values begin with."""
        found: set[bytes] = set()
        for number, prefix, tokens, key in self._keys:
            if values[number] is not None:
                found.update(
                    [
                        prefix + token.replace(b"\0", b"\0\xff") + b"\0\1"
                        for token in tokens(values[number], key)
                    ]
                )
        return found
