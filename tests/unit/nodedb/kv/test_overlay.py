"""An overlay above a commit reads as one space would that had all the writes."""

import hypothesis.strategies as st
from hypothesis import given

from nodedb.kv.changes import write_tail
from nodedb.kv.changes.write_tail import WriteTail
from nodedb.kv.keys import HEADER
from nodedb.kv.reads.overlay import OverlayRows
from nodedb.kv.requests.tail_requests import BulkWrite, CommitMark
from tests.lib.memory_engine import MemoryEngine

KEYS = st.sampled_from([bytes([number]) for number in range(1, 13)])
MARK = CommitMark("folder", 7, {})


def version(timestamp: int, key: bytes) -> bytes:
    return HEADER.pack(timestamp, 0) + key * (timestamp % 3)


def filled(committed, written):
    """The commit's versions have timestamp 1, and each later write has the next one."""
    engine = MemoryEngine()
    overlay, whole = OverlayRows(engine.space("committed")), engine.space("whole")
    for key in committed:
        overlay.committed.put(key, version(1, key))
        whole.put(key, version(1, key))
    for timestamp, key in enumerate(written, 2):
        for _ in range(2):  # A write that was skipped brings the same version again.
            overlay.add([key, b"absent"], [version(timestamp, key), None])
        whole.put(key, version(timestamp, key))
    return overlay, whole


@given(st.sets(KEYS), st.lists(KEYS), KEYS, KEYS, st.integers(1, 6), st.integers(1, 60))
def test_it_reads_as_one_space(committed, written, start, end, limit, bytes_max):
    overlay, whole = filled(committed, written)
    for reverse in (False, True):
        assert overlay.scan(start, end, limit, reverse) == whole.scan(start, end, limit, reverse)
    assert overlay.scan_keys(start, end, limit) == whole.scan_keys(start, end, limit)
    assert overlay.get_many([start, end, b"absent"]) == whole.get_many([start, end, b"absent"])
    assert overlay.get_short([start, end]) in (None, whole.get_short([start, end]))
    values, bound = [], start
    while bound is not None:
        some, bound = overlay.scan_values(bound, end, limit, bytes_max)
        assert len(some) <= limit
        assert sum(map(len, some[:-1])) < bytes_max
        assert some or bound is None
        values += some
    assert values == [value for _, value in whole.scan(start, end, 100)]


@given(st.sets(KEYS), st.lists(KEYS, min_size=1), st.integers(0, 12))
def test_it_finds_a_replaced_version(committed, written, timestamp):
    overlay, _ = filled(committed, written)
    key = written[-1]
    stamps = [1] * (key in committed) + [at for at, each in enumerate(written, 2) if each == key]
    older = [each for each in stamps[:-1] if each <= timestamp]
    assert overlay.replaced_at(key, timestamp) == (version(older[-1], key) if older else None)


def test_a_tail_is_bounded_and_sends_a_late_reader_to_its_last_mark(monkeypatch):
    monkeypatch.setattr(write_tail, "KEPT_BYTES", 3000)
    tail, bulk = WriteTail(), BulkWrite([b"prefix"])
    assert tail.after(0, 0) is None
    tail.note_commit(MARK)
    for _ in range(100):
        tail.note_bulk(bulk.prefixes)
    assert tail.after(tail.id, 95) == (95, [bulk] * 6)
    assert tail.after(tail.id, 101) == (101, [])
    assert tail.after(tail.id, 70) is None
    tail.note_commit(MARK)
    assert tail.after(tail.id, 70) == tail.after(tail.id + 1, 102) == (101, [MARK])
