"""A data group's leader between two requests: what late ones, silence and a new term change."""

from __future__ import annotations

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.keys import vshard_of
from nodedb.kv.leader.holders import UNWANTED_SILENCE_SECONDS
from nodedb.kv.leader.state import SETTLE_SECONDS, WAIT_SECONDS_MAX
from nodedb.kv.locks.table import ROW_KEY_SHARE, ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Waiter
from tests.lib.small_cluster import Task
from tests.unit.nodedb.kv.leader.leader import ELSEWHERE, KEY, OTHER, Leader, reason


def test_a_commit_gets_a_timestamp_above_earlier_reads() -> None:
    """PROTOCOL rule 72."""
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    leader.ask(r.Read((KEY,), reader := leader.begin()))
    assert leader.ask(request).outcome > reader


def test_a_weakened_lock_excludes_only_what_its_remaining_mode_does() -> None:
    leader = Leader()
    name = leader.begin()
    lock_lease = leader.lock(name, mode=ROW_SHARE_LOCK).lock_lease
    leader.lock(name, lock_lease=lock_lease)
    assert leader.lock(leader.begin(), mode=ROW_KEY_SHARE).versions == [None]
    assert (
        leader.ask(r.Unlock(name, lock_lease, (), ((KEY, ROW_SHARE_LOCK),), last_number=2))
        == r.Done()
    )
    assert leader.lock(leader.begin()).versions == [None]
    assert leader.lock(leader.begin(), mode=ROW_KEY_SHARE).versions == [(0, None)]


def test_a_repeated_commit_is_answered_from_its_record() -> None:
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    first = leader.ask(request)
    assert first.outcome > name
    assert leader.ask(request) == first
    leader.change_term()
    assert leader.ask(request) == first


def test_a_late_request_does_not_revive_a_transaction_that_was_silent() -> None:
    leader = Leader()
    name = leader.begin()
    lock_lease = leader.lock(name).lock_lease
    for _ in range(int(UNWANTED_SILENCE_SECONDS) + 2):
        leader.node.timers.advance(1)
        leader.leaseholder.tick()
    other = leader.begin()
    assert leader.ask(leader.commit(other, leader.lock(other).lock_lease)).outcome

    assert leader.node.group.records.outcome(name) == 0  # So no later leader restores its locks.
    assert reason(leader.lock(name)) == r.LOCK_LEASE_OVER  # The first request, once more.
    assert leader.ask(leader.commit(name, lock_lease, b"lost update")) == r.Ended(0)


def test_locks_retaken_by_a_late_request_do_not_revive_the_lock_lease() -> None:
    leader = Leader()
    name = leader.begin()
    lock_lease = leader.lock(name).lock_lease
    leader.change_term()  # Nobody claims the lock.
    other = leader.begin()
    assert leader.ask(leader.commit(other, leader.lock(other).lock_lease)).outcome

    assert leader.lock(name).lock_lease != lock_lease  # The first request, once more.
    assert reason(leader.ask(leader.commit(name, lock_lease, b"lost update"))) == r.LOCK_LEASE_OVER


def test_commit_validated_in_one_term_is_not_proposed_in_another() -> None:
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    leader.held_back = held_back = Waiter()
    answers = leader.send(request)
    assert not answers
    leader.change_term()
    leader.held_back = None
    held_back.set_result(None)
    leader.node.timers.run()
    assert reason(answers[0]) == r.NOT_SERVED
    assert reason(leader.ask(request)) == r.LOCK_LEASE_OVER
    assert leader.node.group.newest(KEY) is None


def test_a_prepared_transaction_keeps_its_locks_under_the_next_leader() -> None:
    leader = Leader()
    name, other = leader.begin(), leader.begin()
    lock_lease = leader.lock(name, OTHER, ROW_SHARE_LOCK).lock_lease
    leader.lock(name, KEY, lock_lease=lock_lease)
    commit = leader.commit(name, lock_lease)
    prepare = r.Prepare(name, lock_lease, commit.issued, name, ELSEWHERE, commit.writes)
    assert isinstance(leader.ask(prepare), r.Prepared)
    leader.change_term()
    assert isinstance(leader.ask(prepare), r.Prepared)
    for key in (KEY, OTHER):
        answers = leader.send(leader.locking(other, key, ROW_UPDATE))
        assert not answers
        leader.node.timers.advance(WAIT_SECONDS_MAX + 1)
        assert reason(answers[0]) == r.NOT_SERVED
    leader.ask(r.Finish(name, leader.begin()))
    assert leader.node.group.newest(KEY) == b"new"
    assert leader.lock(other, OTHER).versions == [(0, None)]


def test_a_decision_that_its_leader_could_not_write_down_is_asked_for_again() -> None:
    leader = Leader()
    name = leader.begin()
    commit = leader.commit(name, leader.lock(name).lock_lease)
    leader.ask(
        r.Prepare(name, commit.lock_lease, commit.issued, name, FIRST_DATA_GROUP, commit.writes)
    )
    decide = r.Decide(name, leader.begin(), (FIRST_DATA_GROUP,))
    answers = leader.begin_to_ask(decide)
    leader.change_term()
    assert reason(answers[0]) == r.NOT_SERVED
    assert leader.ask(decide) == r.Ended(decide.commit_timestamp)
    assert leader.node.group.newest(KEY) == b"new"


