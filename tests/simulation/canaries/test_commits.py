"""Canaries of the commit protocol. A name begins with the number of the rule that is broken."""

from functools import partial

import pytest
from msgspec.structs import replace

from nodedb.kv.leader.commit_batcher import CommitBatcher
from nodedb.kv.leader.commits import Commits
from nodedb.kv.leader.local_calls import LocalCalls
from nodedb.kv.leader.read_modify_write import NEVER_HELD, completed
from nodedb.kv.leader.recovery import Recovery
from nodedb.kv.leader.state import LeaderState
from nodedb.kv.leader.validation import Validator
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.kv.log_commands import ForgetOutcomes, OneGroupCommit
from nodedb.kv.requests import request as r
from nodedb.kv.transactions.outcomes import TransactionRecords
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.storage.row_codec import decode_stored, encode_stored
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.atomic_commit.two_phase_commit import TwoPhaseCommit
from nodedb.txn.participants import Level, Participants
from nodedb.txn.sharding import routed_commit
from sql.catalog.changes import CatalogChange
from tests.lib.small_cluster import Task
from tests.simulation.canaries.cluster_scene import (
    A2,
    HALF,
    LEFT,
    LOST,
    MISSED,
    A,
    B,
    ClusterScene,
    part,
    read,
)
from tests.simulation.canaries.table import SEED, Canary, each_of, nothing, nothing_awaited, require
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, append

STALE = "commits after its read was overwritten"
ROWS = [A + bytes((number,)) for number in range(20)]
ENTRY = A[:4] + b"\0\2entry"
"""A key of another index of the table of ``A``."""


def _await_timestamp(scene, transaction, *, answers=False):
    """Let a commit in group 2 get as far as its request to the oracle. Later requests pass."""
    hold = scene.hold(r.TakeTimestamps, sender=scene.near, answers=answers)
    commit = Task(transaction.commit())
    scene.until(lambda: scene.leader_of(2).pending.get(transaction.id))
    scene.pass_time(0.1)
    hold.close()
    assert hold.held
    assert not commit.done
    return hold, commit


def _relying(scene, relied_on, written):
    transaction = scene.begin(level=Level.SERIALIZABLE)
    scene.do(read(transaction, relied_on))
    scene.do(append(transaction, written, b"a"))
    return transaction


def _hurry_recovery(scene):
    for group_id in (2, 3):
        scene.leader_of(group_id).state.overdue_seconds = 0.2


# What is answered is durable


def a_leader_dies_with_the_only_copy(kind, group_id, scene):
    """The entry of a long commit's request reaches no follower."""
    request = scene.hold(kind, group_id)
    commit = scene.start_commit(scene.appending(b"a", A, B), is_long=True)
    scene.until(lambda: request.held)
    entries = scene.hold_entries(group_id)
    request.release()
    scene.pass_time(0.1)
    scene.newest_leader(group_id).crash(power_loss=True)
    entries.close()
    is_committed = scene.outcome(commit) == "ok"
    for key in (A, B):
        scene.expect(key, b"a" if is_committed else None)


def one_of_two_local_logs_is_not_replicated(scene):
    scene.lead(2, scene.leader)
    transaction, entries = scene.appending(b"a", X, A), scene.hold_entries(2)
    commit = scene.start_until(entries, transaction.commit())
    scene.pass_time(0.1)
    assert not commit.done
    scene.leader.crash(power_loss=True)
    entries.close()
    scene.until(lambda: scene.near.manager.leader_term or scene.far.manager.leader_term)
    scene.expect_equal(X, A, at=scene.near)


def an_answer_is_lost(scene):
    transaction = scene.appending(b"a", A)
    answer = scene.hold(r.Commit, answers=True)
    commit = scene.start_until(answer, transaction.commit())
    answer.close()
    scene.near.transport.close()
    outcome = scene.outcome(commit)
    scene.expect(A, b"a")
    require(outcome == "ok", f"has committed, and is told {outcome}")


# What was read or locked stays as it is


def a_prepared_read_is_overwritten(scene, *, level=Level.SERIALIZABLE, changes_leader=False):
    """Each of two transactions reads what the other one writes."""
    first, second = _relying(scene, A, B), scene.begin(level=level)
    scene.do(read(second, B))
    decision = scene.hold(r.Commit, 3)
    commit = scene.start_until(decision, first.commit())
    if changes_leader:
        scene.lead(2, scene.far)
    scene.do(append(second, A, b"b"))
    overwrite = Task(second.commit())
    scene.pass_time(0.2)
    decision.release()
    timestamp = scene.result(commit)
    require(scene.outcome(overwrite) != "ok" or overwrite.value > timestamp, STALE)


