"""Plans that read few rows of analyzed tables, and answer as tables without indexes do."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from sql.binder import bind_statement
from sql.catalog.descriptor import PUBLIC_SCHEMA_ID, Index, IndexKey, Table, View, ViewColumn
from sql.executor.node import BATCH_ROWS
from sql.executor.statistics.analyze import gather_statistics
from sql.parser import parse_statements
from sql.planner import plan_statement
from sql.planner.variants import Variants
from sql.types.catalog import DATE, FLOAT8, INT4, TIMESTAMP, TIMESTAMPTZ
from sql.types.times.calendar import USECS_PER_DAY
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner, finish

COUNT = 3000
HALF_HOUR = USECS_PER_DAY // 48
COLUMNS = [
    ("id", INT4, {"not_null": True}),
    *(("grp", INT4), ("n", INT4), ("loose", INT4), ("score", FLOAT8)),
    *(("day", DATE), ("at", TIMESTAMP), ("instant", TIMESTAMPTZ)),
]
ROWS = [(n, n % 50, n, n, n / 10, n // 48, n * HALF_HOUR, n * HALF_HOUR) for n in range(COUNT)]
LATER_ROWS = [(COUNT + n, grp, 7) for n, grp in enumerate((-1, 50, None, -(2**31)))]
"""ANALYZE has not seen their groups."""


def _table(name: str, number: int, *indexes: tuple[IndexKey, ...]) -> Table:
    made = [
        Index(id=900 + number * 10 + n, name=f"{name}_{n}", index_id=2 + n, keys=keys)
        for n, keys in enumerate(indexes)
    ]
    table = make_table(name, COLUMNS, ["id"], table_id=20001 + number, indexes=made)
    runner = Runner(table)
    runner.load(name, ROWS)
    return replace(table, statistics=finish(gather_statistics(table, runner.context())))


def _barrier() -> Any:
    (parsed,) = parse_statements("select id from t where n <> 5")
    return View(
        id=20009,
        name="barrier",
        schema_id=PUBLIC_SCHEMA_ID,
        columns=(ViewColumn("id", INT4.oid),),
        query=parsed.statement,  # type: ignore[arg-type]
        options=(("security_barrier", "true"),),
    )


class Counted:
    """Tables ``t`` and ``turned`` with indexes, whose reading is counted."""

    def __init__(self) -> None:
        n, times = IndexKey(position=2), [(IndexKey(position=at),) for at in (5, 6, 7)]
        descending = IndexKey(position=1, descending=True, nulls_first=True)
        self.db = Runner(
            _table("t", 0, (IndexKey(position=1), n), *times),
            _table("turned", 1, (descending, n)),
            _barrier(),
        )
        self.rows_read = 0
        self.db.store.count_scan = self._count  # type: ignore[method-assign]
        for name in ("t", "turned"):
            self.db.load(name, ROWS + LATER_ROWS)

    def _count(self, scanned: tuple[int, int], scans: int, rows: int) -> None:
        self.rows_read += rows

    def query(self, text: str, *values: Any) -> list[Any]:
        """Return the first column of a prepared statement's rows."""
        (parsed,) = parse_statements(text)
        bound = bind_statement(parsed.statement, self.db.catalog)
        plan = plan_statement(bound, self.db.catalog)
        if plan.guesses:
            plan = Variants(bound, plan).choose(self.db.context(values), self.db.catalog)
        self.rows_read = 0
        return [row[0] for row in self.db.run_plan(plan, values)[0]]


@pytest.fixture(scope="module")
def counted() -> Counted:
    return Counted()


@pytest.mark.parametrize(
    ("table", "order", "groups"),
    [
        ("t", "", [-(2**31), -1, 7, 8, 50, None]),
        ("t", "desc", [None, 50, 8, 7, -1, -(2**31)]),
        ("turned", "", [-(2**31), -1, 7, 8, 50, None]),
        ("turned", "desc", [None, 50, 8, 7, -1, -(2**31)]),
    ],
)
def test_a_skip_scan_finds_groups_that_analyze_has_not_seen(
    counted: Counted, table: str, order: str, groups: list[int | None]
) -> None:
    text = f"select grp from {table} where n between 7 and 8 order by grp {order}"
    assert counted.query(text) == groups
    assert counted.rows_read == len(groups)
    assert counted.query(text.replace("7 and 8", "8 and 8")) == [8]


