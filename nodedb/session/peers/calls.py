"""Calls to other nodes that a statement waits for, and may stop waiting for."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from collections.abc import Coroutine


def begin_call(call: Coroutine[Any, Any, bytes]) -> Waiter[bytes]:
    """Begin a call of the transport; the waiter gets its answer, or the TransportError.

    So that several can be under way at once, and an interrupt of the statement
    (``nodedb.runtime.waiter.Interrupts.wait``) ends the waiting and not the call.
    """
    answer: Waiter[bytes] = Waiter()

    async def run() -> None:
        answer.set_result(await call)

    def on_finish(error: BaseException | None) -> None:
        if error is not None:
            answer.set_error(error)

    Runner(run(), on_finish).step()
    return answer
