"""Connects supervised background work to asyncio: its timers, its tasks and its stray errors."""

from __future__ import annotations

import asyncio
import contextlib
import traceback
from functools import partial
from typing import TYPE_CHECKING, Any

import cluster
import sql
from cluster.transport.reporting import TASK_NAME
from nodedb.runtime.supervised import OnEnd, SupervisedTask, Work
from nodedb.runtime.task_supervisor import TaskSupervisor
from nodedb.runtime.waiter import Runner

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from nodedb.runtime.timers import Timers


class LoopTimers:
    """The event loop's timers for the layers that know no asyncio."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.supervisor = TaskSupervisor(loop.time)
        self._loop = loop
        self._first: list[Callable[[], None]] = []

    def soon(self, callback: Callable[[], None]) -> None:
        """Call at the end of this iteration."""
        self._loop.call_soon(self._call, callback)

    def post(self, callback: Callable[[], None]) -> None:
        """Do as ``soon``, from any thread."""
        self._loop.call_soon_threadsafe(self._call, callback)

    def first(self, callback: Callable[[], None]) -> None:
        """Call at the end of this iteration, but before the next call that ``soon`` scheduled."""
        self._first.append(callback)
        self._loop.call_soon(self._call_first)

    def _call(self, callback: Callable[[], None]) -> None:
        try:
            if self._first:
                self._call_first()
        finally:
            callback()  # Nobody would ask for it again.
        if self._first:
            self._call_first()

    def _call_first(self) -> None:
        while self._first:
            self._first.pop(0)()

    def later(self, seconds: float, callback: Callable[[], None]) -> asyncio.TimerHandle:
        """Call after a delay."""
        return self._loop.call_later(seconds, callback)

    def supervise_loop(self) -> None:
        """Report the errors that reach the loop too, such as those of ``cluster``'s drivers."""
        self._loop.set_exception_handler(self._on_error)

    def _on_error(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if error is not None and (name := context.get(TASK_NAME) or _entry_point(error)):
            self.supervisor.note_end(name, error)
        else:
            loop.default_exception_handler(context)


def _entry_point(error: BaseException) -> str:
    """Return the outermost function of a subsystem that an error came through, or ""."""
    for frame, _ in traceback.walk_tb(error.__traceback__):
        module = frame.f_globals.get("__name__", "")
        is_ours = module.startswith(("nodedb.", f"{cluster.__name__}."))
        is_sql = module.startswith(f"{sql.__name__}.")  # A wheel has it below ``nodedb``.
        if is_ours and not is_sql and module not in (__name__, Runner.__module__):
            return frame.f_code.co_qualname
    return ""


class BackgroundTasks:
    """The supervised work of one subsystem that may await asyncio. It all ends with ``stop``."""

    def __init__(self, timers: Timers) -> None:
        self._timers = timers
        self._tasks: set[asyncio.Task[Any]] = set()
        self._recurring: list[SupervisedTask] = []
        self._is_stopped = False

    def start(self, name: str, coroutine: Work) -> asyncio.Task[Any] | None:
        """Run work once that its owner starts again if need be; nothing once stopped."""
        return self._spawn(name, coroutine, partial(self._timers.supervisor.note_end, name))

    def repeat(self, name: str, seconds: float, step: Callable[[], Work | None]) -> None:
        """Call ``step`` again and again, so many seconds apart, whatever becomes of it.

        Only a step that returns a coroutine gets an asyncio task: most find nothing to do.
        """
        drive = partial(self._spawn, name)
        self.adopt(SupervisedTask(self._timers, name, step, period=seconds, drive=drive))

    def complete(self, name: str, attempt: Callable[[], Work]) -> None:
        """Run ``attempt`` until it ends without an error."""
        self.adopt(SupervisedTask(self._timers, name, attempt, drive=partial(self._spawn, name)))

    def adopt(self, task: SupervisedTask) -> None:
        """Schedule a task, and have ``stop`` end it."""
        if not self._is_stopped:
            self._recurring.append(task)
            task.schedule()

    def _spawn(self, name: str, coroutine: Work, on_end: OnEnd) -> asyncio.Task[Any] | None:
        if self._is_stopped:
            coroutine.close()
            return None
        task = asyncio.get_running_loop().create_task(self._watch(coroutine, on_end), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: coroutine.close())  # If it was cancelled before it began.
        return task

    async def stop(self) -> None:
        """End all tasks and wait for their end."""
        self._is_stopped = True
        for recurring in self._recurring:
            recurring.stop()
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        for task in tasks:
            with contextlib.suppress(asyncio.CancelledError):
                await task

    async def _watch(self, coroutine: Work, on_end: OnEnd) -> None:
        try:
            await coroutine
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if task is None or task.cancelling():
                raise
            on_end(error)  # Only something that it awaited was cancelled.
        except Exception as error:  # noqa: BLE001  the supervisor's to judge
            on_end(error)
        else:
            on_end(None)


async def loop_result(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine over ``nodedb.runtime.waiter`` to its end from an asyncio task.

    It may await what belongs to the loop too. Cancelling the task leaves it running.
    """
    future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
    result: list[Any] = []

    async def run() -> None:
        result.append(await coroutine)

    def finished(error: BaseException | None) -> None:
        if future.done():
            return
        if error is None:
            future.set_result(result[0])
        else:
            future.set_exception(error)

    Runner(run(), finished).step()
    return await future
