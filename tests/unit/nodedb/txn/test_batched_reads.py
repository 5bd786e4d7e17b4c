"""Reads over several groups: the answers of one node, in round trips that do not grow with rows."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

import pytest
from msgspec.structs import replace

from cluster.ids import VSHARD_COUNT
from nodedb.kv.leader import range_reads
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.range_reads import RangeReads
from nodedb.kv.log_commands import RowWrites
from nodedb.kv.requests import request as r
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.participants import Level
from nodedb.txn.rows.cursors.range_calls import RangeCalls
from sql.catalog.descriptor import Index, IndexKey
from sql.errors import CardinalityViolation, DivisionByZero, QueryCanceled
from sql.types.catalog import INT4, NUMERIC, TEXT
from tests.lib.catalog_fixture import make_table
from tests.lib.spread_rows import SpreadRows

if TYPE_CHECKING:
    from collections.abc import Iterator

SEED = 55


def index(table_id: int, index_id: int, *positions: int) -> Index:
    keys = tuple(IndexKey(position=each) for each in positions)
    return Index(id=table_id + 100 + index_id, name=f"i{index_id}", index_id=index_id, keys=keys)


OWNER = make_table(
    "owner", [("id", INT4), ("name", TEXT), ("n", INT4)], ["id"], table_id=20001, unique=[["name"]]
)
THING = make_table(
    "thing",
    [("code", TEXT), ("owner", INT4), ("size", INT4), ("price", NUMERIC)],
    ["code"],
    table_id=20002,
    indexes=[index(20002, 2, 1), index(20002, 3, 2, 1)],
)
PART = replace(
    make_table(
        "part", [("owner", INT4), ("id", INT4), ("n", INT4)], ["owner", "id"], table_id=20003
    ),
    distribute_by=(0,),
)
NOTE = replace(
    make_table(
        "note",
        [("id", INT4), ("name", TEXT), ("n", INT4)],
        ["id"],
        table_id=20004,
        unique=[["name"]],
    ),
    home=VSHARD_COUNT,
)
FILL = """\
insert into owner select g, 'o' || g, g % 7 from generate_series(1, 1100) g
insert into thing select 't' || g, g * 7 % 500, g % 13, g / 8.0 from generate_series(1, 1500) g
insert into part select g % 300, g, g % 5 from generate_series(1, 900) g
insert into note select g, 'n' || g, g % 3 from generate_series(1, 200) g"""
CHANGES = """\
delete from thing where owner % 9 = 2
update thing set size = size + 1, owner = owner + 1 where owner % 11 = 3
update thing set price = -price where owner % 5 = 0
insert into thing select 'u' || g, g % 40, g % 13, g from generate_series(1, 90) g
update owner set name = name || 'x' where id % 10 = 4
delete from owner where id % 10 = 7
delete from part where id % 4 = 1
insert into part select g % 30, -g, 9 from generate_series(1, 60) g
update note set n = 8 where id % 2 = 0"""


@pytest.fixture(scope="module")
def filled() -> SpreadRows:
    db = SpreadRows(OWNER, THING, PART, NOTE)
    for text in FILL.splitlines():
        db.alone(text)
    db.commit()
    return db


@pytest.fixture
def db(filled: SpreadRows) -> Iterator[SpreadRows]:
    yield filled
    filled.rollback()
    filled.level = Level.READ_COMMITTED
    filled.runner.memory_bytes, filled.on_trip = 1 << 30, lambda: None


def listed(count: int, form: str = "{}") -> str:
    return ", ".join(form.format(n) for n in range(1, count + 1))


def outer(count: int) -> str:
    return f"generate_series(1, {count}) g"


def fill_in(text: str, count: int) -> str:
    return text.format(
        ids=listed(count),
        names=listed(count, "'o{}'"),
        notes=listed(count, "'n{}'"),
        codes=listed(count, "'t{}'"),
        outer=outer(count),
    )


TRIPS = {
    "select * from owner where id in ({ids})": 1,
    "select * from owner where id in ({ids}) order by id desc": 1,
    "select * from thing where code in ({codes}) and size > 1": 1,
    "select * from owner where name in ({names})": 2,
    "select * from note where name in ({notes})": 1,
    "select * from thing where owner in ({ids})": 1,
    "select * from thing where owner in ({ids}) order by owner desc": 1,
    "select owner from thing where owner in ({ids})": 1,
    "select * from thing where owner in ({ids}) order by price desc limit 3": 1,
    "select * from part where owner in ({ids})": 1,
    "select n, count(*) from part where owner in ({ids}) group by n order by n": 1,
    "select g, (select count(*) from thing where owner = g) from {outer}": 1,
    "select g, (select sum(n) from part where owner = g) from {outer}": 1,
    "select g, (select n from owner where name = 'o' || g) from {outer}": 2,
    "select sum((select max(price) from thing where owner = g)) from {outer}": 1,
    "select g from {outer} order by (select n from owner where id = g), g": 1,
    "select g from {outer} where g < 0 or exists (select from thing where owner = g)": 1,
    "select g, random() < 2, array(select code from thing where owner = g) from {outer}": 1,
    "select g, 3 = any (select size from thing where owner = g) from {outer}": 1,
    "select g, (select n from owner where id = g), (select n from note where id = g) from {outer}": 2,
    "select * from {outer}, lateral"
    " (select * from thing where owner = g order by price desc limit 3) t": 1,
    "select * from {outer} left join lateral"
    " (select code, (select name from owner where id = size) from thing where owner = g) t on true": 2,
    "select g, (with recursive up(id, d) as (select g, 0 union all select"
    " (select n + 1 from owner where owner.id = up.id), d + 1 from up where d < 3)"
    " select array_agg(id) from up) from {outer}": 3,
}


@pytest.mark.quick_sample(7)
@pytest.mark.parametrize("text", TRIPS)
def test_round_trips_do_not_grow_with_the_rows(db: SpreadRows, text: str) -> None:
    for count in (3, 200):
        query = fill_in(text, count)
        expected = db.alone(query)
        assert expected
        assert db.spread(query) == expected
        assert 0 < db.trip_count <= TRIPS[text], count


def test_a_thousand_keys_are_one_request_for_each_group(db: SpreadRows) -> None:
    assert len(db.spread(f"select * from owner where id in ({listed(1000)})")) == 1000
    assert (db.trip_count, len(db.requests)) == (1, 3)
    assert sum(len(each.ranges) for each in db.requests) == 1000


@pytest.mark.parametrize(
    "text",
    [
        "select * from {outer}, lateral"
        " (select * from thing where owner = g % 250 order by price desc limit 2) t",
        "select * from {outer} left join lateral"
        " (select id from part where owner = nullif(g, 9) order by id desc limit 2) t on true",
        "select g, (select sum(price) from thing where owner = g and size <> g) from {outer}",
    ],
)
def test_lanes_look_their_keys_up_together(db: SpreadRows, text: str) -> None:
    query = fill_in(text, 300)
    assert db.spread(query) == db.alone(query)
    assert db.trip_count == 1
    assert max(len(each.parts) for each in db.requests) <= 3


def test_lanes_scan_if_their_keys_have_far_more_rows_than_estimated(db: SpreadRows) -> None:
    query = (
        f"select (select code from thing where size = g order by price limit 1) from {outer(12)}"
    )
    assert db.spread(query) == db.alone(query)
    assert [len(each.parts) for each in db.requests] == [1, 1, 1, 12, 12, 12]


def test_filters_and_first_rows_of_an_index_scan_are_left_to_the_groups(db: SpreadRows) -> None:
    query = f"select * from thing where owner in ({listed(50)})"
    assert len(db.spread(query)) == db.row_count == 150
    assert len(db.spread(f"{query} and price < 20")) == db.row_count < 30
    assert len(db.spread(f"{query} order by price limit 2")) == 2
    assert db.row_count == 6


@pytest.mark.thorough
def test_a_transaction_sees_its_own_writes(db: SpreadRows) -> None:
    for text in CHANGES.splitlines():
        db.alone(text)
    kinds = set()
    for text in TRIPS:
        query = fill_in(text, 30)
        assert db.spread(query) == db.alone(query), query
        kinds |= set(map(type, db.requests))
    assert kinds - {r.Read, r.Scan}


@pytest.mark.parametrize("has_written", [False, True])
def test_random_lists_and_limits_with_answers_that_end_early(
    db: SpreadRows, monkeypatch: pytest.MonkeyPatch, *, has_written: bool
) -> None:
    print("seed", SEED)
    rng = random.Random(SEED)
    for text in CHANGES.splitlines() if has_written else ():
        db.alone(text)
    for _ in range(40):
        monkeypatch.setattr(range_reads, "WORK_MAX", rng.choice((1, 100, 1 << 16)))
        keys = ", ".join(str(rng.randrange(520)) for _ in range(rng.choice((2, 20, 200))))
        order, limit = rng.choice(("", "desc")), rng.choice(("all", "1", "7", "100"))
        query = rng.choice(
            (
                f"select * from owner where id in ({keys}) order by id {order}",
                f"select * from thing where owner in ({keys}) and size <> 2 order by owner {order}",
                f"select * from thing where owner in ({keys}) order by price {order}",
                f"select * from thing where size in (1, 5, 6) and owner > 99 order by size {order}",
                f"select * from part where owner in ({keys}) order by owner {order}, id {order}",
                f"select count(*), sum(n) from part where owner in ({keys})",
                f"select g, (select sum(size) from thing where owner = g) from unnest('{{{keys}}}'::int[]) g",
            )
        )
        query += f" limit {limit}"
        assert db.spread(query) == db.alone(query), query


# Errors, and what PostgreSQL would not evaluate


def test_the_error_of_the_first_row_is_raised(db: SpreadRows) -> None:
    failing = "(select 1 / (n - 5) from owner where name = 'o' || g)"  # At 5, after two trips.
    several = "(select code from thing where owner = g and g > {})"
    with pytest.raises(DivisionByZero):
        db.spread(f"select {several.format(5)}, {failing} from {outer(20)}")
    with pytest.raises(CardinalityViolation):
        db.spread(f"select {several.format(3)}, {failing} from {outer(20)}")
    assert db.runner.memory.used_bytes == 0


def test_a_subquery_behind_a_guard_runs_only_for_the_rows_that_pass(db: SpreadRows) -> None:
    subquery = "(select 10 / n from owner where id = g)"
    query = f"select case when g % 7 <> 0 then {subquery} end from {outer(70)}"
    assert db.spread(query) == db.alone(query)
    assert (db.trip_count, db.row_count) == (1, 60)


def test_an_error_of_a_lateral_row_beyond_the_limit_is_not_raised(db: SpreadRows) -> None:
    right = "select 1 / (n - 3) from owner, generate_series(1, 600) where id = g offset 0"
    query = f"select * from {outer(9)}, lateral ({right}) t"
    assert db.spread(f"{query} limit 5") == db.alone(f"{query} limit 5")
    with pytest.raises(DivisionByZero):
        db.spread(query)


def test_a_volatile_subquery_runs_once_for_each_row_in_order(db: SpreadRows) -> None:
    query = f"select (select random() from owner where id = g) from {outer(10)}"
    assert db.spread(query) == db.alone(query)  # The seed is the same.
    assert db.trip_count == 10


def test_an_uncorrelated_subquery_in_lanes_runs_once(db: SpreadRows) -> None:
    query = f"select (select n + (select count(*) from note where n = 1) from owner where id = g) from {outer(50)}"
    assert db.spread(query) == db.alone(query)
    assert db.trip_count == 2


def test_equal_outer_values_that_look_different_stay_apart(db: SpreadRows) -> None:
    query = "select (select x::text from owner where id = x::int) from (values (1.0), (1.00)) v(x)"
    assert db.spread(query) == [("1.0",), ("1.00",)]


def test_lanes_make_way_where_memory_is_short(db: SpreadRows) -> None:
    inner = "select x from owner, generate_series(1, 300) x where id = g order by -x offset 0"
    for query in (
        f"select g, (select sum(x) from ({inner}) s) from {outer(40)}",
        f"select count(*) from {outer(40)}, lateral ({inner}) s",
    ):
        expected = db.alone(query)
        db.runner.memory_bytes = db.runner.memory.peak_bytes * 3 // 2
        assert db.spread(query) == expected
        db.runner.memory_bytes = 1 << 30


def test_a_cancel_ends_all_lanes(db: SpreadRows) -> None:
    db.on_trip = lambda: db.transaction.interrupts.interrupt(QueryCanceled("canceled"))
    with pytest.raises(QueryCanceled):
        db.spread(f"select (select n from owner where name = 'o' || g) from {outer(50)}")
    assert (db.trip_count, db.runner.memory.used_bytes) == (1, 0)


# The protocol's rules, each with its canary

BY_OWNER = "select code, price from thing where owner = 7"


def _row_of_owner_seven(db: SpreadRows) -> tuple[Any, int, bytes]:
    """Return the row, its vshard and its key."""
    row, codec = db.alone("select * from thing where owner = 7")[0], codec_of(THING)
    key = codec.key_of(row)
    return row, codec.vshard(key, row[:1]), key


@pytest.mark.parametrize("is_canary", [False, True])
def test_an_index_scan_waits_for_a_pending_write_of_only_the_row(
    monkeypatch: pytest.MonkeyPatch, *, is_canary: bool
) -> None:
    """Rule 102."""
    if is_canary:
        monkeypatch.setattr(RangeReads, "_settle_rows", _nothing)
    db = SpreadRows(THING)
    db.alone("insert into thing values ('a', 7, 1, 1)")
    db.commit()
    _, _, key = _row_of_owner_seven(db)
    leader = next(each for each in db.leaders.values() if each.node.group.newest(key))
    leader.ask(r.Read([key], db.timestamp))  # It begins its term.
    leader.leaseholder.pending.add(Pending(9, db.timestamp, [key], None, 0.0))
    db.alone("update thing set price = 2")
    _, vshard, _ = _row_of_owner_seven(db)
    write = vshard, key, db.transaction.buffer.writes[key][1]
    db.node.finish(db.node.transactions.commit(db.transaction))
    db.transaction = db.node.begin()
    reading = db.begin(BY_OWNER)
    db.run()
    leader.node.group.apply(RowWrites(db.timestamp, 9, [write]), 0)
    leader.leaseholder.pending.remove(9)
    db.run()
    assert reading.result() == [("a", 1 if is_canary else 2)]


async def _nothing(*_: object) -> None:
    pass


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.parametrize(
    "query",
    [
        "select * from owner where id in (1, 2, 3, 4, 5, 6)",
        "select (select count(*) from owner where id = g) from generate_series(1, 6) g",
    ],
)
def test_a_read_is_routed_again_after_a_move(
    monkeypatch: pytest.MonkeyPatch, query: str, *, is_canary: bool
) -> None:
    """Rule 103. The statement's node learns of the move only while its requests travel."""
    if is_canary:
        monkeypatch.setattr(RangeCalls, "still_hold", lambda *_: True)
    db = SpreadRows(OWNER)
    db.alone("insert into owner select g, 'o' || g, g from generate_series(1, 6) g")
    db.commit()
    db.cluster.vshard_groups = lambda: [1] * len(db.owners)

    def move() -> None:
        db.cluster.vshard_groups, db.cluster.routing_version = db.owners.copy, 2

    db.on_trip = move
    assert (db.spread(query) == db.alone(query)) != is_canary


