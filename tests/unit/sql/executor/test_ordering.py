"""Rows that are sorted in runs come in the order of one stable sort."""

from __future__ import annotations

import random
from typing import Any

import pytest

from sql.executor.spilling import ordering, sliced_sort
from sql.executor.spilling.ordering import SortSpec, merged_rows, sorted_positions
from sql.executor.spilling.sliced_sort import in_blocks, in_sorted_chunks

RUN_ROWS = 128


@pytest.mark.parametrize("seed", range(40))
def test_runs_give_the_order_of_one_sort(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(seed)
    specs = [
        SortSpec(rng.choice((None, abs)), rng.random() < 0.5, rng.random() < 0.5)
        for _ in range(rng.randint(1, 3))
    ]
    values = [None, *range(-1, rng.choice((1, 5, 5000)))][rng.randrange(2) :]
    keys = [tuple(rng.choice(values) for _ in specs) for _ in range(rng.randint(RUN_ROWS, 2000))]
    expected = sorted_positions(keys, specs)
    monkeypatch.setattr(ordering, "RUN_ROWS", RUN_ROWS)
    assert sorted_positions(keys, specs) == expected
    numbered = [(*key, number) for number, key in enumerate(keys)]
    parts = [numbered[at : at + 150] for at in range(0, len(keys), 150)]
    runs = [[part[at] for at in sorted_positions(part, specs)] for part in parts]
    chunks = merged_rows(specs, in_blocks(runs, rng.randint(1, 40)), rng.randint(1, 5))
    assert [item[-1] for chunk in chunks for item in chunk] == expected


@pytest.mark.parametrize("distinct", [1, 3, 10**9])
def test_no_call_sorts_much_more_than_a_run(distinct: int, monkeypatch: pytest.MonkeyPatch) -> None:
    lengths = []

    def counting(items: Any, **named: Any) -> list[Any]:
        result = sorted(items, **named)
        lengths.append(len(result))
        return result

    monkeypatch.setattr(ordering, "RUN_ROWS", 2048)
    for module in (ordering, sliced_sort):
        monkeypatch.setattr(module, "sorted", counting, raising=False)
    rng = random.Random(distinct)
    keys = [(rng.randrange(distinct),) for _ in range(40_000)]
    sorted_positions(keys, [SortSpec(None, descending=False, nulls_first=False)])
    assert max(lengths) == 2048


@pytest.mark.parametrize("count", [0, 1, 700, 20_000])
@pytest.mark.parametrize("order", ["ascending", "descending", "random"])
def test_keys_are_sorted_in_chunks(count: int, order: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sliced_sort, "RUN_KEYS", 1000)
    keys = [b"%06d" % number for number in range(count)]
    given = keys[::-1] if order == "descending" else list(keys)
    if order == "random":
        random.Random(count).shuffle(given)
    chunks = list(in_sorted_chunks(given))
    assert [key for chunk in chunks for key in chunk] == keys
    assert max(map(len, chunks)) < 2 * sliced_sort.CHUNK_KEYS
