"""Replaced versions share their long values, and every snapshot still reads its own."""

from random import Random
from types import SimpleNamespace

import pytest

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import HEADER_BYTES, index_prefix
from nodedb.kv.log_commands import CollectGarbage, RowWrites
from nodedb.kv.versions import old_versions, shared
from nodedb.kv.versions.shared import is_shortened
from nodedb.runtime.errors import DamagedValue
from nodedb.server.member.repair.value_calls import ValueCalls
from nodedb.storage.codecs.packed_rows import packed
from nodedb.storage.row_codec import encode_stored
from tests.lib.memory_engine import MemoryEngine

ROWS = index_prefix(20_000, 1)
KEY = ROWS + b"k"
ONE, OTHER = Random(1).randbytes(20_000), Random(2).randbytes(20_000)


def row(*values: object) -> bytes:
    return packed(encode_stored(values))


def group_with(*payloads: bytes, key: bytes = KEY) -> DataGroup:
    """Return a group with versions of a key at the timestamps 10, 11 and so on."""
    group = DataGroup(1, MemoryEngine())
    for timestamp, payload in enumerate(payloads, 10):
        group.apply(RowWrites(timestamp, 0, [(0, key, payload)]), 0)
    return group


def history_of(group: DataGroup) -> list[tuple[bytes, bytes]]:
    return group.history.scan(b"", None, 1 << 30)


def collect(group: DataGroup, watermark: int) -> None:
    group.apply(CollectGarbage(watermark), 0)
    position: bytes | None = b"\0"
    while position:
        position, _ = group.collect(position, 7)


def test_a_counter_does_not_copy_the_value_beside_it() -> None:
    group = group_with(*(row(n, ONE) for n in range(1000)))
    kept = [value for _, value in history_of(group)]
    assert sum(map(len, kept)) < 1000 * len(kept)
    runs = "".join("s" if is_shortened(KEY, value) else " " for value in kept).split()
    assert max(map(len, runs)) < 400, "a reader passes too many versions"
    assert group.read(KEY, 10) == row(0, ONE)
    assert group.vshard_bytes[0] == len(KEY) + len(row(999, ONE))


@pytest.mark.parametrize("seed", range(3))
def test_every_snapshot_reads_its_own_values(seed: int) -> None:
    """One group gets each commit whole, the other key by key, and both store the same bytes."""
    chance, keys = Random(seed), [ROWS + bytes((number,)) for number in range(40)]
    whole, singly = DataGroup(1, MemoryEngine()), DataGroup(1, MemoryEngine())
    values = {key: [0, chance.randbytes(1100), chance.randbytes(1100)] for key in keys}
    states, watermark = {}, 0
    for timestamp in range(10, 40):
        states[timestamp] = {}
        for key, columns in values.items():
            columns[0] = timestamp
            if chance.random() < 0.3:
                columns[chance.randint(1, 2)] = chance.choice((None, chance.randbytes(1100)))
            payload = row(*columns[: chance.choice((2, 3, 3, 3))])
            states[timestamp][key] = b"" if chance.random() < 0.05 else payload
        writes = [(0, key, payload) for key, payload in states[timestamp].items()]
        whole.apply(RowWrites(timestamp, 0, writes), 0)
        for write in writes:
            singly._apply_writes(timestamp, [write])
        if timestamp == 25:
            assert history_of(whole) == history_of(singly)
            assert any(is_shortened(*pair) for pair in history_of(whole))
            collect(whole, watermark := 18)
    for timestamp in range(watermark, 40):
        assert {key: whole.read(key, timestamp) or b"" for key in keys} == states[timestamp]


@pytest.mark.parametrize("count", [1, 40])
def test_a_write_that_is_taken_back_leaves_a_whole_row(count: int) -> None:
    group, keys = DataGroup(1, MemoryEngine()), [ROWS + bytes((n,)) for n in range(count)]
    for timestamp in (10, 11, 12):
        writes = [(0, key, row(timestamp, ONE[:3000])) for key in keys]
        group.apply(RowWrites(timestamp, 0, writes), 0)
    group._take_back(12, writes)
    for timestamp in (10, 11):
        assert {group.read(key, timestamp) for key in keys} == {row(timestamp, ONE[:3000])}


@pytest.mark.parametrize("key", [index_prefix(20_000, 0) + b"k", index_prefix(5, 1) + b"k"])
def test_other_payloads_are_kept_whatever_they_look_like(key: bytes) -> None:
    payloads = [*(row(n, ONE) for n in range(9)), b"\xc1" + ONE, b""]
    group = group_with(*payloads, key=key)
    assert [value[HEADER_BYTES:] for _, value in history_of(group)] == payloads[-2::-1]
    assert group.read(key, 19) == b"\xc1" + ONE


def test_plain_rows_are_kept_as_older_replicas_keep_them() -> None:
    payloads = [encode_stored((n, ONE)) for n in range(9)]
    kept = history_of(group_with(*payloads))
    assert [value[HEADER_BYTES:] for _, value in kept] == payloads[-2::-1]


def the_holder_is_lost() -> None:
    group = group_with(row(0, ONE), row(1, ONE), row(2, OTHER))
    (holder, _), oldest = history_of(group)
    assert is_shortened(*oldest)
    group.history.delete(holder)
    with pytest.raises(DamagedValue):
        group.read(KEY, 10)


def test_a_gap_is_never_filled_with_another_value(monkeypatch: pytest.MonkeyPatch) -> None:
    the_holder_is_lost()
    monkeypatch.setattr(shared, "_gap_for", lambda _: b"\xd6\x04four")
    with pytest.raises(pytest.fail.Exception, match="DID NOT RAISE"):
        the_holder_is_lost()


def the_value_has_changed_since() -> None:
    group = group_with(row(0, ONE), row(1, ONE), row(2, OTHER), b"")
    collect(group, 10)
    assert group.read(KEY, 10) == row(0, ONE)


def test_a_gap_is_filled_from_the_nearest_version(monkeypatch: pytest.MonkeyPatch) -> None:
    the_value_has_changed_since()
    monkeypatch.setattr(old_versions, "is_shortened", lambda *_: False)
    with pytest.raises(AssertionError):
        the_value_has_changed_since()


def test_a_peer_offers_whole_versions_for_a_damaged_row() -> None:
    """The asker has not applied the last updates, so its damaged version is a whole one."""
    payloads = [row(0, ONE), row(1, ONE), row(2, OTHER), row(3, OTHER)]
    group, offered = group_with(*payloads), []
    assert any(is_shortened(*pair) for pair in history_of(group))
    calls = SimpleNamespace(_engine=SimpleNamespace(space=lambda _: group.rows))
    ValueCalls._gather(calls, SimpleNamespace(machine=group), (group.rows.name, KEY), offered)
    assert [value[HEADER_BYTES:] for value in offered] == payloads[::-1]
