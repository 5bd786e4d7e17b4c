"""Rows that scans have kept are those that the engine has, for every reader."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.caches.row_cache import CACHE_SHARE, CachedBatch, RowCache
from nodedb.kv.keys import index_prefix
from nodedb.runtime.memory import NodeMemory, Usage
from sql.executor.node import row_bytes
from sql.executor.store import KeySpan
from tests.unit.nodedb.txn.test_store import UNIQUE, Session, filled, read_all

if TYPE_CHECKING:
    from nodedb.txn.rows.store import StatementStore
    from tests.unit.nodedb.txn.simulation import SimulatedNode

EVERYTHING = [KeySpan((), ())]
COLUMNS = frozenset((1,))
ROWS = [(n, -n, f"text {n % 17}") for n in range(500)]


def cursors(session: Session, store: StatementStore) -> list[tuple[Any, Any]]:
    """Return pairs of scans: one that may use the row cache, one that never does."""
    return [
        (store.scan(UNIQUE, spans), store.scan_index(session.access, 2, spans, columns=COLUMNS))
        for spans in (None, EVERYTHING)
    ]


def has_read(node: SimulatedNode, store: StatementStore, session: Session) -> list[list[Any]]:
    """Read everything both ways and return what was found, which is the same."""
    kept, fresh = [
        [node.finish(read_all(cursor)) for cursor in pair] for pair in cursors(session, store)
    ]
    assert kept[0] == fresh[0]
    assert [row[1] for row in kept[1]] == [row[1] for row in fresh[1]]
    by_text = node.finish(read_all(store.scan_index(session.access, 3)))
    assert by_text == sorted(kept[0], key=lambda row: (row[2], row[0]))
    return kept


def test_the_third_scan_does_not_read_the_engine(monkeypatch: pytest.MonkeyPatch) -> None:
    node = filled(rows=ROWS)
    session = Session(node)
    first, second = session.rows(), session.rows()
    assert first == second == ROWS
    monkeypatch.setattr(node.group.rows, "scan_values", None)
    found = session.rows()
    assert found == ROWS
    found.clear()
    assert session.rows() == ROWS


def test_a_raft_snapshot_replaces_the_cached_rows() -> None:
    node = filled(rows=ROWS)
    session = Session(node)
    assert session.rows() == session.rows() == ROWS
    ((first_key, _),) = node.group.rows.scan(index_prefix(UNIQUE.storage_id, 1), b"\xff" * 8, 1)
    node.group.rows.delete(first_key)  # A snapshot arrives without the commits that made it.
    node.group.save()
    node.group.reload()
    assert session.rows() == ROWS[1:]


def test_scan_without_columns_caches_almost_nothing() -> None:
    node = filled(rows=ROWS)
    session = Session(node)
    for _ in range(3):
        found = node.finish(read_all(session.store().scan(UNIQUE, columns=frozenset())))
        assert len(found) == len(ROWS)
    assert 0 < node.group.row_cache.byte_count < 10 * len(ROWS)
    assert session.rows() == ROWS


def test_a_write_forgets_what_it_changes_and_nothing_else() -> None:
    node = filled(rows=ROWS)
    session = Session(node)
    for _ in range(2):
        has_read(node, session.store(), session)
    index_range = list(node.group.row_cache.ranges)[1]
    assert node.group.row_cache.byte_count > 0
    node.finish(session.change(ROWS[7], (7, -7, "other")))
    assert session.rows()[7] == (7, -7, "other")
    node.finish(session.commit())
    assert set(node.group.row_cache.ranges) == {index_range}
    node.finish(session.change((7, -7, "other"), (7, 7, "other")))
    node.finish(session.commit())
    assert not node.group.row_cache.ranges
    assert node.group.row_cache.byte_count == 0
    assert has_read(node, session.store(), session)[0][7] == (7, 7, "other")


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(12))
def test_every_reader_finds_what_the_engine_has(seed: int) -> None:
    chance = random.Random(seed)
    node = filled(rows=ROWS)
    writer, reader = Session(node), Session(node)
    stores = [reader.store()]
    under_way: list[tuple[Any, list[Any], list[Any]]] = []
    for step in range(60):
        match chance.randrange(7):
            case 0:
                rows = has_read(node, writer.store(), writer)[0]
                old = chance.choice(rows)
                new = None if chance.random() < 0.4 else (old[0], old[1], f"step {step}")
                node.finish(writer.change(old, new))
            case 1:
                first = 1000 * step + 1000
                node.finish(writer.insert(*[(first + n, first + n, "") for n in range(70)]))
            case 2 if chance.random() < 0.7:
                node.finish(writer.commit())
            case 2:
                writer.rollback()
            case 3:
                reader = Session(node)
                stores.append(reader.store())
            case 4:
                store = chance.choice(stores)
                expected = node.finish(read_all(store.scan(UNIQUE, EVERYTHING)))
                under_way.append((store.scan(UNIQUE), [], expected))
            case _:
                has_read(node, chance.choice(stores), reader)
        for cursor, found, _ in under_way:
            found.extend(node.finish(cursor.next_batch()))
    for cursor, found, expected in under_way:
        assert found + node.finish(read_all(cursor)) == expected


def test_tables_that_do_not_fit_together_do_not_drive_each_other_out() -> None:
    batch = CachedBatch(ROWS, None, 1)
    size = len(ROWS) * row_bytes(ROWS)
    memory = NodeMemory(Usage(*[CACHE_SHARE * size * 3 // 2] * 3))
    kept = RowCache()

    def scan(name: bytes) -> bool:
        """Scan a range of one batch; returns whether it had been kept."""
        found = kept.open(name, None, memory)
        if found is None or b"" in found.batches:
            return found is not None
        found.add(b"", batch)
        return False

    # Twice in a row takes the place of what was not used in between; taking turns does not.
    assert [scan(name) for name in (b"a", b"a", b"a")] == [False, False, True]
    assert [scan(name) for name in (b"b", b"b", b"b")] == [False, False, True]
    assert [scan(name) for name in (b"a", b"b", b"a", b"b")] == [False, True, False, True]
    assert [scan(name) for name in (b"a", b"a", b"a")] == [False, False, True]
    assert kept.byte_count == size
    for _ in range(40):
        kept.forget_idle()
        assert scan(b"a")
    for _ in range(40):
        kept.forget_idle()
    assert kept.byte_count == 0


def test_room_is_found_behind_hundreds_of_empty_ranges() -> None:
    rows = ROWS * 200
    batch, size = CachedBatch(rows, None, 1), len(rows) * row_bytes(rows)
    memory = NodeMemory(Usage(*[CACHE_SHARE * size * 3 // 2] * 3))
    kept = RowCache()
    for number in range(600):
        kept.open(b"%d" % number, None, memory)
    assert len(kept.ranges) == 600
    for name in (b"old", b"new"):
        kept.open(name, None, memory)
        kept.open(name, None, memory).add(b"", batch)
    assert [name for name, scans in kept.ranges.items() if scans[None].batches] == [b"new"]
    assert kept.byte_count == size


def test_row_cache_is_cleared_when_memory_is_short() -> None:
    node = filled(rows=ROWS)
    memory = NodeMemory(Usage(*[1 << 30] * 3), lambda: Usage(*[1 << 30] * 3))
    memory.give_up = node.group.row_cache.clear
    session = Session(node)
    session.rows()
    session.rows()
    assert node.group.row_cache.byte_count > 0
    assert not memory.has_room(1)
    assert node.group.row_cache.byte_count == 0