def a_read_is_overwritten_while_the_oracle_is_asked(scene):
    second = scene.appending(b"b", A2)
    oracle, commit = _await_timestamp(scene, _relying(scene, A2, A))
    overwrite = Task(second.commit())
    scene.pass_time(0.2)
    oracle.release()
    require(scene.result(commit) < scene.result(overwrite), STALE)


def a_read_in_another_group_is_overwritten(scene, *, is_long=False):
    transaction = _relying(scene, A, B)
    scene.append(b"b", A)
    require(scene.outcome(scene.start_commit(transaction, is_long=is_long)) == "40001", STALE)


def a_read_of_a_catalog_change_is_overwritten(scene):
    transaction = scene.begin(level=Level.SERIALIZABLE)
    scene.do(read(transaction, A))
    transaction.catalog_change = CatalogChange().encode
    scene.append(b"b", A)
    require(scene.outcome(Task(transaction.commit())) == "40001", STALE)


def a_prepared_lock_meets_a_new_leader(scene, *, is_long=False):
    transaction = scene.begin()
    scene.do(transaction.lock([(0, A)], ROW_KEY_SHARE))
    for key in (ENTRY, B):
        scene.do(append(transaction, key, b"a"))
    decision = scene.hold((r.Commit, r.Decide))
    commit = scene.start_commit(transaction, is_long=is_long)
    scene.until(lambda: decision.held)
    scene.lead(2, scene.far)
    locking = Task(scene.begin().lock([(0, A)]))
    scene.pass_time(0.2)
    require(not locking.done, "locks what another has locked and prepared")
    decision.release()
    assert (scene.outcome(commit), scene.outcome(locking)) == ("ok", "ok")


def a_lock_is_lost_with_its_leader(scene):
    transaction = scene.appending(b"a", A)
    scene.lose_locks(2, scene.far)
    scene.append(b"b", A)
    scene.outcome(Task(transaction.commit()))
    scene.expect(A, b"b")


def a_lock_is_lost_before_a_commit_in_one_step(scene):
    """The coordinator leads the group when it locks, and again when it commits."""
    scene.lead(2, scene.leader)
    transaction = scene.appending(b"a", A)
    scene.lose_locks(2, scene.far)
    scene.append(b"b", A)
    scene.lead(2, scene.leader)
    scene.outcome(Task(transaction.commit()))
    scene.expect(A, b"b")


def a_leader_goes_and_returns_while_the_oracle_is_asked(scene):
    oracle, commit = _await_timestamp(scene, scene.appending(b"a", A))
    scene.lose_locks(2, scene.far)
    scene.append(b"b", A)
    scene.lead(2, scene.near)
    oracle.release()
    scene.outcome(commit)
    scene.pass_time(0.1)
    scene.expect(A, b"b")


def test_a_commit_whose_locks_are_claimed_goes_first_at_the_next_leader():
    scene = ClusterScene(SEED)
    _, commit = _await_timestamp(scene, scene.appending(b"a", A))
    scene.lead(2, scene.far)
    scene.append(b"b", A)
    assert scene.outcome(commit) == "ok"
    scene.expect(A, b"ab")


# Timestamps


def a_commit_is_read_before_it_is_applied(scene, key=A, group_id=2):
    transaction, entries = scene.appending(b"a", key), scene.hold_entries(group_id)
    commit = scene.start_until(entries, transaction.commit())
    reader = scene.snapshot(scene.far)
    reading = Task(read(reader, key))
    scene.pass_time(0.1)
    entries.release()
    assert scene.result(commit) <= reader.snapshot
    require(scene.result(reading) == [b"a"], MISSED)


def a_commit_comes_after_a_read(scene):
    transaction, request = scene.appending(b"a", A), scene.hold(r.Commit)
    commit = scene.start_until(request, transaction.commit())
    reader = scene.snapshot()
    assert scene.do(read(reader, A)) == [None]
    request.release()
    scene.result(commit)
    require(scene.do(read(reader, A)) == [None], MISSED)


def a_commit_follows_one_that_has_asked_the_oracle(scene):
    second = scene.appending(b"b", A)
    oracle, first = _await_timestamp(scene, scene.appending(b"a", A2), answers=True)
    reader = scene.snapshot()
    assert scene.do(read(reader, A)) == [None]
    commit = Task(second.commit())
    scene.until(lambda: commit.done or scene.leader_of(2).pending.get(second.id))
    oracle.release()
    assert (scene.outcome(first), scene.outcome(commit)) == ("ok", "ok")
    require(scene.do(read(reader, A)) == [None], MISSED)


