"""With a schema for each tenant, the work for one of them does not depend on the others."""

from __future__ import annotations

import sys
from unittest.mock import patch

import pytest

from nodedb.session.statements.views import table_rows
from sql.executor.scan import VirtualScanNode
from sql.system_catalogs.catalog_view import CatalogView
from sql.system_catalogs.locating import COUNTED_KEYS
from tests.unit.nodedb.session.session_world import Answer, Sessions, User

FEW, MANY = 4, 40
TENANT = """
CREATE SCHEMA {0}; SET search_path = {0}; CREATE TYPE mood AS ENUM ('ok');
CREATE FUNCTION own() RETURNS text RETURN '{0}';
CREATE TABLE t (id int PRIMARY KEY, m mood); CREATE TABLE r (t int REFERENCES t); TABLE t
"""
COLUMNS = "SELECT column_name FROM information_schema.columns WHERE "
CLASSES = "SELECT relname FROM pg_class c LEFT JOIN pg_namespace n ON n.oid = relnamespace WHERE "
TABLES = "SELECT relname FROM pg_class WHERE relkind = 'r' AND relnamespace "
QUERIES = [
    (COLUMNS + "table_schema = $1 AND table_name = 't'", "id m"),
    (COLUMNS + "table_schema = current_schema() AND table_name IN ('r', NULL, 'r', 'x')", "t"),
    (COLUMNS + "table_schema::text = $1::varchar", "id m t"),
    (COLUMNS + "table_schema LIKE $1 AND table_name LIKE '%'", "id m t"),
    (COLUMNS + "(table_schema, table_name) IN (($1, 'r'), ('s0', 't'))", "id m t"),
    (COLUMNS + "table_schema = $1 AND table_name = 'r' OR table_schema = 's0'", "id m t t"),
    (CLASSES + "relname = 't' AND nspname = ANY (current_schemas(false))", "t"),
    (CLASSES + "relname ~ '^(t)$' COLLATE \"default\" AND pg_table_is_visible(c.oid)", "t"),
    (CLASSES + "relname ~ '^(t.*)$' AND nspname ~ '^(s1)$' COLLATE \"default\"", "t t_pkey"),
    (CLASSES + "c.oid = to_regclass($1 || '.r')", "r"),
    (TABLES + "= $1::text::regnamespace", "r t"),
    (TABLES + "= (SELECT oid FROM pg_namespace WHERE nspname = $1)", "r t"),
    (TABLES + "IN (SELECT oid FROM pg_namespace WHERE nspname = $1)", "r t"),
    ("SELECT indexname FROM pg_indexes WHERE schemaname = $1", "t_pkey"),
    ("SELECT relname FROM pg_stat_user_tables WHERE schemaname = $1", "r t"),
    ("SELECT relname FROM pg_stat_xact_all_tables WHERE relid = 'r'::regclass", "r"),
    ("SELECT relname FROM pg_statio_all_tables WHERE schemaname = $1 AND relname = 't'", "t"),
    ("SELECT relname FROM pg_statio_user_indexes WHERE indexrelid = 't_pkey'::regclass", "t"),
    (
        "SELECT indexrelname FROM pg_index JOIN pg_stat_user_indexes USING (indexrelid)"
        " WHERE indrelid = 't'::regclass",
        "t_pkey",
    ),
    ("SELECT conname FROM pg_constraint WHERE confrelid = 't'::regclass", "r_t_fkey"),
    (
        "SELECT attname FROM pg_attribute, pg_class c, pg_namespace n WHERE attrelid = c.oid"
        " AND relnamespace = n.oid AND attname = 'm' AND relname = 't' AND nspname = $1",
        "m",
    ),
    (
        "SELECT enumlabel FROM pg_enum JOIN pg_type t ON t.oid = enumtypid"
        " JOIN pg_namespace n ON n.oid = typnamespace WHERE nspname = $1",
        "ok",
    ),
    (
        "SELECT u.column_name FROM information_schema.table_constraints c"
        " JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name)"
        " LEFT JOIN information_schema.constraint_column_usage u"
        " USING (constraint_schema, constraint_name)"
        " WHERE c.table_schema = $1 AND c.table_name = 'r'",
        "id",
    ),
]


def with_tenants(count: int) -> User:
    user = Sessions().user()
    for number in range(count):
        user.run(TENANT.format(f"s{number}"))
    return user


@pytest.fixture(scope="module")
def few() -> User:
    return with_tenants(FEW)


