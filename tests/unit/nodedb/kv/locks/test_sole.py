"""Rows that are locked in batches behave as rows that are locked one by one."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from nodedb.kv.locks import table as locks
from nodedb.kv.locks.modes import ROW_MODES, ROW_UPDATE
from nodedb.kv.locks.table import LockTable
from tests.unit.nodedb.kv.locks.test_table import Owner

if TYPE_CHECKING:
    from collections.abc import Iterator

KEYS = [b"%02d" % number for number in range(30)]


@pytest.mark.parametrize("order", [1, -1])
def test_a_waiter_gets_its_row_when_the_batch_is_released(order: int) -> None:
    table, one, two = LockTable(), Owner(1), Owner(2)
    sweeps: list[Iterator[None]] = []
    table.run_later = sweeps.append
    keys = [b"key %04d" % number for number in range(5120)][::order]
    for start in range(0, len(keys), 1024):
        assert table.claim_all(one, keys[start : start + 1024])
    assert len(one.held) == 1024 + 4
    assert len(table._locks) == 1024
    assert len(list(table.entries())) == 5120
    assert not table.try_acquire(two, keys[3000], ROW_UPDATE)
    waiter = table.enqueue(two, keys[3000], ROW_UPDATE)
    table.release_all(one)
    assert waiter.done
    assert list(table.entries()) == [(keys[3000], two, ROW_UPDATE, True)]
    assert len(list(sweeps.pop())) == 4
    assert not len(table._batches._loose)
    assert list(table._locks) == [keys[3000]]


@pytest.mark.sample(9)
@pytest.mark.parametrize("seed", range(40))
def test_batches_agree_with_single_locks(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(locks, "BULK_KEYS", 2)
    chance, table, model = random.Random(seed), LockTable(), LockTable()
    sweeps: list[Iterator[None]] = []
    table.run_later = sweeps.append
    pairs = [(Owner(number), Owner(number)) for number in range(3)]
    marks: list[list[tuple[int, int]]] = [[], [], []]
    for _ in range(300):
        number, mode, choice = chance.randrange(3), chance.choice(ROW_MODES), chance.random()
        ours, theirs = pairs[number]
        if choice < 0.4:
            first = chance.randrange(len(KEYS) - 4)
            keys = chance.choice((chance.choices(KEYS, k=3), KEYS[first : first + 5 : 2]))
            is_free = len(set(keys)) == 3 and not any(model.holders(k, ROW_UPDATE) for k in keys)
            marks[number].append((len(ours.held), len(theirs.held)))
            assert table.claim_all(ours, keys, mode) == is_free, seed
            assert not is_free or all(model.try_acquire(theirs, key, mode) for key in keys)
        elif choice < 0.65:
            key = chance.choice(KEYS)
            is_ours = (
                table.claim(ours, key) if mode == ROW_UPDATE else table.try_acquire(ours, key, mode)
            )
            assert is_ours == model.try_acquire(theirs, key, mode), seed
        elif choice < 0.75 and marks[number]:
            mark, model_mark = marks[number].pop()
            table.release_since(ours, mark)
            model.release_since(theirs, model_mark)
        elif choice < 0.87:
            marks[number].clear()
            table.release_all(ours)
            model.release_all(theirs)
        elif sweeps:
            next(chance.choice(sweeps), None)
        assert len(table) == len(model), seed
        for key in KEYS:
            assert (
                table.modes_of(ours, key) & ROW_UPDATE == model.modes_of(theirs, key) & ROW_UPDATE
            )
            assert model.is_free(key, ROW_UPDATE) or not table.is_free(key, ROW_UPDATE), seed
            assert table.is_taken([key], mode, ours) == model.is_taken([key], mode, theirs), seed
            assert {owner.started for owner in table.holders(key, mode)} == {
                owner.started for owner in model.holders(key, mode)
            }, seed
    assert sweeps
    for ours, _ in pairs:
        table.release_all(ours)
    for sweep in sweeps:
        list(sweep)
    assert (table._locks, len(table._batches._loose), len(table)) == ({}, 0, 0), seed
