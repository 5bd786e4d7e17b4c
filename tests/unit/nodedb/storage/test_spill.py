"""The spilling map and list hold what plain ones would, in a fixed memory and on a full disk."""

import os
import random
import tracemalloc

import pytest

from nodedb.storage.files import temporary_files
from nodedb.storage.files.extent_file import ExtentFile
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill import merging, pile, runs, space, spilling_map
from nodedb.storage.spill.loose_writes import LooseWrites
from nodedb.storage.spill.space import SpillSpace
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.storage.spill.spilling_map import SpillingMap
from sql.errors import DataCorrupted, DiskFull
from tests.simulation.whole.miniatures import SPILLING, set_constants

KEYS = [b"index%d%03d" % (index, number) for index in range(3) for number in range(200)]


class Disk:
    is_full = False

    def __init__(self, folder):
        self.files = TemporaryFiles(folder, 0, 1)
        self.space = SpillSpace(self.files, 1 << 30)

    def free_bytes(self, _folder):
        return 0 if self.is_full else 1 << 40


@pytest.fixture
def disk(tmp_path, monkeypatch):
    made = Disk(tmp_path)
    monkeypatch.setattr(temporary_files, "STEP_BYTES", 0)
    monkeypatch.setattr(temporary_files, "free_bytes", made.free_bytes)
    return made


@pytest.fixture
def _tiny(monkeypatch):
    set_constants(SPILLING, monkeypatch.setattr)


def map_that_was_read(disk, *keys):
    """Return a map with the first writes of some lanes, whose next writes will be loose."""
    spilling = SpillingMap(disk.space)
    for key in keys:
        spilling.put(key, 0, 10)
        assert spilling.get(key) == 0
    return spilling


def some_keys(chance):
    if chance.random() < 0.15:
        return chance.choices(KEYS[50:52], k=chance.randrange(1, 20))
    start = chance.randrange(len(KEYS))
    near = KEYS[start : start + chance.randrange(1, 30) : chance.choice((1, 1, 3))]
    return chance.choice((near, near, chance.choices(near, k=5), chance.choices(KEYS, k=9)))


def compare(spilling, log, chance):
    newest, keys = dict(log), some_keys(chance)
    assert (spilling.count, bool(spilling)) == (len(log), bool(log))
    assert spilling.key_count_max >= len(newest)
    assert spilling.get_all(keys) == list(map(newest.get, keys))
    assert spilling.has_any(keys) == any(key in newest for key in keys)
    versions = [(at, value) for at, (key, value) in enumerate(log) if key == keys[0]]
    assert list(spilling.versions(keys[0])) == versions[::-1]
    start, end = sorted(key[: chance.randrange(5, 14)] for key in chance.sample(KEYS, 2))
    reverse = chance.random() < 0.5
    batches = spilling.batches(start, end, reverse=reverse, limit=chance.randrange(5))
    expected = sorted((each for each in newest.items() if start <= each[0] < end), reverse=reverse)
    assert [each for batch in batches for each in zip(*batch, strict=True)] == expected


@pytest.mark.quick_sample(1)
@pytest.mark.sample(4)
@pytest.mark.usefixtures("_tiny")
@pytest.mark.parametrize("seed", range(40))
def test_a_map_holds_what_a_log_of_its_writes_does(seed, disk):
    chance, spilling, log = random.Random(seed), SpillingMap(disk.space), []
    for _ in range(300):
        disk.is_full = chance.random() < (0.7 if disk.is_full else 0.03)
        keys = some_keys(chance)
        writes = [(key, chance.randrange(1000)) for key in keys]
        if (roll := chance.random()) < 0.15:
            del log[max(len(log) - chance.choice((0, 1, 3, 5, 20, 150)), 0) :]
            spilling.cut(len(log))
        elif roll < 0.4:
            log += writes
            for key, value in writes:
                spilling.put(key, value, 10)
        else:
            log += writes
            spilling.put_all(keys, [value for _, value in writes], 10 * len(keys))
        if chance.random() < (0.02, 0.6)[seed % 2]:
            compare(spilling, log, chance)
    assert spilling.get_all(KEYS) == list(map(dict(log).get, KEYS))
    assert disk.files.used_bytes
    spilling.close()
    assert (disk.files.used_bytes, list(spilling.batches())) == (0, [])