def a_row_is_read_before_its_prepare(scene):
    prepare = scene.hold(r.Prepare, 3)
    commit = scene.start_commit(scene.appending(b"a", A, B), is_long=True)
    scene.until(lambda: prepare.held)
    reader = scene.snapshot()
    assert scene.do(read(reader, B)) == [None]
    prepare.release()
    require(scene.outcome(commit) == "ok", f"an undisturbed commit ends with {commit.outcome}")
    require(scene.do(read(reader, A, B)) == [None, None], MISSED)
    scene.expect(B, b"a")


def a_participant_has_heard_of_a_future_timestamp(scene):
    """That happens after the loss of an oracle whose window was not durable."""
    prepare = scene.hold(r.Prepare, 3)
    transaction = scene.appending(b"a", A, B)
    commit = scene.start_commit(transaction, is_long=True)
    scene.until(lambda: prepare.held and transaction.id in scene.near.machines[2].records.intents)
    scene.far.router.coordinator.newest.observe(scene.newest_given + (500 << 18))
    prepare.release()
    scene.result(commit)
    scene.pass_time(1)
    scene.expect_equal(A, B)


# One outcome


def the_primary_is_asked_before_it_knows(scene, *, is_long=False):
    """Group 3 has prepared, and gives up waiting before the request to group 2 arrives."""
    _hurry_recovery(scene)
    late = scene.hold((r.Commit, r.Prepare), 2)
    transaction = scene.appending(b"a", B, A)
    commit = scene.start_commit(transaction, is_long=is_long)
    scene.until(lambda: scene.outcomes.get(transaction.id) == 0)
    late.release()
    assert scene.outcome(commit) == "40001"
    assert scene.read(A, B) == [None, None]


def a_participant_asks_for_the_decision(scene, *, is_long=False):
    """Group 3 is not told, and asks when the primary has nothing in its memory, as after a start."""
    _hurry_recovery(scene)
    telling, asking = scene.hold(r.Finish, 3), scene.hold(r.Status, 2)
    transaction = scene.appending(b"a", B, A)
    scene.start_commit(transaction, is_long=is_long)
    scene.until(lambda: scene.outcomes.get(transaction.id) and telling.held and asking.held)
    scene.near.machines[2].records._recent.clear()
    asking.release()
    scene.expect_equal(A, B)


def a_participant_cannot_confirm_the_decision(scene):
    """Group 3 answers as a leader does that loses its lead while it logs the outcome."""
    _hurry_recovery(scene)
    asking, requests = scene.hold(r.Status, 2), scene.far.groups.calls.requests
    answer, senders = requests._answer, set()

    def in_doubt(group_id, request, epoch, last_cutover, reply, *rest, **how):
        if group_id != 3 or not isinstance(request, r.Finish):
            return answer(group_id, request, epoch, last_cutover, reply, *rest, **how)
        senders.add(epoch)
        return reply(r.Ended(r.UNKNOWN))

    requests._answer = in_doubt
    scene.start_commit(scene.appending(b"a", B, A))
    scene.until(lambda: senders - {scene.leader.manager.epoch} and asking.held)
    scene.pass_time(0.2)
    scene.near.machines[2].records._recent.clear()
    asking.release()
    scene.expect_equal(A, B)


async def _telling_without_listening(recovery, transaction_id, timestamp, groups, term):
    for group_id in set(groups) - {recovery._group.group_id}:
        await recovery._ask(group_id, r.Finish(transaction_id, timestamp))
    await recovery._state.propose(ForgetOutcomes((transaction_id,)), term)


# Optimistic writes


def _optimistic(scene, payload, expected, modifications=()):
    async def commit():
        writes = {2: [(place_of(A), A, payload)]}
        leaders, conditions = scene.leader.router.coordinator, {2: [(A, expected)]}
        await LastAgentCommit(leaders, participants, writes, conditions, modifications)

    participants = scene.begin().participants
    return Task(commit())


def a_presumed_value_has_changed(scene):
    scene.append(b"a", A)
    scene.outcome(_optimistic(scene, b"b", None))
    scene.expect(A, b"a")


