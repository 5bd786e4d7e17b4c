"""What a feed makes of SQL on a standalone node."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from nodedb.derived.feed import net_effect
from nodedb.derived.feed.events import ChangedRow, FeedBegin
from nodedb.derived.feed.lsn import lsn_of
from nodedb.derived.feed.rows import CHUNKS_AT_ONCE
from nodedb.kv.changes import journal
from nodedb.storage.codecs.long_values import CHUNK_BYTES
from sql.errors import SqlError
from tests.unit.nodedb.derived.feed.followers import Follower, as_text
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from collections.abc import Callable

LONG = 300_000


def follower_of(user: User, process_id: int = 4711) -> Follower:
    slots = user.sessions.manager.slots
    return Follower(slots, user.pass_time, user.context.database_id, process_id)


@pytest.fixture
def user() -> User:
    user = Sessions(max_slot_wal_keep_size="8", max_replication_slots="3").user()
    user.run("CREATE TABLE t (a int PRIMARY KEY, b text); INSERT INTO t VALUES (1, 'x')")
    return user


@pytest.fixture
def follower(user: User) -> Follower:
    follower = follower_of(user)
    follower.create()
    return follower


@pytest.fixture
def without_records(monkeypatch: pytest.MonkeyPatch) -> None:
    """Commit as a cluster below version 14 does."""
    monkeypatch.setattr("nodedb.kv.metadata.state.has_decoding_slot", lambda _: False)


def failure(work: Callable[[], object]) -> str:
    with pytest.raises(SqlError) as raised:
        work()
    return f"{raised.value.sqlstate} {raised.value.message}"


def clear_dropped(user: User) -> None:
    group = user.sessions.node.transactions.group
    while group.clearing:
        group.collect(b"\0", 1000)


@pytest.mark.usefixtures("without_records")
def test_commits_come_whole_in_order_and_as_their_net_effect(
    user: User, follower: Follower
) -> None:
    other = user.sessions.user()
    user.run("CREATE TABLE unwanted (a int)")
    user.run("BEGIN; INSERT INTO t VALUES (2, 'a'), (3, 'b'); UPDATE t SET b = 'c' WHERE a = 2")
    other.run("INSERT INTO t VALUES (4, 'first')")
    other.run("INSERT INTO unwanted VALUES (1)")
    other.run("BEGIN; INSERT INTO t VALUES (5, 'never'); ROLLBACK")
    user.run("DELETE FROM t WHERE a IN (3, 4); UPDATE t SET b = 'y' WHERE a = 1; COMMIT")
    user.run("UPDATE t SET a = 9 WHERE a = 1")
    expected = ["t >4,first", "t 4,first>; t 1,x>1,y; t >2,c", "t 1,y>; t >9,y"]
    assert follower.commits(confirms=False) == expected
    assert follower.commits() == expected
    assert follower.commits() == []


def test_it_goes_on_behind_what_was_confirmed_or_asked_for(user: User, follower: Follower) -> None:
    for number in (2, 3, 4):
        user.run(f"INSERT INTO t VALUES ({number})")
    feed = follower.open()
    first, second, _ = (each for each in follower.read(feed) if isinstance(each, FeedBegin))
    feed.confirm(second.commit_lsn)
    follower.finish(feed.close())
    assert follower.slots.find("s").confirmed >= first.end_lsn // lsn_of(1)
    assert follower.commits(confirms=False) == ["t >3,None", "t >4,None"]
    assert as_text(follower.read(follower.open(start_lsn=second.end_lsn))) == ["t >4,None"]


def test_a_position_in_the_future_spoils_no_other_slot(user: User, follower: Follower) -> None:
    feed = follower.open(start_lsn=1 << 63)
    assert follower.read(feed) == []
    feed.confirm(1 << 63)
    follower.finish(feed.close())
    user.pass_time(2)
    user.run("INSERT INTO t VALUES (2)")
    assert follower.commits() == ["t >2,None"]


def test_rows_have_the_definition_of_their_time(user: User, follower: Follower) -> None:
    for statement in (
        "INSERT INTO t VALUES (2, '7')",
        "ALTER TABLE t ADD c int DEFAULT 5",
        "UPDATE t SET b = '8' WHERE a = 1",
        "ALTER TABLE t ALTER b TYPE numeric USING b::int / 2.0::numeric(2, 1)",
        "ALTER TABLE t DROP b",
        "ALTER TABLE t RENAME TO u",
        "DELETE FROM u WHERE a = 2",
        "DROP TABLE u",
        "CREATE TABLE t AS SELECT 'new' AS z",
    ):
        user.run(statement)
    clear_dropped(user)
    assert follower.commits() == ["t >2,7", "t 1,x,5>1,8,5", "u 2,5>", "t >new"]
    user.run("DROP TABLE t")
    follower.commits()
    assert user.sessions.node.metadata.past.byte_count == 0


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.usefixtures("without_records")
def test_a_row_lacks_the_column_that_its_transaction_added_later(
    user: User, follower: Follower, is_first: bool
) -> None:
    if not is_first:
        user.run("INSERT INTO t VALUES (9)")
    user.run(
        "UPDATE t SET b = 'y' WHERE a = 1; INSERT INTO t VALUES (2, 'before'), (3, 'both');"
        "ALTER TABLE t ADD c int DEFAULT 5;"
        "INSERT INTO t VALUES (4, 'after'); UPDATE t SET c = 6 WHERE a = 3"
    )
    user.run("INSERT INTO t VALUES (5); ALTER TABLE t ADD d int DEFAULT 7; CREATE INDEX ON t (d)")
    assert follower.commits()[-2:] == [
        "t 1,x>1,y; t >2,before; t >3,both,6; t >4,after,5",
        "t >5,None,5,7",
    ]


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ("TRUNCATE t", "truncate t"),
        ("INSERT INTO t VALUES (2); TRUNCATE t; INSERT INTO t VALUES (3)", "truncate t; t >3,None"),
        ("SAVEPOINT s; TRUNCATE t; ROLLBACK TO s; INSERT INTO t VALUES (2)", "t >2,None"),
        ("ALTER TABLE t ALTER a TYPE bigint", None),
        (
            "INSERT INTO t VALUES (2, 'a'); ALTER TABLE t ALTER b TYPE int USING ascii(b);"
            " UPDATE t SET b = 0 WHERE a = 2; DELETE FROM t WHERE a = 1; INSERT INTO t VALUES (3)",
            "t >2,a; t 1,120>; t 2,97>2,0; t >3,None",
        ),
        (
            "ALTER TABLE t ALTER a TYPE bigint; UPDATE t SET b = '5';"
            " ALTER TABLE t ALTER b TYPE int USING b::int + 1; UPDATE t SET b = b + 1",
            "t 1,x>1,5; t 1,6>1,7",
        ),
        (
            "TRUNCATE t; INSERT INTO t VALUES (2); ALTER TABLE t ALTER a TYPE bigint",
            "truncate t; t >2,None",
        ),
        ("ALTER TABLE t ALTER a TYPE bigint; INSERT INTO t VALUES (2); TRUNCATE t", "truncate t"),
        (
            "CREATE TABLE n (a int); INSERT INTO n VALUES (1); ALTER TABLE n ADD PRIMARY KEY (a)",
            "n >1",
        ),
    ],
)
@pytest.mark.usefixtures("without_records")
def test_new_storage(user: User, follower: Follower, statements: str, expected: str | None) -> None:
    user.run(f"BEGIN; {statements}; COMMIT")
    clear_dropped(user)
    assert follower.commits() == ([expected] if expected else [])


def test_a_value_of_more_chunks_than_are_read_at_once(user: User, follower: Follower) -> None:
    value = random.Random(1).randbytes(CHUNKS_AT_ONCE * CHUNK_BYTES).hex()
    user.run("ALTER TABLE t ALTER b SET STORAGE EXTERNAL")
    user.copy_in("COPY t FROM STDIN", f"2\t{value}\n")
    assert [e.new for e in follower.events() if isinstance(e, ChangedRow)] == [(2, value)]


def test_long_values_outlive_their_rows_and_their_table(user: User) -> None:
    user.run(f"ALTER TABLE t ADD c int; UPDATE t SET b = repeat('p', {LONG}), c = 0")
    user.run(f"INSERT INTO t VALUES (2, repeat('é', {LONG}), 0)")
    follower = follower_of(user)
    follower.create()
    user.run("UPDATE t SET c = 1")
    user.run(f"UPDATE t SET b = repeat('q', {LONG}) WHERE a = 1")
    user.run("ALTER TABLE t ALTER c TYPE bigint; UPDATE t SET b = 'short' WHERE a = 2")
    user.run("DROP TABLE t")
    clear_dropped(user)
    found = [(e.old[1], e.new[1]) for e in follower.events() if isinstance(e, ChangedRow)]
    p, q, e = "p" * LONG, "q" * LONG, "é" * LONG
    assert found == [(p, p), (e, e), (p, q), (e, "short")]
    for _ in range(20):
        user.pass_time(0.1)
    assert follower.kept_bytes() == 0


@pytest.mark.parametrize("held_bytes", [net_effect.HELD_BYTES_MAX, 20_000, 2000])
@pytest.mark.usefixtures("without_records")
def test_no_unique_key_is_ever_taken_twice(
    user: User, follower: Follower, held_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(net_effect, "HELD_BYTES_MAX", held_bytes)
    monkeypatch.setattr(journal, "PAGE_ENTRIES", 7)
    seed = random.randrange(1 << 30)
    print("seed", seed)
    chance, copy = random.Random(seed), {}
    user.run("CREATE TABLE u (a int PRIMARY KEY, b int UNIQUE, c text)")
    user.run("CREATE UNIQUE INDEX ON u (lower(c))")
    for spread in (60, 70, 400, 60):
        keys, values = chance.sample(range(70), 60), chance.sample(range(spread), 60)
        texts = list(range(70))
        texts[3], texts[4] = chance.sample((3, 4), 2)
        rows = ", ".join(f"({a}, {b}, 'X{texts[a]}')" for a, b in zip(keys, values, strict=True))
        user.run(f"DELETE FROM u; INSERT INTO u VALUES {rows}")
        for change in follower.events()[1:-1]:
            if change.old is not None:
                assert copy.pop(change.old[0]) == change.old
            if change.new is not None:
                assert all(change.new[at] != row[at] for row in copy.values() for at in (0, 1, 2))
                copy[change.new[0]] = change.new
        assert sorted(copy.values()) == user.run("SELECT * FROM u ORDER BY a")


@pytest.mark.parametrize(("held_bytes", "step"), [(net_effect.HELD_BYTES_MAX, 1), (2000, 1000)])
@pytest.mark.usefixtures("without_records")
def test_updates_stay_updates_unless_they_go_round(
    user: User, held_bytes: int, step: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(net_effect, "HELD_BYTES_MAX", held_bytes)
    user.run("CREATE TABLE u (a int PRIMARY KEY, b int UNIQUE DEFERRABLE)")
    user.run("INSERT INTO u SELECT g, g FROM generate_series(1, 50) g")
    follower = follower_of(user)
    follower.create()
    user.run(f"UPDATE u SET b = b + {step}")
    changes = follower.events()[1:-1]
    assert sorted((c.old[1], c.new[1]) for c in changes) == [(n, n + step) for n in range(1, 51)]
    user.run(f"UPDATE u SET b = 3 + 2 * {step} - b WHERE a < 3")
    one, two = 1 + step, 2 + step
    assert follower.commits() == [f"u 1,{one}>; u 2,{two}>2,{one}; u >1,{two}"]


def test_a_large_commit_comes_in_bounded_batches(user: User, follower: Follower) -> None:
    user.run("INSERT INTO t SELECT generate_series(2, 10001)")
    feed, sizes = follower.open(), []
    while batch := follower.finish(feed.read()):
        sizes.append(len(batch))
    assert sum(sizes) == 10_002
    assert max(sizes) <= 512


def test_a_slot_that_keeps_too_much_is_lost_and_others_go_on(
    user: User, follower: Follower
) -> None:
    user.run("ALTER TABLE t ALTER b SET STORAGE EXTERNAL")
    follower.create("keen")
    feed = follower.open()
    for number in range(2, 8):
        user.run(
            f"INSERT INTO t SELECT {number} * 100 + g, repeat('x', 200000)"
            " FROM generate_series(1, 10) g"
        )
        assert len(follower.events("keen")) == 12
        for _ in range(30):
            user.pass_time(0.1)
        assert follower.kept_bytes() <= 8 << 20
    assert [slot.is_lost for slot in follower.slots.all()] == [False, True]
    lost = '55000 cannot read from logical replication slot "s"'
    assert failure(lambda: follower.read(feed)) == lost
    follower.finish(feed.close())
    assert failure(follower.open) == lost


def test_a_gap_in_a_journal_is_not_blamed_on_the_slots_size(user: User, follower: Follower) -> None:
    user.run("UPDATE t SET b = 'y'")
    group = user.sessions.node.transactions.group
    group.journal.floor = group.last_timestamp  # As after a commit whose old row was damaged.
    with pytest.raises(SqlError, match='cannot read from logical replication slot "s"') as raised:
        follower.events()
    assert raised.value.sqlstate == "55000"
    assert raised.value.detail == "A data group's journal lacks changes that this slot needs."


def test_a_slot_is_lost_when_nobody_has_used_it_for_too_long() -> None:
    user = Sessions(idle_replication_slot_timeout="5").user()
    user.sessions.node.replicator.now = user.sessions.node.timers.monotonic
    user.run("SET nodedb.postgres_version = 18")
    follower = follower_of(user)
    for name in ("forgotten", "polled", "s"):
        follower.create(name)
    follower.open()
    for reason in (None, None, "idle_timeout", "idle_timeout"):
        follower.events("polled")
        for _ in range(22):
            user.pass_time(0.1)
        rows = user.run("SELECT invalidation_reason FROM pg_replication_slots ORDER BY slot_name")
        assert rows == [(reason,), (None,), (None,)]
    assert failure(lambda: follower.events("forgotten")).startswith("55000")


def test_without_slots_nothing_is_kept(user: User, follower: Follower) -> None:
    user.run("UPDATE t SET b = 'y'; CREATE TABLE u ()")
    assert follower.kept_bytes() > 0
    follower.drop()
    user.pass_time(1)
    user.run("UPDATE t SET b = 'z'; DROP TABLE u")
    assert follower.kept_bytes() == user.sessions.node.metadata.past.byte_count == 0
    follower.create()
    user.run("DELETE FROM t")
    assert follower.commits() == ["t 1,z>"]


def test_one_consumer_at_a_time(user: User, follower: Follower) -> None:
    other, feed = follower_of(user, 12), follower.open()
    in_use = '55006 replication slot "s" is active for PID 4711'
    assert failure(other.open) == failure(other.drop) == in_use
    follower.finish(feed.close())
    other.drop()
    assert failure(follower.open) == '42704 replication slot "s" does not exist'


def test_slots_go_with_their_session_or_database(user: User, follower: Follower) -> None:
    other = user.sessions.user()
    mine = follower_of(other, other.context.process_id)
    mine.create("brief", is_temporary=True)
    user.run("CREATE DATABASE d")
    mine.database_id = user.sessions.node.metadata.catalog.database("d").id
    mine.create("elsewhere")
    assert failure(lambda: mine.create("s")) == '42710 replication slot "s" already exists'
    assert failure(lambda: mine.create("more")) == "53400 all replication slots are in use"
    assert failure(lambda: follower.open("elsewhere")).startswith("55000")
    assert failure(lambda: follower.open("brief")).startswith("55006")
    other.close()
    user.run("DROP DATABASE d")
    assert [slot.name for slot in follower.slots.all()] == ["s"]
    user.pass_time(1)
    assert list(user.sessions.node.metadata.cluster.slots) == ["s"]


def test_a_truncate_does_not_slip_past_a_slot_made_amid_its_commit(
    user: User, monkeypatch: pytest.MonkeyPatch
) -> None:
    manager, follower = user.sessions.node.transactions, follower_of(user)
    prepare_commit = type(manager).prepare_commit

    async def slowly(self: object, transaction: object) -> None:
        await manager.pause(5)
        await prepare_commit(self, transaction)

    user.run("BEGIN; TRUNCATE t")
    monkeypatch.setattr(type(manager), "prepare_commit", slowly)
    commit = user.start("COMMIT")
    follower.create()
    user.pass_time(5)
    assert commit.error.sqlstate == "40001"
    monkeypatch.undo()
    assert user.run("SELECT a FROM t") == [(1,)]
