"""The LMDB engine: commits and what a crash leaves, full map, long keys, applied indexes."""

import itertools
import subprocess
import sys
from pathlib import Path

import lmdb
import pytest

from nodedb.runtime.errors import MapFull, StorageError, StorageFull, TooManySnapshots
from nodedb.storage.files import free_space
from nodedb.storage.lmdb.databases import CHECKED
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.lib.memory_engine import MemoryEngine

ROW = b"x" * 1000


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "data")


def open_engine(path, **options):
    options.setdefault("map_bytes", 1 << 26)
    options.setdefault("disk_reserve_bytes", 0)
    return LmdbEngine(path, **options)


def kill(engine):
    """End as a killed process does: the open transaction is gone."""
    engine._txn.abort()
    engine._env.close()


def test_uncommitted_writes_are_seen_and_lost_with_the_process(path):
    engine = open_engine(path)
    rows = engine.space("rows")
    rows.put(b"a", b"1")
    engine.set_applied(4, 10, 2)
    engine.commit()
    rows.put(b"a", b"2")
    engine.set_applied(4, 11, 2)
    assert rows.get(b"a") == b"2"
    kill(engine)
    engine = open_engine(path)
    assert engine.space("rows").get(b"a") == b"1"
    assert engine.applied(4) == (10, 2)
    engine.close()


@pytest.mark.parametrize("kind", ["lmdb", "memory"])
class TestRecyclableApplied:
    """PROTOCOL rule 57."""

    @pytest.fixture
    def engine(self, kind, path):
        engine = open_engine(path) if kind == "lmdb" else MemoryEngine()
        yield engine
        engine.close()

    def test_is_that_of_the_commit_before_the_last(self, engine):
        for index in (5, 6, 7):
            engine.set_applied(1, index, 1)
            engine.commit()
        assert engine.recyclable_applied(1) == 6

    def test_an_empty_commit_does_not_make_the_one_before_durable(self, engine):
        engine.set_applied(1, 5, 1)
        engine.commit()
        engine.commit()
        engine.commit()
        assert engine.recyclable_applied(1) == 0

    def test_an_explicit_sync_does(self, engine):
        engine.set_applied(1, 5, 1)
        engine.sync()
        assert engine.recyclable_applied(1) == 5

    def test_unknown_group(self, engine):
        assert engine.recyclable_applied(3) == 0
        assert engine.applied(3) == (0, 0)


def test_what_is_found_at_start_is_durable(path):
    engine = open_engine(path)
    engine.set_applied(1, 5, 1)
    engine.commit()
    kill(engine)
    engine = open_engine(path)
    assert engine.recyclable_applied(1) == 5
    engine.close()


@pytest.mark.parametrize("kind", ["lmdb", "memory"])
def test_applied_index_beyond_the_fsynced_log_is_never_committed(kind, path):
    """PROTOCOL rule 61."""

    def fsynced(group):
        return 9

    engine = (
        open_engine(path, fsynced_index=fsynced)
        if kind == "lmdb"
        else MemoryEngine(fsynced_index=fsynced)
    )
    engine.set_applied(1, 9, 1)
    engine.commit()
    engine.set_applied(1, 10, 1)
    with pytest.raises(AssertionError):
        engine.commit()
    if kind == "lmdb":
        kill(engine)


def test_memory_engine_falls_back_to_either_commit():
    for keep, expected in ((True, b"2"), (False, b"1")):
        engine = MemoryEngine()
        rows = engine.space("rows")
        for value in (b"1", b"2"):
            rows.put(b"k", value)
            engine.set_applied(1, int(value), 1)
            engine.commit()
        rows.put(b"k", b"3")
        rows.put(b"new", b"3")
        engine.crash(keep_last_commit=keep)
        assert engine.space("rows").scan(b"", None, 9) == [(b"k", expected)]
        assert engine.applied(1) == (int(expected), 1)


def test_memory_engine_synced_commit_is_never_lost():
    engine = MemoryEngine()
    engine.space("rows").put(b"k", b"1")
    engine.sync()
    engine.crash(keep_last_commit=False)
    assert engine.space("rows").get(b"k") == b"1"


def has_room(engine, byte_count=100_000):
    try:
        engine.ensure_free_space(byte_count)
    except MapFull:
        return False
    return True


