"""No damage to LMDB's own structures lets an engine return anything but what was stored."""

import os
import shutil
from collections import deque
from pathlib import Path
from random import Random

import pytest

from nodedb.runtime.errors import DamagedValue, StoreCorrupted
from nodedb.storage.lmdb_engine import LmdbEngine
from nodedb.storage.page_check import check_pages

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