def an_edit_meets_a_locked_increment(scene, *, is_locked_first):
    def lock():
        ((_, payload),) = scene.do(locker.lock([(0, A)]))
        locker.put((0, A), encode_stored((decode_stored(payload)[0] + 1,)), 0)

    scene.append(encode_stored((0,)), A)
    locker = scene.begin()
    if is_locked_first:
        lock()
    edit = _optimistic(scene, encode_stored((1,)), NEVER_HELD, ((0, 64),))
    scene.pass_time(0.1)
    if not is_locked_first:
        lock()
    scene.do(locker.commit())
    count = 1 + (scene.outcome(edit) == "ok")
    scene.expect(A, encode_stored((count,)))


# Long commits


def a_long_commit_changes_its_leader(scene):
    telling = scene.hold(r.Finish, 3)
    scene.start_commit(scene.appending(b"a", A, B), is_long=True)
    scene.until(lambda: telling.held)
    scene.lead(3, scene.near)
    reading = Task(read(scene.snapshot(), A, B))
    scene.pass_time(0.1)
    telling.release()
    require(scene.result(reading) == [b"a", b"a"], HALF)


def a_long_commit_loses_its_coordinator(scene):
    prepare = scene.hold(r.Prepare)
    scene.start_commit(scene.appending(b"a", A, B), is_long=True)
    scene.until(lambda: prepare.held)
    assert scene.near.machines[2].chunks.counts
    scene.crash(scene.leader, power_loss=False, down_seconds=0.1)
    scene.expect_nothing_left()


def _apply_some_chunks(scene):
    def is_amid():
        return any(
            each.chunk_count > 1 for each in scene.near.machines[2].records.applying.values()
        )

    scene.start_commit(scene.appending(b"a", *ROWS), is_long=True)
    scene.until(is_amid)


def rows_are_read_between_the_chunks(scene):
    _apply_some_chunks(scene)
    scene.expect_equal(*ROWS)


def everybody_restarts_between_the_chunks(scene):
    _apply_some_chunks(scene)
    for node in scene.nodes.values():
        node.replicator.commit()
        scene.crash(node, power_loss=False, down_seconds=0.1)
    scene.pass_time(0.2)
    scene.until(lambda: scene.leader.serving.may_serve and scene.newest_leader(2))
    scene.expect_nothing_left()
    scene.expect_equal(*ROWS)
    scene.expect(ROWS[-1], b"a")


# Mistakes


def _started(work):
    answer = Waiter()

    async def run():
        answer.set_result(await work)

    Runner(run(), lambda error: error and answer.set_error(error)).step()
    return answer


class EarlyPrepare(Commits):
    async def _prepare(self, request):
        answer = _started(super()._prepare(request))
        pending = self._pending.get(request.transaction_id)
        return await answer if answer.done or pending is None else r.Prepared(pending.bound)


class EarlyDecision(Commits):
    async def _decide(self, request):
        answer = _started(super()._decide(request))
        return await answer if answer.done else r.Ended(request.commit_timestamp)


class RetryValidated(Commits):
    async def _outcome_of(self, transaction_id):
        await super()._outcome_of(transaction_id)


class HoldReleased(Validator):
    def prepared(self, pending, primary, term):
        self._pending.holding.pop(pending.transaction_id, None)
        return super().prepared(pending, primary, term)


class HoldVolatile(Validator):
    def intent(self, request, pending):
        return replace(super().intent(request, pending), reads=(), ranges=())


class LocksVolatile(Validator):
    def intent(self, request, pending):
        return replace(super().intent(request, pending), locks=())


class LockedSpansVolatile(Validator):
    def intent(self, request, pending):
        return super().intent(replace(request, locked=()), pending)


class OneGroupReadsNotHeld(Validator):
    def validate(self, request):
        pending = super().validate(request)
        if isinstance(request, r.Commit):
            self._pending.holding.pop(request.transaction_id, None)
        return pending


class WeakIgnoresHold(Validator):
    def relying_on(self, request, keys):
        return super().relying_on(request, keys) if request.reads or request.ranges else None


class LaterTerm(CommitBatcher):
    async def _number_all(self, asking, commits, term):
        timestamp = Waiter()
        timestamp.set_result(await asking)
        for _, pending, _ in commits:
            if self._pending.get(pending.transaction_id) is None:
                self._pending.add(pending)
        await super()._number_all(timestamp, commits, term)


class PendingWritesFreedEarly(CommitBatcher):
    def _add_step(self, step, writes):
        super()._add_step(step, writes)
        if isinstance(step[0], OneGroupCommit):
            self._pending.remove(step[0].transaction_id)