class TestFullMap:
    def test_space_is_refused_before_the_map_is_full_and_deleting_goes_on(self, path):
        engine = open_engine(path, map_bytes=1 << 20, map_reserve_bytes=1 << 20)
        rows = engine.space("rows")
        number = 0
        while has_room(engine):
            rows.put_many([(b"%08d" % (number + i), ROW) for i in range(50)])
            number += 50
            engine.commit()
        assert number >= 500
        assert rows.get(b"%08d" % (number - 1)) == ROW
        while rows.delete_range(b"", None, 50):
            engine.commit()
        for _ in range(3):
            rows.put(b"k", b"")
            engine.commit()
        engine.ensure_free_space(100_000)
        rows.put(b"again", ROW)
        engine.close()

    def test_a_full_map_poisons_the_engine_and_keeps_the_last_commit(self, path):
        engine = open_engine(path, map_bytes=1 << 20, map_reserve_bytes=0)
        rows = engine.space("rows")
        rows.put(b"kept", b"1")
        engine.set_applied(1, 1, 1)
        engine.commit()
        with pytest.raises(MapFull):
            rows.put_many([(b"%08d" % number, ROW) for number in range(5000)])
        for use in (
            lambda: rows.get(b"kept"),
            lambda: rows.put(b"a", b""),
            lambda: rows.scan(b"", None, 1),
            engine.commit,
            lambda: engine.ensure_free_space(1),
        ):
            with pytest.raises(MapFull):
                use()
        engine.close()
        engine = open_engine(path, map_bytes=1 << 24)
        assert engine.space("rows").scan(b"", None, 9) == [(b"kept", b"1")]
        assert engine.applied(1) == (1, 1)
        engine.close()

    def test_freed_pages_count_as_space_unless_a_snapshot_holds_them(self, path):
        engine = open_engine(path, map_bytes=1 << 20, map_reserve_bytes=1 << 20)
        rows = engine.space("rows")
        rows.put_many([(b"%08d" % number, ROW) for number in range(600)])
        engine.commit()
        rows.delete_range(b"", None, 1 << 30)
        engine.commit()
        engine.ensure_free_space(500_000)
        snapshot = engine.read_snapshot()
        assert not has_room(engine, 500_000)
        snapshot.close()
        engine.ensure_free_space(500_000)
        engine.close()

    def test_disk_reserve(self, path):
        engine = open_engine(path, disk_reserve_bytes=1 << 60)
        with pytest.raises(StorageFull):
            engine.ensure_free_space(1)
        engine.space("rows").put(b"deleting", b"goes on")
        engine.close()

    def test_the_log_may_borrow_of_the_reserve_but_not_its_last_quarter(self, path, monkeypatch):
        reserve, segment = 4 << 20, 2 << 20
        monkeypatch.setattr(free_space, "free_bytes", lambda _: reserve)
        engine = open_engine(path, disk_reserve_bytes=reserve)
        engine.space("rows").put(b"kept", ROW)
        engine.commit()
        engine.claim_free_space()
        file = Path(path, "data.mdb")
        size = file.stat().st_size
        assert size > reserve
        assert engine.lend(segment)
        assert file.stat().st_size == size - segment
        assert not engine.lend(segment)
        assert file.stat().st_size == size - segment
        engine.close()
        engine = open_engine(path)
        assert engine.space("rows").get(b"kept") == ROW
        engine.close()


def test_full_disk_at_commit_stops_the_engine(path):
    """A child process with a limit on file size: LMDB's write fails as on a full disk."""
    script = f"""
import resource, signal
from nodedb.runtime.errors import StorageError
from nodedb.storage.lmdb_engine import LmdbEngine
signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
engine = LmdbEngine({path!r}, map_bytes=1 << 26, disk_reserve_bytes=0)
rows = engine.space("rows")
rows.put(b"kept", b"1")
engine.sync()
resource.setrlimit(resource.RLIMIT_FSIZE, (200_000, 200_000))
for number in range(2000):
    rows.put(b"%08d" % number, b"x" * 1000)
try:
    engine.commit()
except StorageError as error:
    try:
        rows.get(b"kept")
    except StorageError as again:
        print("stopped", again is error)
"""
    result = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=False
    )
    assert result.stdout == "stopped True\n", result.stderr
    engine = open_engine(path)
    assert engine.space("rows").scan(b"", None, 9) == [(b"kept", b"1")]
    engine.close()


class TestLongKeys:
    def test_flag_survives_and_order_holds(self, path):
        engine = open_engine(path)
        rows = engine.space("rows")
        stem = b"p" * 600
        keys = [stem + bytes((number,)) for number in range(40)]
        for key in reversed(keys):
            rows.put(key, key[-1:])
        engine.close()
        engine = open_engine(path)
        rows = engine.space("rows")
        assert [key for key, _ in rows.scan(b"", None, 100)] == keys
        assert rows.scan(keys[5], keys[8], 100, True) == [(k, k[-1:]) for k in keys[7:4:-1]]
        assert rows.get(keys[3]) == b"\x03"
        assert rows.get(stem) is None
        assert rows.delete(keys[3])
        assert rows.count() == 39
        assert {
            len(key) for key, _ in engine._txn.cursor(engine._databases.open(CHECKED + "rows"))
        } == {511}
        engine.close()

    @pytest.mark.parametrize("reverse", [False, True])
    def test_every_scan_over_several_runs_and_short_keys(self, path, reverse):
        runs = [stem * 600 + b"%d" % number for stem in (b"b", b"d", b"e") for number in range(4)]
        keys = sorted([b"a", b"c", b"f", *runs])
        engine = open_engine(path)
        rows = engine.space("rows")
        rows.put_many([(key, b"") for key in keys])
        for first, last in itertools.combinations(range(len(keys) + 1), 2):
            found = rows.scan(keys[first], [*keys, None][last], 100, reverse)
            assert [key for key, _ in found] == sorted(keys[first:last], reverse=reverse)
        engine.close()

    def test_short_spaces_do_not_pay(self, path):
        engine = open_engine(path)
        rows = engine.space("rows")
        rows.put(b"k" * 495, b"")
        assert not rows.has_long_keys
        rows.put(b"k" * 496, b"")
        assert rows.has_long_keys
        engine.close()