@pytest.fixture(scope="module")
def many() -> User:
    return with_tenants(MANY)


def counted(user: User, text: str) -> tuple[Answer, int]:
    """Return a query's rows just after DDL, and how many lines of Python it has run."""
    lines, values = 0, ["s1"] * ("$1" in text)

    def count(*_: object) -> object:
        nonlocal lines
        lines += 1
        return count

    outer = sys.gettrace()
    for tracer in (outer, count):
        user.run("SET search_path = s1; COMMENT ON TABLE s2.t IS 'changed'")
        user.prepare(text)
        sys.settrace(tracer)
        try:
            rows = user.execute(*values)
        finally:
            sys.settrace(outer)
        user.sync()
    return rows, lines


@pytest.mark.quick_sample(7)
@pytest.mark.parametrize(("text", "names"), QUERIES, ids=range(len(QUERIES)))
def test_a_catalog_query_ignores_other_tenants(
    few: User, many: User, text: str, names: str
) -> None:
    (_, among_few), (rows, among_many) = counted(few, text), counted(many, text)
    assert sorted(rows) == [(name,) for name in names.split()]
    assert among_many - among_few < MANY - FEW, many.run("EXPLAIN " + text.replace("$1", "'s1'"))


@pytest.mark.parametrize(
    ("condition", "value", "count"),
    [
        ("table_schema LIKE $1 AND table_name = 'r'", "s_", FEW),
        ("table_schema = $1::text::varchar(2)", "s1x", 3),
        ("table_schema::text::varchar(1) = $1", "s", 3 * FEW),
        ("table_schema::text::bpchar = $1", "s1 ", 3),
        ("table_schema LIKE $1", None, 0),
        ("table_schema = $1 OR table_name = 'r'", "s1", FEW + 2),
        ("table_schema = table_schema AND table_name = $1", "r", FEW),
        ("table_schema = $1 AND table_name = 'pg_am'", "pg_catalog", 4),
        ("table_schema = $1 AND table_schema = 's2'", "s1", 0),
    ],
)
def test_keys_lose_no_row(few: User, condition: str, value: str | None, count: int) -> None:
    few.prepare(COLUMNS + condition)
    assert len(few.execute(value)) == count
    few.sync()


@pytest.mark.parametrize(
    "view", ["stat_all_tables", "stat_user_indexes", "statio_user_tables", "statio_all_sequences"]
)
def test_the_statistics_of_some_relations_are_those_among_all(view: str) -> None:
    user = with_tenants(2)
    for text in (
        *("ANALYZE", "SELECT pg_stat_reset()", "ALTER TABLE r ADD n serial UNIQUE"),
        *("INSERT INTO t VALUES (1), (2)", "VACUUM ANALYZE t", "INSERT INTO t VALUES (3)"),
        *("DELETE FROM t WHERE id = 1", "SELECT FROM r WHERE n = 1"),
    ):
        user.pass_time(1)
        user.run(text)
    everything = user.run(f"TABLE pg_{view}")
    keys = [each for each in COUNTED_KEYS if "index" in view or "index" not in each]
    for at, key in enumerate(keys):
        for value in {0, *(row[at] for row in everything)}:
            found = user.run(f"SELECT * FROM pg_{view} WHERE {key} = '{value}'")
            assert found == [row for row in everything if row[at] == value]


def test_a_sub_query_does_not_ask_the_nodes_for_each_row(few: User) -> None:
    with patch.object(table_rows, "reports", wraps=table_rows.reports) as asked:
        assert few.run("""SELECT count((SELECT relname FROM pg_stat_all_tables WHERE relid = c.oid))
            FROM pg_class c WHERE relname = 't'""") == [(FEW,)]
    assert asked.call_count == 2


def test_a_sub_query_finds_catalog_rows_without_an_operator_for_each(few: User) -> None:
    text = """SELECT (SELECT relname FROM pg_class WHERE oid = typrelid),
        (SELECT oid FROM pg_transform WHERE trftype = t.oid) FROM pg_type t WHERE typname = 'r'"""
    with patch.object(
        VirtualScanNode, "run", autospec=True, side_effect=VirtualScanNode.run
    ) as run:
        assert few.run(text) == [("r", None)] * FEW
    assert run.call_count == 1