@pytest.mark.usefixtures("_tiny")
@pytest.mark.parametrize("seed", range(24))
def test_a_map_that_is_read_only_in_the_end_holds_its_writes_too(seed, disk, monkeypatch):
    monkeypatch.setattr(pile, "PILE_BYTES", (1500, 20_000)[seed % 2])
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", (3000, 3000, 1 << 20)[seed % 3])
    monkeypatch.setattr(spilling_map, "PILED_RUNS_MAX", 4 + seed)
    chance, spilling, log = random.Random(seed), SpillingMap(disk.space), []
    for _ in range(60):
        keys, roll = some_keys(chance), chance.random()
        values = [7 if seed % 4 < 2 else chance.randrange(1000) for _ in keys]
        if roll < 0.25:
            del log[max(len(log) - chance.choice((1, 3, 5, 20, 60)), 0) :]
            spilling.cut(len(log))
        else:
            log += zip(keys, values, strict=True)
            spilling.put_all(keys, values, 10 * len(keys))
    assert spilling.key_count_max >= len(dict(log))
    for _ in range(5):
        compare(spilling, log, chance)
    for key in KEYS:
        versions = [(at, value) for at, (each, value) in enumerate(log) if each == key]
        assert list(spilling.versions(key)) == versions[::-1]


@pytest.mark.usefixtures("_tiny")
def test_only_the_same_value_is_stored_once_for_a_page(disk):
    sizes = []
    for values in ([b"x" * 100] * 200, [b"%0100d" % n for n in range(200)], [1, 1.0] * 100):
        spilling = SpillingMap(disk.space)
        spilling.put_all(KEYS[:200], values, 0)
        assert repr(spilling.get_all(KEYS[:200])) == repr(values)
        sizes.append(spilling.spilled_bytes)
    assert 0 < sizes[0] < sizes[1] - 100 * 100


@pytest.mark.parametrize("reverse", [False, True])
def test_ten_times_the_runs_are_read_with_ten_times_the_pages(reverse, disk, monkeypatch):
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", 0)
    monkeypatch.setattr(spilling_map, "SHARE_BYTES_MIN", 0)
    monkeypatch.setattr(pile, "PILE_BYTES", 1)
    monkeypatch.setattr(merging, "STRETCH_BYTES", 40 * runs.PAGE_KEYS * runs.WRITE_BYTES)
    chance, visits, page = random.Random(1), [], runs.SegmentFile.page
    monkeypatch.setattr(runs.SegmentFile, "page", lambda *given: visits.append(1) or page(*given))
    for run_count in (5, 50):
        spilling = SpillingMap(disk.space)
        for _ in range(run_count):
            spilling.put_all([b"index0" + chance.randbytes(8) for _ in range(640)], [1] * 640, 0)
        visits.clear()
        assert sum(len(keys) for keys, _ in spilling.batches(reverse=reverse)) == 640 * run_count
        stored_count = 640 * run_count // runs.PAGE_KEYS
        assert stored_count <= len(visits) < 3 * stored_count


@pytest.mark.parametrize("reverse", [False, True])
def test_many_resident_runs_are_read_in_batches_of_the_usual_size(reverse, disk, monkeypatch):
    monkeypatch.setattr(pile, "PILE_BYTES", 1)
    monkeypatch.setattr(merging, "STRETCH_BYTES", 2000 * runs.WRITE_BYTES)
    monkeypatch.setattr(spilling_map, "BATCH_KEYS", 1000)
    chance, spilling = random.Random(1), SpillingMap(disk.space)
    keys = [b"index0" + chance.randbytes(8) for _ in range(20_000)]
    for start in range(0, len(keys), 2000):
        spilling.put_all(keys[start : start + 2000], [1] * 2000, 0)
    batches = [some for some, _ in spilling.batches(reverse=reverse)]
    assert [key for some in batches for key in some] == sorted(keys, reverse=reverse)
    assert max(map(len, batches)) <= 2000
    assert len(batches) < 40


def test_a_lane_stops_piling_before_it_has_too_many_runs(disk, monkeypatch):
    monkeypatch.setattr(pile, "PILE_BYTES", 1)
    spilling = SpillingMap(disk.space)
    for _ in range(3 * spilling_map.PILED_RUNS_MAX):
        spilling.put_all(KEYS[9::-1], range(10), 0)
    (lane,) = spilling._lanes.values()
    assert len(lane.runs) == spilling_map.PILED_RUNS_MAX


@pytest.mark.usefixtures("_tiny")
@pytest.mark.parametrize("seed", range(3))
def test_a_list_holds_what_a_plain_one_does(seed, disk):
    chance, spilling, plain = random.Random(seed), SpillingList(disk.space), []
    for _ in range(300):
        disk.is_full, keys = chance.random() < 0.3, some_keys(chance)
        if chance.random() < 0.15:
            del plain[max(len(plain) - chance.randrange(70), 0) :]
            spilling.cut(len(plain))
        plain += keys
        spilling.append(keys[0])
        spilling.extend(keys[1:])
        at = chance.randrange(-len(plain), len(plain))
        assert (spilling[at], spilling[at : at + 12]) == (plain[at], plain[at : at + 12])
    assert list(spilling) == plain
    assert disk.files.used_bytes
    spilling.close()
    assert not disk.files.used_bytes


