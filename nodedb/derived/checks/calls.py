"""Carries the requests of checks to any process, this one included."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from cluster.transport.api import PeerUnavailable, RemoteError
from cluster.transport.methods import CHECK
from nodedb.derived.checks.message import CheckRequest

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Peer, Transport

_Answer = TypeVar("_Answer")
_decode: Final = msgspec.msgpack.Decoder(CheckRequest).decode


class CheckCalls:
    """``answer`` answers the requests that reach this process, and may raise RemoteError."""

    def __init__(self, node_id: int, answer: Callable[[CheckRequest], Awaitable[object]]) -> None:
        self._node_id = node_id
        self._answer = answer
        self._transport: Transport | None = None
        self._address_of: Callable[[int], str | None] = lambda _node_id: None

    def attach(self, transport: Transport, address_of: Callable[[int], str | None]) -> None:
        """Reach the other members of a cluster, and answer them."""
        self._transport, self._address_of = transport, address_of
        transport.on_call(CHECK, self._on_call)

    async def ask(
        self, node_id: int, request: CheckRequest, answer_type: type[_Answer], seconds: float
    ) -> _Answer:
        """Return a process's answer. Raises TransportError."""
        if node_id == self._node_id:
            own = await self._answer(request)
            assert isinstance(own, answer_type), own
            return own
        address = self._address_of(node_id)
        if self._transport is None or address is None:
            raise PeerUnavailable(f"node {node_id} is no member")
        payload = msgspec.msgpack.encode(request)
        answer = await self._transport.call(address, CHECK, payload, seconds)
        try:
            return msgspec.msgpack.decode(answer, type=answer_type)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise RemoteError("08P01", f"its answer cannot be read: {error}") from error

    async def _on_call(self, _peer: Peer, payload: bytes) -> bytes:
        try:
            request = _decode(payload)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise RemoteError("08P01", f"a bad request of a check: {error}") from error
        return msgspec.msgpack.encode(await self._answer(request))
