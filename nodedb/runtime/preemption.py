"""Preemption: a timer inspects the running code and suspends a long call, so that others run.

``Session.checkpoint`` lets others run between batches of rows. One call can take minutes, though: a
regular expression that goes back and forth, a function over a value of many megabytes. So a signal
comes for every ``TICK_SECONDS`` of processor time, and its handler looks at the functions that are
running, the innermost first, by their files' classes (``nodedb.runtime.suspension_classes``):

* Only ``sql`` computing a value, called by a session that may wait: its statement is suspended
  there (``nodedb.runtime.fibers``) as at a checkpoint, and may also end there, cancelled or out of
  time.
* So is anything of ``sql`` inside ``sql.functions.long_calls.self_contained``: parsing, planning,
  reading parameters. Plain functions of the session may stand between that and its coroutine.
* The same, called where nothing may happen in between: ``sql.functions.long_calls.TakesLong``
  ends it, and its caller does without, or goes another way.
* So is DDL inside ``sql.functions.long_calls.restartable``, whose caller decides when it pauses.
* Anything else runs on: it works on what sessions share.

The alarm of a short turn (``nodedb.runtime.scheduling``) suspends by the same rules.

So nothing is paid by statements that are quick. C code that never looks for signals (arithmetic on
long numbers, copies of long texts) is not interrupted; it takes at most seconds. What may take
longer is ``sql.functions.long_calls.computed_out_of_process``: the same rules say whether it is
waited for.
"""

from __future__ import annotations

import atexit
import gc
import signal
import sys
from functools import partial
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE
from threading import Thread
from typing import TYPE_CHECKING, Final

from greenlet import getcurrent

from nodedb.runtime.fibers import Fiber, never_suspended_caller
from nodedb.runtime.scheduling.alarm import ALARM
from nodedb.runtime.suspension_classes import (
    CATALOG,
    NODE,
    OUTSIDE,
    PREPARING,
    PROGRAMS,
    SESSION,
    SQL,
    VALUES,
    class_of_file,
)
from nodedb.runtime.workers.library_calls import ComputingProcesses
from sql import ddl
from sql.functions.long_calls import (
    ANSWERING,
    FALLING_BACK,
    ON_LIBRARY_CALL,
    ON_TICK,
    SUSPENDABLE,
    Interrupted,
    LibraryCall,
    TakesLong,
    computed_out_of_process,
    restartable,
    self_contained,
)
from sql.functions.short_turns import TURN
from sql.types.locales.icu import ON_LOAD
from sql.types.numbers.precise_logarithms import OUT_OF_PROCESS

if TYPE_CHECKING:
    from collections.abc import Callable, Collection
    from types import CodeType, FrameType

    from nodedb.runtime.scheduling.scheduler import FairScheduler

    _FallsBack = Callable[[FrameType, int], bool]
    """Tells whether to end a call that cannot wait, given the ticks that it is allowed."""

TICK_SECONDS: Final = 0.01
HURRIED_SECONDS: Final = 0.001
"""After a tick that has met long work; the kernel adds one of its own, of up to 4 ms.

The timer does not count the kernel's time, which is most of it while a process grows.
"""
YOUNG_OBJECTS_MAX: Final = 4000
"""A tick that finds more has them collected: a millisecond or two."""
EARLY_COLLECTIONS_MAX: Final = 2000
"""After so many a full collection is put off no longer."""
QUIET_TICKS: Final = 500
"""Nor after so many ticks without one."""
SAMPLED_FRAMES_MAX: Final = 1000
"""How far a sampler looks. In a deep recursion, a look at the whole stack would outlast the tick,
and the handler would interrupt itself again and again while nothing else ran."""
_ASYNCHRONOUS: Final = CO_COROUTINE | CO_ASYNC_GENERATOR
_SELF_CONTAINED: Final = self_contained.__code__
_RESTARTABLE: Final = restartable.__code__
_DDL_PATH: Final = f"{ddl.__path__[0]}/"
_SAMPLERS: Final[list[Callable[[FrameType | None], None]]] = []


