"""Canaries in code that only older clusters reach (``docs/design/older_clusters.md``)."""

from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from cluster import features
from nodedb.kv.keys import prefix_range
from nodedb.kv.leader.commits import Commits
from nodedb.kv.leader.local_calls import LocalCalls
from nodedb.kv.leader.pending import Pending
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.kv.requests import request as r
from nodedb.server.older_clusters.central.gateway_transactions import GatewayTransactions
from nodedb.server.older_clusters.central.keys import CentralKeys
from nodedb.server.older_clusters.central.leader import CentralLeader, CentralMoves
from nodedb.server.older_clusters.central.relocation import CentralRelocation
from nodedb.txn.participants import Level
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation.canaries import test_commits as commits
from tests.simulation.canaries.cluster_scene import LOST, MISSED, A, ClusterScene, read
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    nothing,
    nothing_awaited,
    require,
)
from tests.simulation.keyed_workloads import CHILDREN, PARENT, place_of
from tests.simulation.moves import OLD_VERSION
from tests.simulation.scene import Scene, X, Y, append, wait_for
from tests.simulation.test_schedules import write_amid_move

CentralScene = partial(Scene, Scene.cluster_version)
OldestScene = partial(Scene, OLD_VERSION)
"""From version 7 on, the groups' fences make up for a mistake in the coordinator's own."""


class EpochlessScene(ClusterScene):
    """Its leaders get commits in the form in which a central coordinator sends them."""

    def as_sent(self, request):
        return replace(request, epoch=0, renewed=0) if isinstance(request, r.Commit) else request


# Locks and timestamps


def late_commit(scene: Scene) -> None:
    """A commit brings a timestamp along, as older nodes do, and is late."""
    name = scene.begin().id
    brought = scene.node.router.coordination.fresh_timestamp()
    request = r.Commit(name, 0, name, name, [(place_of(X), X, b"x")], timestamp=brought)
    snapshot = scene.begin(Level.REPEATABLE_READ)
    scene.do(scene.appending(b"y", Y).commit())
    assert scene.other.router.newest(X, place_of(X)) is None, "so Y was written before X"
    assert scene.do(scene.node.groups.ask(2, request)).outcome > 0
    if scene.do(snapshot.read([(0, X), (0, Y)])) == [b"x", None]:
        raise Violation("a cycle: the snapshot has X written before Y")


def leader_goes_and_returns(scene: Scene) -> None:
    scene.lead(2, scene.node)
    transaction = scene.appending(b"a", X)
    assert transaction._transaction.participants.terms.keys() == {2}
    scene.lead(2, scene.other)
    assert scene.append_at_gateway(X, b"g")
    scene.lead(2, scene.node)
    scene.expect(X, b"ga" if scene.end_of(Task(transaction.commit())) == "ok" else b"g")


def a_commit_comes_after_a_read(scene):
    transaction, request = scene.appending(b"a", A), scene.hold(r.Commit)
    commit = scene.start_until(request, transaction.commit())
    reader = scene.snapshot()
    assert scene.do(read(reader, A)) == [None]
    given = scene.newest_given
    request.release()
    require(scene.result(commit) > given and scene.do(read(reader, A)) == [None], MISSED)


def a_gateway_wants_a_row_with_a_local_lock(scene):
    scene.lead(2, scene.node)
    transaction = scene.appending(b"a", X)
    before = scene.append_at_gateway(X, b"g")
    is_committed = scene.end_of(Task(transaction.commit())) == "ok"
    scene.expect(X, before + b"a" * is_committed)


def a_child_comes_while_its_parent_is_deleted(scene):
    deleter, inserter = scene.begin(), scene.appending(b"child", CHILDREN + b"child")
    assert scene.do(deleter.read([PARENT, (0, X)])) == [None, None]
    scene.do(inserter.lock([PARENT], ROW_KEY_SHARE))
    scene.do(inserter.commit())
    scene.do(deleter.lock([PARENT]))
    require(scene.do(deleter.scan(0, *prefix_range(CHILDREN), 10, is_current=True)), MISSED)


