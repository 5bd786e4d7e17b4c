"""Plans of queries over system tables: what they look for leads to the rows."""

import pytest

from sql.binder import bind_statement
from sql.parser import parse_statements
from sql.planner import plan_statement


def explain(env, text):
    (parsed,) = parse_statements(text)
    plan = plan_statement(bind_statement(parsed.statement, env.catalog), env.catalog)
    return "\n".join(plan.explain(costs=False))


@pytest.mark.parametrize(
    "order", ["pg_constraint c join pg_class r", "pg_class r join pg_constraint c"]
)
def test_joined_system_tables_are_found_by_the_rows_of_the_other(env, order):
    plan = explain(env, f"select conname from {order} on conrelid = r.oid where relname = 't'")
    assert "Index Scan using relname on pg_class r" in plan
    assert "Index Scan using conrelid on pg_constraint c" in plan


@pytest.mark.parametrize(
    ("condition", "line"),
    [
        ("relname ~ '^(t)$'", "Index Scan using relname on pg_class"),
        ("relname like 't'", "Index Scan using relname on pg_class"),
        ("relname ~ '^(t.*)$'", "Seq Scan on pg_class"),
        ("relname !~ '^(t)$'", "Seq Scan on pg_class"),
        ("relname ~* '^(t)$'", "Seq Scan on pg_class"),
    ],
)
def test_a_pattern_for_one_name_finds_it(env, condition, line):
    assert explain(env, f"select oid from pg_class where {condition}").startswith(line)
