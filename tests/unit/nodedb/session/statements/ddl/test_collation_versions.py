"""Keys that another version of their collation has ordered: errors, never wrong answers."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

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
def test_an_outdated_index_waits_for_reindex(user: User, what: str) -> None:
    assert not uses_index(user)
    assert user.run("SELECT id FROM word WHERE s < 'c' ORDER BY s") == [(2,), (1,)]
    assert user.fails("INSERT INTO word VALUES (4, 'd')").startswith("55000")
    assert user.fails("DELETE FROM word WHERE id = 1").startswith("55000")
    user.run(f"REINDEX {what}")
    assert uses_index(user)
    assert user.fails("INSERT INTO word VALUES (4, 'B')").startswith("23505")


def test_outdated_partitions_are_read_but_take_no_rows(user: User) -> None:
    assert user.run("SELECT s FROM parted WHERE s = 'B'") == [("B",)]
    assert user.fails("INSERT INTO parted VALUES ('c')").startswith("55000")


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
