"""Fetching on a real file that is not in memory: after it, reads and writes take no major fault."""

import errno
import os
import shutil
import threading
from random import Random

import pytest

from nodedb.runtime.system import page_cache
from nodedb.runtime.system.page_cache import CachedPages, major_faults
from nodedb.runtime.task_supervisor import TaskSupervisor
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.storage.cold import pages as cold_pages
from nodedb.storage.cold import readers as cold_readers
from nodedb.storage.cold.pages import END_OF_KEYS, ROUNDS_MAX
from nodedb.storage.cold.walk import PagedFile, PageWalk, Use
from nodedb.storage.lmdb_engine import LmdbEngine
from sql.errors import QueryCanceled
from tests.lib.cold_files import PageHistory, evict, without_faults
from tests.simulation.virtual_time import Call

ROW_COUNT = 20_000
WIDE_COUNT = 300
PAGE_BYTES = 4096
SEED = 1
SWEEP_STEPS = 10


def key(number: int, table: bytes = b"a") -> bytes:
    return table + (2 * number).to_bytes(8, "big")


def open_engine(path) -> LmdbEngine:
    return LmdbEngine(str(path), map_bytes=1 << 28, disk_reserve_bytes=0)


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    """Table a has short rows, b a page for each value, and c values in chunks."""
    path = tmp_path_factory.mktemp("cold")
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put_many((key(n), b"x" * 200) for n in range(ROW_COUNT))
    rows.put_many((key(n, b"b"), b"y" * 3000) for n in range(WIDE_COUNT))
    rows.put_many((key(n, b"c"), b"z" * 10_000) for n in range(WIDE_COUNT))
    engine.close()
    return path


class Ticks:
    """Timers whose only call is made by the test."""

    supervisor = TaskSupervisor(lambda: 0.0)

    def later(self, _seconds, callback):
        self.tick = callback
        return Call(callback)


@pytest.fixture
def start(filled, tmp_path):
    engines = []

    def start(preload_bytes: int = 0, *, is_cold: bool = True) -> LmdbEngine:
        shutil.copy(filled / "data.mdb", tmp_path)
        if is_cold:
            evict(tmp_path / "data.mdb")
        engine = open_engine(tmp_path)
        engines.append(engine)
        engine.history = PageHistory(tmp_path / "data.mdb")
        engine.timers = Ticks()
        engine.space("rows")
        engine.pages.start(engine.timers, lambda _: None, preload_bytes)
        return engine

    yield start
    for engine in engines:
        engine.close()


def test_a_read_without_a_fetch_faults_for_its_own_pages_only(start):
    engine = start()
    before = major_faults()
    engine.space("rows").get(key(5000))
    assert 1 <= major_faults() - before <= 3
    assert engine.pages_of("rows").lacks_keys([key(5040)])


def test_the_check_for_faults_notices_a_page_that_nobody_has_fetched(start):
    engine = start()
    engine.pages_of("rows").fetch_keys([key(5000)]).block()
    with pytest.raises(AssertionError, match="major faults"), without_faults(engine.history):
        engine.space("rows").get(key(5040))


def test_a_key_costs_one_page_of_each_level(start):
    engine, interrupts = start(), Interrupts()
    engine.pages_of("rows").fetch_keys([key(5000)], interrupts).block()
    with without_faults(engine.history):
        assert engine.space("rows").get(key(5000)) == b"x" * 200
    assert 0 < interrupts.disk_bytes == engine.pages.counts.byte_count <= 3 * PAGE_BYTES
    assert interrupts.disk_reads == engine.pages.counts.reads
    assert engine.pages_of("rows").fetch_keys([key(5000)]) is None


def test_a_page_that_is_named_twice_is_read_once(start):
    engine, named = start(), [[100, 200, 100]]
    engine.pages.fetch(lambda _: named.pop() if named else [], None, 1).block()
    assert engine.pages.counts.byte_count == 2 * PAGE_BYTES
    assert not engine.pages._in_flight


