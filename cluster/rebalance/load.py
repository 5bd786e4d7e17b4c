"""What the planners of ``cluster.rebalance`` take and yield: measured vshards, and moves."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.ids import VSHARD_COUNT

if TYPE_CHECKING:
    from collections.abc import Iterable

MIB: Final = 1 << 20


class VshardLoad(NamedTuple):
    """A vshard as measured; ``rate`` in requests a second. Only a home has a ``name``."""

    vshard: int
    group_id: int
    rate: float
    byte_count: int
    name: str = ""
    tenant_rate: float = 0.0
    """The statements a second that name one of its tenants. They are no part of ``rate``."""

    @property
    def whole_rate(self) -> float:
        """Return all its requests a second."""
        return self.rate + self.tenant_rate

    @property
    def score(self) -> float:
        """Return its load, without the statements of its tenants."""
        return 1.0 + self.byte_count / MIB + self.rate

    @property
    def is_home(self) -> bool:
        """Tell whether it is the home of a database or a schema."""
        return self.vshard >= VSHARD_COUNT


Groups = dict[int, list[VshardLoad]]


class Move(NamedTuple):
    """Vshards to give to another group."""

    vshards: tuple[int, ...]
    source: int
    target: int
    reason: str


def bytes_of(vshards: Iterable[VshardLoad]) -> int:
    """Return the size of some vshards together."""
    return sum(each.byte_count for each in vshards)


def numbers_of(vshards: Iterable[VshardLoad]) -> tuple[int, ...]:
    """Return the numbers of some vshards, in order."""
    return tuple(sorted(each.vshard for each in vshards))


def in_mib(byte_count: float) -> str:
    """Return a size as a reason shows it."""
    return f"{byte_count / MIB:.0f} MiB"