class TestSnapshot:
    def test_stands_still_while_rows_change_and_spaces_are_replaced(self, path):
        engine = open_engine(path)
        rows = engine.space("rows")
        rows.put_many([(b"%04d" % number, b"old") for number in range(1000)])
        engine.set_applied(2, 8, 1)
        snapshot = engine.read_snapshot()
        rows.put(b"0001", b"new")
        engine.set_applied(2, 9, 1)
        engine.commit()
        engine.stage_space("rows")
        engine.switch_staged(["rows"], 2, index=10, term=1)
        engine.commit()
        assert rows.count() == 0
        pairs = snapshot.scan("rows", b"", None, 2000)
        assert pairs == [(b"%04d" % number, b"old") for number in range(1000)]
        assert snapshot.applied(2) == (8, 1)
        assert snapshot.scan("never", b"", None, 5) == []
        snapshot.close()
        engine.commit()
        engine.close()
        engine = open_engine(path)
        assert engine.space("rows").count() == 0
        engine.close()

    def test_of_spaces_that_nobody_has_opened_yet(self, path):
        engine = open_engine(path)
        engine.space("rows").put(b"a", b"1")
        engine.space("long").put(b"k" * 600, b"2")
        engine.close()
        engine = open_engine(path)
        snapshot = engine.read_snapshot()
        assert snapshot.scan("rows", b"", None, 9) == [(b"a", b"1")]
        assert snapshot.scan("long", b"", None, 9) == [(b"k" * 600, b"2")]
        snapshot.close()
        engine.close()

    def test_any_number_of_one_state_and_many_of_others(self, path, monkeypatch):
        """They share a read transaction; what is beyond LMDB's table is refused, and nothing else."""
        monkeypatch.setattr("nodedb.storage.lmdb.environment.READS_MAX", 140)
        engine = open_engine(path)
        rows = engine.space("rows")
        snapshots = []
        with pytest.raises(TooManySnapshots):
            while len(snapshots) < 1000:
                rows.put(b"state", b"%d" % (len(snapshots) // 4))
                snapshots += [engine.read_snapshot() for _ in range(4)]
        assert len(snapshots) == 4 * 140
        engine.commit()
        snapshots.pop().close()
        for number, snapshot in enumerate(snapshots):
            assert snapshot.scan("rows", b"", None, 9) == [(b"state", b"%d" % (number // 4))]
            snapshot.close()
        engine.read_snapshot().close()
        engine.close()

    def test_one_that_shares_sees_spaces_opened_meanwhile(self, path):
        engine = open_engine(path)
        engine.space("rows").put(b"a", b"1")
        engine.space("late").put(b"b", b"2")
        engine.close()
        engine = open_engine(path)
        first = engine.read_snapshot()
        engine.space("rows").put(b"long", b"x" * 5000)
        second, third = engine.read_snapshot(), engine.read_snapshot()
        assert second.scan("rows", b"long", None, 1) == third.scan("rows", b"long", None, 1)
        assert first.scan("rows", b"long", None, 1) == []
        assert third.scan("late", b"", None, 9) == [(b"b", b"2")]
        for snapshot in (first, second, third):
            snapshot.close()
        engine.close()


def test_opening_garbage_is_a_storage_error(path, tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "data.mdb").write_bytes(b"garbage" * 2000)
    with pytest.raises(StorageError, match="cannot open the engine"):
        open_engine(path)


def test_closed_engine_refuses(path):
    engine = open_engine(path)
    rows = engine.space("rows")
    engine.close()
    with pytest.raises(StorageError):
        engine.commit()
    with pytest.raises(StorageError):
        rows.get(b"a")


def test_lmdb_refuses_everything_after_a_full_map(tmp_path):
    """The fact that the reserve and the poisoning rest on."""
    env = lmdb.open(str(tmp_path / "env"), map_size=1 << 17, max_dbs=2)
    txn = env.begin(write=True)
    with pytest.raises(lmdb.MapFullError):
        txn.cursor().putmulti([(b"%08d" % number, ROW) for number in range(1000)])
    for use in (lambda: txn.get(b"a"), lambda: txn.delete(b"a"), txn.commit):
        with pytest.raises(lmdb.BadTxnError):
            use()
    env.close()
