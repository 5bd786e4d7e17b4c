"""Collection leaves most of a process's time to clients, however dear its versions are."""

from types import SimpleNamespace

import pytest

from nodedb.collecting import BATCH, PAUSE_SECONDS, PIECE, STEP_SECONDS, TIME_SHARE, Collection

SECONDS = 60
DEAR = 50e-6


class Process:
    """Clock, schedule, and groups with endless history, on virtual time."""

    leader_term = 0
    is_replicated = True

    def __init__(self, group_count, version_seconds):
        self.group = SimpleNamespace(collection_round=0, unseen_timestamp=0, last_timestamp=0)
        self.version_seconds = version_seconds
        self.now, self.count, self.timers, self.steps = 0.0, 0, [], []
        shared = set()
        self.collections = [
            Collection(self, self, self, 600, amid_round=shared) for _ in range(group_count)
        ]
        for collection in self.collections:
            collection._begin_round()

    def monotonic(self):
        return self.now

    def wall_us(self):
        return 0

    def later(self, seconds, callback):
        self.timers.append((self.now + seconds, callback))
        self.timers.sort(key=lambda timer: timer[0])

    def collect(self, position, limit):
        self.now += limit * self.version_seconds
        self.count += limit
        return position, limit

    def run(self):
        """Return the share of the time that collecting has taken."""
        while self.now < SECONDS:
            due, callback = self.timers.pop(0)
            began = self.now = max(self.now, due)
            callback()
            self.steps.append(self.now - began)
        return sum(self.steps) / SECONDS


@pytest.mark.parametrize("group_count", [1, 3, 40])
def test_all_groups_together_take_their_share_in_short_steps(group_count):
    process = Process(group_count, DEAR)
    assert process.run() == pytest.approx(TIME_SHARE, rel=0.05)
    assert max(process.steps) < STEP_SECONDS + PIECE * DEAR


def test_a_removed_replica_leaves_its_part_to_the_others():
    process = Process(2, DEAR)
    process.collections[0].stop()
    assert process.run() == pytest.approx(TIME_SHARE, rel=0.05)


def test_cheap_versions_go_by_whole_batches():
    process = Process(1, 1e-6)
    process.run()
    assert process.count == pytest.approx(SECONDS / PAUSE_SECONDS * BATCH, rel=0.05)


def test_lack_of_room_goes_before_clients():
    process = Process(1, DEAR)
    process.collections[0].hurry(True)
    assert process.run() > 0.9
