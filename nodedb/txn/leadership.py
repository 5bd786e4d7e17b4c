"""Whether this process may serve a statement on rows.

In a cluster, every process that has an epoch lease may serve.
"""

from collections.abc import Callable
from typing import Final, Protocol

from nodedb.runtime.waiter import Waiter


class Leadership(Protocol):
    """What this process may do now."""

    @property
    def may_serve(self) -> bool:
        """Tell whether this node may run a strong statement that begins in this iteration.

        It reads the clock each time (PROTOCOL rule 37). Ask it after the request was read, and in
        the iteration that reads the state.
        """

    @property
    def has_lease(self) -> bool:
        """Tell the same, but without renewing a lease that has run out."""

    @property
    def leader_term(self) -> int:
        """The epoch in which this process coordinates, 0 when it does not.

        What was read, locked or validated in one epoch is never committed in another (rule 3).
        """

    @property
    def may_serve_stale(self) -> bool:
        """Tell whether this node's replica may answer ``eventual`` reads from its applied state.

        Not while it is installing a snapshot, nor after it was removed (rule 51).
        """

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done as soon as one of these may have changed."""


class AlwaysLeader:
    """The leadership of a standalone node."""

    may_serve: Final = True
    has_lease: Final = True
    leader_term: Final = 1
    may_serve_stale: Final = True

    def changed(self) -> Waiter[None]:
        """Return a waiter that is never done."""
        return Waiter()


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