OPTIONAL = "($1::int is null or loose = $1::int) and ($2::int is null or loose = $2::int)"
DAY_TWO = list(range(96, 144))
NOON, MIDNIGHT = "timestamp '2000-01-03 12:00'", "timestamp '2000-01-03'"


@pytest.mark.parametrize(
    ("condition", "values", "ids"),
    [
        ("n = 9 or id = 11", (), [9, 11]),
        (OPTIONAL, (5, 6), []),
        ("loose in (1, 2) and (loose = $1::int or loose > 9)", (3,), []),
        ("score > $1::float8 and score <= $2::float8", (2.0, 2.0), []),
        ("loose + 1 = $1::int", (None,), []),
        (f"day in ({', '.join(['$1::date'] * 30)})", (2,), DAY_TWO),
        (f"day in ({', '.join([NOON] * 30)}, {MIDNIGHT})", (), DAY_TWO),
        ("day in (select day from t y where y.day = any($1::date[]))", (None,), []),
        ("day in (select day from t y where y.day between $1::date and $1::date)", (2,), DAY_TWO),
        ("exists (select from t y where y.at = x.instant and y.id in (4, 5))", (), [4, 5]),
        ("exists (select from t y where y.instant = x.at and y.id in (4, 5))", (), [4, 5]),
        ("exists (select from t y where y.at = x.day and y.id in (96, 97))", (), DAY_TWO),
        ("exists (select from t y where y.day = x.instant and y.id in (96, 97))", (), [96]),
        ("exists (select from t y where y.loose = x.id and -5 = y.loose)", (), []),
        ("id between 50 and 53 and day in (select day from t y)", (), [50, 51, 52, 53]),
        ("n = 9 and id in (select id from t y)", (), [9]),
        ("loose = -5 and exists (select from t y where y.id = x.loose)", (), []),
    ],
)
def test_few_rows_are_read(
    counted: Counted, condition: str, values: tuple[Any, ...], ids: list[int]
) -> None:
    assert counted.query(f"select id from t x where {condition} order by id", *values) == ids
    assert counted.rows_read < 200


@pytest.mark.parametrize(
    "test",
    [
        "id in (select n from t y where y.id between 4 and 6)",
        "exists (select from t y where y.n = x.id and y.id between 4 and 6)",
    ],
)
def test_a_subquery_reaches_an_index_behind_a_barrier(counted: Counted, test: str) -> None:
    """The hidden row would divide by zero."""
    text = f"select id from barrier x where 1 / (id - 5) < 9 and {test} order by id"
    assert counted.query(text) == [4, 6]
    assert counted.rows_read < 10


def test_an_in_of_nothing_but_nulls_ends_the_scan(counted: Counted) -> None:
    text = f"select id from t where loose in (select loose from t where id = {COUNT})"
    assert counted.query(text) == []
    assert counted.rows_read < COUNT / 2


def test_a_rare_value_among_few_usual_ones_is_known_to_be_rare() -> None:
    table = make_table("t", COLUMNS, ["id"], table_id=20001)
    db = Runner(table)
    db.load("t", [*ROWS, (COUNT, 999)])
    db = Runner(replace(table, statistics=finish(gather_statistics(table, db.context()))))
    assert [round(db.plan(f"select from t where grp = {n}").root.rows) for n in (7, 999)] == [60, 1]


def test_values_that_agree_are_no_contradiction(counted: Counted) -> None:
    text = f"select id from t where {OPTIONAL}"
    assert counted.query(text, 5, 5) == counted.query(text, None, 5) == [5]


@pytest.mark.parametrize(
    ("joined", "count"),
    [
        ("join t y on y.day = x.day where date '2000-01-03' = x.day", 48 * 48),
        ("join t y on y.score = x.score where x.id = -1 and y.loose < 2", 0),
    ],
)
def test_a_join_reads_few_rows(counted: Counted, joined: str, count: int) -> None:
    assert counted.query(f"select count(*) from t x {joined}") == [count]
    assert counted.rows_read < 200


