"""Requests to a home's leader for the sequences there (``nodedb.txn.sequences.home_sequences``).

They travel in the shared frames, and a leader in this process answers by a synchronous call. A draw
whose answer is lost is repeated and leaves a gap. A ``setval`` is repeated only after a refusal.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.state import Refusal
from nodedb.kv.requests import request as r
from nodedb.kv.requests.sequence_requests import (
    DrawAtHome,
    DrawnValues,
    HomeSequenceRequest,
    ReadAtHome,
    SequenceStates,
    SetAtHome,
)
from nodedb.runtime.waiter import Waiter
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.coordinator import (
    PAUSE_SECONDS_MIN,
    REQUEST_SECONDS,
    next_pause,
)
from nodedb.txn.groups.refusals import refusal_error, unreachable
from nodedb.txn.liveness.calls import started
from nodedb.txn.sequences.home_sequences import HomeSequences, setval_unknown
from nodedb.txn.sequences.running_sequence import limit_reached
from sql.catalog.descriptor import Sequence
from sql.errors import DiskFull, SequenceGeneratorLimitExceeded, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.leader.group_requests import GroupRequests
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.waiter import Interrupts
    from nodedb.server.member.transactions.sequence_calls import SequenceCalls
    from nodedb.txn.sequences.running_sequence import RunningSequence
    from nodedb.txn.sequences.sequences import Sequences
    from nodedb.txn.sharding.router import Router

SEQUENCE_SWEEP_SECONDS: Final = 1.0
STOP_SECONDS: Final = 1.0
"""How long a process that stops waits for its reservations to be given back."""
_UNKNOWN_SEQUENCE: Final = r.Refused(r.NOT_SERVED, detail="its leader does not know the sequence")


class HomeSequenceCalls:
    """Sends and answers these requests: a ``nodedb.txn.sequences.sequences.SequenceKeeper``."""

    def __init__(
        self,
        router: Router,
        metadata: MetadataState,
        requests: GroupRequests,
        stored: SequenceCalls,
        has_ended: Callable[[int], bool],
    ) -> None:
        self._routing = router.routing
        self._coordinator = router.coordinator
        self._metadata = metadata
        self._requests = requests
        self._stored = stored
        self.kept = HomeSequences(router, stored, has_ended)

    def attach(self, sequences: Sequences) -> None:
        """Start sending and answering."""
        sequences.at_homes, self._sequences = self, sequences
        self._requests.serve_in_groups(DrawAtHome, self._on_draw)
        self._requests.serve_in_groups(SetAtHome, lambda q, epoch: _served(self._set(q, epoch)))
        self._requests.serve_in_groups(ReadAtHome, lambda q, _epoch: _served(self._read(q)))

    def sweep(self) -> None:
        """Let go of the sequences that this process no longer has to keep."""
        self.kept.sweep(lambda each: self._defined(each.id, each.storage_id) is not None)

    async def give_back_all(self) -> None:
        """Store the exact values before this process stops, if that succeeds quickly."""
        coordinator = self._coordinator
        deadline = coordinator.now() + STOP_SECONDS
        self.kept.write_back()
        while self.kept.is_writing() and coordinator.now() < deadline:
            await coordinator.pause(PAUSE_SECONDS_MIN)

    def running_here(self, sequence: Sequence) -> RunningSequence | None:
        """Return a sequence's running value, if this process has one."""
        return self.kept.running_of(sequence)

    def draw_reserved(self, sequence: Sequence, epoch: int) -> tuple[int, int] | None:
        """Draw one value from that; None if it takes waiting, or another process leads the home."""
        if self._defined(sequence.id, sequence.storage_id) is None:
            return None
        return self.kept.draw_reserved(sequence, 1, epoch)

    # Asking

    async def draw(
        self, sequence: Sequence, wanted: int, interrupts: Interrupts
    ) -> tuple[int, int]:
        """Draw up to ``wanted`` values, and return the first of them and their number."""
        request = DrawAtHome(sequence.id, sequence.storage_id, wanted)
        reply = self._send(sequence.home, request)
        if not reply.done:
            group_id = self._routing.group_at(sequence.home)
            interrupts.round_trips += self._coordinator.distances.to_leader(group_id)
        answer = reply.value if reply.done else await interrupts.wait(reply)
        if not isinstance(answer, DrawnValues):
            answer = await interruptible(self._repeat(sequence.home, request, answer), interrupts)
            assert isinstance(answer, DrawnValues)
        if not answer.count:
            raise limit_reached(sequence)
        self._sequences.home_value_count += answer.count
        return answer.first, answer.count

    async def set_value(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set the value. Raises 40003 if the leader was lost before it answered."""
        request = SetAtHome(sequence.id, sequence.storage_id, value, is_called)
        if not isinstance(await self._ask(sequence.home, request), r.Done):
            raise setval_unknown()

    async def read_all(self, sequences: list[Sequence]) -> list[tuple[int, bool]]:
        """Return (last_value, is_called) of each: from its home's leader, else as it is stored."""
        by_home: dict[int, list[int]] = {}
        for each in sequences:
            by_home.setdefault(each.home, []).append(each.storage_id)
        states: dict[int, tuple[int, bool]] = {}
        for home, storage_ids in by_home.items():
            answer = await self._ask(home, ReadAtHome(home, storage_ids))
            assert isinstance(answer, SequenceStates)
            states |= {n: s for n, s in zip(storage_ids, answer.states, strict=True) if s}
        idle = [each for each in sequences if each.storage_id not in states]
        stored = await self._stored.read_all(idle)
        states.update(zip([each.storage_id for each in idle], stored, strict=True))
        return [states[each.storage_id] for each in sequences]

    def _send(self, home: int, request: HomeSequenceRequest) -> Waiter[r.Answer | None]:
        reply: Waiter[r.Answer | None] = Waiter()
        self._requests.send(self._routing.group_at(home), request, reply.set_result)
        return reply

    async def _ask(self, home: int, request: HomeSequenceRequest) -> r.Answer | None:
        return await self._repeat(home, request, await self._send(home, request))

    async def _repeat(
        self, home: int, request: HomeSequenceRequest, answer: r.Answer | None
    ) -> r.Answer | None:
        """Follow the home and its leader until one answers. Raises 57P03."""
        coordinator, pause = self._coordinator, PAUSE_SECONDS_MIN
        deadline = coordinator.now() + REQUEST_SECONDS
        while isinstance(answer, r.Refused) or not (answer or isinstance(request, SetAtHome)):
            reason = "its leader does not answer"
            if isinstance(answer, r.Refused):
                if answer.reason not in (r.NOT_SERVED, r.MOVED):
                    raise refusal_error(answer)
                reason = answer.detail
            group_id = self._routing.group_at(home)
            if coordinator.now() > deadline or coordinator.is_silent(group_id):
                raise unreachable(group_id, reason or "it has no leader")
            await coordinator.pause(pause)
            pause = next_pause(pause)
            answer = await self._send(home, request)
        return answer

    # Answering

    def _defined(self, sequence_id: int, storage_id: int) -> Sequence | None:
        found = self._metadata.catalog.get(sequence_id)
        return found if isinstance(found, Sequence) and found.storage_id == storage_id else None

    def _on_draw(self, request: DrawAtHome, epoch: int) -> r.Answer | Waiter[r.Answer]:
        sequence = self._defined(request.sequence_id, request.storage_id)
        if sequence is None:
            return _UNKNOWN_SEQUENCE
        drawn = self.kept.draw_reserved(sequence, request.wanted, epoch)
        if drawn is None:
            return _served(self._draw(sequence, request.wanted, epoch))
        return DrawnValues(*drawn)

    async def _draw(self, sequence: Sequence, wanted: int, epoch: int) -> r.Answer:
        try:
            return DrawnValues(*await self.kept.draw(sequence, wanted, epoch))
        except SequenceGeneratorLimitExceeded:
            return DrawnValues(0, 0)

    async def _set(self, request: SetAtHome, epoch: int) -> r.Answer:
        sequence = self._defined(request.sequence_id, request.storage_id)
        if sequence is None:
            return _UNKNOWN_SEQUENCE
        try:
            await self.kept.set_value(sequence, request.value, epoch, is_called=request.is_called)
        except DiskFull:
            raise
        except SqlError:
            return r.Ended(r.UNKNOWN)
        return r.Done()

    async def _read(self, request: ReadAtHome) -> r.Answer:
        return SequenceStates(await self.kept.read(request.home, request.storage_ids))


def _served(work: Awaitable[r.Answer]) -> Waiter[r.Answer]:
    """Begin to answer a request, and turn an error into a refusal."""

    async def answer() -> r.Answer:
        try:
            return await work
        except Refusal as refusal:
            return refusal.answer
        except DiskFull as error:
            return r.Refused(r.DISK_FULL, detail=error.detail or "")
        except SqlError as error:
            return r.Refused(r.NOT_SERVED, detail=error.message)

    return started(answer())
