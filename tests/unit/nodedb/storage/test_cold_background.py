"""Background work on a real file that is not in memory: the fetches leave it few major faults."""

import errno
import itertools
import os
import shutil
from contextlib import contextmanager
from random import Random
from types import SimpleNamespace

import pytest

from nodedb.kv.estimates.range_size import range_size
from nodedb.kv.estimates.sampling import Reservoir, run_sampling, sample_range
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix, prefix_range
from nodedb.kv.log_commands import CollectGarbage, KeepChanges, RowWrites
from nodedb.kv.requests.journal_requests import ReadJournal
from nodedb.kv.verification.stretches import (
    FIRST_KEY,
    await_stretch,
    digest_stretch,
    end_of_stretch,
)
from nodedb.runtime.errors import StorageError
from nodedb.runtime.system.page_cache import major_faults
from nodedb.runtime.waiter import Runner
from nodedb.storage.cold.background import await_pages
from nodedb.storage.lmdb import tree_order
from nodedb.storage.lmdb.page_check import check_pages
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.snapshot_format import SnapshotExpired
from nodedb.storage.snapshot_source import SnapshotReader
from nodedb.txn.snapshots.garbage_pages import await_garbage
from nodedb.txn.snapshots.mvcc_gc import GarbageCollector
from sql.catalog.descriptor import FIRST_USER_ID, PRIMARY_INDEX_ID
from tests.lib.cold_files import evict
from tests.lib.unchecked_store import write_unchecked
from tests.simulation.virtual_time import VirtualTime

SEED = 1
NARROW, WIDE = (index_prefix(FIRST_USER_ID + n, PRIMARY_INDEX_ID) for n in range(2))
COUNTS = {NARROW: 20_000, WIDE: 250}
WIDTHS = {NARROW: 400, WIDE: 60_000}
CHANGED_COUNT = 1500
LAST_TIMESTAMP = 30
PAGE_BYTES = 4096


def open_engine(path) -> LmdbEngine:
    return LmdbEngine(str(path), map_bytes=1 << 29, disk_reserve_bytes=0)


def write(group: DataGroup, timestamp: int, prefix: bytes, numbers, width: int) -> None:
    chance = Random(timestamp)
    writes = [(0, prefix + n.to_bytes(8, "big"), chance.randbytes(width)) for n in sorted(numbers)]
    for _ in group.apply(RowWrites(timestamp, 0, writes), timestamp) or ():
        pass


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    """Scattered rows of the narrow table were updated or deleted, and the journal has that."""
    print("seed", SEED)
    path, chance = tmp_path_factory.mktemp("cold"), Random(SEED)
    engine = open_engine(path)
    group = DataGroup(1, engine)
    for timestamp, (prefix, count) in enumerate(COUNTS.items(), 10):
        write(group, timestamp, prefix, range(count), WIDTHS[prefix])
    group.apply(KeepChanges(1, 0), 12)
    changed = chance.sample(range(COUNTS[NARROW]), CHANGED_COUNT)
    write(group, 20, NARROW, changed[::2], WIDTHS[NARROW])
    write(group, LAST_TIMESTAMP, NARROW, changed[1::2], 0)
    group.save()
    engine.close()
    return path


class ColdStore:
    """An engine whose file was evicted. The test's own thread stands for the event loop."""

    def __init__(self, path) -> None:
        evict(path / "data.mdb")
        self.engine = open_engine(path)
        self.group = DataGroup(1, self.engine)
        # Opening has begun a read-ahead of the kernel, which would go on with each of our reads.
        os.posix_fadvise(self.engine.pages.file.fd, 0, 0, os.POSIX_FADV_DONTNEED)
        self.engine.pages.start(VirtualTime(), lambda _: None, 0)

    def run(self, work):
        results, errors = [], []

        async def run():
            results.append(await work)

        Runner(run(), errors.append).step()
        while not errors:
            self.engine.pages._readers.await_one()
        if errors[0] is not None:
            raise errors[0]
        return results[0]

    @contextmanager
    def fetching(self, pages_min: int):
        """Require that a block fetches many pages, and has a fault for one in twenty at most."""
        counts = self.engine.pages.counts
        faults, byte_count = major_faults(), counts.byte_count
        yield
        faults, pages = major_faults() - faults, (counts.byte_count - byte_count) // PAGE_BYTES
        print(f"{pages} pages fetched, {faults} faults")
        assert pages >= pages_min
        assert faults <= pages / 20


