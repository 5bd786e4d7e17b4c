"""A Bloom filter of a fixed size, in which all bits of a key lie in one word."""

from __future__ import annotations

from array import array
from functools import cache
from hashlib import shake_128
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

_PATTERN_BITS: Final = 12
_SHIFT: Final = 64 - _PATTERN_BITS


@cache
def _patterns() -> list[int]:
    """Return words with up to four bits each. A negative hash picks one from the end."""
    bits = iter([1 << each % 64 for each in shake_128().digest(4 << _PATTERN_BITS)])
    return [a | b | c | d for a, b, c, d in zip(bits, bits, bits, bits, strict=True)]


class BloomFilter:
    """With a byte for each key, it lets about 3 % of the absent keys pass."""

    __slots__ = ("_count", "_patterns", "_words")

    def __init__(self, byte_count: int) -> None:
        self._count = byte_count // 8 + 1
        self._words = array("Q", [0]) * self._count
        self._patterns = _patterns()

    def add_all(self, keys: Iterable[bytes]) -> None:
        """Let these keys pass from now on."""
        words, count, patterns = self._words, self._count, self._patterns
        for code in map(hash, keys):
            words[code % count] |= patterns[code >> _SHIFT]

    def may_have(self, key: bytes) -> bool:
        """Return False only for a key that was never added."""
        code = hash(key)
        pattern = self._patterns[code >> _SHIFT]
        return self._words[code % self._count] & pattern == pattern
