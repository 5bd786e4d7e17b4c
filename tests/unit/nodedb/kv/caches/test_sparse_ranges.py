"""Tombstones: scans pass over them and still find every row; collection removes them."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv import group
from nodedb.kv.caches import sparse_ranges
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import HEADER_BYTES, index_prefix, prefix_range
from nodedb.kv.log_commands import CollectGarbage, RowWrites
from nodedb.kv.versions import old_versions
from tests.lib.memory_engine import MemoryEngine

if TYPE_CHECKING:
    from collections.abc import Iterable

PREFIX = index_prefix(100, 1)
START, END = prefix_range(PREFIX)


def key_of(number: int) -> bytes:
    return PREFIX + number.to_bytes(4, "big")


def rows_in(state: dict[bytes, bytes], start: bytes, end: bytes) -> list[tuple[bytes, bytes]]:
    return sorted(item for item in state.items() if start <= item[0] < end)


class Table:
    """A group, and what each of its timestamps has to show."""

    def __init__(self) -> None:
        self.group = DataGroup(1, MemoryEngine())
        self.states: dict[int, dict[bytes, bytes]] = {self.group.last_timestamp: {}}

    def write(self, numbers: Iterable[int], payload: bytes) -> None:
        timestamp = self.group.last_timestamp + 1
        changed = dict.fromkeys(map(key_of, numbers), payload)
        state = self.states[timestamp - 1] | changed
        self.states[timestamp] = {key: value for key, value in state.items() if value}
        writes = [(0, key, value) for key, value in changed.items()]
        for _ in self.group.apply(RowWrites(timestamp, 1, writes), 0) or ():
            pass

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool
    ) -> list[tuple[bytes, bytes]]:
        found = []
        while True:
            items, bound = self.group.scan(start, end, timestamp, limit, reverse=reverse)
            assert len(items) <= limit
            found += items
            if bound is None:
                return found
            start, end = (start, bound) if reverse else (bound, end)

    def values(self, start: bytes | None, end: bytes, timestamp: int, limit: int) -> list[bytes]:
        found = []
        while start is not None:
            values, start = self.group.scan_values(start, end, timestamp, limit, 8000)
            assert len(values) <= limit
            found += [value[HEADER_BYTES:] for value in values]
        return found

    def first(self, *, reverse: bool = False) -> bytes | None:
        start, end = START, END
        while True:
            items, bound = self.group.scan(
                start, end, self.group.last_timestamp, 1, reverse=reverse
            )
            if items or bound is None:
                return items[0][0] if items else None
            start, end = (start, bound) if reverse else (bound, end)

    def collect(self, watermark: int, limit: int) -> None:
        self.group.apply(CollectGarbage(watermark), 0)
        position: bytes | None = b"\0"
        while position is not None:
            position, _ = self.group.collect(position, limit)


@pytest.fixture
def read(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Count the pairs that scans of the engine return, and three for each key looked up."""
    count, kind = [0], type(MemoryEngine().space("any"))

    def counting(method: Any, cost: int) -> Any:
        def call(*arguments: Any, **options: Any) -> Any:
            found = method(*arguments, **options)
            count[0] += cost * len(found or ())
            return found

        return call

    monkeypatch.setattr(kind, "scan", counting(kind.scan, 1))
    monkeypatch.setattr(kind, "get_short", counting(kind.get_short, 3))
    return count


@pytest.mark.parametrize("reverse", [False, True])
def test_an_emptied_table_is_not_read(read: list[int], *, reverse: bool) -> None:
    table = Table()
    table.write(range(10_000), b"row")
    table.write(range(10_000), b"")
    read[0] = 0
    assert table.first(reverse=reverse) is None
    assert read[0] < 100
    assert (
        len(table.scan(START, END, table.group.last_timestamp - 1, 500, reverse=reverse)) == 10_000
    )


@pytest.mark.parametrize("reverse", [False, True])
def test_the_head_of_a_queue_is_found_at_once(read: list[int], *, reverse: bool) -> None:
    table = Table()
    order = list(range(400))[:: -1 if reverse else 1]
    table.write(order[:3], b"job")
    for done, coming in zip(order, order[3:], strict=False):
        read[0] = 0
        assert table.first(reverse=reverse) == key_of(done)
        assert read[0] < (20 if order.index(done) > 40 else 60)
        table.write([done], b"")
        table.write([coming], b"job")


