"""A new statement is tokenized once, and its plan is written out only later."""

from unittest.mock import Mock

import pytest

from nodedb.session.execution import used_plans
from sql.errors import DivisionByZero
from sql.parser import lexer
from tests.unit.nodedb.session.session_world import Sessions


@pytest.fixture
def user():
    found = Sessions().user()
    found.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
    return found


@pytest.mark.parametrize("text", ["SELECT v AS once FROM t WHERE id > 1", "CREATE SCHEMA once"])
def test_a_text_is_tokenized_once(user, monkeypatch, text):
    monkeypatch.setattr(lexer, "_scan", scan := Mock(wraps=lexer._scan))
    user.run(text)
    assert sum("once" in call.args[0] for call in scan.call_args_list) == 1


@pytest.mark.parametrize("text", ["SELECT sum(c1) FROM wide", "INSERT INTO wide (c1) VALUES (1)"])
def test_the_plan_of_a_wide_table_is_not_kept(user, monkeypatch, text):
    monkeypatch.setattr(used_plans, "QUICK_SECONDS", float("inf"))
    user.run(f"CREATE TABLE wide ({', '.join(f'c{n} int' for n in range(300))})")
    user.run(text)
    ledger = user.context.node.statements.ledger
    assert not ledger.unwritten
    assert any(each.plans for each in ledger.forms.values())


@pytest.mark.parametrize("by_monitor", [False, True])
def test_a_plan_is_shown_as_it_was_at_its_first_use(user, by_monitor):
    text, node = "UPDATE t SET v = id WHERE v > id", user.context.node
    explained = "\n".join(line for (line,) in user.run(f"EXPLAIN {text}"))
    user.run(text)
    user.run("ALTER TABLE t RENAME v TO w; DROP TABLE t")
    assert node.statements.ledger.unwritten
    if by_monitor:
        used_plans.write_some_plans(node.statements.ledger, node.clock.monotonic)
        assert not node.statements.ledger.unwritten
    shown = f"SELECT plan FROM nodedb_internal.statement_plans WHERE query = '{text}'"
    assert user.run(shown) == [(explained,)]


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("PLAN_LENGTH_MAX", 5, "it is large"),
        ("text_and_tree", Mock(side_effect=DivisionByZero("secret")), "SQLSTATE 22012"),
        ("text_and_tree", Mock(side_effect=KeyError), "see the node's log"),
    ],
)
def test_a_plan_that_is_not_shown_says_why(user, monkeypatch, name, value, reason):
    monkeypatch.setattr(used_plans, name, value)
    user.run(text := "SELECT v FROM t")
    ((plan, note),) = user.run(
        "SELECT plan, plan_json::json -> 0 ->> 'Note' FROM nodedb_internal.statement_plans"
        f" WHERE query = '{text}'"
    )
    assert plan.endswith(f"{reason}.")
    assert note == plan


def test_the_plans_of_a_dropped_database_are_let_go(user):
    user.run("CREATE DATABASE brief")
    visitor = user.sessions.user(database="brief")
    visitor.run("SELECT 1")
    (record,) = user.context.node.statements.ledger.unwritten.values()
    visitor.close()
    user.run("DROP DATABASE brief")
    assert not record.plans
