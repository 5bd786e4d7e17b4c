"""Fibers, which let a coroutine be suspended in the middle of an ordinary function.

A coroutine can only stand still at an ``await``. What a ``FiberRunner`` drives runs on a stack of
its own (a greenlet), so that a function deep below, which knows nothing of all this, can be left
amid its work and be gone on with later: ``Fiber.pause``. For the coroutine's owner that looks as if
it waited.

A few fibers serve all runners: one is only taken for as long as a step lasts.
"""

from __future__ import annotations

import sys
from contextvars import copy_context
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeVar

from greenlet import getcurrent, greenlet

from nodedb.runtime.waiter import Runner, Waiter
from sql.functions.long_calls import FALLING_BACK, NEVER_SUSPENDED, TakesLong
from sql.functions.programs import INDEX_CALLER
from sql.types.memory_check import MEMORY_CHECK, MemoryCheck

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Coroutine
    from types import CodeType, FrameType

    from nodedb.runtime.scheduling.accounts import Job
    from nodedb.runtime.scheduling.meter import CpuMeter
    from sql.catalog.descriptor import Table
    from sql.functions.programs import RoutineCaller

_Result = TypeVar("_Result")
_idle: Final[list[Fiber]] = []
"""Between two steps. One thread, one loop: they are the thread's."""


class WaitingClient(Protocol):
    """The connection whose statement a fiber runs."""

    def send_notices(self) -> None:
        """Send the session's notices now, amid the statement."""

    async def give_way(self) -> None:
        """Wait while the client does not read."""


class BackgroundRoutines(Protocol):
    """Runs users' functions for work without a session (``nodedb.session.programs.background``)."""

    def for_table(self, table: Table) -> RoutineCaller:
        """Return the caller of the functions in a table's indexes and statistics."""

    def close(self) -> None:
        """Note that the work is over."""


class BuildRoutines(BackgroundRoutines, WaitingClient, Protocol):
    """Those of an index build, which keeps what the functions write and report."""

    def attend(self, client: WaitingClient | None, *, may_commit: bool) -> None:
        """Work for the session that has the build's process id, and for its client."""

    def leave(self) -> None:
        """Note that the session no longer waits for the build."""


