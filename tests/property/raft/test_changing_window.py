"""The election window changes on one node after the other, and never do two leaders serve.

Walks as in ``test_schedules``, in which nodes take other timeouts at any time, and restart. What
makes it safe, left out, lets two leaders serve.
"""

from __future__ import annotations

import contextlib
import dataclasses

import pytest
from raft_checks import Violation
from raft_cluster import RaftCluster
from raft_walk import CONFIG, Walk

from cluster.raft.config import RaftConfig
from cluster.raft.promise import PromiseRecord

WINDOWS = ((400, 800), (750, 1500), (3000, 6000))
WALKS = 30


class WindowWalk(Walk):
    """Every node has its own window, and its own record of what it has promised."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.configs = dict.fromkeys(self.cluster.nodes, CONFIG)
        self.records = {
            node_id: PromiseRecord(0, CONFIG.election_timeout_ms_min, self.cluster.now)
            for node_id in self.cluster.nodes
        }
        self.weights[self.change_window] = 6
        self.weights[self.restart] = 5
        self.weights[self.campaign] = 6

    def change_window(self) -> None:
        node_id = self.any_node()
        shortest, longest = self.random.choice(WINDOWS)
        config = dataclasses.replace(
            CONFIG, election_timeout_ms_min=shortest, election_timeout_ms_max=longest
        )
        self.configs[node_id] = config
        self.records[node_id].change(shortest, self.cluster.now)
        self.cluster.core(node_id).reconfigure(config)

    def restart(self) -> None:
        node_id = self.any_node()
        now, config = self.cluster.now, self.configs[node_id]
        self.records[node_id].settle(now)
        saved_ms = self.records[node_id].saved_ms
        self.records[node_id] = PromiseRecord(saved_ms, config.election_timeout_ms_min, now)
        self.cluster.config = dataclasses.replace(config, silence_ms=saved_ms)
        self.cluster.restart(node_id, lose_unsynced=self.random.random() < 0.8)
        self.cluster.config = CONFIG


@pytest.mark.thorough
def test_two_leaders_never_serve() -> None:
    for seed in range(WALKS):
        walk = WindowWalk(seed)
        try:
            walk.run(300)
            walk.heal_and_check()
        except BaseException:
            print(f"WindowWalk({seed}).run(300)")
            raise


@pytest.mark.soak
def test_two_leaders_never_serve_in_many_walks() -> None:
    """``test_two_leaders_never_serve`` is the short form."""
    for seed in range(10_000, 12_000):
        walk = WindowWalk(seed)
        try:
            walk.run(500)
            walk.heal_and_check()
        except BaseException:
            print(f"WindowWalk({seed}).run(500)")
            raise


def config_of(window: tuple[int, int], silence_ms: int = 0) -> RaftConfig:
    shortest, longest = window
    return dataclasses.replace(
        CONFIG,
        election_timeout_ms_min=shortest,
        election_timeout_ms_max=longest,
        silence_ms=silence_ms,
    )


LONG, SHORT = config_of(WINDOWS[2]), config_of(WINDOWS[1])


def led_and_left(config: RaftConfig) -> RaftCluster:
    """Return a group whose leader has just been answered, and is cut off."""
    cluster = RaftCluster([1, 2, 3], config=config)
    cluster.end_silence()
    leader = cluster.elect(1)
    cluster.run(500)
    assert leader.may_serve(cluster.now)
    cluster.isolate(1)
    return cluster


def see_the_next_leader(cluster: RaftCluster) -> None:
    """Every cycle checks that no two leaders serve (``raft_checks.check_leases``)."""
    for _ in range(30):
        cluster.run(500)
        cluster.campaign(2)  # As a driver may have it, before its time is up.
        if any(cluster.core(node_id).may_serve(cluster.now) for node_id in (2, 3)):
            return
    raise AssertionError("nobody leads")


@pytest.mark.parametrize("is_kept", [True, False])
def test_a_promise_outlives_a_shorter_one(*, is_kept: bool) -> None:
    cluster = led_and_left(LONG)
    for node_id in (2, 3):
        if is_kept:
            cluster.core(node_id).reconfigure(SHORT)
        else:
            cluster.core(node_id).config = SHORT
    with contextlib.nullcontext() if is_kept else pytest.raises(Violation):
        see_the_next_leader(cluster)


@pytest.mark.parametrize("is_kept", [True, False])
def test_a_promise_outlives_a_restart_under_a_shorter_one(*, is_kept: bool) -> None:
    cluster = led_and_left(LONG)
    record = PromiseRecord(LONG.election_timeout_ms_min, LONG.election_timeout_ms_min, 0.0)
    record.change(SHORT.election_timeout_ms_min, cluster.now)
    cluster.config = config_of(WINDOWS[1], record.saved_ms if is_kept else 0)
    cluster.restart(2)
    cluster.restart(3)
    with contextlib.nullcontext() if is_kept else pytest.raises(Violation):
        see_the_next_leader(cluster)


@pytest.mark.parametrize("is_told", [True, False])
def test_a_leader_relies_on_what_the_voters_say(*, is_told: bool) -> None:
    """Its own settings have changed first."""
    cluster = RaftCluster([1, 2, 3], config=SHORT)
    cluster.end_silence()
    leader = cluster.elect(1)
    leader.reconfigure(LONG)
    cluster.run(500)
    began_at = leader._round_began_at
    assert leader.lease_until <= began_at + SHORT.lease_seconds + 1e-6
    if not is_told:  # As if the last answer had named nothing.
        leader.lease_until = began_at + LONG.lease_seconds
    cluster.isolate(1)
    with contextlib.nullcontext() if is_told else pytest.raises(Violation):
        see_the_next_leader(cluster)


def test_a_record_covers_what_was_promised() -> None:
    record = PromiseRecord(0, 750, 100.0)
    assert record.settle(100.0) is None
    assert record.change(3000, 101.0) == 3000, "written before the first promise of it"
    assert record.change(750, 102.0) is None
    assert record.settle(104.9) is None
    assert record.change(2000, 104.0) is None
    assert record.change(750, 104.5) is None, "which begins the time anew"
    assert record.settle(107.4) is None
    assert record.settle(107.5) == 750
    assert record.settle(200.0) is None
    again = PromiseRecord(3000, 750, 0.0)
    assert again.settle(2.9) is None
    assert again.settle(3.0) == 750


def test_the_silence_after_a_start_covers_it_too() -> None:
    assert RaftConfig(silence_ms=3000).silence_seconds == 3.0
    assert RaftConfig(silence_ms=750).silence_seconds == 1.5
