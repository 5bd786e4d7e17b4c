"""Sequences of tables at home: the home's leader hands out their values (ADR 0110).

The leader keeps the running value in memory, so its own sessions draw without a message. The stored
value stays in the first data group, like that of every sequence. The leader reserves values by
raising the stored one, and does so in the background before a reservation is used up.

A *tenure* is the time in which one process leads the home's group in one Raft term, and no vshard
leaves that group. Two rules keep the values unique and in order (PROTOCOL rules 105, 106):

* The stored value is changed only by a compare-and-set on its version. A write of an earlier leader
  that arrives late therefore fails.
* A leader hands out values only under its lease, and only after one of its writes in the present
  tenure has succeeded. If another leader has drawn meanwhile, that write fails, and the reservation
  in memory is discarded.

For example, A has reserved up to 33 and handed out 1 to 5 when it is cut off. B reads 33, stores 66
and hands out 34. When A leads again, its write names the version of 33 and fails, so it goes on
with 67 and not with 6. Before a planned hand-over A would have stored 5, and B would begin at 6.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from nodedb.kv.leader.state import Refusal
from nodedb.kv.requests import request as r
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.sequences.running_sequence import PREALLOCATED_MAX, RunningSequence
from sql.catalog.descriptor import Sequence
from sql.errors import SequenceGeneratorLimitExceeded, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.state import LeaderState
    from nodedb.txn.sequences.sequences import StoredValue
    from nodedb.txn.sharding.router import Router

Tenure = tuple[int, int, int]
"""A group, its Raft term, and the timestamp at which vshards last left it."""


class StoredValues(Protocol):
    """The way to the stored values (``nodedb.server.member.transactions.sequence_calls``)."""

    def guess(self, sequence: Sequence) -> StoredValue:
        """Return the value in this process's replica, which may be behind."""

    async def replace(self, sequence: Sequence, value: StoredValue) -> tuple[bool, StoredValue]:
        """Store a value if the version is as given; tell whether it was, and what is stored."""


@dataclass(slots=True, eq=False)
class _Kept:
    """A running value, the version that it rests on, and the tenure that has written that."""

    sequence: Sequence
    running: RunningSequence
    version: int
    tenure: Tenure | None = None