class Watch:
    """What the handler knows from one tick to the next."""

    def __init__(self, hurry: Callable[[], None] = lambda: None) -> None:
        """``hurry`` has the next tick come early."""
        self._hurry = hurry
        self._kinds: dict[str, int] = {}
        """The suspension classes of the files that were met."""
        self._processes = ComputingProcesses()
        self._seen = 0
        self._ticks = 0
        self._is_collecting = False
        self._quiet_ticks = 0
        self._thresholds: tuple[int, int, int] | None = None
        """The collector's own, while full collections are put off."""

    def on_collection(self, phase: str, _facts: dict[str, int]) -> None:
        """Note whether the garbage collector runs.

        It calls finalizers while its lists lie on the stack, which a suspension would take away.
        """
        self._is_collecting = phase == "start"

    def on_tick(self, _signal: int, frame: FrameType | None) -> None:
        """Suspend or end what is running if it shares nothing with others."""
        fiber = getcurrent()
        runner = fiber.runner if isinstance(fiber, Fiber) else None
        if runner is not None:
            runner.tick_count += 1
        for sample in _SAMPLERS:
            sample(frame)
        if frame is None or self._is_collecting:
            self._hurry()
            return
        self._collect_early()
        if not self._suspend_ddl(frame):
            self._suspend(frame, self._pause, self._has_had)

    def on_alarm(self, _signal: int, frame: FrameType | None) -> None:
        """End a short turn if what is running can be suspended. Nothing falls back for that."""
        fiber = getcurrent()
        if isinstance(fiber, Fiber) and fiber.runner is not None and TURN.is_short:
            fiber.runner.tick_count += 1
            if frame is not None and not self._is_collecting:
                self._suspend(frame, Fiber.pause, _never)
        ALARM.repeat()

    def on_library_call(self, call: LibraryCall, frame: FrameType) -> bytes:
        """Have a process make a call. Others run meanwhile if what is running can be suspended."""
        compute = partial(self._processes.compute, call=call)
        result = self._suspend(frame, compute, _at_once)
        return self._processes.compute_now(call) if result is None else result

    def on_load(self, load: Callable[[], None]) -> None:
        """Have a thread import a library; others run meanwhile if the statement may wait."""
        caller = sys._getframe(1)  # noqa: SLF001  who runs decides
        thread = Thread(target=load, name="import")
        thread.start()
        while thread.is_alive():
            thread.join(HURRIED_SECONDS)
            if not self._suspend_ddl(caller):
                self._suspend(caller, self._pause, _at_once)

    def _pause(self, fiber: Fiber) -> None:
        self._hurry()
        fiber.pause()

    def _suspend(
        self, frame: FrameType, wait: Callable[[Fiber], bytes | None], falls_back: _FallsBack
    ) -> bytes | None:
        """Suspend the running fiber if it may wait."""
        call = self._self_contained_call(frame)
        if call is None:
            fiber = self._suspendable(frame, is_value=False, falls_back=falls_back)
            return None if fiber is None else _wait_in(self._value_call(frame), fiber, wait)
        try:
            fiber = self._suspendable(self._caller_of(call), is_value=True, falls_back=falls_back)
            return None if fiber is None else _wait_in(call, fiber, wait)
        except Exception as error:  # noqa: BLE001  raised again where the call ends
            raise Interrupted(error) from None

    def _value_call(self, innermost: FrameType) -> FrameType:
        """Return the frame of the compiled expression, or other computation, that is running."""
        frame = innermost
        while frame.f_code.co_filename != "<plan>" and frame.f_back is not None:
            if self._kind(frame.f_back.f_code) not in (OUTSIDE, VALUES):
                break
            frame = frame.f_back
        return frame

    def _suspend_ddl(self, innermost: FrameType) -> bool:
        """Offer a pause to a restartable call, if nothing inside it is shared; tell if so."""
        frame: FrameType | None = innermost
        is_in_ddl = has_left_ddl = False
        while frame is not None and frame.f_code is not _RESTARTABLE:
            code = frame.f_code
            if code.co_filename.startswith(_DDL_PATH) and not has_left_ddl:
                is_in_ddl = True
            elif is_in_ddl and self._kind(code) == SESSION and code.co_flags & _ASYNCHRONOUS:
                has_left_ddl = True
            elif code in FALLING_BACK or self._kind(code) > VALUES:
                return False
            frame = frame.f_back
        fiber = getcurrent()
        if not (frame and is_in_ddl and isinstance(fiber, Fiber) and fiber.has_begun(frame)):
            return False
        pause = frame.f_locals["pause"]
        try:
            _wait_in(frame, fiber, lambda own: own.wait(pause()))
        except Exception as error:  # noqa: BLE001  raised again where the call ends
            raise Interrupted(error) from None
        return True

    def _collect_early(self) -> None:
        """Give the garbage collector what long work has made since the last ticks.

        Nothing suspends a collection. Left alone it would meet ten times as many objects at once,
        and those that survive a second time. A full one, which meets all, waits for the work's end.
        """
        self._quiet_ticks += 1
        if gc.get_count()[0] > YOUNG_OBJECTS_MAX:
            self._quiet_ticks = 0
            if self._thresholds is None:
                self._thresholds = gc.get_threshold()
                gc.set_threshold(*self._thresholds[:2], EARLY_COLLECTIONS_MAX)
            gc.collect(1)
            self._hurry()
        elif self._thresholds is not None and self._quiet_ticks > QUIET_TICKS:
            gc.set_threshold(*self._thresholds)
            self._thresholds = None

    def _self_contained_call(self, innermost: FrameType) -> FrameType | None:
        """Return the frame of such a call if nothing that runs inside it is shared."""
        frame: FrameType | None = innermost
        while frame is not None:
            code = frame.f_code
            if code is _SELF_CONTAINED:
                # By itself it may be outside of what catches ``Interrupted``.
                return None if frame is innermost else frame
            kind = self._kind(code)
            # A catalog makes its indexes when they are first asked for.
            if kind == CATALOG or kind >= PROGRAMS or code in FALLING_BACK:
                return None
            frame = frame.f_back
        return None

    def _caller_of(self, call: FrameType) -> FrameType | None:
        """Return the first frame around a self-contained call that has a say in suspending it."""
        frame = call.f_back
        while frame is not None:
            code = frame.f_code
            if code.co_flags & _ASYNCHRONOUS or code in FALLING_BACK or code in SUSPENDABLE:
                break
            if self._kind(code) not in (SQL, PREPARING, SESSION):
                break
            frame = frame.f_back
        return frame

    def _suspendable(
        self, frame: FrameType | None, *, is_value: bool, falls_back: _FallsBack
    ) -> Fiber | None:
        """Return the fiber of a value's computation, or end that, as its callers allow."""
        while frame is not None:
            code = frame.f_code
            if code in FALLING_BACK:
                if is_value and falls_back(frame, FALLING_BACK[code]):
                    raise TakesLong
                return None
            kind = self._kind(code)
            if kind == VALUES:
                is_value = True
            elif kind == PROGRAMS and not code.co_flags & _ASYNCHRONOUS:
                # Its own work is not interrupted; what it has called may be if its caller may.
                if not is_value:
                    return None
            elif kind >= PREPARING:
                is_suspendable = code in SUSPENDABLE
                may_wait = kind != NODE and code.co_flags & _ASYNCHRONOUS
                if is_value and (may_wait or is_suspendable):
                    if (caller := never_suspended_caller(frame)) is not None:
                        return self._suspendable(caller, is_value=True, falls_back=falls_back)
                    fiber = getcurrent()
                    if isinstance(fiber, Fiber) and fiber.has_begun(frame):
                        fiber.is_answering = code in ANSWERING
                        return fiber
                if not is_suspendable:
                    return None
            frame = frame.f_back
        return None

    def _kind(self, code: CodeType) -> int:
        name = code.co_filename
        kind = self._kinds.get(name)
        if kind is None:
            kind = class_of_file(name)
            # The body of a module may not have come to its declaration yet.
            if code.co_name != "<module>":
                self._kinds[name] = kind
        return kind

    def _has_had(self, frame: FrameType, ticks: int) -> bool:
        """Tell whether a call has been running for so many ticks.

        The frame of a later call often has the same address, so the one that was seen is marked.
        Its flag for tracers serves for that: a reference would keep its values alive.
        """
        if self._seen != id(frame) or frame.f_trace_lines:
            frame.f_trace_lines = False
            self._seen, self._ticks = id(frame), 0
        self._ticks += 1
        return self._ticks >= ticks