def put_random(spilling, chance, count):
    for _ in range(count // 500):
        keys = [b"index0" + chance.randbytes(8) for _ in range(500)]
        spilling.put_all(keys, [chance.randbytes(200) for _ in keys], 214 * 500)


@pytest.mark.thorough
def test_memory_does_not_grow_with_the_writes(disk, monkeypatch):
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", 1 << 20)
    chance, spilling = random.Random(1), SpillingMap(disk.space)
    tracemalloc.start()
    try:
        put_random(spilling, chance, 10_000)
        _, first_peak = tracemalloc.get_traced_memory()
        put_random(spilling, chance, 30_000)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 1.3 * first_peak


@pytest.mark.thorough
def test_look_ups_come_to_read_few_pages(disk, monkeypatch):
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", 1 << 19)
    chance, spilling, reads, read = random.Random(1), SpillingMap(disk.space), [], ExtentFile.read
    put_random(spilling, chance, 30_000)
    present = chance.sample([key for keys, _ in spilling.batches() for key in keys], 1000)
    monkeypatch.setattr(ExtentFile, "read", lambda *given: reads.append(1) or read(*given))
    for keys, reads_max in (([key + b"x" for key in present], 100), (present, 2500)):
        spilling.get_all(keys)
        reads.clear()
        spilling.get_all(keys)
        assert len(reads) < reads_max


@pytest.mark.usefixtures("_tiny")
def test_a_rollback_on_a_full_disk_gives_the_space_back(disk):
    spilling = SpillingMap(disk.space)
    for start in range(0, 600, 20):
        disk.is_full = start > 500
        spilling.put_all(KEYS[start : start + 20], range(20), 0)
    assert isinstance(spilling.refusal, DiskFull)
    used_bytes = disk.files.used_bytes
    spilling.cut(30)
    assert 0 < disk.files.used_bytes < used_bytes / 10
    assert spilling.refusal is None
    assert spilling.get_all(KEYS[28:32]) == [8, 9, None, None]


@pytest.mark.usefixtures("_tiny")
def test_a_damaged_file_is_an_error(disk):
    spilling = SpillingMap(disk.space)
    spilling.put_all(KEYS[:100], range(100), 0)
    os.pwrite(spilling._file.file._file._descriptor, b"?", 20)
    with pytest.raises(DataCorrupted):
        spilling.get(KEYS[0])


@pytest.mark.parametrize("is_loose", [False, True])
@pytest.mark.parametrize("kept", [20_000, 3000])
def test_readers_do_not_pass_the_older_writes_of_a_hot_key(kept, is_loose, disk, monkeypatch):
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", 1 << 20)
    spilling = map_that_was_read(disk, KEYS[0]) if is_loose else SpillingMap(disk.space)
    counts, page = [], runs.SegmentFile.page
    for number in range(spilling.count, 20_000):
        spilling.put(KEYS[min(number, 1)], number, 10)
    spilling.cut(kept)

    def counted(*given):
        found = page(*given)
        counts.append(len(found.keys))
        return found

    monkeypatch.setattr(runs.SegmentFile, "page", counted)
    assert [value for _, values in spilling.batches() for value in values] == [0, kept - 1]
    assert spilling.get(KEYS[0]) == 0
    assert max(counts) == 1
    assert [value for _, value in spilling.versions(KEYS[1])] == list(range(kept - 1, 0, -1))


def test_the_rollback_of_a_batch_does_not_pass_the_other_writes(disk, monkeypatch):
    spilling = map_that_was_read(disk, KEYS[199])
    spilling.put_all(KEYS[198::-1], range(199), 0)
    spilling.put_all(KEYS[200:400], range(200), 0)
    monkeypatch.delattr(LooseWrites, "cut")
    spilling.cut(199)
    assert [key for keys, _ in spilling.batches() for key in keys] == KEYS[1:200]


def test_many_lanes_are_not_sorted_again_for_each_of_them(disk, monkeypatch):
    spilling, sorts = SpillingMap(disk.space), []
    monkeypatch.setattr(space, "SHARE_BYTES_MAX", 1 << 19)
    counted = lambda *given, **named: sorts.append(1) or sorted(*given, **named)  # noqa: E731
    monkeypatch.setattr(spilling_map, "sorted", counted, raising=False)
    for number in range(2000):
        spilling.put(b"%06dkey" % number, number, 500)
    spilling.cut(1500)
    assert spilling.spilled_bytes
    assert len(sorts) < 5
    assert [value for _, values in spilling.batches() for value in values] == list(range(1500))
