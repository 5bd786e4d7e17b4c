"""Which processes of a machine run, and what follows when one ends. No I/O.

::

    uninvited -> due -> starting -> serving -> ended
                  ^________|___________|  killed by a signal

Members start at once, for each may need the others. A new store waits for the first process's
invitation. A process that exits with an error has met what a restart does not heal (a failed write,
fsync or checksum; a start that cannot be): the whole node stops.
"""

from __future__ import annotations

import dataclasses
from typing import Final, Literal

from nodedb.server.multiprocess.layout import FIRST_PROCESS, StoreFacts
from nodedb.server.multiprocess.message import Invitation, Staffing

FAILED_STARTS_MAX: Final = 5
BACK_OFF_SECONDS: Final = 0.25


@dataclasses.dataclass(slots=True)
class Post:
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


class Roster:
    """All posts by number; those from ``count`` on are emptied and retired."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.posts: dict[int, Post] = {}
        self.is_stopping = False
        self.are_joins_postponed = False
        self.failure = ""
        """Why the node has to stop at once."""

    def add(self, number: int, store: StoreFacts) -> None:
        """Have a process run on a store."""
        may_start = number == FIRST_PROCESS or store.node_id
        self.posts[number] = Post(store.store_id, "due" if may_start else "uninvited")

    def staffing(self) -> Staffing:
        """Return what the first process has to see to."""
        further = [each for each in self.posts.items() if each[0] != FIRST_PROCESS]
        return Staffing(
            tuple(post.store_id for _, post in further),
            tuple(post.store_id for _, post in further if post.state == "uninvited"),
            tuple(post.store_id for number, post in further if number >= self.count),
        )

    def take_due(self, now: float) -> list[int]:
        """Return the processes to start now."""
        due = [n for n, post in self.posts.items() if post.state == "due" and post.due_at <= now]
        for number in due:
            self.posts[number].state = "starting"
        return due

    def take_retired(self) -> list[int]:
        """Return the stores to remove now."""
        gone = [n for n, post in self.posts.items() if post.is_retired and not post.is_running]
        for number in gone:
            del self.posts[number]
        return gone

    @property
    def expected(self) -> list[int]:
        """The processes that have to serve for the node to be ready."""
        excused = ("ended", "uninvited") if self.are_joins_postponed else ("ended",)
        return sorted(n for n, post in self.posts.items() if post.state not in excused)

    @property
    def is_ready(self) -> bool:
        """Tell whether they all do."""
        states = {self.posts[number].state for number in self.expected}
        return states == {"serving"} and not self.is_stopping

    @property
    def is_over(self) -> bool:
        """Tell whether no process runs, and none will."""
        return all(post.state in ("ended", "uninvited") for post in self.posts.values())

    def on_invitation(self, invitation: Invitation) -> None:
        """Let a new store start."""
        for post in self.posts.values():
            if post.store_id == invitation.store_id and post.state == "uninvited":
                post.state, post.invitation = "due", invitation

    def on_retired(self, store_id: str) -> int | None:
        """Note that a store is of no use any more; returns a process that is to be ended."""
        for number, post in self.posts.items():
            if post.store_id == store_id and not post.is_retired:
                post.is_retired = True
                return number if post.is_running else None
        return None

    def on_serving(self, number: int) -> None:
        """Note that a start has succeeded."""
        post = self.posts[number]
        post.state, post.failed_starts = "serving", 0

    def on_exit(self, number: int, status: int, now: float) -> float | None:
        """Take a process's exit status, negative for a signal; returns the delay of a restart."""
        post = self.posts[number]
        post.failed_starts += post.state == "starting"
        post.state = "ended"
        if status == 0 or post.is_retired:
            return None
        if status > 0:
            self.stop(f"process {number} has failed")
        elif post.failed_starts >= FAILED_STARTS_MAX:
            self.stop(f"process {number} was killed in {FAILED_STARTS_MAX} starts in a row")
        if self.is_stopping:
            return None
        delay = BACK_OFF_SECONDS * ((1 << post.failed_starts) - 1)
        post.state, post.due_at = "due", now + delay
        post.restart_count += 1
        return delay

    def stop(self, failure: str = "") -> None:
        """Start nothing any more."""
        self.is_stopping = True
        self.failure = self.failure or failure
        for post in self.posts.values():
            if not post.is_running:
                post.state = "ended"
