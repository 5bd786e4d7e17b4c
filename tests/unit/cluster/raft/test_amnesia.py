"""Bounds on forgotten promises, and what replicas do when a store has gone back unnoticed."""

import pytest
from raft_cluster import GROUP, RaftCluster

from cluster.raft.amnesia import Bound, Standing, bound_from, bound_with_loss
from cluster.raft.message import EntryId, Heartbeat, VoteResponse

THREE, FIVE = (1, 2, 3), (1, 2, 3, 4, 5)


def standing(
    voters: tuple[int, ...], index: int = 7, *, term: int = 2, leads: bool = False
) -> Standing:
    return Standing(term, EntryId(2, index), voters, leads, is_whole=True)


def test_of_three_voters_both_others_must_answer() -> None:
    assert bound_from(1, {2: standing(THREE, leads=True)}) is None
    answers = {2: standing(THREE, 9), 3: standing(THREE, term=4)}
    assert bound_from(1, answers) == Bound(4, EntryId(2, 9))


def test_of_five_voters_three_suffice_with_the_newest_leader() -> None:
    answers = {2: standing(FIVE), 3: standing(FIVE), 4: standing(FIVE)}
    assert bound_from(1, answers) is None
    answers[2] = standing(FIVE, 8, leads=True)
    assert bound_from(1, answers) == Bound(2, EntryId(2, 8))
    assert bound_from(1, answers | {3: standing(FIVE, term=3)}) is None
    assert bound_from(1, {2: answers[2], 3: answers[3]}) is None


def test_the_voters_are_those_of_the_longest_log() -> None:
    assert bound_from(1, {2: standing(THREE), 3: standing((1, 2, 3, 4), 8)}) is None


def test_only_an_accepted_loss_counts_replicas_that_have_forgotten() -> None:
    forgetful = Standing(1, EntryId(1, 3), THREE, is_leader=False, is_whole=False)
    answers = {2: forgetful, 3: standing(THREE)}
    assert bound_from(1, answers) is None
    assert bound_from(1, {2: standing((1,))}) is None
    assert bound_with_loss({1: forgetful}) is None
    assert bound_with_loss({1: forgetful, 3: answers[3]}) == Bound(1002, EntryId(2, 7))


def test_a_vote_that_comes_after_the_timeout_does_not_count() -> None:
    cluster = RaftCluster(THREE)
    cluster.end_silence()
    cluster.campaign(1)
    while not any(isinstance(message, VoteResponse) for message in cluster.network):
        cluster.deliver()
    cluster.end_silence()
    cluster.deliver_all()
    assert cluster.leader is None


@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize("later_count", [0, 9])
def test_a_replica_notices_a_leader_that_lacks_its_commits(
    later_count: int, *, is_compacted: bool
) -> None:
    cluster = RaftCluster(THREE, is_checked=False)
    cluster.history.on_append = lambda *_: None  # type: ignore[method-assign]
    cluster.elect(1)
    cluster.isolate(3)
    for number in range(4):
        cluster.propose(1, b"lost %d" % number)
    cluster.run(100)
    if is_compacted:
        cluster.compact(1)
    cluster.heal()
    cluster.isolate(1)
    cluster.lose_disk(2)
    cluster.run_until(lambda: cluster.core(3).is_leader)
    for number in range(later_count):
        cluster.propose(3, b"later %d" % number)
    cluster.run(100)
    cluster.heal()
    cluster.run_until(lambda: cluster.core(1).is_contradicted)
    assert cluster.core(3).progress[1].match_index == 0
    assert not cluster.core(1).standing().is_whole


def test_a_second_leader_of_one_term_is_ignored() -> None:
    cluster = RaftCluster(THREE)
    leader = cluster.elect(1)
    for recipient in (1, 2):
        cluster.step(Heartbeat(GROUP, 3, recipient, leader.term, 0, 1))
        assert cluster.core(recipient).leader_id == 1
    assert not cluster.network
