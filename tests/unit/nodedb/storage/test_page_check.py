"""No damage to LMDB's own structures lets an engine return anything but what was stored."""

import os
import shutil
from collections import deque
from pathlib import Path
from random import Random

import pytest

from nodedb.runtime.errors import DamagedValue, StoreCorrupted
from nodedb.storage.lmdb import page_check
from nodedb.storage.lmdb.page_check import check_lists, check_pages
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.lib.flipped_bits import flip_in_file
from tests.lib.unchecked_store import write_unchecked

PAGE_BYTES = 4096
SEED = 57
Rows = dict[bytes, bytes]


def check(path: Path, *, is_thorough: bool = True) -> None:
    deque(check_pages(str(path), is_thorough=is_thorough), maxlen=0)


def churn(engine: LmdbEngine, chance: Random, rows: Rows) -> None:
    space = engine.space("group1.rows")
    for _ in range(150):
        key = b"%04d" % chance.randrange(400) + b"x" * chance.choice((0, 0, 100, 600))
        if chance.random() < 0.3:
            space.delete(key)
            rows.pop(key, None)
        else:
            rows[key] = chance.randbytes(chance.choice((0, 30, 30, 300, 2100, 9000)))
            space.put(key, rows[key])
    engine.commit()


def filled(path: Path) -> tuple[LmdbEngine, Rows]:
    """Return an engine whose last two commits have the same rows, as a start may go back by one."""
    engine, chance, rows = LmdbEngine(str(path)), Random(SEED), Rows()
    for _ in range(8):
        churn(engine, chance, rows)
        check(path)
        check(path, is_thorough=False)
    engine.set_applied(1, 1, 1)
    engine.commit()
    return engine, rows


