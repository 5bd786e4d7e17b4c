"""Classes for types that have an order: the one token is the value as it stands in a key.

Those of BRIN and SP-GiST are built in; btree_gin and btree_gist make theirs here.

Source: PostgreSQL docs, "BRIN Indexes", "SP-GiST Indexes", "btree_gist".
"""

from __future__ import annotations

import struct
from functools import partial
from itertools import pairwise
from math import inf, isfinite, isnan
from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass, Option
from sql.catalog.tokens import EVERYTHING, Exact, Region, TokenRange, any_of, starting_with
from sql.types.catalog import type_by_name

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.catalog.operator_classes import ClassKey, Search
    from sql.catalog.tokens import TokenQuery
    from sql.types.base import Datum

_ALIKE: Final = (("int2", "int4", "int8"), ("float4", "float8"))
"""Their values have the same keys."""
_RULES: Final[dict[str, Callable[[bytes], TokenQuery]]] = {
    "=": lambda token: token,
    "<": lambda token: TokenRange(b"", token),
    "<=": lambda token: TokenRange(b"", token + b"\0"),
    ">=": lambda token: TokenRange(token, None),
    ">": lambda token: TokenRange(token + b"\0", None),
    "<>": lambda token: any_of((TokenRange(b"", token), TokenRange(token + b"\0", None))),
}
_PARTS: Final = 8
"""Of a region with many rows; each ring around a value is that much wider than the last."""
_SIGN: Final = 1 << 63
_ROUNDING: Final = 1 - 1e-6
"""A float4's distance may come out that much shorter."""


def _token(name: str, value: Datum, key: ClassKey) -> bytes:
    sql_type = None if name == "anyenum" else type_by_name(name)
    return key.encoder(sql_type or key.type)(value)


def whole_value(name: str) -> Callable[[Datum, ClassKey], tuple[bytes]]:
    """Return the ``tokens`` of a class for the type of a name."""
    return lambda value, key: (_token(name, value, key),)


def comparisons(name: str, *, unequal: bool = False) -> dict[str, Search]:
    """Return the ``searches`` of such a class."""

    def search(operator: str, operand: Datum, key: ClassKey) -> Exact:
        return Exact(_RULES[operator](_token(name, operand, key)))

    return {
        f"{operator} {other}": partial(search, operator)
        for operator in _RULES
        for other in next((names for names in _ALIKE if name in names), (name,))
        if unequal or operator != "<>"
    }


def _float_at(place: int) -> float:
    bits = place ^ _SIGN if place & _SIGN else ~place & (2 * _SIGN - 1)
    value: float = struct.unpack(">d", bits.to_bytes(8))[0]
    return value


def rings(operand: Datum, key: ClassKey) -> Iterator[Region]:
    """Yield regions around a value whose key is a number, or a float's."""
    token = key.encoder(key.type)(operand)
    size, centre = len(token), int.from_bytes(token)
    end, is_float = 1 << 8 * size, key.type.name.startswith("float")
    if is_float and not isfinite(operand):
        return

    def region(start: int, stop: int) -> Region:
        nearest = min(max(centre, start), stop - 1)
        gap = abs(_float_at(nearest) - operand) * _ROUNDING if is_float else abs(nearest - centre)
        gap = inf if isnan(gap) else gap
        query = TokenRange(start.to_bytes(size), None if stop == end else stop.to_bytes(size))
        return Region(gap, query, parts)

    def parts(first: bytes, last: bytes) -> list[Region]:
        start, stop = int.from_bytes(first), int.from_bytes(last) + 1
        cuts = [*range(start, stop, -(-(stop - start) // _PARTS)), stop]
        return [region(*part) for part in pairwise(cuts)]

    near, far = 0, _PARTS
    while near < end:
        for start, stop in ((centre + near, centre + far), (centre - far, centre - near)):
            if max(start, 0) < min(stop, end):
                yield region(max(start, 0), min(stop, end))
        near, far = far, far * _PARTS


def ordered_class(
    name: str, method: str, type_name: str, *, unequal: bool = False
) -> OperatorClass:
    """Return a type's default class of a method, which serves comparisons."""
    searches = comparisons(type_name, unequal=unequal)
    return OperatorClass(name, method, type_name, whole_value(type_name), searches, is_default=True)


def _begins(operand: str, _key: ClassKey) -> Exact:
    return Exact(starting_with(operand.encode()))


def _like(pattern: str, _key: ClassKey) -> TokenQuery:
    special = [at for at in map(pattern.find, "%_\\") if at >= 0]
    prefix = pattern[: min(special, default=len(pattern))]
    return starting_with(prefix.encode()) if prefix else EVERYTHING


def _text_class() -> OperatorClass:
    plain = ordered_class("text_ops", "spgist", "text")
    by_bytes = {f"~{each}~ text": plain.searches[f"{each} text"] for each in ("<", "<=", ">=", ">")}
    searches = {**plain.searches, **by_bytes, "^@ text": _begins, "~~ text": _like}
    return plain._replace(searches=searches)


_MULTI: Final = (
    *("int2", "int4", "int8", "float4", "float8", "numeric", "oid", "date", "time", "timetz"),
    *("timestamp", "timestamptz", "interval", "uuid", "pg_lsn", "macaddr", "macaddr8", "inet"),
)
_BLOOM: Final = (*_MULTI, "bytea", "char", "name", "text", "bpchar")
_BRIN_KINDS: Final[tuple[tuple[str, tuple[str, ...], dict[str, Option]], ...]] = (
    ("minmax", (*_BLOOM, "bit", "varbit"), {}),
    ("minmax_multi", _MULTI, {"values_per_range": Option(32, 8, 256)}),
    (
        "bloom",
        _BLOOM,
        {
            "n_distinct_per_range": Option(-0.1, -1.0, 2147483647.0),
            "false_positive_rate": Option(0.01, 0.0001, 0.25),
        },
    ),
)
CLASSES: Final = (
    _text_class(),
    *(
        ordered_class(f"{name}_{kind}_ops", "brin", name)._replace(
            is_default=kind == "minmax" and name != "inet", options=options
        )
        for kind, names, options in _BRIN_KINDS
        for name in names
    ),
)
