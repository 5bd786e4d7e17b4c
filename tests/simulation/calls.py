"""Calls between simulated nodes, with the answers and errors of ``cluster.transport``.

One may be lost on its way, or on its way back, or be very late; but as over a connection it is
delivered once at most, and not to a node that was started since.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

import msgspec

from cluster.transport.api import CallUnanswered, RemoteError
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests import request as r
    from tests.simulation.node import SimulatedMember

CALL_SECONDS = 1.0
ANSWER = "answer"
Handler = Callable[[int, bytes], Awaitable[bytes]]
"""Takes (sender, payload); may raise RemoteError."""


class Calls:
    """The calls of one node in one epoch: those it makes, and those it answers."""

    def __init__(self, node: SimulatedMember) -> None:
        self.handlers: dict[str, Handler] = {}
        self._node = node
        self._waiting: dict[int, Waiter[bytes]] = {}
        self._next_number = 0
        self._taken: set[tuple[int, int, int]] = set()

    async def call(self, target: int, kind: str, payload: bytes) -> bytes:
        """Return a node's answer. Raises RemoteError, CallUnanswered."""
        node = self._node
        self._next_number += 1
        number = self._next_number
        waiter: Waiter[bytes] = Waiter()
        self._waiting[number] = waiter
        epoch = node.world.nodes[target].incarnation
        content = msgspec.msgpack.encode((number, node.incarnation, epoch, payload))
        late = node.random.uniform(1, 9) if node.random.random() < node.world.stray_share else 0.0
        node.world.time.later(late, lambda: self._send(target, kind, content))
        timer = node.later(CALL_SECONDS, lambda: waiter.set_error(CallUnanswered("no answer")))
        try:
            return await waiter
        finally:
            timer.cancel()
            self._waiting.pop(number, None)

    def _send(self, recipient: int, kind: str, content: bytes) -> None:
        """Send a part of a call; to this very node also when it is cut off from all others."""
        node = self._node
        if recipient == node.node_id:
            node.world.time.later(0.0001, lambda: node._on_message(recipient, kind, content))
        else:
            node.world.network.send(node.node_id, recipient, kind, content)

    def takes(self, kind: str) -> bool:
        """Tell whether a message is a part of a call."""
        return kind == ANSWER or kind in self.handlers

    def take(self, sender: int, kind: str, payload: bytes) -> None:
        """Take over a message."""
        if kind == ANSWER:
            number, epoch, answer, refusal = msgspec.msgpack.decode(payload)
            waiter = self._waiting.get(number)
            if waiter is None or epoch != self._node.incarnation:
                return
            if refusal is None:
                waiter.set_result(answer)
            else:
                waiter.set_error(RemoteError("", refusal))
        else:
            Runner(self._answer(sender, kind, payload), raise_bugs).step()

    async def _answer(self, sender: int, kind: str, content: bytes) -> None:
        number, sender_boot, epoch, payload = msgspec.msgpack.decode(content)
        call = (sender, sender_boot, number)
        if epoch != self._node.incarnation or call in self._taken:
            return
        self._taken.add(call)
        answer, refusal = b"", None
        try:
            answer = await self.handlers[kind](sender, payload)
        except RemoteError as error:
            refusal = error.message
        self._send(sender, ANSWER, msgspec.msgpack.encode((number, sender_boot, answer, refusal)))


def raise_bugs(error: BaseException | None) -> None:
    """Let a failure of the code under test end the run; others are part of it."""
    if error is not None:
        raise error


async def answer_plainly(leader: GroupLeader, request: r.Request, epoch: int) -> r.Answer:
    """Have a leader answer without a coroutine where it can, as a node does."""
    answer: Waiter[Any] = Waiter()
    at_once = leader.at_once.get(type(request))
    is_taken = at_once is not None and at_once(request, epoch, answer.set_result)
    return await (answer if is_taken else leader.answer(request))