def test_a_semi_join_ends_once_its_few_rows_have_partners(counted: Counted) -> None:
    text = "select id from t x where id in ({}) and {} (select from t y where y.loose = x.n + 1)"
    assert counted.query(text.format("3, 4", "exists")) == [3, 4]
    assert counted.rows_read < COUNT / 2
    assert counted.query(text.format("3, 4", "not exists")) == []
    assert counted.rows_read < COUNT / 2
    one = "select id from t x where exists (select from t y where y.loose = x.id and y.loose = 7)"
    assert counted.query(one) == [7]
    assert counted.rows_read < COUNT / 2
    assert counted.query(text.format("3, 2998, 2999", "exists")) == [3, 2998]
    assert counted.query(text.format("3, 2998, 2999", "not exists")) == [2999]


@pytest.mark.parametrize(
    ("own", "other", "more", "ids"),
    [
        ("day", "at", "", list(range(48, 50))),
        ("instant", "day", "", [46, 47, 48, 49]),
        ("n - 43.0", "n", "", [48, 49]),
        ("at", "day", f"or id = {COUNT}", []),
    ],
)
def test_not_in_of_other_types_is_hashed(
    counted: Counted, own: str, other: str, more: str, ids: list[int]
) -> None:
    inner = f"select {other} from t where id < 5 {more}"
    text = f"select id from t where id between 46 and 49 and {own} not in ({inner})"
    (sub_plan,) = counted.db.plan(text).root.sub_plans
    assert sub_plan.hash_keys is not None
    assert counted.query(text) == ids


@pytest.mark.parametrize(
    ("test", "ids"), [("exists", range(40, 51)), ("not exists", range(51, 60))]
)
def test_a_semi_join_reads_only_the_first_of_many_matches(
    counted: Counted, test: str, ids: range
) -> None:
    inner = "select from t y where y.grp = x.loose"
    text = f"select id from t x where id between 40 and 59 and {test} ({inner})"
    assert counted.query(text) == list(ids)
    assert counted.rows_read < 100


@pytest.mark.parametrize("positions", [(1,), (1, 2)])
@pytest.mark.parametrize(("test", "ids"), [("exists", [1, 3, 4]), ("not exists", [0, 2])])
def test_a_semi_join_reads_only_the_first_match_of_a_common_key(
    positions: tuple[int, ...], test: str, ids: list[int]
) -> None:
    """Half of the rows have one key, so the average key has only two."""
    keys = tuple(IndexKey(position=at) for at in positions)
    index = Index(id=990, name="by_key", index_id=2, keys=keys)
    table = make_table("skewed", COLUMNS[:3], ["id"], table_id=20010, indexes=[index])
    rows = [(n, n, n) if n % 2 else (n, 4, 4) for n in range(COUNT)]
    runner = Runner(table)
    runner.load("skewed", rows)
    db = Runner(replace(table, statistics=finish(gather_statistics(table, runner.context()))))
    db.load("skewed", rows)
    read: list[int] = []
    db.store.count_scan = lambda _scanned, _scans, count: read.append(count)
    on = " and ".join(f"y.{COLUMNS[at][0]} = x.id" for at in positions)
    text = f"select id from skewed x where id < 5 and {test} (select from skewed y where {on})"
    assert sorted(db.query(text)) == [(each,) for each in ids]
    assert sum(read) < 20
    read.clear()
    assert db.query(text.replace("id < 5", "id = 4")) == [(4,)] * (4 in ids)
    assert sum(read) <= 1 + BATCH_ROWS < COUNT / 2, "a scan of the table ends with its first batch"


def test_branches_of_an_or_do_not_run_the_sub_query_of_an_in(counted: Counted) -> None:
    text = "select id from t where (grp = 3 and n = 3 or n = 8) and grp in (select grp from t)"
    assert counted.query(text) == [3, 8]
    assert counted.rows_read < 100
