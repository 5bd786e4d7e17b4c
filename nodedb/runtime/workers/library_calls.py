"""Runs a long or unsafe library call in a child process. The calling statement is suspended."""

from __future__ import annotations

import asyncio
import pickle
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import ProcessEnded
from nodedb.runtime.waiter import Interrupts, Runner, Waiter
from nodedb.runtime.workers.library_worker import MESSAGE_BYTES_MAX
from nodedb.runtime.workers.process import ChildProcess, IdleProcesses
from sql.errors import InsufficientResources
from sql.functions.long_calls import TakesLong

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.fibers import Fiber
    from sql.functions.long_calls import LibraryCall

PROCESSES_MAX: Final = 32
"""Further calls wait for one of them."""
_WORKER: Final = "nodedb.runtime.workers.library_worker"
_BLOCKING_SECONDS_MAX: Final = 10.0
_LOOK_SECONDS: Final = 0.02
"""How often a waiting statement is asked whether it is to end: fibers know no sessions."""


class ComputingProcesses:
    """They are started when they are needed, and kept for a while."""

    def __init__(self) -> None:
        self._busy_count = 0
        self._idle = IdleProcesses()

    def compute(self, fiber: Fiber, call: LibraryCall) -> bytes:
        """Suspend a fiber for a call's result. Raises 53000, and what ends the statement."""
        while self._busy_count >= PROCESSES_MAX:
            _wait(fiber, Waiter())
        self._busy_count += 1
        try:
            return self._with_process(call, partial(self._ask, fiber))
        finally:
            self._busy_count -= 1

    def compute_now(self, call: LibraryCall) -> bytes:
        """Block the loop for the result of a call whose caller cannot be suspended."""
        return self._with_process(call, self._ask_now)

    def _with_process(
        self, call: LibraryCall, ask: Callable[[ChildProcess, LibraryCall], bytes]
    ) -> bytes:
        try:
            if process := self._idle.take():
                with suppress(ProcessEnded):  # Perhaps it has ended while it was idle.
                    return ask(process, call)
            return ask(ChildProcess(_WORKER, MESSAGE_BYTES_MAX), call)
        except (OSError, ProcessEnded) as error:
            raise InsufficientResources(
                f"the process that computes {call.module} failed",
                detail="A library may have crashed on these values. The node's log names the call.",
                hint="Leave out or simplify the values that cause this.",
            ) from error

    def _ask_now(self, process: ChildProcess, call: LibraryCall) -> bytes:
        try:
            answer = process.ask_now(pickle.dumps(tuple(call)), _BLOCKING_SECONDS_MAX)
        except BaseException as error:
            process.kill()
            if isinstance(error, TimeoutError):
                raise TakesLong from None
            raise
        self._idle.keep(process)
        return bytes(answer)

    def _ask(self, fiber: Fiber, process: ChildProcess, call: LibraryCall) -> bytes:
        answers: list[bytes] = []
        interrupts = Interrupts()
        woken: Waiter[None] = Waiter()

        async def receive() -> None:
            answers.append(bytes(await process.receive(interrupts)))

        def wake(_error: BaseException | None) -> None:
            woken.set_result(None)

        process.send(pickle.dumps(tuple(call)))
        receiver = Runner(receive(), wake)
        receiver.step()
        try:
            while receiver.waiting is not None:
                woken = Waiter()
                _wait(fiber, woken)
        finally:
            if answers:
                self._idle.keep(process)
            else:
                interrupts.interrupt(ProcessEnded())
                process.kill()
        if not answers:
            raise ProcessEnded
        return answers[0]


def _wait(fiber: Fiber, woken: Waiter[None]) -> None:
    """Wait for a short time at most; raises what ends the statement."""
    timer = asyncio.get_running_loop().call_later(_LOOK_SECONDS, woken.set_result, None)
    try:
        fiber.block(woken)
    finally:
        timer.cancel()
    fiber.pause()
