"""Operators whose rows do not fit in memory: the same answers, and the disk given back."""

from __future__ import annotations

import pickle
import random
from typing import Any

import pytest

from sql.errors import ConfigurationLimitExceeded
from sql.executor.aggregate import state_creator
from sql.executor.node import BATCH_ROWS
from sql.executor.spilling.external_sort import SortedRuns
from sql.executor.spilling.ordering import SortSpec, sorted_positions
from sql.executor.spilling.spill import ReadPosition, SpooledRows
from sql.functions.builtin import REGISTRY
from sql.functions.registry import AggregateFunction
from sql.types.array import ArrayValue
from sql.types.catalog import INT4, TEXT
from sql.types.compare import HIGHEST
from sql.types.record import RecordValue
from tests.lib.sql_runner import Runner, finish
from tests.lib.temporary_space import Space
from tests.unit.sql.functions.function_cases import make_context

ROWS = 40_000
LITTLE = 1_500_000
SOURCE = f"generate_series(1001, {1000 + ROWS}) x"


STATEMENTS = {
    "sort": f"select x, x % 7 from {SOURCE} order by x % 7 desc, x::text",
    "sort with equal keys": f"select x, x % 3 from {SOURCE} order by x % 3",
    "sort with NULLs": f"select nullif(x % 50, 7) y, x from {SOURCE} order by y desc nulls last, x",
    "sort by sort keys": (
        f"select x from {SOURCE} order by nullif(x % 5, 0)::float8 desc, array[x % 11, null], -x"
    ),
    "sort with a far offset": f"select x from {SOURCE} order by -x offset {ROWS - 5}",
    "sort with a large limit": f"select x from {SOURCE} order by -x limit 9000 offset 1000",
    "distinct": f"select distinct x % 15000, x % 3 from {SOURCE}",
    "distinct in order": f"select distinct x / 2, x % 3 from {SOURCE} order by x / 2, x % 3",
    "count distinct": f"select count(distinct x), sum(distinct x) from {SOURCE}",
    "union": f"select x::text from {SOURCE} union select (x + 5000)::text from {SOURCE}",
    "except": f"select x % 17000 from {SOURCE} except select x * 2 from {SOURCE}",
    "except all": f"select x % 17000 from {SOURCE} except all select x * 2 from {SOURCE}",
    "intersect": f"select x from {SOURCE} intersect select x + 1500 from {SOURCE}",
    "intersect all": f"select x % 9000 from {SOURCE} intersect all select x % 9500 from {SOURCE}",
    "groups": f"select x / 2, count(*), sum(x), max(x::text) from {SOURCE} group by x / 2",
    "groups that grow": f"select x % 9000, array_agg(x), string_agg(x::text, ','), "
    f"count(distinct x % 7) from {SOURCE} group by x % 9000",
    "grouping sets": f"select x % 9000, x % 9001, count(*), grouping(x % 9000) from {SOURCE} "
    "group by grouping sets (x % 9000, x % 9001, ())",
    "hash join": f"select x, y from {SOURCE} join generate_series(1, {ROWS}) y on x = y + 3000",
    "hash join in order": f"select x, y from (select x from {SOURCE} order by x % 10, x) l "
    f"join generate_series(1, {ROWS}) y on x = y + 3000 order by x % 10, x",
    "left join": f"select x, y from {SOURCE} left join generate_series(1, {ROWS}) y on x = y * 2",
    "full join": f"select x, y from {SOURCE} full join generate_series(1, {ROWS}) y on x = y",
    "full join with NULLs": f"select x, y from {SOURCE} full join "
    f"(select nullif(y % 20000, 7) y from generate_series(1, {ROWS}) y) r on x = y",
    "anti join": f"select x from {SOURCE} where not exists "
    f"(select from generate_series(1, {ROWS}) y where y * 3 = x)",
    "window": f"select x, row_number() over w, rank() over w, dense_rank() over w, "
    f"ntile(7) over w, percent_rank() over w, cume_dist() over w "
    f"from {SOURCE} window w as (order by x / 3)",
    "running window": f"select x, sum(x) over w, count(*) filter (where x % 2 = 0) over w, "
    f"last_value(x) over w, first_value(x) over w from {SOURCE} window w as (order by x / 3)",
    "running rows": f"select x, max(x % 100) over w, last_value(x) over w from {SOURCE} "
    "window w as (order by x rows unbounded preceding)",
    "whole window": f"select x, avg(x) over (), last_value(x) over () from {SOURCE}",
    "neighbours": f"select x, lag(x) over w, lead(x, 3, -x) over w, lag(x, -2) over w "
    f"from {SOURCE} window w as (order by x)",
    "moving window": f"select x, sum(x) over w, array_agg(x) over w from {SOURCE} "
    "window w as (order by x rows between 2 preceding and 1 following)",
    "moving window behind": f"select x, sum(x) over w, count(*) over w from {SOURCE} "
    "window w as (order by x rows between 5 preceding and 3 preceding)",
    "moving window ahead": f"select x, sum(x) over w, count(*) over w from {SOURCE} "
    "window w as (order by x rows between 2 following and 4 following)",
    "partitions": f"select x, sum(x) over (partition by x / 15000 order by x) from {SOURCE}",
    "common table expression": f"with c as materialized (select x, x::text t from {SOURCE}) "
    "select count(*), sum(c.x), min(t) from c union all select count(*), sum(x), max(t) from c",
}


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("name", STATEMENTS)
def test_the_answer_is_the_same(name: str) -> None:
    space = Space()
    little = Runner(memory_bytes=LITTLE, new_file=space.new_file)
    found, expected = little.query(STATEMENTS[name]), Runner().query(STATEMENTS[name])
    if "order by" not in STATEMENTS[name]:
        found.sort(key=repr)
        expected.sort(key=repr)
    assert found == expected
    assert space.written_bytes > 100_000
    assert little.memory.used_bytes == 0
    assert not space.open_files


