"""Calls between processes that name the caller's life; a process calls itself without a message.

Shape: ``life:8 | payload``; an answer is ``0 | payload``, or ``1 | MessagePack`` of an error that
is meant for the caller's client.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from cluster.transport.api import CallUnanswered, PeerUnavailable, RemoteError
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner, Waiter
from sql import errors

if TYPE_CHECKING:
    from cluster.transport.api import Peer, Transport
    from nodedb.runtime.timers import Timers

EpochHandler = Callable[[int, int, bytes], Awaitable[bytes]]
"""Answers (caller's node, its life, payload). It raises RemoteError to be asked again."""
CALL_SECONDS: Final = 10.0
LOOK_SECONDS: Final = 0.1
RETRY_SECONDS: Final = 0.05
_EPOCH_BYTES: Final = 8
_ANSWERED, _FAILED = b"\0", b"\1"
_failure: Final = msgspec.msgpack.Decoder(tuple[str, str, str, str])
_Result = TypeVar("_Result")


class EpochCalls:
    """Both ends. A call is given up as soon as its caller has no use for the answer."""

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
        self._timers = timers
        self._handlers: dict[int, EpochHandler] = {}
        self._open: dict[Waiter[bytes], Callable[[], bool]] = {}
        self._is_looking = False

    def on_call(self, method: int, handler: EpochHandler) -> None:
        """Set the handler of a method."""
        self._handlers[method] = handler
        self._transport.on_call(method, partial(_answer, handler))

    async def call(
        self, node_id: int, epoch: int, method: int, payload: bytes, is_wanted: Callable[[], bool]
    ) -> bytes:
        """Ask once. Raises TransportError, and the handler's SqlError."""
        answer = started(self._send(node_id, epoch, method, payload))
        if answer.done:
            return await answer
        self._open[answer] = is_wanted
        self._look_later()
        try:
            return await answer
        finally:
            del self._open[answer]

    async def _send(self, node_id: int, epoch: int, method: int, payload: bytes) -> bytes:
        if node_id == self._node_id:
            return await self._handlers[method](node_id, epoch, payload)
        address = self._address_of(node_id) if node_id else None
        if address is None:
            raise PeerUnavailable("it is not known")
        named = epoch.to_bytes(_EPOCH_BYTES, "big") + payload
        answer = await self._transport.call(address, method, named, CALL_SECONDS)
        if answer[:1] == _FAILED:
            raise error_of(*_failure.decode(answer[1:]))
        return answer[1:]

    def drop_unwanted(self) -> None:
        """Give up the calls that nobody has use for any more."""
        for answer, is_wanted in list(self._open.items()):
            if not answer.done and not is_wanted():
                answer.set_error(CallUnanswered("it does not answer"))

    def _look_later(self) -> None:
        if self._open and not self._is_looking:
            self._is_looking = True
            self._timers.later(LOOK_SECONDS, self._look)

    def _look(self) -> None:
        self._is_looking = False
        self._look_later()
        self.drop_unwanted()

    async def pause(self, seconds: float = RETRY_SECONDS) -> None:
        """Let time pass."""
        waiter: Waiter[None] = Waiter()
        self._timers.later(seconds, partial(_wake, waiter))
        await waiter


def started(work: Awaitable[_Result]) -> Waiter[_Result]:
    """Begin something beside the caller, who may await its end."""
    result: Waiter[_Result] = Waiter()

    async def run() -> None:
        result.set_result(await work)

    def ended(error: BaseException | None) -> None:
        if error is not None:
            result.set_error(error)

    Runner(run(), ended).step()
    return result


def in_background(work: Awaitable[object]) -> None:
    """Begin what nobody awaits; if it is refused, whoever needs it done asks again."""

    async def run() -> None:
        await work

    def ended(error: BaseException | None) -> None:
        if error is not None and not isinstance(error, errors.SqlError | RemoteError):
            raise error

    Runner(run(), ended).step()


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
    """Return the error that another process has told of; without a SQLSTATE, LeaderChanged."""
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
