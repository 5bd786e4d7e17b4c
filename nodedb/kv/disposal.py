"""Frees the memory of large transactions gradually, one slice per event-loop iteration.

Dropping a million buffered writes at once would block the loop for a tenth of a second.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.timers import Timers

FREED_AT_ONCE: Final = 8192
"""The elements of a list or dictionary that one step frees: a millisecond or two."""
_END: Final = object()


class Disposal:
    """A queue of cleanup work. No caller waits for it, because the data is no longer in use."""

    def __init__(self, timers: Timers) -> None:
        self._timers = timers
        self._work: deque[Iterator[None]] = deque()
        self._is_due = False

    def add(self, steps: Iterator[None]) -> None:
        """Run the steps in the coming iterations, one in each."""
        self._work.append(steps)
        self._go_on()

    def free(self, *containers: list[Any] | dict[Any, Any]) -> None:
        """Empty containers gradually. Nothing else may use them any more."""
        for container in containers:
            self.add(emptying(container))

    def finish(self) -> None:
        """Do all remaining work now, because the memory is needed."""
        while self._work:
            deque(self._work.popleft(), maxlen=0)

    def _go_on(self) -> None:
        if self._work and not self._is_due:
            self._is_due = True
            self._timers.soon(self._step)

    def _step(self) -> None:
        self._is_due = False
        if self._work and next(self._work[0], _END) is _END:
            self._work.popleft()
        self._go_on()


def emptying(container: list[Any] | dict[Any, Any], step: int = FREED_AT_ONCE) -> Iterator[None]:
    """Empty a container, ``step`` elements at a time."""
    while len(container) > step:
        if isinstance(container, list):
            del container[-step:]
        else:
            for _ in range(step):
                container.popitem()
        yield
    container.clear()
