"""Writes that a group applies after their storage was dropped (PROTOCOL rule 119)."""

import pytest

from nodedb.kv.changes.journal import first_key
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix, storage_prefix
from nodedb.kv.log_commands import (
    ApplyChunk,
    ClearStorage,
    Intent,
    KeepChanges,
    OneGroupCommit,
    Outcome,
    RowsChunk,
    StagedIntent,
    encode_log_command,
    encode_slice,
)
from nodedb.kv.requests.journal_requests import ReadJournal
from nodedb.kv.transactions.outcomes import TransactionRecords
from tests.lib.memory_engine import MemoryEngine

TABLE, INDEX = storage_prefix(100), index_prefix(100, 1)
KEY, OTHER_KEY = INDEX + b"k", index_prefix(101, 1) + b"k"
LOADED = OneGroupCommit(1, 10, [(0, KEY, b"old"), (0, OTHER_KEY, b"kept")])
WRITES = [(0, KEY, b"new")]
PREPARED = {
    "short": [Intent(2, 10, 1, WRITES)],
    "long": [
        RowsChunk(2, 0, (encode_slice(WRITES),)),
        StagedIntent(2, 10, 1, [], spans=((KEY, KEY + b"\0"),)),
    ],
}
COMMITTED = Outcome(2, 20, is_decision=False), ApplyChunk(2, 0)


def after(*log):
    """Return a replica that has restarted, and then cleared what it could, after each entry."""
    engine = MemoryEngine()
    group = DataGroup(1, engine)
    for entry in log:
        group.apply_payload(encode_log_command(entry), 0)
        group.save()
        group = DataGroup(1, engine)
        group.collect(b"", 1000)
    return group


def stored(group):
    return [key for key, _ in group.rows.scan(b"", None, 10)]


@pytest.mark.parametrize("dropped", [TABLE, INDEX], ids=["table", "index"])
@pytest.mark.parametrize("kind", PREPARED)
def test_a_write_after_the_clearing_is_cleared_too(kind, dropped, monkeypatch):
    log = LOADED, ClearStorage((dropped,)), *PREPARED[kind], *COMMITTED
    group = after(*log)
    assert (stored(group), sum(group.vshard_keys), group.clearing) == ([OTHER_KEY], 1, [])

    monkeypatch.setattr(DataGroup, "_clear_again", lambda *_: None)  # The canary.
    assert stored(after(*log)) == [KEY, OTHER_KEY]


@pytest.mark.parametrize("kind", PREPARED)
def test_the_journal_has_the_old_row_of_a_commit_that_a_drop_overtakes(kind, monkeypatch):
    def noted():
        group = after(
            LOADED, KeepChanges(1, 0), *PREPARED[kind], ClearStorage((TABLE,)), *COMMITTED
        )
        assert stored(group) == [OTHER_KEY]
        page = group.journal.read(ReadJournal(first_key(20), first_key(21), 20), 20)
        return [rows[4:] for _, rows in page.entries]

    assert noted() == [b"oldnew"]

    monkeypatch.setattr(TransactionRecords, "may_write_under", lambda *_: False)  # The canary.
    assert noted() == [b"new"]


def test_the_keys_of_an_intent_are_read_once_for_all_dropped_storages():
    class CountedWrites(list):
        read_count = 0

        def __iter__(self):
            self.read_count += 1
            return super().__iter__()

    group, writes = after(LOADED), CountedWrites(WRITES)
    group.apply(Intent(2, 10, 1, writes), 0)
    group.apply(ClearStorage((INDEX, *map(storage_prefix, range(100, 150)))), 0)
    for _ in range(20):
        group.collect(b"", 100)
    assert (group.clearing, writes.read_count) == ([INDEX, TABLE], 1)

    group.apply(Outcome(2, 0, is_decision=False), 0)
    group.collect(b"", 100)
    assert (group.clearing, stored(group)) == ([], [])