@pytest.mark.parametrize("table", [b"a", b"b", b"c"])
@pytest.mark.parametrize("suffix", [b"", b"absent"])
def test_scattered_keys_are_read_without_a_fault(start, table, suffix):
    engine = start()
    count = ROW_COUNT if table == b"a" else WIDE_COUNT
    keys = [key(n, table) + suffix for n in Random(SEED).sample(range(count), 60)]
    engine.pages_of("rows").fetch_keys(keys).block()
    with without_faults(engine.history):
        assert [bool(each) for each in engine.space("rows").get_many(keys)] == [not suffix] * 60
    assert engine.pages.counts.byte_count < 60 * 6 * PAGE_BYTES


@pytest.mark.parametrize("count", [1, 40])
def test_a_delete_has_the_leaves_beside_its_own(start, count):
    engine = start()
    firsts = range(1000, 19_000, 1000 if count > 1 else 401)
    keys = [key(n) for first in firsts for n in range(first, first + count)]
    engine.pages_of("rows").fetch_keys(keys, use=Use.DELETE).block()
    engine.space("rows").put(key(1000), b"")  # The first write reads the list of free pages.
    with without_faults(engine.history):
        engine.space("rows").delete_many(keys)


@pytest.mark.parametrize("reverse", [False, True])
@pytest.mark.parametrize(("table", "rows", "row_bytes"), [(b"a", 1000, 240), (b"c", 30, 12_288)])
def test_a_stretch_has_its_rows_and_few_more(start, table, rows, row_bytes, reverse):
    engine = start()
    whole = key(7, table) + b"x", key(250 if table == b"c" else 15_000, table)
    engine.pages_of("rows").fetch_ranges([whole], rows, reverse=reverse).block()
    with without_faults(engine.history):
        assert len(engine.space("rows").scan(*whole, rows, reverse)) == rows
    assert engine.pages.counts.byte_count < 1.5 * rows * row_bytes + 16 * PAGE_BYTES


def test_many_ranges_share_one_limit(start):
    engine = start()
    ranges = [(key(n), key(n + 10)) for n in range(0, ROW_COUNT, 100)]
    pages = engine.pages_of("rows")
    pages.fetch_ranges(ranges, 500).block()
    with without_faults(engine.history):
        assert sum(len(engine.space("rows").scan(*each, 64)) for each in ranges[:50]) == 500
    assert not pages.lacks_ranges(ranges[:50], 500)


def test_a_snapshot_fetches_the_pages_of_its_own_commit(start):
    engine = start()
    snapshot = engine.read_snapshot()
    engine.stage_space("rows")
    engine.switch_staged(["rows"], 1, index=1, term=1)
    engine.commit()
    evicted = [(key(0, b"c"), END_OF_KEYS)]
    assert engine.pages_of("rows").fetch_ranges(evicted, 50) is None
    snapshot.pages_of("rows").fetch_ranges(evicted, 50, is_background=True).block()
    with without_faults(engine.history):
        assert len(snapshot.scan("rows", *evicted[0], 50)) == 50
    snapshot.close()


def test_two_fetches_of_a_page_share_one_read(start):
    engine, first, second = start(), Interrupts(), Interrupts()
    engine.pages.delay_reads(0.01)
    fetches = [engine.pages_of("rows").fetch_keys([key(9)], each) for each in (first, second)]
    for fetch in fetches:
        fetch.block()
    assert engine.pages.counts.reads == first.disk_reads + second.disk_reads <= 3
    assert engine.pages.counts.read_seconds >= 0.01 * engine.pages.counts.reads


def test_many_reads_are_in_flight_at_once(start, monkeypatch):
    engine, together, read = start(), threading.Barrier(16, timeout=60), os.preadv
    keys = [key(n) for n in range(10_100, 11_700, 100)]
    engine.pages_of("rows").fetch_keys([key(10_000), key(11_900)]).block()  # The branches.
    monkeypatch.setattr(os, "preadv", lambda *call: (together.wait(), read(*call)))
    engine.pages_of("rows").fetch_keys(keys).block()
    assert not engine.pages_of("rows").lacks_keys(keys)


