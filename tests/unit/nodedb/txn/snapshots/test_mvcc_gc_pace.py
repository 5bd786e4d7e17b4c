"""Collection leaves most of a process's time to clients, but no writer outruns it."""

import itertools
from collections import deque
from functools import partial
from types import SimpleNamespace

import pytest

from nodedb.storage.cold.background import IN_MEMORY
from nodedb.txn.snapshots.mvcc_gc import (
    BATCH,
    CHUNK_KEYS,
    PAUSE_SECONDS,
    REPLICATED_TTL_SECONDS_MIN,
    STEP_SECONDS,
    TIME_SHARE,
    GarbageCollector,
)
from tests.lib.supervision import StrictSupervisor

SECONDS = 60
DEAR = 50e-6
CHEAP = 2e-6
WRITE_SECONDS = 12e-6
TTL_SECONDS = 10


class Process:
    """Clock, schedule, and groups with endless history, on virtual time."""

    leader_term = 0
    hurried_ttl_seconds = REPLICATED_TTL_SECONDS_MIN

    def __init__(self, group_count, version_seconds, ttl_seconds=600):
        self.supervisor = StrictSupervisor()
        self.group = SimpleNamespace(
            group_id=1,
            collection_round=0,
            unseen_timestamp=0,
            last_timestamp=0,
            watermark=0,
            clearing=[],
        )
        self.group.rows = self.group.history = SimpleNamespace(count=lambda: 0, pages=IN_MEMORY)
        self.version_seconds = version_seconds
        self.now, self.count, self.due_timers, self.steps = 0.0, 0, [], []
        shared = set()
        self.collections = [
            GarbageCollector(self, self, self, ttl_seconds, amid_round=shared)
            for _ in range(group_count)
        ]
        for collection in self.collections:
            collection._task.run_now()

    def monotonic(self):
        return self.now

    def wall_us(self):
        return 0

    def later(self, seconds, callback):
        self.due_timers.append((self.now + seconds, callback))
        self.due_timers.sort(key=lambda timer: timer[0])

    def collect(self, position, limit):
        self.now += limit * self.version_seconds
        self.count += limit
        return position, limit

    def run(self):
        """Return the share of the time that garbage collection has taken."""
        while self.now < SECONDS:
            due, callback = self.due_timers.pop(0)
            began = self.now = max(self.now, due)
            callback()
            self.steps.append(self.now - began)
        return sum(self.steps) / SECONDS


class WrittenGroup:
    """Versions under ascending keys, so that a round ends only by catching up with the writer."""

    leader_term = 0
    hurried_ttl_seconds = REPLICATED_TTL_SECONDS_MIN

    def __init__(self, process, space, shared):
        self.process = process
        self.group = SimpleNamespace(**vars(process.group))
        setattr(self.group, space, SimpleNamespace(count=self.count, pages=IN_MEMORY))
        self.first = self.visited = self.expired = self.end = 0
        self.ends = deque()
        GarbageCollector(self, process, process, TTL_SECONDS, amid_round=shared).schedule_rounds()

    def count(self):
        return self.end - self.first

    def write(self, seconds):
        self.process.now += seconds
        self.end += round(seconds / WRITE_SECONDS)
        self.group.watermark += 1
        self.ends.append((self.process.now, self.end))

    def collect(self, position, limit):
        if position == b"\0":
            self.visited = self.first
            while self.ends and self.ends[0][0] < self.process.now - TTL_SECONDS:
                _, self.expired = self.ends.popleft()
        self.process.now += limit * CHEAP
        self.visited += limit
        self.first = min(self.visited, self.expired)
        return (b"further" if self.visited < self.end else None), 0


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("space", ["history", "rows"])
@pytest.mark.parametrize("turn_seconds", [0.003, 0.1])
@pytest.mark.parametrize("group_count", [1, 3])
def test_a_writer_at_full_speed_does_not_outrun_it(group_count, turn_seconds, space):
    process, shared = Process(0, CHEAP), set()
    groups = [WrittenGroup(process, space, shared) for _ in range(group_count)]
    while process.now < 20 * TTL_SECONDS:
        for group in groups:
            group.write(turn_seconds / group_count)
        for timer in [timer for timer in process.due_timers if timer[0] <= process.now]:
            process.due_timers.remove(timer)
            timer[1]()
        assert sum(group.count() for group in groups) * WRITE_SECONDS < 4 * TTL_SECONDS
    assert sum(group.end for group in groups) * WRITE_SECONDS > process.now / 2


@pytest.mark.parametrize("group_count", [1, 3, 40])
def test_no_debt_takes_more_than_half(group_count):
    process = Process(group_count, DEAR / 10, ttl_seconds=1)
    process.group.history = SimpleNamespace(count=partial(next, itertools.count(step=10**6)))
    assert process.run() == pytest.approx(0.5, abs=0.05)


def test_an_overdue_round_without_writers_keeps_its_pace():
    assert Process(1, DEAR, TTL_SECONDS).run() == pytest.approx(TIME_SHARE, rel=0.05)


@pytest.mark.parametrize("group_count", [1, 3, 40])
def test_all_groups_together_take_their_share_in_short_steps(group_count):
    process = Process(group_count, DEAR)
    assert process.run() == pytest.approx(TIME_SHARE, rel=0.05)
    assert max(process.steps) < STEP_SECONDS + CHUNK_KEYS * DEAR


def test_a_removed_replica_leaves_its_part_to_the_others():
    process = Process(2, DEAR)
    process.collections[0].stop()
    assert process.run() == pytest.approx(TIME_SHARE, rel=0.05)


def test_cheap_versions_go_by_whole_batches():
    process = Process(1, 1e-6)
    process.run()
    assert process.count == pytest.approx(SECONDS / PAUSE_SECONDS * BATCH, rel=0.05)


def test_dropped_storage_gets_the_whole_share():
    process = Process(1, 1e-6)
    process.group.clearing = [b"t"]
    assert process.run() == pytest.approx(TIME_SHARE, rel=0.05)


def test_lack_of_space_goes_before_clients():
    process = Process(1, DEAR)
    process.collections[0].hurry(True)
    assert process.run() > 0.9


class ProcessWithRounds(Process):
    """Its rounds end, each after about eight seconds."""

    round_count = 0

    def collect(self, position, limit):
        super().collect(position, limit)
        self.round_count += position == b"\0"
        return (b"further" if self.count % (16 * BATCH) else None), 0


@pytest.mark.parametrize(
    ("change", "is_repeated"), [({}, False), ({"watermark": 1}, True), ({"clearing": [b"t"]}, True)]
)
def test_a_long_round_is_soon_repeated_only_if_it_may_find_more(change, is_repeated):
    process = ProcessWithRounds(1, DEAR, TTL_SECONDS)
    vars(process.group).update(change)
    process.run()
    assert (process.round_count > 1) == is_repeated
