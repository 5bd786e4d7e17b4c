"""What large transactions leave behind is freed a slice in each turn of the loop.

Letting go of a million buffered writes at once takes a tenth of a second.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.timers import Timers

FREED_AT_ONCE: Final = 8192
"""Elements of a list or a dictionary: a millisecond or two."""
_END: Final = object()


class Disposal:
    """Nobody waits for it: what it is given means nothing any more."""

    def __init__(self, timers: Timers) -> None:
        self._timers = timers
        self._work: deque[Iterator[None]] = deque()
        self._is_due = False

    def add(self, steps: Iterator[None]) -> None:
        """Have steps taken in the turns to come."""
        self._work.append(steps)
        self._go_on()

    def free(self, *containers: list[Any] | dict[Any, Any]) -> None:
        """Have containers emptied that nobody else uses."""
        for container in containers:
            self.add(emptying(container))

    def finish(self) -> None:
        """Do all that is left now: somebody needs the memory."""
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
    """Empty a container, so many elements at a time."""
    while len(container) > step:
        if isinstance(container, list):
            del container[-step:]
        else:
            for _ in range(step):
                container.popitem()
        yield
    container.clear()
