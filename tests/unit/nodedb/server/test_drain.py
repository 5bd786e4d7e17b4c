"""Draining: the phases as a pure automaton, and the driver on a real loop."""

import asyncio
import random

import pytest

from nodedb.runtime.clock import SystemClock
from nodedb.server.drain import (
    Drain,
    DrainCore,
    DrainObstacles,
    DrainPhase,
    DrainSettings,
    Effect,
)

SETTINGS = DrainSettings(
    unready_seconds=5, connections_seconds=10, transactions_seconds=30, leases_seconds=5
)
BUSY = DrainObstacles(connection_count=2, lease_count=1)
IDLE = DrainObstacles(0, 0)


def test_every_phase_lasts_its_wait_when_nobody_leaves() -> None:
    core = DrainCore(SETTINGS)
    assert core.step(BUSY, 0.0) == []
    assert core.start("SIGTERM", 100.0) == [Effect.BECOME_UNREADY]
    assert (core.step(BUSY, 104.9), core.phase) == ([], DrainPhase.UNREADY)
    assert core.step(BUSY, 105.0) == [Effect.STOP_LISTENING]
    assert (core.step(BUSY, 114.9), core.phase) == ([], DrainPhase.CONNECTIONS)
    assert core.step(BUSY, 115.0) == [Effect.END_SESSIONS_WHEN_IDLE]
    assert (core.step(BUSY, 144.9), core.phase) == ([], DrainPhase.TRANSACTIONS)
    assert core.step(BUSY, 145.0) == [Effect.END_SESSIONS_NOW, Effect.HAND_OVER_LEASES]
    assert (core.step(BUSY, 149.9), core.phase) == ([Effect.HAND_OVER_LEASES], DrainPhase.LEASES)
    assert (core.step(BUSY, 150.0), core.phase) == ([], DrainPhase.DRAINED)
    assert core.step(BUSY, 151.0) == []


def test_a_phase_ends_as_soon_as_nothing_is_left_for_it() -> None:
    core = DrainCore(SETTINGS)
    core.start("SIGTERM", 0.0)
    core.step(BUSY, 5.0)
    assert core.step(DrainObstacles(0, 1), 5.1) == [
        Effect.END_SESSIONS_WHEN_IDLE,
        Effect.HAND_OVER_LEASES,
    ]
    assert core.phase is DrainPhase.LEASES
    assert core.step(IDLE, 5.2) == []
    assert core.phase is DrainPhase.DRAINED


def test_load_balancers_get_their_time_even_if_nobody_is_connected() -> None:
    core = DrainCore(SETTINGS)
    core.start("SIGTERM", 0.0)
    core.step(IDLE, 4.9)
    assert core.phase is DrainPhase.UNREADY


def test_with_the_default_waits_an_idle_node_is_drained_at_its_first_look() -> None:
    core = DrainCore(DrainSettings())
    core.start("SIGTERM", 0.0)
    assert core.step(IDLE, 0.0) == [
        Effect.STOP_LISTENING,
        Effect.END_SESSIONS_WHEN_IDLE,
        Effect.HAND_OVER_LEASES,
    ]
    assert core.phase is DrainPhase.DRAINED


def test_beginning_again_changes_nothing() -> None:
    core = DrainCore(SETTINGS)
    core.start("SIGTERM", 0.0)
    core.step(BUSY, 5.0)
    assert core.start("POST /health/drain", 6.0) == []
    progress = core.progress(6.0)
    assert (progress.phase, progress.reason) == (DrainPhase.CONNECTIONS, "SIGTERM")
    assert (progress.elapsed_seconds, progress.phase_seconds_left) == (6.0, 9.0)
    assert (progress.connection_count, progress.lease_count) == (2, 1)


def test_progress_before_and_after() -> None:
    core = DrainCore(SETTINGS)
    assert core.progress(7.0)[:4] == (DrainPhase.SERVING, "", 0.0, 0.0)
    assert not core.progress(7.0).is_draining
    core.start("x", 10.0)
    core.stop_now()
    assert core.progress(12.0)[:4] == (DrainPhase.DRAINED, "x", 2.0, 0.0)


