"""Hand-overs of row locks, request by request and under faults (PROTOCOL rules 142 to 147)."""

from __future__ import annotations

from functools import partial, partialmethod
from itertools import count
from typing import TYPE_CHECKING, Any

import pytest

from cluster.transport.methods import DISK_ROOM
from nodedb.kv.leader import lock_hand_over, lock_packing
from nodedb.kv.leader.lock_hand_over import HandOverAttempt, LockHandOver
from nodedb.kv.lock_parcels import HandedRows
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import Granted, NoteLeftKeys, TakeLocks
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.process import Liveness
from sql.errors import DiskFull
from tests.lib.small_cluster import Task
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    refuting,
)
from tests.simulation.distributed import DistributedWorld
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, Y, wait_for
from tests.simulation.transactions import DATA_GROUPS

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.leader.group_requests import Reply

GROUP = 2
MANY = [X + number.to_bytes(2, "big") for number in range(lock_hand_over.AHEAD_KEYS + 1)]


class HandOverScene(Calm):
    """``other`` leads the group and ``third`` is to follow. ``leader`` sends the requests."""

    may_take = True

    def __init__(self, seed: int = 1) -> None:
        super().__init__(seed)
        for node in self.nodes.values():
            node.placing._follow_plan = lambda: None
        self.pass_time(1)
        self.newest_leader(GROUP).replicator.transfer_leadership(GROUP, self.other.node_id)
        self.await_leader(self.other)
        self.old = self.other.groups.leaseholders[GROUP]

    def await_leader(self, node: Any) -> None:
        wait_for(self, lambda: node.leads(GROUP))
        self.pass_time(0.3)

    def transfer(self) -> None:
        self.other.replicator.transfer_leadership(GROUP, self.third.node_id)

    def begin_hand_over(self, when_sealed: Callable[[], object] | None = None) -> None:
        self.old.hand_over.begin(
            self.third.node_id, when_sealed or self.transfer, bool, bool, lambda: self.may_take
        )

    def hand_over(self, when_sealed: Callable[[], object] = bool) -> None:
        self.begin_hand_over(lambda: (when_sealed(), self.transfer()))
        self.await_leader(self.third)

    def step_until(self, condition: Callable[[], object]) -> None:
        deadline = self.time.now + 5
        while not condition():
            assert self.time.now < deadline
            self.pass_time(0.0002)

    def send(self, request: r.Request) -> Task:
        return Task(self.leader.router.coordinator.until_served(GROUP, request, 10))

    def answer_of(self, task: Task) -> Any:
        wait_for(self, lambda: task.done)
        return task.value[0]

    def ask(self, request: r.Request) -> Any:
        return self.answer_of(self.send(request))

    def tell_old(self, request: r.Request) -> Reply:
        """Have a request reach the old leader at this very moment."""
        return self.other.groups.calls.requests.ask(GROUP, request)

    def timestamp(self) -> int:
        return self.do(self.leader.router.coordinator.timestamp(10))

    def is_free(self, key: bytes) -> bool:
        locker = RawLocker(self)
        is_taken = locker.lock(key)
        self.ask(r.Release(locker.name))
        return is_taken


class RawLocker:
    """Makes the requests of one transaction, and sends its heartbeats."""

    def __init__(self, scene: HandOverScene, *keys: bytes) -> None:
        self.scene, self.name, self.epoch = scene, scene.timestamp(), scene.leader.manager.epoch
        self.lease, self._numbers = 0, count(1)
        scene.leader.repeat("heartbeats", 1, lambda: scene.send(r.Touch((self.name,))))
        assert not keys or self.lock(*keys)

    def locking(self, *keys: bytes, wait_ms: int = 0) -> TakeLocks:
        number, vshards = next(self._numbers), [place_of(X)]
        return TakeLocks(
            self.name, self.epoch, self.lease, number, list(keys), vshards, ROW_UPDATE, wait_ms
        )

    def lock(self, *keys: bytes, wait_ms: int = 0) -> bool:
        granted = self.scene.ask(self.locking(*keys, wait_ms=wait_ms))
        self.lease = granted.lock_lease
        return all(granted.versions)

    def committing(self, key: bytes = X, **more: Any) -> r.Commit:
        now, writes = self.scene.timestamp(), [(place_of(key), key, b"new")]
        return r.Commit(
            self.name, self.lease, now, now, writes, epoch=self.epoch, renewed=now, **more
        )

    def commits(self, key: bytes = X) -> bool:
        return has_committed(self.scene.ask(self.committing(key)))


