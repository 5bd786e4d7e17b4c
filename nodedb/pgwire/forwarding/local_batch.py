"""A batch that the gateway runs itself, but that another node may have to run after all.

This node may lose its leadership while the batch runs, or find that its replica is not enough. If
the client has received none of the answer and none of the batch's effects last, the batch is taken
back and started again wherever it then belongs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.pgwire.forwarding.batch import ClientBatch
from nodedb.pgwire.messages.codec import FrontendDecoder
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session.plans.execution_site import ExecutionSite

if TYPE_CHECKING:
    from nodedb.pgwire.cycle import QueryCycle
    from nodedb.runtime.timers import Timers
    from nodedb.session.session import Session


class LocalBatch:
    """The state needed to take the current batch back."""

    def __init__(self, cycle: QueryCycle, session: Session, timers: Timers) -> None:
        self._cycle = cycle
        self._wire = cycle.wire
        self._session = session
        self._timers = timers
        self._is_running = False
        self._was_idle = True
        self._lasting_count = 0
        self._series: tuple[int, ...] = ()
        """Where a seeded ``random()`` stood."""

    def begin(self) -> None:
        """Note that this node runs the messages that come next."""
        block, random = self._session.context.block, self._session.context.random
        self._series = random.export() if random.is_seeded else ()
        self._wire.start_batch()
        self._wire.decoder.mark()
        self._was_idle = block.state == "idle"
        self._lasting_count = block.lasting_count
        self._is_running = True

    def end(self) -> None:
        """Note that it has been answered."""
        self._is_running = False

    async def take_back(self, error: Exception) -> bool:
        """Have the batch run elsewhere if nothing of it has left or lasts."""
        session = self._session.context
        block = session.block
        if (
            not isinstance(error, SurelyNotCommitted)
            or not self._is_running
            or not self._was_idle
            or not block.may_repeat
            or block.lasting_count != self._lasting_count
        ):
            return False
        raw = self._wire.decoder.since_mark()
        # Only then: a client that has got part of the answer knows the statements it has prepared.
        if raw is None or not self._wire.take_back_batch():
            return False
        if self._series:
            session.random.restore(self._series)
        for name in _parsed_names(raw):
            session.prepared.pop(name, None)
        session.forget_program_notices()
        clock = session.node.clock
        started_at = clock.monotonic() - self._session.request.used_ms() / 1000
        await self._session.on_error(error)
        # Yield to the event loop, so that this node learns of the new leader and other sessions
        # run.
        turn: Waiter[None] = Waiter()
        self._timers.later(0.0, lambda: _wake(turn))
        await turn
        self._session.request.count_from(started_at)
        self._cycle.begin_again(raw)
        return True


def _parsed_names(raw: bytes) -> list[str]:
    """Return the statements that Parse messages of a batch name."""
    batch = ClientBatch("", ExecutionSite.EFFECTS, None)
    decoder = FrontendDecoder()
    decoder.feed(raw)
    while (each := decoder.take_raw()) is not None:
        batch.add(each)
    return list(batch.named)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
