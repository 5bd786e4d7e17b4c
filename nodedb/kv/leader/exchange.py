"""Requests and answers on one connection between two processes, batched into frames. No I/O.

A frame is the MessagePack of ``[last cutover, newest, requests, answers]``. The first field tells
how current the sender's routing table is. The second is a timestamp at or above all commits that
the answers show (PROTOCOL rule 48). A request is ``[number, group, epoch, request]``. An answer is
``[number, answer]``, with nil if the request failed and its effect is unknown. One that has waited
for the disk is wrapped in a ``CostlyAnswer``.

A request is delivered at most once, and its sender is called back exactly once: with the answer,
with None if it may have been carried out, or with ``NOT_SERVED`` if it certainly was not. Requests
have no timers of their own; the owner calls ``expire`` a few times a second.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.config import FRAME_BYTES_MAX
from nodedb.kv.leader.read_costs import CostlyAnswer, ReadCosts
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import ReplicaWithdrawn, StoreCorrupted

if TYPE_CHECKING:
    from cluster.transport.api import Duplex
    from nodedb.kv.leader.host import NewestTimestamp
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.waiter import Interrupts

_LOGGER: Final = logging.getLogger("nodedb.groups")
ANSWER_SECONDS: Final = 8.0
"""Longer than a leader lets a request wait."""
WAITING_MAX: Final = 50_000
"""The most requests that may wait for one peer's answers."""

Replying = Callable[[r.Answer | CostlyAnswer | None], object]
Answering = Callable[[int, r.Request, int, int, Replying], None]
"""Carries out (group, request, epoch, last cutover), and replies once: now or later."""
_Asked = tuple[int, int, int, r.Request]
_Answered = tuple[int, r.Answer | CostlyAnswer | None]
_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(tuple[int, int, list[_Asked], list[_Answered]]).decode


