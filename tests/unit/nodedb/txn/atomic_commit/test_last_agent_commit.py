"""The last group of a transaction decides; the others are told only what is sure."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ROW_EXCLUSIVE
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.coordination.kinds import distributed_coordination
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.participants import Level
from sql.errors import CannotConnectNow, StatementCompletionUnknown
from tests.simulation.key_value import KeyValueTransaction
from tests.unit.nodedb.txn.simulation import SimulatedNode, SimulatedTimers

NAME, ISSUED, FRESH, COMMITTED = 5, 10, 20, 30


class Script:
    """A commit in groups 1 and 2. The last answer to a kind of request stays; None: no answer."""

    def __init__(self, **answers: list[r.Answer | None]) -> None:
        self.answers = {
            "Prepare": [r.Prepared(ISSUED)],
            "Commit": [r.Ended(COMMITTED)],
            "Finish": [r.Ended(COMMITTED)],
            "Forget": [r.Done()],
        } | answers
        self.fresh = FRESH
        self.asked: list[tuple[int, r.Request]] = []
        timers, newest = SimulatedTimers(), NewestTimestamp()
        newest.observe(ISSUED)
        coordinator = Coordinator(self._ask, self._allocate, newest, timers, timers.monotonic)
        participants = KeyValueTransaction(coordinator, NAME, Level.READ_COMMITTED)
        participants.lock_leases = {1: 1, 2: 1}
        self.commit = LastAgentCommit(
            coordinator, participants, {1: [(0, b"a", b"x")], 2: [(0, b"b", b"x")]}
        )
        self.timers, self.coordinator, self.participants = timers, coordinator, participants
        for _ in range(150):
            timers.advance(0.1)
        self.steps = [f"{type(request).__name__} {group_id}" for group_id, request in self.asked]

    async def _allocate(self) -> int:
        return self.fresh

    async def _ask(self, group_id: int, request: r.Request, _payer: object = None) -> r.Answer:
        self.asked.append((group_id, request))
        left = self.answers[type(request).__name__]
        answer = left.pop(0) if len(left) > 1 else left[0]
        if answer is None:
            raise r.Unanswered("cut off")
        return answer


def test_the_group_that_was_locked_last_is_not_prepared() -> None:
    script = Script()
    assert script.commit.value == COMMITTED
    assert script.steps == ["Prepare 1", "Commit 2", "Finish 1", "Forget 2"]


def test_a_decision_stays_that_is_not_confirmed() -> None:
    script = Script(Finish=[None])
    assert script.commit.value == COMMITTED
    assert "Forget 2" not in script.steps


@pytest.mark.parametrize(
    ("answers", "error"),
    [
        ({"Prepare": [r.Refused(r.CONFLICT)]}, SurelyNotCommitted),
        ({"Prepare": [None]}, CannotConnectNow),
        ({"Commit": [None, r.Ended(0)]}, SurelyNotCommitted),
        ({"Commit": [None, r.Refused(r.LOCK_LEASE_OVER)]}, SurelyNotCommitted),
        ({"Commit": [r.Refused(r.FENCED)]}, SurelyNotCommitted),
        ({"Commit": [r.Refused(r.NOT_SERVED)]}, CannotConnectNow),
    ],
)
def test_prepares_are_aborted_when_the_commit_has_certainly_failed(
    answers: dict, error: type
) -> None:
    script = Script(**answers)
    assert isinstance(script.commit.error, error)
    assert script.asked[-1] == (1, r.Finish(NAME, 0))


@pytest.mark.parametrize(
    "then", [None, r.Refused(r.NOT_SERVED), r.Refused(r.FENCED), r.Ended(r.FORGOTTEN)]
)
def test_unknown_outcome_is_left_to_the_participants(then: r.Answer | None) -> None:
    script = Script(Commit=[None, then])
    assert isinstance(script.commit.error, StatementCompletionUnknown)
    assert "Finish 1" not in script.steps


def test_a_request_from_before_the_term_is_renewed_and_keeps_its_age() -> None:
    script = Script(Commit=[r.Refused(r.BEFORE_TERM), r.Ended(COMMITTED)])
    assert script.commit.value == COMMITTED
    tries = [(q.issued, q.renewed) for _, q in script.asked if isinstance(q, r.Commit)]
    assert tries == [(ISSUED, ISSUED), (ISSUED, FRESH)]


def test_the_tables_of_an_unknown_commit_stay_locked_while_it_may_get_a_timestamp() -> None:
    script = Script(Commit=[None])
    manager, table_id = SimulatedNode().transactions, 16384
    router = SimpleNamespace(coordinator=script.coordinator, running=manager)
    manager.use(distributed_coordination(router, None, None))
    transaction = manager.begin(1, Interrupts())
    transaction.participants = script.participants
    assert manager.locks.try_acquire(transaction, table_id, ROW_EXCLUSIVE)
    manager.end_commit(transaction, script.commit.error)
    manager.rollback(transaction)
    for _ in range(60):
        script.timers.advance(1)
    assert not manager.locks.is_free(table_id, ACCESS_EXCLUSIVE)
    script.fresh = script.asked[-1][1].open_until + 1
    script.timers.advance(1)
    assert manager.locks.is_free(table_id, ACCESS_EXCLUSIVE)
