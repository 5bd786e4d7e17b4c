"""Long lists in expressions are compiled in parts, and mean what they would in one piece."""

from __future__ import annotations

from typing import Any

import pytest

from sql.catalog.descriptor import Index, IndexKey
from sql.errors import DivisionByZero
from sql.executor import scan
from sql.planner.compiler import writer
from sql.planner.compiler.parts import PART_ITEMS
from sql.types.array import ArrayValue
from sql.types.catalog import INT4
from tests.lib import dict_store
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner

COUNT = 14 * PART_ITEMS
LAST = COUNT - 1
VALUES = [0, 100, LAST, COUNT, None]


def listed(form: str, separator: str) -> str:
    return separator.join(form.format(number) for number in range(COUNT))


@pytest.fixture
def db() -> Runner:
    columns = [("id", INT4, {"not_null": True}), ("n", INT4)]
    runner = Runner(make_table("t", columns, ["id"], table_id=20001))
    runner.load("t", list(enumerate(VALUES)))
    return runner


EXPRESSIONS: dict[str, tuple[str, list[Any]]] = {
    "or": (listed("n + 0 = {}", " or "), [True, True, True, False, None]),
    "or, null": ("null or " + listed("n + 0 = {}", " or "), [True, True, True, None, None]),
    "and": (listed("n + 0 <> {}", " and "), [False, False, False, True, None]),
    "lazy or": (f"n = 0 or {listed('1 / n = -{} - 1', ' or ')}", [True, False, False, False, None]),
    "case": (f"case {listed('when n = {0} then -{0}', ' ')} end", [0, -100, -LAST, None, None]),
    "case of": (f"case n {listed('when {0} then -{0}', ' ')} else id end", [0, -100, -LAST, 3, 4]),
    "coalesce": (
        f"coalesce({listed('case when n = {0} then -{0} end', ', ')}, id)",
        [0, -100, -LAST, 3, 4],
    ),
    "array": (
        f"array[{listed('n + {}', ', ')}]",
        [ArrayValue(tuple(n if n is None else n + at for at in range(COUNT))) for n in VALUES],
    ),
    "constants": (f"(array[{listed('-{}', ', ')}])[n + 1]", [0, -100, -LAST, None, None]),
    "sub-query and parameter": (
        f"{listed('n + 0 = -{} - 1', ' or ')} or (select u.n = $1 from t u where u.id = t.id)",
        [False, True, False, False, None],
    ),
}


@pytest.mark.quick_sample(1)
@pytest.mark.sample(4)
@pytest.mark.parametrize("name", EXPRESSIONS)
def test_its_value_and_the_length_of_what_is_compiled(
    db: Runner, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    lengths = []
    define = writer.define

    def measuring(source: str, *rest: Any) -> Any:
        lengths.append(source.count("\n") + source.count(","))
        return define(source, *rest)

    monkeypatch.setattr(writer, "define", measuring)
    text, expected = EXPRESSIONS[name]
    rows, _ = db.execute(f"select {text} from t order by t.id", 100)
    assert [value for (value,) in rows] == expected
    assert max(lengths) < COUNT


@pytest.mark.thorough
def test_conditions_end_at_the_first_that_is_not_true(db: Runner) -> None:
    many = listed("n + 0 <> -{} - 1", " and ")
    assert db.query(f"select n from t where {many} and n + 0 <> 0 and 100 / n = 1") == [(100,)]
    assert db.query(f"select count(*) from t where {many}") == [(4,)]
    with pytest.raises(DivisionByZero):
        db.query(f"select n from t where {many} and 100 / n = 1")


@pytest.mark.parametrize("descending", [False, True])
@pytest.mark.parametrize("order", ["id", "id desc", "n", "n desc"])
def test_a_long_list_of_keys_is_read_in_portions(
    order: str, descending: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    index = Index(id=900, name="i", index_id=2, keys=(IndexKey(position=1, descending=descending),))
    columns = [("id", INT4, {"not_null": True}), ("n", INT4, {"not_null": True})]
    db = Runner(make_table("t", columns, ["id"], table_id=20001, indexes=[index]))
    db.load("t", [(n, n) for n in range(100) if not 30 < n < 60])
    lengths, within = [], dict_store._within

    def measuring(keyed: Any, spans: Any, rules: Any) -> Any:
        lengths.append(len(spans))
        return within(keyed, spans, rules)

    monkeypatch.setattr(scan, "SPANS_MAX", 4)
    monkeypatch.setattr(dict_store, "_within", measuring)
    keys = [n * 7 % 120 for n in range(25)] * 2
    text = f"select id from t where {order.split(maxsplit=1)[0]} = any ($1) order by {order}"
    rows, _ = db.execute(text, ArrayValue(tuple(keys)))
    present = {n for n in keys if n < 100 and not 30 < n < 60}
    assert [n for (n,) in rows] == sorted(present, reverse="desc" in order)
    assert sorted(lengths) == [1, *[4] * 6]
