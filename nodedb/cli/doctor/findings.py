"""Doctor's findings, the thresholds at which checks report them, and the lists of checks."""

from __future__ import annotations

import enum
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeAlias, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.cli.doctor.facts import GatheredFacts

Subject = TypeVar("Subject")


class FindingWeight(enum.IntEnum):
    """Heavier ones are greater."""

    NOTE = 1
    """May be meant."""
    WARNING = 2
    """Clients are served, but less safely, or not for long."""
    CRITICAL = 3
    """Clients fail now, or will within days; or the node cannot start."""


class DoctorFinding(NamedTuple):
    """One fault. ``command`` fixes it, where one command can; ``advice`` says the rest."""

    weight: FindingWeight
    summary: str
    advice: str
    command: str = ""
    node_id: int = 0
    check: str = ""


class DoctorThresholds(NamedTuple):
    """From where on a figure is a finding. Shares are of a limit."""

    backlog_entries: float = 10_000
    certificate_days: float = 30
    clock_offset_ms: float = 500
    connections_share: float = 0.8
    core_share: float = 0.85
    cores: float = 4
    descriptors_share: float = 0.8
    disk_share: float = 0.9
    flush_ms: float = 100
    flush_share: float = 0.7
    lock_wait_seconds: float = 5
    memory_share: float = 0.8
    overload_share: float = 0.1
    query_share: float = 0.8
    read_ms: float = 20
    read_waiters: float = 0.25
    sequence_share: float = 0.8
    slot_seconds: float = 3600
    transaction_seconds: float = 600


Check: TypeAlias = "Callable[[Subject, GatheredFacts, DoctorThresholds], Iterator[DoctorFinding]]"


class CheckList(Generic[Subject]):
    """The checks of one part of the facts."""

    def __init__(self) -> None:
        self.by_name: dict[str, Check[Subject]] = {}
        self.descriptions: dict[str, str] = {}

    def finds(self, what: str) -> Callable[[Check[Subject]], None]:
        """Return a decorator that lists a function under its name, with dashes."""

        def add(check: Check[Subject]) -> None:
            name = check.__name__.replace("_", "-")
            self.by_name[name] = check
            self.descriptions[name] = what

        return add


def size_words(byte_count: int) -> str:
    """Return the like of "1.5 GiB"."""
    return f"{byte_count / (1 << 30):.1f} GiB" if byte_count >> 30 else f"{byte_count >> 20} MiB"


def time_words(seconds: float) -> str:
    """Return the like of "3 hours"."""
    for unit, length in (("days", 86_400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds:.0f} s"
