"""What holds for all tests."""

import gc

import pytest

from tests.e2e.node_process import NodeProcess, fork_nodes

# With Python's own thresholds, and a heap that holds every test, more than a third of the time of
# the tests that run in this process goes to the collector.
gc.set_threshold(20_000, 20, 100)


def pytest_collection_finish() -> None:
    gc.freeze()
    fork_nodes()


@pytest.fixture
def unforked(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes are started by their command: for tests of a process's life."""
    monkeypatch.setattr(NodeProcess, "parents", None)
