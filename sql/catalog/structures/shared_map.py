"""A map of which changed copies are cheap: what has not changed is shared between them.

The entries lie in a fixed number of dictionaries by their keys' hashes, under two levels of lists.
A copy shares all of them, and makes its own of one when it first writes to it: so a change among
many entries costs little more than among few.
"""

from __future__ import annotations

from itertools import chain, compress
from operator import is_not
from typing import TYPE_CHECKING, Final, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Iterator

FANOUT: Final = 64
"""A first write copies twice this many references, and a dictionary of 1/4096 of all."""
KeyT = TypeVar("KeyT")
ValueT = TypeVar("ValueT")


class SharedMap(Generic[KeyT, ValueT]):
    """Copies are independent: writing to one changes no other."""

    __slots__ = ("_own", "_parts")

    def __init__(self) -> None:
        self._parts: list[list[dict[KeyT, ValueT]]] = [[{}] * FANOUT] * FANOUT
        self._own: set[int] | None = None
        """The ``id`` of each list and dictionary that no other map has; None if there is none."""

    def copy(self) -> SharedMap[KeyT, ValueT]:
        """Return a map with the same entries."""
        result: SharedMap[KeyT, ValueT] = object.__new__(SharedMap)
        result._parts = self._parts
        result._own = self._own = None
        return result

    def get(self, key: KeyT) -> ValueT | None:
        """Return a key's value, None without."""
        code = hash(key)
        return self._parts[code // FANOUT % FANOUT][code % FANOUT].get(key)

    def __contains__(self, key: KeyT) -> bool:
        """Tell whether a key is there."""
        code = hash(key)
        return key in self._parts[code // FANOUT % FANOUT][code % FANOUT]

    def values(self) -> Iterator[ValueT]:
        """Yield the values, in no order."""
        for part in filter(None, chain.from_iterable(self._parts)):
            yield from part.values()

    def differing(self, other: SharedMap[KeyT, ValueT]) -> set[KeyT]:
        """Return the keys whose values are not the same objects in another map.

        What the two share is not looked at, so this is quick for a copy with few changes.
        """
        return {
            key
            for lists in _unshared(self._parts, other._parts)
            for own, others in _unshared(*lists)
            for key in chain(own, others)
            if own.get(key) is not others.get(key)
        }

    def __setitem__(self, key: KeyT, value: ValueT) -> None:
        """Enter a key, or give it another value."""
        self._writable(key)[key] = value

    def pop(self, key: KeyT) -> ValueT | None:
        """Remove a key; returns its value, None without."""
        return self._writable(key).pop(key, None) if key in self else None

    def _writable(self, key: KeyT) -> dict[KeyT, ValueT]:
        code, own = hash(key), self._own
        upper, lower = code // FANOUT % FANOUT, code % FANOUT
        if own is None:
            self._parts, self._own = self._parts.copy(), (own := set())
        parts = self._parts[upper]
        if id(parts) not in own:
            parts = self._parts[upper] = parts.copy()
            own.add(id(parts))
        part = parts[lower]
        if id(part) not in own:
            part = parts[lower] = part.copy()
            own.add(id(part))
        return part


def _unshared(ones: list[ValueT], others: list[ValueT]) -> Iterator[tuple[ValueT, ValueT]]:
    return compress(zip(ones, others, strict=True), map(is_not, ones, others))
