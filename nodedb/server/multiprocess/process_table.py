"""The process table: which processes of a node run, and what follows when one ends. No I/O.

::

    uninvited -> due -> starting -> serving -> ended
                  ^________|___________|  killed by a signal, or repairing its store

Members start at once, for each may need the others. A new store waits for the first process's
invitation. A process that exits with an error has met what a restart does not heal (a failed write,
fsync or checksum; a start that cannot be): the whole node stops.
"""

from __future__ import annotations

import dataclasses
from typing import Final, Literal

from nodedb.runtime.errors import StartAgain
from nodedb.server.multiprocess.layout import FIRST_PROCESS, StoreFacts
from nodedb.server.multiprocess.message import AdmissionOrder, Invitation

FAILED_STARTS_MAX: Final = 5
BACK_OFF_SECONDS: Final = 0.25


@dataclasses.dataclass(slots=True)
class ProcessEntry:
    """A store, and the process that has it open or is to."""

    store_id: str
    state: Literal["uninvited", "due", "starting", "serving", "ended"]
    invitation: Invitation | None = None
    due_at: float = 0.0
    failed_starts: int = 0
    restart_count: int = 0
    is_retired: bool = False

    @property
    def is_running(self) -> bool:
        """Tell whether there is a process."""
        return self.state in ("starting", "serving")


class ProcessTable:
    """All posts by number; those from ``count`` on are emptied and retired."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.entries: dict[int, ProcessEntry] = {}
        self.is_stopping = False
        self.are_joins_postponed = False
        self.failure = ""
        """Why the node has to stop at once."""

    def add(self, number: int, store: StoreFacts) -> None:
        """Have a process run on a store."""
        may_start = number == FIRST_PROCESS or store.node_id
        self.entries[number] = ProcessEntry(store.store_id, "due" if may_start else "uninvited")

    def admission_order(self) -> AdmissionOrder:
        """Return what the first process has to see to."""
        further = [each for each in self.entries.items() if each[0] != FIRST_PROCESS]
        return AdmissionOrder(
            tuple(entry.store_id for _, entry in further),
            tuple(entry.store_id for _, entry in further if entry.state == "uninvited"),
            tuple(entry.store_id for number, entry in further if number >= self.count),
        )

    def take_due(self, now: float) -> list[int]:
        """Return the processes to start now."""
        due = [
            n for n, entry in self.entries.items() if entry.state == "due" and entry.due_at <= now
        ]
        for number in due:
            self.entries[number].state = "starting"
        return due

    def take_retired(self) -> list[int]:
        """Return the stores to remove now."""
        gone = [n for n, entry in self.entries.items() if entry.is_retired and not entry.is_running]
        for number in gone:
            del self.entries[number]
        return gone

    @property
    def expected(self) -> list[int]:
        """The processes that have to serve for the node to be ready."""
        excused = ("ended", "uninvited") if self.are_joins_postponed else ("ended",)
        return sorted(n for n, entry in self.entries.items() if entry.state not in excused)

    @property
    def is_ready(self) -> bool:
        """Tell whether they all do."""
        states = {self.entries[number].state for number in self.expected}
        return states == {"serving"} and not self.is_stopping

    @property
    def is_over(self) -> bool:
        """Tell whether no process runs, and none will."""
        return all(entry.state in ("ended", "uninvited") for entry in self.entries.values())

    def on_invitation(self, invitation: Invitation) -> None:
        """Let a new store start."""
        for entry in self.entries.values():
            if entry.store_id == invitation.store_id and entry.state == "uninvited":
                entry.state, entry.invitation = "due", invitation

    def on_retired(self, store_id: str) -> int | None:
        """Note that a store is of no use any more; returns a process that is to be ended."""
        for number, entry in self.entries.items():
            if entry.store_id == store_id and not entry.is_retired:
                entry.is_retired = True
                return number if entry.is_running else None
        return None

    def on_serving(self, number: int) -> None:
        """Note that a start has succeeded."""
        entry = self.entries[number]
        entry.state, entry.failed_starts = "serving", 0

    def on_exit(self, number: int, status: int, now: float) -> float | None:
        """Take a process's exit status, negative for a signal; returns the delay of a restart."""
        entry = self.entries[number]
        entry.failed_starts += entry.state == "starting"
        entry.state = "ended"
        if status == 0 or entry.is_retired:
            return None
        if status > 0 and status != StartAgain.EXIT_STATUS:
            self.stop(f"process {number} has failed")
        elif entry.failed_starts >= FAILED_STARTS_MAX:
            self.stop(f"process {number} was killed in {FAILED_STARTS_MAX} starts in a row")
        if self.is_stopping:
            return None
        delay = BACK_OFF_SECONDS * ((1 << entry.failed_starts) - 1)
        entry.state, entry.due_at = "due", now + delay
        entry.restart_count += 1
        return delay

    def stop(self, failure: str = "") -> None:
        """Start nothing any more."""
        self.is_stopping = True
        self.failure = self.failure or failure
        for entry in self.entries.values():
            if not entry.is_running:
                entry.state = "ended"
