"""A cluster that is held at version 9 stores nothing that the release before could not read."""

from __future__ import annotations

import pytest

from nodedb.session.statements.copy.backup.restoring import _require_no_pins
from sql.ast.query import Pinned
from sql.catalog.descriptor import Table
from sql.errors import ObjectNotInPrerequisiteState
from tests.unit.nodedb.session.session_world import Sessions, User

CAST = """
CREATE TYPE mark AS ENUM ('low', 'high');
CREATE FUNCTION mark_of(n int) RETURNS mark IMMUTABLE RETURN 'high'::mark;
CREATE CAST (int AS mark) WITH FUNCTION mark_of(int);
CREATE VIEW v AS SELECT 7::mark AS m;
CREATE TABLE t (m mark DEFAULT 7::mark)
"""
INSERT = "INSERT INTO t DEFAULT VALUES RETURNING m::text"


def hold(user: User, version: int) -> None:
    cluster = user.context.node.metadata.cluster
    cluster.cluster_id, cluster.cluster_version = "upgrading", version


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    hold(made, 9)
    return made


def has_pins(user: User) -> bool:
    table = next(e for e in user.context.node.metadata.catalog.all(Table) if e.name == "t")
    return isinstance(table.columns[0].default, Pinned)


def test_a_dropped_cast_fails_its_users_aloud(user: User) -> None:
    user.run(CAST)
    assert user.run(INSERT) == [("high",)]
    user.run("DROP CAST (int AS mark)")
    assert not has_pins(user)
    assert user.fails(INSERT).startswith("42846")


def test_a_cast_that_is_dropped_after_the_upgrade_keeps_its_users(user: User) -> None:
    user.run(CAST)
    assert not has_pins(user)
    hold(user, 10)
    user.run("DROP CAST (int AS mark)")
    assert has_pins(user)
    assert user.run(INSERT) == user.run("SELECT m::text FROM v") == [("high",)]
    assert user.fails("DROP FUNCTION mark_of").startswith("2BP01")


def test_its_own_backup_is_restored_but_none_of_version_ten(user: User) -> None:
    user.run(CAST)
    _require_no_pins(user.context, user.context.node.metadata.catalog)
    for gone in ("TABLE t", "CAST (int AS mark)"):
        newer = Sessions().user()
        newer.run(f"{CAST}; DROP {gone}")
        with pytest.raises(ObjectNotInPrerequisiteState, match="needs cluster version 10"):
            _require_no_pins(user.context, newer.context.node.metadata.catalog)


def test_an_index_counts_as_outdated_until_it_is_built_without_older_nodes(user: User) -> None:
    outdated = "SELECT index_name FROM nodedb_internal.outdated_indexes"
    user.run("CREATE TABLE w (s text); CREATE INDEX capitals ON w (upper(s))")
    user.run("REINDEX DATABASE nodedb")
    assert user.run(outdated) == [("capitals",)]
    hold(user, 14)
    assert user.run(outdated) == [("capitals",)]
    user.run("REINDEX DATABASE nodedb")
    assert user.run(outdated) == []