def test_a_survey_ends_at_the_rows_behind_the_head_of_a_queue(read: list[int]) -> None:
    table = Table()
    table.write(range(400), b"job")
    table.write(range(17), b"")
    read[0] = 0
    assert table.first() == key_of(17)
    assert read[0] < 30


def test_unrecorded_run_of_tombstones_is_read_once_and_in_steps(read: list[int]) -> None:
    table = Table()
    table.write(range(8001), b"row")
    table.write(range(8000), b"")
    table.group.save()
    table.group.reload()
    read[0] = 0
    items, bound = table.group.scan(START, END, table.group.last_timestamp, 1)
    assert (items, bound is not None, read[0] < 2000) == ([], True, True)
    assert table.first() == key_of(8000)
    read[0] = 0
    assert table.first() == key_of(8000)
    assert read[0] < 10


def scattered() -> Table:
    """Return a table that has lost 99 of every 100 rows, and has not been scanned since."""
    table = Table()
    numbers = range(0, 20_000, 2)
    table.write(numbers, b"row")
    table.write([number for number in numbers if number % 200], b"")
    table.group.save()
    table.group.reload()
    return table


def count(table: Table, *, reverse: bool = False) -> int:
    return len(table.scan(START, END, table.group.last_timestamp, 1024, reverse=reverse))


@pytest.mark.parametrize("reverse", [False, True])
def test_scattered_tombstones_are_read_once(read: list[int], *, reverse: bool) -> None:
    table = scattered()
    read[0] = 0
    assert count(table, reverse=reverse) == 100
    assert 10_000 <= read[0] < 12_500
    for fresh in range(3):
        read[0] = 0
        assert count(table) == count(table, reverse=True) == 100 + fresh * 200
        assert len(table.values(START, END, table.group.last_timestamp, 64)) == 100 + fresh * 200
        assert read[0] < 13 * (100 + fresh * 200)
        table.write(range(1 + fresh * 2, 20_000, 100), b"fresh")
    assert len(table.scan(START, END, 2, 1024, reverse=reverse)) == 10_000


def test_a_large_delete_spares_the_first_scan_its_tombstones(read: list[int]) -> None:
    table = Table()
    table.write(range(10_000), b"row")
    table.write([number for number in range(10_000) if number % 100], b"")
    read[0] = 0
    assert count(table) == 100
    assert read[0] < 500


def test_a_large_delete_that_leaves_many_rows_is_seldom_surveyed(monkeypatch) -> None:
    table, surveys, surveyed = Table(), [], sparse_ranges._surveyed
    monkeypatch.setattr(
        sparse_ranges, "_surveyed", lambda *a, **k: surveys.append(1) or surveyed(*a, **k)
    )
    table.write(range(20_000), b"row")
    table.write(range(0, 15_000, 2), b"")
    assert len(surveys) == 4
    table.write(range(1, 6000, 2), b"")
    assert [(each.start, each.keys) for each in table.group.sparse.ranges] == [(PREFIX, [])]


def test_rows_that_come_and_go_do_not_stay_listed(read: list[int]) -> None:
    table = scattered()
    count(table)
    for turn in range(5):
        table.write(range(1 + turn * 2, 20_000, 20), b"job")
        table.write(range(1 + turn * 2, 20_000, 20), b"")
        assert count(table) == 100
    read[0] = 0
    assert count(table) == 100
    assert read[0] < 500


def test_rows_added_behind_tombstones_are_scanned_again(read: list[int]) -> None:
    table = Table()
    table.write(range(5000), b"row")
    table.write(range(5000), b"")
    assert count(table) == 0
    table.write(range(5000, 8000), b"row")
    assert count(table) == 3000
    read[0] = 0
    assert count(table) == 3000
    assert read[0] < 4500


def test_rows_among_tombstones_are_cached_only_for_readers_of_the_deletes() -> None:
    table = scattered()
    count(table)
    last = table.group.last_timestamp
    assert table.group.newest_in(START, END, 100, last) == last
    assert table.group.newest_in(START, END, 99, last) == 0
    assert table.group.newest_in(START, END, 100, last - 1) == 0


