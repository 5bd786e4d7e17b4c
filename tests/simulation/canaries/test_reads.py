"""Canaries of reads, of the leader's lease and of the oracle."""

from contextlib import suppress
from functools import partial

import pytest

from cluster.metadata.oracle import TimestampOracle, pack_timestamp
from cluster.raft.core import RaftCore
from cluster.raft.message import AppendRequest
from nodedb.kv.keys import prefix_range
from nodedb.kv.leader.range_reads import RangeReads
from nodedb.kv.leader.reads import Reads
from nodedb.kv.leader.state import LeaderState
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import InspectKeys
from nodedb.server.member.groups.group_timestamps import GroupTimestamps
from nodedb.server.member.leadership import leadership
from nodedb.server.member.transactions.lock_claim_calls import GATHER_SECONDS
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.sharding.router import Router
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
from tests.lib.small_cluster import Task
from tests.simulation.canaries.cluster_scene import A2, MISSED, A, B, ClusterScene, part, read
from tests.simulation.canaries.table import Canary, each_of, nothing_awaited, require
from tests.simulation.keyed_workloads import CHILDREN, PARENT, place_of
from tests.simulation.led_homes import table_of

READS = {
    "get": lambda timestamp: r.Get(A, place_of(A), timestamp),
    "read": lambda timestamp: r.Read((A,), timestamp),
    "look": lambda _: InspectKeys(0, [A], [place_of(A)]),
    "scan": lambda timestamp: r.Scan(A, A + b"\xff", timestamp, 10),
}
ORPHAN = "a child outlives its parent"


# Reads and pending writes


def an_acknowledged_commit_is_only_prepared(look, scene):
    telling = scene.hold(r.Finish, 2)
    scene.append(b"a", A, B)
    reading = Task(look(scene, scene.snapshot()))
    scene.pass_time(0.1)
    telling.release()
    require(scene.result(reading) == b"a", MISSED)


async def _by_key(_scene, reader):
    return (await read(reader, A, A2))[0]


async def _by_scan(_scene, reader):
    return dict(await reader.scan(0, *prefix_range(A[:6]), 10)).get(A)


async def _without_timestamp(scene, reader):
    with suppress(NotLocal):
        return scene.near.router.newest(A, place_of(A))
    return await _by_key(scene, reader)


def a_statement_begins_after_a_commit_elsewhere(scene):
    assert scene.read(A, at=scene.far) == [None]
    scene.append(b"a", A)
    require(scene.read(A, at=scene.far) == [b"a"], MISSED)


def a_child_comes_while_its_parent_is_deleted(scene, parent=PARENT[1], child=CHILDREN + b"child"):
    """The statement that deletes has begun before the child's commit, and locks after it."""
    deleter, inserter = scene.begin(scene.near), scene.begin()
    scene.do(inserter.lock([(0, parent)], ROW_KEY_SHARE))
    scene.do(inserter.lock([(0, child)]))
    inserter.put((0, child), b"child", 0)
    scene.do(inserter.commit())
    scene.do(deleter.lock([(0, parent)]))
    if table_of(child).home:
        deleter.catch_up_in = lambda key: deleter._store.catch_up(table_of(key))
    require(scene.do(deleter.scan(0, *prefix_range(child[:6]), 10, is_current=True)), ORPHAN)


# Leaders


def a_new_leader_has_yet_to_apply_a_commit(scene):
    """The old leader has answered the client, and dies before its followers hear of the commit."""
    core, transaction = scene.near.core(2), scene.appending(b"a", A, at=scene.near)
    before, term = core.commit_index, core.term
    scene.hold_raft(lambda m: m.sender == core.node_id and core.commit_index > before)
    scene.near.send_beat = lambda *_: None
    timestamp = scene.do(transaction.commit())
    scene.near.crash(power_loss=False)
    own_entry = scene.hold_raft(
        lambda m: isinstance(m, AppendRequest) and m.group_id == 2 and m.term > term
    )
    scene.until(lambda: own_entry.held)
    assert scene.leader_of(2).group.newest(A) is None
    reading = Task(scene.leader_of(2).answer(r.Read((A,), timestamp)))
    scene.pass_time(GATHER_SECONDS)  # No term serves before it has asked for claims of row locks.
    own_entry.release()
    require(scene.result(reading) != r.Payloads([None]), MISSED)


def _thaw(node):
    """A real process may read its sockets before it runs its overdue tick, and steps down."""
    node.frozen_until = 0.0
    node.soon(node._thaw)


def a_deposed_leader_is_asked_as_it_thaws(request, scene):
    scene.append(b"stale", A)
    scene.near.freeze(3600)
    scene.until(lambda: scene.newest_leader(2) is not scene.near)
    timestamp = scene.append(b"fresh", A)
    assert scene.near.leads(2), "it knows nothing of its successor"
    _thaw(scene.near)
    answer = scene.do(scene.near.groups.leaseholders[2].answer(request(timestamp)))
    require(b"stale" not in r.encode(answer), MISSED)
    assert answer.reason == r.NOT_SERVED


