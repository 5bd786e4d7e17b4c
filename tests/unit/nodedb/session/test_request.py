"""What is timed, counted and logged of a client's requests."""

from __future__ import annotations

import logging

import pytest

from nodedb.session.context.progress import Sleeping
from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    return Sessions().user()


def calls_of(user: User, text: str) -> int:
    found = user.run(f"SELECT calls FROM pg_stat_statements WHERE query = '{text}'")
    assert isinstance(found, list)
    return found[0][0] if found else 0


def test_statements_are_counted_by_their_texts(user: User) -> None:
    for _ in range(3):
        user.run("SHOW work_mem")
    assert calls_of(user, "SHOW work_mem") == 3
    user.run("SHOW work_mem; SHOW geqo")
    assert calls_of(user, "SHOW work_mem") == 4, "each of one text by itself"
    user.run("SELECT 1 + 7")
    user.run("SELECT 1 + 8")
    assert calls_of(user, "SELECT $1 + $2") == 2, "whatever the literals"


def test_a_statement_has_its_time(user: User) -> None:
    user.run("SET statement_timeout = 1000")
    task = user.start("SELECT pg_sleep(5)")
    assert (user.context.is_running, bool(user.context.attached.find(Sleeping))) == (True, True)
    user.pass_time(1.1)
    assert task.error is not None
    assert str(task.error) == "canceling statement due to statement timeout"
    assert not user.context.is_running
    user.pass_time(2)
    assert user.run("SHOW statement_timeout") == [("1s",)], "the timer is for one statement"


def test_a_cancellation_that_comes_too_late_is_forgotten(user: User) -> None:
    user.context.cancel()
    assert user.context.interrupts.pending is None, "nothing runs"
    task = user.start("SELECT pg_sleep(5)")
    user.context.cancel()
    user.pass_time(0)
    assert str(task.error) == "canceling statement due to user request"
    assert user.run("SELECT 1") == [(1,)]


@pytest.mark.parametrize(
    ("variable", "before", "sqlstate"),
    [
        ("idle_session_timeout", "SELECT 1", "57P05"),
        ("idle_in_transaction_session_timeout", "BEGIN", "25P03"),
    ],
)
def test_a_silent_client_is_let_go(user: User, variable: str, before: str, sqlstate: str) -> None:
    user.run(f"SET {variable} = 1000")
    user.run(before)
    user.pass_time(0.9)
    user.run("SELECT 1")
    user.pass_time(0.9)
    assert not user.sessions.ended, "it has said something meanwhile"
    user.pass_time(0.2)
    ((process_id, error),) = user.sessions.ended
    assert (process_id, error.sqlstate) == (user.context.process_id, sqlstate)


def test_the_log_has_what_it_is_asked_for(user: User, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "nodedb.statements")
    user.run("CREATE TABLE t (a int)")
    user.run("SET log_statement = 'mod'")
    caplog.clear()
    user.run("SELECT 1")
    user.run("INSERT INTO t VALUES (1)")
    user.prepare("INSERT INTO t VALUES ($1)", "s")
    user.execute("5", name="s")
    user.sync()
    assert caplog.messages == [
        "statement: INSERT INTO t VALUES (1)",
        "execute s: INSERT INTO t VALUES ($1)  DETAIL: parameters: $1 = '5'",
    ]


def test_a_statement_that_was_logged_has_only_its_duration(
    user: User, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "nodedb.statements")
    user.run("SET log_min_duration_statement = 0")
    caplog.clear()
    user.run("SHOW work_mem")
    assert caplog.messages == ["duration: 0.000 ms  statement: SHOW work_mem"]
    user.run("SET log_statement = 'all'")
    caplog.clear()
    user.run("SHOW work_mem")
    assert caplog.messages == ["statement: SHOW work_mem", "duration: 0.000 ms"]


def test_no_password_is_logged(user: User, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "nodedb.statements")
    user.run("SET log_statement = 'all'; SET log_min_error_statement = 'error'")
    user.run("CREATE ROLE r PASSWORD 'secret'")
    user.fails("CREATE ROLE r PASSWORD 'secret'")
    assert sum("CREATE ROLE r" in line for line in caplog.messages) == 3
    assert "secret" not in caplog.text


def test_plans_of_slow_statements_are_logged(user: User, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "nodedb.statements")
    user.run("CREATE TABLE t (a int PRIMARY KEY)")
    user.run("SET auto_explain.log_min_duration = 0")
    caplog.clear()
    user.run("SELECT a FROM t WHERE a = 1")
    (line,) = caplog.messages
    assert "Query Text: SELECT a FROM t WHERE a = 1" in line


def test_sequences_are_remembered_by_session(user: User) -> None:
    user.run("CREATE SEQUENCE s")
    assert user.fails("SELECT currval('s')").startswith("55000 currval of sequence")
    assert user.fails("SELECT lastval()").startswith("55000")
    assert user.run("SELECT nextval('s'), currval('s'), lastval()") == [(1, 1, 1)]
    assert user.run("SELECT setval('s', 9); SELECT currval('s')") == [(9,)]
    user.run("DISCARD SEQUENCES")
    assert user.fails("SELECT lastval()").startswith("55000")


def test_advisory_locks_are_counted(user: User) -> None:
    other = user.sessions.user()
    user.run("SELECT pg_advisory_lock(7); SELECT pg_advisory_lock(7)")
    user.run("SELECT pg_advisory_unlock(7)")
    assert other.run("SELECT pg_try_advisory_lock(7)") == [(False,)]
    waiting = other.start("SELECT pg_advisory_lock(7)")
    assert not waiting.done
    user.run("SELECT pg_advisory_unlock(7)")
    assert waiting.done
    assert user.run("SELECT pg_advisory_unlock(7)") == [(False,)]
    assert user.notices == ["WARNING you don't own a lock of type ExclusiveLock"]


def test_who_listens_hears_of_what_was_committed(user: User) -> None:
    other = user.sessions.user()
    user.run("LISTEN news")
    other.run("BEGIN; NOTIFY news, 'a'; SAVEPOINT s; NOTIFY news, 'b'; ROLLBACK TO s")
    assert user.session.take_notifications() == []
    other.run("COMMIT")
    (heard,) = user.session.take_notifications()
    assert heard == (other.context.process_id, "news", "a")
    assert user.session.take_notifications() == []


def test_notices_below_the_wanted_level_are_hidden(user: User) -> None:
    user.run("DROP TABLE IF EXISTS nobody")
    assert user.notices == ['NOTICE table "nobody" does not exist, skipping']
    user.run("SET client_min_messages = warning")
    user.run("DROP TABLE IF EXISTS nobody")
    assert not user.notices


def test_roles_are_followed(user: User) -> None:
    user.run("CREATE ROLE clerk; CREATE TABLE t (a int)")
    user.run("SET ROLE clerk")
    assert user.run("SELECT current_user, session_user") == [("clerk", "nodedb")]
    assert user.fails("SELECT * FROM t") == "42501 permission denied for table t"
    user.run("RESET ROLE; SET SESSION AUTHORIZATION clerk")
    assert user.run("SELECT current_user, session_user") == [("clerk", "clerk")]
    user.run("RESET SESSION AUTHORIZATION")
    assert user.run("SELECT count(*) FROM t") == [(0,)]
    assert user.fails("SET ROLE nobody") == '22023 role "nobody" does not exist'
