"""Spilled row locks behave as a plain model of locks does."""

from __future__ import annotations

import random

import pytest

from nodedb.kv.locks.held import has_rows
from nodedb.kv.locks.modes import (
    ACCESS_SHARE,
    CONFLICTS,
    ROW_KEY_SHARE,
    ROW_MODES,
    ROW_NO_KEY_UPDATE,
    ROW_UPDATE,
    strongest,
)
from nodedb.kv.locks.table import LockTable
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from sql.errors import DeadlockDetected, DiskFull
from tests.simulation.whole.miniatures import SPILLING, set_constants
from tests.unit.nodedb.kv.locks.test_table import Owner

KEYS = [b"index%d%02d" % (number % 2, number) for number in range(40)]
MANY = [b"index0%04d" % number for number in range(600)]


@pytest.fixture
def table(tmp_path, monkeypatch) -> LockTable:
    set_constants(SPILLING, monkeypatch.setattr)
    made = LockTable(SpillSpace(TemporaryFiles(tmp_path, 0, 1), 0))
    made.bulk_keys = 5
    return made


class Model:
    """A list of grants for each owner, and one list of waits."""

    def __init__(self, owners) -> None:
        self.grants = {owner: [] for owner in owners}
        self.waits = []

    def mode(self, owner, key) -> int:
        return max((mode for held, mode in self.grants[owner] if held == key), default=0)

    def against(self, key, mode) -> set:
        return {owner for owner in self.grants if self.mode(owner, key) & CONFLICTS[mode]}

    def take(self, owner, key, mode) -> bool:
        if is_free := self.against(key, mode) <= {owner}:
            self.grants[owner].append((key, mode))
        return is_free

    def wake(self) -> None:
        left = []
        for owner, key, mode in self.waits:
            is_behind = any(k == key and m & CONFLICTS[mode] for _, k, m in left)
            if (is_behind and not self.mode(owner, key)) or not self.take(owner, key, mode):
                left.append((owner, key, mode))
        self.waits = left

    def compare(self, table: LockTable, key: bytes, mode: int) -> None:
        against = self.against(key, mode)
        assert sorted(table.holders(key, mode), key=id) == sorted(against, key=id)
        assert not (against and table.is_free(key, mode))
        assert {each.owner for each in table.waiting()} == {each[0] for each in self.waits}
        for owner, grants in self.grants.items():
            rows = dict(sorted(each for each in grants if isinstance(each[0], bytes)))
            assert table.rows_of(owner) == rows
            assert has_rows(owner.held) == bool(rows)
            assert strongest(table.modes_of(owner, key)) == self.mode(owner, key)
            assert table.is_taken([key], mode, owner) == bool(against - {owner})
            assert table.modes_of(owner, mode) == self.mode(owner, mode)
        for owner, awaited, wanted in self.waits:
            blockers = owner.waiting.lock.blockers(owner, wanted, owner.waiting)
            assert self.against(awaited, wanted) - {owner} <= set(blockers)


@pytest.mark.quick_sample(1)
@pytest.mark.sample(3)
@pytest.mark.parametrize("seed", range(12))
def test_the_table_agrees_with_a_model(seed: int, table: LockTable) -> None:
    chance, owners = random.Random(seed), [Owner(number) for number in range(4)]
    model, marks, most_bytes = Model(owners), {owner: [] for owner in owners}, 0
    table.on_wait = lambda: None
    for _ in range(400):
        owner, key, mode = map(chance.choice, (owners, KEYS, (*ROW_MODES, ROW_KEY_SHARE)))
        choice = chance.random()
        if owner.waiting is not None:
            if choice < 0.4:
                table.forget(owner)
                model.waits = [each for each in model.waits if each[0] is not owner]
        elif choice < 0.2:
            keys = chance.choices(KEYS, k=3)
            is_free = len(set(keys)) == 3 and not any(model.against(k, ROW_UPDATE) for k in keys)
            assert table.claim_all(owner, keys, mode) == is_free
            assert not is_free or all(model.take(owner, each, mode) for each in keys)
            assert not is_free or table.holds_all(owner, keys, mode)
        elif choice < 0.7:
            is_ours = (
                table.claim(owner, key)
                if mode == ROW_UPDATE
                else table.try_acquire(owner, key, mode)
            )
            assert is_ours == model.take(owner, key, mode)
            if not is_ours and choice < 0.5:
                table.enqueue(owner, key, mode)
                model.waits.insert(0 if model.mode(owner, key) else 9, (owner, key, mode))
        elif choice < 0.75:
            table_id = mode
            assert table.try_acquire(owner, table_id, ACCESS_SHARE)
            model.take(owner, table_id, ACCESS_SHARE)
        elif choice < 0.87:
            marks[owner].append((len(owner.held), len(model.grants[owner])))
        elif choice < 0.96 and marks[owner]:
            mark, count = marks[owner].pop()
            table.release_since(owner, mark)
            del model.grants[owner][count:]
            assert len(owner.held) == mark
        elif choice >= 0.96:
            table.release_all(owner)
            marks[owner], model.grants[owner] = [], []
        model.wake()
        model.compare(table, key, mode)
        most_bytes = max(most_bytes, table.space.files.used_bytes)
    for owner in owners:
        table.forget(owner)
        table.release_all(owner)
    assert most_bytes
    assert (len(table), table.spilled, table.space.files.used_bytes) == (0, {}, 0)


