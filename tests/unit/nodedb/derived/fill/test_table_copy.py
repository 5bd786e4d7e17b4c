"""Random interleavings of a storage's fill with the table's writers, on a simulated node.

Change logs are lost, and batches commit long after their outcome was reported as unknown. Whatever
the order, the new storage ends with exactly the keys of the old one.
"""

from __future__ import annotations

from itertools import count

import pytest
from msgspec.structs import replace

from nodedb.derived.fill import batches, changes, snapshot, sorted_keys, table_copy
from nodedb.derived.fill.batches import FillBatches
from nodedb.derived.fill.progress import BuildCounters
from nodedb.derived.fill.table_copy import CopyTarget, OnlineCopy
from nodedb.kv.keys import HEADER, HEADER_BYTES, prefix_range, storage_prefix
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.txn.encoding.table_codec import codec_of
from sql.errors import StatementCompletionUnknown
from tests.unit.nodedb.derived.index_build.online import TABLE_ID, World, access_of, make_index
from tests.unit.nodedb.txn.simulation import Task

STORAGE_ID, HOME = 30000, 1024
SEEDS = range(12)


class ForgetsUnknownOutcomes(FillBatches):
    """Writes a batch again while it may still commit (PROTOCOL rule 109)."""

    async def lock(self, store, places):
        pass


class FollowsWithPauses(FillBatches):
    """Keeps the table's clients waiting for an overloaded disk (PROTOCOL rule 174)."""

    async def follow(self, write):
        await super().follow(write)
        await self._throttle.pause(self._charge, self.owner.interrupts)


class FillWorld(World):
    def __init__(self, seed, kind, writer=FillBatches):
        super().__init__(seed, kind, values=16)
        self.change_catalog(replace(self.table, indexes=(make_index(kind),)))
        self.writer = writer
        self.late = set()
        self.is_swapping = False
        manager = self.node.transactions
        self._commit, self._rollback = manager.commit, manager.rollback
        manager.commit = self.commit
        manager.rollback = lambda each: None if each in self.late else self._rollback(each)

    async def commit(self, transaction):
        is_batch = any(
            key.startswith(storage_prefix(STORAGE_ID)) for key in transaction.buffer.writes
        )
        if is_batch and self.chance.random() < 0.2:
            self.lose_answer(transaction, self.chance.random())
        return await self._commit(transaction)

    def lose_answer(self, transaction, seconds):
        self.late.add(transaction)
        # A group's leader tells transactions apart, and not sessions.
        transaction.deadlock_name = str(-transaction.id)
        self.tasks.append(Task(self.commit_late(transaction, seconds)))
        raise StatementCompletionUnknown("its leader is lost")

    async def commit_late(self, transaction, seconds):
        await self.node.transactions.pause(seconds)
        await self._commit(transaction)

    def check_epoch(self):
        assert self.node.transactions.epoch

    def begin(self):
        return self.node.begin()

    async def convert(self, rows):
        return rows

    async def checkpoint(self, _byte_count=0):
        if self.chance.random() < 0.05:
            self.node.group.changes.end()
        await self.pause()

    async def build(self):
        for _ in range(10):
            await self.pause()
        manager, owner = self.node.transactions, self.node.begin()
        target = access_of(self.kind)(replace(self.table, storage_id=STORAGE_ID, home=HOME))
        progress = BuildCounters(owner.process_id, TABLE_ID, 0, "")
        self.interrupts = owner.interrupts
        writer = self.writer(manager, self, target.table)
        copy = OnlineCopy(writer, self.table, CopyTarget(target, self.convert), progress)
        while True:
            await copy.approach()
            if not manager.locks.try_acquire(owner, TABLE_ID, ACCESS_EXCLUSIVE):
                await manager.wait_for_lock(owner, TABLE_ID, ACCESS_EXCLUSIVE)
            self.is_swapping = True
            if await copy.finish():
                break
            self.is_swapping = False
            manager.locks.release_all(owner)
        self.at_swap = self.stored(self.table.storage_id)
        copy.close()
        manager.rollback(owner)

    def stored(self, storage_id):
        items = self.node.group.rows.scan(*prefix_range(storage_prefix(storage_id)), 1 << 30)
        if storage_id == STORAGE_ID:
            assert all(HEADER.unpack_from(value)[1] == HOME for _, value in items)
        return {key[4:]: value[HEADER_BYTES:] for key, value in items if value[HEADER_BYTES:]}


