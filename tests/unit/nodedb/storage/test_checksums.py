"""Checksums in the engine: what a flipped bit does to reads, and how an older store gains them."""

import random
import tracemalloc
from pathlib import Path

import pytest

from nodedb.runtime.errors import DamagedValue, StoreCorrupted
from nodedb.storage.checksums import make_entries, make_entry
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.stopped_store import ReadOnlyEngine
from tests.lib.flipped_bits import flip_in_file
from tests.lib.unchecked_store import write_unchecked
from tests.unit.nodedb.storage.test_value_chunks import chunk_count

ROWS = {b"key%05d" % number: b"value of %05d." % number for number in range(0, 1200, 2)}
PAIRS = sorted(ROWS.items())
KEY = b"key00600"
LONG_KEY = b"key00601" + b"x" * 600
LONG_VALUE = random.Random(1).randbytes(20_000)


@pytest.fixture
def file(tmp_path) -> Path:
    return tmp_path / "data.mdb"


def open_engine(file):
    return LmdbEngine(str(file.parent), map_bytes=1 << 28, disk_reserve_bytes=0)


@pytest.fixture(params=["plain", "chunks", "long keys"])
def engine(file, request):
    """An engine with ROWS; the kinds of spaces are read by different code."""
    engine = open_engine(file)
    rows = engine.space("rows")
    rows.put_many(PAIRS)
    if request.param != "plain":
        key = LONG_KEY if request.param == "long keys" else b"z"
        rows.put(key, LONG_VALUE)
        rows.delete(key)
    engine.commit()
    yield engine
    engine.close()


def damaged_keys(space):
    found, start = [], b""
    while start is not None:
        keys, start = space.find_damaged(start, 50)
        found += keys
    return found


def test_the_format_of_an_entry():
    assert make_entry(b"key", b"value").hex() == "c5ad76616c756525d5a5bd"


def test_a_damaged_value_is_never_returned(engine, file):
    flip_in_file(file, ROWS[KEY], offset=3)
    rows, snapshot = engine.space("rows"), engine.read_snapshot()
    reads = (
        lambda: rows.get(KEY),
        lambda: rows.get_many([b"key00000", KEY]),
        lambda: rows.get_many(list(ROWS)),
        lambda: rows.seek_first(b"key00599", None),
        lambda: rows.scan(KEY, None, 1),
        lambda: rows.scan(b"", None, 1000),
        lambda: rows.scan(b"", None, 1000, True),
        lambda: rows.scan_values(b"", None, 1000, 1 << 20),
        lambda: snapshot.scan("rows", b"", None, 1000),
        lambda: snapshot.take("rows", b"", 1000, 1 << 20),
    )
    for read in reads:
        with pytest.raises(DamagedValue) as raised:
            read()
        assert (raised.value.space, raised.value.key) == ("rows", KEY)
    assert engine.damage.read_count == len(reads)
    assert damaged_keys(rows) == [KEY]
    snapshot.close()
    engine.close()
    stopped = ReadOnlyEngine(str(file.parent))
    with pytest.raises(DamagedValue):
        stopped.space("rows").get(KEY)
    stopped.close()


def test_the_neighbours_of_a_damaged_value_are_readable(engine, file):
    flip_in_file(file, ROWS[KEY])
    rows = engine.space("rows")
    for reverse in (False, True):
        order = -1 if reverse else 1
        assert rows.scan(b"", KEY, 1000, reverse) == PAIRS[:300][::order]
        assert rows.scan(KEY + b"\0", None, 1000, reverse) == PAIRS[301:][::order]
    assert rows.scan(b"", None, 300) == PAIRS[:300]
    assert rows.scan_values(b"", KEY, 1000, 1 << 20) == ([v for _, v in PAIRS[:300]], None)
    assert rows.get_many([b"key00599", b"key00601"]) == [None, None]
    assert rows.seek_first(b"key00599", KEY) is None
    assert rows.scan_keys(b"", b"z", 1000) == sorted(ROWS)