def test_shared_strengthened_and_refused_rows_take_no_entries(table: LockTable) -> None:
    one, two, three = Owner(1), Owner(2), Owner(3)
    for key in MANY:
        assert table.try_acquire(one, key, ROW_KEY_SHARE)
        assert table.try_acquire(two, key, ROW_KEY_SHARE)
        assert table.try_acquire(one, key, ROW_NO_KEY_UPDATE)
        assert not table.claim(three, key)
    assert not list(table.entries())
    assert table.claim(three, MANY[300] + b" and a half")


def test_a_writer_may_lock_its_own_rows_again_but_not_those_of_others(table: LockTable) -> None:
    one, two = Owner(1), Owner(2)
    for owner, first in ((one, 0), (two, 300)):
        assert table.claim_all(owner, MANY[first : first + 10], ROW_KEY_SHARE)
        assert table.claim_all(owner, MANY[first + 10 : first + 300], ROW_KEY_SHARE)
    mark = len(one.held)
    assert not table.claim_to_write(one, MANY[300:290:-1])
    assert table.claim_to_write(one, MANY[299:290:-1])
    assert table.holders(MANY[295], ROW_KEY_SHARE) == [one]
    table.release_since(one, mark)
    assert table.modes_of(one, MANY[295]) == ROW_KEY_SHARE


def test_a_deadlock_over_spilled_rows_fails_the_younger(table: LockTable) -> None:
    one, two = Owner(1), Owner(2)
    for at in range(0, len(MANY), 20):
        assert table.claim_all(one, MANY[at : at + 20 : 2])
        assert table.claim_all(two, MANY[at + 1 : at + 20 : 2])
    waiter = table.enqueue(one, MANY[101], ROW_UPDATE)
    with pytest.raises(DeadlockDetected):
        table.enqueue(two, MANY[100], ROW_UPDATE)
    assert not waiter.done
    table.release_all(two)
    assert waiter.done
    assert table.holders(MANY[101], ROW_KEY_SHARE) == [one]
    assert not list(table.entries())


def test_a_full_disk_refuses_more_rows_and_loses_none(table: LockTable, tmp_path) -> None:
    table.space, owner = SpillSpace(TemporaryFiles(tmp_path, 1 << 60, 1), 0), Owner(1)
    with pytest.raises(DiskFull):
        all(table.claim(owner, key) for key in MANY)
    assert list(table.rows_of(owner)) == MANY[: len(owner.held)]
    table.release_since(owner, 1)
    assert table.claim(owner, MANY[-1])


def test_refused_locks_stay_in_memory_while_there_is_some(table: LockTable, tmp_path) -> None:
    owner, files = Owner(1), TemporaryFiles(tmp_path, 1 << 60, 1)
    table.space = SpillSpace(files, 0, lambda _: len(owner.held) < 500)
    assert all(table.claim(owner, key) for key in MANY[:500])
    with pytest.raises(DiskFull):
        all(table.claim(owner, key) for key in MANY[500:])


@pytest.mark.parametrize("count", [1, 4, 300])
def test_rows_taken_since_a_mark_can_go_without_harm_to_a_savepoint(table, count) -> None:
    owner, other, (old, new, free) = Owner(1), Owner(2), KEYS[:3]
    assert table.try_acquire(owner, 7, ACCESS_SHARE)
    assert table.claim_all(owner, [*MANY[: count - 1], old], ROW_KEY_SHARE)
    mark, before = len(owner.held), table.rows_of(owner)
    assert table.claim(owner, new)
    assert table.claim(owner, old)
    assert table.taken_since(owner, [old, new, free], mark) == [new]
    table.release_rows(owner, [new])
    assert table.claim(other, new)
    table.release_since(owner, mark)
    assert (table.rows_of(owner), table.holders(new, ROW_UPDATE)) == (before, [other])
