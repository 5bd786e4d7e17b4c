"""Rows that are sorted in runs come in the order of one stable sort."""

from __future__ import annotations

import random
from typing import Any

import pytest

from sql.executor import ordering
from sql.executor.ordering import SortSpec, sorted_positions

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


@pytest.mark.parametrize("distinct", [1, 3, 10**9])
def test_no_call_sorts_much_more_than_a_run(distinct: int, monkeypatch: pytest.MonkeyPatch) -> None:
    lengths = []

    def counting(items: Any, **named: Any) -> list[Any]:
        result = sorted(items, **named)
        lengths.append(len(result))
        return result

    monkeypatch.setattr(ordering, "RUN_ROWS", 2048)
    monkeypatch.setattr(ordering, "sorted", counting, raising=False)
    rng = random.Random(distinct)
    keys = [(rng.randrange(distinct),) for _ in range(40_000)]
    sorted_positions(keys, [SortSpec(None, descending=False, nulls_first=False)])
    assert max(lengths) == 2048
