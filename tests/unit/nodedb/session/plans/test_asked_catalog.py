"""A plan outlives the DDL that does not concern it, and no other, committed or not."""

from __future__ import annotations

import pytest

from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

SCHEMA = """
CREATE ROLE ann LOGIN; CREATE ROLE staff ROLE ann; CREATE SCHEMA ann AUTHORIZATION ann;
CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN small AS int;
CREATE FUNCTION one() RETURNS int LANGUAGE sql IMMUTABLE RETURN 1;
CREATE TABLE t (a int PRIMARY KEY, b int DEFAULT 1, s small); INSERT INTO t VALUES (1, 1), (2, 2);
CREATE VIEW v AS SELECT a FROM t;
CREATE TABLE child (a int REFERENCES t ON DELETE CASCADE, c int UNIQUE);
CREATE TABLE grandchild (c int DEFAULT 7 REFERENCES child (c) ON DELETE SET DEFAULT);
INSERT INTO child VALUES (1, 1), (2, 7); INSERT INTO grandchild VALUES (1);
CREATE TABLE p (a int, b int) PARTITION BY LIST (a);
CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1); INSERT INTO p VALUES (1, 1);
CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2) PARTITION BY LIST (b);
CREATE TABLE p21 PARTITION OF p2 FOR VALUES IN (1);
CREATE TABLE shape (x int); CREATE TABLE late (a int);
GRANT ALL ON t, v, p, p21 TO staff;
"""
CHANGES = [
    ("SELECT * FROM t", "ALTER TABLE t ADD d int"),
    ("SELECT * FROM t", "CREATE TABLE ann.t (a int); GRANT SELECT ON ann.t TO ann"),
    ("SELECT * FROM t", "ALTER TABLE t RENAME TO u"),
    ("SELECT * FROM t", "REVOKE SELECT ON t FROM staff"),
    ("SELECT * FROM t", "REVOKE staff FROM ann"),
    ("SELECT * FROM t", "REVOKE USAGE ON SCHEMA public FROM PUBLIC"),
    ("SELECT * FROM t", "ALTER TABLE t ENABLE ROW LEVEL SECURITY"),
    ("SELECT * FROM t", "CREATE TABLE u () INHERITS (t); INSERT INTO u VALUES (3)"),
    ("SELECT * FROM v", "CREATE OR REPLACE VIEW v AS SELECT a + 1 AS a FROM t"),
    ("SELECT a FROM late", "GRANT SELECT ON late TO ann"),
    ("SELECT count(*) FROM pg_authid", "ALTER ROLE ann SUPERUSER"),
    ("SELECT count(*) FROM pg_roles", "CREATE ROLE bob"),
    ("SELECT enumlabel FROM pg_enum", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"),
    ("SELECT count(*) FROM pg_collation WHERE collname = 'c'", 'CREATE COLLATION c FROM "C"'),
    ("SELECT count(*) FROM pg_namespace", "CREATE SCHEMA more"),
    ("SELECT obj_description('t'::regclass, 'pg_class')", "COMMENT ON TABLE t IS 'ours'"),
    ("SELECT pg_table_is_visible('public.t'::regclass)", "CREATE TYPE ann.t AS (a int)"),
    ("SELECT one()", "CREATE OR REPLACE FUNCTION one() RETURNS int LANGUAGE sql RETURN 2"),
    ("SELECT one()", "REVOKE EXECUTE ON FUNCTION one FROM PUBLIC"),
    ("SELECT length(1::text::name)", "CREATE FUNCTION length(name) RETURNS int RETURN 9"),
    ("SELECT 'ok'::mood IS NULL", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"),
    ("SELECT (NULL::shape).*", "ALTER TABLE shape ADD y int"),
    ("SELECT 'late'::regclass::oid", "DROP TABLE late; CREATE TABLE late (a int)"),
    ("SELECT 'p1'::regclass::oid", "CREATE TABLE ann.x (a int); CREATE INDEX p1 ON ann.x (a)"),
    ("INSERT INTO t (a) VALUES (3) RETURNING b", "ALTER TABLE t ALTER b SET DEFAULT 2"),
    ("INSERT INTO t VALUES (3, 3, 3)", "ALTER DOMAIN small ADD CHECK (VALUE < 3)"),
    ("UPDATE t SET a = a + 2 WHERE a = 2", "ALTER TABLE child DROP CONSTRAINT child_a_fkey"),
    ("DELETE FROM t WHERE a = 1", "ALTER TABLE grandchild ALTER c SET DEFAULT 8"),
    ("DELETE FROM t WHERE a = 1", "ALTER TABLE grandchild ADD CHECK (c < 7)"),
    ("UPDATE p SET b = b + 1", "CREATE PUBLICATION every FOR ALL TABLES"),
    ("INSERT INTO p VALUES (1, 1)", "CREATE UNIQUE INDEX ON p1 (b)"),
    ("INSERT INTO p SELECT 2, 1", "ALTER TABLE p21 ADD CHECK (b > 1)"),
    ("INSERT INTO p VALUES (2, 2)", "CREATE TABLE p22 PARTITION OF p2 FOR VALUES IN (2)"),
    (
        "INSERT INTO p21 VALUES (2, 1)",
        "ALTER TABLE p DETACH PARTITION p2; ALTER TABLE p ATTACH PARTITION p2 FOR VALUES IN (3)",
    ),
]


@pytest.fixture
def owner() -> User:
    made = Sessions().user()
    made.run(SCHEMA)
    return made


def outcome(user: User, text: str) -> object:
    """Run a statement as ann within a block, and take it back."""
    user.run("SAVEPOINT trial; SET LOCAL ROLE ann")
    try:
        return user.run(text)
    except SqlError as error:
        return error.sqlstate
    finally:
        user.run("ROLLBACK TO trial")


def alone(user: User, text: str) -> object:
    user.run("BEGIN")
    found = outcome(user, text)
    user.run("ROLLBACK")
    return found


@pytest.mark.quick_sample(6)
@pytest.mark.parametrize(("text", "change"), CHANGES)
def test_a_change_that_concerns_a_statement_is_seen(owner: User, text: str, change: str) -> None:
    before = alone(owner, text)
    owner.run("BEGIN; CREATE TABLE unrelated (a int)")
    assert outcome(owner, text) == before
    owner.run(change)
    uncommitted = outcome(owner, text)
    owner.run("ROLLBACK")
    assert alone(owner, text) == before
    owner.run(change)
    committed = alone(owner, text)
    owner.context.node.plans.forget_plans()
    assert before != committed == alone(owner, text)
    assert uncommitted != before
    assert uncommitted == committed or "regclass" in text  # Objects get new OIDs each time.


@pytest.mark.parametrize(
    ("path", "visible"),
    [
        ("public", ["pg_catalog.pg_am", "pg_catalog.pg_class", "public.tables"]),
        ("public, pg_catalog", ["pg_catalog.pg_class", "public.pg_am", "public.tables"]),
        (
            "information_schema, public",
            ["information_schema.tables", "pg_catalog.pg_am", "pg_catalog.pg_class"],
        ),
    ],
)
def test_the_path_decides_which_relations_are_visible(
    owner: User, path: str, visible: list[str]
) -> None:
    owner.run(f"CREATE TABLE public.pg_am (); CREATE TABLE tables (); SET search_path = {path}")
    found = owner.run(
        "SELECT relnamespace::regnamespace || '.' || relname FROM pg_class"
        " WHERE relname IN ('pg_am', 'pg_class', 'tables') AND pg_table_is_visible(oid) ORDER BY 1"
    )
    assert found == [(name,) for name in visible]


def test_others_get_no_rights_from_an_uncommitted_grant(owner: User) -> None:
    other, text = owner.sessions.user(), "SELECT count(*) FROM pg_authid"
    assert alone(other, text) == "42501"
    owner.run("BEGIN; GRANT pg_read_all_data TO ann")
    assert isinstance(outcome(owner, text), list)
    assert alone(other, text) == "42501"


@pytest.mark.parametrize(
    "text",
    [
        "SELECT one(), 'ok'::mood, * FROM v JOIN p USING (a)",
        "INSERT INTO p VALUES (2, 1)",
        "UPDATE t SET b = b + 1 WHERE a = 1",
        "DELETE FROM t WHERE a = 1",
    ],
)
def test_other_tables_come_and_go_under_one_plan(owner: User, text: str) -> None:
    plans, before = owner.context.node.plans, alone(owner, text)
    made = plans.misses
    owner.sessions.user().run("CREATE TEMPORARY TABLE scratch (a serial)")
    assert alone(owner, text) == before
    owner.run("BEGIN; DROP TABLE late")
    assert outcome(owner, text) == before
    owner.run("COMMIT")
    assert alone(owner, text) == before
    assert plans.misses == made


def test_a_statement_after_uncommitted_ddl_is_planned_once(owner: User) -> None:
    plans = owner.context.node.plans
    owner.run("BEGIN; CREATE TABLE fresh (a int)")
    made = plans.misses
    for value in "12":
        owner.prepare("INSERT INTO fresh VALUES ($1) RETURNING a")
        assert owner.execute(value) == [(int(value),)]
    assert plans.misses == made + 1
