"""The generator behind a session's random()."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any, Final

from sql.versions import POSTGRES_15, Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Callable

_MASK: Final = (1 << 64) - 1
_FRACTION_BITS: Final = 52


def _rotated(word: int, bits: int) -> int:
    return (word << bits | word >> (64 - bits)) & _MASK


def _split_mix(seed: int, step: int) -> int:
    word = (seed + step * 0x9E3779B97F4A7C15) & _MASK
    word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9 & _MASK
    word = (word ^ word >> 27) * 0x94D049BB133111EB & _MASK
    return word ^ word >> 31


class SessionRandom(random.Random):
    """It knows whether the client has chosen the seed, and so expects certain numbers.

    PostgreSQL's series is that of Blackman and Vigna's xoroshiro128**. It is slower than Python's,
    so its methods hide the inherited ones only once a client has asked for it.
    """

    def __init__(
        self, secret: int = 0, postgres: Callable[[], PostgresVersion] = lambda: POSTGRES_15
    ) -> None:
        super().seed(secret)
        self.gauss_next = None
        self.is_seeded = False
        self._postgres = postgres
        self._words: tuple[int, ...] = ()

    def seed(self, a: Any = None, version: int = 2) -> None:
        """Begin the series that belongs to a seed."""
        if Change.SEEDED_RANDOM in self._postgres().changes:
            whole = int(a * ((1 << _FRACTION_BITS) - 1))
            self._follow((_split_mix(whole, 1), _split_mix(whole, 2)))
        else:
            super().seed(a, version)
            self._follow(())

    def export(self) -> tuple[int, ...]:
        """Return where a chosen series stands, or nothing if the client has chosen none."""
        return (self._words or tuple(self.getstate()[1])) if self.is_seeded else ()

    @property
    def position(self) -> tuple[int, ...] | None:
        """Where a chosen series stands, or None without one."""
        return self.export() if self.is_seeded else None

    def restore(self, state: tuple[int, ...]) -> None:
        """Go on with a series that another process has exported."""
        if len(state) == 2:
            self._follow(state)
        else:
            self.setstate((self.VERSION, state, None))
            self._follow(())

    def _follow(self, words: tuple[int, ...]) -> None:
        """Take up PostgreSQL's series at a state, or without one Python's."""
        self.is_seeded, self._words = True, words
        for name, method in (("random", self._fraction), ("getrandbits", self._bits)):
            if words:
                vars(self)[name] = method
            else:
                vars(self).pop(name, None)

    def _bits(self, count: int) -> int:
        first, second = self._words
        second ^= first
        self._words = _rotated(first, 24) ^ second ^ (second << 16 & _MASK), _rotated(second, 37)
        return (_rotated(first * 5 & _MASK, 7) * 9 & _MASK) >> (64 - count)

    def _fraction(self) -> float:
        return self._bits(_FRACTION_BITS) / (1 << _FRACTION_BITS)
