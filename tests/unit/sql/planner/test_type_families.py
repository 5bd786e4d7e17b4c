"""Comparisons between the types of one family use indexes, and find what a filter finds."""

from __future__ import annotations

from itertools import product
from typing import TYPE_CHECKING, Any

import pytest

from sql.catalog.descriptor import Index, IndexKey
from sql.types.array import ArrayValue
from sql.types.base import (
    DATE_INFINITY,
    DATE_MINUS_INFINITY,
    TIMESTAMP_INFINITY,
    TIMESTAMP_MINUS_INFINITY,
)
from sql.types.catalog import DATE, FLOAT4, INT2, INT4, INT8, TIMESTAMP, TIMESTAMPTZ, VARCHAR
from sql.types.io import FormatContext
from sql.types.times.calendar import DATE_END, DATE_MIN, TIMESTAMP_END, TIMESTAMP_MIN, USECS_PER_DAY
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.types.base import SqlType

CHANGES = [
    ("UTC", 7743),
    ("America/New_York", 7743),  # 2021-03-14 has no 02:30,
    ("America/New_York", 7981),  # and 2021-11-07 has 01:30 twice.
    ("America/Sao_Paulo", 6882),  # 2018-11-04 has no midnight.
    ("Pacific/Apia", 4381),  # There was no 2011-12-30.
]
TIMES = (DATE, TIMESTAMP, TIMESTAMPTZ)
MIXED = [pytest.param(a, b, id=f"{a.name}-{b.name}") for a in TIMES for b in TIMES if a is not b]


class InZone(Runner):
    zone = "UTC"

    def context(self, parameters: tuple[Any, ...] = ()) -> ExecutionContext:
        context = super().context(parameters)
        context.format = FormatContext(time_zone=self.zone)
        return context


def database(own: SqlType, values: list[Any], other: SqlType, others: list[Any]) -> InZone:
    """Return ``t`` with an index, ``plain`` with the same rows and none, and ``u``."""
    keys = (IndexKey(position=1), IndexKey(position=0))
    index = Index(id=900, name="t_k", index_id=2, keys=keys)
    columns: list[Any] = [("id", INT4, {"not_null": True}), ("k", own)]
    db = InZone(
        make_table("t", columns, ["id"], table_id=20001, indexes=[index]),
        make_table("plain", columns, ["id"], table_id=20002),
        make_table("u", [columns[0], ("k", other)], ["id"], table_id=20003),
    )
    for name, rows in (("t", values), ("plain", values), ("u", others)):
        db.load(name, enumerate(rows))
    return db


def times(sql_type: SqlType, day: int) -> list[Any]:
    if sql_type is DATE:
        edges = [DATE_INFINITY, DATE_MINUS_INFINITY, DATE_MIN, DATE_END - 1, 106_751_990]
        return [*range(day - 2, day + 3), *edges, TIMESTAMP_END // USECS_PER_DAY, None]
    near = range((day - 1) * USECS_PER_DAY, (day + 2) * USECS_PER_DAY, USECS_PER_DAY // 24)
    edges = [TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY, TIMESTAMP_MIN, TIMESTAMP_END - 1]
    return [*near, *edges, day * USECS_PER_DAY + 1, day * USECS_PER_DAY + 9_000_000_000, None]


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize(("own", "other"), MIXED)
@pytest.mark.parametrize(("zone", "day"), CHANGES)
def test_an_index_finds_the_times_that_a_filter_finds(
    own: SqlType, other: SqlType, zone: str, day: int
) -> None:
    values = times(other, day)
    db = database(own, times(own, day), other, [])
    db.zone, value = zone, f"$1::{other.name}"
    lists = [ArrayValue(tuple(values[at : at + 9])) for at in range(0, len(values), 9)]
    cases = [(f"k {each} {value}", values) for each in ("=", "<", "<=", ">", ">=")]
    cases += [(f"(k, id) {each} ({value}, 28)", values) for each in ("<", ">")]
    for condition, given in [*cases, (f"k = any({value}[])", lists)]:
        indexed, plain = (db.plan(f"select id from {t} where {condition}") for t in ("t", "plain"))
        assert "Index Cond" in indexed.explain(costs=False)[1], condition
        for each in given:
            found, expected = (db.run_plan(plan, (each,))[0] for plan in (indexed, plain))
            assert sorted(found) == expected, (condition, each)


@pytest.mark.quick_sample(6)
@pytest.mark.parametrize(("own", "other"), MIXED)
@pytest.mark.parametrize(("zone", "day"), CHANGES)
def test_joins_of_times_have_keys(own: SqlType, other: SqlType, zone: str, day: int) -> None:
    db = database(own, times(own, day), other, times(other, day))
    db.zone = zone
    for equality, sides in product(("=", "is not distinct from"), ("t, u", "u, t")):
        text = f"select t.id, u.id from {sides} where t.k {equality} u.k"
        assert db.explain(text)[0] == "Hash Join"
        paired = text.replace("where ", "where (") + ") is true"
        assert sorted(db.query(text)) == sorted(db.query(paired))


def test_a_date_beyond_all_timestamps_is_later_in_every_zone() -> None:
    db = database(TIMESTAMPTZ, [TIMESTAMP_END - 1], DATE, [])
    db.zone = "Pacific/Apia"
    assert db.query("select id from plain where k < date '294277-01-01'") == [(0,)]


@pytest.mark.parametrize(
    ("own", "values", "wanted"),
    [
        (INT8, [1, 2, 2**40], "2"),
        (INT2, [1, 2, 3], "2::int8), (4294967297"),
        (FLOAT4, [0.10000000149011612, 0.5], "0.5::float8), (0.1"),
        (VARCHAR, ["a", "b"], "'b'"),
        (VARCHAR, ["a", "b"], "'b'::varchar"),
        (VARCHAR, ["a", "b"], "'b'::name"),
        (DATE, [0, 1], "timestamp '2000-01-02'), ('2000-01-01 10:00'"),
        (TIMESTAMPTZ, [0, USECS_PER_DAY], "date '2000-01-02'"),
    ],
)
def test_joins_and_subqueries_look_other_types_up(
    own: SqlType, values: list[Any], wanted: str
) -> None:
    db = database(own, values, own, [])
    for text in (
        f"select id from t join (values ({wanted})) v on k = column1",
        f"select id from t where k in (values ({wanted}))",
        f"update t set k = k from (values ({wanted})) v where column1 = k returning id",
    ):
        assert "using t_k" in "".join(db.explain(text)), text
        assert db.query(text) == [(1,)]
