"""Maintenance and DETACH CONCURRENTLY beside sessions that hold locks. As PostgreSQL 15 answers."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

SCHEMA = """
CREATE TABLE t (id int) PARTITION BY RANGE (id);
CREATE TABLE a PARTITION OF t FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id);
CREATE TABLE a1 PARTITION OF a FOR VALUES FROM (0) TO (10);
CREATE TABLE b PARTITION OF t FOR VALUES FROM (10) TO (20);
CREATE TABLE o (id int);
INSERT INTO t VALUES (1), (11)
"""
ANALYZED = "SELECT relname, reltuples FROM pg_class WHERE relname IN ('t', 'a1', 'b', 'o')"


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run(SCHEMA)
    return made


@pytest.mark.parametrize("use", ["TABLE t", "LOCK ONLY t IN ACCESS SHARE MODE", "DELETE FROM t"])
def test_a_detach_waits_beyond_a_rollback_to_a_savepoint(user: User, use: str) -> None:
    user.run(f"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE o; SAVEPOINT s; SAVEPOINT u; {use}")
    detach = user.sessions.user().start("ALTER TABLE t DETACH PARTITION b CONCURRENTLY")
    for name in "uus":
        user.run(f"ROLLBACK TO {name}")
        assert not detach.done
        assert user.run("SELECT id FROM t ORDER BY 1") == [(1,), (11,)]
    user.run("COMMIT")
    assert detach.result() == "ALTER TABLE"
    assert user.run("TABLE t") == [(1,)]


def test_a_rollback_leaves_only_the_weakest_lock_on_a_leaving_partition(user: User) -> None:
    user.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE o; SAVEPOINT s; DELETE FROM t")
    user.sessions.user().start("ALTER TABLE t DETACH PARTITION b CONCURRENTLY")
    user.run("ROLLBACK TO s")
    held = "SELECT mode FROM pg_locks WHERE relation = 'b'::regclass AND pid = pg_backend_pid()"
    assert user.run(held) == [("AccessShareLock",)]


def test_a_leaving_partition_is_the_root_of_its_own_tree(user: User) -> None:
    other = user.sessions.user()
    other.run("BEGIN; TABLE t")
    user.sessions.user().start("ALTER TABLE t DETACH PARTITION a CONCURRENTLY")
    tree = "SELECT relid::text, parentrelid::text, level FROM pg_partition_tree('{}')"
    assert user.run(tree.format("t")) == [("t", None, 0), ("b", "t", 1)]
    assert user.run(tree.format("a")) == [("a", None, 0), ("a1", "a", 1)]
    assert user.run("SELECT pg_partition_ancestors('a1')::text") == [("a1",), ("a",)]
    assert user.run("SELECT pg_partition_root('a1')::text") == [("a",)]


@pytest.mark.parametrize(
    ("command", "verb"),
    [
        ("VACUUM (SKIP_LOCKED)", "vacuum"),
        ("VACUUM (SKIP_LOCKED, FULL)", "vacuum"),
        ("VACUUM (SKIP_LOCKED, ANALYZE)", "vacuum"),
        ("ANALYZE (SKIP_LOCKED)", "analyze"),
    ],
)
def test_only_named_tables_are_skipped_aloud(user: User, command: str, verb: str) -> None:
    user.sessions.user().run("BEGIN; LOCK o; LOCK a1 IN SHARE MODE")
    user.run(f"{command} o, a1, b")
    assert user.notices == [
        f'WARNING skipping {verb} of "{name}" --- lock not available' for name in ("o", "a1")
    ]
    user.run(f"{command} t")
    user.run(command)
    assert user.notices == []
    if "ANALYZE" in command:
        assert sorted(user.run(ANALYZED)) == [("a1", -1), ("b", 1), ("o", -1), ("t", 2)]


@pytest.mark.parametrize("command", ["ANALYZE", "VACUUM ANALYZE"])
def test_a_table_that_is_dropped_meanwhile_is_named(user: User, command: str) -> None:
    other = user.sessions.user()
    other.run("BEGIN; LOCK b IN SHARE MODE")
    waiting = user.start(f"{command} b, o")
    assert not waiting.done
    other.run("DROP TABLE b, o; COMMIT")
    waiting.result()
    verb = command.split(maxsplit=1)[0].lower()
    assert user.notices == [
        f'WARNING skipping {verb} of "{name}" --- relation no longer exists' for name in "bo"
    ]