# The oracle


def _await_next_oracle(scene):
    scene.until(lambda: scene.near.leadership.may_serve or scene.far.leadership.may_serve)
    scene.snapshot(scene.newest_leader(0))


def the_next_oracle_has_a_slower_clock(scene):
    scene.leader._skew_us += 1_000_000
    scene.snapshot()
    for group_id in (0, 1):
        scene.leader.replicator.transfer_leadership(group_id, scene.near.node_id)
    _await_next_oracle(scene)


def a_deposed_oracle_is_asked_as_it_thaws(scene):
    """Its wall clock has stood still too, so that its window has not run out."""
    deposed = scene.leader
    scene.snapshot()
    deposed.wall_us = partial(int, deposed.wall_us())
    deposed.freeze(3600)
    _await_next_oracle(scene)
    assert deposed.manager.leader_term, "it knows nothing of its successor"
    _thaw(deposed)
    assert not deposed.groups.timestamps.sample(1)


# Mistakes


class IntentIgnored(Reads):
    async def _read(self, request):
        await self._state.enter()
        return r.Payloads([self._group.read(key, request.timestamp) for key in request.keys])


class AbsentIntentIgnored(RangeReads):
    async def _settle_ranges(self, ranges, at, effort):
        present = [key for each in ranges for key, _ in self._group.scan(*each, at, 1000)[0]]
        await self._settle_keys(present, at, effort)


class ServesWithoutLease(LeaderState):
    async def enter(self):
        return self.serve()

    def serve(self):
        return self.term if self.is_leading else super().serve()


def _serves_once_elected(core, now, may_serve=RaftCore.may_serve):
    is_new = core.group_id == 2 and core.applied_index < core._term_start_index
    return core.is_leader and (is_new or may_serve(core, now))


def _newest_past_pending_writes(router, key, vshard):
    return router.local.showing(router.routing.group_at(vshard), ()).newest(key)


async def _unless_it_has_any(batches, interrupts, catch_up=BatchedTimestamps.catch_up):
    if not batches.renew() and not batches.recent:
        await catch_up(batches, interrupts)


async def _from_stock(batches, interrupts, catch_up=BatchedTimestamps.catch_up):
    if not batches.renew():
        await catch_up(batches, interrupts)
        batches.recent, batches.stock = getattr(batches, "stock", batches.recent), batches.recent


def _sample_without_lease(timestamps, count):
    manager = timestamps._transactions
    return manager.timestamps.give(count) if manager.leader_term else 0


NO_CATCHING_UP = RoutedStore, "catch_up", nothing_awaited
CANARIES = {
    "4 serves before its own entry": Canary(
        a_new_leader_has_yet_to_apply_a_commit,
        MISSED,
        (RaftCore, "may_serve", _serves_once_elected),
    ),
    "5 timestamps in stock": Canary(
        a_statement_begins_after_a_commit_elsewhere,
        MISSED,
        (BatchedTimestamps, "catch_up", _from_stock),
    ),
    "5 a snapshot without catching up": Canary(
        a_statement_begins_after_a_commit_elsewhere,
        MISSED,
        (BatchedTimestamps, "catch_up", _unless_it_has_any),
    ),
    "6 the newest row is read past pending writes": Canary(
        partial(an_acknowledged_commit_is_only_prepared, _without_timestamp),
        MISSED,
        (Router, "newest", _newest_past_pending_writes),
    ),
    "7 no wait for an intent": Canary(
        partial(an_acknowledged_commit_is_only_prepared, _by_key), MISSED, part(IntentIgnored)
    ),
    "7 no wait for an absent key's intent": Canary(
        partial(an_acknowledged_commit_is_only_prepared, _by_scan),
        MISSED,
        part(AbsentIntentIgnored),
    ),
    **{
        f"37 a {name} without the lease": Canary(
            partial(a_deposed_leader_is_asked_as_it_thaws, request),
            MISSED,
            part(ServesWithoutLease),
        )
        for name, request in READS.items()
    },
    "39 a deposed oracle answers": Canary(
        a_deposed_oracle_is_asked_as_it_thaws,
        "the oracle gives .* after",
        (GroupTimestamps, "sample", _sample_without_lease),
    ),
    "40 the oracle starts below the window": Canary(
        the_next_oracle_has_a_slower_clock,
        "the oracle gives .* after",
        (leadership, "TimestampOracle", lambda _: TimestampOracle(pack_timestamp(1))),
    ),
    "81 a check keeps the statement's snapshot": Canary(
        a_child_comes_while_its_parent_is_deleted, ORPHAN, NO_CATCHING_UP
    ),
    "100 a check at a home's leader keeps the statement's snapshot": Canary(
        partial(a_child_comes_while_its_parent_is_deleted, parent=B, child=A),
        ORPHAN,
        NO_CATCHING_UP,
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(ClusterScene)
