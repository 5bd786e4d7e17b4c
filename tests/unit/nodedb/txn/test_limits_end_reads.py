"""A limit ends the reading, and any indexable condition drives a nested loop.

Each query reads few rows on a node, and takes few round trips over three groups. Its answer is that
of the same query without its last LIMIT and without nested loops, cut to length. A ``~`` marks where
that query has ``+ 0``, which hides a column from the planner.
"""

from __future__ import annotations

import random
import re
from typing import TYPE_CHECKING, Any

import pytest
from msgspec.structs import replace

from nodedb.txn.rows.row_view import RowView
from sql.binder import bind_statement
from sql.catalog.descriptor import ColumnStatistics, Index, IndexKey, TableStatistics
from sql.parser import parse_statements
from sql.planner import plan_statement
from sql.types.catalog import INT4, TEXT
from tests.lib.catalog_fixture import make_table
from tests.lib.spread_rows import SpreadRows

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table

SEED = 56
ROWS = 6000


def table(number: int, name: str, rows: int, columns: dict[str, int], *indexed: str) -> Table:
    """Make a table whose columns have so many different values each."""
    names = list(columns)
    indexes = [
        Index(
            id=30000 + number * 10 + at,
            name=f"{name}_{keys.replace(' ', '_')}",
            index_id=2 + at,
            keys=tuple(IndexKey(position=names.index(key)) for key in keys.split()),
        )
        for at, keys in enumerate(indexed)
    ]
    specs = [(each, TEXT if each == "name" else INT4) for each in names]
    found = tuple(
        ColumnStatistics(position=at, null_fraction=0.0, distinct=count, average_width=8)
        for at, count in enumerate(columns.values())
    )
    made = make_table(name, specs, ["id"], table_id=20000 + number, indexes=indexes)
    return replace(made, statistics=TableStatistics(rows=rows, columns=found))


EVENT = {"id": ROWS, "who": 600, "day": 1500, "n": 7, "name": ROWS}
TABLES = (
    table(1, "event", ROWS, EVENT, "day", "who day", "name"),
    table(2, "old", ROWS, EVENT, "day", "who day"),
    table(3, "person", 600, {"id": 600, "n": 7, "name": 600}, "name"),
    table(4, "few", 5, {"id": 5, "low": 5, "high": 5, "name": 5}),
)
FILL = f"""\
insert into event select g, g * 7 % 600 + 1, nullif(g * 11 % 1500, 9), g % 7, 'e' || g \
from generate_series(1, {ROWS}) g
insert into old select -g, g * 13 % 650, nullif(g * 17 % 1500, 3), nullif(g % 7, 2), 'o' || g \
from generate_series(1, {ROWS}) g
insert into person select g, g % 7, 'p' || g * 37 % 601 from generate_series(1, 600) g
insert into few values (1, 10, 12, 'e123'), (2, 700, 700, 'e77'), (3, null, 5, null), \
(4, 30, 20, 'x'), (5, 1498, 9000, 'e599')"""
BOTH = "(select id, who, day, n from event union all select id, who, day, n from old) b"
RANKED = "select * from (select id, day, {} r from event) s where r~ {} order by id"

