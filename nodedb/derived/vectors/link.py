"""The node's connection to a graph's process, which statements use one after the other."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

from nodedb.derived.vectors import message as m
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from nodedb.derived.columns.link import WorkerProcess
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts


class GraphLink:
    """A statement may leave before its answer comes: the next one takes that first.

    So no cancel costs the graph. ``state`` is the last answer.
    """

    def __init__(self, process: WorkerProcess, timers: Timers) -> None:
        self.process = process
        self.state = m.GraphAnswer(0, 0, 0, has_zero=False, is_worn=False)
        self._timers = timers
        self._is_unanswered = False
        self._is_taken = False
        self._line: deque[Waiter[bool]] = deque()

    async def take_turn(self, interrupts: Interrupts) -> None:
        """Wait until nobody else uses it; ``end_turn`` must follow unless this raises."""
        if not self._is_taken:
            self._is_taken = True
            return
        waiter: Waiter[bool] = Waiter()
        self._line.append(waiter)
        try:
            await interrupts.wait(waiter)
        except BaseException:
            waiter.set_result(False)
            if waiter.value:
                self.end_turn()
            raise

    def end_turn(self) -> None:
        """Let the next one have it."""
        if self._line:
            self._timers.soon(self._hand_on)
        else:
            self._is_taken = False

    def _hand_on(self) -> None:
        while self._line:
            if self._line.popleft().set_result(True):
                return
        self._is_taken = False

    async def send(self, request: m.GraphRequest, interrupts: Interrupts) -> None:
        """Have the worker carry out a request; if this raises it was not sent."""
        await self.answer(interrupts)
        self._is_unanswered = True
        self.process.send(m.encode(request))

    async def answer(self, interrupts: Interrupts) -> m.GraphAnswer:
        """Return the answer to the last request. Raises ProcessEnded, MessageTooLong."""
        if self._is_unanswered:
            self.state = m.decode_answer(await self.process.receive(interrupts))
            self._is_unanswered = False
        return self.state
