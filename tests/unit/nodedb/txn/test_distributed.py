"""Timestamps of transactions over several groups: above every prepare, and from one oracle only."""

from __future__ import annotations

from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import Granted, TakeLocks
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner
from nodedb.txn.commit.decisions import Decisions
from nodedb.txn.groups.coordinator import COMMIT_SECONDS, Coordinator
from nodedb.txn.participants import Level
from sql.errors import SerializationFailure, StatementCompletionUnknown
from tests.simulation.key_value import KeyValueTransaction
from tests.unit.nodedb.txn.simulation import SimulatedNode, SimulatedTimers

FUTURE = 500


class Groups:
    """Two groups that grant everything; the second one has heard of a timestamp of the future."""

    def __init__(self, future: int) -> None:
        self.timers = SimulatedTimers()
        self.future = future
        self.given = 100
        self.told: list[r.Request] = []
        self.coordinator = Coordinator(
            self._ask, self._allocate, NewestTimestamp(), self.timers, self.timers.monotonic
        )

    async def _allocate(self) -> int:
        """The oracle: a hundred a second."""
        self.given = max(self.given + 1, 100 + int(self.timers.seconds * 100))
        return self.given

    async def _ask(self, group_id: int, request: r.Request, _payer: object = None) -> r.Answer:
        match request:
            case TakeLocks():
                return Granted(group_id, [(1, None) for _ in request.keys])
            case r.Stage():
                return r.Locked(group_id, [])
            case r.Prepare():
                return r.Prepared(self.future if group_id == 2 else 90)
            case r.Decide() | r.Finish():
                self.told.append(request)
                return r.Ended(request.commit_timestamp)
        return r.Done()

    def commit(self) -> list[int | BaseException]:
        """Write to both groups; the list has the outcome once it is there."""
        transaction = KeyValueTransaction(self.coordinator, 100, Level.READ_COMMITTED)
        transaction.is_long = True  # Only then does the coordinator take the commit timestamp.
        outcome: list[int | BaseException] = []

        async def run() -> None:
            await transaction.lock([(1, b"a"), (2, b"b")])
            transaction.put((1, b"a"), b"x", 1)
            transaction.put((2, b"b"), b"x", 2)
            outcome.append(await transaction.commit())

        Runner(run(), lambda error: outcome.append(error) if error else None).step()
        self.timers.run()
        return outcome

    def commit_one(self, *answers: r.Answer | None) -> BaseException:
        """Write to one group, whose leader answers the commit so; None: not at all."""
        left = list(answers)
        grant = self.coordinator.ask

        async def ask(group_id: int, request: r.Request, _payer: object) -> r.Answer:
            if not isinstance(request, r.Commit):
                return await grant(group_id, request)
            answer = left.pop(0)
            if answer is None:
                raise r.Unanswered("cut off")
            return answer

        self.coordinator.ask = ask
        transaction = KeyValueTransaction(self.coordinator, 100, Level.READ_COMMITTED)
        errors: list[BaseException] = []

        async def run() -> None:
            await transaction.lock([(1, b"a")])
            transaction.put((1, b"a"), b"x", 1)
            await transaction.commit()

        Runner(run(), lambda error: errors.append(error) if error else None).step()
        self.pass_time(1)
        (error,) = errors
        return error

    def pass_time(self, seconds: float) -> None:
        for _ in range(int(seconds * 100)):
            self.timers.advance(0.01)


def test_a_commit_is_above_every_prepare() -> None:
    """A group drops what is decided at or below its prepare, for it may be of before."""
    groups = Groups(FUTURE)
    outcome = groups.commit()
    assert not outcome, "the oracle is not there yet"
    groups.pass_time(5)
    (timestamp,) = outcome
    assert isinstance(timestamp, int)
    assert timestamp > FUTURE
    assert {request.commit_timestamp for request in groups.told} == {timestamp}  # type: ignore[union-attr]


def test_commit_is_aborted_when_no_timestamp_gets_above_its_prepares() -> None:
    groups = Groups(1 << 40)
    outcome = groups.commit()
    groups.pass_time(COMMIT_SECONDS + 1)
    (error,) = outcome
    assert isinstance(error, SerializationFailure)
    assert groups.told == [r.Finish(100, 0)] * 2


def test_only_the_coordinators_oracle_counts() -> None:
    """A statement without rows runs at any node, whose own oracle is ahead of the one that counts.

    Groups led there would prepare above it, and drop what the coordinator then decides.
    """
    node, groups = SimulatedNode(), Groups(0)
    manager = node.transactions
    decisions = Decisions(manager, groups.coordinator)
    manager.leader_term = 0
    groups.coordinator.newest.observe(1 << 30)
    assert decisions.fresh_timestamp() == decisions.fresh_timestamp() == 1 << 30
    assert groups.coordinator.newest.value == 1 << 30
    manager.leader_term = 1
    assert 1 << 30 < decisions.fresh_timestamp() == groups.coordinator.newest.value


def test_fenced_coordinator_reports_an_unanswered_commit_as_unknown() -> None:
    fenced = r.Refused(r.FENCED)
    assert isinstance(Groups(0).commit_one(fenced), LeaderChanged), "surely not committed"
    assert isinstance(Groups(0).commit_one(None, fenced), StatementCompletionUnknown)
    # This leader has looked for it in its log.
    assert isinstance(Groups(0).commit_one(None, r.Refused(r.LOCK_LEASE_OVER)), LeaderChanged)
