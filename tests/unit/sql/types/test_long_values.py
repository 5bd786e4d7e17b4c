"""The quick ways to read JSON and arrays give what the exact readers give."""

from __future__ import annotations

import random

import pytest

from sql.errors import SqlError
from sql.functions.json.functions import jsonb_set
from sql.types.array import ArrayValue, array_in
from sql.types.json import text as json

SCALARS = (
    "null true false 0 -0 -0.0 0.00 -0.5 1.50 -12.0 1e3 1.5E-3 1e400 18446744073709551616 "
    f"{'9' * 4100} 0.{'1' * 120} NaN 01 1. - 1e1000000"
).split()
PIECES = [
    r"a",
    r"B",
    r"é",
    r"😀",
    r"aa",
    r"\"",
    r"\\",
    r"\/",
    r"\b",
    r"\f",
    r"\n",
    r"\r",
    r"\t",
    r"\u0001",
    r"\u001F",
    r"\u007f",
    r"\u00e9",
    r"\u2028",
    r",",
    r":",
    r"{",
    r"]",
]
ODD_PIECES = [
    *[r"\u0000", r"\ud83d\ude00", r"\ud83d", r"\ude00", r"\\u0000", r"\u12", r"\u+123", r"\x"],
    "\n",
    "\x7f",
]


def _string(rng: random.Random) -> str:
    pieces = ODD_PIECES if rng.random() < 0.02 else PIECES
    return '"' + "".join(rng.choices(pieces, k=rng.randrange(4))) + '"'


def _document(rng: random.Random, depth: int = 0) -> str:
    kind, space = rng.randrange(2 if depth > 3 else 4), rng.choice(("", " ", "\n\t"))
    if kind == 0:
        return rng.choice(SCALARS if rng.random() < 0.2 else SCALARS[:-5])
    if kind == 1:
        return _string(rng)
    items = [_document(rng, depth + 1) + space for _ in range(rng.randrange(5))]
    if kind == 2:
        return f"[{space}{','.join(items)}]"
    return "{" + ",".join(f"{space}{_string(rng)}:{item}" for item in items) + "}"


def _outcome(function: object, *arguments: object) -> object:
    try:
        return function(*arguments)  # type: ignore[operator]
    except SqlError as error:
        return error.sqlstate, error.detail


def _exactly(text: str) -> str:
    return json.jsonb_canonical(json._Scanner(text, strict=True).read(json._sorted_dict))


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("seed", range(4))
def test_canonical_text(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(seed)
    monkeypatch.setattr(json, "LONG_CHARACTERS", 8)
    monkeypatch.setattr(json, "_ITEMS_AT_ONCE", 2)
    for _ in range(1000):
        text = _document(rng)
        expected = _outcome(_exactly, text)
        assert _outcome(json.jsonb_in, text) == expected, text
        if isinstance(expected, str):
            assert json.jsonb_canonical(json.jsonb_tree(expected)) == expected


def test_a_change_reads_only_what_lies_on_its_way(monkeypatch: pytest.MonkeyPatch) -> None:
    items = ", ".join(['{"n": 1.50}'] * 1000)
    written, write = [], json._object_text
    monkeypatch.setattr(json, "_object_text", lambda tree: written.extend(tree) or write(tree))
    changed = jsonb_set(f'{{"a": {{"c": 1}}, "b": [{items}]}}', ArrayValue(("a", "b")), "[2.0]")
    assert changed == f'{{"a": {{"b": [2.0], "c": 1}}, "b": [{items}]}}'
    assert sorted(written) == ["a", "b", "b", "c"]


@pytest.mark.parametrize("text", ["{1}", "{-1,2.5,ab-0f}", "{1,}", "{,1}", "{1,,2}", "{1}}", "{}"])
def test_a_list_of_keys_reads_as_any_array(text: str) -> None:
    assert _outcome(array_in, text, str) == _outcome(array_in, " " + text, str)
