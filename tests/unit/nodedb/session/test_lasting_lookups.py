"""What is kept while relations come and go still follows every change that concerns it."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    return Sessions().user()


def test_the_search_path_follows_schemas_roles_and_rights(user: User) -> None:
    def path() -> str:
        user.run("CREATE TABLE public.t (); DROP TABLE public.t; SET ROLE r")
        [(found,)] = user.run("SELECT current_schemas(false)::text")
        user.run("RESET ROLE")
        return found

    user.run('CREATE ROLE r; CREATE ROLE g; SET search_path = "$user", s, public')
    assert path() == "{public}"
    user.run("CREATE SCHEMA s; GRANT USAGE ON SCHEMA s TO g")
    assert path() == "{public}"
    user.run("GRANT g TO r")
    assert path() == "{s,public}"
    user.run("BEGIN; ALTER SCHEMA s RENAME TO r")
    assert path() == "{r,public}"
    user.run("ROLLBACK")
    assert path() == "{s,public}"


def test_a_table_is_invisible_behind_any_namesake(user: User) -> None:
    def is_visible(name: str) -> bool:
        return user.run(f"SELECT pg_table_is_visible('public.{name}'::regclass)") == [(True,)]

    user.run("CREATE TABLE t (); CREATE TABLE public.pg_class (); CREATE SCHEMA s")
    assert is_visible("t")
    assert not is_visible("pg_class")
    user.run("SET search_path = s, public; CREATE TABLE s.u (a int); CREATE INDEX t ON s.u (a)")
    assert not is_visible("t")
    user.run("RESET search_path")
    temporary = "SELECT count(*) FROM pg_namespace WHERE nspname ~ '^pg_temp'"
    assert user.run(temporary) == [(0,)]
    user.run("CREATE TEMPORARY TABLE t ()")
    assert not is_visible("t")
    assert user.run(temporary) == [(1,)]


def test_an_index_follows_its_tables_storage_and_columns(user: User) -> None:
    user.run("CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE); SET enable_seqscan = off")
    for change in ("ADD COLUMN w int", "ALTER id TYPE text", "ALTER v TYPE numeric", "DROP w"):
        user.run("BEGIN; CREATE INDEX ON t (id); TRUNCATE t; INSERT INTO t VALUES ('1', 7)")
        assert user.run("SELECT id::int, v::int FROM t WHERE v > 0") == [(1, 7)]
        user.run(f"ALTER TABLE t {change}; INSERT INTO t VALUES ('2', 8)")
        assert user.run("SELECT id::int, v::int FROM t WHERE v > 0") == [(1, 7), (2, 8)]
        user.run("COMMIT")


@pytest.mark.parametrize(
    ("condition", "count"),
    [("v NOT IN (5, 6)", 1), ("v <> ALL ('{}')", 2), ("v <> ALL (ARRAY['{}'::int[]])", 2)],
)
def test_all_refuses_an_unmatched_row_only_with_elements(
    user: User, condition: str, count: int
) -> None:
    user.run("CREATE TABLE t (v int); INSERT INTO t VALUES (1)")
    joined = f"generate_series(1, 2) g LEFT JOIN t ON v = g WHERE {condition}"
    assert user.run(f"SELECT count(*) FROM {joined}") == [(count,)]
