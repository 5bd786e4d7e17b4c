"""What holds for all tests."""

import gc

# With Python's own thresholds, and a heap that holds every test, more than a third of the time of
# the tests that run in this process goes to the collector.
gc.set_threshold(20_000, 20, 100)


def pytest_collection_finish() -> None:
    gc.freeze()
