"""Key distributions: uniform, skewed towards a few records, or skewed towards the newest.

Zipfian numbers by the method of Gray and others, "Quickly Generating Billion-Record Synthetic
Databases" (SIGMOD 1994), which needs no table; YCSB (Cooper and others 2010) uses it too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    import random

_SKEW: Final = 0.99
"""The YCSB paper's constant."""
_FNV_OFFSET: Final = 0xCBF29CE484222325
_FNV_PRIME: Final = 0x100000001B3
_MASK: Final = 0xFFFFFFFFFFFFFFFF
DISTRIBUTIONS: Final = ("zipfian", "latest", "uniform")


class Distribution(Protocol):
    """Chooses one of so many records, numbered from 0 in the order in which they were inserted."""

    def draw(self, chance: random.Random, count: int) -> int:
        """Return a number below ``count``, which may grow from call to call."""


class Zipfian:
    """The number of rank k comes with a probability in proportion to 1 / (k + 1) ** skew."""

    def __init__(self, skew: float = _SKEW) -> None:
        self._skew = skew
        self._count = 0
        self._zeta = 0.0
        self._eta = 0.0

    def draw(self, chance: random.Random, count: int) -> int:
        """Return a rank; 0 is the most frequent."""
        if count != self._count:
            self._resize(count)
        uniform = chance.random()
        scaled = uniform * self._zeta
        if scaled < 1:
            return 0
        if scaled < 1 + 0.5**self._skew:
            return min(1, count - 1)
        rank = int(count * (self._eta * uniform - self._eta + 1) ** (1 / (1 - self._skew)))
        return min(rank, count - 1)

    def _resize(self, count: int) -> None:
        """Count on from the last size: records are inserted one by one."""
        assert count > 0
        if count < self._count:
            self._count, self._zeta = 0, 0.0
        self._zeta += sum(1 / rank**self._skew for rank in range(self._count + 1, count + 1))
        self._count = count
        of_two = 1 + 0.5**self._skew
        # Two records at most are decided before this is needed.
        if count > 2:
            self._eta = (1 - (2 / count) ** (1 - self._skew)) / (1 - of_two / self._zeta)


class Scattered:
    """Zipfian, with the frequent records all over the table instead of at its beginning."""

    def __init__(self) -> None:
        self._ranks = Zipfian()

    def draw(self, chance: random.Random, count: int) -> int:
        """Return a record."""
        return fnv(self._ranks.draw(chance, count)) % count


class Latest:
    """Zipfian from the newest record backwards."""

    def __init__(self) -> None:
        self._ranks = Zipfian()

    def draw(self, chance: random.Random, count: int) -> int:
        """Return a record."""
        return count - 1 - self._ranks.draw(chance, count)


class Uniform:
    """Every record alike."""

    def draw(self, chance: random.Random, count: int) -> int:
        """Return a record."""
        return chance.randrange(count)


def distribution_of(name: str) -> Distribution:
    """Return the distribution of a name."""
    by_name: dict[str, type[Distribution]] = {
        "zipfian": Scattered,
        "latest": Latest,
        "uniform": Uniform,
    }
    return by_name[name]()


def fnv(number: int) -> int:
    """Return the 64-bit FNV-1a hash of a number's eight bytes."""
    found = _FNV_OFFSET
    for byte in number.to_bytes(8, "little"):
        found = ((found ^ byte) * _FNV_PRIME) & _MASK
    return found