@pytest.mark.parametrize("way", ["put", "delete", "delete_range", "delete_damaged"])
def test_a_damaged_value_can_be_replaced(engine, file, way):
    flip_in_file(file, ROWS[KEY])
    rows = engine.space("rows")
    arguments = {"put": [b"new"], "delete_range": [None, 1], "delete_damaged": [b""]}
    getattr(rows, way)(KEY, *arguments.get(way, []))
    assert rows.get(KEY) == (b"new" if way == "put" else None)
    assert damaged_keys(rows) == []
    assert rows.count() == len(ROWS) - (way != "put")


def test_a_flipped_bit_in_any_key_hides_nothing(engine, file):
    """The first read that it could mislead puts the key back; a snapshot can only refuse."""
    rows, chance = engine.space("rows"), random.Random(7)
    for count, (key, value) in enumerate(chance.sample(PAIRS, 60), 1):
        flip_in_file(file, key + make_entry(key, value), offset=count % 8, bit=chance.randrange(8))
        snapshot = engine.read_snapshot()
        with pytest.raises(DamagedValue):
            snapshot.scan("rows", b"", None, 1000)
        snapshot.close()
        if count % 3 == 0:
            assert rows.get_many(list(ROWS)) == list(ROWS.values())
        else:
            assert rows.scan(key, key + b"\0", 9, count % 3 == 1) == [(key, value)]
        assert rows.scan(b"", None, 1000) == PAIRS
        assert engine.damage.restored_count == count
        engine.commit()


@pytest.mark.parametrize("offset", [0, 4, 7])
def test_a_key_that_cannot_be_restored_gives_errors_and_no_wrong_answer(engine, file, offset):
    entry = make_entry(KEY, ROWS[KEY])
    for bit in (1, 6):
        flip_in_file(file, entry, offset=offset - len(KEY), bit=bit)
    rows, refused = engine.space("rows"), []
    for key, value in PAIRS:
        try:
            assert rows.get(key) == value
            assert rows.scan(key, key + b"\0", 9, True) == [(key, value)]
        except DamagedValue as error:
            refused.append(key)
            found = error.key
    assert KEY in refused
    assert len(refused) < 120, "no more than a page"
    assert found in damaged_keys(rows)
    assert rows.delete_damaged(found, KEY)
    assert rows.scan(b"", None, 1000) == [pair for pair in PAIRS if pair[0] != KEY]


def test_a_page_that_points_to_one_entry_twice(file):
    engine = open_engine(file)
    rows = engine.space("rows")
    rows.put_many(PAIRS[:10])
    engine.commit()
    data = file.read_bytes()
    pointers = data.index(PAIRS[5][1]) // 4096 * 4096 + 16
    with file.open("r+b") as opened:
        opened.seek(pointers + 2 * 3)
        opened.write(data[pointers + 2 * 7 :][:2])
    for read in (
        lambda: rows.get(PAIRS[3][0]),
        lambda: rows.scan(b"", None, 20),
        lambda: rows.scan(b"", None, 20, True),
        lambda: rows.scan_values(b"", None, 20, 1 << 20),
    ):
        with pytest.raises(DamagedValue):
            read()
    assert damaged_keys(rows)
    engine.close()


def test_a_damaged_branch_page_gives_errors_and_no_wrong_answer(file):
    engine = open_engine(file)
    rows = engine.space("rows")
    rows.put_many(PAIRS)
    engine.commit()
    data = file.read_bytes()
    branch = next(at for at in range(0, len(data), 4096) if data[at + 10] == 1)  # LMDB's P_BRANCH
    at = data.index(b"key", branch)
    separator = data[at : at + len(KEY)]
    with file.open("r+b") as opened:
        opened.seek(at + 7)
        opened.write(b"9")
    with pytest.raises(DamagedValue):
        rows.get(separator)
    assert separator in damaged_keys(rows)
    engine.close()


@pytest.mark.parametrize("key", [KEY, LONG_KEY], ids=["short", "long"])
@pytest.mark.parametrize("length", [100, 4077, 20_000])
def test_damage_in_long_values_and_under_long_keys(engine, file, key, length):
    rows = engine.space("rows")
    rows.put(key, LONG_VALUE[:length])
    engine.commit()
    flip_in_file(file, LONG_VALUE[length - 20 : length - 4])
    for read in (lambda: rows.get(key), lambda: rows.scan(b"", None, 1000)):
        with pytest.raises(DamagedValue) as raised:
            read()
        assert raised.value.key == key
    assert damaged_keys(rows) == [key]
    assert rows.scan(b"key00602", None, 1000) == PAIRS[301:]
    assert rows.delete_damaged(key, b"")
    assert damaged_keys(rows) == []


