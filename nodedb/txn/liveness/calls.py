"""Calls between processes that carry the caller's epoch. A call to oneself sends no message.

A request is ``epoch:8 | payload``. An answer is ``0 | payload``, or ``1 | MessagePack`` of an error
that is meant for the caller's client.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from cluster.transport.api import CallUnanswered, PeerUnavailable, RemoteError
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.supervised import SupervisedTask, run_once
from nodedb.runtime.waiter import Runner, Waiter
from sql import errors

if TYPE_CHECKING:
    from cluster.transport.api import Peer, Transport
    from nodedb.runtime.timers import Timers

EpochHandler = Callable[[int, int, bytes], Awaitable[bytes]]
"""Takes the caller's node id, its epoch and the payload. Raises RemoteError to request a retry."""
CALL_SECONDS: Final = 10.0
LOOK_SECONDS: Final = 0.1
RETRY_SECONDS: Final = 0.05
_EPOCH_BYTES: Final = 8
_ANSWERED, _FAILED = b"\0", b"\1"
_failure: Final = msgspec.msgpack.Decoder(tuple[str, str, str, str])
_Result = TypeVar("_Result")


class EpochCalls:
    """Makes and answers such calls. A call is abandoned once its caller no longer wants it."""

    def __init__(
        self,
        node_id: int,
        transport: Transport,
        address_of: Callable[[int], str | None],
        timers: Timers,
    ) -> None:
        self._node_id = node_id
        self._transport = transport
        self._address_of = address_of
        self.timers = timers
        self._handlers: dict[int, EpochHandler] = {}
        self._open: dict[Waiter[bytes], Callable[[], bool]] = {}
        self._watching = SupervisedTask(timers, "abandoned calls", self._look)

    def on_call(self, method: int, handler: EpochHandler) -> None:
        """Set the handler of a method."""
        self._handlers[method] = handler
        self._transport.on_call(method, partial(_answer, handler))

    async def call(
        self, node_id: int, epoch: int, method: int, payload: bytes, is_wanted: Callable[[], bool]
    ) -> bytes:
        """Make one attempt at a call, which is abandoned when ``is_wanted`` turns false.

        Raises TransportError, or the SqlError that the handler raised.
        """
        answer = started(self._send(node_id, epoch, method, payload))
        if answer.done:
            return await answer
        self._open[answer] = is_wanted
        self._watching.schedule(LOOK_SECONDS)
        try:
            return await answer
        finally:
            del self._open[answer]

    async def _send(self, node_id: int, epoch: int, method: int, payload: bytes) -> bytes:
        if node_id == self._node_id:
            return await self._handlers[method](node_id, epoch, payload)
        address = self._address_of(node_id) if node_id else None
        if address is None:
            raise PeerUnavailable("its address is not known")
        named = epoch.to_bytes(_EPOCH_BYTES, "big") + payload
        answer = await self._transport.call(address, method, named, CALL_SECONDS)
        if answer[:1] == _FAILED:
            raise error_of(*_failure.decode(answer[1:]))
        return answer[1:]

    def drop_unwanted(self) -> None:
        """Fail the open calls whose callers no longer want the answer."""
        for answer, is_wanted in list(self._open.items()):
            if not answer.done and not is_wanted():
                answer.set_error(CallUnanswered("it does not answer"))

    def _look(self) -> None:
        if self._open:
            self._watching.schedule(LOOK_SECONDS)
        self.drop_unwanted()

    async def pause(self, seconds: float = RETRY_SECONDS) -> None:
        """Sleep for a while, by default for the time between two retries."""
        waiter: Waiter[None] = Waiter()
        self.timers.later(seconds, partial(_wake, waiter))
        await waiter


def started(work: Awaitable[_Result]) -> Waiter[_Result]:
    """Start ``work`` concurrently with the caller, and return a waiter for its result."""
    result: Waiter[_Result] = Waiter()

    async def run() -> None:
        result.set_result(await work)

    def ended(error: BaseException | None) -> None:
        if error is not None:
            result.set_error(error)

    Runner(run(), ended).step()
    return result


def in_background(timers: Timers, name: str, work: Awaitable[object]) -> None:
    """Start ``work`` without awaiting it.

    SqlError and RemoteError are ignored: code that needs the work done requests it again.
    """

    async def run() -> None:
        await work

    run_once(timers, name, run(), (errors.SqlError, RemoteError))


async def _answer(handler: EpochHandler, peer: Peer, named: bytes) -> bytes:
    epoch = int.from_bytes(named[:_EPOCH_BYTES], "big")
    try:
        return _ANSWERED + await handler(peer.node_id, epoch, named[_EPOCH_BYTES:])
    except errors.SqlError as error:
        sqlstate = "" if isinstance(error, LeaderChanged) else error.sqlstate
        return _FAILED + msgspec.msgpack.encode((sqlstate, error.message, error.detail, error.hint))
    except msgspec.MsgspecError as error:
        raise RemoteError("", str(error)) from error


def error_of(sqlstate: str, message: str, detail: str = "", hint: str = "") -> errors.SqlError:
    """Rebuild an error that another process reported. An empty SQLSTATE means LeaderChanged."""
    if not sqlstate:
        return LeaderChanged()
    for kind in vars(errors).values():
        if (
            isinstance(kind, type)
            and issubclass(kind, errors.SqlError)
            and kind.sqlstate == sqlstate
        ):
            return kind(message, detail=detail, hint=hint)
    return errors.RaisedError(sqlstate, message, detail=detail, hint=hint)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
