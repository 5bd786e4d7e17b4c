"""What a node makes of pairs and samples (PROTOCOL rules 46, 47)."""

from __future__ import annotations

import math

from cluster.follower_read import ClosedTimestamps, OracleSamples, Pair
from cluster.follower_read.replica import PAIRS_MAX, SAMPLES_MAX


def test_rule_46_a_pair_counts_once_its_index_is_applied() -> None:
    """The follower has applied 6; the commit at 95 is entry 7. Reading at 100 would miss it."""
    closed = ClosedTimestamps()
    closed.add(Pair(1, 3, 100, 7))
    assert closed.usable(1, 6) == 0
    assert closed.usable(1, 7) == 100


def test_older_pairs_count_while_newer_ones_wait() -> None:
    closed = ClosedTimestamps()
    for step in range(5):
        closed.add(Pair(1, 3, 100 + step, 10 + step))
    assert closed.usable(1, 12) == 102
    assert closed.usable(1, 100) == 104


def test_usable_closed_timestamp_never_decreases() -> None:
    """Neither with another leader, whose pairs start lower, nor with one that came late."""
    closed = ClosedTimestamps()
    closed.add(Pair(1, 3, 100, 7))
    assert closed.usable(1, 7) == 100
    closed.add(Pair(1, 4, 90, 5))
    assert closed.usable(1, 8) == 100
    closed.add(Pair(1, 4, 130, 9))
    closed.add(Pair(1, 4, 120, 9))
    assert closed.usable(1, 9) == 130


def test_a_snapshot_makes_all_pairs_up_to_its_index_count() -> None:
    closed = ClosedTimestamps()
    closed.add(Pair(1, 3, 100, 7))
    closed.add(Pair(1, 3, 200, 900))
    closed.add(Pair(1, 3, 300, 1100))
    assert closed.usable(1, 1000) == 200


def test_an_overwritten_tail_does_not_hold_back_a_new_leader() -> None:
    """Entries 8 to 20 of term 3 are lost: the pair at 20 must not stand before one at 9."""
    closed = ClosedTimestamps()
    closed.add(Pair(1, 3, 100, 20))
    closed.add(Pair(1, 4, 150, 9))
    assert closed.usable(1, 9) == 150


def test_a_replica_far_behind_keeps_a_bounded_list_and_gets_on() -> None:
    closed = ClosedTimestamps()
    for step in range(1, 10_000):
        closed.add(Pair(1, 3, step, step))
    assert len(closed._waiting[1]) <= PAIRS_MAX
    assert closed.usable(1, 1) == 1
    assert 1 < closed.usable(1, 9_990) <= 9_990
    assert closed.usable(1, 9_999) == 9_999


def test_closed_timestamp_of_one_group_does_not_apply_to_another() -> None:
    closed = ClosedTimestamps()
    closed.add(Pair(0, 3, 100, 7))
    assert closed.usable(1, 99) == 0


def test_rule_47_age_counts_from_the_ask() -> None:
    """The answer took two seconds; what was committed meanwhile may be missing."""
    samples = OracleSamples()
    first = samples.ask(10.0)
    samples.answer(first, 500)
    assert samples.age(500, 12.0) == 2.0
    assert samples.age(10_000, 12.0) == 2.0
    assert samples.age(499, 12.0) == math.inf, "no sample, no stale read"


def test_the_newest_sample_below_a_timestamp_tells_its_age() -> None:
    samples = OracleSamples()
    for second in range(5):
        samples.answer(samples.ask(float(second)), 100 * second + 100)
    assert samples.age(350, 10.0) == 8.0
    assert samples.age(500, 10.0) == 6.0


def test_answers_that_come_late_twice_or_for_nothing() -> None:
    samples = OracleSamples()
    first, second = samples.ask(1.0), samples.ask(2.0)
    samples.answer(second, 200)
    samples.answer(first, 190)
    samples.answer(second, 900)
    samples.answer(77, 900)
    assert samples.age(200, 5.0) == samples.age(900, 5.0) == 3.0
    assert samples.age(195, 5.0) == math.inf


def test_a_node_cut_off_for_long_still_knows_ages_roughly() -> None:
    samples = OracleSamples()
    for number in range(10 * SAMPLES_MAX):
        samples.answer(samples.ask(float(number)), number + 1)
    assert len(samples._samples) <= SAMPLES_MAX
    assert samples.age(1, 5_000.0) == 5_000.0
    assert samples.age(10 * SAMPLES_MAX, 5_000.0) == 5_000.0 - 10 * SAMPLES_MAX + 1
