"""Ranges of indexes: rows above a row, texts that begin somehow, branches of an OR.

Each query is asked of a table with the indexes and of one without: the rows are the same.
"""

from __future__ import annotations

import itertools
import random
from typing import Any

import pytest

from sql.catalog.descriptor import Index, IndexKey, Table
from sql.planner.index_selection import alternatives, path_choice
from sql.types.catalog import INT2, INT4, TEXT
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner


def _index(number: int, name: str, *keys: IndexKey, unique: bool = False) -> Index:
    return Index(id=900 + number, name=name, index_id=2 + number, keys=keys, unique=unique)


def _key(position: int, *, descending: bool = False) -> IndexKey:
    return IndexKey(position=position, descending=descending, nulls_first=descending)


def _table(indexes: list[Index]) -> Table:
    columns = [("a", INT4, {"not_null": True}), ("b", INT2, {"not_null": True})]
    return make_table(
        "t", [*columns, ("c", INT4), ("d", TEXT)], ["a", "b"], table_id=20001, indexes=indexes
    )


INDEXES = [
    _index(0, "t_c_b", _key(2), _key(1)),
    _index(1, "t_c_a_down", _key(2, descending=True), _key(0, descending=True)),
    _index(2, "t_d", _key(3)),
    _index(3, "t_mixed", _key(1), _key(2, descending=True)),
]
TEXTS = [None, "", "a", "ab", "abc", "abd", "a%c", "ac", "b", "\U0010ffff", "\U0010ffffa"]
PATTERNS = [None, "", "%", "a%", "ab_", "a\\%%", "abc", "\U0010ffff%", "\U0010ffff"]
PATTERNS += ["^a", "^abc?$", "^ab+", "^x|^a", "^a.c", "b"]
ROWS = [(n // 7, n % 7, None if n % 11 == 0 else n % 13, TEXTS[n % 11]) for n in range(210)]


@pytest.fixture(scope="module")
def db() -> Runner:
    runner = Runner(_table(INDEXES))
    runner.load("t", ROWS)
    return runner


@pytest.fixture(scope="module")
def plain() -> Runner:
    runner = Runner(_table([]))
    runner.load("t", ROWS)
    return runner


CASES: list[tuple[str, str, tuple[Any, ...]]] = [
    ("(a, b) > (20, 3)", "using t_pkey", ()),
    ("(a, b) > ($1, $2) and a < 25", "using t_pkey", (20, 3)),
    ("row(20, 3) >= (a, b) and a = 20", "using t_pkey", ()),
    ("(a, b) in ((1, 1), (2, 2), (2, 2), (99, 1))", "using t_pkey", ()),
    ("(a = 1 or a = 3) and b > 2", "using t_pkey", ()),
    ("a = 3 or (a between 2 and 4 and b = 1) or a = 3 and b = 2", "using t_pkey", ()),
    ("(c = 3 and a = 1) or (c = 3 and b = 2)", "c = 3", ()),
    ("a = 5 or d = 'abc'", "BitmapOr", ()),
    ("a = $1 or d = $2", "BitmapOr", (5, "abc")),
    ("d like 'ab%'", "using t_d", ()),
    ("d like 'a\\%c'", "using t_d", ()),
    ("d ~ '^ab[cd]'", "using t_d", ()),
    ("d ^@ 'ab'", "using t_d", ()),
    ("starts_with(d, 'ab') or d = 'b'", "Seq Scan", ()),
    ("a = 1 or b + 0 = 2", "Seq Scan", ()),
    ("(1, a) < (c, b)", "Seq Scan", ()),
    ("(a + 0, 1) < (b + 0, 2)", "Seq Scan", ()),
]


@pytest.mark.parametrize(("condition", "sign", "parameters"), CASES)
def test_indexes_serve(
    db: Runner, plain: Runner, condition: str, sign: str, parameters: tuple[Any, ...]
) -> None:
    text = f"select * from t where {condition}"
    assert sign in "\n".join(db.explain(text))
    expected = sorted(plain.query(text, *parameters), key=str)
    assert sorted(db.query(text, *parameters), key=str) == expected


@pytest.mark.parametrize("comparison", ["<", "<=", ">", ">="])
@pytest.mark.parametrize("columns", list(itertools.permutations("abc", 2)), ids="".join)
def test_a_row_comparison_of_which_an_index_may_have_only_the_first_column(
    db: Runner, plain: Runner, columns: tuple[str, str], comparison: str
) -> None:
    row = ", ".join(columns)
    bounds = {"a": (1, 28), "b": (1, 5), "c": (1, 11)}[columns[0]]
    text = f"select a, b from t where ({row}) {comparison} ({bounds['>' in comparison]}, 3)"
    assert sorted(db.query(text)) == sorted(plain.query(text.replace(row, f"0 + {row}")))


def test_pages_by_key_begin_where_the_last_one_ended(db: Runner) -> None:
    text = "select a, b from t where (a, b) > ($1, $2) order by a, b limit 5"
    before = db.store.scanned_rows
    assert db.query(text, 20, 3) == [(20, 4), (20, 5), (20, 6), (21, 0), (21, 1)]
    assert db.store.scanned_rows - before == sum((a, b) > (20, 3) for a, b, *_ in ROWS)


class Conditions:
    """Makes conditions of all forms that paths are found for, and of others."""

    def __init__(self, chance: random.Random) -> None:
        self._chance = chance
        self.parameters: list[Any] = []

    def _value(self, column: str) -> str:
        """Write a constant or a parameter; beyond what the column's type has, too."""
        chance = self._chance
        value: Any = chance.choice([*range(-2, 32), 40_000, -40_000, None])
        if column == "d":
            value = chance.choice(TEXTS)
        if chance.random() < 0.3:
            self.parameters.append(value)
            return f"${len(self.parameters)}::{'text' if column == 'd' else 'int'}"
        if value is None:
            return "null"
        return f"'{value}'" if column == "d" else f"({value})"

    def make(self, depth: int) -> str:
        chance = self._chance
        if depth and chance.random() < 0.6:
            word = chance.choice([" and ", " or "])
            parts = [self.make(depth - 1) for _ in range(chance.randint(2, 3))]
            return f"({word.join(parts)})"
        column, operator = chance.choice("abcd"), chance.choice(["=", "<", ">", "<=", ">=", "="])
        kind = chance.randrange(8)
        if kind == 0:
            return f"{column} is {chance.choice(['', 'not '])}null"
        if kind == 1:
            return f"{column} in ({self._value(column)}, {self._value(column)})"
        if kind in (2, 3):
            columns = chance.choice(
                [("a", "b"), ("c", "a"), ("c", "b"), ("b", "c"), ("b", "a", "c")]
            )
            values = ", ".join(map(self._value, columns))
            sides = [f"({', '.join(columns)})", f"({values})"]
            chance.shuffle(sides)
            return f"{sides[0]} {operator} {sides[1]}"
        if kind == 4:
            self.parameters.append(chance.choice(PATTERNS))
            return f"d {chance.choice(['~~', '~', '^@'])} ${len(self.parameters)}::text"
        return f"{column} {operator} {self._value(column)}"


@pytest.mark.quick_sample(24)
@pytest.mark.sample(72)
@pytest.mark.parametrize("seed", range(400))
def test_no_row_differs_whichever_path_is_taken(
    db: Runner, plain: Runner, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    chance = random.Random(seed)
    conditions = Conditions(chance)
    order = chance.choice(
        ["", " order by a, b", " order by c, b, a", " order by c desc, a desc, b"]
    )
    text = f"select * from t where {conditions.make(2)}{order}"
    expected = plain.query(text, *conditions.parameters)

    def cost(*_: Any, **_options: Any) -> tuple[float, bool]:
        return chance.random(), chance.random() < 0.3

    monkeypatch.setattr(path_choice, "path_cost", cost)
    monkeypatch.setattr(path_choice, "avoided_cost", lambda *_: 0.0)
    monkeypatch.setattr(alternatives, "path_cost", cost)
    found = db.query(text, *conditions.parameters)
    if not order:
        found, expected = sorted(found, key=str), sorted(expected, key=str)
    assert found == expected, (text, conditions.parameters, db.explain(text))