@pytest.mark.sample(2)
@pytest.mark.parametrize("name", STATEMENTS)
def test_the_disk_is_given_back_by_a_query_that_is_left(name: str) -> None:
    space = Space()
    little = Runner(memory_bytes=LITTLE, new_file=space.new_file)
    execution = little.plan(STATEMENTS[name]).open(little.context())
    while space.written_bytes < 100_000:
        assert finish(execution.next_batch())
    execution.close()
    assert little.memory.used_bytes == 0
    assert not space.open_files


@pytest.mark.sample(13)
@pytest.mark.parametrize("name", STATEMENTS)
def test_too_much_for_the_disk(name: str) -> None:
    space = Space(limit_bytes=100_000)
    with pytest.raises(ConfigurationLimitExceeded):
        Runner(memory_bytes=LITTLE, new_file=space.new_file).query(STATEMENTS[name])
    assert not space.open_files


@pytest.mark.parametrize("condition", ["true", "x + y > (select x % 2)"])
def test_a_join_on_disk_keeps_the_order_of_its_left_rows(condition: str) -> None:
    space = Space()
    little = Runner(memory_bytes=400_000, new_file=space.new_file)
    query = f"""select x, y from (select x from generate_series(1, 3000) x order by x desc) l
        left join generate_series(1, 6000) y on x = y / 2 - 500 and {condition} order by x desc"""
    partners = {x: (2 * x + 1000, 2 * x + 1001) for x in range(1, 2500)} | {2500: (6000,)}
    expected = [(x, y) for x in range(3000, 0, -1) for y in partners.get(x, (None,))]
    assert little.query(query) == expected
    assert space.written_bytes > 0
    assert not space.open_files


@pytest.mark.parametrize(("window", "peers"), [("order by x / 3", 3), ("", 12_000)])
def test_a_frame_on_disk_ends_with_the_last_peer(window: str, peers: int) -> None:
    space = Space()
    found = Runner(memory_bytes=LITTLE, new_file=space.new_file).query(f"""
        select x, last_value(x) over w, count(*) over w
        from generate_series(0, 11999) x window w as ({window})""")
    ends = [(x // peers + 1) * peers for x in range(12_000)]
    assert found == [(x, end - 1, end) for x, end in enumerate(ends)]
    assert space.written_bytes > 0


def test_runs_are_merged_in_several_steps_and_stay_stable() -> None:
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    rng = random.Random(seed)
    space = Space()
    context = Runner(memory_bytes=1 << 20, new_file=space.new_file).context()
    specs = [SortSpec(None, descending=True, nulls_first=True), SortSpec(None, False, False)]
    runs = SortedRuns(context, specs, None)
    rows: list[Any] = []
    for _ in range(70):
        part = [(len(rows) + at, "x" * rng.randrange(40)) for at in range(rng.randrange(400))]
        keys = [(rng.choice([None, 1, 2, 3]), rng.randrange(5)) for _ in part]
        rows += [(*row, *key) for row, key in zip(part, keys, strict=True)]
        finish(runs.add(rows[len(rows) - len(part) :], keys))
    found = [row for batch in finish(runs.finish()) for row in batch]
    order = sorted_positions([row[2:] for row in rows], specs)
    assert found == [rows[at] for at in order]
    runs.close()
    assert not space.open_files


@pytest.mark.parametrize(("run_count", "times"), [(16, 1), (17, 1.2), (256, 2.1), (300, 2.3)])
def test_how_often_merging_writes_a_row(run_count: int, times: float) -> None:
    context = Runner(memory_bytes=1 << 20, new_file=Space().new_file).context()
    runs = SortedRuns(context, [SortSpec(None, descending=False, nulls_first=False)])
    for run in range(run_count):
        keys = [(at * run_count + run,) for at in range(20)]
        finish(runs.add([(*key, f"{key[0]:500}") for key in keys], keys))
    written_once = runs.size
    batches = finish(runs.finish())
    assert runs.size <= times * written_once
    assert [row[0] for batch in batches for row in batch] == [*range(20 * run_count)]
    runs.close()


def test_kept_rows_are_read_while_they_grow() -> None:
    space = Space()
    kept = SpooledRows(Runner(memory_bytes=200_000, new_file=space.new_file).context())
    first, second = ReadPosition(), ReadPosition()
    seen: list[Any] = []
    for number in range(5000):
        kept.append([(number, "text" * 10)])
        if number % 3 == 0:
            while rows := kept.read(first):
                assert len(rows) <= BATCH_ROWS
                seen += rows
    while rows := kept.read(first):
        seen += rows
    assert [row[0] for row in seen] == list(range(5000))
    again = []
    while rows := kept.read(second):
        again += rows
    assert again == seen
    assert space.open_files
    kept.close()
    assert not space.open_files


def test_every_state_and_value_can_go_to_disk() -> None:
    context = make_context()
    for function in REGISTRY.by_oid.values():
        if isinstance(function, AggregateFunction):
            state = state_creator(function, (TEXT, INT4), context)()
            again = pickle.loads(pickle.dumps(state))
            assert repr(again) == repr(state), function.name
    values = [HIGHEST, RecordValue((1, "x"), (INT4, TEXT), ("a", "b")), ArrayValue((1, None)), TEXT]
    again = pickle.loads(pickle.dumps(values))
    assert again == values
    assert again[0] is HIGHEST
    assert again[1].types == (INT4, TEXT)
    assert again[1].names == ("a", "b")
    assert again[3] is TEXT
