"""What lives need of the member that they run in."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from cluster.metadata.state import ClusterState
    from nodedb.runtime.waiter import Waiter


class MetadataAccess(Protocol):
    """The metadata group at this process: its replica, and its lead."""

    leader_term: int
    """In which this process is the metadata leader, 0 if it is not."""
    vacant_since: float
    """Nobody has served as the leader between then and that term."""
    on_begin: list[Callable[[], None]]
    on_end: list[Callable[[], None]]

    @property
    def cluster(self) -> ClusterState:
        """What this process has applied."""

    @property
    def applied_index(self) -> int:
        """Up to which entry."""

    @property
    def leader_id(self) -> int:
        """Who leads, 0 if that is not known."""

    @property
    def may_serve(self) -> bool:
        """Tell whether this process leads for sure, in this very step; asks a quorum if not."""

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done as soon as that may have changed."""

    def propose(self, command: Command) -> Awaitable[int]:
        """Have a command applied, as the leader."""

    def doubt_leader(self) -> None:
        """Wake the groups of a leader that does not answer: those that sleep elect nobody."""