def _wait_in(call: FrameType, fiber: Fiber, wait: Callable[[Fiber], bytes | None]) -> bytes | None:
    """Wait, and tell the runner whether its last pause was in this call too.

    The frame is marked by another flag for tracers, for the reason given in ``Watch._has_had``.
    """
    runner = fiber.runner
    assert runner is not None
    runner.continues_call = runner.paused_call == id(call) and call.f_trace_opcodes
    try:
        return wait(fiber)
    finally:
        fiber.is_answering = False
        call.f_trace_opcodes = True
        runner.paused_call, runner.continues_call = id(call), False


def _at_once(_frame: FrameType, _ticks: int) -> bool:
    return True


def _never(_frame: FrameType, _ticks: int) -> bool:
    return False


def sample_for(scheduler: FairScheduler, entrances: Collection[CodeType]) -> None:
    """Tell a scheduler of each tick, and whether it has met a function that serves clients."""

    def sample(frame: FrameType | None) -> None:
        for _ in range(SAMPLED_FRAMES_MAX):  # Only a client's statement goes deeper.
            if frame is None or frame.f_code in entrances:
                break
            frame = frame.f_back
        scheduler.on_tick(0.0 if frame is None else TICK_SECONDS)

    _SAMPLERS[:] = [sample]


def add_sampler(sample: Callable[[FrameType | None], None]) -> None:
    """Show the frame that each tick meets to a further function; call after ``sample_for``."""
    _SAMPLERS.append(sample)