@pytest.fixture(autouse=True)
def small_steps(monkeypatch):
    monkeypatch.setattr(snapshot, "READ_ROWS", 2)
    monkeypatch.setattr(changes, "LOOKED_UP_ROWS", 2)
    for module in (batches, snapshot, sorted_keys, table_copy):
        monkeypatch.setattr(module, "BATCH_KEYS", 4)


def is_copied(seed, kind):
    world = FillWorld(seed, kind)
    world.start(3, 25)
    world.run()
    return world.stored(STORAGE_ID) == world.at_swap


@pytest.mark.parametrize("kind", ["unique", "partial unique", "plain"])
@pytest.mark.sample(1)
def test_the_new_storage_equals_the_old_one(kind):
    assert [seed for seed in SEEDS if not is_copied(seed, kind)] == []


def test_a_fill_that_ignores_gaps_is_caught(monkeypatch):
    never = property(lambda _: False, lambda *_: None)
    monkeypatch.setattr(changes.WrittenKeys, "has_gap", never, raising=False)
    with pytest.raises(AssertionError):
        assert all(is_copied(seed, "plain") for seed in SEEDS)


@pytest.mark.parametrize("filler", [FillBatches, FollowsWithPauses])
def test_an_overloaded_disk_slows_the_load_but_not_the_swap(filler):
    were_swapping = set()

    def copy(world):
        async def pause(charge, _interrupts):
            assert charge.byte_count
            were_swapping.add(world.is_swapping)

        throttle = world.node.replicator.applier.throttle
        throttle.is_on, throttle.pause = True, pause
        world.start(3, 25)
        world.run()

    for seed in SEEDS[:4]:
        copy(FillWorld(seed, "plain", filler))
    assert were_swapping == {False, filler is FollowsWithPauses}


class Renumbered(FillWorld):
    """Each conversion gives a row a key that no row has had, in descending order."""

    numbers = count(0, -100)

    async def convert(self, rows):
        return [(next(self.numbers) + key, value) for key, value in rows]


def test_rows_are_found_under_keys_that_cannot_be_computed_again():
    for seed in SEEDS:
        world = Renumbered(seed, "unique")
        world.start(3, 25)
        world.run()
        codec, copied = codec_of(world.table), world.stored(STORAGE_ID)
        old, new = (
            [codec.decode(row) for key, row in each.items() if key[:2] == codec.rows.prefix[4:]]
            for each in (world.at_swap, copied)
        )
        assert sorted((key % 100, value) for key, value in new) == old, seed
        assert len(copied) == len(world.at_swap), seed


class LateInsert(FillWorld):
    """The only row is deleted, and the log lost, while the batch that copies it is in doubt."""

    async def write(self, action):
        manager, transaction = self.node.transactions, self.node.begin()
        store = manager.statement_store(transaction)
        await getattr(store, action)(access_of(self.kind)(self.table), [(1, 1)])
        await self._commit(transaction)

    async def commit(self, transaction):
        if transaction.buffer.writes and not self.late:
            await self.write("delete")
            self.node.group.changes.end()
            self.lose_answer(transaction, 5.0)
        return await self._commit(transaction)


@pytest.mark.parametrize("filler", [FillBatches, ForgetsUnknownOutcomes])
def test_a_batch_in_doubt_is_waited_for(filler):
    world = LateInsert(0, "plain", filler)
    world.node.finish(world.write("insert"))
    world.start(0, 0)
    world.run()
    assert world.at_swap == {}
    assert (world.stored(STORAGE_ID) == {}) == (filler is FillBatches)


def test_the_copy_does_not_count_as_writes_to_the_table():
    world = LateInsert(0, "plain")
    world.node.transactions.commit = world._commit
    world.node.finish(world.write("insert"))
    world.start(0, 0)
    world.run()
    assert world.stored(STORAGE_ID) == world.at_swap != {}
    assert world.node.transactions.written.total(TABLE_ID) == (1, 0, 0)
