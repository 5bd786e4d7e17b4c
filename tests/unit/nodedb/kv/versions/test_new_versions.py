"""Writes that are applied as a run leave what they would one by one, in both engines."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from nodedb.kv.keys import index_prefix
from nodedb.kv.versions.new_versions import RUN_ROWS_MAX, VersionSpaces, put_each, scattered_bytes
from nodedb.kv.versions.old_versions import _collect_singly, collect_replaced, take_back
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.lib.memory_engine import MemoryEngine

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.kv.log_commands import Write
    from nodedb.storage.engine import Engine

KEY_COUNT = 3 * RUN_ROWS_MAX
VSHARD_COUNT = 4


def spaces_of(engine: Engine) -> VersionSpaces:
    keys, sizes = [0] * VSHARD_COUNT, [0] * VSHARD_COUNT
    return VersionSpaces(engine.space("rows"), engine.space("history"), keys, sizes)


def state_of(spaces: VersionSpaces) -> list[object]:
    return [space.scan(b"", None, 1 << 30) for space in spaces[:2]] + list(spaces[2:])


def some_writes(chance: random.Random, key_bytes: int) -> list[Write]:
    """Return neighbours or scattered keys: rows, tombstones or both, short or beyond a page."""
    first = chance.randrange(KEY_COUNT)
    numbers = range(first, chance.randrange(first, KEY_COUNT) + 1, chance.choice((1, 1, 1, 3)))
    lengths = chance.choice(((0,), (0,), (40,), (40,), (3, 40), (0, 40), (40, 5000), (5000,)))
    return [
        (
            number % VSHARD_COUNT,
            index_prefix(100, 1) + number.to_bytes(4, "big").ljust(key_bytes),
            chance.randbytes(chance.choice(lengths)),
        )
        for number in numbers
    ]


@pytest.mark.sample(1)
@pytest.mark.parametrize("key_bytes", [4, 600])
@pytest.mark.parametrize("seed", range(4))
def test_a_run_equals_its_single_writes(seed: int, key_bytes: int, tmp_path: Path) -> None:
    chance = random.Random(seed)
    engine = LmdbEngine(str(tmp_path / "data"), map_bytes=1 << 28, disk_reserve_bytes=0)
    singly, *in_runs = map(spaces_of, (MemoryEngine(), MemoryEngine(), engine))
    for timestamp in range(2, 30):
        writes = some_writes(chance, key_bytes)
        if timestamp % 4 == 0:
            chance.shuffle(writes)
        for write in writes:
            put_each(singly, timestamp, [write])
        for spaces in in_runs:
            if timestamp % 3 == 0:  # These were applied before a crash.
                put_each(spaces, timestamp, writes[: len(writes) // 2])
            put_each(spaces, timestamp, writes)
            assert state_of(spaces) == state_of(singly), f"seed {seed}, timestamp {timestamp}"
    engine.close()


@pytest.mark.thorough
@pytest.mark.parametrize("vshard_count", [1, VSHARD_COUNT])
def test_runs_are_taken_back_and_collected_as_single_keys(
    vshard_count: int, tmp_path: Path
) -> None:
    chance = random.Random(vshard_count)
    engine = LmdbEngine(str(tmp_path / "data"), map_bytes=1 << 28, disk_reserve_bytes=0)
    singly, spaces = map(spaces_of, (MemoryEngine(), engine))
    for timestamp in range(2, 40):
        writes = [(n % vshard_count, key, payload) for n, key, payload in some_writes(chance, 4)]
        put_each(spaces, timestamp, writes)
        if timestamp % 2:
            take_back(spaces, timestamp, writes, 0)
        else:
            for write in writes:
                put_each(singly, timestamp, [write])
        if timestamp % 5 == 0:
            position: bytes | None = b""
            while position is not None:
                position, _ = collect_replaced(*spaces[:2], timestamp - 3, position, 100)
            _collect_singly(*singly[:2], timestamp - 3, b"", 1 << 30)
        assert state_of(spaces) == state_of(singly), f"timestamp {timestamp}"
    engine.close()


def test_scattered_writes_count_by_their_pages() -> None:
    spaces = spaces_of(MemoryEngine())
    writes = [(0, index_prefix(100, 2) + b"%08d" % number, b"key") for number in range(2500)]
    assert scattered_bytes(spaces.rows, writes) == 0
    put_each(spaces, 2, writes)
    near, far = writes[:50], writes[::50]
    assert scattered_bytes(spaces.rows, near) < put_each(spaces, 3, near)
    assert scattered_bytes(spaces.rows, far) > 10 * put_each(spaces, 4, far)