def test_a_failed_read_ends_the_fetch_and_leaves_the_error_to_the_reader(start, monkeypatch):
    engine, tries = start(), []

    def fail(*_):
        tries.append(1)
        raise OSError(errno.EIO, "the disk has failed")

    monkeypatch.setattr(os, "preadv", fail)
    engine.pages_of("rows").fetch_keys([key(5000)]).block()
    assert len(tries) == ROUNDS_MAX
    assert engine.space("rows").get(key(5000)) == b"x" * 200


@pytest.fixture
def stalled(monkeypatch):
    may_read, read = threading.Event(), os.preadv
    monkeypatch.setattr(os, "preadv", lambda *call: (may_read.wait(), read(*call)))
    yield may_read
    may_read.set()


def test_a_cancel_ends_the_wait_and_the_fetch(start, stalled):
    engine, interrupts, ends = start(), Interrupts(), []
    fetch = engine.pages_of("rows").fetch_keys([key(5000)], interrupts)
    Runner(fetch.wait(), ends.append).step()
    assert not ends
    interrupts.interrupt(QueryCanceled("canceling statement due to user request"))
    assert [type(end) for end in ends] == [QueryCanceled]
    stalled.set()
    fetch.block()
    assert engine.pages.counts.reads == 1


def test_callers_read_for_themselves_when_the_disk_has_stopped(start, stalled, monkeypatch):
    engine, now = start(), [1.0]
    monkeypatch.setattr(cold_pages, "_now", lambda: now[0])
    pages = engine.pages_of("rows")
    fetch = pages.fetch_keys([key(5000)])
    for now[0], is_done in (2.0, False), (5.0, True):
        engine.timers.tick()
        assert fetch.is_done == is_done
    assert pages.fetch_keys([key(9000)]) is None


def test_a_read_that_hangs_among_others_ends_its_fetch(start, monkeypatch):
    engine, now, read = start(), [1.0], os.preadv
    for module in cold_pages, cold_readers:
        monkeypatch.setattr(module, "_now", lambda: now[0])
    pages, hangs, may_read = engine.pages_of("rows"), threading.Event(), threading.Event()
    pages.fetch_keys([key(4000), key(6000)]).block()  # The branches.
    monkeypatch.setattr(os, "preadv", lambda *_: (hangs.set(), may_read.wait()))
    try:
        stuck = pages.fetch_keys([key(5000)])
        assert hangs.wait(60)
        monkeypatch.setattr(os, "preadv", read)
        for now[0] in range(2, 13, 2):
            pages.fetch_keys([key(7000 + 100 * now[0])]).block()
            engine.timers.tick()
            assert stuck.is_done == (now[0] > 11)
        now[0] += 1
        engine.timers.tick()
        assert pages.lacks_keys([key(9000)]), "later callers get no fetches"
    finally:
        may_read.set()


def run_out_of_memory(*_):
    raise MemoryError


def test_an_error_in_a_later_walk_ends_the_fetch(start, monkeypatch):
    fetch = start().pages_of("rows").fetch_keys([key(5000)])
    monkeypatch.setattr(PageWalk, "run", run_out_of_memory)
    with pytest.raises(MemoryError):
        fetch.block()
    assert fetch.is_done


def test_an_error_of_one_listener_leaves_no_other_waiting(start):
    fetch, ends = start().pages_of("rows").fetch_keys([key(5000)]), []
    fetch.on_end(run_out_of_memory)
    Runner(fetch.wait(), ends.append).step()
    with pytest.raises(MemoryError):
        fetch.block()
    assert ends == [None]


def test_a_file_that_fits_is_read_in_and_then_costs_nothing(start):
    engine = start(1 << 30)
    pages = engine.pages
    for _ in range(SWEEP_STEPS):
        while pages._readers.requests:
            pages._readers.await_one()
        pages._step_sweep()
    assert not pages.may_miss or engine.history.has_lost_pages()
    assert pages.counts.preloaded_bytes > ROW_COUNT * 200
    with without_faults(engine.history):
        assert len(engine.space("rows").scan(b"a", None, 1 << 20)) == ROW_COUNT + 2 * WIDE_COUNT


