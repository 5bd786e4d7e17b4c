"""Sends one statement's reads to the groups, and those of its lanes together.

While lanes take turns (``sql.executor.lanes``), a read is only noted. The first lane that needs its
answer sends all that were noted, as one ``ReadMany`` for each group. A leader answers as many of
the parts as it can in bounded time and space, and the others stay noted. Equal reads are sent once.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import RangeItems
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.refusals import refusal_error
from sql.executor.lanes import NEXT_LANE, LaneState

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.participants import Participants

PARTS_MAX: Final = 4096
REQUEST_BYTES: Final = 2 << 20
"""A ``ReadMany`` ends soon after so many bytes."""
_ROW_BYTES: Final = 160
"""What a row takes in memory beside its payload."""


class _Noted:
    """A read, and how many lanes wait for its answer."""

    __slots__ = ("answer", "waiting_count")

    def __init__(self) -> None:
        self.answer: r.Answer | None = None
        self.waiting_count = 0


class ReadBatch:
    """The reads of one view of a transaction, all at one timestamp."""

    __slots__ = ("_interrupts", "_noted", "_participants", "_parts_max", "lanes")

    def __init__(self, participants: Participants, interrupts: Interrupts) -> None:
        self._participants = participants
        self._interrupts = interrupts
        self._noted: dict[int, dict[r.ReadPart, _Noted]] = {}
        self._parts_max = PARTS_MAX
        self.lanes = LaneState()

    async def ask(self, requests: Sequence[tuple[int, r.ReadPart]]) -> list[r.Answer]:
        """Return the groups' answers, which the caller must not change.

        Every refusal but ``NOT_PUSHED_DOWN`` is raised as an error for the client.
        """
        if not self.lanes.is_gathering:
            return await self._send(requests)
        wanted = [self._note(group_id, request) for group_id, request in requests]
        answers: list[r.Answer] = []
        try:
            await NEXT_LANE
            for noted in wanted:
                while noted.answer is None:
                    await self._send_noted()
                answers.append(noted.answer)
        finally:
            for (group_id, request), noted in zip(requests, wanted, strict=True):
                noted.waiting_count -= 1
                if noted.answer is None and not noted.waiting_count:
                    del self._noted[group_id][request]
        self.lanes.held_bytes += sum(map(_answer_bytes, answers))
        return answers

    def _note(self, group_id: int, request: r.ReadPart) -> _Noted:
        noted = self._noted.setdefault(group_id, {}).setdefault(request, _Noted())
        noted.waiting_count += 1
        return noted

    async def _send_noted(self) -> None:
        """Ask each group for the oldest reads that are noted."""
        asked = {group_id: self._oldest(noted) for group_id, noted in self._noted.items() if noted}
        requests = [(g, r.ReadMany(parts, parts[0].timestamp)) for g, parts in asked.items()]
        parts_max = min(2 * self._parts_max, PARTS_MAX)
        for (group_id, parts), answer in zip(
            asked.items(), await self._send(requests), strict=True
        ):
            assert isinstance(answer, r.ManyAnswers)
            for part, found in zip(parts, answer.answers, strict=False):
                self._noted[group_id].pop(part).answer = found
            if len(answer.answers) < len(parts):  # Do not send the others in vain again and again.
                parts_max = min(parts_max, 2 * len(answer.answers))
        self._parts_max = parts_max

    def _oldest(self, noted: dict[r.ReadPart, _Noted]) -> list[r.ReadPart]:
        parts, byte_count = [], 0
        for part in noted:
            parts.append(part)
            if isinstance(part, r.Read):
                byte_count += sum(map(len, part.keys))
            else:
                byte_count += 2 * len(part.ranges[0][0]) * len(part.ranges)
                byte_count += len(part.pushdown) + len(part.values)
            if len(parts) == self._parts_max or byte_count >= REQUEST_BYTES:
                break
        return parts

    async def _send(self, requests: Sequence[tuple[int, r.Request]]) -> list[r.Answer]:
        answers = await interruptible(self._participants.ask_each(requests), self._interrupts)
        for answer in answers:
            if isinstance(answer, r.Refused) and answer.reason != r.NOT_PUSHED_DOWN:
                raise refusal_error(answer)
        return answers


def _answer_bytes(answer: r.Answer) -> int:
    """Estimate the memory that the rows of an answer will take."""
    if isinstance(answer, RangeItems):
        return sum([_ROW_BYTES + len(payload) for _, payload in answer.items])
    if isinstance(answer, r.Payloads):
        return sum([_ROW_BYTES + len(payload) for payload in answer.payloads if payload])
    return _ROW_BYTES * len(answer.groups) if isinstance(answer, r.Groups) else 0
