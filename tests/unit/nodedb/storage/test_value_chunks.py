"""Long values of the LMDB engine: in chunks that take any free page, beside those of old stores."""

from random import Random

import lmdb
import pytest

from nodedb.kv.keys import HEADER_BYTES
from nodedb.storage.checksums import VALUE
from nodedb.storage.codecs.long_values import CHUNK_BYTES
from nodedb.storage.lmdb.databases import CHECKED, CHUNKS
from nodedb.storage.lmdb.value_chunks import ValueChunks
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.mismatch import Mismatch

LONG = bytes(range(256)) * 80
KEY = b"k" * 600


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "data")


def open_engine(path, **options):
    return LmdbEngine(path, **{"map_bytes": 1 << 26, "disk_reserve_bytes": 0} | options)


def chunk_count(engine, name="rows"):
    with engine._txn.cursor(engine._databases.open(CHUNKS + name)) as cursor:
        return len(list(cursor.iternext()))


def test_every_way_to_read_and_write(path):
    engine = open_engine(path)
    rows = engine.space("rows")
    expected = {b"%03d" % n: LONG[: 300 * n] for n in range(60)}
    rows.put_many(expected.items())
    rows.put(KEY, LONG)
    expected[KEY] = LONG
    pairs = sorted(expected.items())
    for _ in range(2):
        assert all(rows.get(key) == value for key, value in pairs)
        assert rows.scan(b"", None, 100) == pairs
        assert rows.scan(b"", None, 100, True) == pairs[::-1]
        assert rows.seek_first(b"059", None) == pairs[59]
        found, following = rows.scan_values(b"", b"050", 100, 1 << 30)
        assert (found, following) == ([value for _, value in pairs[:50]], None)
        found, following = rows.scan_values(b"040", None, 100, 20_000)
        assert found == [value for _, value in pairs[40 : 40 + len(found)]]
        assert len(found) < 10
        assert following == pairs[40 + len(found) - 1][0] + b"\0"
        snapshot = engine.read_snapshot()
        assert snapshot.scan("rows", b"", None, 100) == pairs
        assert snapshot.take("rows", b"030", 2, 1) == pairs[30:31]
        snapshot.close()
        engine.close()
        engine = open_engine(path)
        rows = engine.space("rows")
    engine.close()


def test_no_chunk_is_left_behind(path):
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put(b"a", LONG)
    each = chunk_count(engine)
    assert each == 7
    rows.put(b"a", LONG + b"x")
    rows.put_many([(b"a", LONG), (b"b", LONG), (b"b", LONG), (b"c", b"short")])
    assert chunk_count(engine) == 2 * each
    rows.put(b"a", b"short")
    assert chunk_count(engine) == each
    assert rows.delete(b"b")
    assert chunk_count(engine) == 0
    rows.put_many([(b"%d" % number, LONG) for number in range(5)])
    assert rows.delete_range(b"1", b"3", 9) == 2
    assert chunk_count(engine) == 3 * each
    rows.delete_range(b"", None, 1 << 30)
    assert chunk_count(engine) == 0
    rows.put(b"a", LONG)
    engine.stage_space("rows")
    engine.switch_staged(["rows"], 1, index=1, term=1)
    engine.commit()
    with engine._txn.cursor() as cursor:
        assert [key for key, _ in cursor.iternext() if key.endswith(b"/rows")] == []
    engine.close()


def test_a_chunk_of_a_long_value_takes_one_page_and_no_more(path):
    engine, version = open_engine(path), LONG[: HEADER_BYTES + CHUNK_BYTES]
    engine.space("rows").put(b"a", version)
    assert list(chunks_in(engine).values()) == [version]
    engine.close()


def chunks_in(engine):
    with engine._txn.cursor(engine._databases.open(CHUNKS + "rows")) as cursor:
        return dict(cursor.iternext())


@pytest.mark.parametrize("length", [5000, 12_000, 200_000])
def test_a_change_near_the_ends_writes_no_page_of_the_value(path, length):
    engine, middle = open_engine(path), Random(1).randbytes(length)
    rows = engine.space("rows")
    rows.put(b"a", b"head" + middle + b"tail")
    snapshot = engine.read_snapshot()
    for head, tail in [(b"HEAD", b"tail"), (b"longer head", b""), (b"", b"a longer tail")]:
        before = chunks_in(engine)
        rows.put(b"a", head + middle + tail)
        after = chunks_in(engine)
        assert rows.get(b"a") == head + middle + tail
        assert after.keys() == before.keys()
        assert sum(len(after[key]) for key in after if after[key] != before[key]) < 600
    assert snapshot.scan("rows", b"", None, 1) == [(b"a", b"head" + middle + b"tail")]
    snapshot.close()
    engine.close()