@pytest.mark.parametrize("is_canary", [False, True])
def test_the_read_set_has_the_rows_that_a_group_has_filtered_out(
    db: SpreadRows, monkeypatch: pytest.MonkeyPatch, *, is_canary: bool
) -> None:
    """Rule 104: an update that makes such a row pass has to be a conflict."""
    if is_canary:
        monkeypatch.setattr(RangeCalls, "_record_rows", lambda *_: None)
    _, vshard, key = _row_of_owner_seven(db)
    db.level = Level.SERIALIZABLE
    assert db.spread(f"{BY_OWNER} and price < 0") == []
    assert db.row_count == 0
    assert db.participants.reads[db.owners[vshard]].find([key]) == (None if is_canary else key)


def test_the_read_set_of_lanes_has_their_keys_and_gaps_and_no_others(db: SpreadRows) -> None:
    db.level = Level.SERIALIZABLE
    db.spread(
        "select (select n from owner where id = g), (select count(*) from thing where owner = g)"
        " from unnest(array[5, 5000]) g"
    )
    reads = db.participants.reads.values()
    assert set().union(*(each.keys for each in reads)) == {
        codec_of(OWNER).rows.key((number,)) for number in (5, 5000)
    }
    entry = codec_of(THING).index_by_id[2].entries.key
    for each in reads:
        covered = [owner for owner in (4, 5, 6, 5000) if each.covers(entry((owner, "new")))]
        assert covered == [5, 5000]
