"""Reads batches of ``json`` and ``jsonb`` texts, by the rules of ``sql.types.batch_input``.

The documents of a column mostly have the same keys, so each list of keys is sorted only once.
"""

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Final

import msgspec

from sql.errors import NumericValueOutOfRange
from sql.types.json.text import (
    LONG_CHARACTERS,
    JsonTree,
    encoded_fraction,
    has_odd_escape,
    in_key_order,
)

_CONTAINERS_MAX: Final = 200
"""A document with more might be nested deeper than a reader can go."""
_decode: Final = msgspec.json.Decoder(float_hook=encoded_fraction).decode
_encode: Final = msgspec.json.Encoder().encode


def json_batch_in(texts: Sequence[str]) -> Sequence[str] | None:
    """Return the texts if they are plainly valid."""
    return None if _read(texts, lambda _trees: []) is None else texts


def jsonb_batch_in(texts: Sequence[str]) -> list[str] | None:
    """Return the canonical texts."""
    return _read(texts, _canonical)


def _read(texts: Sequence[str], write: Callable[[list[JsonTree]], list[str]]) -> list[str] | None:
    """Return what is written for the texts' trees, of which only a few exist at a time."""
    longest = max(map(len, texts))
    if not 0 < longest <= LONG_CHARACTERS:
        return None
    if longest > _CONTAINERS_MAX and any(map(_has_many_containers, texts)):
        return None
    written: list[str] = []
    step = LONG_CHARACTERS // longest
    for start in range(0, len(texts), step):
        some = texts[start : start + step]
        if has_odd_escape("".join(some)):
            return None
        try:
            written += write(list(map(_decode, some)))
        except (msgspec.DecodeError, RecursionError, NumericValueOutOfRange):
            return None
    return written


def _has_many_containers(text: str) -> bool:
    return text.count("[") + text.count("{") > _CONTAINERS_MAX


def _canonical(trees: list[JsonTree]) -> list[str]:
    level = trees
    while not {dict, list}.isdisjoint(map(type, level)):
        objects = [each for each in level if type(each) is dict]
        arrays = [each for each in level if type(each) is list]
        _sort_keys(objects)
        level = [*chain.from_iterable(map(dict.values, objects)), *chain.from_iterable(arrays)]
    # No document has a zero character, so that can stand between them in one array.
    parted: list[JsonTree] = ["\0"] * (2 * len(trees) - 1)
    parted[::2] = trees
    return msgspec.json.format(_encode(parted), indent=0).decode()[1:-1].split(', "\\u0000", ')


def _sort_keys(objects: list[dict[str, JsonTree]]) -> None:
    moves: dict[tuple[str, ...], list[str]] = {}
    for members in objects:
        keys = tuple(members)
        moved = moves.get(keys)
        if moved is None:
            ordered = in_key_order(keys)
            moved = moves[keys] = [] if tuple(ordered) == keys else ordered[1:]
        for key in moved:
            members[key] = members.pop(key)
