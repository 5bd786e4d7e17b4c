"""Plans that are run again for each row of an outer query: few rows take one synchronous call."""

from __future__ import annotations

from typing import Any

import pytest

from sql.catalog.descriptor import Index, IndexKey
from sql.errors import CardinalityViolation, DivisionByZero, QueryCanceled
from sql.executor.node import FEW_ROWS, SYNCHRONOUS_CALLS_MAX
from sql.types.catalog import INT4
from tests.lib.catalog_fixture import make_table
from tests.lib.sql_runner import Runner, finish

OWNERS = 200
MANY = 3
"""An owner of more rows than one call reads."""


class _CountingStore:
    def __init__(self, store: Any) -> None:
        self._store = store
        self.scans = 0
        self.calls = 0

    def __getattr__(self, name: str) -> Any:
        self.scans += name in {"scan", "scan_index"}
        self.calls += name == "first_rows"
        return getattr(self._store, name)


@pytest.fixture(params=["here", "elsewhere"])
def db(request: pytest.FixtureRequest) -> Runner:
    """Owners of up to five things each, but for one."""
    by_owner = Index(
        id=900, name="i", index_id=2, keys=(IndexKey(position=1), IndexKey(position=2))
    )
    things = make_table(
        "thing",
        [("id", INT4, {"not_null": True}), ("owner", INT4), ("size", INT4)],
        ["id"],
        table_id=20001,
        indexes=[by_owner],
    )
    owners = make_table("owner", [("id", INT4, {"not_null": True})], ["id"], table_id=20002)
    runner = Runner(things, owners)
    runner.load("owner", [(n,) for n in range(OWNERS)])
    rows = [(n, n % OWNERS, n // OWNERS) for n in range(5 * OWNERS) if n % OWNERS % 7]
    rows += [(5 * OWNERS + n, MANY, 10 + n) for n in range(3 * FEW_ROWS)]
    runner.load("thing", rows)
    runner.store.is_remote = request.param == "elsewhere"
    return runner


def sizes(db: Runner) -> dict[int, list[int]]:
    found: dict[int, list[int]] = {n: [] for n in range(OWNERS)}
    for _, owner, size in db.query("select id, owner, size from thing order by id"):
        found[owner].append(size)
    return found


def test_values_are_those_of_all_rows_however_many(db: Runner) -> None:
    inside = "from thing t where t.owner = o.id"
    rows = db.query(
        f"select id, (select count(*) {inside}), (select sum(size) {inside} and size > 2),"
        f" (select max(size) {inside}), (select size {inside} order by size desc limit 1 offset 1),"
        f" exists (select {inside} and size = 4), 3 = any (select size {inside}),"
        f" 3 > all (select size {inside}), array(select size {inside} order by size)"
        " from owner o order by id"
    )
    for number, of_owner in sizes(db).items():
        large = [size for size in of_owner if size > 2]
        count, total, most, second, has_four, has_three, are_small, everything = rows[number][1:]
        assert (count, total) == (len(of_owner), sum(large) if large else None)
        assert most == max(of_owner, default=None)
        assert second == (sorted(of_owner)[-2] if len(of_owner) > 1 else None)
        assert (has_four, has_three) == (4 in of_owner, 3 in of_owner)
        assert are_small == all(size < 3 for size in of_owner)
        assert list(everything.elements) == sorted(of_owner)


@pytest.mark.parametrize("kind", ["join", "left join"])
def test_lateral_rows_stand_beside_their_own_outer_row(db: Runner, kind: str) -> None:
    text = (
        f"select o.id, l.size from owner o {kind} lateral"
        " (select size from thing t where t.owner = o.id) l on l.size < o.id order by 1, 2"
    )
    expected: list[Any] = []
    for number, of_owner in sizes(db).items():
        found = [(number, size) for size in sorted(of_owner) if size < number]
        expected += found or ([(number, None)] if kind == "left join" else [])
    assert db.query(text) == expected


def test_few_rows_need_no_cursor(db: Runner) -> None:
    text = "select (select max(size) from thing t where t.owner = o.id) from owner o"
    is_remote = db.store.is_remote
    db.store = store = _CountingStore(db.store)  # type: ignore[assignment]
    db.query(text)
    assert store.calls >= OWNERS
    assert (store.scans > OWNERS) == is_remote


def test_errors_come_as_they_would_otherwise(db: Runner) -> None:
    with pytest.raises(CardinalityViolation):
        db.query("select (select size from thing t where t.owner = o.id) from owner o")
    # What is sorted by is computed for a single row too.
    with pytest.raises(DivisionByZero):
        db.query(
            "select (select size from thing t where t.owner = o.id and t.size = 0"
            " order by 1 / t.size) from owner o"
        )


def test_what_is_volatile_is_computed_once_for_each_row(db: Runner) -> None:
    text = (
        "select (select count(*) from thing t where t.owner = o.id and random() < 2) from owner o"
    )
    asked = []

    class Random:
        def random(self) -> float:
            asked.append(1)
            return 0.5

    plan = db.plan(text)
    context = db.context()
    context.random = Random()  # type: ignore[assignment]
    execution = plan.open(context)
    count = 0
    while batch := finish(execution.next_batch()):
        count += sum(row[0] for row in batch)
    assert len(asked) == count == sum(map(len, sizes(db).values()))


def test_plain_calls_are_interrupted_too(db: Runner) -> None:
    """A batch of outer rows is gone through without operators, which would pause."""
    calls = []

    async def checkpoint() -> None:
        calls.append(1)
        if len(calls) > OWNERS // SYNCHRONOUS_CALLS_MAX:
            raise QueryCanceled("canceling statement due to user request")

    for text in (
        "select (select max(size) from thing t where t.owner = o.id) from owner o",
        "select l.size from owner o, lateral"
        " (select size from thing t where t.owner = o.id limit 1) l",
    ):
        calls.clear()
        context = db.context()
        context.checkpoint = checkpoint
        execution = db.plan(text).open(context)
        with pytest.raises(QueryCanceled):
            while finish(execution.next_batch()):
                pass
        execution.close()