def test_a_range_that_is_forgotten_amid_a_look_still_dates_the_rows(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Recording the tombstones behind a range pushes that range out."""
    monkeypatch.setattr(sparse_ranges, "RANGES_MAX", 1)
    monkeypatch.setattr(sparse_ranges, "RANGE_BYTES_MAX", 90)
    monkeypatch.setattr(group, "TOMBSTONES_MIN", 1 << 30)
    table = Table()
    table.write(range(120), b"row")
    table.write(range(40, 120), b"")
    table.write(range(1, 40), b"")
    last = table.group.last_timestamp
    table.group.sparse.pass_over(START, key_of(40), last, 40, None, reverse=False)
    assert table.group.newest_in(START, END, 1, last) == last
    assert [each.since for each in table.group.sparse.ranges] == [last - 1]


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.parametrize("row_count", [1, 3000])
def test_a_row_written_among_tombstones_is_found(
    row_count: int, monkeypatch: pytest.MonkeyPatch, *, is_canary: bool
) -> None:
    table = scattered()
    count(table)
    if is_canary:
        monkeypatch.setattr(sparse_ranges.SparseRanges, "note_written", lambda *_: None)
    table.write(range(1001, 1001 + 2 * row_count, 2), b"fresh")
    assert count(table) == (100 if is_canary else 100 + row_count)


@pytest.mark.sample(2)
@pytest.mark.parametrize("seed", range(30))
def test_every_timestamp_shows_its_rows(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sparse_ranges, "TOMBSTONES_MIN", 2)
    monkeypatch.setattr(sparse_ranges, "RANGES_MAX", 6)
    monkeypatch.setattr(sparse_ranges, "STEPS_MAX", 3)
    monkeypatch.setattr(sparse_ranges, "RANGE_BYTES_MAX", 400 << seed % 3)
    monkeypatch.setattr(sparse_ranges, "_STOPPING_WEIGHT", 8)
    monkeypatch.setattr(group, "TOMBSTONES_MIN", 2)
    monkeypatch.setattr(group, "APPLY_SLICE_ROWS", 12)
    monkeypatch.setattr(old_versions, "STEP_ROWS", 7)
    chance, table = random.Random(seed), Table()
    was_noted = False
    for number in range(80):
        first = chance.randrange(150)
        numbers = range(first, first + chance.choice((1, 5, 60)), chance.choice((1, 1, 7)))
        table.write(numbers, chance.choice((b"", b"", b"row %d" % number, b"wide" * 600)))
        readable = [each for each in table.states if each >= table.group.watermark]
        for timestamp in (readable[-1], chance.choice(readable)):
            start, end = sorted(key_of(chance.randrange(220)) for _ in range(2))
            rows = rows_in(table.states[timestamp], start, end)
            limit = chance.choice((1, 3, 50))
            assert table.scan(start, end, timestamp, limit, reverse=False) == rows, seed
            assert table.scan(start, end, timestamp, limit, reverse=True) == rows[::-1], seed
            assert table.values(start, end, timestamp, limit) == [row for _, row in rows], seed
            if newest := table.group.newest_in(start, end, len(rows), timestamp):
                for each in (max(newest, readable[0]), readable[-1]):
                    assert rows_in(table.states[each], start, end) == rows, seed
            if rows_in(table.states[readable[-1]], start, end) != rows:
                assert table.group.has_newer(start, end, timestamp), seed
        was_noted |= bool(table.group.sparse.ranges)
        assert len(table.group.sparse.ranges) <= 6
        if chance.random() < 0.1:
            table.collect(chance.choice(readable), chance.choice((1, 10, 1000)))
    assert was_noted
    table.collect(table.group.last_timestamp, chance.choice((1, 10, 1000)))
    newest = table.states[table.group.last_timestamp]
    assert (table.group.rows.count(), table.group.history.count()) == (len(newest), 0), seed
    assert table.group.vshard_keys[0] == len(newest)
    assert table.group.vshard_bytes[0] == sum(len(key) + len(row) for key, row in newest.items())
    assert not table.group.sparse.ranges