class JoinsWhatHasLeft(CommitBatcher):
    def number(self, request, pending, reply):
        if self._asking is None or not self._validated:
            super().number(request, pending, reply)
            return
        pending.bound = self._validated[0][1].bound
        self._validated.append((request, pending, reply))


class TakesTheSendersTimestamp(CommitBatcher):
    def number(self, request, pending, reply):
        brought, pending.bound = Waiter(), request.renewed
        brought.set_result(request.renewed + 1)
        _started(self._number_all(brought, [(request, pending, reply)], self._state.term))


class EarlyTimestamp(TwoPhaseCommit):
    async def prepare_all(self, groups, primary):
        timestamp = await self._coordinator.timestamp(10)
        await super().prepare_all(groups, primary)
        return timestamp


class BoundIgnored(TwoPhaseCommit):
    async def _commit_timestamp(self, groups, _bound):
        return await super()._commit_timestamp(groups, 0)


class UnknownIsAborted(Commits):
    async def abort(self, transaction_id, term):
        is_known = transaction_id in self._records.intents
        return await super().abort(transaction_id, term) if is_known else 0


class DecisionDropped(TwoPhaseCommit):
    async def _finish(self, groups, primary, outcome):
        await self._coordinator.tell(primary, r.Forget((self._participants.id,)))
        await super()._finish(groups, primary, outcome)


class NoDecision(CommitBatcher):
    def number(self, request, pending, reply):
        super().number(replace(request, groups=()), pending, reply)


class PreconditionsUnchecked(Validator):
    def validate(self, request):
        return super().validate(replace(request, preconditions=None))


class EditedOnArrival(Commits):
    async def _commit(self, request):
        if request.modifications:
            request = replace(completed(request, self._group), modifications=())
            await self._state.pause(0.5)
        return await super()._commit(request)


class EditedUnderALock(Validator):
    def _check_lock_lease(self, request, keys):
        super()._check_lock_lease(request, () if request.preconditions == [] else keys)


def _admits_without_lease(local, name, _lock_lease, *rest, admits=LocalCalls.admits):
    return admits(local, name, 0, *rest)


def _without_read_groups(participants):
    return sorted({*participants.writes, *participants.lock_leases})


def _without_spans(state, intent, restored=LeaderState._restored):
    pending = restored(state, intent)
    pending.spans = None
    return pending


def _end_at_once(state, name, term, end=LeaderState.end):
    end(state, name, term)
    state.pending.remove(name)


def _load_no_progress(records, timestamp, load=TransactionRecords.load):
    load(records, timestamp)
    records.applying = {}


def _long(scenario):
    return partial(scenario, is_long=True)


def _in_two_phases(wrong):
    return Participants, "two_phase_commit", wrong


