"""COPY between a client and a table: one transaction, whatever the chunks."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE t (a int PRIMARY KEY, b text CHECK (b <> 'no'))")
    return made


def test_rows_come_in_chunks_and_go_out_as_they_came(user: User) -> None:
    assert user.copy_in("COPY t FROM STDIN", "1\to", "ne\n2", "\t\\N\n") == "COPY 2"
    assert user.run("SELECT a, b FROM t ORDER BY a") == [(1, "one"), (2, None)]
    assert user.copy_out("COPY t TO STDOUT") == "1\tone\n2\t\\N\n"
    assert user.copy_out("COPY (SELECT b FROM t WHERE a = 1) TO STDOUT (FORMAT csv, HEADER)") == (
        "b\none\n"
    )


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("1\tx\n1\ty\n", "23505 duplicate key value violates unique constraint"),
        ("1\tno\n", '23514 new row for relation "t" violates check constraint'),
        ("x\tx\n", "22P02 invalid input syntax for type integer"),
        ("1\n", '22P04 missing data for column "b"'),
    ],
)
def test_one_bad_row_leaves_none(user: User, line: str, error: str) -> None:
    assert user.copy_in_fails("COPY t FROM STDIN", "7\tgood\n", line).startswith(error)
    assert user.run("SELECT count(*) FROM t") == [(0,)]
    assert user.status == "I"


def test_a_block_decides_about_what_was_copied(user: User) -> None:
    user.run("BEGIN")
    assert user.copy_in("COPY t (a) FROM STDIN WHERE a > 1", "1\n2\n") == "COPY 1"
    assert user.run("SELECT a FROM t") == [(2,)]
    user.run("ROLLBACK")
    assert user.run("SELECT count(*) FROM t") == [(0,)]


def test_who_may_not_write_copies_nothing(user: User) -> None:
    user.run("CREATE ROLE clerk; SET ROLE clerk")
    assert user.fails("COPY t FROM STDIN") == "42501 permission denied for table t"
    user.run("RESET ROLE; BEGIN READ ONLY")
    assert user.fails("COPY t FROM STDIN").startswith("25006 cannot execute COPY FROM")
