"""A large buffer holds what one dictionary would, whatever is written and taken back."""

from __future__ import annotations

import random
import tracemalloc
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.keys import index_prefix
from nodedb.runtime.waiter import Interrupts
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill import loose_writes
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.buffer import write_buffer
from nodedb.txn.buffer.large_buffer import OLDER, PAYLOAD, VSHARD
from nodedb.txn.commit import recording
from nodedb.txn.commit.recording import record_changes
from tests.simulation.whole.miniatures import SPILLING, set_constants
from tests.unit.nodedb.txn.simulation import SimulatedNode

if TYPE_CHECKING:
    from nodedb.txn.transaction import Transaction

KEYS = [index_prefix(20_000, number // 200) + b"%04d" % number for number in range(500)]


def write_some(writer: Transaction, chance: random.Random) -> None:
    start = chance.randrange(len(KEYS))
    keys = KEYS[start : start + chance.randrange(1, 40) : chance.choice((1, 1, 3))]
    if chance.random() < 0.2:
        keys = chance.choices(KEYS if chance.random() < 0.5 else keys, k=8)
    payloads = [chance.randbytes(chance.randrange(3)) for _ in keys]
    vshards = [chance.randrange(1024) for _ in keys]
    is_written = any(key in writer.buffer.writes for key in keys)
    assert writer.buffer.has_written(keys) == is_written
    if chance.random() < 0.2:
        for each in zip(keys, payloads, vshards, strict=True):
            writer.buffer.put(*each)
    else:
        are_new = not is_written and len(set(keys)) == len(keys) and chance.random() < 0.5
        writer.buffer.put_all(keys, payloads, vshards, are_new=are_new)


def random_history(seed: int, spill: SpillSpace) -> tuple[Transaction, list[Any]]:
    """Return a transaction, and its buffer after each of some steps."""
    chance, writer = random.Random(seed), SimulatedNode().begin()
    writer.buffer.spill = spill
    marks, seen = [writer.mark()], []
    for _ in range(120):
        if chance.random() < 0.1:
            del marks[max(len(marks) - chance.randrange(4), 1) :]
            writer.undo_to(marks[-1])
        else:
            write_some(writer, chance)
            marks.append(writer.mark())
        writer.buffer.command += chance.randrange(2)
        keys, before = chance.sample(KEYS, 30), chance.randrange(writer.buffer.command + 2)
        position = chance.randrange(len(writer.buffer.undo) + 1)
        scanned = writer.buffer.keys_between(keys[0], before) or ()
        seen += [
            sorted((key, write[:OLDER]) for key, write in writer.buffer.writes.items()),
            [[write[:OLDER] for write in writer.buffer.writes_of(key)] for key in keys],
            [
                (key, write[:OLDER])
                for key in scanned
                if (write := writer.buffer.visible(key, before))
            ],
            [writer.buffer.has_emptied(key, position) for key in keys],
            (writer.buffer.byte_count, list(writer.buffer.written_since(position))),
        ]
    return writer, seen


def change_record(writer: Transaction) -> list[Any]:
    list(record_changes(writer, None, None))
    record, writer.record = writer.record, None
    return [*record.take_pages(1), *record.chunks]


@pytest.fixture
def _short_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    set_constants(SPILLING, monkeypatch.setattr)
    monkeypatch.setattr(recording, "SEARCHED_WRITES_MAX", 3)


@pytest.mark.thorough
@pytest.mark.sample(2)
@pytest.mark.usefixtures("_short_runs")
@pytest.mark.parametrize("seed", range(20))
def test_large_buffer_behaves_like_a_dict(seed, monkeypatch, tmp_path) -> None:
    files = TemporaryFiles(tmp_path, 0, 1)
    small, expected = random_history(seed, SpillSpace(files, 0))
    monkeypatch.setattr(write_buffer, "LARGE_KEYS", 100)
    large, seen = random_history(seed, SpillSpace(files, 0))
    assert isinstance(small.buffer.writes, dict)
    assert files.used_bytes
    assert seen == expected, seed
    assert change_record(large) == change_record(small)

    taken = [
        write for batch in large.buffer.writes.in_order() for write in zip(*batch, strict=True)
    ]
    assert taken == sorted(
        (k, each[PAYLOAD], each[VSHARD]) for k, each in small.buffer.writes.items()
    )
    list(large.buffer.free_in_steps())
    assert not files.used_bytes


def test_large_buffer_keeps_each_dictionary_small() -> None:
    keys = [KEYS[0] + b"%06d" % number for number in range(50_000, 0, -1)]
    writer = SimulatedNode().begin()
    writer.buffer.put_all(keys[:10_000], [b"x"] * 10_000, [0] * 10_000)
    assert writer.buffer.has_written(
        keys[:1]
    )  # Only the writes of an index that is read are loose.
    writer.buffer.put_all(keys, [b"x"] * len(keys), [0] * len(keys))
    (lane,) = writer.buffer.writes._map._lanes.values()
    assert 0 < max(map(len, lane.loose._tables)) <= loose_writes.TABLE_KEYS_MAX


@pytest.mark.usefixtures("_short_runs")
def test_a_mark_may_lie_amid_a_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(write_buffer, "LARGE_KEYS", 1)
    writer = SimulatedNode().begin()
    writer.buffer.put_all(KEYS[:10], [b"old"] * 10, [0] * 10)
    writer.buffer.undo_to(6)
    writer.buffer.put_all(KEYS[7:12], [b"new"] * 5, [0] * 5)
    found = [(write := writer.buffer.writes.get(key)) and write[PAYLOAD] for key in KEYS[:13]]
    assert found == [*[b"old"] * 6, None, *[b"new"] * 5, None]


def test_sorting_ends_when_a_statement_writes_keys_of_an_earlier_one_again() -> None:
    manager = SimulatedNode().transactions
    writer, prefix = manager.begin(1, Interrupts()), index_prefix(100, 1)
    earlier, fresh = prefix + b"earlier", prefix + b"fresh"
    writer.buffer.put(earlier, b"1", 0)
    assert list(writer.buffer.keys_between(prefix)) == [earlier]
    manager.end_statement(writer)
    for number in range(write_buffer.SORTED_AT_ONCE):
        writer.buffer.put(fresh + number.to_bytes(4, "big"), b"2", 0)
    writer.buffer.put(earlier, b"2", 0)
    writer.buffer.sort_some(prefix, writer.buffer.command)
    assert not writer.buffer.is_unsorted(prefix, writer.buffer.command)


@pytest.mark.thorough
def test_the_change_record_of_hot_keys_takes_a_fixed_memory(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr("nodedb.storage.spill.space.SHARE_BYTES_MAX", 1 << 20)
    monkeypatch.setattr(write_buffer, "LARGE_KEYS", 1)
    writer = SimulatedNode().begin()
    writer.buffer.spill = SpillSpace(TemporaryFiles(tmp_path, 0, 1), 0)
    monkeypatch.setattr("nodedb.storage.spill.lane.MERGED_RUNS_MIN", 100)
    for _ in range(100):
        writer.buffer.put_all(KEYS[200:250], [bytes(3000)] * 50, [0] * 50)
    tracemalloc.start()
    try:
        list(record_changes(writer, None, None))
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert writer.record.step_count == 5000
    assert peak < writer.buffer.byte_count / 2