@pytest.mark.parametrize("seed", range(200))
def test_whatever_is_seen_phases_only_advance_and_the_end_comes_in_time(seed: int) -> None:
    chance = random.Random(seed)
    waits = [chance.choice([0.0, chance.uniform(0, 20)]) for _ in range(4)]
    core = DrainCore(DrainSettings(**dict(zip(DrainSettings.__slots__, waits, strict=True))))
    order = list(DrainPhase)
    now, started = 0.0, 3.0
    seen = [core.phase]
    effects: list[Effect] = []
    while core.phase is not DrainPhase.DRAINED:
        now += chance.uniform(0.01, 1.0)
        if now >= started:
            effects += core.start("x", now)
        effects += core.step(DrainObstacles(chance.randrange(3), chance.randrange(3)), now)
        seen.append(core.phase)
        # A late look enters each phase late: at most one look per phase.
        assert now <= started + sum(waits) + 6.0, f"seed {seed}: {core.phase}"
    positions = [order.index(phase) for phase in seen]
    assert positions == sorted(positions), f"seed {seed}"
    once = [effect for effect in effects if effect is not Effect.HAND_OVER_LEASES]
    assert len(once) == len(set(once)), f"seed {seed}: {effects}"
    assert once[:3] == [
        Effect.BECOME_UNREADY,
        Effect.STOP_LISTENING,
        Effect.END_SESSIONS_WHEN_IDLE,
    ], f"seed {seed}"


class FakeNode:
    """A node whose clients leave and whose groups find new leaders when they are asked to."""

    def __init__(self, connections: int, leases: int) -> None:
        self.calls: list[str] = []
        self.connections = connections
        self.leases = leases

    def become_unready(self) -> None:
        self.calls.append("unready")

    def stop_listening(self) -> None:
        self.calls.append("closed")

    def end_sessions_when_idle(self) -> None:
        self.calls.append("idle")

    def end_sessions_now(self) -> None:
        self.calls.append("now")
        self.connections = 0

    def hand_over_leases(self) -> None:
        self.calls.append("leases")
        self.leases = max(self.leases - 1, 0)

    def shed_work(self) -> None:
        pass

    def obstacles(self) -> DrainObstacles:
        return DrainObstacles(self.connections, self.leases)


def test_the_driver_does_it_in_order_and_asks_for_each_transfer_until_it_is_done() -> None:
    node = FakeNode(connections=1, leases=2)

    async def run() -> None:
        drain = Drain(lambda: DrainSettings(transactions_seconds=0.1), node, SystemClock())
        running = asyncio.get_running_loop().create_task(drain.run())
        drain.start("SIGTERM")
        drain.start("SIGTERM")
        assert drain.is_draining
        await asyncio.wait_for(running, 10)
        assert drain.progress().phase is DrainPhase.DRAINED

    asyncio.run(run())
    assert node.calls == ["unready", "closed", "idle", "now", "leases", "leases"]


def test_after_a_fatal_error_nothing_is_waited_for_and_nobody_is_spoken_to() -> None:
    node = FakeNode(connections=1, leases=1)

    async def run() -> None:
        drain = Drain(DrainSettings, node, SystemClock())
        running = asyncio.get_running_loop().create_task(drain.run())
        await asyncio.sleep(0)
        drain.stop_now()
        await asyncio.wait_for(running, 10)
        drain.start("SIGTERM")
        assert drain.is_drained

    asyncio.run(run())
    assert node.calls == []


def test_lock_holders_of_other_nodes_get_the_time_of_transactions() -> None:
    core, locked = DrainCore(DrainSettings()), DrainObstacles(0, 1, has_lock_holders=True)
    core.start("SIGTERM", 0.0)
    assert Effect.HAND_OVER_LEASES not in core.step(locked, 0.0) + core.step(locked, 29.9)
    assert core.step(locked, 30.0) == [Effect.HAND_OVER_LEASES]


def test_a_hurried_drain_ends_its_sessions_and_waits_for_their_last_words() -> None:
    core, connected = DrainCore(SETTINGS), DrainObstacles(1, 0)
    core.start("SIGTERM", 0.0)
    core.hurry(1.0)
    assert Effect.END_SESSIONS_NOW in core.step(connected, 1.0)
    assert core.phase is DrainPhase.LEASES
    core.step(IDLE, 1.1)
    assert core.phase is DrainPhase.DRAINED
