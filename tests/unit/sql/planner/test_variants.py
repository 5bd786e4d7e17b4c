"""One statement, several plans: what the values select decides."""

from __future__ import annotations

from itertools import product
from typing import Any

import pytest

from sql.binder import bind_statement
from sql.catalog.descriptor import Index, IndexKey
from sql.executor.statistics.analyze import gather_statistics
from sql.parser import parse_statements
from sql.planner import PhysicalPlan, plan_statement
from sql.planner.variants import VARIANTS_MAX, Variants
from sql.types.array import ArrayValue
from sql.types.catalog import INT4, TEXT
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner, finish

ROWS = [(n, n, "open" if n % 200 == 0 else "done", f"name {n:05}") for n in range(4000)]


@pytest.fixture(scope="module")
def db() -> Runner:
    columns = [("id", INT4, {"not_null": True}), ("n", INT4), ("state", TEXT), ("name", TEXT)]
    indexes = [
        Index(id=900 + p, name=f"t_{p}", index_id=2 + p, keys=(IndexKey(position=p),))
        for p in (1, 2, 3)
    ]
    (parsed,) = parse_statements("select state = 'open'")
    is_open = parsed.statement.targets[0].expression  # type: ignore[union-attr]
    indexes.append(
        Index(id=910, name="t_open", index_id=9, keys=(IndexKey(position=1),), predicate=is_open)
    )
    table = make_table("t", columns, ["id"], table_id=20001, indexes=indexes)
    runner = Runner(table)
    runner.load("t", ROWS)
    statistics = finish(gather_statistics(table, runner.context()))
    analyzed = Runner(
        type(table)(
            **{f: getattr(table, f) for f in table.__struct_fields__} | {"statistics": statistics}
        )
    )
    analyzed.load("t", ROWS)
    return analyzed


class Prepared:
    """A statement that was planned before it has values."""

    def __init__(self, db: Runner, text: str) -> None:
        (parsed,) = parse_statements(text)
        bound = bind_statement(parsed.statement, db.catalog)
        self.generic = plan_statement(bound, db.catalog)
        self._variants = Variants(bound, self.generic)
        self._db = db

    def plan(self, *parameters: Any) -> PhysicalPlan:
        return self._variants.choose(self._db.context(parameters), self._db.catalog)

    def access(self, *parameters: Any) -> str:
        """Return the first line of the plan, after a look at whether its rows are right."""
        plan = self.plan(*parameters)
        rows, _ = self._db.run_plan(plan, parameters)
        assert sorted(rows) == sorted(self._db.run_plan(self.generic, parameters)[0])
        return plan.explain(costs=False)[0]


def test_a_range_is_read_by_index_when_it_is_narrow(db: Runner) -> None:
    query = Prepared(db, "select id from t where n >= $1 and n < $2")
    assert query.access(100, 130) == "Index Only Scan using t_1 on t"
    assert query.access(10, 3900) == "Seq Scan on t"
    assert query.access(None, 3900) == "Index Only Scan using t_1 on t"
    assert query.plan(100, 130) is query.plan(3000, 3031)
    assert query.plan(10, 3900) is query.plan(50, 3800)


def test_the_usual_value_is_not_looked_up(db: Runner) -> None:
    query = Prepared(db, "select id from t where state = $1")
    assert query.access("done") == "Seq Scan on t"
    assert query.access("open") == "Index Only Scan using t_2 on t"


def test_a_pattern_decides_by_what_it_begins_with(db: Runner) -> None:
    query = Prepared(db, "select id from t where name like $1")
    assert query.access("name 0123%") == "Index Only Scan using t_3 on t"
    assert query.access("%3") == "Seq Scan on t"
    assert query.access("name%") == "Seq Scan on t"


def test_a_partial_index_serves_the_value_that_it_is_for(db: Runner) -> None:
    query = Prepared(db, "select id from t where state = $1 and n > $2")
    assert query.access("open", 30) == "Index Only Scan using t_open on t"
    assert "t_open" not in query.access("done", 30)
    assert query.access("done", 3990) == "Index Scan using t_1 on t"
    assert query.plan("open", 30) is not query.plan("done", 30)


def test_a_small_limit_on_a_large_join_looks_rows_up(db: Runner) -> None:
    join = "select a.id, b.name from t a join t b on b.id = a.n order by a.id"
    query = Prepared(db, f"{join} limit $1")
    for limit, method in ((3, "Nested Loop"), (3900, "Hash Join"), (None, "Hash Join")):
        plan = query.plan(limit)
        assert method in "\n".join(plan.explain(costs=False))
        assert db.run_plan(plan, (limit,))[0] == [(row[0], row[3]) for row in ROWS[:limit]]
    assert query.plan(3) is query.plan(2)