def test_the_search_for_column_privileges_makes_no_rows_about_other_tables() -> None:
    user = with_tenants(FEW)
    user.run("CREATE VIEW v AS TABLE t; GRANT SELECT (m) ON v TO PUBLIC")
    user.run("GRANT SELECT (xmin) ON r TO PUBLIC")
    with patch.object(CatalogView, "part", autospec=True, side_effect=CatalogView.part) as made:
        found = user.run("SELECT attname FROM pg_attribute WHERE attacl IS NOT NULL")
    assert (found, made.call_count) == ([("xmin",), ("m",)], 2)


def test_a_session_keeps_more_statements_once_many_come_back() -> None:
    node = Sessions().user().context.node
    for is_full in (True, False):
        for number in range(100):
            node.plans.parse_one(f"SELECT {number} -- {'x' * 60_000}")
        assert node.is_cache_full(300, 256) is is_full


def test_a_call_finds_the_procedure_of_its_path_and_catalog(few: User) -> None:
    for schema, value in (("s1", 1), ("s2", 2), ("s1", 3)):
        few.run(f"""SET search_path = {schema}; DROP PROCEDURE IF EXISTS p;
            CREATE PROCEDURE p(OUT a int) LANGUAGE sql AS 'SELECT {value}'""")
        assert few.run("CALL p(NULL)") == few.run("CALL p(NULL)") == [(value,)]


def test_all_tenants_keep_their_plans_while_another_comes_and_goes(many: User) -> None:
    def serve_all() -> int:
        before = many.context.node.plans.misses
        for number in range(MANY):
            many.run(f"SET search_path = s{number}")
            assert many.run(f"SELECT own(), max(m) FROM t -- {'x' * 50_000}") == [
                (f"s{number}", None)
            ]
        return many.context.node.plans.misses - before

    assert serve_all() == MANY
    many.run("CREATE ROLE late;" + TENANT.format("late"))
    assert serve_all() == 0
    for text in ("DROP SCHEMA late CASCADE", "CREATE DATABASE other", "DROP DATABASE other"):
        many.run(text)
    many.run("ALTER TYPE s3.mood ADD VALUE 'fine'")
    assert serve_all() == 1


@pytest.mark.parametrize("body", ["RETURN far.bound()", "AS 'SELECT far.bound()'"])
def test_a_partition_that_is_compiled_late_sees_a_replaced_function(body: str) -> None:
    user = Sessions().user()
    bound = "CREATE OR REPLACE FUNCTION far.bound() RETURNS int IMMUTABLE RETURN "
    user.run(f"""CREATE SCHEMA far; {bound} 9;
        CREATE FUNCTION near() RETURNS int LANGUAGE sql IMMUTABLE {body};
        CREATE TABLE p (a int) PARTITION BY LIST (a);
        CREATE TABLE rest PARTITION OF p (CHECK (a < near())) DEFAULT""")
    user.run("INSERT INTO p SELECT 5")
    user.run(bound + "3")
    assert user.fails("INSERT INTO p SELECT 5").startswith("23514")


@pytest.mark.parametrize(
    ("change", "ends_plan"),
    [
        ("SET search_path = s0", False),
        ("CREATE FUNCTION s1.last() RETURNS bigint RETURN lastval()", True),
        ("CREATE DOMAIN s1.calling text CHECK (VALUE <> s1.own())", False),
        (
            """CREATE FUNCTION s1.draw() RETURNS bigint RETURN nextval('s0.n_id_seq');
            CREATE DOMAIN s1.drawing int CHECK (VALUE <> s1.draw())""",
            True,
        ),
        ("CREATE OR REPLACE FUNCTION s1.own() RETURNS text RETURN nextval('s0.n_id_seq')", True),
        ("CREATE OR REPLACE FUNCTION s0.own() RETURNS text RETURN nextval('s0.n_id_seq')", True),
    ],
)
def test_a_plan_with_routines_outlives_their_namesakes(change: str, *, ends_plan: bool) -> None:
    tenant = f"""{TENANT}; CREATE DOMAIN size int CHECK (VALUE > 0); CREATE TABLE n (id serial);
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN PERFORM own() FROM t; RETURN new; END';
        CREATE TRIGGER f BEFORE INSERT ON n FOR EACH ROW EXECUTE FUNCTION f()"""
    user, insert = Sessions().user(), "INSERT INTO n SELECT FROM t"
    for text in (tenant.format("s0"), insert, tenant.format("s1"), change, "SET search_path = s0"):
        user.run(text)
    before = user.context.node.plans.misses
    user.run(insert)
    assert user.context.node.plans.misses - before == ends_plan
