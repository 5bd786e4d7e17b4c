"""The sort of a load gives every key back, in order, from memory and from disk."""

from random import Random
from types import SimpleNamespace

import pytest

from nodedb.derived.fill import sorted_keys
from nodedb.kv.keys import index_prefix
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.buffer.large_buffer import KeyBatch
from sql.errors import DiskFull
from tests.unit.nodedb.txn.simulation import Task


async def sort(writes, files, space=None):
    async def checkpoint():
        pass

    space = space or SpillSpace(files, 0)
    manager = SimpleNamespace(spill=space, disposal=SimpleNamespace(add=list))
    owner = SimpleNamespace(checkpoint=checkpoint)
    keys = sorted_keys.KeySorter(SimpleNamespace(manager=manager, owner=owner))
    for at in range(0, len(writes), 100):
        await keys.add(KeyBatch(*zip(*writes[at : at + 100], strict=True)))
    found = [write async for batch in keys.in_order() for write in zip(*batch, strict=True)]
    keys.close()
    return found


def random_writes(value_count):
    chance = Random(value_count)
    return [
        (
            index_prefix(9, chance.randrange(3)) + chance.randrange(value_count).to_bytes(2, "big"),
            chance.randbytes(chance.randrange(1, 600)),
            chance.randrange(1100),
        )
        for _ in range(12_000)
    ]


@pytest.mark.parametrize("value_count", [1, 256, 65_536])
@pytest.mark.parametrize("runs_max", [3, 128])
def test_all_keys_come_back_in_order(value_count, runs_max, tmp_path, monkeypatch):
    monkeypatch.setattr(sorted_keys, "MERGED_RUNS_MAX", runs_max)
    monkeypatch.setattr(sorted_keys, "RUN_RECORDS", 500)
    monkeypatch.setattr(sorted_keys, "BATCH_KEYS", 30)
    writes, files = random_writes(value_count), TemporaryFiles(tmp_path, 0, 1)
    found = Task(sort(writes, files)).result()
    assert [key for key, _, _ in found] == sorted(key for key, _, _ in writes)
    assert sorted(found) == sorted(writes)
    assert files.written_bytes > files.used_bytes == 0


def test_a_full_disk_ends_the_sort(tmp_path):
    with pytest.raises(DiskFull):
        Task(sort(random_writes(256), TemporaryFiles(tmp_path, 1 << 60, 1))).result()


def test_a_sort_within_its_share_needs_no_disk(tmp_path):
    writes, files = random_writes(256), TemporaryFiles(tmp_path, 1 << 60, 1)
    assert Task(sort(writes, files, SpillSpace(files, 1 << 30))).result() == sorted(writes)


def test_memory_follows_a_share_that_shrinks(tmp_path, monkeypatch):
    monkeypatch.setattr(sorted_keys, "RUN_RECORDS", 500)
    writes, files = random_writes(256), TemporaryFiles(tmp_path, 0, 1)
    space, shares = SpillSpace(files, 0), iter([1 << 30] * 500)
    monkeypatch.setattr(space, "share_of", lambda _: next(shares, 0))
    assert Task(sort(writes, files, space)).result() == sorted(writes)
    assert files.written_bytes > sum(len(key) + len(payload) for key, payload, _ in writes)


def test_merged_runs_reuse_the_disk(tmp_path, monkeypatch):
    monkeypatch.setattr(sorted_keys, "RUN_RECORDS", 200)
    monkeypatch.setattr(sorted_keys, "MERGED_RUNS_MAX", 8)
    writes, files = random_writes(256), TemporaryFiles(tmp_path, 0, 1)
    space = SpillSpace(files, 0)
    monkeypatch.setattr(space, "share_of", lambda _: 0)
    assert Task(sort(writes, files, space)).result() == sorted(writes)
    assert files.written_bytes < 1.4 * sum(len(key) + len(payload) for key, payload, _ in writes)
