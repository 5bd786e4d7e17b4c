"""A key that an earlier release has computed otherwise gives the right answer or an error."""

from collections.abc import Iterator

import pytest

from nodedb.session.statements.ddl.renewal import steps
from nodedb.txn.encoding import outdated_row_keys
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.descriptor import Table
from sql.catalog.key_versions.key_changes import outdated_indexes
from sql.errors import SerializationFailure
from sql.functions.programs import INDEX_CALLER
from sql.types.characters import unicode, unicode_table
from tests.unit.nodedb.session.earlier_definitions import define_at
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.session.statements.ddl.test_outdated_keys import alerts, begin_renewal

BIG, SMALL = "\ua7cc", "\ua7cd"


@pytest.fixture
def user() -> Iterator[User]:
    made = Sessions().user()
    before = INDEX_CALLER.set(made.session.index_caller)
    yield made
    INDEX_CALLER.reset(before)


def state(user: User, text: str) -> str:
    error = user.start(text).error
    return error.sqlstate if error else ""


def trust_in_index(user: User) -> tuple[bool, bool]:
    """Return whether readers, and whether writers, rely on the only index."""
    (table,) = user.sessions.manager.metadata.catalog.all(Table)
    return not outdated_indexes(table), codec_of(table).indexes[0].is_public


def test_a_renamed_type_leaves_its_index_outdated(user: User) -> None:
    define_at(9, user, "CREATE EXTENSION citext; CREATE TABLE t (k citext UNIQUE)")
    user.run("ALTER TYPE citext RENAME TO other; ALTER TABLE t ADD n int")
    assert trust_in_index(user) == (False, False)


def test_readers_and_writers_agree_on_an_index_that_a_new_version_shares(user: User) -> None:
    define_at(9, user, "CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (k e UNIQUE)")
    assert trust_in_index(user) == (True, True)
    user.run("ALTER TYPE e RENAME TO citext; COMMENT ON TABLE t IS 'changed'")
    readers, writers = trust_in_index(user)
    assert readers == writers


def store_as_python_314(user: User, *, is_duplicated: bool = False) -> None:
    define_at(
        9, user, "CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY, n int UNIQUE)"
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(outdated_row_keys, "LATER_CASES", frozenset())
        if is_duplicated:
            user.run(f"INSERT INTO t VALUES ('{BIG}', 0)")
        patch.setitem(unicode._one_to_one(unicode_table.LOWER), ord(BIG), SMALL)
        user.run(f"INSERT INTO t VALUES ('{BIG}', 1), ('É', 2)")


def test_the_cluster_moves_rows_to_their_primary_keys(user: User) -> None:
    store_as_python_314(user)
    look_up, insert = f"SELECT n FROM t WHERE k = '{BIG}'", f"INSERT INTO t VALUES ('{BIG}', 3)"
    for text in (look_up, look_up.replace(BIG, SMALL), insert, "DELETE FROM t"):
        assert state(user, text) == "55000"
    assert user.run("SELECT n FROM t WHERE k = 'é'") == [(2,)]
    begin_renewal(user)
    assert (user.run(look_up), state(user, insert), alerts(user)) == ([(1,)], "23505", [])
    assert user.run(look_up.replace(BIG, SMALL)) == []
    assert user.run("DELETE FROM t WHERE n = 1 RETURNING k") == [(BIG,)]


@pytest.mark.parametrize("is_lasting", [True, False])
def test_a_failing_rewrite_is_given_up(user: User, monkeypatch, *, is_lasting: bool) -> None:
    rewritten, rewrite = [], steps.make_keys_anew

    async def counted(env, table) -> None:
        rewritten.append(table)
        if not is_lasting:
            raise SerializationFailure("interrupted")
        await rewrite(env, table)

    monkeypatch.setattr(steps, "make_keys_anew", counted)
    store_as_python_314(user, is_duplicated=True)
    begin_renewal(user)
    for _ in range(6):
        user.pass_time(30)
    assert (len(rewritten), len(alerts(user))) == (1 if is_lasting else steps.REWRITES_MAX, 1)
    user.run("TRUNCATE t")
    user.pass_time(10)
    assert (alerts(user), state(user, f"INSERT INTO t VALUES ('{BIG}', 3)")) == ([], "")


def test_stored_duplicates_of_a_primary_key_stay_and_are_named(user: User) -> None:
    store_as_python_314(user, is_duplicated=True)
    begin_renewal(user)
    (alert,) = alerts(user)
    assert 'primary key "t_pkey" cannot be renewed' in alert
    assert len(user.run("TABLE t")) == 3
    assert state(user, f"INSERT INTO t VALUES ('{BIG}', 3)") == "55000"
