"""What begins, ends and fails a transaction, and what may be changed about it when."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.txn.simulation import Task


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    return made


def test_a_block_ends_as_its_statements_went(user: User) -> None:
    assert user.run("BEGIN") == "BEGIN"
    assert user.status == "T"
    assert user.fails("SELECT 1 / 0") == "22012 division by zero"
    assert user.status == "E"
    assert user.fails("SELECT 1").startswith("25P02 current transaction is aborted")
    assert user.run("COMMIT") == "ROLLBACK"
    assert user.status == "I"


def test_only_what_ends_a_failed_block_is_let_in(user: User) -> None:
    user.run("BEGIN")
    user.fails("SELECT 1 / 0")
    assert user.fails("SAVEPOINT s").startswith("25P02")
    assert user.run("PREPARE TRANSACTION 'x'") == "ROLLBACK"
    user.run("BEGIN; INSERT INTO t VALUES (1, 1); SAVEPOINT s")
    user.fails("SELECT 1 / 0")
    assert user.run("ROLLBACK TO s") == "ROLLBACK"
    assert user.run("COMMIT") == "COMMIT"
    assert user.run("SELECT a FROM t") == [(1,)]


def test_statements_of_one_text_are_one_transaction(user: User) -> None:
    user.fails("INSERT INTO t VALUES (1, 1); SELECT 1 / 0")
    assert user.run("SELECT count(*) FROM t") == [(0,)]
    assert user.run("INSERT INTO t VALUES (1, 1); COMMIT") == "COMMIT"
    assert user.notices == ["WARNING there is no transaction in progress"]
    assert user.run("SELECT count(*) FROM t") == [(1,)]


def test_deferred_checks_run_before_the_commit(user: User) -> None:
    user.run("BEGIN; INSERT INTO t VALUES (1, 7), (2, 7)")
    assert user.fails("COMMIT").startswith("23505 duplicate key value violates unique")
    assert user.status == "I", "nothing is left of the block"
    assert user.run("SELECT count(*) FROM t") == [(0,)]
    user.run("BEGIN; INSERT INTO t VALUES (1, 7), (2, 7); UPDATE t SET b = 8 WHERE a = 2")
    assert user.run("COMMIT") == "COMMIT"


def test_constraints_are_checked_when_they_become_immediate(user: User) -> None:
    user.run("BEGIN; INSERT INTO t VALUES (1, 7), (2, 7)")
    assert user.fails("SET CONSTRAINTS ALL IMMEDIATE").startswith("23505")
    user.run("ROLLBACK")
    assert user.fails("SET CONSTRAINTS t_pkey DEFERRED").startswith("42809")
    assert user.fails("SET CONSTRAINTS nobody DEFERRED").startswith("42704")
    assert user.notices[0].startswith("WARNING SET CONSTRAINTS can only be used in")


@pytest.mark.parametrize(
    ("on_commit", "left"), [("PRESERVE ROWS", 2), ("DELETE ROWS", 0), ("DROP", None)]
)
def test_what_a_commit_leaves_of_a_temporary_table(
    user: User, on_commit: str, left: int | None
) -> None:
    user.run(f"BEGIN; CREATE TEMP TABLE u (a int) ON COMMIT {on_commit}")
    user.run("INSERT INTO u VALUES (1), (2)")
    assert user.run("SELECT count(*) FROM u") == [(2,)]
    user.run("COMMIT")
    if left is None:
        assert user.fails("SELECT count(*) FROM u") == '42P01 relation "u" does not exist'
    else:
        assert user.run("SELECT count(*) FROM u") == [(left,)]


def test_an_earlier_temporary_table_does_not_put_off_a_commit(user: User) -> None:
    # A conflict that is lost while the rows are written cannot be mended by a restart.
    user.run("CREATE TEMP TABLE u (a int) ON COMMIT DELETE ROWS")
    (statement,) = user.session.simple_statements("INSERT INTO t VALUES (1, 1) RETURNING a")
    unwritten = Task(user.session.execute_simple(statement, is_last=True))
    user.sessions.node.timers.run()
    assert len(unwritten.result().rows) == 1
    assert user.sessions.user().run("SELECT a FROM t") == [(1,)]


def test_the_next_block_of_a_chain_has_the_same_characteristics(user: User) -> None:
    user.run("BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY")
    user.run("COMMIT AND CHAIN")
    assert user.status == "T"
    assert user.run("SHOW transaction_isolation") == [("serializable",)]
    assert user.fails("INSERT INTO t VALUES (1, 1)").startswith("25006 cannot execute INSERT")
    user.run("ROLLBACK AND CHAIN")
    assert user.run("SHOW transaction_read_only") == [("on",)]
    user.run("ROLLBACK")
    assert user.run("SHOW transaction_isolation") == [("read committed",)]
    assert user.fails("COMMIT AND CHAIN").startswith("25P01 COMMIT AND CHAIN can only be used")
    assert user.fails("ROLLBACK AND CHAIN").startswith("25P01")


@pytest.mark.parametrize(
    ("before", "change", "error"),
    [
        ("SELECT 1", "ISOLATION LEVEL SERIALIZABLE", "25001 SET TRANSACTION ISOLATION LEVEL must"),
        ("SAVEPOINT s", "ISOLATION LEVEL SERIALIZABLE", "25001 SET TRANSACTION ISOLATION LEVEL"),
        ("SELECT 1", "DEFERRABLE", "25001 SET TRANSACTION [NOT] DEFERRABLE must be called before"),
        ("SAVEPOINT s", "DEFERRABLE", "25001 SET TRANSACTION [NOT] DEFERRABLE cannot be called"),
        ("SET TRANSACTION READ ONLY; SELECT 1", "READ WRITE", "25001 transaction read-write mode"),
        ("SET TRANSACTION READ ONLY; SAVEPOINT s", "READ WRITE", "25001 cannot set transaction"),
    ],
)
def test_characteristics_are_settled_by_the_first_query(
    user: User, before: str, change: str, error: str
) -> None:
    user.run(f"BEGIN; {before}")
    assert user.fails(f"SET TRANSACTION {change}").startswith(error)


def test_what_is_pointless_outside_a_block_is_warned_of(user: User) -> None:
    for text in ("COMMIT", "ROLLBACK", "SET TRANSACTION READ ONLY", "RESET transaction_isolation"):
        user.run(text)
    assert [notice.split(" ", 1)[0] for notice in user.notices] == ["WARNING"] * 4
    user.run("BEGIN; BEGIN")
    assert user.notices == ["WARNING there is already a transaction in progress"]


def test_nothing_is_prepared_for_two_phases(user: User) -> None:
    user.run("BEGIN")
    assert user.fails("PREPARE TRANSACTION 'x'") == "55000 prepared transactions are disabled"
    assert user.status == "I"
    assert user.fails("COMMIT PREPARED 'x'").startswith("42704 prepared transaction with")
    user.run("BEGIN")
    assert user.fails("ROLLBACK PREPARED 'x'").startswith("25001 ROLLBACK PREPARED cannot run")


def test_a_statement_that_lost_runs_again_unseen(user: User) -> None:
    user.run("INSERT INTO t VALUES (1, 1); SET default_transaction_isolation = 'repeatable read'")
    other = User(user.sessions, "nodedb", {})
    other.run("BEGIN; UPDATE t SET b = b + 10 WHERE a = 1")
    waiting = user.start("UPDATE t SET b = b + 100 WHERE a = 1 AND b > 0 RETURNING b")
    assert not waiting.done
    other.run("COMMIT")
    assert waiting.result() == [(111,)]


def test_errors_to_practise_with_come_three_times(user: User) -> None:
    user.run("SET nodedb.inject_retry_errors = on")
    for number in (1, 2, 3):
        user.run("BEGIN")
        assert user.fails("SELECT 1").startswith("40001 restart transaction: injected"), number
        user.run("ROLLBACK")
    user.run("BEGIN")
    assert user.run("SELECT 1") == [(1,)]
