"""Stretches of healthy replicas have equal digests, and damage in the data file shows."""

import contextlib
import random
import struct

import pytest

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import history_key, index_prefix, storage_prefix
from nodedb.kv.log_commands import ClearStorage, CollectGarbage, KeepChanges, RowWrites
from nodedb.kv.metadata.state import DESCRIPTORS_SPACE, MetadataState
from nodedb.kv.verification import stretches
from nodedb.kv.verification.stretches import FIRST_KEY, digest_stretch, end_of_stretch
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.lib.memory_engine import MemoryEngine

PAGE_BYTES = 4096
BRANCH = 1


def row_key(storage_id, number):
    return index_prefix(storage_id, 1) + number.to_bytes(4, "big")


def differs(engines, groups):
    """Walk as a comparison does, with the first replica as the leader."""
    for name in engines[0].space_names():
        start = FIRST_KEY
        while start is not None:
            end = end_of_stretch(engines[0].space(name), start)
            while True:
                digests = [
                    digest_stretch(group, engine.space(name), start, end)
                    for engine, group in zip(engines, groups, strict=True)
                ]
                if not (ends := [each.reached for each in digests if each.reached]):
                    break
                end = min(ends)
            assert [each.damage for each in digests] == [""] * len(digests)
            if any(each.parts != digests[0].parts for each in digests):
                return True
            start = end
    return False


def replicas(count):
    engines = [MemoryEngine() for _ in range(count)]
    return engines, [DataGroup(1, engine) for engine in engines]


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(25))
def test_the_pace_of_garbage_collection_makes_no_difference(seed, monkeypatch):
    monkeypatch.setattr(stretches, "STRETCH_KEYS", 4)
    chance, (engines, groups) = random.Random(seed), replicas(3)
    storages = [20_000, 20_001]
    for index in range(1, 150):
        kind = chance.random()
        if kind < 0.15:
            command = CollectGarbage(max(index - chance.randrange(10), 1) * 10)
        elif kind < 0.18:
            command = ClearStorage((storage_prefix(storages[0]),))
            storages = [storages[1], storages[1] + 1]
        elif kind < 0.24:
            command = KeepChanges(index, chance.choice((None, index * 10 - 50, index * 10 - 9)))
        else:  # Also deletes what is deleted already, or was never there.
            keys = {row_key(chance.choice(storages), chance.randrange(8)) for _ in range(4)}
            writes = [(1, key, chance.choice((b"", b"v%d" % index))) for key in sorted(keys)]
            command = RowWrites(index * 10, index, writes)
        for pace, group in enumerate(reversed(groups)):
            group.apply(command, index)
            position = FIRST_KEY
            for _ in range(chance.randrange(1 + 4 * pace)):
                position, _ = group.collect(position or FIRST_KEY, chance.randrange(1, 12))
                group.journal.collect()
        assert not differs(engines, groups), f"seed {seed}, entry {index}"
    assert groups[0].history.count() < groups[2].history.count()


@pytest.mark.parametrize(
    "harm",
    [
        lambda group: group.rows.delete(row_key(20_000, 1)),
        lambda group: group.rows.put(row_key(20_000, 3), group.rows.get(row_key(20_000, 1))),
        lambda group: group.history.delete(history_key(row_key(20_000, 1), 10)),
        lambda group: group.rows.delete(row_key(20_000, 2)),
        lambda group: group.apply(CollectGarbage(5), 3),
        lambda group: group.records.decisions.update({7: (30, (), 0, False)}),
    ],
    ids=["row", "further row", "old version", "deletion", "watermark", "decision"],
)
def test_whatever_a_reader_could_tell_is_a_difference(harm):
    engines, groups = replicas(2)
    one, other = row_key(20_000, 1), row_key(20_000, 2)
    for group in groups:
        group.apply(RowWrites(10, 1, [(1, one, b"old"), (1, other, b"old")]), 1)
        group.apply(RowWrites(20, 2, [(1, one, b"new"), (1, other, b"")]), 2)
    assert not differs(engines, groups)
    harm(groups[1])
    assert differs(engines, groups)


def flip_in_branch_page(data):
    """Raise a key in the middle of the only branch page by one, which misroutes one look-up."""
    (page,) = (
        at
        for at in range(2 * PAGE_BYTES, len(data), PAGE_BYTES)
        if struct.unpack_from("<H", data, at + 10) == (BRANCH,)
    )
    for slot in range(3, 9):
        node = page + struct.unpack_from("<H", data, page + 16 + 2 * slot)[0]
        last = node + 8 + struct.unpack_from("<H", data, node + 6)[0] - 1
        if not data[last] & 1:
            data[last] ^= 1
            return
    raise AssertionError("no even key")


def flip_in_value(data):
    data[data.index(b"row 777.")] ^= 4


@pytest.mark.parametrize("flip", [flip_in_branch_page, flip_in_value])
def test_a_flipped_bit_is_damage(tmp_path, flip):
    with contextlib.closing(LmdbEngine(str(tmp_path))) as engine:
        writes = [(1, row_key(20_000, 2 * n), b"row %d." % n) for n in range(1000)]
        DataGroup(1, engine).apply(RowWrites(10, 1, writes), 1)
    data = bytearray((tmp_path / "data.mdb").read_bytes())
    flip(data)
    (tmp_path / "data.mdb").write_bytes(data)
    with contextlib.closing(LmdbEngine(str(tmp_path))) as engine:
        group = DataGroup(1, engine)
        assert len(group.rows.scan_keys(FIRST_KEY, b"\xff", 2000)) == 1000
        digest = digest_stretch(group, group.rows, FIRST_KEY, None)
    assert digest.damage
    assert digest.damaged_key.startswith(index_prefix(20_000, 1))


def test_a_descriptor_that_cannot_be_decoded_is_damage():
    engine = MemoryEngine()
    metadata, descriptors = MetadataState(engine), engine.space(DESCRIPTORS_SPACE)
    key = (20_000).to_bytes(8, "big")
    descriptors.put(key, b"no descriptor")
    digest = digest_stretch(metadata, descriptors, FIRST_KEY, None)
    assert (digest.damage, digest.damaged_key) == ("a descriptor cannot be decoded", key)
