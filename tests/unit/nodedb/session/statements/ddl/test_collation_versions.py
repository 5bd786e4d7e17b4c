"""Keys that another version of their collation has ordered give no wrong answers."""

from __future__ import annotations

import pytest

from nodedb.server.cron.outdated_keys import OutdatedKeys
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.session.statements.ddl.test_outdated_keys import begin_renewal

SCHEMA = """
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE word (id int PRIMARY KEY, s text COLLATE nocase UNIQUE);
INSERT INTO word VALUES (1, 'b'), (2, 'Ä'), (3, 'C');
CREATE TABLE parted (s text COLLATE "de-x-icu") PARTITION BY RANGE (s);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM ('a') TO ('m');
INSERT INTO parted VALUES ('B');
SET enable_seqscan = off
"""


@pytest.fixture
def user(monkeypatch: pytest.MonkeyPatch) -> User:
    made = Sessions().user()
    with monkeypatch.context() as earlier:
        earlier.setattr("sql.types.collated.order_version", lambda _tag: "0.1")
        made.run(SCHEMA)
    # New descriptors stand for a restart: codecs and bounds are kept with them.
    made.run("COMMENT ON TABLE word IS 'new'; COMMENT ON TABLE parted IS 'new'")
    return made


def uses_index(user: User) -> bool:
    return "Index Cond" in str(user.run("EXPLAIN SELECT id FROM word WHERE s = 'c'"))


@pytest.mark.parametrize("what", ["INDEX word_s_key", "SCHEMA public", "DATABASE nodedb"])
def test_an_outdated_index_is_unused_until_it_is_rebuilt(user: User, what: str) -> None:
    assert not uses_index(user)
    assert user.run("SELECT id FROM word WHERE s < 'c' ORDER BY s") == [(2,), (1,)]
    assert user.fails("INSERT INTO word VALUES (4, 'B')").startswith("23505")
    user.run("INSERT INTO word VALUES (5, 'd'); DELETE FROM word WHERE id = 2")
    user.run(f"REINDEX {what}")
    assert uses_index(user)
    assert user.fails("INSERT INTO word VALUES (4, 'B')").startswith("23505")


def test_a_node_writes_only_once_its_peers_have_stopped_reading(user: User) -> None:
    user.context.node.transactions.cluster_version = lambda: 22
    assert user.fails("INSERT INTO word VALUES (4, 'd')").startswith("55000")
    OutdatedKeys(user.sessions.manager, lambda: False).run()
    user.pass_time(1)
    assert user.run("INSERT INTO word VALUES (4, 'd')") == "INSERT 0 1"
    assert not uses_index(user)


def test_outdated_partitions_take_rows_once_they_are_renewed(user: User) -> None:
    assert user.run("SELECT s FROM parted WHERE s = 'B'") == [("B",)]
    assert user.fails("INSERT INTO parted VALUES ('c')").startswith("55000")
    begin_renewal(user)
    assert user.run("INSERT INTO parted VALUES ('c')") == "INSERT 0 1"


def test_what_cannot_be_honoured_is_refused(user: User) -> None:
    user.run('CREATE TYPE span AS RANGE (subtype = text, collation = "de-x-icu")')
    user.run("CREATE TYPE named AS (s text COLLATE nocase)")
    user.run("CREATE TABLE use (s text REFERENCES word (s))")
    for statement in (
        "CREATE COLLATION c (provider = icu, locale = 'und-u-kr-grek-latn')",
        "CREATE COLLATION c (provider = icu, locale = 'es-u-co-trad')",
        "CREATE TABLE t (r span PRIMARY KEY)",
        "CREATE TABLE t (r named UNIQUE)",
        "CREATE TABLE t (s text COLLATE nocase, EXCLUDE (s WITH =))",
        'ALTER TABLE word ALTER s TYPE text COLLATE "C"',
    ):
        assert user.fails(statement).startswith("0A000"), statement
