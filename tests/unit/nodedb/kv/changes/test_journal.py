"""The journal notes many writes as it would one by one, and gives back all of its bytes."""

from __future__ import annotations

import random

import pytest

from nodedb.kv.changes.journal import JOURNAL_PREFIX
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import HOME_REQUEST_STORAGE_ID, index_prefix, prefix_range
from nodedb.kv.log_commands import KeepChanges
from nodedb.kv.versions.new_versions import VersionSpaces, put_each
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from sql.catalog.descriptor import FIRST_USER_ID, PRIMARY_INDEX_ID
from tests.lib.memory_engine import MemoryEngine

LAST_TIMESTAMP = 30


def some_writes(chance, timestamp):
    """Return rows in a fresh or a used range, with entries of an index and chunks."""
    first = 100 * chance.choice((timestamp, chance.randrange(timestamp)))
    writes = [
        (0, index_prefix(FIRST_USER_ID, index_id) + number.to_bytes(4, "big"), payload)
        for index_id in (CHUNKS_INDEX_ID, PRIMARY_INDEX_ID, PRIMARY_INDEX_ID + 1)
        for start in [0 if index_id == CHUNKS_INDEX_ID else first]
        for number in range(start, start + 40)
        for payload in [chance.randbytes(chance.choice((0, 5, 5)))]
    ]
    chance.shuffle(writes)
    return writes


@pytest.mark.parametrize("seed", range(3))
def test_many_writes_are_noted_as_single_ones_and_collected(seed):
    chance, engines = random.Random(seed), (MemoryEngine(), MemoryEngine())
    singly, together = groups = [DataGroup(1, engine) for engine in engines]

    def kept():
        spaces = [engine.space("group1.meta") for engine in engines]
        return [space.scan(*prefix_range(JOURNAL_PREFIX), 1 << 30) for space in spaces]

    for timestamp in range(2, LAST_TIMESTAMP):
        writes = some_writes(chance, timestamp)
        for write in writes:
            singly.journal.note(timestamp, [write])
        together.journal.note(timestamp, writes)
        for group in groups:
            put_each(VersionSpaces(group.rows, group.history, [0], [0]), timestamp, writes)
    expected, found = kept()
    assert found == expected
    assert together.journal.byte_count == sum(len(key + value) for key, value in found) > 0
    together.journal.keep(KeepChanges(1, None), LAST_TIMESTAMP)
    while together.journal.collect():
        pass
    assert (kept()[1], together.journal.byte_count) == ([], 0)


@pytest.mark.parametrize("count", [1, 200])
def test_the_slot_of_a_request_is_no_row(count):
    engine = MemoryEngine()
    slots = index_prefix(HOME_REQUEST_STORAGE_ID, PRIMARY_INDEX_ID)  # That is vshard 1.
    DataGroup(1, engine).journal.note(2, [(0, slots + bytes([n]), b"x") for n in range(count)])
    assert engine.space("group1.meta").scan(*prefix_range(JOURNAL_PREFIX), 10) == []
