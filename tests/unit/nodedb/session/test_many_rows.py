"""Statements over several batches of rows: foreign keys, indexes, and what was deleted before."""

from __future__ import annotations

import pytest

from nodedb.derived.fill import snapshot
from nodedb.derived.index_build import stretch
from tests.unit.nodedb.session.session_world import Sessions, User

ROWS = 2500


def family(actions: str, *, is_indexed: bool = True) -> User:
    user = Sessions().user()
    user.run(
        f"CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p SELECT generate_series(1, {ROWS});"
        f"CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p {actions});"
        f"{'CREATE INDEX ON c (p);' if is_indexed else ''}"
        "INSERT INTO c SELECT id, id FROM p"
    )
    return user


@pytest.mark.thorough
@pytest.mark.parametrize("is_indexed", [True, False])
def test_actions_reach_every_child(*, is_indexed: bool) -> None:
    user = family("ON UPDATE CASCADE ON DELETE CASCADE", is_indexed=is_indexed)
    user.run("UPDATE p SET id = -id")
    assert user.run("SELECT count(*) FROM c WHERE p = -id") == [(ROWS,)]
    user.run("DELETE FROM p WHERE id <> -7")
    assert user.run("SELECT * FROM c") == [(7, -7)]


@pytest.mark.parametrize("timing", ["", "DEFERRABLE INITIALLY DEFERRED"])
def test_the_last_key_is_checked_too(timing: str) -> None:
    user = family(timing)
    assert user.fails("UPDATE c SET p = p + 1").startswith("23503")
    user.run(f"DELETE FROM c WHERE id < {ROWS}")
    assert user.fails("DELETE FROM p").startswith("23503")
    assert user.run(f"DELETE FROM p WHERE id < {ROWS}") == f"DELETE {ROWS - 1}"


def test_an_index_that_is_filled_in_its_order(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stretch, "UNORDERED_ROWS", 1)
    monkeypatch.setattr(snapshot, "SMALL_BYTES", 1 << 30)
    user = Sessions().user()
    user.run(
        "CREATE TABLE t (a text, b int, n numeric, d float8, PRIMARY KEY (a, b));"
        "INSERT INTO t SELECT 'k' || i % 7, i, nullif(i * 7919 % 2503, 5) / 10.0, i % 3"
        f" FROM generate_series(1, {ROWS}) i"
    )
    query = "SELECT a, b FROM t WHERE n > 100 ORDER BY n DESC"
    before = user.run(query)
    assert user.fails("CREATE UNIQUE INDEX ON t (d)").startswith("23505")
    user.run("CREATE UNIQUE INDEX by_n ON t (n DESC)")
    user.run("SET enable_seqscan = off")
    assert "by_n" in str(user.run(f"EXPLAIN {query}"))
    assert user.run(query) == before
    assert len(user.run("SELECT b FROM t WHERE n IS NULL")) == 1


def test_a_build_that_waits_for_a_row_shows_those_before_it_as_done() -> None:
    sessions = Sessions()
    holder, builder = sessions.user(), sessions.user()
    holder.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)")
    holder.run("BEGIN; SELECT FROM t WHERE id = 50 FOR UPDATE")
    build = builder.start("CREATE INDEX ON t (id DESC)")
    holder.pass_time(0.2)
    assert holder.run("SELECT tuples_done FROM pg_stat_progress_create_index") == [(49,)]
    holder.run("COMMIT")
    holder.pass_time(0.2)
    assert build.result() == "CREATE INDEX"


def test_rows_are_found_behind_and_among_replaced_entries() -> None:
    user = Sessions().user()
    user.run(
        "CREATE TABLE t (id int PRIMARY KEY, v int); CREATE INDEX ON t (v);"
        f"INSERT INTO t SELECT i, i FROM generate_series(1, {ROWS}) i"
    )
    for number in (1, 2, 3):
        user.run(f"UPDATE t SET v = v + {ROWS}")
        assert user.run("SELECT min(v) FROM t") == [(number * ROWS + 1,)]
    user.run("UPDATE t SET v = 900 WHERE id = 5")
    assert user.run("SELECT min(v), count(*) FROM t WHERE v < 5000") == [(900, 1)]
    user.run("DELETE FROM t")
    user.run("INSERT INTO t VALUES (1200, 1)")
    assert user.run("SELECT * FROM t") == [(1200, 1)]
