"""Planning takes about as many steps for each level of nesting, however deep that is."""

import pytest

from sql.planner.plan import Planner
from tests.unit.sql.planner.test_few_rows_read import Counted

SHAPES = {
    "joins": "select x.id, x.n from t x join ({inner}) y{level} on y{level}.id = x.n",
    "left joins": "select x.id, y{level}.n from t x left join ({inner}) y{level} using (id)",
    "groups": "select x.id, max(x.n) n from t x join ({inner}) y on y.id = x.n group by x.id",
    "IN": "select id, n from t where n in (select id from ({inner}) y)",
    "extremes": "select max(id) + min(id) id, 1 n from t where id < (select id from ({inner}) y)",
}


@pytest.fixture(scope="module")
def db():
    return Counted().db


def nested(shape, depth):
    query = "select id, n from t"
    for level in range(depth):
        query = SHAPES[shape].format(inner=query, level=level)
    return f"select * from ({query}) q where id = 7"


@pytest.mark.parametrize("shape", SHAPES)
def test_twice_the_depth_takes_at_most_five_times_the_work(db, monkeypatch, shape):
    planned, plan = [], Planner.plan
    monkeypatch.setattr(Planner, "plan", lambda *args: planned.append(None) or plan(*args))
    work = []
    for depth in (8, 16):
        planned.clear()
        lines = db.explain(nested(shape, depth))
        work.append((len(planned), len(lines)))
    assert all(0 < deep <= 5 * shallow for shallow, deep in zip(*work, strict=True)), work


def test_an_estimate_stays_finite(db):
    query = "with w0 as (select * from t)" + "".join(
        f", w{n + 1} as (select a.* from w{n} a, w{n} b)" for n in range(12)
    )
    assert "inf" not in "".join(db.plan(f"{query} select * from w12").explain())


def test_equalities_of_expressions_carry_over(db):
    query = "select from t x join t y on y.id = x.loose + 1 where x.loose + 1 = 7"
    assert "Index Cond: (y.id = 7)" in "\n".join(db.explain(query))
    query = """select from t x, t y, t z
        where x.id = 5 and x.loose + 1 = y.loose + 2 and y.loose + 2 = z.id"""
    assert "(x.loose + 1) = z.id" in "\n".join(db.explain(query))
