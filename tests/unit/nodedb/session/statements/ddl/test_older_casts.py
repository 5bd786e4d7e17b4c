"""A cast from before cluster version 10 is pinned by its users when it is dropped."""

import pytest

from sql.ast.query import Pinned
from sql.catalog.descriptor import Table
from sql.ddl.expressions import rewrite
from sql.ddl.programs import casts
from tests.unit.nodedb.session.session_world import Sessions, User

CAST = """
CREATE TYPE mark AS ENUM ('low', 'high');
CREATE FUNCTION mark_of(n int) RETURNS mark IMMUTABLE RETURN 'high'::mark;
CREATE CAST (int AS mark) WITH FUNCTION mark_of(int);
CREATE VIEW v AS SELECT 7::mark AS m;
CREATE TABLE t (m mark DEFAULT 7::mark)
"""
INSERT = "INSERT INTO t DEFAULT VALUES RETURNING m::text"


def has_pins(user: User) -> bool:
    table = next(e for e in user.context.node.metadata.catalog.all(Table) if e.name == "t")
    return isinstance(table.columns[0].default, Pinned)


def test_a_cast_that_is_dropped_after_the_upgrade_keeps_its_users() -> None:
    user, make = Sessions().user(), casts.UserCast
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(rewrite, "with_pins", lambda expression, _pins: expression)
        earlier.setattr(casts, "UserCast", lambda **fields: make(**fields | {"needs_pin": False}))
        user.run(CAST)
    assert not has_pins(user)
    user.run("DROP CAST (int AS mark)")
    assert has_pins(user)
    assert user.run(INSERT) == user.run("SELECT m::text FROM v") == [("high",)]
    assert user.fails("DROP FUNCTION mark_of").startswith("2BP01")