def flip(path: Path, offset: int, bit: int) -> None:
    with (path / "data.mdb").open("r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1 << bit]), offset)


def sealed_offsets(engine: LmdbEngine) -> list[int]:
    """Return the offsets of the meta page, and of the used bytes of the free list and main tree."""
    assert engine._env._seal is not None
    return [start + at for start, length, _ in engine._env._seal._checksums for at in range(length)]


@pytest.mark.thorough
def test_a_flipped_bit_in_the_meta_page_or_free_list_is_found_or_harmless(tmp_path: Path) -> None:
    sound, copy, chance = tmp_path / "sound", tmp_path / "copy", Random(SEED)
    engine, rows = filled(sound)
    offsets = sealed_offsets(engine)
    engine.close()
    found_count = 0
    for offset in chance.sample(offsets, 150):
        shutil.copytree(sound, copy, dirs_exist_ok=True)
        flip(copy, offset, chance.randrange(8))
        try:
            check(copy)
            engine = LmdbEngine(str(copy))
        except (StoreCorrupted, DamagedValue):
            found_count += 1
            continue
        expected = dict(rows)
        churn(engine, chance, expected)
        assert dict(engine.space("group1.rows").scan(b"\0", None, 10_000)) == expected, offset
        engine.close()
    assert found_count > 75


def test_an_open_engine_does_not_commit_on_a_changed_free_list(tmp_path: Path) -> None:
    engine, _ = filled(tmp_path)
    told: list[StoreCorrupted] = []
    engine.on_corrupted = told.append
    flip(tmp_path, sealed_offsets(engine)[200], 0)
    with pytest.raises(StoreCorrupted, match="has changed by itself"):
        engine.commit()
    assert len(told) == 1
    engine.close()


@pytest.mark.parametrize("rows_per_commit", [200, 10_000], ids=["many records", "one record"])
def test_a_seal_does_not_grow_with_the_free_list(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, rows_per_commit: int
) -> None:
    bytes_max = 4 * PAGE_BYTES
    monkeypatch.setattr(page_check, "SEALED_BYTES_MAX", bytes_max)
    engine = LmdbEngine(str(tmp_path))
    rows = engine.space("rows")
    rows.put_many((b"%06d" % number, bytes(1900)) for number in range(10_000))
    snapshot = engine.read_snapshot()  # Freed pages are not used again meanwhile.
    while rows.delete_range(b"", None, rows_per_commit):
        engine.commit()
    snapshot.close()
    assert engine.free_space().file_bytes // PAGE_BYTES * 8 > 2 * bytes_max
    offsets = sealed_offsets(engine)
    assert bytes_max // 4 < len(offsets) < bytes_max + PAGE_BYTES
    flip(tmp_path, offsets[len(offsets) // 2], 7)
    with pytest.raises(StoreCorrupted, match="has changed by itself"):
        engine.commit()
    engine.close()
    with pytest.raises(StoreCorrupted):
        check_lists(str(tmp_path))


@pytest.mark.parametrize("length", [20, 3000], ids=["in the leaf", "in a page of its own"])
def test_a_damaged_key_is_no_damaged_page(tmp_path: Path, length: int) -> None:
    engine = LmdbEngine(str(tmp_path))
    pairs = [(b"key%04d" % number, bytes(length)) for number in range(30)]
    engine.space("rows").put_many(pairs)
    engine.close()
    flip_in_file(tmp_path / "data.mdb", b"key0007", bit=4)
    check(tmp_path)
    engine = LmdbEngine(str(tmp_path))
    assert engine.space("rows").scan(b"", None, 100) == pairs
    engine.close()


def test_keys_without_checksums_must_be_in_order(tmp_path: Path) -> None:
    write_unchecked(str(tmp_path), {"rows": {b"key%04d" % n: b"value" for n in range(30)}})
    flip_in_file(tmp_path / "data.mdb", b"key0007", bit=4)
    with pytest.raises(StoreCorrupted, match="out of order"):
        check(tmp_path)


def test_a_sound_file_passes_after_migration_rewrites_and_crashes(tmp_path: Path) -> None:
    chance = Random(SEED)
    sizes = (30, 300, 4078, 9000)
    rows = {b"%04d" % n + b"x" * 600 * (n % 2): bytes(chance.choice(sizes)) for n in range(400)}
    write_unchecked(str(tmp_path), {"group1.rows": rows, "dropped": rows})
    for turn in range(12):
        engine = LmdbEngine(str(tmp_path), disk_reserve_bytes=0)
        snapshot = engine.read_snapshot() if turn % 3 == 1 else None
        is_rewriting = turn % 3 == 2 and engine.begin_rewrite()
        for _ in range(2):
            engine.add_checksums(chance.randrange(30, 200))
        churn(engine, chance, rows)
        while is_rewriting and engine.step_rewrite():
            pass
        if turn == 4:
            engine.stage_space("dropped")
            engine.switch_staged(["dropped"], 1, index=1, term=1)
        if snapshot is not None:
            snapshot.close()
        engine.commit()
        engine.add_checksums(50)
        engine.abandon()
        engine.close()
        check(tmp_path)
        check(tmp_path, is_thorough=False)
    engine = LmdbEngine(str(tmp_path))
    assert engine.unchecked_count() == 0
    assert engine.space("group1.rows").scan(b"", None, 10_000) == sorted(rows.items())
    engine.close()


def test_only_the_thorough_check_reads_leaves(tmp_path: Path) -> None:
    engine, rows = filled(tmp_path)
    engine.close()
    data = bytearray((tmp_path / "data.mdb").read_bytes())
    text = next(value for value in rows.values() if len(value) == 30)
    while (at := data.find(text)) >= 0:
        data[at - at % PAGE_BYTES : at - at % PAGE_BYTES + PAGE_BYTES] = bytes(PAGE_BYTES)
    (tmp_path / "data.mdb").write_bytes(data)
    check(tmp_path, is_thorough=False)
    with pytest.raises(StoreCorrupted, match=r"page \d+ is damaged"):
        check(tmp_path)