def test_an_outcome_that_its_leader_could_not_write_down_is_told_again() -> None:
    """Taken for known, it would be forgotten where it was decided."""
    leader = Leader()
    name = leader.begin()
    commit = leader.commit(name, leader.lock(name).lock_lease)
    leader.ask(r.Prepare(name, commit.lock_lease, commit.issued, name, ELSEWHERE, commit.writes))
    finish = r.Finish(name, leader.begin())
    answers = leader.begin_to_ask(finish)
    leader.change_term()
    assert reason(answers[0]) == r.NOT_SERVED
    assert leader.ask(finish) == r.Ended(finish.commit_timestamp)
    assert leader.node.group.newest(KEY) == b"new"


def test_only_a_group_with_nothing_left_to_do_is_at_rest() -> None:
    leader = Leader()
    leader.leaseholder.tick()
    leader.fall_asleep()
    assert leader.leaseholder.is_at_rest
    name = leader.begin()
    commit = leader.commit(name, leader.lock(name).lock_lease)
    leader.fall_asleep()
    assert not leader.leaseholder.is_at_rest, "the locks may have to be freed"
    leader.ask(r.Prepare(name, commit.lock_lease, commit.issued, name, ELSEWHERE, commit.writes))
    leader.change_term()
    leader.fall_asleep()
    assert not leader.leaseholder.is_at_rest, "the outcome may have to be found out"
    leader.ask(r.Finish(name, leader.begin()))
    leader.fall_asleep()
    assert leader.leaseholder.is_at_rest
    leader.change_term()
    leader.fall_asleep()
    assert not leader.leaseholder.is_at_rest, "the term has not begun"


def test_a_commit_without_locks_must_have_begun_under_this_leader() -> None:
    leader = Leader()
    late = leader.commit(leader.begin(), 0)
    leader.leaseholder.tick()
    assert reason(leader.ask(late)) == r.BEFORE_TERM
    name = leader.begin()
    assert leader.ask(leader.commit(name, 0)).outcome > name


def test_transaction_stays_aborted_after_a_status_request_reported_it() -> None:
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    assert leader.ask(r.Status(name)) == r.Ended(0)
    assert leader.ask(request) == r.Ended(0)
    assert leader.node.group.newest(KEY) is None


def test_a_fenced_coordinator_learns_what_its_unanswered_commit_has_done() -> None:
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    outcome = leader.ask(request)
    leader.end_epoch()
    assert leader.ask(request) == outcome
    leader.change_term()
    assert leader.ask(request) == outcome
    assert reason(leader.lock(name)) == r.FENCED


def test_delayed_commit_stays_aborted_after_coordinator_is_fenced() -> None:
    leader = Leader()
    name = leader.begin()
    request = leader.commit(name, leader.lock(name).lock_lease)
    leader.end_epoch()
    assert leader.ask(request) == r.Ended(0)
    # As if it had passed the check of its epoch before the fence.
    assert Task(leader.leaseholder.answer(request)).value == r.Ended(0)
    assert leader.node.group.newest(KEY) is None


def test_a_fenced_coordinator_learns_what_was_decided_and_decides_no_more() -> None:
    leader = Leader()
    names = leader.begin(), leader.begin()
    for name, key in zip(names, (KEY, OTHER), strict=True):
        lock_lease = leader.lock(name, key).lock_lease
        writes = [(vshard_of(key[6:]), key, b"new")]
        prepare = r.Prepare(name, lock_lease, leader.newest.value, name, FIRST_DATA_GROUP, writes)
        assert isinstance(leader.ask(prepare), r.Prepared)
    decided, undecided = (r.Decide(name, leader.begin(), (FIRST_DATA_GROUP,)) for name in names)
    assert leader.ask(decided) == r.Ended(decided.commit_timestamp)

    leader.end_epoch()
    assert reason(leader.begin_to_ask(undecided)[0]) == r.NOT_SERVED
    leader.node.timers.advance(1)
    assert leader.ask(undecided) == r.Ended(0)
    assert leader.node.group.newest(OTHER) is None
    assert leader.ask(decided) == r.Ended(decided.commit_timestamp)
    leader.ask(r.Forget((decided.transaction_id,)))
    assert leader.ask(decided) == r.Ended(decided.commit_timestamp)
    unknown = r.Decide(leader.begin(), leader.begin(), (FIRST_DATA_GROUP,))
    assert leader.ask(unknown) == r.Ended(r.FORGOTTEN)


def test_a_read_that_waits_while_the_node_stops_is_refused() -> None:
    leader = Leader()
    name = leader.begin()
    commit = leader.commit(name, leader.lock(name).lock_lease)
    prepare = r.Prepare(name, commit.lock_lease, commit.issued, name, ELSEWHERE, commit.writes)
    assert isinstance(leader.ask(prepare), r.Prepared)
    answers = leader.send(r.Scan(KEY, OTHER, leader.begin(), 10))
    assert not answers
    leader.node.replicator.close()
    leader.node.engine.close()
    leader.node.timers.advance(SETTLE_SECONDS)
    assert reason(answers[0]) == r.NOT_SERVED
