"""The writers' rate against a model of a disk: random writers, one commit at a time."""

import math

import pytest

from nodedb.kv.replication.disk_pace import (
    COMMIT_SECONDS,
    DIRTY_BYTES_MAX,
    LIGHT_RATE,
    QUIET_SECONDS_MAX,
    DiskPace,
)
from nodedb.storage.commit_writes import CommitWrites

STEP_SECONDS = 0.1
ENTRY_BYTES = 200
PAGE_BYTES = 4096


class Model:
    """Each entry changes two pages, which take 1.5 writes."""

    def __init__(self, disk_rate, writer_count=16, entries_per_second=4000):
        self.pace = DiskPace()
        self.disk_rate, self.writer_count, self.demand = disk_rate, writer_count, entries_per_second
        self.now = self.began = self.ends = 0.0
        self.changed = self.total = self.page_bytes_max = 0
        self.durations, self.rates = [], []

    def run(self, seconds):
        """Return the entries a second."""
        before, pace = self.total, self.pace
        for _ in range(round(seconds / STEP_SECONDS)):
            self.now += STEP_SECONDS
            allowed = self.writer_count * pace.writer_rate or math.inf
            added = int(min(self.demand * ENTRY_BYTES, allowed) * STEP_SECONDS)
            self.changed, self.total = self.changed + added, self.total + added
            if self.now >= self.ends:
                pace.on_confirm(self.ends - self.began, 0.0)
                is_due = self.changed >= min(pace.due_bytes, pace.short_bytes_max)
                if is_due or self.now - self.began >= 0.5 or pace.is_quiet_wanted(self.now):
                    self.commit()
            assert self.changed < pace.full_bytes
            pace.step(self.now, 0.0, change_bytes=self.changed, entry_bytes=self.total)
            self.rates.append(pace.writer_rate)
        return (self.total - before) / ENTRY_BYTES / seconds

    def commit(self):
        count, self.changed = self.changed, 0
        writes = CommitWrites(
            3 * count // ENTRY_BYTES // 2, 2 * PAGE_BYTES * count // ENTRY_BYTES, 0
        )
        self.pace.on_begin(writes, self.now, change_bytes=count, short_bytes=count)
        self.began, self.ends = self.now, self.now + writes.write_count / self.disk_rate
        self.durations.append(self.ends - self.began)
        self.page_bytes_max = max(self.page_bytes_max, writes.byte_count)


@pytest.mark.parametrize("disk_rate", [500, 3000])
@pytest.mark.parametrize("writer_count", [1, 4, 32])
def test_writers_settle_at_the_disks_rate(disk_rate, writer_count):
    model = Model(disk_rate, writer_count)
    model.run(120)
    assert model.run(60) == pytest.approx(disk_rate / 1.5, rel=0.1)
    assert all(seconds < 1.5 * COMMIT_SECONDS for seconds in model.durations[-10:])
    assert model.pace.measured_rate == pytest.approx(disk_rate)
    assert min(filter(None, model.rates)) >= LIGHT_RATE / 2
    assert model.page_bytes_max < 2 * DIRTY_BYTES_MAX


def test_very_many_writers_do_not_fill_the_engine():
    model = Model(500, 1000)
    model.run(300)
    assert model.run(600) == pytest.approx(500 / 1.5, rel=0.25)


def test_a_fast_disk_limits_nobody():
    model = Model(100_000)
    assert model.run(30) == pytest.approx(4000, rel=0.01)
    assert not any(model.rates)


def test_the_limit_ends_with_the_first_commit_of_a_disk_that_has_recovered():
    model = Model(500)
    model.run(60)
    model.disk_rate = 100_000
    model.run(1.5 * COMMIT_SECONDS + 1)
    assert model.run(5) == pytest.approx(4000, rel=0.01)


def test_a_small_process_commits_fewer_pages_at_once():
    model = Model(1_000_000, entries_per_second=5000)
    model.pace.fit_into(128 << 20)
    model.run(10)
    assert 4 << 20 < model.page_bytes_max < 14 << 20


def test_a_slow_flush_of_a_few_pages_is_no_overload():
    pace = DiskPace()
    pace.on_begin(CommitWrites(10, 10 * PAGE_BYTES, 0), 0.0, change_bytes=100, short_bytes=100)
    pace.step(2.0, 0.0, change_bytes=1 << 20, entry_bytes=1 << 20)
    pace.on_confirm(2.0, 0.0)
    assert (pace.writer_rate, pace.measured_rate, pace.seconds_for(1 << 20)) == (0, 0, 0)


def test_the_pauses_of_a_writeback_are_no_overload():
    pace = DiskPace()
    pace.on_begin(None, 0.0, change_bytes=1 << 16, short_bytes=1 << 16)
    pace.step(1.1, 1.0, change_bytes=0, entry_bytes=0)
    assert not pace.writer_rate
    pace.step(1.3, 1.0, change_bytes=0, entry_bytes=0)
    assert pace.writer_rate


@pytest.mark.parametrize(("writer_count", "is_given_up"), [(16, False), (1000, True)])
def test_commits_shrink_for_a_caller_that_has_to_stand_still(writer_count, is_given_up):
    model = Model(500, writer_count)
    model.run(60)
    began = model.now
    while not model.pace.ask_for_quiet(model.now, 0.0, model.changed):
        model.run(STEP_SECONDS)
    assert (model.now - began > QUIET_SECONDS_MAX) == is_given_up
    assert is_given_up or model.ends - model.now < 0.25
