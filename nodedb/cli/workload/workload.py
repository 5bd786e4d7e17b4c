"""The interface of a workload: tables in a schema of its own, operations, and invariants."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    import asyncpg

    from nodedb.cli.workload.client import Client

SCHEMA_PREFIX: Final = "workload_"
_COPY_ROWS_MAX: Final = 5000
"""Rows of one COPY, which is one transaction."""


class WorkloadFailed(Exception):
    """A workload cannot be made or run; the message is a sentence for the operator."""


@dataclass(frozen=True, slots=True)
class Options:
    """What a run may be given; each workload takes what has a meaning for it."""

    clients: int = 16
    seed: int = 0
    read_percent: int = 10
    isolation: str = "read committed"
    mix: str = "a"
    distribution: str = ""


class Operation(NamedTuple):
    """One thing to do; ``run`` may be called again when the server asks for that."""

    name: str
    run: Callable[[Client], Awaitable[object]]


class Workload(ABC):
    """One run of a workload. What it finds broken it tells ``on_violation``, in a sentence each."""

    name: ClassVar[str]
    definitions: ClassVar[tuple[str, ...]]
    """CREATE TABLE statements, run with the workload's schema as search_path."""

    def __init__(
        self, scale: Mapping[str, int], options: Options, on_violation: Callable[[str], None]
    ) -> None:
        self.scale = scale
        self.options = options
        self.violation = on_violation

    @abstractmethod
    async def fill(self, connection: asyncpg.Connection) -> None:
        """Put the first rows into the empty tables."""

    @abstractmethod
    async def begin(self, connection: asyncpg.Connection) -> None:
        """Look at what earlier runs have left."""

    @abstractmethod
    def draw(self, client: Client) -> Operation:
        """Choose what a client does next."""

    @abstractmethod
    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Return the violated invariants; they hold at any time, whichever client wrote."""

    @abstractmethod
    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Return where the rows contradict what this run's clients were told, who have ended."""

    def figures(self, seconds: float) -> dict[str, float]:
        """Return what this workload alone measures."""
        del seconds
        return {}


def schema_of(name: str) -> str:
    """Return the schema of a workload's tables."""
    return SCHEMA_PREFIX + name


async def load(
    connection: asyncpg.Connection, table: str, columns: tuple[str, ...], rows: list[Any]
) -> None:
    """Write many rows by COPY, some thousands in a transaction."""
    for start in range(0, len(rows), _COPY_ROWS_MAX):
        part = rows[start : start + _COPY_ROWS_MAX]
        await connection.copy_records_to_table(table, records=part, columns=columns)
