"""Transactions over several groups with one mistake each (docs/design/protocol.md): the world must notice.

Each is a subclass of the product's leader, oracle or coordinator, which knows nothing of it.
``CANARIES`` maps a name to a world whose nodes all make the mistake.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.metadata.oracle import pack_timestamp
from cluster.raft.core import RaftCore
from nodedb.kv.leader.commits import Commits
from nodedb.kv.leader.reads import Reads
from nodedb.kv.leader.state import LeaderState
from nodedb.kv.leader.validation import Validator
from nodedb.kv.log_commands import ForgetOutcomes, Intent
from nodedb.kv.replication.replicator import Replicator
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.txn.atomic_commit.two_phase_commit import TwoPhaseCommit
from tests.simulation.key_value import KeyValueCoordinator, KeyValueTransaction
from tests.simulation.node import make_replicator
from tests.simulation.oracle_host import OracleHost
from tests.simulation.transactions import (
    HastyWorld,
    TransactionMember,
    TransactionWorld,
    WatchedGroup,
    leader_with,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.leader.pending import Pending
    from nodedb.txn.participants import Level
    from tests.simulation.node import SimulatedMember


class EarlyPrepare(Commits):
    """Answers a prepare that is not durable yet (rule 21)."""

    async def _prepare(self, request: r.Prepare) -> r.Answer:
        answer: Waiter[r.Answer] = Waiter()

        async def prepare() -> None:
            answer.set_result(await super(EarlyPrepare, self)._prepare(request))

        Runner(prepare(), lambda error: error and answer.set_error(error)).step()
        pending = self._pending.get(request.transaction_id)
        if not answer.done and pending is not None and pending.keys == _keys(request):
            return r.Prepared(pending.bound)
        return await answer


class EarlyDecision(Commits):
    """Answers a decision that is not durable yet (rule 21)."""

    async def _decide(self, request: r.Decide) -> r.Ended:
        answer: Waiter[r.Ended] = Waiter()

        async def decide() -> None:
            answer.set_result(await super(EarlyDecision, self)._decide(request))

        Runner(decide(), lambda error: error and answer.set_error(error)).step()
        if not answer.done and request.transaction_id in self._records.intents:
            return r.Ended(request.commit_timestamp)
        return await answer


class HoldReleased(Commits):
    """Lets go of what was read once it is prepared (rule 10)."""

    async def _prepare(self, request: r.Prepare) -> r.Answer:
        answer = await super()._prepare(request)
        if isinstance(answer, r.Prepared):
            self._pending.holding.pop(request.transaction_id, None)
        return answer


class HoldVolatile(Validator):
    """Keeps what was read in memory only (rule 10)."""

    def intent(self, request: r.Prepare, pending: Pending) -> Intent:
        return msgspec.structs.replace(super().intent(request, pending), reads=(), ranges=())


class LocksVolatile(Validator):
    """Forgets with its leader what a prepared transaction has only locked (rule 27)."""

    def intent(self, request: r.Prepare, pending: Pending) -> Intent:
        return msgspec.structs.replace(super().intent(request, pending), locks=())


class OneGroupReadsNotHeld(Validator):
    """Holds nothing while a one-group commit asks for its timestamp (rule 1)."""

    def validate(self, request: r.Commit | r.Prepare) -> Pending:
        pending = super().validate(request)
        if isinstance(request, r.Commit):
            self._pending.holding.pop(request.transaction_id, None)
        return pending


class MarksFreedEarly(Commits):
    """Drops pending writes and read locks at the timestamp, before the entry is applied (rule 2)."""

    def _check_timestamp(self, timestamp: int, keys: Sequence[bytes]) -> None:
        for pending in self._pending:
            if pending.keys is keys:
                self._pending.remove(pending.transaction_id)


class LaterTerm(Commits):
    """Proposes in one term what it has validated in another (rule 3)."""

    def _check_term(self, term: int) -> None:
        pass


class WeakIgnoresHold(Validator):
    """Lets transactions that are not SERIALIZABLE write what others rely on (rule 9)."""

    def relying_on(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> Pending | None:
        if not request.reads and not request.ranges:
            return None
        return super().relying_on(request, keys)


class UnknownIsAborted(Commits):
    """Says that an unknown transaction was aborted, and writes no abort record (rule 19)."""

    async def abort(self, transaction_id: int, term: int) -> int:
        if transaction_id not in self._records.intents:
            return 0
        return await super().abort(transaction_id, term)


class RetryValidated(Commits):
    """Validates a repeated commit again instead of answering from the record (rule 17)."""

    async def _outcome_of(self, transaction_id: int) -> int | None:
        await super()._outcome_of(transaction_id)
        return None


class LockLeaseIgnored(Validator):
    """Relies on locks that may have been lost (rules 27, 28)."""

    def _check_lock_lease(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> None:
        pass


class IntentIgnored(Reads):
    """Reads past what is prepared (rule 7)."""

    async def _read(self, request: r.Read) -> r.Payloads:
        await self._state.enter()
        return r.Payloads([self._group.read(key, request.timestamp) for key in request.keys])


class AbsentIntentIgnored(Reads):
    """Does not see in a scan what is prepared on keys that are not there yet (rule 7)."""

    async def _scan(self, request: r.Scan) -> r.Items:
        await self._state.enter()
        items, bound = self._group.scan(
            request.start, request.end, request.timestamp, request.limit, reverse=request.reverse
        )
        return r.Items(items, bound)


class ServesWithoutLease(LeaderState):
    """Serves as long as it believes to lead (rule 37)."""

    async def enter(self) -> int:
        return self.serve()

    def serve(self) -> int:
        core = self.replicator.replicas[self.group.group_id].core
        if core.is_leader and core.applied_index >= core._term_start_index:
            if core.term != self.term:
                self._begin(core.term)
            return self.term
        return super().serve()


class ServesBeforeOwnEntry(RaftCore):
    """Serves once it is elected, before what it has inherited is applied (rule 4)."""

    def may_serve(self, now: float) -> bool:
        is_new = self.applied_index < self._term_start_index
        return self.is_leader and (is_new or super().may_serve(now))


class DecisionForgotten(WatchedGroup):
    """Keeps nothing of a decision that was dropped."""

    def apply(self, value: Any, index: int) -> Any:
        slices = super().apply(value, index)
        if isinstance(value, ForgetOutcomes):
            for transaction_id in value.transaction_ids:
                self.records._recent.pop(transaction_id, None)
        return slices


class OracleBelowWindow(OracleHost):
    """Starts at what the clock says, not at the end of the replicated window (rule 40)."""

    def __init__(self, replicator: Any, window: Any, clock: Any, timers: Any) -> None:
        del window
        super().__init__(replicator, lambda: pack_timestamp(1), clock, timers)


class DeposedOracle(OracleHost):
    """Gives timestamps as long as it believes to lead (rule 39)."""

    async def take(self, count: int = 1) -> int:
        core = self._replicator.replicas[METADATA_GROUP].core
        timestamps = self._timestamps if core.term == self._term else None
        if core.is_leader and timestamps is not None and not timestamps.is_ahead:
            return timestamps.allocate(count)
        return await super().take(count)


class StockedTimestamps(KeyValueCoordinator):
    """Asks for the next timestamp ahead of its use (rule 5)."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._stock: list[int] = []

    async def timestamp(self, seconds: float, count: int = 1) -> int:
        if not self._stock:
            self._stock.append(await super().timestamp(seconds, count))
        taken = self._stock.pop()
        self._stock.append(await super().timestamp(seconds, count))
        return taken