RELIED_ON, TWO_OUTCOMES = "is about to write what .* relies on", "and with .* elsewhere"
CANARIES = {
    "1 one-group reads not held": Canary(
        a_read_is_overwritten_while_the_oracle_is_asked, RELIED_ON, part(OneGroupReadsNotHeld)
    ),
    "2 pending writes freed with the timestamp": Canary(
        a_commit_is_read_before_it_is_applied, MISSED, part(PendingWritesFreedEarly)
    ),
    "2 one-step commit without pending writes": Canary(
        partial(a_commit_is_read_before_it_is_applied, key=X, group_id=1),
        MISSED,
        (LocalCalls, "add_pending", nothing),
    ),
    "3 proposal in a later term": Canary(
        a_leader_goes_and_returns_while_the_oracle_is_asked, LOST, part(LaterTerm)
    ),
    "8 read groups left out": Canary(
        a_read_in_another_group_is_overwritten,
        STALE,
        (LastAgentCommit, "_reads_in", lambda *_: ((), ())),
    ),
    "8 read groups of a long commit left out": Canary(
        _long(a_read_in_another_group_is_overwritten),
        STALE,
        (Participants, "concerned", _without_read_groups),
    ),
    "8 a catalog change without rows is not validated": Canary(
        a_read_of_a_catalog_change_is_overwritten,
        STALE,
        (routed_commit, "_relies_on_groups", lambda _: False),
    ),
    "9 a weaker level ignores read locks": Canary(
        partial(a_prepared_read_is_overwritten, level=Level.READ_COMMITTED),
        RELIED_ON,
        part(WeakIgnoresHold),
    ),
    "10 read locks released at the prepare": Canary(
        a_prepared_read_is_overwritten, RELIED_ON, part(HoldReleased)
    ),
    "10 read locks in memory": Canary(
        partial(a_prepared_read_is_overwritten, changes_leader=True),
        "has read and prepared",
        part(HoldVolatile),
    ),
    "17 a repeated commit is validated again": Canary(
        an_answer_is_lost, "has committed, and is told 40001", part(RetryValidated)
    ),
    "19 no abort record before the last group commits": Canary(
        the_primary_is_asked_before_it_knows, TWO_OUTCOMES, part(UnknownIsAborted)
    ),
    "19 no abort record before the primary prepares": Canary(
        _long(the_primary_is_asked_before_it_knows), TWO_OUTCOMES, part(UnknownIsAborted)
    ),
    "20 the last group keeps no decision": Canary(
        a_participant_asks_for_the_decision, TWO_OUTCOMES, part(NoDecision)
    ),
    "20 a decision is dropped early": Canary(
        _long(a_participant_asks_for_the_decision), TWO_OUTCOMES, _in_two_phases(DecisionDropped)
    ),
    "20 a decision is dropped although its delivery is in doubt": Canary(
        a_participant_cannot_confirm_the_decision,
        TWO_OUTCOMES,
        (Recovery, "_tell", _telling_without_listening),
    ),
    "21 a prepare is answered early": Canary(
        partial(a_leader_dies_with_the_only_copy, r.Prepare, 3),
        "is said to be prepared",
        part(EarlyPrepare),
    ),
    "21 a decision is answered early": Canary(
        partial(a_leader_dies_with_the_only_copy, r.Decide, 2),
        "is said to be committed",
        part(EarlyDecision),
    ),
    "one step over replicated groups": Canary(
        one_of_two_local_logs_is_not_replicated, HALF, (LocalCalls, "votes_alone", True)
    ),
    "27 locks of the prepared in memory": Canary(
        a_prepared_lock_meets_a_new_leader, "has locked and prepared", part(LocksVolatile)
    ),
    "27 a commit in one step outlives its locks": Canary(
        a_lock_is_lost_before_a_commit_in_one_step,
        LOST,
        (LocalCalls, "admits", _admits_without_lease),
    ),
    "28 the lock lease is not checked": Canary(
        a_lock_is_lost_with_its_leader, LOST, (Validator, "_check_lock_lease", nothing)
    ),
    "72 a timestamp from before the pending writes": Canary(
        a_commit_comes_after_a_read, MISSED, part(TakesTheSendersTimestamp)
    ),
    "72 joins a request that has left": Canary(
        a_commit_follows_one_that_has_asked_the_oracle, MISSED, part(JoinsWhatHasLeft)
    ),
    "72 a timestamp from before the prepares": Canary(
        a_row_is_read_before_its_prepare, "ends with 40003", _in_two_phases(EarlyTimestamp)
    ),
    "72 commits below a prepare": Canary(
        a_participant_has_heard_of_a_future_timestamp, HALF, _in_two_phases(BoundIgnored)
    ),
    "78 spans in memory": Canary(
        a_long_commit_changes_its_leader, HALF, (LeaderState, "_restored", _without_spans)
    ),
    "78 chunks stay": Canary(
        a_long_commit_loses_its_coordinator, LEFT, (Recovery, "_drop_leftovers", nothing)
    ),
    "84 preconditions are not checked": Canary(
        a_presumed_value_has_changed, LOST, part(PreconditionsUnchecked)
    ),
    "84 edited before it is validated": Canary(
        partial(an_edit_meets_a_locked_increment, is_locked_first=False),
        LOST,
        part(EditedOnArrival),
        (CommitBatcher, "_commit_at_once", lambda *_: False),
    ),
    "84 edited under another one's lock": Canary(
        partial(an_edit_meets_a_locked_increment, is_locked_first=True),
        LOST,
        part(EditedUnderALock),
    ),
    "116 pending writes end with the outcome": Canary(
        rows_are_read_between_the_chunks,
        HALF,
        (LeaderState, "end", _end_at_once),
        (Commits, "_until_applied", nothing_awaited),
    ),
    "117 progress in memory": Canary(
        everybody_restarts_between_the_chunks,
        f"{HALF}|{LEFT}|ends with 0",
        (TransactionRecords, "load", _load_no_progress),
    ),
    "120 the intent lacks the locks": Canary(
        _long(a_prepared_lock_meets_a_new_leader),
        "has locked and prepared",
        part(LockedSpansVolatile),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(ClusterScene)