def test_a_long_list_is_no_range(db: Runner) -> None:
    query = Prepared(db, "select id from t where n = any ($1)")
    assert query.access(ArrayValue((1, 2, None))) == "Index Only Scan using t_1 on t"
    assert query.access(ArrayValue(tuple(range(3500)))) == "Seq Scan on t"
    assert query.access(None) == "Index Only Scan using t_1 on t"


def test_what_fails_is_left_to_the_execution(db: Runner) -> None:
    query = Prepared(db, "select id from t where n < 10 / $1")
    assert query.plan(0) is query.generic
    assert query.plan(1) is not query.generic


def test_the_number_of_plans_is_bounded(db: Runner) -> None:
    query = Prepared(db, "select id from t where n < $1 and id < $2 and name < $3")
    for n in (1, 30, 300, 3000):
        for other in (1, 30, 300, 3000):
            for name in ("name 00001", "name 00030", "name 00300", "name 03000"):
                query.plan(n, other, name)
    assert len(query._variants._plans) == VARIANTS_MAX


@pytest.mark.parametrize(
    "condition",
    [
        "$1::int is null or n = $1",
        "n = $1 or $1 is null",
        "n = coalesce($1, n)",
        "case when $1::int is null then true else n = $1 end",
        "case $1::int is null when false then n = $1 else true end",
        "$1::int is not null and n = $1 or $1 is null and name <> ''",
        "coalesce($1, -1) = -1 or n = $1",
        "id in (select id from t where $1::int is null or n = $1)",
    ],
)
def test_an_optional_filter_is_folded(db: Runner, condition: str) -> None:
    query = Prepared(db, f"select id from t where {condition}")
    for value in (7, None, 8):
        query.access(value)
    assert "using t_1" in "".join(query.plan(7).explain(costs=False))
    assert "Seq Scan" not in "".join(query.plan(7).explain(costs=False))
    assert query.plan(7) is query.plan(8)
    assert query.plan(7) is not query.plan(None)


def test_a_comparison_with_null_leaves_an_or(db: Runner) -> None:
    query = Prepared(db, "select id from t where n = $1 or id + n = $2")
    assert query.access(7, None) == "Index Only Scan using t_1 on t"
    assert query.access(7, 20) == "Seq Scan on t"
    query = Prepared(db, "select id from t where n = $1 or n::numeric = $2")
    assert query.access(7, None) == "Index Only Scan using t_1 on t"


@pytest.mark.parametrize(
    "condition",
    [
        "not ($1 or n = 1)",
        "not ($1 and n > 1) and ($2 or id < 9)",
        "coalesce($1, $2, n = 1)",
        "coalesce($1 or n = 1, $2 and n = 2)",
        "case $1 when $2 then n = 1 when n = 2 then id = 2 else $2 end",
        "case when $1 then $2 when $2 then n = 1 end",
        "case n = 1 when $1 then $2 else id = 5 end",
        "($1 or n = 1) = ($2 and n < 3)",
    ],
)
def test_folding_keeps_the_three_truth_values(db: Runner, condition: str) -> None:
    first = "select a.id, b.n from (select id from t where id < 4) a"
    query = Prepared(
        db,
        "select id from t where id < 20 and ($1::bool or $2::bool or true)"
        f" and ({condition}) union all select id from ({first}"
        f" left join (select n from t where id < 4) b on {condition}) j",
    )
    for values in product((True, False, None), repeat=2):
        query.access(*values)


def test_a_value_that_fails_behind_its_guard_leaves_other_filters_their_index(db: Runner) -> None:
    query = Prepared(
        db, "select id from t where ($1 = 0 or id < 4000 / $1) and ($2::int is null or n = $2)"
    )
    assert query.access(0, 7) == "Index Only Scan using t_1 on t"
    assert query.access(0, None) == "Seq Scan on t"


def test_a_comparison_with_null_spares_a_whole_scan(db: Runner) -> None:
    query = Prepared(db, "select id from t where state > $1")
    assert query.access("a") == "Seq Scan on t"
    assert query.access(None) != "Seq Scan on t"
    assert query.access("a") == "Seq Scan on t"


@pytest.mark.parametrize(("above", "below"), list(product((">", ">=", "="), ("<", "<="))))
def test_bounds_that_exclude_each_other_spare_it_too(db: Runner, above: str, below: str) -> None:
    query = Prepared(db, f"select id from t where state {above} $1 and state {below} $2")
    for low, high in product(("a", "done", "z"), repeat=2):
        query.access(low, high)
    assert "Seq Scan" not in query.access("z", "a")
