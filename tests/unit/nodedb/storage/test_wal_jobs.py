"""The log takes changes while a job of its own waits for the disk."""

import os
from random import Random

import pytest

from nodedb.runtime.errors import StorageFull
from nodedb.storage.files.log_file import RealLogDirectory
from nodedb.storage.files.wal_format import BLOCK_BYTES
from nodedb.storage.wal.log import Wal
from tests.fault.simulated_disk import SimulatedDisk
from tests.lib.errands import HeldErrands

SEGMENT = 8 * BLOCK_BYTES


def held_wal(disk):
    wal = Wal(disk, segment_bytes=SEGMENT, cache_bytes_max=2 * BLOCK_BYTES)
    wal.jobs.errands = HeldErrands()
    return wal


def indexes(wal):
    return wal.durable_index(1), wal.sendable_index(1), wal.last_index(1)


def test_what_comes_during_a_flush_waits_for_the_next_one():
    wal = held_wal(SimulatedDisk(1))
    wal.append_entries(1, [(1, 1, b"a")])
    wal.begin_flush()
    wal.append_entries(1, [(2, 1, b"b")])
    wal.set_hard_state(1, 2, 3, 0)
    assert (indexes(wal), wal.sequence) == ((0, 1, 2), 0)
    wal.jobs.errands.answer()
    assert (indexes(wal), wal.sequence, wal.is_vote_durable(1)) == ((1, 1, 2), 1, False)
    wal.flush()
    assert (indexes(wal), wal.is_vote_durable(1)) == ((2, 2, 2), True)
    assert wal.jobs.errands.wait_count == 0


def test_an_entry_that_replaces_one_under_way_is_not_durable_with_it():
    wal = held_wal(SimulatedDisk(1))
    wal.append_entries(1, [(1, 1, b"a"), (2, 1, b"b")])
    wal.begin_flush()
    wal.append_entries(1, [(2, 2, b"c")])
    wal.jobs.errands.answer()
    assert indexes(wal) == (1, 1, 2)


def test_a_hard_state_that_repeats_the_vote_leaves_it_durable():
    wal = held_wal(SimulatedDisk(1))
    wal.set_hard_state(1, 2, 3, 0)
    wal.flush()
    wal.set_hard_state(1, 2, 3, 7)
    assert (wal.needs_flush, wal.is_vote_durable(1)) == (True, True)


def test_a_batch_without_space_never_becomes_sendable():
    wal = held_wal(SimulatedDisk(1, quota=SEGMENT))
    wal.append_entries(1, [(1, 1, bytes(SEGMENT))])
    with pytest.raises(StorageFull):
        wal.begin_flush()
    assert (indexes(wal), wal.jobs.is_waiting) == ((0, 0, 1), False)


@pytest.mark.parametrize("byte_count", [10, 100_000], ids=["direct", "cached"])
def test_write_and_sync_are_one_hand_over(tmp_path, monkeypatch, byte_count):
    wal = Wal(RealLogDirectory(str(tmp_path)), segment_bytes=64 * BLOCK_BYTES)
    errands, synced = HeldErrands(), []
    wal.jobs.errands = errands
    monkeypatch.setattr("nodedb.storage.files.log_file.DISK.fdatasync", synced.append)
    real = os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda fd, data, at: real(fd, data[:BLOCK_BYTES], at))
    entries = [(1, 1, Random(1).randbytes(byte_count))]
    wal.append_entries(1, entries)
    wal.begin_flush()
    assert not synced
    errands.answer()
    assert (len(synced), wal.durable_index(1), wal.jobs.is_waiting) == (1, 1, False)
    wal.close()
    wal = Wal(RealLogDirectory(str(tmp_path)), segment_bytes=64 * BLOCK_BYTES)
    assert wal.entries(1, 1, 2) == entries
    wal.close()


class Walk:
    """Changes three groups' logs amid flushes and recycling, and cuts the power now and then."""

    def __init__(self, seed):
        self.chance, self.disk = Random(seed), SimulatedDisk(seed)
        self.logs = {group_id: [] for group_id in (1, 2, 3)}
        self.terms = dict.fromkeys(self.logs, 1)
        self._open()

    def _open(self):
        self.wal = held_wal(self.disk)
        self.wal.jobs.on_end = self._raise

    @staticmethod
    def _raise(error):
        if error is not None:
            raise error

    def append(self, group_id):
        log, chance = self.logs[group_id], self.chance
        if chance.random() < 0.2:
            self.terms[group_id] += 1
            self.wal.set_hard_state(group_id, self.terms[group_id], 1, 0)
            del log[max(len(log) - chance.randrange(3), self.wal.first_index(group_id) - 1) :]
        payload = chance.randbytes(chance.choice((10, 10, 10, 3000, 20_000)))
        log.append((len(log) + 1, self.terms[group_id], payload))
        self.wal.append_entries(group_id, log[-1:])

    def compact(self, group_id):
        self.wal.compact(group_id, self.wal.durable_index(group_id) - group_id * group_id)

    def flush(self, _):
        if not self.wal.jobs.is_waiting:
            self.wal.begin_flush()

    def recycle(self, _):
        step_bytes = self.chance.choice(((), (BLOCK_BYTES,)))
        self.wal.jobs.enqueue(lambda: self.wal.recycle(*step_bytes))

    def answer(self, _):
        if self.wal.jobs.errands.held:
            self.wal.jobs.errands.answer()

    def cut_power(self, _):
        wal = self.wal
        durable = {g: log[: wal.durable_index(g)] for g, log in self.logs.items()}
        states = {g: wal.hard_state(g) for g in self.logs if wal.is_vote_durable(g)}
        self.disk.power_loss()
        self._open()
        assert {g: self.wal.hard_state(g) for g in states} == states
        for group_id, kept in durable.items():
            first, found = self.wal.first_index(group_id), self.read(group_id)
            assert found[: len(kept) - first + 1] == kept[first - 1 :]
            self.logs[group_id] = kept[: first - 1] + found

    def read(self, group_id):
        wal = self.wal
        return wal.entries(group_id, wal.first_index(group_id), wal.last_index(group_id) + 1)


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize("seed", range(30))
def test_what_was_durable_survives_any_order_of_changes_and_jobs(seed):
    walk = Walk(seed)
    steps = walk.append, walk.compact, walk.flush, walk.recycle, walk.answer, walk.cut_power
    for step in walk.chance.choices(steps, (25, 10, 20, 6, 40, 1), k=1000):
        step(group_id := walk.chance.choice((1, 2, 3)))
        assert walk.read(group_id) == walk.logs[group_id][walk.wal.first_index(group_id) - 1 :]
        assert walk.wal.jobs.errands.wait_count == 0
    assert walk.wal.segments()[0].generation > 5, "the log was hardly recycled"
