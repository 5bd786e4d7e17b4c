"""Questions to one other process, which it answers with rows.

An upstream asks a session's gateway about the client's node, and any process asks another what has
become of a transaction. ``nodedb.session.statements.admin.asking`` has the subjects.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.transport.api import PeerUnavailable, RemoteError
from cluster.transport.methods import QUESTION
from nodedb.session.peers.calls import begin_call
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Peer, Transport
    from nodedb.runtime.waiter import Interrupts
    from sql.types.base import Row


class Question(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What is asked. ``process_id`` names the session for which it is asked, or is 0."""

    subject: str
    process_id: int
    arguments: tuple[int | str, ...]


_question: Final = msgspec.msgpack.Decoder(Question)
_rows: Final = msgspec.msgpack.Decoder(list[tuple[Any, ...]])


class Questions:
    """Asks other processes, and answers them."""

    def __init__(
        self,
        transport: Transport,
        address_of: Callable[[int], str | None],
        answer: Callable[[Question], Awaitable[list[Row]]],
    ) -> None:
        self._transport = transport
        self._address_of = address_of
        self._answer = answer
        transport.on_call(QUESTION, self._on_call)

    async def ask(
        self, node_id: int, question: Question, seconds: float, interrupts: Interrupts
    ) -> list[Row]:
        """Return the answer. Raises RemoteError for an SQL error, or another TransportError."""
        address = self._address_of(node_id)
        if address is None:
            raise PeerUnavailable(f"node {node_id} is no member")
        call = self._transport.call(address, QUESTION, msgspec.msgpack.encode(question), seconds)
        answer: bytes = await interrupts.wait(begin_call(call))
        return _rows.decode(answer)

    async def _on_call(self, _peer: Peer, payload: bytes) -> bytes:
        try:
            question = _question.decode(payload)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise RemoteError("08P01", f"a bad question: {error}") from error
        try:
            return msgspec.msgpack.encode(await self._answer(question))
        except SqlError as error:
            raise RemoteError(error.sqlstate, error.message) from error
