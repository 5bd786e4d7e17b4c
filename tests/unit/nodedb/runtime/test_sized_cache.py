"""A cache takes memory for what comes back, knows how much, and gives it up to statements."""

from __future__ import annotations

from typing import TYPE_CHECKING
from unittest.mock import Mock

from nodedb.runtime import freezing
from nodedb.runtime.memory import NO_LIMITS, NodeMemory, Usage
from nodedb.runtime.sized_cache import IDLE_LOOKS, TRIAL_BYTES_MAX, SizedCache
from nodedb.runtime.weighing import retained_bytes

if TYPE_CHECKING:
    import pytest

MIB = 1 << 20


class Megabyte:
    def __sizeof__(self) -> int:
        return MIB


class Process:
    """It holds its cache, and ``other_bytes``."""

    def __init__(self, limit_mib: int) -> None:
        self.other_bytes = 0
        self.memory = NodeMemory(
            NO_LIMITS._replace(resident=limit_mib * MIB),
            lambda: Usage(0, 0, self.other_bytes + self.cache.byte_count),
        )
        self.cache = SizedCache(self.memory)
        self.memory.shed = self.cache.shed

    def misses(self, count: int, family: str = "", guess: int = MIB) -> int:
        found = 0
        for key in range(count):
            if self.cache.find(key) is None:
                self.cache.store(key, Megabyte(), guess, family or key)
                found += 1
        return found

    def look(self, times: int) -> None:
        for _ in range(times):
            self.cache.look()


def test_only_what_comes_back_takes_much_memory() -> None:
    process = Process(4000)
    assert process.misses(500) == 500
    assert process.cache.byte_count == TRIAL_BYTES_MAX
    process.misses(500)
    assert process.misses(500) == 0


def test_the_entry_that_is_unused_for_longest_goes() -> None:
    process = Process(24)
    process.misses(3)
    process.cache.find(0)
    for _ in range(2):
        process.cache.store(3, Megabyte(), MIB, None)
    assert [key for key in range(4) if process.cache.find(key)] == [0, 2, 3]


def test_a_cycle_that_does_not_fit_mostly_hits() -> None:
    process = Process(2000)
    process.misses(600, "text")
    assert 100 <= process.misses(600, "text") < 200
    assert process.cache.byte_count <= 500 * MIB


def test_weighing_corrects_low_guesses() -> None:
    process = Process(2000)
    process.misses(1000, "text", MIB // 4)
    assert process.cache.proven_count == 999
    process.look(50)
    assert 400 < process.cache.proven_count <= 500


def test_a_statement_gets_the_memory_unless_that_is_in_vain() -> None:
    process = Process(2000)
    process.misses(400, "text")
    assert not process.memory.has_room(1900 * MIB)
    assert process.cache.byte_count == 400 * MIB
    assert process.memory.has_room(1500 * MIB)
    assert process.cache.byte_count == 250 * MIB


def test_it_shrinks_while_others_need_memory_and_grows_again() -> None:
    process = Process(2000)
    process.misses(400, "text")
    process.other_bytes = 1500 * MIB
    process.look(30)
    assert process.cache.proven_count == 0
    process.other_bytes = 0
    process.look(1)
    process.misses(400, "text")
    assert process.misses(400, "text") == 0


def test_it_is_frozen_while_large_and_thawed_when_idle_entries_are_gone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(freezing, "gc", collector := Mock())
    process = Process(2000)
    freezer = freezing.Freezer(process.cache)
    for count in (100, 200, 210):
        process.misses(count, "text")
        freezer.look()
    for _ in range(3):
        assert process.misses(11) == 0
        process.look(IDLE_LOOKS // 2)
        freezer.look()
    assert process.cache.proven_count == 10
    assert [call[0] for call in collector.mock_calls] == [
        "collect",
        "freeze",
        "unfreeze",
        "collect",
    ]


def test_what_others_hold_is_not_weighed() -> None:
    shared = Megabyte()
    root = [[Megabyte()] * 2, shared]
    assert retained_bytes(root) // MIB == 1
    assert retained_bytes(root, (Megabyte,)) // MIB == 2