def test_a_rewrite_of_the_file_gives_no_fresh_checksum(engine, file):
    flip_in_file(file, ROWS[KEY])
    assert engine.begin_rewrite()
    engine.space("made meanwhile")
    while engine.step_rewrite():
        pass
    engine.abandon()
    engine.close()
    engine = open_engine(file)
    assert damaged_keys(engine.space("rows")) == [KEY]
    engine.close()


@pytest.mark.parametrize("text", [b"checked/rows", b"checked/nodedb.meta", b"applied/"])
def test_damaged_names_and_records_of_the_engine(engine, file, text):
    engine.set_applied(1, 5, 1)
    engine.close()
    flip_in_file(file, text, offset=len(text) + 6 if text == b"applied/" else 9)
    for opener in (open_engine, lambda file: ReadOnlyEngine(str(file.parent))):
        with pytest.raises(DamagedValue if text == b"applied/" else StoreCorrupted):
            opener(file)


def test_an_older_store_gains_checksums_in_steps_across_crashes(file):
    old = ROWS | {b"long": LONG_VALUE, b"page": LONG_VALUE[:4080][::-1]}
    write_unchecked(str(file.parent), {"rows": old, "empty": {}})
    left = []
    while not left or left[-1]:
        stopped = ReadOnlyEngine(str(file.parent))
        assert stopped.space("rows").scan(b"", None, 1000) == sorted(old.items())
        assert stopped.space_names() == ["empty", "rows"]
        stopped.close()
        engine = open_engine(file)
        engine.add_checksums(200)
        engine.commit()
        left.append(engine.unchecked_count())
        engine.add_checksums(77)
        assert engine.space("rows").scan(b"", None, 1000, True) == sorted(old.items())[::-1]
        engine.abandon()
        engine.close()
    assert left == [402, 202, 2, 0]
    for text in (ROWS[KEY], LONG_VALUE[9000:9020], old[b"page"][:20]):
        flip_in_file(file, text)
    engine = open_engine(file)
    assert damaged_keys(engine.space("rows")) == [KEY, b"long", b"page"]
    engine.close()


def test_a_range_with_long_values_is_deleted_before_it_has_checksums(file):
    long = {b"key00001": LONG_VALUE, b"key01001": LONG_VALUE[::-1]}
    write_unchecked(str(file.parent), {"rows": ROWS | long})
    engine = open_engine(file)
    rows, chunks_before = engine.space("rows"), chunk_count(engine)
    assert rows.delete_range(b"", KEY, 1000) == 301
    left = sorted(pair for pair in (ROWS | long).items() if pair[0] >= KEY)
    assert rows.scan(b"", None, 1000) == left
    assert chunk_count(engine) == chunks_before / 2 > 0
    engine.close()


def test_gaining_checksums_takes_little_space(file):
    write_unchecked(str(file.parent), {"rows": {b"%016d" % n: bytes(100) for n in range(30_000)}})
    before = file.stat().st_size
    engine = open_engine(file)
    while engine.add_checksums(500):
        engine.commit()
    assert engine.free_space().file_bytes < before * 1.15
    engine.close()


@pytest.mark.parametrize("count", [95, 96, 200, 256])
@pytest.mark.parametrize("length", [0, 1, 10, 64, 65])
def test_entries_of_one_length_are_those_made_singly(count, length):
    chance = random.Random(count + length)
    keys = [chance.randbytes(chance.randrange(1, 60)) for _ in range(count)]
    values = [chance.randbytes(length)] * count
    assert make_entries(keys, values) == list(map(make_entry, keys, values))
    for other in chance.randbytes(length), b"another":
        values[count // 2] = other
        assert make_entries(keys, values) == list(map(make_entry, keys, values))


def test_the_entries_of_a_long_batch_leave_no_memory_behind():
    keys = [n.to_bytes(8, "big") for n in range(20_000)]
    tracemalloc.start()
    try:
        make_entries(keys, [b"an index entry"] * len(keys))
        assert tracemalloc.get_traced_memory()[0] < 100_000
    finally:
        tracemalloc.stop()
