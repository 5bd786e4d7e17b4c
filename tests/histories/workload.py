"""What a workload is: steps that clients take while faults strike, and what must be true of them.

Rows of all workloads are spread over several tables and many primary keys, so that they lie in many
vshards and, where a cluster has several data groups, transactions cross them.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, ClassVar, Final

from tests.serializability.checker import LEVELS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from tests.histories.clients import Client
    from tests.serializability.checker import Level

TABLES: Final = 3
"""How many tables of each sort a workload has."""


class Workload(ABC):
    """One run of a workload, with its history."""

    name: ClassVar[str]
    levels: ClassVar[tuple[Level, ...]] = LEVELS
    """Where it is run unless somebody says otherwise."""
    expected: ClassVar[frozenset[str]] = frozenset()
    """SQLSTATEs that it provokes, beside those that any client may see."""
    tables: ClassVar[tuple[str, ...]]
    """Compared between the replicas at the end. Those without a schema are in the run's own."""
    redistributed: ClassVar[tuple[str, ...] | None] = None
    """The tables whose distribution the nemesis may change; None for all."""
    clients_per_node_min: ClassVar[int] = 1
    """Also beside other workloads."""

    def __init__(self, level: Level, seed: int) -> None:
        self.level = level
        self.seed = seed

    @abstractmethod
    def definitions(self) -> Iterable[str]:
        """Return the statements that make its tables anew."""

    async def begin(self, client: Client) -> None:  # noqa: B027  most need only their tables
        """Start what else it needs, after its definitions and before any fault."""

    @abstractmethod
    async def step(self, client: Client) -> None:
        """Make one attempt."""

    @abstractmethod
    async def finish(self, client: Client) -> None:
        """Read what the checks need, when all faults are over."""

    @abstractmethod
    def findings(self) -> list[str]:
        """Return what must not be, a paragraph each."""

    @abstractmethod
    def history(self) -> Iterable[object]:
        """Return everything that happened, a line each."""


def numbered(name: str) -> tuple[str, ...]:
    """Return the names of the tables of one sort."""
    return tuple(f"{name}_{number}" for number in range(TABLES))
