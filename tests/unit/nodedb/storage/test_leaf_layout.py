"""Leaves get fuller while keys and values stay the same, and a sample of pages tells how full."""

from collections import deque
from random import Random

import pytest

from nodedb.runtime.errors import DamagedValue
from nodedb.storage.lmdb import leaf_layout, page_use
from nodedb.storage.lmdb.page_check import check_pages
from nodedb.storage.lmdb.page_use import CommittedPages, PageUse, leaf_run_at
from nodedb.storage.lmdb_engine import LmdbEngine

SEED = 1
END = b"\xff"
ENTRY_BYTES = 16
"""What LMDB and the checksums add to a key and its value."""


@pytest.fixture
def engine(tmp_path):
    engine = LmdbEngine(str(tmp_path), map_bytes=1 << 28, disk_reserve_bytes=0)
    yield engine
    engine.close()


def key(index: bytes, number: int) -> bytes:
    return index + number.to_bytes(9, "big")


def pages_of(engine) -> CommittedPages:
    return CommittedPages(engine.pages.file, reads_cold=True)


def use_of(engine, start: bytes = b"", end: bytes = END) -> PageUse:
    engine.commit()
    use = PageUse(0)
    use.add_range(pages_of(engine), engine.trees_of("rows").keys, start, end)
    return use


def fill(engine, start: bytes = b"", end: bytes = END) -> float:
    use = use_of(engine, start, end)
    return use.entry_bytes / use.page_bytes


def pack_all(engine, *, between=lambda: None) -> int:
    engine.commit()
    position, byte_count = b"", 0
    while position is not None:
        run = leaf_run_at(pages_of(engine), engine.trees_of("rows").keys[0], position)
        if run.is_loose:
            byte_count += engine.pack("rows", run.start, run.end, run.leaf_count)
        position = run.end
        between()
    return byte_count


def put_shuffled(engine, count: int, value: bytes) -> dict[bytes, bytes]:
    numbers = Random(SEED).sample(range(count), count)
    stored = {key(b"a", number): value for number in numbers}
    engine.space("rows").put_many(stored.items())
    return stored


@pytest.mark.parametrize("step", [1, -1])
def test_ascending_keys_fill_their_leaves_once_these_end_with_their_index(engine, step):
    rows = engine.space("rows")
    for number in range(3000):
        for index in (b"a", b"c"):
            rows.put(key(index, number), bytes(100))
        for index in (b"b", b"d"):
            rows.put(key(index, 5000 + step * number), b"pointer")
        if number == 100:
            engine.end_leaf("rows", key(b"a", number), b"b")
            engine.end_leaf("rows", key(b"c", number - 1), b"d")  # It is not the last.
    assert rows.count() == len(rows.scan(b"a", None, 20_000)) == 12_000
    assert fill(engine, b"a", b"b") > 0.9
    assert fill(engine, b"c", b"d") < 0.7


