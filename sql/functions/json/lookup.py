"""``->``, ``->>`` and ``@>`` of ``jsonb`` with the same right side for many rows.

Only the members that are asked for are made; the decoder passes over the others. What it refuses
(another kind of value, numbers that are too long, too many levels) goes the usual way.
"""

from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final

import msgspec

from sql.functions.context import ExecutionContext
from sql.functions.json.functions import jsonb_contains, member, member_text, same_scalar
from sql.functions.prepared import prepares
from sql.types.json.text import jsonb_tree
from sql.types.numbers.numeric import numeric_in

_UNSET: Final = msgspec.UNSET
_REFUSED: Final = (msgspec.DecodeError, RecursionError, ValueError)
_DECODERS_MAX: Final = 256


@lru_cache(maxsize=_DECODERS_MAX)
def _decoder(
    keys: tuple[str, ...], kind: Any, float_hook: Callable[[str], Any] | None
) -> Callable[[str], Any] | None:
    """Return the reader of these members of an object: its ``m0``, ``m1``... None for odd keys."""
    names = [f"m{number}" for number in range(len(keys))]
    fields = [(name, kind | msgspec.UnsetType, _UNSET) for name in names]
    try:
        made = msgspec.defstruct(
            "Members", fields, rename=dict(zip(names, keys, strict=True)), gc=False
        )
    except ValueError:  # A key that would have to be escaped.
        return None
    return msgspec.json.Decoder(made, float_hook=float_hook).decode


@prepares(member, 1)
def _prepare_member(_context: ExecutionContext, key: str) -> Callable[[str], str | None]:
    decode = _decoder((key,), msgspec.Raw, None)
    if decode is None:
        return partial(_swapped, member, key)

    def read(text: str) -> str | None:
        try:
            raw = decode(text).m0
        except _REFUSED:
            return member(text, key)
        return None if raw is _UNSET else str(raw, "utf-8")

    return read


@prepares(member_text, 1)
def _prepare_member_text(_context: ExecutionContext, key: str) -> Callable[[str], str | None]:
    # A number with a fraction comes as its text, which is what it is as text.
    decode = _decoder((key,), object, str)
    if decode is None:
        return partial(_swapped, member_text, key)

    def read(text: str) -> str | None:
        try:
            value = decode(text).m0
        except _REFUSED:
            return member_text(text, key)
        if type(value) is str:
            return value
        if type(value) is int:
            return str(value)
        if value is None or value is _UNSET:
            return None
        return member_text(text, key)

    return read


def _swapped(function: Callable[[Any, Any], Any], second: Any, first: Any) -> Any:
    return function(first, second)


@prepares(jsonb_contains, 1)
def _prepare_contains(_context: ExecutionContext, inner: str) -> Callable[[str], bool]:
    tree = jsonb_tree(inner)
    usual = partial(_swapped, jsonb_contains, inner)
    if not isinstance(tree, dict) or not 0 < len(tree) <= _MEMBERS_MAX:
        return usual
    values = list(tree.values())
    if any(isinstance(value, dict | list) for value in values):
        return usual
    decode = _decoder(tuple(tree), object, numeric_in)
    return usual if decode is None else _scalars_reader(decode, values, usual)


_MEMBERS_MAX: Final = 8
_NUMBERS: Final = {int, Decimal}


def _scalars_reader(
    decode: Callable[[str], Any], values: Sequence[Any], usual: Callable[[str], bool]
) -> Callable[[str], bool]:
    """Return what tells whether an object has these scalars as its members."""
    first = values[0]
    if len(values) == 1 and type(first) is str:

        def has_text(text: str) -> bool:
            try:
                return bool(decode(text).m0 == first)
            except _REFUSED:
                return usual(text)

        return has_text
    if len(values) == 1 and type(first) in _NUMBERS:

        def has_number(text: str) -> bool:
            try:
                found = decode(text).m0
            except _REFUSED:
                return usual(text)
            # To Python 1 is True.
            return bool(found == first and found is not True and found is not False)

        return has_number

    def has_all(text: str) -> bool:
        try:
            found = msgspec.structs.astuple(decode(text))
        except _REFUSED:
            return usual(text)
        return all(map(same_scalar, found, values))

    return has_all
