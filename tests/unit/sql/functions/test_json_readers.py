"""Quick readers of JSON say what the careful ones do."""

from __future__ import annotations

import random
from typing import Any

import pytest

from sql.functions.json.functions import member, members
from sql.types.json.text import jsonb_canonical, jsonb_in, jsonb_parse, jsonb_tree

SCALARS = [
    "0",
    "-0",
    "17",
    "1.50",
    "-2e3",
    "1e-7",
    "123456789012345678901234567890",
    "true",
    "null",
]
TEXTS = ['""', '"a"', '"ä\U0001f600"', '"\\u0001\\n"', '"\\ud83d\\ude00"', '"\\""', '"a\\\\b"']


def document(chance: random.Random, depth: int = 3) -> str:
    """Write a value with white space, keys out of order and keys that come twice."""
    space = chance.choice(["", " ", "\n\t"])
    kind = chance.random() if depth else 1.0
    if kind < 0.4:
        pairs = [
            f"{space}{chance.choice(TEXTS)}{space}:{document(chance, depth - 1)}"
            for _ in range(chance.randrange(5))
        ]
        return f"{space}{{{','.join(pairs)}{space}}}{space}"
    if kind < 0.7:
        items = [document(chance, depth - 1) for _ in range(chance.randrange(4))]
        return f"{space}[{','.join(items)}{space}]"
    return space + chance.choice(SCALARS + TEXTS) + space


def typed(tree: Any) -> Any:
    """Return a tree that tells 1 from 1.0, and one order of keys from another."""
    if isinstance(tree, dict):
        return [(key, typed(value)) for key, value in tree.items()]
    if isinstance(tree, list):
        return [typed(item) for item in tree]
    return type(tree), str(tree)


@pytest.mark.sample(171)
@pytest.mark.parametrize("seed", range(300))
def test_both_ways_agree(seed: int) -> None:
    text = document(random.Random(seed))
    stored = jsonb_in(text)
    assert typed(jsonb_tree(stored)) == typed(jsonb_parse(stored))
    assert jsonb_canonical(jsonb_tree(stored)) == stored
    for source in (text, stored):
        if source.strip().startswith("{"):
            values = dict(members(source))
            assert {key: member(source, key) for key in values} == values
            assert member(source, "absent") is None


def test_numbers_keep_their_scale() -> None:
    assert str(jsonb_tree("1.50")) == "1.50"
    assert jsonb_tree("[12345678901234567890123, 1]") == [12345678901234567890123, 1]