@pytest.fixture
def cold(filled, tmp_path):
    shutil.copy(filled / "data.mdb", tmp_path)
    store = ColdStore(tmp_path)
    yield store
    store.engine.close()


async def no_pause(*_) -> None:
    pass


def test_a_batch_of_wide_rows_is_shortened_to_what_was_fetched(cold):
    rows, (start, end) = cold.group.rows, prefix_range(WIDE)
    with cold.fetching(300):
        count = cold.run(rows.pages.await_rows(start, end, COUNTS[WIDE]))
        assert len(rows.scan(start, end, count)) == count < COUNTS[WIDE]


def test_a_sample_reads_a_part_of_its_range(cold):
    chance = Random(SEED)
    reservoir = Reservoir(100, 1 << 20, chance)
    steps = sample_range(cold.group.rows, *prefix_range(NARROW), reservoir, chance, bool, 16)
    with cold.fetching(300):
        count = cold.run(run_sampling(steps, no_pause))
    assert count == pytest.approx(COUNTS[NARROW], rel=0.25)
    assert cold.engine.pages.counts.byte_count < COUNTS[NARROW] * WIDTHS[NARROW]


def test_a_sample_of_wide_rows_has_those_before_its_midpoints(cold):
    chance = Random(SEED)
    reservoir = Reservoir(100, 1 << 20, chance)
    steps = sample_range(cold.group.rows, *prefix_range(WIDE), reservoir, chance, bool, 2)
    faults = major_faults()
    assert cold.run(run_sampling(steps, no_pause)) > COUNTS[WIDE] / 2
    assert major_faults() - faults < WIDTHS[WIDE] // PAGE_BYTES


def test_a_size_is_the_same_cold_and_warm(cold):
    with cold.fetching(300):
        size = cold.run(range_size(cold.group.rows, NARROW, no_pause))
    cold.engine.pages.may_miss = False
    assert size == cold.run(range_size(cold.group.rows, NARROW, no_pause))


def collect(cold: ColdStore) -> None:
    position = FIRST_KEY
    while position is not None:
        limit = cold.run(await_garbage(cold.group, position, 500))
        position, _ = cold.group.collect(position, limit)


def test_scattered_versions_are_collected(cold):
    group = cold.group
    group.apply(CollectGarbage(LAST_TIMESTAMP), 40)
    with cold.fetching(500):
        collect(cold)
    assert not group.history.count()
    assert group.rows.count() == sum(COUNTS.values()) - CHANGED_COUNT // 2


def test_a_round_fetches_again_when_the_watermark_rises_between_its_steps(cold):
    group, ticks = cold.group, itertools.count()
    clock = SimpleNamespace(monotonic=lambda: next(ticks))  # Each step ends after one chunk.
    versions = SimpleNamespace(group=group, collect=group.collect)
    collector = GarbageCollector(versions, clock, VirtualTime(), 600)
    collector._position = FIRST_KEY
    with cold.fetching(500):
        cold.run(collector._step())
        group.apply(CollectGarbage(LAST_TIMESTAMP), 40)
        while cold.run(collector._step()) is not None:
            pass
    assert 0 < group.history.count() < CHANGED_COUNT / 10


@pytest.mark.parametrize("prefix", COUNTS)
def test_a_dropped_table_is_removed_and_no_other_is_read(cold, prefix):
    group = cold.group
    group.clearing.append(prefix)
    with cold.fetching(1000):
        collect(cold)
    assert group.rows.count() == sum(COUNTS.values()) - COUNTS[prefix]
    assert cold.engine.pages.counts.byte_count < 1.5 * COUNTS[prefix] * WIDTHS[prefix]


def test_a_snapshot_is_the_same_cold_and_warm(cold):
    reader, chunks = SnapshotReader(cold.engine, 1, snapshot_id=1, now=0), []
    with cold.fetching(2000):
        while reader.chunk_count is None:
            chunks.append(cold.run(reader.fetched_chunk(len(chunks), 0)))
    assert chunks == [reader.chunk(number, 0) for number in range(len(chunks))]
    reader.close()


def test_a_snapshot_that_is_closed_during_a_wait_has_expired(cold):
    reader = SnapshotReader(cold.engine, 1, snapshot_id=1, now=0)
    waiting = []
    Runner(reader.fetched_chunk(0, 0), waiting.append).step()
    reader.close()
    while not waiting:
        cold.engine.pages._readers.await_one()
    assert isinstance(waiting[0], SnapshotExpired)


