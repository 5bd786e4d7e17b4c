"""Locks that a statement has taken early do not outlast its first wait (PROTOCOL rule 107)."""

from __future__ import annotations

import pytest

from nodedb.kv.locks.table import ROW_KEY_SHARE, ROW_UPDATE
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from tests.lib.small_cluster import Task
from tests.simulation.canaries.table import (
    each_of,
    nothing,
    refuting,
)
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, Y, wait_for
from tests.simulation.test_copying_moves import MoveScene


def _keys(world, node):
    transaction = world.begin(node)
    return transaction, transaction._store.locker


def _take_early(world, locker, modes):
    world.do(locker.locks.take_early({k: (place_of(k), m) for k, m in modes.items()}))


def _is_free(world, key, mode):
    transaction, locker = _keys(world, world.leader)
    left = world.do(locker.lock_keys([(key, place_of(key))], mode, "nowait"))
    world.do(transaction.rollback())
    world.pass_time(0.1)
    return not left


def locking_in_one_order_does_not_deadlock(world):
    """Both transactions lock X and then Y, and the second has got Y early."""
    first, holder = _keys(world, world.leader)
    _, waiter = _keys(world, world.remote)
    world.do(holder.acquire(X, ROW_UPDATE, "locking"))
    _take_early(world, waiter, {X: ROW_UPDATE, Y: ROW_KEY_SHARE})
    assert list(waiter.participants.early.granted) == [Y]
    waiting = Task(waiter.acquire(X, ROW_UPDATE, "locking"))
    world.pass_time(0.1)
    if world.end_of(holder.acquire(Y, ROW_UPDATE, "locking")).outcome != "ok":
        return False
    world.do(first.commit())
    wait_for(world, lambda: waiting.done)
    return waiting.outcome == "ok"


@pytest.mark.canary
@each_of(refuting((locking_in_one_order_does_not_deadlock, LeaderLocks, "_release_early", nothing)))
def test_the_mistake_is_caught(canary):
    canary.check(MoveScene)


def test_only_what_was_claimed_stays_locked_and_in_the_claimed_mode():
    world = MoveScene()
    transaction, locker = _keys(world, world.remote)
    _take_early(world, locker, {X: ROW_UPDATE, Y: ROW_KEY_SHARE})
    assert not _is_free(world, Y, ROW_UPDATE)
    assert locker.locks.try_acquire(locker.transaction, X, ROW_KEY_SHARE)
    assert locker.latest.newest(X) == b"x"
    transaction._store.early_locks.release()
    world.pass_time(0.1)
    assert _is_free(world, Y, ROW_UPDATE)
    assert _is_free(world, X, ROW_KEY_SHARE)
    assert not _is_free(world, X, ROW_UPDATE)