class ReadGroupsLeftOut(KeyValueTransaction):
    """Commits without the groups that it has only read (rule 8)."""

    def concerned(self) -> list[int]:
        return sorted({*self.writes, *self.lock_leases})


class EarlyTimestamp(TwoPhaseCommit):
    """Takes the commit timestamp before all have prepared."""

    async def prepare_all(self, groups: list[int], primary: int) -> int:
        try:
            timestamp = await self._coordinator._allocate()
        except r.Unanswered:
            return await super().prepare_all(groups, primary)
        await super().prepare_all(groups, primary)
        return timestamp


class BoundIgnored(TwoPhaseCommit):
    """Commits at or below what a leader has prepared it above."""

    async def _commit_timestamp(self, groups: list[int], bound: int) -> int:
        del bound
        return await super()._commit_timestamp(groups, 0)


class Hearsay(TransactionMember):
    """Hears every four seconds of timestamps up to the window's end, which no oracle has given."""

    def _look_after(self, count: int) -> None:
        if count % 16 == 0:
            self.newest.observe(self.machines[METADATA_GROUP].window)
        super()._look_after(count)


class HearsayWorld(HastyWorld):
    """No mistake: whoever coordinates has to cope with it."""

    member_type = Hearsay


class DecisionDropped(TwoPhaseCommit):
    """Has the decision forgotten before the others have confirmed it (rule 20)."""

    async def _finish(self, groups: list[int], primary: int, outcome: int) -> None:
        await self._coordinator.until_served(primary, r.Forget((self._participants.id,)), 10.0)
        await super()._finish(groups, primary, outcome)


