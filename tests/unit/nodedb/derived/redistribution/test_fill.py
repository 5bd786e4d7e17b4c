"""Random interleavings of a storage's fill with the table's writers, on a simulated node.

Change logs are lost, and batches commit long after their outcome was reported as unknown. Whatever
the order, the new storage ends with exactly the keys of the old one.
"""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from nodedb.derived.index_build.progress import BuildCounters
from nodedb.derived.redistribution import copy_batch, fill
from nodedb.derived.redistribution.fill import StorageFill
from nodedb.kv.keys import HEADER, HEADER_BYTES, prefix_range, storage_prefix
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from sql.errors import StatementCompletionUnknown
from tests.unit.nodedb.derived.index_build.online import TABLE_ID, World, access_of, make_index
from tests.unit.nodedb.txn.simulation import Task

STORAGE_ID, HOME = 30000, 1024
SEEDS = range(12)


class IgnoresGaps(StorageFill):
    """Goes on after a change log was lost (PROTOCOL rule 108)."""

    async def _follow(self):
        await super()._follow()
        self._written.has_gap &= self._position == b""


class ForgetsUnknownOutcomes(StorageFill):
    """Compares the storages while a batch may still commit (PROTOCOL rule 109)."""

    async def _follow(self):
        self._unsure_key = b""
        await super()._follow()


class FillWorld(World):
    def __init__(self, seed, kind, filler):
        super().__init__(seed, kind, values=16)
        self.change_catalog(replace(self.table, indexes=(make_index(kind),)))
        self.filler = filler
        self.late = set()
        manager = self.node.transactions
        self._commit, self._rollback = manager.commit, manager.rollback
        manager.commit = self.commit
        manager.rollback = lambda each: None if each in self.late else self._rollback(each)

    async def commit(self, transaction):
        is_batch = any(key.startswith(storage_prefix(STORAGE_ID)) for key in transaction.writes)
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

    async def checkpoint(self):
        if self.chance.random() < 0.05:
            self.node.group.changes.end()
        await self.pause()

    async def build(self):
        for _ in range(10):
            await self.pause()
        manager, owner = self.node.transactions, self.node.begin()
        target = access_of(self.kind)(replace(self.table, storage_id=STORAGE_ID, home=HOME))
        progress = BuildCounters(owner.process_id, TABLE_ID, 0, "")
        copy = self.filler(manager, owner, self.table, target, progress, self.checkpoint)
        while True:
            await copy.approach()
            if not manager.locks.try_acquire(owner, TABLE_ID, ACCESS_EXCLUSIVE):
                await manager.wait_for_lock(owner, TABLE_ID, ACCESS_EXCLUSIVE)
            if await copy.finish():
                break
            manager.locks.release_all(owner)
        self.at_swap = self.stored(self.table.storage_id)
        manager.rollback(owner)

    def stored(self, storage_id):
        items = self.node.group.rows.scan(*prefix_range(storage_prefix(storage_id)), 1 << 30)
        if storage_id == STORAGE_ID:
            assert all(HEADER.unpack_from(value)[1] == HOME for _, value in items)
        return {key[4:]: value[HEADER_BYTES:] for key, value in items if value[HEADER_BYTES:]}


@pytest.fixture(autouse=True)
def small_steps(monkeypatch):
    monkeypatch.setattr(fill, "READ_ROWS", 2)
    monkeypatch.setattr(copy_batch, "BATCH_KEYS", 4)
    monkeypatch.setattr(fill, "STRETCH_SECONDS", -1)


def is_copied(seed, kind, filler):
    world = FillWorld(seed, kind, filler)
    world.start(3, 25)
    world.run()
    return world.stored(STORAGE_ID) == world.at_swap


@pytest.mark.parametrize("kind", ["unique", "partial unique", "plain"])
@pytest.mark.sample(1)
def test_the_new_storage_equals_the_old_one(kind):
    assert [seed for seed in SEEDS if not is_copied(seed, kind, StorageFill)] == []


def test_a_fill_that_ignores_gaps_is_caught():
    assert not all(is_copied(seed, "plain", IgnoresGaps) for seed in SEEDS)


class LateInsert(FillWorld):
    """The only row is deleted, and the log lost, while the batch that copies it is in doubt."""

    async def write(self, action):
        manager, transaction = self.node.transactions, self.node.begin()
        store = manager.statement_store(transaction)
        await getattr(store, action)(access_of(self.kind)(self.table), [(1, 1)])
        await self._commit(transaction)

    async def commit(self, transaction):
        if transaction.writes and not self.late:
            await self.write("delete")
            self.node.group.changes.end()
            self.lose_answer(transaction, 5.0)
        return await self._commit(transaction)


@pytest.mark.parametrize("filler", [StorageFill, ForgetsUnknownOutcomes])
def test_a_batch_in_doubt_is_waited_for(filler):
    world = LateInsert(0, "plain", filler)
    world.node.finish(world.write("insert"))
    world.start(0, 0)
    world.run()
    assert world.at_swap == {}
    assert (world.stored(STORAGE_ID) == {}) == (filler is StorageFill)


def test_the_copy_does_not_count_as_writes_to_the_table():
    world = LateInsert(0, "plain", StorageFill)
    world.node.transactions.commit = world._commit
    world.node.finish(world.write("insert"))
    world.start(0, 0)
    world.run()
    assert world.stored(STORAGE_ID) == world.at_swap != {}
    assert world.node.transactions.written.total(TABLE_ID) == (1, 0, 0)
