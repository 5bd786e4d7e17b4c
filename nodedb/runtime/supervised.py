"""Supervised background work: a task runs in rounds, and no error in a round ends the task.

A round is a function or a coroutine. Two rounds of one task never overlap::

    task = SupervisedTask(timers, "sweep", self._sweep, period=2.0, expected=(SqlError,))
    task.schedule()

A task without a period runs once for each ``schedule``, which a round may call itself. A round that
raises is run again in either case.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.task_supervisor import (
    FAILING_SECONDS,
    PATIENCE_SECONDS,
    ErrorTypes,
    TaskProgress,
    describe,
    is_expected,
)
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from nodedb.runtime.timers import Timer, Timers

_LOGGER: Final = logging.getLogger("nodedb.supervisor")
RETRY_SECONDS: Final = 1.0
Work = Coroutine[Any, Any, None]
OnEnd = Callable[[BaseException | None], None]


def _drive(work: Work, on_end: OnEnd) -> None:
    Runner(work, on_end).step()


class _Isolation:
    """Hands a block's error to a function, and goes on behind the block."""

    def __init__(self, on_error: Callable[[Exception], None]) -> None:
        self._on_error = on_error

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not isinstance(error, Exception):
            return False
        self._on_error(error)
        return True


class SupervisedTask:
    """One recurring job of a process."""

    def __init__(
        self,
        timers: Timers,
        name: str,
        run_round: Callable[[], Work | None],
        *,
        period: float | None = None,
        subject: str = "",
        expected: ErrorTypes = (),
        patience_seconds: float = PATIENCE_SECONDS,
        drive: Callable[[Work, OnEnd], object] = _drive,
    ) -> None:
        """Make a task, which does nothing before ``schedule`` or ``run_now``.

        ``name`` is a label of metrics, so what varies, such as "group 3", belongs in ``subject``.
        An ``expected`` error, such as a change of leader, is no failure, but no progress either.
        The task is stalled after ``patience_seconds`` without progress. ``drive`` starts a round's
        coroutine, for a task that needs a fiber or asyncio.
        """
        self.period = period
        """The pause between two rounds."""
        self.is_in_round = False
        self.is_stopped = False
        self._timers = timers
        self._name = name
        self._title = f"{name} of {subject}" if subject else name
        self._run_round = run_round
        self._expected = expected
        self._patience_seconds = patience_seconds
        self._drive = drive
        self._timer: Timer | None = None
        self._next_pause: float | None = None
        self._has_error = False
        self._progress: TaskProgress | None = None

    def schedule(self, seconds: float | None = None) -> None:
        """Have a round begin after a pause, by default the period, unless one is scheduled.

        During a round, the pause counts from that round's end.
        """
        if self._timer is not None or self._next_pause is not None or self.is_stopped:
            return
        pause = (self.period or 0.0) if seconds is None else seconds
        if self.is_in_round:
            self._next_pause = pause
        else:
            self._timer = self._timers.later(pause, self._begin_round)

    def reschedule(self, seconds: float | None = None) -> None:
        """Like ``schedule``, but replace a round that is already scheduled."""
        self._unschedule()
        self.schedule(seconds)

    def run_now(self) -> None:
        """Begin a round in this call, unless one is under way."""
        if self.is_in_round or self.is_stopped:
            return
        self._unschedule()
        self._begin_round()

    def stop(self) -> None:
        """Begin no further round. The owner interrupts a round that is under way."""
        self.is_stopped = True
        self._unschedule()
        self._unwatch()

    def note_progress(self) -> None:
        """Tell the supervisor that a long round is getting on."""
        progress = self._progress
        if progress is not None and not self._has_error:
            progress.progressed_at = self._timers.supervisor.now()

    def note_recovery(self) -> None:
        """Like ``note_progress``, for a round that never ends: earlier failures are forgotten."""
        self._unwatch()
        self._watched()

    async def sleep(self, seconds: float) -> None:
        """Pause within a round."""
        waiter: Waiter[None] = Waiter()

        def wake() -> None:
            waiter.set_result(None)

        self._timers.later(seconds, wake)
        await waiter

    def isolated(self) -> _Isolation:
        """Guard a part of a round, such as one database's: its error does not end the round."""
        return _Isolation(self._note_error)

    def _begin_round(self) -> None:
        """Run a round. No timer is pending during a round or after ``stop``."""
        self._timer = None
        self.is_in_round, self._has_error = True, False
        try:
            work = self._run_round()
        except Exception as error:  # noqa: BLE001  reported, and tried again
            self._end_round(error)
            return
        if work is not None:
            self._watched()
            self._drive(work, self._end_round)
        elif self.period and self._next_pause is None and not (self._progress or self.is_stopped):
            # A periodic round has succeeded as the last one did. An idle node does little else.
            self.is_in_round = False
            self._timer = self._timers.later(self.period, self._begin_round)
        else:
            self._end_round(None)

    def _unschedule(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._next_pause = None

    def _end_round(self, error: BaseException | None) -> None:
        pause = self.period if self._next_pause is None else self._next_pause
        self.is_in_round, self._next_pause = False, None
        if error is not None:
            self._note_error(error)
        if self.is_stopped or not self._has_error:
            self._unwatch()
        elif pause is None:
            pause = RETRY_SECONDS
        if pause is not None:
            self.schedule(pause)

    def _note_error(self, error: BaseException) -> None:
        self._has_error = True
        supervisor, progress = self._timers.supervisor, self._watched()
        now, progress.reason = supervisor.now(), describe(error)
        if is_expected(error, self._expected):
            if progress.retrying_since is not None:
                progress.is_failing |= now - progress.retrying_since > self._patience_seconds
            elif not self.is_stopped:
                progress.retrying_since = now
                _LOGGER.info("background task will be tried again: %s: %s", self._title, error)
            return
        if progress.failing_since is None:
            progress.failing_since = now
        progress.is_failing |= now - progress.failing_since >= FAILING_SECONDS
        supervisor.report(self._name, error, self._title)

    def _watched(self) -> TaskProgress:
        if self._progress is None:
            supervisor = self._timers.supervisor
            self._progress = TaskProgress(self._title, self._patience_seconds, supervisor.now())
            supervisor.unfinished.add(self._progress)
        return self._progress

    def _unwatch(self) -> None:
        if self._progress is not None:
            self._timers.supervisor.unfinished.discard(self._progress)
            self._progress = None


def run_once(
    timers: Timers, name: str, work: Coroutine[Any, Any, Any], expected: ErrorTypes = ()
) -> None:
    """Start work that its owner requests again if need be. The supervisor hears of its failure."""

    def on_end(error: BaseException | None) -> None:
        if error is not None:
            timers.supervisor.note_end(name, error, expected)

    Runner(work, on_end).step()