class HomeSequences:
    """The sequences of the homes that this process leads.

    Where it does not lead the home, the methods raise ``Refusal`` and have had no effect.
    """

    def __init__(
        self, router: Router, stored: StoredValues, has_ended: Callable[[int], bool]
    ) -> None:
        self._routing = router.routing
        self._leaders = router.local.leaders
        self._coordinator = router.coordinator
        self._timers = router.running.timers
        self._stored = stored
        self._has_ended = has_ended
        self._kept: dict[int, _Kept] = {}

    # Requests

    def draw_reserved(self, sequence: Sequence, wanted: int, epoch: int) -> tuple[int, int] | None:
        """Do as ``draw`` if that takes no waiting."""
        kept = self._kept.get(sequence.storage_id)
        # A fenced epoch has lost its lock, so ALTER SEQUENCE may have read the value since.
        if kept is None or self._has_ended(epoch) or not self._is_current(kept):
            return None
        running = kept.running
        if not running.can_give(sequence, wanted):
            return None
        drawn = running.take(sequence, wanted)
        if running.needs_more(wanted):
            in_background(self._timers, "sequences", self._reserve_ahead(kept, wanted))
        return drawn

    def running_of(self, sequence: Sequence) -> RunningSequence | None:
        """Return the value from which ``draw_reserved`` draws, if there is one."""
        kept = self._kept.get(sequence.storage_id)
        return None if kept is None else kept.running

    async def draw(self, sequence: Sequence, wanted: int, epoch: int) -> tuple[int, int]:
        """Return the first of up to ``wanted`` values, and their number. 2200H at the end."""
        while (drawn := self.draw_reserved(sequence, wanted, epoch)) is None:
            tenure, kept = await self._enter(sequence.home), self._find(sequence)
            if self._has_ended(epoch):
                raise Refusal(r.FENCED)
            if kept.running.reserving is not None:
                await kept.running.reserving.follow()
            elif (drawn := self.draw_reserved(sequence, wanted, epoch)) is not None:
                break  # Only the lease had lapsed.
            else:
                await self._reserve(kept, tenure, wanted)
        return drawn

    async def set_value(
        self, sequence: Sequence, value: int, epoch: int, *, is_called: bool
    ) -> None:
        """Set the value. After any error but ``Refusal`` it may have been set all the same."""
        while True:
            tenure, kept = await self._enter(sequence.home), self._find(sequence)
            if kept.running.reserving is None:
                break
            await kept.running.reserving.follow()
        if self._has_ended(epoch):
            raise Refusal(r.FENCED)
        with kept.running.writing():
            kept.running.remaining = 0
            while not await self._write(kept, tenure, value, is_called=is_called):
                try:
                    is_same = await self._enter(sequence.home) == tenure
                except Refusal:
                    is_same = False
                if not is_same:  # A repeat might reissue what the next leader has handed out.
                    raise setval_unknown()
            kept.running.set(value, is_called=is_called)

    async def read(self, home: int, storage_ids: list[int]) -> list[tuple[int, bool] | None]:
        """Return (last_value, is_called) of each sequence; None where the stored value counts."""
        await self._learn_of_fenced_epochs()
        tenure = await self._enter(home)
        states: list[tuple[int, bool] | None] = []
        for kept in map(self._kept.get, storage_ids):
            if kept is not None and kept.tenure == tenure:
                states.append((kept.running.last, kept.running.is_called))
                continue
            if kept is not None:
                await self._give_back(kept)
            states.append(None)
        return states

    # Tenures

    def _leader_of(self, home: int) -> LeaderState | None:
        leader = self._leaders.get(self._routing.group_at(home))
        return None if leader is None else leader.state

    def _tenure(self, home: int) -> Tenure | None:
        """Return the tenure in which this process may serve a home right now (rule 37)."""
        state = self._leader_of(home)
        if state is None or not state.is_serving() or home in state.fences.closed:
            return None
        return state.group.group_id, state.term, state.fences.last_cutover

    def _is_current(self, kept: _Kept) -> bool:
        return kept.tenure is not None and kept.tenure == self._tenure(kept.sequence.home)

    async def _enter(self, home: int) -> Tenure:
        """Return the present tenure, after renewing an expired lease."""
        if (state := self._leader_of(home)) is not None:
            await state.enter()
        if (tenure := self._tenure(home)) is None:
            raise Refusal(r.MOVED)
        return tenure

    async def _learn_of_fenced_epochs(self) -> None:
        """Take a timestamp, which brings news of every epoch that has ended (rule 73)."""
        await self._coordinator.timestamp(REQUEST_SECONDS)

    def _find(self, sequence: Sequence) -> _Kept:
        kept = self._kept.get(sequence.storage_id)
        if kept is None:
            version, last, is_called = self._stored.guess(sequence)
            running = RunningSequence(last, is_called=is_called)
            kept = self._kept[sequence.storage_id] = _Kept(sequence, running, version)
        return kept

    # Writes

    async def _reserve_ahead(self, kept: _Kept, wanted: int) -> None:
        assert kept.tenure is not None
        if not self._is_handing_over(kept) and not kept.running.is_at_bound(kept.sequence):
            await self._reserve(kept, kept.tenure, min(wanted - 1, PREALLOCATED_MAX))

    async def _reserve(self, kept: _Kept, tenure: Tenure, wanted: int) -> None:
        """Try once to reserve ``wanted`` values and some more. Others may draw meanwhile."""
        sequence, running = kept.sequence, kept.running
        running.pace(sequence, self._coordinator.now())
        ahead, before = 0 if self._is_handing_over(kept) else running.ahead, running.remaining
        try:
            last, count = running.reach(sequence, wanted + ahead)
        except SequenceGeneratorLimitExceeded:
            if kept.tenure == tenure:
                raise
            last, count = running.last, 0  # Only a write tells whether it is still at its end.
        with running.writing():
            if await self._write(kept, tenure, last, is_called=True):
                running.remaining += count - before

    def _is_handing_over(self, kept: _Kept) -> bool:
        state = self._leader_of(kept.sequence.home)
        return state is not None and state.is_handing_over

    async def _write(
        self, kept: _Kept, tenure: Tenure | None, last: int, *, is_called: bool
    ) -> bool:
        """Compare and set. If another write came first, adopt its value and return False."""
        try:
            if tenure is not None and tenure != kept.tenure:
                await self._learn_of_fenced_epochs()
            value = kept.version, last, is_called
            is_written, stored = await self._stored.replace(kept.sequence, value)
        except SqlError:
            kept.tenure = None
            raise
        kept.version, kept.tenure = stored[0], tenure if is_written else None
        if not is_written:
            kept.running.set(stored[1], is_called=stored[2])
        return is_written

    # Giving back

    async def _give_back(self, kept: _Kept) -> None:
        """Store the exact value. This needs no lease: it fails if another leader has drawn."""
        running = kept.running
        while running.reserving is not None:
            await running.reserving.follow()
        if running.remaining:
            with running.writing():
                running.remaining = 0
                await self._write(kept, None, running.last, is_called=running.is_called)

    def _kept_in(self, group_id: int | None) -> list[_Kept]:
        group_at = self._routing.group_at
        return [k for k in self._kept.values() if group_id in (None, group_at(k.sequence.home))]

    def write_back(self, group_id: int | None = None) -> bool:
        """Begin to give back the reservations of a group, or of all; False if there are none."""
        reserved = [kept for kept in self._kept_in(group_id) if kept.running.remaining]
        for kept in reserved:
            in_background(self._timers, "sequences", self._give_back(kept))
        return bool(reserved)

    def is_writing(self, group_id: int | None = None) -> bool:
        """Tell whether a write is under way for a sequence of a group, or of any."""
        return any(kept.running.reserving is not None for kept in self._kept_in(group_id))

    def sweep(self, is_defined: Callable[[Sequence], bool]) -> None:
        """Forget dropped sequences, and give back those whose home has left or is about to."""
        for storage_id, kept in list(self._kept.items()):
            home, running = kept.sequence.home, kept.running
            if running.reserving is not None:
                continue
            if not is_defined(kept.sequence):
                del self._kept[storage_id]
                continue
            state = self._leader_of(home)
            has_left = state is None or not state.is_leading
            if running.remaining and (has_left or home in self._routing.wanted):
                in_background(self._timers, "sequences", self._give_back(kept))
            elif has_left:
                del self._kept[storage_id]


def setval_unknown() -> StatementCompletionUnknown:
    """Return the error (40003) of a ``setval`` that may have taken effect."""
    return StatementCompletionUnknown(
        "could not determine whether the sequence was set",
        detail="The leader of its home was lost before it answered.",
    )