def has_committed(answer: r.Answer) -> bool:
    return isinstance(answer, r.Ended) and answer.outcome > 0


# Each rule: a scene that tells whether it was kept, and a mistake.


def no_lock_is_granted_behind_the_seal(scene: HandOverScene) -> bool:
    request, replies = RawLocker(scene, X).locking(Y), []
    scene.hand_over(lambda: replies.append(scene.tell_old(request)))
    return isinstance(replies[0].value, Granted) != scene.is_free(Y)


def a_refused_commit_stays_refused(scene: HandOverScene) -> bool:
    request = RawLocker(scene, X).committing(preconditions=[(Y, b"new")])
    assert scene.ask(request).reason == r.CONFLICT
    scene.hand_over()
    assert RawLocker(scene, Y).commits(Y)
    return not has_committed(scene.ask(request))


def a_confirmed_release_is_final(scene: HandOverScene) -> bool:
    request, replies = r.Release(RawLocker(scene, X).name), []
    scene.hand_over(lambda: replies.append(scene.tell_old(request)))
    return isinstance(replies[0].value, r.Done) == scene.is_free(X)


def _stays_ended(scene: HandOverScene, locker: RawLocker, node: Any) -> bool:
    """A leader ends a lock, lets another transaction write the row, and dies."""
    node.groups.leaseholders[GROUP].state.free(locker.name)
    assert RawLocker(scene, X).commits()
    node.crash(power_loss=False)
    return not locker.commits()


def a_failed_hand_over_revives_no_lock(scene: HandOverScene) -> bool:
    locker = RawLocker(scene, X)
    scene.begin_hand_over(when_sealed=bool)
    scene.pass_time(0.3)
    assert not scene.is_free(X)
    return _stays_ended(scene, locker, scene.other)


def the_term_after_the_next_revives_no_lock(scene: HandOverScene) -> bool:
    locker = RawLocker(scene, X)
    for node in (scene.leader, scene.other):  # They are slow to drop their parcels.
        node.groups.leaseholders[GROUP].hand_over.tick = bool
    scene.hand_over()
    return _stays_ended(scene, locker, scene.third)


def a_late_unlock_leaves_a_later_lock(scene: HandOverScene) -> bool:
    locker = RawLocker(scene, X, Y)
    assert locker.lock(X)
    scene.hand_over()
    scene.ask(r.Unlock(locker.name, locker.lease, (X, Y), last_number=1))
    return scene.is_free(Y) and not scene.is_free(X)


def a_question_outlives_its_askers_lead(scene: HandOverScene) -> bool:
    async def slowly(*_: Any) -> bytes:
        await scene.other.manager.pause(0.3)
        return b"answer"

    scene.other.liveness.on_call(DISK_ROOM, slowly)
    asking = Task(scene.leader.liveness.ask(scene.other.node_id, DISK_ROOM, b""))
    scene.leader.replicator.transfer_leadership(1, scene.third.node_id)
    wait_for(scene, lambda: asking.done)
    assert not scene.leader.manager.leader_term
    return asking.value == b"answer"


async def _as_if_logged(_attempt: HandOverAttempt) -> bool:
    return True


async def _seal_openly(attempt: HandOverAttempt, seal: Any = HandOverAttempt._seal) -> None:
    await seal(attempt)
    attempt._state.is_sealed = False


def _unpack_without_numbers(handed: Any, holders: Any) -> None:
    lock_packing.unpack(handed, holders)
    for holder in holders:
        holder.numbers.clear()


CANARIES = refuting(
    (no_lock_is_granted_behind_the_seal, HandOverAttempt, "_close", lambda _: None),
    (a_refused_commit_stays_refused, lock_hand_over, "_free_ended", lambda _: None),
    (a_confirmed_release_is_final, HandOverAttempt, "_seal", _seal_openly),
    (a_failed_hand_over_revives_no_lock, HandOverAttempt, "_log_cancellation", _as_if_logged),
    (the_term_after_the_next_revives_no_lock, LockHandOver, "_is_next_term", lambda _: True),
    (a_late_unlock_leaves_a_later_lock, lock_hand_over, "unpack", _unpack_without_numbers),
    (
        a_question_outlives_its_askers_lead,
        Liveness,
        "ask",
        partialmethod(Liveness.ask, as_leader=True),
    ),
)


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(HandOverScene)


# What travels