class TimestampTaken(Commits):
    """Commits at a timestamp from before its pending writes (rule 72)."""

    async def _commit_timestamp(self, pending: Pending, deadline: float) -> int:
        return pending.bound


def _keys(request: r.Prepare) -> list[bytes]:
    return [key for _, key, _ in request.writes]


def _with_leader(kind: type) -> type[TransactionWorld]:
    class CanaryWorld(HastyWorld):
        leader_type = leader_with(kind)

    return CanaryWorld


def _with_oracle(kind: type[OracleHost]) -> type[TransactionWorld]:
    class CanaryWorld(HastyWorld):
        oracle_type = kind

    return CanaryWorld


def _with_coordinator(kind: type[KeyValueCoordinator]) -> type[TransactionWorld]:
    class CanaryWorld(HastyWorld):
        coordinator_type = kind

    return CanaryWorld


def _with_transaction(kind: type[KeyValueTransaction]) -> type[TransactionWorld]:
    class CanaryCoordinator(KeyValueCoordinator):
        async def begin(self, level: Level) -> KeyValueTransaction:
            return kind(self, await self.timestamp(10.0), level)

    return _with_coordinator(CanaryCoordinator)


def _with_commit(kind: type[TwoPhaseCommit]) -> type[TransactionWorld]:
    class CanaryTransaction(KeyValueTransaction):
        two_phase_commit = kind

    return _with_transaction(CanaryTransaction)


class DecisionDroppedWorld(_with_commit(DecisionDropped)):  # type: ignore[misc]
    group_type = DecisionForgotten


class BoundIgnoredWorld(_with_commit(BoundIgnored)):  # type: ignore[misc]
    member_type = Hearsay


class WithoutLeaseWorld(TransactionWorld):
    """Seeds rarely catch this one: ``test_deposed_leaders.py`` has a schedule that does."""

    leader_type = leader_with(ServesWithoutLease)


class OwnEntryWorld(HastyWorld):
    def make_replicator(self, node: SimulatedMember) -> Replicator:
        return make_replicator(node, _EarlyServing)


class _EarlyServing(Replicator):
    core_type = ServesBeforeOwnEntry


CANARIES: Final[dict[str, type[TransactionWorld]]] = {
    "prepare answered early": _with_leader(EarlyPrepare),
    "decision answered early": _with_leader(EarlyDecision),
    "hold released at prepare": _with_leader(HoldReleased),
    "hold volatile": _with_leader(HoldVolatile),
    "locks of prepared volatile": _with_leader(LocksVolatile),
    "one-group reads not held": _with_leader(OneGroupReadsNotHeld),
    "timestamp from before the marks": _with_leader(TimestampTaken),
    "marks freed with the timestamp": _with_leader(MarksFreedEarly),
    "proposal in a later term": _with_leader(LaterTerm),
    "weaker level ignores hold": _with_leader(WeakIgnoresHold),
    "unknown is aborted": _with_leader(UnknownIsAborted),
    "retried commit validated again": _with_leader(RetryValidated),
    "lock lease not checked": _with_leader(LockLeaseIgnored),
    "no wait for an intent": _with_leader(IntentIgnored),
    "no wait for an absent key's intent": _with_leader(AbsentIntentIgnored),
    "serves before its own entry": OwnEntryWorld,
    "oracle starts below the window": _with_oracle(OracleBelowWindow),
    "deposed oracle answers": _with_oracle(DeposedOracle),
    "timestamps in stock": _with_coordinator(StockedTimestamps),
    "read groups left out": _with_transaction(ReadGroupsLeftOut),
    "timestamp before the prepares": _with_commit(EarlyTimestamp),
    "commits below a prepare": BoundIgnoredWorld,
    "decision dropped early": DecisionDroppedWorld,
}
