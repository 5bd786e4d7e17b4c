"""A policy's function gives the tenant only if its body has the value of the call (ADR 0183)."""

import pytest

from tests.unit.nodedb.session.plans.test_plan_tenants import confined
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_tenant_tables import answer

ORG = "current_setting('app.org')::int"
TABLE = """
CREATE ROLE reader; CREATE SCHEMA other; GRANT USAGE ON SCHEMA other TO reader;
CREATE FUNCTION other.current_setting(text) RETURNS text STABLE RETURN '2';
CREATE FUNCTION who() RETURNS int STABLE RETURN 0;
CREATE TABLE t (org int NOT NULL) WITH (distribute_by = 'org');
INSERT INTO t SELECT generate_series(1, 20);
ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (org = who());
GRANT SELECT ON t TO reader
"""


def define(body, clauses="", language="plpgsql"):
    head = f"CREATE OR REPLACE FUNCTION who() RETURNS int LANGUAGE {language} {clauses}"
    return f"{head} {'STABLE' * ('VOLATILE' not in clauses)} AS $$ {body} $$"


def returning(expression, clauses=""):
    return define(f"BEGIN RETURN {expression}; END", clauses)


@pytest.fixture(scope="module")
def users():
    owner = Sessions().user()
    owner.run(TABLE)
    reader = owner.sessions.user()
    reader.run("SET ROLE reader; SET app.org = 1; PREPARE q AS TABLE t")
    return owner, reader


@pytest.mark.parametrize(
    ("definition", "org", "is_named"),
    [
        (returning(ORG), 1, True),
        (define(f"-- The tenant.\nbegin return {ORG} + 2 /* ; */; end;"), 3, True),
        (returning("current_setting('app.org')"), 1, True),
        (returning("length(current_user)"), 6, True),
        (returning(ORG, "SECURITY DEFINER SET search_path = ''"), 1, True),
        (define(f"SELECT {ORG}", "SECURITY DEFINER", "sql"), 1, True),
        (returning(ORG, "SET search_path = other, pg_catalog"), 2, False),
        (returning(ORG, "SET app.org = 4"), 4, False),
        (returning("ascii(current_user) - 100", "SECURITY DEFINER"), 10, False),
        (returning("length(current_setting('search_path'))", "SET search_path = abc"), 3, False),
        (returning("length('t'::regclass::text)", "SET search_path = public"), 1, False),
        (returning(ORG, "VOLATILE"), 1, False),
        (returning("(SELECT count(*) FROM pg_database WHERE oid = 1)"), 1, False),
        (returning("5 WHERE true"), 5, False),
        (returning("1 / 0; EXCEPTION WHEN others THEN RETURN 7"), 7, False),
        (define(f"BEGIN IF true THEN RETURN 8; END IF; RETURN {ORG}; END"), 8, False),
    ],
)
def test_the_policy_shows_the_rows_of_the_call(users, definition, org, is_named):
    owner, reader = users
    owner.run(definition)
    assert reader.run("EXECUTE q") == reader.run("SELECT who()") == [(org,)]
    assert confined(reader.session.context, "TABLE t") == f"t{org}" * is_named


def test_the_call_still_needs_its_right_and_follows_the_search_path(users):
    owner, reader = users
    owner.run(returning(ORG))
    reader.run("SET search_path = other, pg_catalog, public")
    assert reader.run("EXECUTE q") == [(2,)]
    reader.run("RESET search_path")
    assert reader.run("EXECUTE q") == [(1,)]
    owner.run("REVOKE EXECUTE ON FUNCTION who FROM PUBLIC")
    assert answer(reader, "EXECUTE q")[:2] == ("42501", "permission denied for function who")
    owner.run("GRANT EXECUTE ON FUNCTION who TO PUBLIC")


NAMES = """
CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN folded AS text COLLATE folded; CREATE DOMAIN code AS varchar(2);
CREATE TABLE t (org text NOT NULL) WITH (distribute_by = 'org');
INSERT INTO t VALUES ('ab'), ('AB'), ('abc'); SET app.org = ab
"""
NAME = "current_setting('app.org')"


@pytest.mark.parametrize(
    ("result", "language", "body", "expected", "tenant"),
    [
        ("code", "plpgsql", f"BEGIN RETURN {NAME}; END", [("ab",)], "tab"),
        ("code", "plpgsql", f"BEGIN RETURN {NAME} || 'c'; END", "22001", None),
        ("text", "plpgsql", f"BEGIN RETURN {NAME} COLLATE folded; END", [("ab",)], "tab"),
        ("text", "plpgsql", f"BEGIN RETURN {NAME}::folded; END", [("ab",)], "tab"),
        ("text", "sql", f"SELECT {NAME} COLLATE folded", [("ab",)], "tab"),
        ("folded", "plpgsql", f"BEGIN RETURN {NAME}; END", [("AB",), ("ab",)], ""),
    ],
)
def test_a_body_is_neither_cut_nor_lends_its_collation(result, language, body, expected, tenant):
    user, query = Sessions().user(), "SELECT org FROM t WHERE org = who()"
    user.run(NAMES)
    user.run(f"CREATE FUNCTION who() RETURNS {result} STABLE LANGUAGE {language} AS $$ {body} $$")
    found = answer(user, query)
    assert (found if isinstance(found, list) else found[0]) == expected
    assert tenant is None or confined(user.session.context, query) == tenant


def test_a_volatile_body_does_not_lend_its_collation():
    user = Sessions().user()
    user.run(NAMES)
    user.run(f"CREATE FUNCTION who() RETURNS text LANGUAGE sql RETURN {NAME} COLLATE folded")
    assert answer(user, "SELECT org FROM t WHERE org = who()") == [("ab",)]


def test_a_trigger_function_cannot_be_called(users):
    owner, _ = users
    owner.run(
        "CREATE FUNCTION f() RETURNS trigger STABLE LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'"
    )
    assert answer(owner, "SELECT f() FROM t")[0] == "0A000"