@pytest.mark.parametrize("value_bytes", [10, 150, 700])
def test_packing_fills_the_leaves_of_random_keys(engine, value_bytes):
    stored = put_shuffled(engine, 600_000 // (value_bytes + 26), bytes(value_bytes))
    assert fill(engine) < 0.73
    assert pack_all(engine)
    assert fill(engine) > 0.84
    assert engine.space("rows").scan(b"a", None, 1 << 20) == sorted(stored.items())
    assert not pack_all(engine)


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.quick_sample(2)
@pytest.mark.parametrize("seed", range(6))
def test_no_key_or_value_changes_amid_other_writes(engine, monkeypatch, seed, is_canary):
    if is_canary:
        usual = leaf_layout._with_splits
        monkeypatch.setattr(leaf_layout, "_with_splits", lambda *given: usual(*given)[1:])
    chance, rows, stored = Random(seed), engine.space("rows"), {}
    sizes = [0, 30, 30, 200] * 200 + [1900, 2015, 3000, 9000] * (seed % 3)

    def write(count: int = 40) -> None:
        for _ in range(count):
            index = chance.choice((b"a", b"b", b"c"))
            new = key(index, chance.randrange(3000)) + bytes(600 * (chance.random() < 0.002))
            if chance.random() < 0.3:
                assert rows.delete(new) == (stored.pop(new, None) is not None), seed
            else:
                stored[new] = chance.randbytes(chance.choice(sizes))
                rows.put(new, stored[new])
        for index, boundary in ((b"a", b"b"), (b"b", b"c")):
            engine.end_leaf("rows", max(each for each in stored if each[:1] == index), boundary)
        if chance.random() < 0.3:
            engine.commit()

    write(6000)
    assert pack_all(engine, between=lambda: None if is_canary else write()), seed
    if is_canary:
        with pytest.raises(DamagedValue):
            rows.scan(b"a", None, 1 << 20)
        return
    assert rows.scan(b"a", None, 1 << 20) == sorted(stored.items()), seed
    assert rows.get_many(list(stored)) == list(stored.values()), seed
    engine.commit()
    deque(check_pages(engine.path, is_thorough=True), maxlen=0)


def test_damaged_values_and_open_snapshots_are_left_alone(engine):
    put_shuffled(engine, 1000, bytes(50))
    snapshot = engine.read_snapshot()
    assert not pack_all(engine)
    snapshot.close()
    engine.space("rows").put_lost(key(b"a", 500))
    assert not pack_all(engine)
    engine.space("rows").delete(key(b"a", 500))
    assert pack_all(engine)


def test_a_sample_of_few_pages_measures_a_long_range(engine, monkeypatch):
    rows = engine.space("rows")
    put_shuffled(engine, 15_000, bytes(400))
    rows.put_many((key(b"b", n), b"") for n in range(3))
    rows.put_many((key(b"c", n), bytes(3000)) for n in range(50))
    rows.put_many((key(b"d", n), bytes(11_000)) for n in range(50))
    read, usual = [], CommittedPages.read
    monkeypatch.setattr(CommittedPages, "read", lambda *given: read.append(1) or usual(*given))
    long = use_of(engine, b"a", b"b")
    assert len(read) < 60 < engine.trees_of("rows").keys[0].leaf_count / 40
    assert long.entry_bytes == pytest.approx(15_000 * (410 + ENTRY_BYTES), rel=0.15)
    short, wide, chunked = (use_of(engine, bytes([n]), bytes([n + 1])) for n in b"bcd")
    assert short.entry_bytes == short.empty_entry_bytes == 3 * (10 + ENTRY_BYTES)
    assert wide.page_bytes == pytest.approx(50 * 4096, rel=0.03)
    assert chunked.page_bytes == pytest.approx(50 * 3 * 4096, rel=0.03)
    total = sum(use.page_bytes for use in (long, short, wide, chunked))
    assert total == pytest.approx(engine.committed_bytes("rows"), rel=0.02)
    monkeypatch.setattr(page_use, "SAMPLE_PAGES", 8)  # Now branches are sampled too.
    assert use_of(engine, b"a", b"b").page_bytes == pytest.approx(long.page_bytes, rel=0.15)


def test_pages_that_are_not_in_memory_are_only_listed(engine, monkeypatch):
    put_shuffled(engine, 1000, bytes(50))
    engine.commit()
    (tree,), file = engine.trees_of("rows").keys, engine.pages.file
    root = tree.root * file.page_bytes
    monkeypatch.setattr(file.cached, "states", lambda offset, _: bytes([offset == root]))
    pages = CommittedPages(file, reads_cold=False)
    assert not leaf_run_at(pages, tree, b"").is_loose
    assert pages.missing
    pages, use = CommittedPages(file, reads_cold=False), PageUse(0)
    use.add_range(pages, [tree], b"", END)
    assert (use.entry_bytes, len(pages.missing)) == (0, tree.leaf_count)
