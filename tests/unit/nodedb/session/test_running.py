"""Portals and cursors: what runs as a whole, what in parts, and what cannot run again."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5)")
    return made


def test_a_portal_gives_its_rows_in_parts(user: User) -> None:
    user.prepare("SELECT a FROM t ORDER BY a")
    assert user.execute(limit=2) == [(1,), (2,)]
    assert user.go_on(limit=2) == [(3,), (4,)]
    assert user.go_on() == [(5,)]
    assert user.go_on() == []


def test_a_portal_ends_with_its_batch_unless_in_a_block(user: User) -> None:
    user.prepare("SELECT a FROM t", "s")
    user.execute(name="s", portal="p", limit=1)
    user.sync()
    assert "p" not in user.context.portals
    user.run("BEGIN")
    user.execute(name="s", portal="p", limit=1)
    user.sync()
    assert user.run("FETCH 2 FROM p") == [(2,), (3,)], "SQL goes on where the protocol stopped"
    assert user.execute_fails(name="s", portal="p") == '42P03 cursor "p" already exists'


def test_what_has_run_without_rows_cannot_run_again(user: User) -> None:
    user.prepare("INSERT INTO t VALUES (6)")
    assert user.execute() == "INSERT 0 1"
    with pytest.raises(Exception, match='portal "" cannot be run'):
        user.go_on()


def test_an_empty_statement_answers_nothing(user: User) -> None:
    user.prepare("")
    assert user.execute() == ""
    assert user.run("") == ""


def test_a_duplicate_key_names_its_schema(user: User) -> None:
    task = user.start("INSERT INTO t VALUES (5)")
    error = task.error
    assert (error.schema, error.table) == ("public", "t")  # type: ignore[union-attr]


def test_cursors_move_and_stay(user: User) -> None:
    assert user.fails("DECLARE c CURSOR FOR SELECT a FROM t").startswith("25P01")
    user.run("BEGIN; DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT a FROM t ORDER BY a")
    assert user.run("FETCH 2 FROM c") == [(1,), (2,)]
    assert user.run("MOVE BACKWARD 1 FROM c") == "MOVE 1"
    user.run("COMMIT")
    assert user.run("FETCH ALL FROM c") == [(2,), (3,), (4,), (5,)]
    assert user.run("CLOSE c") == "CLOSE CURSOR"
    assert user.fails("FETCH c") == '34000 cursor "c" does not exist'


def test_a_row_is_changed_where_a_cursor_stands(user: User) -> None:
    user.run("BEGIN; DECLARE c CURSOR FOR SELECT a FROM t ORDER BY a")
    assert user.fails("DELETE FROM t WHERE CURRENT OF c").startswith("24000")
    user.run("ROLLBACK; BEGIN; DECLARE c CURSOR FOR SELECT a FROM t ORDER BY a; FETCH 3 FROM c")
    assert user.run("DELETE FROM t WHERE CURRENT OF c") == "DELETE 1"
    user.run("COMMIT")
    assert user.run("SELECT a FROM t") == [(1,), (2,), (4,), (5,)]


def test_a_savepoint_takes_its_cursors(user: User) -> None:
    user.run("BEGIN; DECLARE old CURSOR FOR SELECT a FROM t; SAVEPOINT s")
    user.run("DECLARE young CURSOR FOR SELECT a FROM t; ROLLBACK TO s")
    assert list(user.context.portals) == ["old"]


def test_what_a_whole_session_leaves_when_it_starts_anew(user: User) -> None:
    user.run("PREPARE s AS SELECT 1; SET work_mem = '1MB'; SELECT pg_advisory_lock(1)")
    user.run("CREATE TEMP TABLE mine (a int)")
    user.run("DISCARD ALL")
    assert not user.context.prepared
    assert not user.context.advisory_locks.are_held
    assert user.run("SHOW work_mem") != [("1MB",)]
    assert user.fails("SELECT * FROM mine").startswith("42P01")
    assert user.fails("BEGIN; DISCARD ALL").startswith("25001")


def test_closing_leaves_nothing_of_a_session(user: User) -> None:
    sessions = user.sessions
    user.run("SELECT pg_advisory_lock(1); CREATE TEMP TABLE mine (a int)")
    user.run("BEGIN; INSERT INTO t VALUES (9)")
    user.close()
    other = sessions.user()
    assert other.run("SELECT pg_try_advisory_lock(1)") == [(True,)]
    assert other.run("SELECT max(a) FROM t") == [(5,)]
    assert other.run("SELECT count(*) FROM pg_class WHERE relname = 'mine'") == [(0,)]
    assert list(sessions.manager.sessions.local) == [other.context.process_id]


@pytest.mark.parametrize("what", ["TEMP", "ALL"])
def test_discarding_leaves_the_role_as_it_was(user: User, what: str) -> None:
    user.run("CREATE ROLE clerk LOGIN")
    clerk = user.sessions.user("clerk")
    clerk.run("CREATE TEMP TABLE mine (a int)")
    clerk.run(f"DISCARD {what}")
    assert clerk.fails("SELECT * FROM mine").startswith("42P01")
    assert clerk.run("SELECT current_user") == [("clerk",)]
    assert clerk.fails("SELECT * FROM t") == "42501 permission denied for table t"


def test_discarding_temporary_tables_ends_no_block(user: User) -> None:
    user.run("CREATE TEMP TABLE mine (a int)")
    user.run("BEGIN; INSERT INTO t VALUES (9); DISCARD TEMP")
    assert user.status == "T"
    assert user.fails("SELECT * FROM mine").startswith("42P01")
    user.run("ROLLBACK")
    assert user.run("SELECT count(*) FROM mine") == [(0,)]
    assert user.run("SELECT max(a) FROM t") == [(5,)]
    assert not user.notices


def test_a_session_that_only_reads_drops_its_temporary_tables_too(user: User) -> None:
    other = user.sessions.user()
    other.run("CREATE TEMP TABLE mine (a int); SET default_transaction_read_only = on")
    other.close()
    assert user.run("SELECT count(*) FROM pg_class WHERE relname = 'mine'") == [(0,)]


def test_usual_values_are_found_whatever_their_padding_or_scale() -> None:
    user = Sessions().user()
    user.run("CREATE TABLE t (c char(5), n numeric(4,2))")
    user.run("INSERT INTO t SELECT g % 4, g % 4 FROM generate_series(1, 400) g; ANALYZE t")
    for condition in ("c = '1'", "n = 1.0"):
        assert "rows=100 " in user.run(f"EXPLAIN SELECT * FROM t WHERE {condition}")[0][0]


def test_an_insert_that_was_bound_before_a_truncate_keeps_its_row() -> None:
    user = Sessions().user()
    user.run("CREATE TABLE emptied (id int PRIMARY KEY)")
    user.run("BEGIN")
    user.prepare("INSERT INTO emptied VALUES (1)", "insert")
    user._finish(user.session.bind("early", "insert", (), (), ()))
    user.run("TRUNCATE emptied")
    user.go_on("early")
    user.run("COMMIT")
    assert user.run("TABLE emptied") == [(1,)]
