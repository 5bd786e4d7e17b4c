"""Every way to run a statement on one row takes the locks, rights and counts that operators do."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from nodedb.kv.locks.table import ROW_EXCLUSIVE
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.block import TransactionBlock
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.txn.simulation import Task

SCHEMA = """
CREATE TABLE t (id int PRIMARY KEY, n int);
CREATE VIEW v AS SELECT * FROM t;
CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (5);
CREATE TABLE high PARTITION OF p FOR VALUES FROM (5) TO (10);
INSERT INTO t VALUES (7, 0);
INSERT INTO p VALUES (1, 0), (7, 0);
"""
READ, UPDATE = "SELECT n FROM {} WHERE id = 7", "UPDATE {} SET n = n + 1 WHERE id = 7"
WAYS = ("point plan", "fast path", "program")
_LOCKS = (
    "SELECT relname, mode FROM pg_locks JOIN pg_class c ON c.oid = relation"
    " WHERE relkind <> 'i' AND relnamespace = 'public'::regnamespace ORDER BY 1, 2"
)
_COUNTS = "SELECT relname, idx_scan, idx_tup_fetch, n_tup_upd FROM pg_stat_user_tables ORDER BY 1"
SESSION = Path(__file__).parents[5] / "nodedb/session"
_DECIDING = re.compile(
    r"checked_privileges|check_privileges|ensure_free_space|settings\.is_read_only|may_serve"
    r"|ACCESS_SHARE|ROW_SHARE|\.is_free|has_snapshot|store_at|\.catch_up|\.tally\("
)


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run(SCHEMA)
    return user


def _run(user: User, way: str, text: str) -> None:
    if way == "operators":
        user.run(text.replace("id = 7", "id BETWEEN 7 AND 7"))
    elif way == "program":
        user.run(f"DO $$ BEGIN {text.replace('SELECT', 'PERFORM')}; END $$")
    elif way == "point plan":
        user.run(text)
    else:
        fast = user.session.fast_path("q")
        outcome = fast.run([], ())
        if isinstance(outcome, Waiter):
            user.sessions.node.timers.run()
            outcome = fast.finish()
        assert outcome is True


def _warm(user: User, text: str) -> None:
    user.prepare(text, "q")
    user.execute(name="q")
    user.sync()


def _locks(user: User, way: str, text: str) -> Any:
    user.run("BEGIN")
    _run(user, way, text)
    locks = user.sessions.user().run(_LOCKS)
    user.run("ROLLBACK")
    return locks


def _counts(user: User, way: str, text: str) -> Any:
    user.run("SELECT pg_stat_reset()")
    _run(user, way, text)
    return user.run(_COUNTS)


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("relation", ["t", "v"])
@pytest.mark.parametrize(
    ("statement", "mode"), [(READ, "AccessShareLock"), (UPDATE, "RowExclusiveLock")]
)
def test_a_block_locks_the_table_and_its_view(user, way, relation, statement, mode) -> None:
    text = statement.format(relation)
    _warm(user, text)
    expected = [(name, mode) for name in sorted({"t", relation})]
    assert _locks(user, way, text) == _locks(user, "operators", text) == expected


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("relation", ["t", "p"])
@pytest.mark.parametrize("statement", [READ, UPDATE])
def test_a_lookup_counts_for_the_table_that_has_the_row(user, way, relation, statement) -> None:
    text = statement.format(relation)
    _warm(user, text)
    counted = [row for row in _counts(user, way, text) if any(row[1:])]
    assert counted == [("t" if relation == "t" else "high", 1, 1, int(statement == UPDATE))]


@pytest.mark.parametrize("way", [*WAYS, "operators"])
def test_a_read_only_block_writes_a_temporary_table_through_its_view(user, way) -> None:
    user.run(
        "CREATE TEMP TABLE own (id int PRIMARY KEY, n int); INSERT INTO own VALUES (7, 0);"
        "CREATE TEMP VIEW of_own AS SELECT * FROM own; CREATE TEMP VIEW of_t AS SELECT * FROM t"
    )
    _warm(user, UPDATE.format("of_own"))
    user.run("BEGIN READ ONLY")
    _run(user, way, UPDATE.format("of_own"))
    assert user.run("SELECT n FROM own") == [(2,)]
    assert user.fails(UPDATE.format("of_t")).startswith("25006")


def test_a_read_by_key_waits_no_longer_than_the_present_lock_timeout(user) -> None:
    other = user.sessions.user()
    other.run("BEGIN; LOCK t")
    user.run("BEGIN")
    user.run("SET lock_timeout = '1s'")
    task = user.start(READ.format("t"))
    user.pass_time(2)
    assert getattr(task.error, "sqlstate", None) == "55P03"


@pytest.mark.parametrize(
    ("change", "text"),
    [
        ("ALTER TABLE t ADD x int", "SELECT * FROM t WHERE id = 7"),
        ("ALTER TABLE p ADD x int", "SELECT * FROM p WHERE id = 7"),
        ("ALTER TABLE p ADD x int", "UPDATE p SET n = 0 WHERE id = 7 RETURNING *"),
        ("ALTER TABLE child ADD x int", "INSERT INTO child VALUES (7, 0) RETURNING *"),
        ("CREATE OR REPLACE VIEW v AS SELECT *, NULL::int FROM t", "SELECT * FROM v WHERE id = 7"),
    ],
)
def test_a_simple_query_shows_the_column_that_it_has_waited_for(user, change, text) -> None:
    other = user.sessions.user()
    other.run("CREATE TABLE child (id int PRIMARY KEY REFERENCES t, n int)")
    other.run(f"BEGIN; {change}")
    task = user.start(text)
    other.run("COMMIT")
    assert task.result() == [(7, 0, None)]


def test_reads_of_a_partition_share_a_snapshot_until_the_sync(user) -> None:
    other = user.sessions.user()
    user.run("SET default_transaction_isolation = 'repeatable read'")
    user.prepare(READ.format("p"), "q")
    assert user.execute(name="q") == [(0,)]
    other.run(UPDATE.format("p"))
    assert user.execute(name="q") == [(0,)]
    assert other.run(_LOCKS) == [("high", "AccessShareLock"), ("p", "AccessShareLock")]
    user.sync()
    assert user.execute(name="q") == [(1,)]


@pytest.mark.parametrize("relation", ["t", "p"])
def test_only_the_last_read_of_a_query_does_without_a_transaction(user, relation) -> None:
    for is_last, state in ((True, "idle"), (False, "implicit")):
        (statement,) = user.session.simple_statements(READ.format(relation))
        with patch.object(TransactionBlock, "commit", side_effect=AssertionError):
            task = Task(user.session.execute_simple(statement, is_last=is_last))
        assert (list(task.result().rows), user.context.block.state) == ([(0,)], state)


def test_a_repeated_read_with_a_null_key_counts_a_scan(user) -> None:
    """PostgreSQL 15 does that under a generic plan. PostgreSQL 18 counts none."""
    user.prepare("SELECT n FROM t WHERE id = $1", "q")
    user.run("SELECT pg_stat_reset()")
    assert user.execute(None, name="q") == []
    user.sync()
    assert ("t", 1, 0, 0) in user.run(_COUNTS)
    fast = user.session.fast_path("q")
    assert (fast.run([None], ()), fast.tag) == (True, "SELECT 0")
    assert ("t", 2, 0, 0) in user.run(_COUNTS)


@pytest.mark.parametrize("way", ["point plan", "fast path"])
def test_a_block_that_writes_a_partition_locks_its_parent(user, way) -> None:
    text = UPDATE.format("p")
    _warm(user, text)
    assert _locks(user, way, text) == [("high", "RowExclusiveLock"), ("p", "RowExclusiveLock")]


def test_a_fast_write_to_a_partition_locks_its_parent_until_it_has_committed(user) -> None:
    [(parent,)] = user.run("SELECT 'p'::regclass::oid")
    _warm(user, UPDATE.format("p"))
    fast, locks = user.session.fast_path("q"), user.sessions.node.transactions.locks
    assert isinstance(fast.run([], ()), Waiter)
    assert locks.holds(user.context.block.transaction, parent, ROW_EXCLUSIVE)
    user.sessions.node.timers.run()
    assert fast.finish() is True
    assert user.run(_LOCKS) == []


def test_a_fast_write_to_a_partition_falls_back_while_its_parent_is_locked(user) -> None:
    other = user.sessions.user()
    _warm(user, UPDATE.format("p"))
    other.run("BEGIN; LOCK ONLY p IN SHARE MODE")
    assert user.session.fast_path("q").run([], ()) is None
    assert user.context.block.state == "idle"
    assert other.run(_LOCKS) == [("p", "ShareLock")]
    assert other.run(READ.format("p")) == [(1,)]


def test_no_way_decides_for_itself() -> None:
    ways = [*SESSION.glob("fast_path/*.py"), *SESSION.glob("programs/nested_p*.py")]
    ways += [SESSION / f"execution/{name}.py" for name in ("point", "compiled")]
    found = {
        f"{path.name}: {word}" for path in ways for word in _DECIDING.findall(path.read_text())
    }
    assert not found, "ask nodedb.session.execution.admission or counting"


def _repeat(user: User, text: str, count: int) -> None:
    """Run a statement by itself, on the fast path wherever that takes it."""
    user.prepare(text, "q")
    for _ in range(count):
        fast = user.session.fast_path("q")
        outcome = None if fast is None else fast.run([], ())
        if isinstance(outcome, Waiter):
            user.sessions.node.timers.run()
            outcome = fast.finish()
        if outcome is None:
            user.execute(name="q")
            user.sync()


_CALLING = {
    "read": ("", "SELECT {} FROM t WHERE id = 7"),
    "condition": ("", "SELECT n FROM t WHERE id = 7 AND {} IS NOT NULL"),
    "partition": ("", "SELECT {} FROM p WHERE id = 7"),
    "write": ("", "UPDATE t SET n = 1 WHERE id = 7 RETURNING {}"),
    "check": ("ALTER TABLE t ADD CHECK ({} IS NOT NULL) NOT VALID", UPDATE.format("t")),
    "domain": (
        "CREATE DOMAIN d AS int CHECK ({} IS NOT NULL)",
        "SELECT n::d FROM t WHERE id = 7",
    ),
}


@pytest.mark.parametrize("place", _CALLING)
def test_a_local_setting_ends_with_a_repeated_statement(user, place) -> None:
    setup, text = (each.format("set_config('app.tenant', '42', true)") for each in _CALLING[place])
    user.run(f"SET app.tenant = 'none'; {setup}")
    _repeat(user, text, 6)
    assert user.run("SHOW app.tenant") == [("none",)]


@pytest.mark.parametrize("place", _CALLING)
def test_a_repeated_statement_sends_each_notification(user, place) -> None:
    setup, text = (each.format("pg_notify('c', 'x')::text") for each in _CALLING[place])
    listener = user.sessions.user()
    listener.run(f"LISTEN c; {setup}")
    _repeat(user, text, 6)
    assert len(listener.context.channels.waiting) == 6


_VOLATILE = "CREATE FUNCTION f() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN {}; END $$"


@pytest.mark.parametrize("place", _CALLING)
def test_a_volatile_routine_that_only_computes_keeps_the_fast_path(user, place) -> None:
    setup, text = (each.format("f()") for each in _CALLING[place])
    user.run(f"{_VOLATILE.format('1')}; {setup}")
    _warm(user, text)
    _run(user, "fast path", text)


@pytest.mark.parametrize("place", _CALLING)
def test_a_local_setting_of_a_routine_ends_with_a_repeated_statement(user, place) -> None:
    setup, text = (each.format("f()") for each in _CALLING[place])
    user.run(_VOLATILE.format("set_config('app.tenant', '42', true)"))
    user.run(f"SET app.tenant = 'none'; {setup}")
    _repeat(user, text, 6)
    assert user.run("SHOW app.tenant") == [("none",)]
