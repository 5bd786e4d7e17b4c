"""Chooses the process that gets a new connection. It does no I/O.

A connection that was handed over cannot be taken back, so the supervisor knocks first and hands it
over when the process answers. If that takes longer than the client's patience, another is chosen.
A process has at most one knock to answer: one that is stopped delays the first client only.
"""

from __future__ import annotations

import dataclasses
from collections import Counter
from typing import TYPE_CHECKING, Final, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable

PATIENCE_SECONDS: Final = 0.5
WAITING_MAX: Final = 512
"""Like a listening socket's backlog; a further client takes the place of the oldest."""
HANDED_AT_ONCE: Final = 32

_Connection = TypeVar("_Connection")


@dataclasses.dataclass(slots=True)
class Arrival:
    """A connection's wishes. SQL goes where there is least of it, HTTP to the lowest number."""

    is_sql: bool
    patience_seconds: float = PATIENCE_SECONDS
    only: int | None = None
    """The one process that it is for."""
    chosen: int | None = None


@dataclasses.dataclass(slots=True)
class _Taker:
    takes_sql: bool
    knocked_at: float | None = None


class Dispatcher(Generic[_Connection]):
    """The connections that wait. ``knocks`` follows every change, and the passing of time."""

    def __init__(self, load_of: Callable[[int], int]) -> None:
        """``load_of`` gives how many SQL connections a process has."""
        self._load_of = load_of
        self.takers: dict[int, _Taker] = {}
        self.waiting: dict[_Connection, Arrival] = {}

    def add_process(self, number: int, *, takes_sql: bool) -> None:
        """Have a process take connections from now on."""
        self.takers[number] = _Taker(takes_sql)

    def remove_process(self, number: int) -> None:
        """Have it take none any more."""
        self.takers.pop(number, None)

    def arrive(self, connection: _Connection, arrival: Arrival) -> _Connection | None:
        """Let a connection wait; returns one that has lost its place by that."""
        self.waiting[connection] = arrival
        if len(self.waiting) <= WAITING_MAX:
            return None
        oldest = next(iter(self.waiting))
        del self.waiting[oldest]
        return oldest

    def silent_seconds(self, number: int, now: float) -> float:
        """Return for how long a process has owed an answer."""
        knocked_at = self.takers[number].knocked_at
        return 0.0 if knocked_at is None else now - knocked_at

    def knocks(self, now: float) -> list[int]:
        """Assign a process to arrivals that lack a responsive one; returns where to knock."""
        promised = Counter(each.chosen for each in self.waiting.values() if each.is_sql)
        knocks = []
        for arrival in self.waiting.values():
            if arrival.chosen is None or not self._suits(arrival.chosen, arrival, now):
                suited = [n for n in sorted(self.takers) if self._suits(n, arrival, now)]
                if arrival.is_sql:
                    suited.sort(key=lambda number: self._load_of(number) + promised[number])
                if not suited:
                    arrival.chosen = None  # All are slow: it goes to the first that answers.
                    continue
                arrival.chosen = suited[0]
                promised[arrival.chosen] += arrival.is_sql
            taker = self.takers[arrival.chosen]
            if taker.knocked_at is None:
                taker.knocked_at = now
                knocks.append(arrival.chosen)
        return knocks

    def on_answer(self, number: int, now: float) -> list[tuple[_Connection, Arrival]]:
        """Take a process's answer; returns what to hand to it."""
        if number not in self.takers:
            return []
        self.takers[number].knocked_at = None
        handed = [
            (connection, arrival)
            for connection, arrival in self.waiting.items()
            if arrival.chosen in (number, None) and self._suits(number, arrival, now)
        ][:HANDED_AT_ONCE]
        for connection, _ in handed:
            del self.waiting[connection]
        return handed

    def _suits(self, number: int, arrival: Arrival, now: float) -> bool:
        taker = self.takers.get(number)
        if taker is None or arrival.only not in (None, number):
            return False
        if arrival.is_sql and not taker.takes_sql:
            return False
        return self.silent_seconds(number, now) < arrival.patience_seconds