# The most rows that a query may read, and round trips that it may take.
QUERIES = {
    # Incremental sort.
    "select * from event order by day, n desc, id limit 10": (30, 1),
    "select * from event order by day desc, id limit 10 offset 30": (80, 1),
    "select * from event order by day, -id limit 300": (500, 1),
    "select * from event where who = 5 order by day, name limit 2": (10, 1),
    "select * from event where n = 3 order by day, name limit 10": (200, 1),
    "select distinct on (who) who, id from event order by who, n, id limit 3": (110, 1),
    # Windows.
    "select id, row_number() over (order by id) from event order by id limit 10": (20, 1),
    "select id, sum(n) over (order by id), lead(n, 3) over (order by id) from event limit 9": (
        90,
        1,
    ),
    "select day, rank() over w, count(*) over w from event window w as (order by day) limit 9": (
        30,
        1,
    ),
    "select who, id, count(*) over (partition by who) from event order by who, id limit 15": (
        70,
        1,
    ),
    RANKED.format("row_number() over (order by day desc, id)", "<= 10"): (30, 1),
    RANKED.format("rank() over (order by day)", "between 21 and 30"): (60, 1),
    RANKED.format("row_number() over (order by id)", "= 4"): (10, 1),
    # UNION.
    f"select * from {BOTH} order by id desc limit 10": (20, 1),
    f"select * from {BOTH} order by day, id limit 10": (60, 1),
    f"select * from {BOTH} order by day desc, n + id, id limit 200": (700, 1),
    f"select * from {BOTH} where who = 8 order by day, id limit 3": (20, 1),
    "select day from event union select day from old order by 1 limit 5": (100, 1),
    "select id from event union all select low from few order by 1 limit 20": (30, 1),
    f"select * from {BOTH} limit 10": (10, 1),
    # A page that is joined.
    "select * from event e join person p on p.id = e.who order by e.id desc limit 10": (40, 2),
    "select * from person p join event e on p.id = e.who order by e.day, e.id limit 10": (50, 2),
    "select * from person p join event e on p.id = e.who order by p.name, e.id limit 10": (60, 2),
    "select * from person p join event e on p.id = e.who order by p.n, p.id, e.id limit 10": (
        1300,
        2,
    ),
    "select * from event e left join old o on o.id = -e.id order by e.day, e.id limit 10": (50, 2),
    "select * from event e left join old o on o.id = -e.id order by e.id limit 100": (320, 2),
    "select * from person p left join old o on o.id = -p.id order by p.n, p.id limit 10": (610, 2),
    "select * from event e join person p on p.id = e.who left join old o on o.id = -e.id"
    " order by e.id limit 10": (60, 3),
    "select * from (select * from event order by id limit 2 + 3) e join old o on o.id = -e.id"
    " order by e.id": (10, 2),
    "select * from event e where exists (select from old o where o.id = -e.id)"
    " order by id limit 10": (70, 2),
    "select * from event e join (select * from old where day > 5) o on o.id = -e.id"
    " order by e.id limit 10": (50, 2),
    "select exists (select from event e join old o on o.id = -e.id)": (130, 2),
    # Groups.
    "select distinct day from event order by day limit 10": (90, 1),
    "select who, count(*), sum(n) from event group by who order by who desc limit 5": (90, 1),
    "select who, n, count(*) from event group by who, n order by who, n limit 5": (90, 1),
    "select p.id, p.name, count(*) from person p join event e on e.who = p.id group by p.id"
    " order by p.id limit 5": (120, 2),
    f"select day, count(*) from {BOTH} group by day order by day limit 5": (150, 1),
    "with w as (select * from old) select max(day~) from w": (1, 1),
    "select min(day~), max(day~) from event where who = 7": (2, 2),
    f"select min(day~), max(id~) from {BOTH}": (4, 2),
    # Conditions that drive a nested loop.
    "select * from few f join event e on e.day between f.low and f.high order by 1, 5": (40, 2),
    "select * from event e, few f where f.low <= e.day and f.high > e.day order by 1, 6": (40, 2),
    "select * from few f left join event e on e.day >= f.low and e.day < f.low + 2 order by 1, 5": (
        40,
        2,
    ),
    "select * from few f join event e on e.id < f.low and f.id = 1 order by 5": (10, 2),
    "select * from (select id, array[low, high] a from few) f join event e on e.id = any (f.a)"
    " order by 1, 3": (20, 2),
    "select * from few f join event e on e.name like f.name || '%' order by 1, 5": (150, 2),
    "select * from few f join event e on e.name ^@ f.name order by 1, 5": (150, 2),
    "select * from few f join event e on e.id = f.low or e.day = f.high order by 1, 5": (40, 2),
    "select * from few f left join event e on f.id <> 3"
    " and e.day between 60 / (f.id - 3) and 60 / (f.id - 3) + 1 order by 1, 5": (30, 2),
    f"select * from few f join {BOTH} on b.who = f.low order by 1, 5": (70, 3),
    "select * from few f join (select who, count(*) from event group by who) c on c.who = f.low"
    " order by 1": (30, 2),
}


@pytest.fixture(scope="module")
def db() -> SpreadRows:
    made = SpreadRows(*TABLES)
    for text in FILL.splitlines():
        made.alone(text)
    made.commit()
    return made


