"""Searches that take pointers from earlier ones answer as scans do, whatever is written between."""

from __future__ import annotations

import random

import pytest

from nodedb.kv.caches import posting_cache
from tests.unit.nodedb.session.session_world import Sessions, User

SEED = 24
ROWS = 3000
COUNT = "SELECT count(*), sum(id), sum(n) FROM t WHERE "


def filled() -> tuple[Sessions, User, posting_cache.PostingCache]:
    sessions = Sessions()
    user = sessions.user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, v int[], n int DEFAULT 0)")
    user.run(f"INSERT INTO t SELECT i, ARRAY[i % 2, 10 + i % 40] FROM generate_series(1, {ROWS}) i")
    user.run("CREATE INDEX ON t USING gin (v)")
    return sessions, user, user.context.node.transactions.group.row_cache.postings


def searched(user: User, tags: str) -> None:
    by_scan = user.run(COUNT + f"v || 99 @> '{{{tags}}}'")
    assert user.run(COUNT + f"v @> '{{{tags}}}'") == by_scan


def test_the_second_search_keeps_a_token_and_only_its_own_writes_end_that() -> None:
    _, user, kept = filled()
    searched(user, "1")
    noted = kept.byte_count
    searched(user, "1")
    whole = kept.byte_count
    assert whole > noted + 100 * ROWS // 2
    user.run("INSERT INTO t VALUES (0, '{0}')")
    assert kept.byte_count == whole
    user.run("DELETE FROM t WHERE id = 1")
    assert kept.byte_count == 0


def test_a_common_token_beside_a_rare_one_is_read_to_its_end_in_time() -> None:
    _, user, kept = filled()
    for _ in range(12):
        searched(user, "1, 11")
    assert kept.byte_count > 100 * ROWS // 2


def test_an_older_snapshot_does_not_see_what_newer_ones_keep() -> None:
    sessions, old, _ = filled()
    new = sessions.user()
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
    before = old.run(COUNT + "v @> '{1}'")
    new.run("DELETE FROM t WHERE id < 100")
    for _ in range(3):
        assert old.run(COUNT + "v @> '{1}'") == before
        searched(new, "1")


def test_fetched_rows_are_kept_for_those_who_see_the_newest() -> None:
    sessions, old, _ = filled()
    new, kept = sessions.user(), old.context.node.transactions.group.row_cache
    query = "SELECT sum(n) FROM t WHERE v @> '{1}'"
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
    old.run(query)
    new.run("UPDATE t SET n = 1 WHERE id = 1")
    for _ in range(3):
        assert old.run(query) == [(0,)]
    assert kept.byte_count == 0
    for _ in range(3):
        assert (new.run(query), old.run(query)) == ([(1,)], [(0,)])
    assert kept.byte_count > 100 * ROWS // 2
    new.run("BEGIN; UPDATE t SET n = 2 WHERE id = 1")
    assert new.run(query) == [(2,)]
    new.run("COMMIT")
    assert new.run(query) == [(2,)]


def test_what_is_kept_counts_as_read_by_a_serializable_transaction() -> None:
    sessions, one, _ = filled()
    for _ in range(3):
        searched(one, "11")
    one.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
    one.run("SELECT count(*) FROM t WHERE v @> '{11}'")
    one.run("INSERT INTO t VALUES (-1, '{2}')")
    sessions.user().run("INSERT INTO t VALUES (-2, '{11}')")
    assert one.fails("COMMIT").startswith("40001")


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("pointers_max", [500, posting_cache.POINTERS_MAX])
def test_amid_writes_and_rollbacks(monkeypatch: pytest.MonkeyPatch, pointers_max: int) -> None:
    print("seed", SEED)
    monkeypatch.setattr(posting_cache, "POINTERS_MAX", pointers_max)
    chance = random.Random(SEED)
    sessions, writer, _ = filled()
    readers = [writer, sessions.user(), sessions.user()]
    for _ in range(12):
        readers[2].run("COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ")
        writer.run("BEGIN")
        tags = f"{chance.randrange(2)}, {chance.randrange(10, 13)}"
        change = f"UPDATE t SET v = '{{{tags}}}' WHERE id = {chance.randrange(ROWS)}"
        change = chance.choice((change, "UPDATE t SET n = n + 1 WHERE id < 50"))
        for step in (change, chance.choice(("COMMIT", "ROLLBACK"))):
            for _ in range(4):
                searched(chance.choice(readers), chance.choice(("0", "1", "1, 11", "0, 12")))
            writer.run(step)