def test_after_a_failure_of_the_engine_a_wait_ends_and_the_read_tells(cold):
    space, (start, end) = cold.engine.space("unread"), prefix_range(NARROW)
    cold.engine.commit()
    failure = cold.engine.fail(OSError(errno.EIO, "the disk has failed"))
    assert cold.run(space.pages.await_rows(start, end, 100)) == 100
    with pytest.raises(StorageError) as raised:
        space.scan(start, end, 100)
    assert raised.value is failure


def test_a_replaced_state_is_removed(cold):
    engine, names = cold.engine, [cold.group.rows.name, cold.group.history.name]
    before = engine.committed_bytes(None)
    with cold.fetching(2000):
        for name in names:
            engine.stage_space(name)
        engine.switch_staged(names, 1, index=1, term=1)
        while engine.trim_dropped(cold.run(engine.await_dropped())):
            if Random(engine.pages.counts.reads).random() < 0.3:
                engine.commit()
    engine.commit()
    assert engine.committed_bytes(None) < before / 10


def test_a_check_reads_its_stretches(cold):
    group, count = cold.group, 0
    with cold.fetching(2000):
        for space in group.history, group.rows:
            start = FIRST_KEY
            while start is not None:
                cold.run(await_stretch(group, space, start))
                end = end_of_stretch(space, start)
                count += digest_stretch(group, space, start, end).key_count
                start = end
    assert count == sum(COUNTS.values()) + CHANGED_COUNT


def test_the_check_of_pages_names_what_it_reads_next(cold):
    engine = cold.engine
    named = []
    for numbers in check_pages(engine.path, is_thorough=True):
        cold.run(await_pages(engine.pages, numbers))
        named += numbers
    below_roots = sum(tree.page_count - 1 for tree in engine.committed_trees() if tree.depth)
    assert len(set(named)) == len(named) >= below_roots


def test_the_journal_is_read(cold):
    journal, start, count = cold.group.journal, b"", 0
    with cold.fetching(100):
        while start is not None:
            request = ReadJournal(start, b"\xff")
            cold.run(journal.await_pages(request))
            page = journal.read(request, LAST_TIMESTAMP)
            start, count = page.bound, count + len(page.entries)
    assert count == CHANGED_COUNT


def test_the_journal_is_removed(cold):
    journal = cold.group.journal
    cold.group.apply(KeepChanges(2, LAST_TIMESTAMP), 40)
    with cold.fetching(100):
        while journal.byte_count:
            cold.run(journal.await_unneeded())
            assert journal.collect()


def test_a_copy_of_the_file_has_its_pages_fetched_but_not_far_ahead(cold, monkeypatch):
    engine, progress = cold.engine, [0]
    counts, ahead_bytes = engine.pages.counts, 1 << 20
    monkeypatch.setattr(tree_order, "AHEAD_BYTES", ahead_bytes)

    async def pause(seconds: float) -> None:
        assert counts.byte_count <= progress[0] + 3 * ahead_bytes
        progress[0] += ahead_bytes if seconds else 0

    trees = engine.committed_trees()
    with cold.fetching(2000):
        cold.run(tree_order.fetch_ahead_of(engine.pages, trees, lambda: progress[0], pause, 1))
        assert len(cold.group.rows.scan(b"\0", None, 1 << 20)) == sum(COUNTS.values())


def test_fetching_for_a_copy_ends_with_its_file_although_another_copy_follows(cold):
    engine, pauses = cold.engine, []

    async def replace_file(seconds: float) -> None:
        pauses.append(seconds)
        engine.pages.detach()
        engine._attach_pages()

    trees = engine.committed_trees()
    cold.run(tree_order.fetch_ahead_of(engine.pages, trees, lambda: 1 << 40, replace_file, 1))
    assert len(pauses) == 1


def test_an_older_store_gains_its_checksums(tmp_path):
    values = {b"%06d" % n: bytes(400 if n % 100 else 20_000) for n in range(10_000)}
    write_unchecked(str(tmp_path), {"group1.rows": values})
    cold = ColdStore(tmp_path)
    with cold.fetching(500):
        while cold.engine.add_checksums(cold.run(cold.engine.await_unchecked(512))):
            pass
    assert not cold.engine.unchecked_count()
    cold.engine.close()
