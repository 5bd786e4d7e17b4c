"""Which keys and ranges are checked for cold pages."""

import pytest

from nodedb.kv import cold_rows
from nodedb.kv.cold_rows import SAMPLE_STEP, SHORT_ROWS, TRUST_SECONDS, WARM_HITS, IndexWarmth
from nodedb.kv.keys import PREFIX
from nodedb.storage.cold.pages import ColdPages

KEY, OTHER_KEY = (letter * PREFIX.size + b"1" for letter in (b"a", b"b"))
RANGE = KEY, KEY + b"9"


class Space:
    """Counts the checks, and is the clock."""

    def __init__(self) -> None:
        self.pages = ColdPages()
        self.index = IndexWarmth(self.pages, self)
        self.is_cold = self.has_met_long = False
        self.check_count = 0
        self.now = 1.0

    def lacks_keys(self, *_, **_named) -> bool:
        self.check_count += 1
        return self.is_cold

    lacks_ranges = lacks_keys

    def keys_checked(self, keys: list[bytes]) -> list[bytes]:
        found = []
        self.lacks_keys = lambda some, *_: found.extend(some)
        self.index.lacks_keys(keys)
        return found

    def checks_in(self, count: int, key: bytes = KEY) -> int:
        before = self.check_count
        for _ in range(count):
            self.index.lacks_keys([key])
        return self.check_count - before


@pytest.fixture
def warm(monkeypatch) -> Space:
    space = Space()
    monkeypatch.setattr(cold_rows, "_now", lambda: space.now)
    assert space.checks_in(WARM_HITS + 1) == WARM_HITS + 1  # The last begins the samples.
    return space


def test_only_a_sample_of_a_warm_index_is_checked(warm):
    assert warm.checks_in(3 * SAMPLE_STEP) == 3
    assert warm.checks_in(10, OTHER_KEY) == 10


def test_a_batch_has_its_sample(warm):
    warm.is_cold = True
    assert warm.index.lacks_keys([KEY] * SAMPLE_STEP)
    warm.is_cold = False
    assert warm.checks_in(WARM_HITS) == WARM_HITS


def test_a_long_scan_is_always_checked(warm):
    warm.is_cold = True
    assert not warm.index.lacks_ranges([RANGE], SHORT_ROWS)
    assert warm.index.lacks_ranges([RANGE], SHORT_ROWS + 1)


def test_an_index_is_checked_after_a_pause(warm):
    warm.now += 2 * TRUST_SECONDS
    assert warm.checks_in(5) == 1


def test_after_a_pause_a_large_batch_needs_only_its_sample(warm):
    warm.now += 2 * TRUST_SECONDS
    checked = warm.keys_checked([OTHER_KEY, KEY] * cold_rows.TELLING_KEYS)
    assert checked.count(KEY) == cold_rows.TELLING_KEYS // SAMPLE_STEP
    assert checked.count(OTHER_KEY) == cold_rows.TELLING_KEYS


def test_an_index_is_checked_after_a_major_fault(warm):
    warm.pages.counts.faults += 1
    assert warm.checks_in(5) == 1


def test_an_index_with_long_values_is_always_checked(warm):
    warm.has_met_long = True
    warm.now += 2 * TRUST_SECONDS
    assert warm.checks_in(2 * WARM_HITS) == 2 * WARM_HITS
