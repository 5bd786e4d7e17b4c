"""Time slices: after a statement has used one up, it waits for a turn."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.fibers import continues_call, is_answering
from nodedb.runtime.memory import STEP_BYTES, UNLIMITED, NodeMemory
from nodedb.runtime.scheduling.accounts import BACKGROUND, Job
from nodedb.runtime.scheduling.meter import SLICE_SECONDS
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.scheduling.scheduler import FairScheduler
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.limits.ceilings import Ceiling

CALL_SLACK_BYTES: Final = 64 << 20
"""A call may grow the process by so much beyond a ceiling: it may load a library or fill caches."""


class TimeSlice:
    """The present slice of one session's statement."""

    __slots__ = (
        "_call_bytes",
        "_interrupts",
        "_last_pause",
        "_memory",
        "_meter",
        "_monotonic",
        "_resumed_bytes",
        "job",
        "leave_queue",
        "memory_ceiling",
        "scheduler",
        "start",
    )

    def __init__(
        self,
        scheduler: FairScheduler,
        interrupts: Interrupts,
        memory: NodeMemory = UNLIMITED,
        database_id: int = BACKGROUND,
    ) -> None:
        self.scheduler = scheduler
        self.job = Job(scheduler.account(database_id))
        self.leave_queue: Callable[[], None] | None = None
        """Set while the client's request waits to begin; it begins the request at once."""
        self._meter = scheduler.meter
        self._monotonic = scheduler.now
        self._interrupts = interrupts
        self._memory = memory
        self._last_pause = -1.0, 0
        """The ``start`` of the slice that followed it, and the node's available memory then."""
        self.memory_ceiling: Ceiling | None = None
        self._call_bytes = 0
        """How much the process has grown while the present long call was running."""
        self._resumed_bytes = 0
        self.start = 0.0
        """On the monotonic clock; the code that begins a statement sets it."""

    @property
    def is_over(self) -> bool:
        """Whether it is time to let others run."""
        return self._has_used(1)

    async def checkpoint(self) -> None:
        """Raise a pending cancellation; after a time slice, let other sessions run."""
        interrupts = self._interrupts
        if interrupts.pending is not None:
            interrupts.check()
        if self._monotonic() - self.start > self._meter.slice_seconds and self.is_over:
            await self.give_way()

    async def pause(self) -> None:
        """Do as at a checkpoint, amid the computation of a value (``nodedb.runtime.preemption``).

        Half a slice is enough here, for the next chance may be a whole one away. Such work asks for
        no memory, so it ends here (53200) if it is what grows into the node's reserve.
        """
        start, room = self._last_pause
        if self.memory_ceiling is not None:
            self._charge_call(self.memory_ceiling, is_same=start == self.start and continues_call())
        if start == self.start and self._memory.available_bytes() < min(room, 0):
            self._memory.ensure(STEP_BYTES)
        try:
            if not is_answering():
                self._interrupts.check()
                if self._has_used(1 / 2):
                    await self.give_way()
            elif self._has_used(1 / 2):
                await self.scheduler.give_way()
                self.start = self._monotonic()
        except QueryCanceled as error:
            # Some callers take an expression's error for its own, and go on: the next checkpoint
            # has to stop them.
            self._interrupts.pending = error
            raise
        self._last_pause = self.start, self._memory.available_bytes()
        if self.memory_ceiling is not None:
            self._resumed_bytes = self._memory.used_bytes()

    def _charge_call(self, ceiling: Ceiling, *, is_same: bool) -> None:
        """Nobody else has run between two pauses of one call, so the growth is that call's own."""
        grown = self._memory.used_bytes() - self._resumed_bytes
        self._call_bytes = self._call_bytes + grown if is_same else 0
        if self._call_bytes > ceiling.value * 1024 + CALL_SLACK_BYTES:
            raise ceiling.out_of_memory(f"One computation has taken {self._call_bytes} bytes.")

    async def give_way(self) -> None:
        """Let others run. Raises what has interrupted the statement."""
        await self._interrupts.wait(self.scheduler.give_way())
        self.start = self._monotonic()

    def cpu_seconds(self) -> float:
        """Return the processor time of the session so far, without that of the fast path."""
        return self._meter.cpu_seconds(self.job)

    def _has_used(self, part: float) -> bool:
        """Tell whether a part of the slice is over. A short slice does not count waits."""
        elapsed, allowed = self._monotonic() - self.start, part * self._meter.slice_seconds
        return elapsed > allowed and (
            elapsed > part * SLICE_SECONDS or self._meter.used_of_slice(self.job) > allowed
        )