class Exchange:
    """One end. Implements ``cluster.transport.api.DuplexOwner``.

    ``on_due(exchange)`` asks for a ``flush``.
    """

    frame_bytes_max = FRAME_BYTES_MAX

    def __init__(
        self,
        duplex: Duplex,
        newest: NewestTimestamp,
        answer: Answering,
        on_due: Callable[[Exchange], None],
        costs: ReadCosts,
    ) -> None:
        self.node_id = 0
        """The node that the owner believes to be at the other end."""
        self.is_lost = False
        self.on_requests: Callable[[], None] = lambda: None
        """Called for each frame that brings requests."""
        self._duplex = duplex
        self._newest = newest
        self._answer = answer
        self._on_due = on_due
        self._costs = costs
        self._is_due = False
        self._number = 0
        self._requests: list[_Asked] = []
        self._answers: list[_Answered] = []
        self._waiting: dict[int, tuple[int, OnAnswer, Interrupts | None]] = {}
        self._ages: deque[tuple[float, int]] = deque()
        """(when, the last number that had been given by then), the oldest first."""

    @property
    def is_idle(self) -> bool:
        """Tell whether nothing waits for the peer."""
        return not self._waiting

    # Out

    def ask(
        self,
        group_id: int,
        request: r.Request,
        epoch: int,
        on_answer: OnAnswer,
        payer: Interrupts | None = None,
    ) -> None:
        """Queue a request for the next frame."""
        if len(self._waiting) >= WAITING_MAX:
            on_answer(r.Refused(r.NOT_SERVED, detail="too many requests wait for its leader"))
            return
        number = self._number = self._number + 1
        self._waiting[number] = group_id, on_answer, payer
        self._requests.append((number, group_id, epoch, request))
        if not self._is_due:
            self._is_due = True
            self._on_due(self)

    def flush(self, last_cutover: int) -> None:
        """Send the queued requests and answers."""
        self._is_due = False
        requests, answers = self._requests, self._answers
        self._requests, self._answers = [], []
        if requests or answers:
            self._send(last_cutover, requests, answers)

    def _send(self, last_cutover: int, requests: list[_Asked], answers: list[_Answered]) -> None:
        """Send one frame.

        If that fails, send each item by itself, so that only the bad one fails.
        """
        try:
            payload = _encode((last_cutover, self._newest.value, requests, answers))
        except (MemoryError, OverflowError, TypeError):
            _LOGGER.exception("a frame for node %d could not be encoded", self.node_id)
            payload = b""
        if 0 < len(payload) <= self.frame_bytes_max:
            self._duplex.send_duplex(payload)
        elif len(requests) + len(answers) > 1:
            del payload
            for answered in answers:
                self._send(last_cutover, [], [answered])
            for asked in requests:
                self._send(last_cutover, [asked], [])
        elif answers:
            self._duplex.send_duplex(_encode((last_cutover, 0, [], [(answers[0][0], None)])))
        else:
            detail = f"A request to another node has at most {self.frame_bytes_max} bytes."
            self._deliver([(requests[0][0], r.Refused(r.TOO_LONG, detail=detail))])

    # In

    def on_frame(self, payload: bytes) -> None:
        """Deliver a frame's answers to their callbacks, and carry out its requests."""
        if not payload:
            self._deliver([(number, None) for number in self._waiting])
            return
        try:
            last_cutover, newest, requests, answers = _decode(payload)
        except msgspec.MsgspecError as error:
            self._duplex.violate(f"a frame of requests cannot be read: {error}")
            return
        if answers:
            if newest > self._newest.value:
                self._newest.observe(newest)
            self._deliver(answers)
        if requests:
            self.on_requests()
        carry_out, reply = self._answer, self._reply
        for number, group_id, epoch, request in requests:
            try:
                carry_out(group_id, request, epoch, last_cutover, partial(reply, number))
            except Exception as error:  # noqa: BLE001  the rest of the frame must still run
                note_failure(error)
                reply(number, None)

    def _reply(self, number: int, answer: r.Answer | CostlyAnswer | None) -> None:
        self._answers.append((number, answer))
        if not self._is_due:
            self._is_due = True
            self._on_due(self)

    def _deliver(self, answers: list[_Answered]) -> None:
        take = self._waiting.pop
        for number, answer in answers:
            waiting = take(number, None)
            if waiting is None:
                continue  # It was given up.
            try:
                if isinstance(answer, CostlyAnswer):
                    self._costs.charge(waiting[2], answer.disk_bytes, answer.wait_ms)
                    waiting[1](answer.answer)
                else:
                    waiting[1](answer)
            except Exception:  # The rest of the frame must still be delivered.
                _LOGGER.exception("an answer of node %d could not be taken", self.node_id)

    # Giving up

    def expire(self, now: float, is_led_elsewhere: Callable[[int, int], bool]) -> None:
        """Give up requests that are too old, and those whose (group, node) is no longer right.

        The latter get until the next call, because a leader that is handing over still answers.
        """
        ages = self._ages
        if not self._waiting:
            ages.clear()
            return
        seen_before, too_old = ages[-1][1] if ages else 0, 0
        while ages and now - ages[0][0] >= ANSWER_SECONDS:
            too_old = ages.popleft()[1]
        ages.append((now, self._number))
        self._deliver(
            [
                (number, None)
                for number, (group_id, _, _) in self._waiting.items()
                if number <= too_old
                or (number <= seen_before and is_led_elsewhere(group_id, self.node_id))
            ]
        )

    def on_lost(self, reason: str, *, was_connected: bool) -> None:
        """Fail all waiting requests, because the connection has ended."""
        self.is_lost = True
        last_sent = self._number - len(self._requests) if was_connected else 0
        self._requests = []
        unsent = r.Refused(r.NOT_SERVED, detail=reason)
        self._deliver([(n, None if n <= last_sent else unsent) for n in self._waiting])


def note_failure(error: BaseException | None) -> None:
    """Log why a request has no answer, unless a node is silent, under repair or stopping."""
    if not isinstance(error, r.Unanswered | ReplicaWithdrawn | StoreCorrupted):
        _LOGGER.error("a request for a data group failed", exc_info=error)
