"""What the liveness code needs from the member in which it runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from cluster.metadata.state import ClusterState
    from nodedb.runtime.waiter import Waiter


class MetadataAccess(Protocol):
    """This process's replica of the metadata group, and its leadership of that group."""

    leader_term: int
    """The term in which this process is the metadata leader, or 0 if it is not."""
    vacant_since: float
    """No process served as the metadata leader between this time and the start of that term."""
    on_begin: list[Callable[[], None]]
    on_end: list[Callable[[], None]]

    @property
    def cluster(self) -> ClusterState:
        """The cluster state that this process has applied."""

    @property
    def applied_index(self) -> int:
        """The index of the last metadata entry that this process has applied."""

    @property
    def leader_id(self) -> int:
        """The node id of the metadata leader, or 0 if it is not known."""

    @property
    def may_serve(self) -> bool:
        """Tell whether this process has the leader lease now. If it has lapsed, start renewing."""

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done as soon as ``may_serve`` may have changed."""

    def propose(self, command: Command) -> Awaitable[int]:
        """Propose a command as the leader. The result is its log index, once it is applied."""

    def doubt_leader(self) -> None:
        """Wake the groups of a leader that does not answer: quiescent groups hold no elections."""
