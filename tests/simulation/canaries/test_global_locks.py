"""Canaries of global locks and of catalog changes. The world's checks see most of them."""

from functools import partial

import msgspec
import pytest

from cluster.metadata.catalog_order import CatalogOrder
from cluster.metadata.command import AbortChange, CatalogChangeAt, decode_command
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ACCESS_SHARE, ADVISORY_EXCLUSIVE
from nodedb.txn.commit.ordered_changes import OrderedChanges
from nodedb.txn.global_locks.client import GlobalLockClient
from nodedb.txn.global_locks.ddl_requests import questions
from nodedb.txn.global_locks.server import GlobalLockServer
from nodedb.txn.liveness.calls import started
from sql.errors import StatementCompletionUnknown
from tests.lib.raft_checks import Violation
from tests.simulation.canaries.table import Canary, each_of, nothing, nothing_awaited, require
from tests.simulation.global_locks import (
    ADVISORY,
    GlobalLockWorld,
    Locker,
    LockProcess,
    PreparedRows,
)

TABLE = 1


def _ended(waiter):
    """Raise what a check has found in a session."""
    if isinstance(waiter.error, Violation):
        raise waiter.error
    return waiter.done


def _alter(world, locker):
    altering = started(locker.process._alter(locker.transaction, TABLE))
    world.pass_time(1.0)
    return altering


def _holder(world, node_id):
    locker = Locker(world, node_id)
    assert locker.lock(ACCESS_EXCLUSIVE).value
    return locker


def a_process_begins_while_a_table_is_locked(world):
    _holder(world, 2)
    process, reading = world.processes[3], []

    def read():
        reading.append(started(process.lock(process.begin(30), TABLE, ACCESS_SHARE)))

    process.on_begin.append(read)
    world.new_epoch(3)
    world.pass_time(1.0)
    assert not _ended(reading[0])


def a_new_server_hears_the_holder_last(world):
    holder, rival = Locker(world, 2), Locker(world, 3)
    assert holder.lock(ADVISORY_EXCLUSIVE, ADVISORY).value
    locking = rival.lock(ADVISORY_EXCLUSIVE, ADVISORY)
    holder.process.paused_until = world.time.now + 1
    world.processes[3].lead()
    world.pass_time(3.0)
    assert not _ended(locking)


def a_waiter_is_behind_the_change_of_a_lost_holder(world):
    holder, reader = _holder(world, 2), Locker(world, 3)
    reading = reader.lock(ACCESS_SHARE)
    reader.process.apply_up_to = nothing
    assert not _ended(_alter(world, holder))
    assert world.committed
    world.new_epoch(2)
    world.pass_time(1.0)
    assert not _ended(reading)
    del reader.process.apply_up_to
    reader.process.apply_up_to(len(world.log))
    assert _ended(reading)


def a_process_is_slow_to_apply_a_change(world):
    holder, slow = _holder(world, 2), world.processes[3]
    slow.apply_up_to = nothing
    altering = _alter(world, holder)
    assert world.committed
    assert not _ended(altering)
    del slow.apply_up_to
    slow.apply_up_to(len(world.log))
    world.pass_time(1.0)
    assert _ended(altering)


def a_proposal_is_logged_twice(world):
    assert _ended(_alter(world, _holder(world, 2)))
    (change,) = (each for each, _ in world.log if isinstance(each, CatalogChangeAt))
    world.append(change)


def a_group_asks_before_the_change_is_logged(world):
    holder = _holder(world, 2)
    rows = PreparedRows(world, holder.transaction.id)
    world.append(AbortChange(rows.id))
    world.aborted.add(rows.id)
    change = partial(msgspec.msgpack.encode, (TABLE, 1, rows.id))
    committing = started(holder.process.changes.commit(holder.transaction, rows, change))
    world.pass_time(1.0)
    assert _ended(committing)
    assert committing.error.sqlstate == "40001"


def a_proposal_arrives_after_its_sender_has_given_up(world):
    async def lose(_method, payload, **_):
        late.append(decode_command(questions.decode(payload).command))
        raise StatementCompletionUnknown("lost")

    holder, late = _holder(world, 2), []
    holder.process.ask_leader = lose
    assert _alter(world, holder).error.sqlstate == "40003"
    holder.end()
    _holder(world, 3)
    world.append(late[0])


def a_reader_strengthens_its_lock_before_a_waiter(world):
    reader = Locker(world, 1)
    reader.lock(ACCESS_SHARE)
    Locker(world, 2).lock(ACCESS_EXCLUSIVE)
    require(reader.lock(ACCESS_EXCLUSIVE).done, "waits for ever")


# Mistakes


def _open_with_the_first_answer(server, maybe_open=GlobalLockServer._maybe_open):
    if len(server._untold) < len(server._channels):
        server._untold.clear()
    maybe_open(server)


def _hear_at_once(client):
    while client._inbox:
        client._on_message(client._inbox.popleft()[1])


def _any_base(order, refusal=CatalogOrder.refusal, **named):
    return refusal(order, **named | {"base_index": order.index})


CONFLICT = "two hold locks that conflict"
CANARIES = {
    "74 serves before it has the cached locks": Canary(
        a_process_begins_while_a_table_is_locked,
        CONFLICT,
        (LockProcess, "join_global_locks", nothing_awaited),
    ),
    "74 grants before all have told": Canary(
        a_new_server_hears_the_holder_last,
        CONFLICT,
        (GlobalLockServer, "_maybe_open", _open_with_the_first_answer),
    ),
    "74 a lock comes before the last holder's change": Canary(
        a_waiter_is_behind_the_change_of_a_lost_holder,
        "an old definition",
        (GlobalLockClient, "hear", _hear_at_once),
    ),
    "77 the base index is not checked": Canary(
        a_proposal_is_logged_twice, "made of another catalog", (CatalogOrder, "refusal", _any_base)
    ),
    "77 a question leaves no abort record": Canary(
        a_group_asks_before_the_change_is_logged,
        "given up, and committed",
        (CatalogOrder, "with_abort_record", lambda order, **_: order),
    ),
    "77 answered before all have applied it": Canary(
        a_process_is_slow_to_apply_a_change,
        "answered before all have applied it",
        (OrderedChanges, "_publish", nothing_awaited),
    ),
    "77 an unknown outcome frees the locks": Canary(
        a_proposal_arrives_after_its_sender_has_given_up,
        CONFLICT,
        (LockProcess, "give_up", nothing),
    ),
    "an upgrade waits behind its waiters": Canary(
        a_reader_strengthens_its_lock_before_a_waiter,
        "waits for ever",
        (GlobalLockServer, "_overtaken_by", lambda *_: []),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(GlobalLockWorld)