def a_long_commit_is_made(scene):
    coordinator = scene.node.router.coordinator
    coordinator.long_keys = coordinator.chunk_keys_max = 1
    scene.do(scene.appending(b"a", X, X + b"new", Y).commit())
    scene.expect(X, b"a")


# Moves


async def _append_and_commit(transaction, key, letter):
    await append(transaction, key, letter)
    await transaction.commit()


def _end_move(scene, payload):
    scene.held.clear()
    scene.await_move(X, 3)
    scene.expect(X, payload)


def a_commit_is_on_its_way_at_the_cutover(scene):
    transaction = scene.appending(b"a", X)
    scene.hold(r.Extract, lambda: scene.want(X, 3))
    commit = scene.hold(r.Commit, lambda: Task(transaction.commit()))
    scene.held.remove(r.Extract)
    scene.pass_time(0.2)
    scene.held.clear()
    assert scene.end_of(commit) == "ok"
    _end_move(scene, b"a")


def a_row_is_written_after_its_copy(scene):
    scene.hold(r.Extract, lambda: scene.want(X, 3))
    scene.do(scene.appending(b"a", X).commit())
    _end_move(scene, b"a")


def a_commit_is_on_its_way_when_a_copy_begins(scene):
    transaction = scene.appending(b"a", X)
    commit = scene.hold(r.Commit, lambda: Task(transaction.commit()))
    scene.want(X, 3)
    wait_for(scene, lambda: scene.node.router.relocation.step)
    scene.pass_time(0.1)
    scene.held.clear()
    assert scene.end_of(commit) == "ok"
    _end_move(scene, b"a")


def a_gateway_writes_during_a_copy(scene, *, begins_before=False):
    begin = partial(scene.third.coordinator.begin, Level.READ_COMMITTED)
    transaction = scene.do(begin()) if begins_before else None
    scene.hold(r.Extract, lambda: scene.want(X, 3))
    if transaction is None and not (transaction := scene.do(begin()))._transaction.is_gateway:
        _end_move(scene, None)  # It may only read.
        return
    outcome = scene.end_of(Task(_append_and_commit(transaction, X, b"g")))
    _end_move(scene, b"g" if outcome == "ok" else None)


def the_mover_is_deposed_during_its_copy(scene):
    scene.do(scene.appending(b"a", X).commit())
    scene.hold(r.Extract, lambda: scene.want(X, 3))
    scene.lead(1, scene.other)
    wait_for(scene, lambda: scene.other.leadership.may_serve)
    _end_move(scene, b"a")


def an_absent_key_is_inserted_in_its_new_group(scene):
    """The old group, in which it was read, hears nothing of that."""
    reader = scene.begin(Level.SERIALIZABLE)
    assert scene.do(reader.read([(0, X)])) == [None]
    scene.move(X, 3)
    scene.do(scene.appending(b"a", X).commit())
    scene.do(append(reader, Y, b"b"))
    require(scene.end_of(Task(reader.commit())) == "40001", commits.STALE)


# Mistakes


async def _take_brought(commits: Any, request: r.Commit, commit: Any = Commits._commit) -> Any:
    async def timestamp(pending: Pending, deadline: float) -> int:
        if request.timestamp > commits._newest.value:
            return request.timestamp
        return await Commits._commit_timestamp(commits, pending, deadline)

    commits._commit_timestamp = timestamp
    return await commit(commits, request)


def _adopt_any(local: Any, name: int, _: int, *rest: Any, adopt: Any = LocalCalls.adopt) -> int:
    return adopt(local, name, local._state.term, *rest)


def _one_term(local: Any, leader_term: int, term_for: Any = LocalCalls.term_for) -> int:
    """Know of one term only, and remove pending writes in any."""
    local.remove_pending = lambda name, _: local._state.end(name, local._state.term)
    return min(term_for(local, leader_term), 1)


def _free_pending_writes(leader, _timestamp, keys):
    for pending in leader._pending:
        if pending.keys is keys:
            leader._pending.remove(pending.transaction_id)


async def _its_bound(_leader, pending, _deadline):
    return pending.bound


