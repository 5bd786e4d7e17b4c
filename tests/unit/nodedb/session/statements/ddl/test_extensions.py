"""Extensions beside other sessions and other roles' objects, and their variables."""

from __future__ import annotations

import msgspec
import pytest

from sql.catalog.descriptor import AnyDescriptor
from sql.catalog.packaging.extension_variables import EXTENSION_VARIABLES
from sql.catalog.packaging.extensions import EXTENSIONS, Extension
from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

COUNTS = "SELECT (SELECT count(*) FROM pg_depend), (SELECT count(*) FROM pg_proc)"


@pytest.fixture
def user() -> User:
    return Sessions().user()


def refusal(user: User, statement: str) -> SqlError:
    with pytest.raises(SqlError) as raised:
        user.run(statement)
    return raised.value


@pytest.mark.thorough
def test_every_extension_comes_moves_and_leaves_nothing(user: User) -> None:
    names = [f'"{name}"' for name, each in EXTENSIONS.items() if each.has_module]
    before = user.run(COUNTS)
    user.run("CREATE SCHEMA one; CREATE SCHEMA other")
    for name in names:
        user.run(f"CREATE EXTENSION IF NOT EXISTS {name} SCHEMA one CASCADE")
    for name in names:
        user.run(f"ALTER EXTENSION {name} SET SCHEMA other")
    user.run(f"DROP SCHEMA one; DROP EXTENSION {', '.join(names)}; DROP SCHEMA other")
    assert user.run(COUNTS) == before


def test_the_hint_lists_what_there_is(user: User) -> None:
    error = refusal(user, "CREATE EXTENSION timescaledb")
    assert (error.sqlstate, error.message) == ("0A000", 'extension "timescaledb" is not available')
    assert all(name in error.hint for name in (*EXTENSIONS, "plpgsql"))


def test_a_script_does_not_fill_another_s_shell(user: User) -> None:
    user.run(
        "CREATE FUNCTION f(int[], int[]) RETURNS bool RETURN true;"
        "CREATE OPERATOR ### (leftarg = int[], rightarg = int[], function = f,"
        " negator = OPERATOR(public.&&))"
    )
    assert refusal(user, "CREATE EXTENSION intarray").sqlstate == "55000"


def test_a_script_does_not_take_another_s_type(user: User) -> None:
    user.run("CREATE SCHEMA s; CREATE EXTENSION cube SCHEMA s; CREATE DOMAIN cube AS s.cube")
    error = refusal(user, "CREATE EXTENSION earthdistance")
    assert error.message == 'type cube is not a member of extension "earthdistance"'


@pytest.mark.parametrize(
    ("first", "second", "sqlstate"),
    [
        ("CREATE EXTENSION hstore", "CREATE EXTENSION hstore", "42710"),
        ("CREATE TABLE t (a citext)", "DROP EXTENSION citext", "2BP01"),
        ("DROP EXTENSION citext", "CREATE TABLE t (a citext)", "42704"),
        ("CREATE EXTENSION hstore SCHEMA s", "DROP SCHEMA s", "2BP01"),
    ],
)
def test_who_comes_second_waits(user: User, first: str, second: str, sqlstate: str) -> None:
    user.run("CREATE EXTENSION citext; CREATE SCHEMA s")
    user.run(f"BEGIN; {first}")
    waiting = user.sessions.user().start(second)
    assert not waiting.done
    user.run("COMMIT")
    with pytest.raises(SqlError) as raised:
        waiting.result()
    assert raised.value.sqlstate == sqlstate


def test_a_descriptor_from_before_schemas_and_versions_is_read() -> None:
    stored = msgspec.msgpack.encode(["Extension", 16390, "pg_cron", 10, 1, None, "", 5, [16384]])
    found = msgspec.msgpack.Decoder(AnyDescriptor).decode(stored)
    assert found == Extension(id=16390, name="pg_cron", database_id=5, member_ids=(16384,))


def test_variables_have_defaults_and_bounds(user: User) -> None:
    for name, _, default, *_ in EXTENSION_VARIABLES:
        assert user.run(f"SHOW {name}") == [(default,)]
    assert refusal(user, "SET hnsw.ef_search = 0").sqlstate == "22023"
    assert refusal(user, "SET pg_trgm.similarity_threshold = 'high'").sqlstate == "22023"