def test_a_larger_file_is_not_read_in(start):
    pages = start(1 << 20).pages
    pages._step_sweep()
    assert pages.may_miss
    assert not pages._readers.requests


def test_a_file_in_memory_needs_no_fetches(start):
    assert not start(is_cold=False).pages.may_miss


def test_pages_that_are_evicted_without_a_fault_are_noticed(start, tmp_path):
    engine = start(is_cold=False)
    with (tmp_path / "data.mdb").open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    with without_faults(engine.history):
        engine.timers.tick()
    assert engine.pages.may_miss


def test_faults_of_the_loop_shrink_batches_and_are_counted(start):
    engine = start()
    for n in range(0, ROW_COUNT, 500):
        engine.space("rows").get(key(n))
    engine.timers.tick()
    assert engine.pages.counts.iteration_faults_max >= 40
    assert engine.pages.batch_rows == 16


def test_a_walk_of_garbage_ends_without_an_error(start, tmp_path):
    engine, chance = start(is_cold=False), Random(SEED)
    trees = engine.trees_of("rows")
    garbage = tmp_path / "garbage"
    data = bytearray((tmp_path / "data.mdb").read_bytes())
    for _ in range(len(data) // 40):
        data[chance.randrange(len(data))] = chance.randrange(256)
    garbage.write_bytes(data)
    with garbage.open("rb") as opened:
        damaged = PagedFile(opened.fileno(), PAGE_BYTES, CachedPages(opened.fileno(), 16))
        for use in Use:
            keys = [key(n, table) for table in (b"a", b"b", b"c") for n in range(0, ROW_COUNT, 37)]
            assert len(PageWalk(damaged, trees, use=use).run([(k, k) for k in keys])) < 200_000
        for reverse in (False, True):
            assert len(PageWalk(damaged, trees, reverse=reverse).run([(b"", END_OF_KEYS)])) < 3000
        damaged.cached.close()


def test_the_kernel_reads_around_if_a_sandbox_refuses_mincore(start, monkeypatch):
    monkeypatch.setattr(page_cache._library, "mincore", lambda *_: -1)
    engine = start(is_cold=False)  # Evicting would skip the test, for it asks ``mincore`` too.
    assert engine._env.lmdb.flags()["readahead"]
    assert engine.pages_of("rows").fetch_keys([key(5000)]) is None
    assert engine.space("rows").get(key(5000)) == b"x" * 200


def test_no_walk_reads_pages_one_by_one_if_a_sandbox_refuses_mincore(start, monkeypatch):
    monkeypatch.setattr(page_cache._library, "mincore", lambda *_: -1)
    engine, read, reads = start(is_cold=False), CachedPages.read, []
    monkeypatch.setattr(CachedPages, "read", lambda *given: reads.append(given) or read(*given))
    assert engine.pages_of("rows").fetch_ranges([(key(0), key(5000))], 5000) is None
    assert len(reads) == 0


def test_a_page_of_a_file_from_a_machine_with_larger_pages_is_read_whole(tmp_path):
    data, page_bytes = Random(SEED).randbytes(1 << 17), 1 << 15
    (tmp_path / "data").write_bytes(data)
    with (tmp_path / "data").open("rb") as opened:
        page = CachedPages(opened.fileno(), 1).read(page_bytes, page_bytes)
    assert len(page) == page_bytes
    assert page == data[page_bytes : 2 * page_bytes]


def test_a_walk_follows_the_newest_commit(start):
    engine = start()
    before = engine.trees_of("rows")
    engine.space("rows").put(key(0, b"d"), b"")
    assert engine.trees_of("rows") is before
    engine.commit()
    assert engine.trees_of("rows").keys[0].entry_count == before.keys[0].entry_count + 1