async def _is_always_quiet(_relocation):
    return True


async def _admit_no_more(transactions, reason):
    transactions._reasons.add(reason)


def _open_as_if_unmoved(mover, *, is_moved, open_fence=CentralRelocation._open):
    open_fence(mover, is_moved=False)


def _oldest(scenario, sign, *mistake):
    return Canary(scenario, sign, *mistake, scene=OldestScene)


def _epochless(scenario, sign, *mistake):
    return Canary(scenario, sign, *mistake, scene=EpochlessScene)


UNKNOWN_TO_OLDER = "an older node cannot"
CANARIES = {
    "2 pending writes freed with the timestamp": _epochless(
        commits.a_commit_is_read_before_it_is_applied,
        MISSED,
        (Commits, "_check_timestamp", _free_pending_writes),
    ),
    "3 proposal in a later term": _epochless(
        commits.a_leader_goes_and_returns_while_the_oracle_is_asked,
        LOST,
        (Commits, "_check_term", nothing),
    ),
    "27 a local lock is declared in a later term": Canary(
        leader_goes_and_returns, LOST, (LocalCalls, "adopt", _adopt_any)
    ),
    "27 a local lock outlives its term": Canary(
        leader_goes_and_returns, LOST, (LocalCalls, "term_for", _one_term)
    ),
    "a gateway transaction ignores a local lock": Canary(
        a_gateway_wants_a_row_with_a_local_lock,
        LOST,
        (CentralLeader, "_is_locked_locally", lambda *_: False),
    ),
    "72 a timestamp from before the pending writes": _epochless(
        a_commit_comes_after_a_read, MISSED, (Commits, "_commit_timestamp", _its_bound)
    ),
    "72 a timestamp that was brought along": Canary(
        late_commit, "a cycle", (Commits, "_commit", _take_brought)
    ),
    "76 the leader's notes are not used": Canary(
        partial(write_amid_move, r.FenceVshards),
        LOST,
        (CentralMoves, "_noted", lambda *_: []),
    ),
    "serializable reads outlast a move": _oldest(
        an_absent_key_is_inserted_in_its_new_group,
        commits.STALE,
        (CentralRelocation, "_open", _open_as_if_unmoved),
    ),
    "a cutover without a fence": _oldest(
        a_commit_is_on_its_way_at_the_cutover,
        LOST,
        (CentralRelocation, "_wait", nothing_awaited),
        (CentralRelocation, "_is_quiet", _is_always_quiet),
    ),
    "no catch-up before the cutover": _oldest(
        a_row_is_written_after_its_copy,
        LOST,
        (CentralRelocation, "_catch_up", nothing_awaited),
    ),
    "commits on their way are not awaited": _oldest(
        a_commit_is_on_its_way_when_a_copy_begins,
        LOST,
        (CentralRelocation, "_end_of_commits", nothing_awaited),
    ),
    "moved by a deposed coordinator": _oldest(
        the_mover_is_deposed_during_its_copy,
        "was not given the name",
        (CentralRelocation, "check_leader_term", nothing),
    ),
    "gateway transactions write what is being moved": _oldest(
        a_gateway_writes_during_a_copy, LOST, (GatewayTransactions, "block", nothing_awaited)
    ),
    "gateway transactions are not awaited": _oldest(
        partial(a_gateway_writes_during_a_copy, begins_before=True),
        LOST,
        (GatewayTransactions, "block", _admit_no_more),
    ),
    "81 children are looked for before the lock": Canary(
        a_child_comes_while_its_parent_is_deleted,
        MISSED,
        (CentralKeys, "checking_timestamp", lambda keys: keys.timestamp),
    ),
    "83 staged at the oldest version": _oldest(
        a_long_commit_is_made,
        UNKNOWN_TO_OLDER,
        (features, "CHUNKED_COMMITS", features.Feature(OLD_VERSION)),
    ),
    "83 a fence is logged at the oldest version": _oldest(
        a_row_is_written_after_its_copy,
        UNKNOWN_TO_OLDER,
        (features, "LOGGED_FENCES", features.Feature(OLD_VERSION)),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(CentralScene)
