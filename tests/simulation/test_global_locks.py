"""Global locks and catalog changes from any process: seeds, and queue order.

``BOOK_SEEDS=2000`` runs more seeds.
"""

from __future__ import annotations

import os
from typing import Any

import pytest

from cluster.metadata.catalog_order import ABORT_RECORDS_MAX, CatalogOrder
from nodedb.kv.locks.table import (
    ACCESS_EXCLUSIVE,
    ACCESS_SHARE,
    ADVISORY_EXCLUSIVE,
    ROW_EXCLUSIVE,
    SHARE,
)
from nodedb.txn.global_locks import channel
from tests.simulation.global_locks import ADVISORY, GlobalLockWorld, Locker

pytestmark = pytest.mark.quick


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(int(os.environ.get("BOOK_SEEDS", "25"))))
def test_no_checker_fires(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    if seed % 5 == 0:
        monkeypatch.setattr(channel, "ENVELOPE_MESSAGES_MAX", 3)
    world = GlobalLockWorld(seed)
    world.run()
    assert world.answers["FREE"] > 10


@pytest.mark.parametrize("has_new_server", [False, True])
def test_weak_and_strong_requests_are_served_in_their_order(has_new_server: bool) -> None:
    world = GlobalLockWorld(0)
    wanted = [SHARE, ACCESS_EXCLUSIVE, ACCESS_SHARE, ACCESS_EXCLUSIVE, ROW_EXCLUSIVE, SHARE]
    line = [Locker(world, 3 - place % 3) for place in range(len(wanted))]
    for locker, mode in zip(line, wanted, strict=True):
        locker.lock(mode)
    if has_new_server:
        world.processes[2].lead()
        world.pass_time(2.0)
    for locker in line:
        assert [each for each in line if each.holds] == [locker]
        locker.end()


def test_lock_upgrade_goes_before_the_waiters_that_it_blocks() -> None:
    world = GlobalLockWorld(0)
    reader, other, later = (Locker(world, node_id) for node_id in (1, 2, 3))
    reader.lock(ACCESS_SHARE)
    other.lock(ACCESS_EXCLUSIVE)
    later.lock(ACCESS_SHARE)
    assert reader.lock(ACCESS_EXCLUSIVE).done
    assert (other.holds, later.holds) == (False, False)
    reader.end()
    assert (other.holds, later.holds) == (True, False)


@pytest.mark.parametrize(
    ("resource", "held", "tried"),
    [(ADVISORY, ADVISORY_EXCLUSIVE, ADVISORY_EXCLUSIVE), (1, ACCESS_EXCLUSIVE, ACCESS_SHARE)],
)
def test_try_lock_succeeds_although_the_release_is_delayed(
    resource: Any, held: int, tried: int
) -> None:
    world = GlobalLockWorld(0)
    first, second = Locker(world, 2), Locker(world, 3)
    first.lock(held, resource)
    assert second.lock(tried, resource, waits=False).done
    assert not second.holds
    first.process.paused_until = world.time.now + 0.5  # Its envelope is late.
    first.end(0.0)
    second.lock(tried, resource, waits=False)
    assert second.holds


def test_a_short_lock_timeout_does_not_fail_a_free_lock() -> None:
    locker = Locker(GlobalLockWorld(0), 2)
    locker.transaction.lock_timeout_ms = 1
    locker.lock(ACCESS_EXCLUSIVE)
    assert locker.holds


def test_holder_epoch_is_reported_as_awaited_only_while_it_has_a_waiter() -> None:
    world = GlobalLockWorld(0)
    holder, reader, global_server = (
        Locker(world, 2),
        Locker(world, 3),
        world.processes[1].table_locks.global_server,
    )
    holder.lock(ACCESS_EXCLUSIVE)
    assert global_server.take_awaited_epochs() == set()
    reader.lock(ACCESS_SHARE)
    reader.process.table_locks.global_client.tick()
    world.pass_time(0.1)
    assert global_server.take_awaited_epochs() == {holder.process.epoch}


def test_a_lock_server_out_of_reach_ends_the_wait() -> None:
    world = GlobalLockWorld(0)
    world.processes[1].die()
    locking = Locker(world, 2).lock(SHARE)
    world.pass_time(11.0)
    world.processes[2].table_locks.global_client.tick()
    assert locking.error.sqlstate == "57P03"


def test_evicted_abort_record_still_refuses_its_transaction() -> None:
    order = CatalogOrder()
    for number in range(1, ABORT_RECORDS_MAX + 2):
        order = order.with_abort_record(transaction_id=number, index=10 + number)
    assert len(order.abort_records) == ABORT_RECORDS_MAX
    assert order.refusal(base_index=0, transaction_id=1, prepared_index=10) is not None
    assert order.refusal(base_index=0, transaction_id=1000, prepared_index=11) is None