@pytest.mark.parametrize("spills", [False, True])
def test_a_large_holder_waits_alone_and_keeps_a_row_granted_meanwhile(spills: bool) -> None:
    scene = HandOverScene()
    if spills:
        scene.old.state.locks.bulk_keys = len(MANY)
    small, large = RawLocker(scene, Y), RawLocker(scene, *MANY)
    assert large.lock(X)
    assert not large.lock(Y, wait_ms=1)
    assert bool(scene.old.state.locks.spilled) == spills
    unlock = r.Unlock(large.name, large.lease, (MANY[0], X, Y), last_number=1)
    scene.begin_hand_over()
    scene.step_until(lambda: scene.old.state.holders.get(large.name).is_travelling)
    for request in (unlock, large.locking(Y + b"more")):
        assert scene.tell_old(request).value.blockers == (large.name,)
    assert isinstance(scene.tell_old(small.locking(Y + b"more")).value, Granted)
    assert scene.tell_old(r.Release(small.name)).value == r.Done()
    scene.await_leader(scene.third)
    scene.ask(unlock)
    assert list(map(scene.is_free, (MANY[0], MANY[1], X, Y))) == [True, False, False, False]
    assert not any(node.machines[GROUP].handed.rows for node in scene.nodes.values())


def test_a_long_commit_goes_on_staging_at_the_successor() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, X, Y)
    name, lease, now = locker.name, locker.lease, scene.timestamp()
    first, second = (r.Stage(name, lease, n, [(n, key, b"new")]) for n, key in enumerate((X, Y)))
    scene.ask(first)
    scene.hand_over(partial(scene.tell_old, second))
    scene.ask(second)
    holder = scene.third.groups.leaseholders[GROUP].state.holders.get(name)
    assert (holder.vshards, holder.staged_vshards) == ({place_of(X)}, {0, 1})
    scene.ask(r.PrepareStaged(name, lease, now, now, GROUP, [], spans=((X, Y + b"\0"),)))
    assert has_committed(scene.ask(r.Decide(name, scene.timestamp(), (GROUP,))))
    assert scene.ask(r.Read((X, Y), scene.timestamp())).payloads == [b"new", b"new"]


def test_an_outcome_behind_the_seal_frees_its_locks_and_records_its_left_keys() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, X)
    name, lease, now = locker.name, locker.lease, scene.timestamp()
    scene.ask(NoteLeftKeys(name, lease, [(X, Y, place_of(Y))]))
    scene.ask(r.Prepare(name, lease, now, now, 1, locker.committing().writes))
    finish = r.Finish(name, scene.timestamp())
    scene.begin_hand_over()
    scene.step_until(lambda: scene.old.state.is_sealed)
    finishing = scene.tell_old(finish)
    scene.await_leader(scene.third)
    assert has_committed(finishing.value)
    granted = scene.ask(RawLocker(scene).locking(X))
    assert [left.new_key for left in granted.left] == [Y]
    assert granted.known_since < name


def test_a_commit_that_gets_no_timestamp_is_left_to_the_successor() -> None:
    scene = HandOverScene()
    request = RawLocker(scene, X).committing()
    scene.old.at_once[r.Commit].__self__._allocate = Waiter
    scene.tell_old(request)
    assert len(scene.old.pending) == 1
    scene.hand_over()
    assert has_committed(scene.ask(request))


# Faults amid a hand-over


def _refuse_entry(_payload: bytes) -> None:
    raise DiskFull("no space left on device")


@pytest.mark.parametrize("victim", ["other", "third"])
def test_sealed_locks_outlive_a_crash_of_either_leader(victim: str) -> None:
    scene = HandOverScene()
    locker, term = RawLocker(scene, X), scene.old.state.term
    crash = partial(getattr(scene, victim).crash, power_loss=True)
    scene.begin_hand_over(lambda: (scene.time.later(0, crash), scene.transfer()))
    scene.pass_time(4)
    assert victim == "third" or scene.leader.core(GROUP).term > term
    assert not scene.is_free(X)
    assert locker.commits()


def test_a_crash_before_the_seal_loses_all_locks() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, *MANY, X)
    scene.begin_hand_over()
    scene.step_until(lambda: scene.old.state.holders.get(locker.name).is_travelling)
    scene.step_until(
        lambda: scene.third.core(GROUP).log.last_index() > scene.old.state.core.commit_index
    )
    scene.other.crash(power_loss=True)
    assert not locker.commits()
    assert scene.is_free(MANY[0])


