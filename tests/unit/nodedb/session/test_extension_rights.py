"""The locks of amcheck, and the rights on extensions in pg_catalog."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

LOCKS = "SELECT mode FROM pg_locks WHERE relation = 't'::regclass ORDER BY 1"


@pytest.fixture
def user():
    user = Sessions().user()
    user.run("""CREATE EXTENSION amcheck SCHEMA pg_catalog; CREATE ROLE plain;
        CREATE TABLE t (id int PRIMARY KEY, s text UNIQUE); INSERT INTO t VALUES (1, 'secret')""")
    return user


@pytest.mark.parametrize("check", ["bt_index_check", "bt_index_parent_check"])
def test_a_check_gives_back_its_lock_but_not_a_writers(user, check):
    user.run(f"BEGIN; SELECT {check}('t_s_key')")
    assert user.run(LOCKS) == [("AccessShareLock",)]
    user.run(f"SAVEPOINT s; DELETE FROM t; SELECT {check}('t_s_key')")
    assert user.run(LOCKS) == [("AccessShareLock",), ("RowExclusiveLock",)]
    user.run(f"ROLLBACK TO s; SELECT {check}('t_s_key'); ROLLBACK TO s")
    assert user.run(LOCKS) == [("AccessShareLock",)]
    user.run("COMMIT")
    assert user.run(LOCKS) == []


@pytest.mark.parametrize(
    "statement",
    [
        "ALTER SCHEMA pg_catalog RENAME TO other",
        "ALTER SCHEMA pg_catalog OWNER TO plain",
        "GRANT CREATE ON SCHEMA pg_catalog TO plain",
        "REVOKE USAGE ON SCHEMA pg_catalog FROM PUBLIC",
        "COMMENT ON SCHEMA pg_catalog IS 'x'",
        "ALTER EXTENSION amcheck ADD SCHEMA pg_catalog",
    ],
)
def test_an_extension_does_not_open_pg_catalog_to_changes(user, statement):
    without = Sessions().user()
    without.run("CREATE EXTENSION amcheck; CREATE ROLE plain")
    assert user.fails(statement) == without.fails(statement)


def test_all_functions_in_pg_catalog_include_those_of_extensions(user):
    may_call = "SELECT has_function_privilege('plain', 'bt_index_check(regclass)', 'EXECUTE')"
    user.run("GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA pg_catalog TO plain")
    assert user.run(may_call) == [(True,)]
    user.run("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA pg_catalog FROM plain")
    assert user.run(may_call) == [(False,)]