def start() -> None:
    """Begin to look; in the main thread, once per process."""
    watch = Watch(_hurry)
    gc.callbacks.append(watch.on_collection)
    ON_TICK[:] = [watch.on_tick]
    ON_LIBRARY_CALL[:] = [watch.on_library_call]
    ON_LOAD[:] = [watch.on_load]
    OUT_OF_PROCESS[:] = [computed_out_of_process]
    ALARM.install(watch.on_alarm)
    signal.signal(signal.SIGVTALRM, watch.on_tick)
    signal.siginterrupt(signal.SIGVTALRM, False)  # noqa: FBT003  its second argument has no name
    signal.setitimer(signal.ITIMER_VIRTUAL, TICK_SECONDS, TICK_SECONDS)
    # The interpreter's end takes the handler away first, and the signal would end the process.
    atexit.register(stop)


def _hurry() -> None:
    if signal.getitimer(signal.ITIMER_VIRTUAL)[1]:  # A last tick may be handled after ``stop``.
        signal.setitimer(signal.ITIMER_VIRTUAL, HURRIED_SECONDS, TICK_SECONDS)


def stop() -> None:
    """Look no more."""
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    ALARM.release()
    _SAMPLERS.clear()
    ON_TICK.clear()
    ON_LIBRARY_CALL.clear()
    ON_LOAD.clear()
    OUT_OF_PROCESS.clear()