def plain_answer(db: SpreadRows, text: str) -> list[Any]:
    """Answer a query without anything that is tested here."""
    found = re.search(r" limit (\d+)(?: offset (\d+))?$", text)
    whole = (text[: found.start()] if found else text).replace("~", " + 0")
    catalog = db.runner.catalog
    bound = bind_statement(parse_statements(whole)[0].statement, catalog)
    plan = plan_statement(bound, catalog, None, frozenset(("nestloop", "incremental_sort")))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(db.runner, "plan", lambda _: plan)
        rows = db.alone(whole)
    return rows[int(found[2] or 0) :][: int(found[1])] if found else rows


@pytest.mark.quick_sample(8)
@pytest.mark.parametrize("text", QUERIES)
def test_few_rows_are_read_in_few_round_trips(
    db: SpreadRows, monkeypatch: pytest.MonkeyPatch, text: str
) -> None:
    expected, query = plain_answer(db, text), text.replace("~", "")
    assert expected
    counts: list[int] = []
    monkeypatch.setattr(RowView, "count_scan", lambda *args: counts.append(args[-1]))
    rows_max, trips_max = QUERIES[text]
    assert db.alone(query) == expected
    assert 0 < sum(counts) <= rows_max, "\n".join(db.runner.explain(query))
    assert db.spread(query) == expected
    assert db.trip_count <= trips_max


def test_explain_names_the_nodes_as_postgresql_does(db: SpreadRows) -> None:
    assert db.runner.explain("select * from event order by day, n limit 3") == [
        "Limit",
        "  ->  Incremental Sort",
        "        Sort Key: day, n",
        "        Presorted Key: day",
        "        ->  Index Scan using event_day on event",
    ]
    text = f"select day, count(*) from {BOTH} group by day order by day limit 5"
    titles = [line.strip(" ->") for line in db.runner.explain(text) if "->" in line]
    assert titles[:2] == ["GroupAggregate", "Merge Append"]


def test_a_run_of_any_length_is_sorted_and_grouped(db: SpreadRows) -> None:
    runs = "(select id / 2500 k, id, n from event order by 1 offset 0) s"
    text = f"select * from {runs} order by k, n desc, id limit 3000 offset 2000"
    assert "Incremental Sort" in db.runner.explain(text)[1]
    assert db.alone(text) == plain_answer(db, text)


def test_an_outer_row_may_find_more_rows_than_a_batch(db: SpreadRows) -> None:
    text = (
        "select f.id, e.id, case when e.id % 50 = 0 then (select n from person where id = f.low) end"
        " from few f"
        " join event e on e.id between f.low and f.low + 5400 where f.id < 4 order by 1, 2"
    )
    assert any("Index Cond: ((" in line for line in db.runner.explain(text))
    assert db.alone(text) == db.spread(text) == plain_answer(db, text)


CALLS = (
    "row_number()",
    "rank()",
    "dense_rank()",
    "ntile(4)",
    "cume_dist()",
    "count(*)",
    "sum(n)",
    "max(n)",
    "lag(id)",
    "lead(id, n * 9, 0)",
    "lag(id, -30)",
    "first_value(id)",
    "last_value(id)",
    "nth_value(id, 25)",
)
BOUNDS = ("unbounded preceding", "9 preceding", "current row", "1 following", "20 following")


@pytest.mark.thorough
def test_early_rows_of_random_windows(db: SpreadRows, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sql.executor.sort.BATCH_ROWS", 7)
    print("seed", SEED)
    rng = random.Random(SEED)
    for _ in range(120):
        start = rng.randrange(len(BOUNDS))
        end = rng.choice((*BOUNDS[max(start, 1) :], "unbounded following"))
        unit = rng.choice(("rows", "range", "groups"))
        exclusion = rng.choice(("no others", "current row", "group", "ties"))
        partition, order = rng.choice(("", "", "who")), f"day {rng.choice(('', 'desc'))}"
        window = (
            f"{partition and 'partition by who'} order by {order}"
            f" {unit} between {BOUNDS[start]} and {end} exclude {exclusion}"
        )
        # The sub-query decides the order of peers.
        keys = f"{partition and 'who,'} {order}, id"
        source = f"(select * from old where id > -300 order by {keys}) s"
        calls = ", ".join(f"{call} over w" for call in rng.sample(CALLS, rng.choice((1, 2))))
        limit = rng.choice((1, 20, 150, 500))
        text = f"select id, {calls} from {source} window w as ({window}) limit {limit}"
        assert db.alone(text) == plain_answer(db, text), text