@pytest.mark.parametrize("has_rows", [False, True])
def test_a_replica_adopts_nothing_if_it_has_missed_rows(has_rows: bool) -> None:
    scene = HandOverScene()
    locker, group = RawLocker(scene, *MANY, X), scene.third.machines[GROUP]
    apply = group.handed.apply

    def as_by_a_snapshot(parcel: Any) -> None:
        apply(parcel)
        if not parcel.number and bool(parcel.items) == has_rows:
            group.save()
            group.reload()

    group.handed.apply = as_by_a_snapshot
    scene.hand_over()
    assert locker.commits() != has_rows


def test_a_leader_that_cannot_adopt_all_locks_adopts_none(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: Any) -> None:
        raise MemoryError

    scene = HandOverScene()
    holder, waiter, prepared = RawLocker(scene, X), RawLocker(scene), RawLocker(scene, Y)
    assert not waiter.lock(X, wait_ms=1)
    now = scene.timestamp()
    scene.ask(r.Prepare(prepared.name, prepared.lease, now, now, 1, prepared.committing(Y).writes))
    monkeypatch.setattr("nodedb.kv.leader.holders.Holders.join_line", fail)
    scene.hand_over()
    assert scene.third.groups.leaseholders[GROUP].pending.writer_of([Y])
    assert not holder.commits()


def test_a_successor_that_begins_to_drain_is_given_up() -> None:
    scene = HandOverScene()
    large = RawLocker(scene, *(key + bytes((n,)) for key in MANY for n in range(5)))
    medium = RawLocker(scene, *MANY)
    scene.begin_hand_over()
    scene.step_until(lambda: scene.old.state.holders.get(large.name).is_travelling)
    assert isinstance(scene.tell_old(medium.locking(Y)).value, Granted)
    scene.may_take = False
    assert large.lock(X)
    scene.pass_time(0.3)
    assert scene.other.leads(GROUP)
    assert not scene.third.machines[GROUP].handed.rows


def test_a_successor_without_room_drops_the_locks(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = HandOverScene()
    scene.old.state.locks.bulk_keys = 1
    locker = RawLocker(scene, X, Y)
    monkeypatch.setattr("nodedb.kv.locks.spilled.overflow_of", lambda *_: DiskFull("no space"))
    scene.hand_over()
    assert not locker.commits()


def test_a_leader_that_cannot_cancel_tries_another_successor() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, X)
    scene.begin_hand_over(partial(setattr, scene.other.replicator, "check_size", _refuse_entry))
    scene.pass_time(1)
    assert scene.old.state.is_sealed
    scene.hand_over()
    assert locker.commits()


def test_long_keys_fill_several_parcels() -> None:
    keys, states = [key * 500 for key in MANY], [(n,) for n in range(len(MANY))]
    rows = HandedRows(1, is_spilled=False, keys=keys, states=states)
    parts = [item for (item,) in lock_packing.in_parcels([rows])]
    assert max(sum(map(len, part.keys)) for part in parts) <= lock_packing.ITEM_BYTES_MAX
    assert [key for part in parts for key in part.keys] == keys
    assert [state for part in parts for state in part.states] == states


def test_a_silent_successor_holds_up_nobody() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, X)
    scene.third.crash(power_loss=False)
    for _ in range(30):
        scene.begin_hand_over()
        scene.pass_time(0.1)
        assert isinstance(scene.tell_old(locker.locking(Y)).value, Granted)
    assert locker.commits()


def test_a_leader_with_a_full_disk_hands_over_without_its_locks() -> None:
    scene = HandOverScene()
    locker = RawLocker(scene, X)
    scene.other.replicator.check_size = _refuse_entry
    scene.hand_over()
    assert not locker.commits()


class HandingWorld(DistributedWorld):
    """All the usual faults, while some lead is handed over three times a second."""

    def _plan(self) -> None:
        super()._plan()
        for _ in range(int(3 * self.safety_seconds)):
            self.time.later(self.random.uniform(2, self.safety_seconds), self._hand_over)

    def _hand_over(self) -> None:
        group_id = self.random.choice(DATA_GROUPS)
        if (node := self.newest_leader(group_id)) is not None:
            successor = self.random.choice(node.core(group_id).configuration.voters)
            node.run(partial(node.placing.transfer, group_id, successor))()


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 7))
def test_no_checker_fires(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    if seed % 2:
        monkeypatch.setattr("nodedb.kv.locks.table.BULK_KEYS", 1)
    world = HandingWorld(seed)
    world.run()
    assert world.paths["LockParcel"]