class Fiber(greenlet):
    """A stack on which one step after the other runs."""

    def __init__(self) -> None:
        super().__init__()
        # Else it has none of the settings that hang on it, those of ``decimal`` for one.
        self.gr_context = copy_context()
        self.caller: greenlet = getcurrent()
        self.runner: FiberRunner | None = None
        self.is_answering = False
        """During a pause: it is writing a result (``sql.functions.long_calls.answering``)."""

    def run(self) -> None:
        """Run steps for ever."""
        INDEX_CALLER.set(self._index_caller)
        MEMORY_CHECK.set(self._check_memory)
        while True:
            assert self.runner is not None
            error: BaseException | None = None
            try:
                self.runner.step_here()
            except BaseException as caught:  # noqa: BLE001  raised in the step's caller
                error = caught
            self.runner = None
            _idle.append(self)
            if error is None:
                self.caller.switch()
            else:
                self.caller.throw(error)

    def has_begun(self, frame: FrameType | None) -> bool:
        """Tell whether a function belongs to its own runner.

        Who completes a waiter resumes another coroutine on top of its own functions: those of both
        would be suspended.
        """
        while frame is not None and frame.f_code is not _STEP:
            frame = frame.f_back
        return frame is not None and frame.f_back is not None and frame.f_back.f_code is _OWN_STEP

    def pause(self) -> None:
        """Leave the function that calls this until its runner says that it may go on.

        Raises what the runner's ``on_pause`` raises.
        """
        runner = self.runner
        if runner is not None and runner.on_pause is not None:
            self.wait(runner.on_pause())

    def wait(self, work: Coroutine[Any, None, _Result]) -> _Result:
        """Await something amid the function that calls this."""
        try:
            while True:
                self.block(work.send(None))
        except StopIteration as end:
            result: _Result = end.value
            return result

    def block(self, waiter: Waiter[Any]) -> None:
        """Leave the function that calls this until a waiter is done."""
        assert self.runner is not None
        if not waiter.done:
            self.runner.suspend(self, waiter)
            self.caller.switch()

    @property
    def client(self) -> WaitingClient | None:
        """The client connection that waits for the running code, if there is one."""
        return None if self.runner is None else self.runner.client

    def _check_memory(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        if self.runner is not None and self.runner.check_memory is not None:
            self.runner.check_memory(byte_count, by_ceiling=by_ceiling)

    def _index_caller(self, table: Table) -> RoutineCaller:
        """Return the caller of an index's functions for the coroutine that makes its entry.

        The fast path has none, and may be running on another session's fiber: it falls back.
        """
        frame: FrameType | None = sys._getframe()  # noqa: SLF001  no other way is quick
        while frame is not None and not frame.f_code.co_flags & CO_COROUTINE:
            if frame.f_code in FALLING_BACK:
                raise TakesLong
            frame = frame.f_back
        if self.runner is None or self.runner.index_caller is None or not self.has_begun(frame):
            raise TakesLong
        return self.runner.index_caller(table)


def own_fiber() -> Fiber | None:
    """Return the fiber that the caller may suspend, None if no ``FiberRunner`` drives it."""
    fiber = getcurrent()
    frame = sys._getframe()  # noqa: SLF001  no other way is quick
    return fiber if isinstance(fiber, Fiber) and fiber.has_begun(frame) else None


def continues_call() -> bool:
    """Tell, during a pause, whether nothing but one call has run since the pause before."""
    fiber = getcurrent()
    return isinstance(fiber, Fiber) and fiber.runner is not None and fiber.runner.continues_call


def is_answering() -> bool:
    """Tell, during a pause, whether a result is being written."""
    fiber = getcurrent()
    return isinstance(fiber, Fiber) and fiber.is_answering


def never_suspended_caller(frame: FrameType | None) -> FrameType | None:
    """Return the frame of such a function that a frame works for, within one runner's step.

    One that merely ``falls_back`` counts too if no coroutine stands in between, as on a fast path.
    """
    marked: Container[CodeType] = FALLING_BACK
    while frame is not None and frame.f_code is not _STEP:
        if frame.f_code.co_flags & (CO_COROUTINE | CO_ASYNC_GENERATOR):
            marked = NEVER_SUSPENDED
        if frame.f_code in marked:
            return frame
        frame = frame.f_back
    return None


def send_notices() -> None:
    """Have the client of the running statement get its notices so far, ahead of a long wait."""
    fiber = own_fiber()
    if fiber is not None and fiber.client is not None:
        fiber.client.send_notices()


class FiberRunner(Runner):
    """A runner whose coroutine may be left amid a plain function.

    ``on_pause()`` gives a coroutine that ends when it may go on, and may raise; None: never leave
    it.
    """

    __slots__ = (
        "_charged",
        "_fiber",
        "check_memory",
        "client",
        "continues_call",
        "index_caller",
        "on_pause",
        "paused_call",
        "tick_count",
    )

    def __init__(
        self,
        coroutine: Coroutine[Any, None, None],
        on_finish: Callable[[BaseException | None], None],
    ) -> None:
        super().__init__(coroutine, on_finish)
        self._fiber: Fiber | None = None
        self._charged: tuple[CpuMeter, Job] | None = None
        self.on_pause: Callable[[], Coroutine[Any, None, None]] | None = None
        self.client: WaitingClient | None = None
        self.index_caller: Callable[[Table], RoutineCaller] | None = None
        self.check_memory: MemoryCheck | None = None
        """Holds a value that is computed to its session's limit (``sql.types.memory_check``)."""
        self.tick_count = 0
        """Ticks of ``nodedb.runtime.preemption`` since it last waited."""
        self.paused_call = 0
        """The ``id`` of the frame in which the timer has paused it; 0 after any other wait."""
        self.continues_call = False
        """During a pause: nothing but one call has run since the pause before."""

    def charge_to(self, meter: CpuMeter, job: Job) -> None:
        """Run the further steps as a job of the scheduler."""
        self._charged = meter, job

    def step(self) -> None:
        """Run until the coroutine, or a function that it has called, waits or ends."""
        self.tick_count = self.paused_call = 0
        fiber, self._fiber = self._fiber, None
        if fiber is None:
            fiber = _idle.pop() if _idle else Fiber()
            fiber.runner = self
        fiber.caller = getcurrent()
        if self._charged is None:
            fiber.switch()
            return
        meter, job = self._charged
        outer = meter.switch(job)
        try:
            fiber.switch()
        finally:
            meter.switch(outer)

    def step_here(self) -> None:
        """Do a step on the stack that this is called on."""
        super().step()

    def suspend(self, fiber: Fiber, waiter: Waiter[Any]) -> None:
        """Note which fiber has to go on when a waiter is done."""
        self._fiber = fiber
        self.waiting = waiter
        waiter.on_done(self.step)


_STEP: Final = Runner.step.__code__
_OWN_STEP: Final = FiberRunner.step_here.__code__
