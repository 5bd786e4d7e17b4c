"""Deadlock detection across processes, over row, table and global locks (PROTOCOL rule 79).

A process that sees a lasting wait in one of its lock tables asks the metadata leader for a search.
The leader has all processes report their waits (``nodedb.txn.locking.wait_graph``). If it finds a
cycle, it confirms it by a second round. The youngest transaction of a confirmed cycle gets 40P01
from its own process, if it is still in the same wait. A cycle that exists only because of the order
of a queue needs no victim: one of its sessions asks again, from the front of the queue.

Nothing is remembered between searches, so a lost message or leader only delays the next one.
Searches that find nothing become rarer, and a process that does not answer is left out.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol, assert_never

import msgspec

from nodedb.kv.locks.waits import deadlock_error
from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.supervised import SupervisedTask
from nodedb.txn.groups.concurrent import gather
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.locking.wait_graph import ReportedTransaction, WaitGraph, WaitReport, reported_line
from nodedb.txn.locking.waiting import QueueDeadlock
from sql.errors import DeadlockDetected

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.locks.table import LockRequest, LockTable
    from nodedb.txn.locking.waiting import LockWaits
    from nodedb.txn.transaction import Transaction

PAUSE_SECONDS_MIN: Final = 0.01
PAUSE_SECONDS_MAX: Final = 0.4
"""The longest pause between two checks. A wait that both checks see triggers a search."""


class SearchCycles(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """Asks the metadata leader to search. It answers with its total number of victims."""


class ReportWaits(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """The answer is a ``WaitReport``."""


class FailWait(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """A transaction is the victim, if it is in this wait still.

    With ``may_overtake`` it goes to the front of its queue instead. A process that does not know
    this field fails the wait, which ends the cycle too.
    """

    transaction_id: int
    wait_number: int
    detail: str
    hint: str
    where: str
    may_overtake: bool = False


class AskUnwritten(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """Asks which keys of some (key, transaction name) pairs are locked but not written."""

    locks: list[tuple[bytes, int]]


WaitQuestion = SearchCycles | ReportWaits | FailWait | AskUnwritten
_questions: Final[msgspec.msgpack.Decoder[WaitQuestion]] = msgspec.msgpack.Decoder(WaitQuestion)
_reports: Final = msgspec.msgpack.Decoder(WaitReport)
_encode: Final = msgspec.msgpack.encode


class WaitPeers(Protocol):
    """The way to the processes, this one included."""

    def live_epochs(self) -> dict[int, int]:
        """Return the live epochs by node."""

    def leader_id(self) -> int:
        """Return the presumed metadata leader, or 0 if none is known."""

    async def call(self, node_id: int, payload: bytes) -> bytes | None:
        """Ask once; None if no answer comes soon."""


class Deadlocks:
    """One process's deadlock detector. Implements ``nodedb.txn.locking.waiting.ClusterWaits``."""

    def __init__(
        self,
        waits: LockWaits,
        running: Callable[[], list[Transaction]],
        leaders: Mapping[int, GroupLeader],
        peers: WaitPeers,
    ) -> None:
        self._waits = waits
        self._running = running
        self._leaders = leaders
        self._peers = peers
        self._watching = SupervisedTask(waits.timers, "deadlock detection", self._look)
        self._is_searching = False
        self._pause = PAUSE_SECONDS_MIN
        self._seen: set[LockRequest] = set()
        self._victim_count = 0
        self._told_count = b""
        self._numbers: dict[object, int] = {}
        """The numbers of the waits in the last report."""
        self._wait_count = 0

    # Watching the waits in this process

    def note_wait(self) -> None:
        """Watch this process's lock tables until no transaction waits in them."""
        self._watching.schedule(self._pause)

    def _look(self) -> None:
        tables = [*self._own_tables(), *(leader.state.locks for leader in self._led())]
        before, self._seen = self._seen, {each for table in tables for each in table.waiting()}
        if not before.isdisjoint(self._seen):
            in_background(self._waits.timers, "deadlock search", self._ask_for_search())
        if self._seen:
            self._pause = min(2 * self._pause, PAUSE_SECONDS_MAX)
            self.note_wait()
        else:
            self._pause = max(self._pause / 4, PAUSE_SECONDS_MIN)

    async def _ask_for_search(self) -> None:
        count = await self._peers.call(self._peers.leader_id(), _encode(SearchCycles()))
        if count is not None and count != self._told_count:
            self._told_count, self._pause = count, PAUSE_SECONDS_MIN  # More may follow.

    def _own_tables(self) -> list[LockTable]:
        return [table for tables in self._waits.tables for table in tables()]

    def _led(self) -> list[GroupLeader]:
        return [leader for leader in self._leaders.values() if leader.state.is_leading]

    # Asking

    async def graph(self) -> WaitGraph:
        """Have all live processes report, and return the wait graph."""
        return await self._round(self._peers.live_epochs())

    async def _round(self, node_ids: Iterable[int]) -> WaitGraph:
        question, asked = _encode(ReportWaits()), list(node_ids)
        answers = await gather([self._peers.call(node_id, question) for node_id in asked])
        reports = {n: _reports.decode(each) for n, each in zip(asked, answers, strict=True) if each}
        return WaitGraph(reports, self._waits.locks.names)

    async def written(self, lockers: list[tuple[bytes, int, int]]) -> set[bytes]:
        """Return the keys of (key, epoch, transaction) that may be written, and not only locked."""
        found = {key for key, _, _ in lockers}
        for node_id, epoch in self._peers.live_epochs().items():
            locks = [(key, name) for key, its_epoch, name in lockers if its_epoch == epoch]
            if locks and (answer := await self._peers.call(node_id, _encode(AskUnwritten(locks)))):
                found -= msgspec.msgpack.decode(answer, type=set[bytes])
        return found

    async def _search(self) -> None:
        first = await self.graph()
        if next(first.cycles(first.waits()), None) is None:
            return
        graph, waiting = await self._confirmed(first)
        failing = []
        for cycle, may_overtake in graph.cycles(waiting):
            owner = graph.sessions[int(cycle[0].owner.deadlock_name)]
            error, number = deadlock_error(cycle, cycle[0], graph), owner.transaction.wait_number
            fail = FailWait(
                owner.started, number, error.detail, error.hint, error.where, may_overtake
            )
            failing.append(self._peers.call(owner.node_id, _encode(fail)))
        self._victim_count += len(failing)
        await gather(failing)

    async def _confirmed(self, first: WaitGraph) -> tuple[WaitGraph, set[int]]:
        """Return a second round of reports, and the sessions that have waited throughout."""
        second = await self._round(first.node_ids)
        return second, second.waiting_since(first)

    # Answering

    async def answer(self, payload: bytes) -> bytes:
        """Answer a process's question."""
        match question := _questions.decode(payload):
            case SearchCycles():
                if not self._is_searching:
                    self._is_searching = True
                    try:
                        await self._search()
                    finally:
                        self._is_searching = False
                return _encode(self._victim_count)
            case ReportWaits():
                return _encode(self.report())
            case FailWait():
                self._fail(question)
                return b""
            case AskUnwritten():
                named = {
                    t.participants.id: t for t in self._running() if t.participants and t.is_active
                }
                locks = question.locks
                return _encode(
                    [k for k, n in locks if n in named and k not in named[n].buffer.writes]
                )
            case _ as unreachable:
                assert_never(unreachable)

    def waited_seconds(self) -> dict[int, float]:
        """Return for how long this process's sessions have waited for rows, by process id."""
        now = self._waits.clock.monotonic()
        waits = (
            (each.process_id, each.participants and each.participants.wait)
            for each in self._running()
        )
        return {process_id: now - wait.since for process_id, wait in waits if wait}

    def report(self) -> WaitReport:
        """Return this process's transactions, and the queues in its lock tables."""
        lines = [reported_line(lock) for table in self._own_tables() for lock in table.contended()]
        for leader in list(self._led()):  # A read that meets damage ends a lead.
            for lock in leader.state.locks.contended():
                assert isinstance(lock.resource, bytes)
                lines.append(reported_line(lock, is_there=_has_row(leader, lock.resource)))
        running, before = self._running(), self._numbers
        self._numbers = {}
        for wait in filter(None, map(self._wait_of, running)):
            self._wait_count += 1
            self._numbers[wait] = before.get(wait, self._wait_count)
        clock = self._waits.clock
        origin_us = clock.wall_us() - int(clock.monotonic() * 1e6)
        return WaitReport([self._reported(each, origin_us) for each in running], lines)

    def _wait_of(self, transaction: Transaction) -> object | None:
        """Return what stands for a transaction's wait; None too while it gives locks back."""
        participants, waiter = transaction.participants, transaction.interrupts.waiter
        is_releasing = transaction.process_id in self._waits.releasing
        if (
            waiter is None
            or waiter.done
            or is_releasing
            or (participants and participants.unlocking_count)
        ):
            return None
        return waiter if participants is None or participants.wait is None else participants.wait

    def _reported(self, transaction: Transaction, origin_us: int) -> ReportedTransaction:
        participants = transaction.participants
        wait = None if participants is None else participants.wait
        return ReportedTransaction(
            transaction.process_id,
            transaction.id,
            0 if participants is None else participants.id,
            self._waits.locks.names.database_id(transaction),
            origin_us + int(transaction.began * 1e6),
            transaction.is_expendable,
            self._numbers.get(self._wait_of(transaction), 0),
            0 if wait is None else wait.request.number,
            0 if wait is None else origin_us + int(wait.since * 1e6),
            "" if wait is None else wait.purpose,
        )

    def _fail(self, fail: FailWait) -> None:
        victim = next((each for each in self._running() if each.id == fail.transaction_id), None)
        if victim is None or self._numbers.get(self._wait_of(victim)) != fail.wait_number:
            return
        waiter = victim.interrupts.waiter
        assert waiter is not None
        if not fail.may_overtake:
            self._waits.count_deadlock(victim)
        kind = QueueDeadlock if fail.may_overtake else DeadlockDetected
        waiter.set_error(
            kind("deadlock detected", detail=fail.detail, hint=fail.hint, where=fail.where)
        )


def _has_row(leader: GroupLeader, key: bytes) -> bool:
    """Count a damaged row as there: a wait for it must not hide all other waits."""
    try:
        return leader.group.newest(key) is not None
    except DamagedValue:
        return True
