"""An index whose entries come from a fill equals its table, whatever happens meanwhile."""

from __future__ import annotations

import pytest

from nodedb.derived.fill import batches, snapshot
from nodedb.derived.index_build.build import IndexBuild
from nodedb.derived.index_build.loading import IndexLoad
from nodedb.kv.keys import PREFIX, prefix_range, storage_prefix
from tests.unit.nodedb.derived.index_build.online import KINDS, World, run_until_power_loss

SEEDS = range(16)


def filled(seed, kind, monkeypatch, gap_share=0.1):
    """Return a table with rows. Writers run at each step of its fill, and logs are lost."""
    world = World(seed, kind, values=(30, 1000)[seed % 2])

    async def checkpoint(_build, _byte_count=0):
        if world.chance.random() < gap_share:
            world.node.group.changes.end()
        await world.node.transactions.pause(0.0)

    monkeypatch.setattr(snapshot, "SMALL_BYTES", 0)
    monkeypatch.setattr(snapshot, "READ_ROWS", 2)
    monkeypatch.setattr(snapshot, "BATCH_KEYS", 3)
    monkeypatch.setattr(batches, "BATCH_KEYS", 3)
    monkeypatch.setattr(IndexBuild, "checkpoint", checkpoint)
    world.start(sessions=1, count=8, builds=False)
    world.run()
    return world


def check_seeds(kind, monkeypatch):
    for seed in SEEDS:
        world = filled(seed, kind, monkeypatch)
        world.start(sessions=2, count=5 + seed, rows_max=2)
        world.run()
        assert (world.check() == "gone") == (world.outcome is not None), seed
        require_no_other_entries(world)


def require_no_other_entries(world):
    group, table = world.node.group, world.table
    keys = group.rows.scan_keys(*prefix_range(storage_prefix(table.storage_id)), 1 << 30)
    kept = {PREFIX.unpack_from(key)[1] for key in keys if key[: PREFIX.size] not in group.clearing}
    assert kept <= {1, *(index.index_id for index in table.indexes)}, world.seed


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", KINDS)
def test_the_index_equals_the_table(kind, monkeypatch):
    check_seeds(kind, monkeypatch)


@pytest.mark.parametrize("step", ["repair_stale", "repair_missing"])
def test_a_build_that_skips_a_repair_is_caught(step, monkeypatch):
    async def skip(*_):
        return True

    monkeypatch.setattr(IndexLoad, step, skip)
    with pytest.raises(AssertionError, match="kind plain"):
        check_seeds("plain", monkeypatch)


def test_rows_that_nobody_writes_are_not_locked(monkeypatch):
    world = filled(1, "unique", monkeypatch, gap_share=0)
    monkeypatch.setattr(IndexBuild, "_fill", None)
    world.start(sessions=0, count=0)
    world.run()
    assert world.check() == "public"
    assert world.entries()
    assert not world.node.group.changes.logs


@pytest.mark.thorough
def test_a_load_begins_again_after_a_loss_of_power(monkeypatch):
    repeated = 0
    for seed in range(40):
        world = filled(seed, "plain", monkeypatch)
        world.node.disk.operations_left = 4 + 2 * seed
        world.start(sessions=2, count=12)
        if run_until_power_loss(world):
            world.crash()
        world.node.disk.operations_left = -1
        world.settle()
        world.check()
        require_no_other_entries(world)
        repeated += world.table.next_index_id > 4
    assert repeated > 5