@pytest.mark.parametrize("seed", range(3))
def test_any_change_comes_back_and_leaves_no_chunk_behind(path, seed):
    engine, chance, value = open_engine(path), Random(seed), LONG
    rows = engine.space("rows")
    for _ in range(300):
        at = chance.choice((0, chance.randrange(len(value)), len(value) - 300))
        gone, come = (chance.choice((0, 1, 255, 256, 300, 4080, 5000)) for _ in range(2))
        value = (value[:at] + chance.randbytes(come) + value[at + gone :]).ljust(4500)
        rows.put(b"a", value)
        assert rows.get(b"a") == value == b"".join(chunks_in(engine).values())
        assert max(map(len, chunks_in(engine).values())) <= engine.value_bytes_max
    engine.close()


@pytest.mark.parametrize("damage", [b"", b"short", bytes(4080), bytes(9000)], ids=len)
def test_writing_a_value_again_heals_its_chunks(path, damage):
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put(b"a", LONG)
    engine._txn.put(sorted(chunks_in(engine))[2], damage, db=rows.chunks._db)
    assert rows.mend(b"a", [LONG[::-1], LONG])
    assert rows.get(b"a") == LONG == b"".join(chunks_in(engine).values())
    engine.close()


def test_a_value_that_looks_like_a_stub(path):
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put(b"a", LONG)
    stub = engine._txn.get(b"a", db=engine._databases.open(CHECKED + "rows"))[VALUE]
    assert len(stub) < 100
    rows.put(b"b", stub)
    rows.put_many([(b"c", stub)])
    assert rows.get(b"b") == rows.get(b"c") == stub
    rows.delete(b"b")
    assert rows.get(b"a") == LONG
    engine.close()


def test_long_values_of_a_store_without_chunks(path, monkeypatch):
    """They were stored in one, and stay so until they are replaced."""
    with monkeypatch.context() as before:
        before.setattr("nodedb.storage.lmdb_engine.chunk_bytes_max", lambda _: 1 << 30)
        engine = open_engine(path)
        engine.space("rows").put_many([(b"%d" % number, LONG) for number in range(4)])
        engine.close()
    engine = open_engine(path)
    rows = engine.space("rows")
    assert rows.chunks is None
    rows.put(b"1", LONG[::-1])
    assert rows.delete(b"2")
    assert rows.scan(b"", None, 9) == [(b"0", LONG), (b"1", LONG[::-1]), (b"3", LONG)]
    assert chunk_count(engine) == 7
    engine.close()


def test_scattered_free_pages_are_space_for_long_values(path):
    """Each second of many short rows goes: no run of free pages is left, and the file stays."""
    engine = open_engine(path)
    rows = engine.space("rows")
    row = b"x" * 3000
    rows.put_many([(b"%08d" % number, row) for number in range(4000)])
    engine.commit()
    for start in range(0, 4000, 100):
        for number in range(start, start + 100, 2):
            rows.delete(b"%08d" % number)
        engine.commit()
    engine.commit()
    size = engine.free_space().file_bytes
    for number in range(250):
        rows.put(b"long%08d" % number, LONG)
        if number % 25 == 0:
            engine.commit()
    engine.commit()
    assert engine.free_space().file_bytes - size < 1 << 20
    engine.close()


def test_a_lost_chunk_is_corruption(tmp_path):
    env = lmdb.open(str(tmp_path), max_dbs=1)
    db = env.open_db(b"pieces")
    with env.begin(write=True) as txn:
        chunks = ValueChunks(txn, db, 4080)
        stub = chunks.store(LONG)
        assert chunks.whole(b"k", stub) == LONG
        txn.delete(next(iter(txn.cursor(db)))[0], db=db)
        with pytest.raises(Mismatch):
            chunks.whole(b"k", stub)
    env.close()


@pytest.mark.parametrize("short_count", [0, 31, 32, 40, 100])
@pytest.mark.parametrize("bytes_max", [1, 5_000, 50_000, 300_000])
def test_a_scan_that_is_cut_by_bytes_resumes_at_the_next_row(path, short_count, bytes_max):
    engine = open_engine(path)
    rows = engine.space("rows")
    values = [b"%03d" % n + (LONG if n >= short_count else b"") for n in range(short_count + 50)]
    rows.put_many((value[:3], value) for value in values)
    found, start = [], b""
    while start is not None:
        part, start = rows.scan_values(start, None, 1000, bytes_max)
        found += part
    engine.close()
    assert found == values
