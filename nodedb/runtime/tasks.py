"""Owns background asyncio tasks: none is lost, none fails silently, all end with their owner."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.task_supervisor import TaskSupervisor
from nodedb.runtime.waiter import Runner

if TYPE_CHECKING:
    from collections.abc import Callable

_LOGGER: Final = logging.getLogger("nodedb.supervisor")
Work = Coroutine[Any, Any, None]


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


class BackgroundTasks:
    """Tasks of one subsystem. A task that fails is logged; a loop that fails is run again."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.failure_count = 0
        self.last_failure = ""
        self._tasks: set[asyncio.Task[Any]] = set()
        self._timers: dict[Callable[[], None], asyncio.TimerHandle] = {}
        self._is_stopped = False

    def start(self, name: str, coroutine: Work) -> asyncio.Task[Any] | None:
        """Run something that ends by itself; nothing once stopped."""
        if self._is_stopped:
            coroutine.close()
            return None
        task = asyncio.get_running_loop().create_task(self._watch(name, coroutine), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: coroutine.close())  # If it was cancelled before it began.
        return task

    def repeat(self, name: str, seconds: float, step: Callable[[], Work | None]) -> None:
        """Call ``step`` again and again, so many seconds apart, whatever becomes of it.

        Only a step that returns a coroutine gets a task: most find nothing to do.
        """
        call_later = asyncio.get_running_loop().call_later

        def pause() -> None:
            if not self._is_stopped:
                self._timers[take] = call_later(seconds, take)

        def take() -> None:
            try:
                waiting = step()
            except Exception as error:  # noqa: BLE001  told, and tried again
                self._note(name, error)
                waiting = None
            if waiting is None:
                pause()
            elif task := self.start(name, waiting):
                task.add_done_callback(lambda _: pause())

        pause()

    async def stop(self) -> None:
        """End all tasks and wait for their end."""
        self._is_stopped = True
        while self._timers:
            self._timers.popitem()[1].cancel()
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        for task in tasks:
            with contextlib.suppress(asyncio.CancelledError):
                await task

    async def _watch(self, name: str, coroutine: Work) -> None:
        try:
            await coroutine
        except Exception as error:  # noqa: BLE001  what a supervisor is for
            self._note(name, error)

    def _note(self, name: str, error: Exception) -> None:
        self.failure_count += 1
        self.last_failure = f"{name}: {error}"
        _LOGGER.error("%s: %s failed", self.name, name, exc_info=error)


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
