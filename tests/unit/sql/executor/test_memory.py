"""Memory accounting: what an operator is charged for covers what it really takes.

``tracemalloc`` counts what Python's allocator hands out; its peak is compared with the budget's.
"""

from __future__ import annotations

import tracemalloc
from typing import Any

import pytest

from sql.errors import OutOfMemory, ProgramLimitExceeded
from sql.executor.node import datum_bytes, row_bytes
from sql.functions.context import STEP_BYTES, MemoryBudget
from tests.lib.sql_runner import Runner, finish

ROWS = 20_000
SOURCE = f"generate_series(1001, {1000 + ROWS}) x"

STATEMENTS = {
    "sort": f"select x from {SOURCE} order by -x offset 1000000",
    "sort of text": f"select x::text || 'abcdefgh' y from {SOURCE} order by 1 offset 1000000",
    "hash join": f"select count(*) from {SOURCE} join generate_series(1, {ROWS}) y on x = y + 1000",
    "hash join by two keys": f"select count(*) from {SOURCE} join generate_series(1, {ROWS}) y "
    "on x = y + 1000 and x + 1 = y + 1001",
    "full join": f"select count(*) from {SOURCE} full join generate_series(1, {ROWS}) y on x = y",
    "groups": f"select x, count(*), sum(x), max(x) from {SOURCE} group by x offset 1000000",
    "distinct": f"select count(*) from (select distinct x, x::text from {SOURCE}) s",
    "union": f"select count(*) from (select x::text from {SOURCE} union select '') s",
    "except": f"select x from {SOURCE} except select x from {SOURCE}",
    "window": f"select x from (select x, sum(x) over (order by -x) s from {SOURCE}) w where s < 0",
    "cte": f"with c as materialized (select x, x::text t from {SOURCE}) "
    "select count(*) from c join c d on c.x = -d.x",
    "in": f"select 1 where 0 in (select x from {SOURCE})",
    "array_agg": f"select cardinality(array_agg(x::text)) from {SOURCE}",
    "sorted array_agg": f"select cardinality(array_agg(x order by -x)) from {SOURCE}",
    "count distinct": f"select count(distinct x) from {SOURCE}",
    "string_agg": f"select length(string_agg(repeat('x', 100) || x, '')) from {SOURCE}",
}


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", STATEMENTS)
def test_the_charge_covers_what_is_held(name: str) -> None:
    db = Runner()
    text = STATEMENTS[name]
    db.query("select 1")
    plan = db.plan(text)
    tracemalloc.start()
    try:
        db.run_plan(plan)
        real = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert db.memory.used_bytes == 0 or name in {"in", "string_agg"}
    assert real <= db.memory.peak_bytes * 1.2 + 300_000
    assert db.memory.peak_bytes <= real * 4


@pytest.mark.parametrize("name", STATEMENTS)
def test_the_limit_is_enforced(name: str) -> None:
    with pytest.raises(OutOfMemory):
        Runner(memory_bytes=200_000).query(STATEMENTS[name])


def test_shared_objects_cost_nothing() -> None:
    assert datum_bytes(None) == datum_bytes(True) == datum_bytes(7) == 0
    assert datum_bytes(1000) == 32
    assert row_bytes([]) == 0


def test_wide_rows_among_narrow_ones_are_seen() -> None:
    rows = [("",)] * 500 + [("x" * 10_000,)] * 500
    assert row_bytes(rows) > 4_000


def test_batches_of_wide_rows_are_small() -> None:
    db = Runner()
    execution = db.plan("select repeat('x', 100000 + g) from generate_series(1, 3000) g").open(
        db.context()
    )
    sizes = []
    while batch := finish(execution.next_batch()):
        sizes.append(len(batch))
    assert sum(sizes) == 3000
    assert max(sizes[1:]) * 100_000 < 1 << 20


class Shared:
    """The memory of a process that has room for some more steps."""

    free_bytes = 1000
    is_short = False

    def __init__(self, available_bytes: int) -> None:
        self.available_bytes = available_bytes
        self.asked: list[int] = []

    def ensure(self, byte_count: int) -> None:
        self.asked.append(byte_count)
        if byte_count > self.available_bytes:
            raise OutOfMemory("out of memory")

    def note_query(self, budget: MemoryBudget) -> None:
        pass


def test_a_query_asks_for_what_all_share_a_step_at_a_time() -> None:
    shared = Shared(10 * STEP_BYTES)
    budget = MemoryBudget(100 * STEP_BYTES, shared)
    budget.charge(1000)
    assert not shared.asked, "the first bytes are free"
    for _ in range(3 * STEP_BYTES // 4096):
        budget.charge(4096)
    assert len(shared.asked) in (2, 3)
    with pytest.raises(OutOfMemory):
        budget.check(20 * STEP_BYTES)
    assert shared.asked[-1] >= 19 * STEP_BYTES
    assert budget.used_bytes == 1000 + 3 * STEP_BYTES, "what was only asked for is not held"


def test_a_querys_own_limit_comes_first() -> None:
    shared = Shared(100 * STEP_BYTES)
    budget = MemoryBudget(500, shared)
    with pytest.raises(OutOfMemory) as caught:
        budget.charge(501)
    assert "query_memory_limit" in caught.value.hint
    assert not shared.asked


@pytest.mark.parametrize(
    "text",
    [
        "select repeat('xy', 600000000)",
        "select lpad('x', 1100000000)",
        "select replace(repeat('x', 1100000), 'x', repeat('y', 1000))",
        "select format('%1100000000s', 'x')",
        "select array_to_string(array_fill(1, array[110000]), repeat('y', 10000))",
        "select string_agg(x, '') from (select repeat('x', 11000000) x offset 0) s,"
        " generate_series(1, 100)",
    ],
)
def test_no_value_is_longer_than_a_gigabyte(text: str) -> None:
    """It is refused before it is made, whatever the query may take."""
    db = Runner(memory_bytes=1 << 40)
    tracemalloc.start()
    try:
        with pytest.raises(ProgramLimitExceeded):
            db.query(text)
        assert tracemalloc.get_traced_memory()[1] < 100 << 20
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("make", [list, dict.fromkeys])
def test_what_was_discarded_goes_as_fast_as_more_is_charged(make: Any) -> None:
    given: list[Any] = []
    budget = MemoryBudget(100 * STEP_BYTES, empty_later=given.append)
    first, second = make(range(10_000)), make(range(10_000))
    budget.discard(first)
    budget.discard(second)
    assert given == [first, second]
    budget.charge(1000 * 100)
    assert 17_000 < len(first) + len(second) <= 19_000
    budget.charge(19_000 * 100)
    assert not first
    assert not second
