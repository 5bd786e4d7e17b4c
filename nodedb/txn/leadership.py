"""Whether this process may serve a statement on rows, and if not, which process may.

In a cluster, every process that has an epoch lease may serve. In an older cluster only one node
may, and the others forward whole batches to it (``nodedb.server.older_clusters``).
"""

from collections.abc import Callable
from typing import Final, Protocol

from nodedb.runtime.waiter import Waiter

GROUP_WITH_THE_ROWS: Final = "Group 1, which has the rows,"
METADATA_LEADER: Final = "The leader of the metadata group"


class Leadership(Protocol):
    """The data group's leadership as this node knows it."""

    @property
    def may_serve(self) -> bool:
        """Tell whether this node may run a strong statement that begins in this iteration.

        It reads the clock each time (PROTOCOL rule 37). Ask it after the request was read, and in
        the iteration that reads the state.
        """

    @property
    def has_lease(self) -> bool:
        """Tell the same, but without waking a group to renew a lease that has run out."""

    @property
    def leader_term(self) -> int:
        """The term this node leads in, 0 when it does not.

        What was read, locked or validated in one term is never committed in another (rule 3).
        """

    @property
    def leader_address(self) -> str | None:
        """The rpc address of the leader if that is another node and known; None otherwise."""

    @property
    def may_serve_stale(self) -> bool:
        """Tell whether this node's replica may answer ``eventual`` reads from its applied state.

        Not while it is installing a snapshot, nor after it was removed (rule 51).
        """

    @property
    def awaited(self) -> str:
        """What a node that may not serve has to reach, as the subject of an error's detail."""

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done as soon as one of these may have changed."""


class AlwaysLeader:
    """The leadership of a standalone node."""

    may_serve: Final = True
    has_lease: Final = True
    leader_term: Final = 1
    leader_address: Final = None
    may_serve_stale: Final = True
    awaited: Final = GROUP_WITH_THE_ROWS

    def changed(self) -> Waiter[None]:
        """Return a waiter that is never done."""
        return Waiter()


class WithReplica:
    """Where a retry sends a read that a replica may answer as well as the leader."""

    def __init__(self, leadership: Leadership, can_read: Callable[[], bool]) -> None:
        self._leadership = leadership
        self._can_read = can_read

    @property
    def may_serve(self) -> bool:
        """Tell whether this node may answer now."""
        return self._leadership.may_serve or self._can_read()

    @property
    def leader_address(self) -> str | None:
        """The leader's address."""
        return self._leadership.leader_address

    @property
    def awaited(self) -> str:
        """Whom this node has to reach."""
        return self._leadership.awaited


class LeadershipWatch:
    """Tells any number of listeners whenever the leadership may have changed.

    It asks for one waiter at a time, so a listener that unsubscribes leaves nothing behind.
    """

    def __init__(self, leadership: Leadership) -> None:
        self._leadership = leadership
        self._listeners: dict[int, Callable[[], None]] = {}
        self._next_key = 0
        self._arm()

    def subscribe(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call ``listener`` at every change; returns what ends that, which may be called twice."""
        key = self._next_key
        self._next_key += 1
        self._listeners[key] = listener
        return lambda: self._forget(key)

    def _forget(self, key: int) -> None:
        self._listeners.pop(key, None)

    def _arm(self) -> None:
        self._leadership.changed().on_done(self._on_change)

    def _on_change(self) -> None:
        # First: a listener may cause the next change.
        self._arm()
        for key, listener in list(self._listeners.items()):
            if key in self._listeners:
                listener()
