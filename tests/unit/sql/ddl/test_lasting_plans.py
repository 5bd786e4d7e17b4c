"""Plans are taken over when the catalog changes, as long as they mean the same."""

import pytest

from nodedb.runtime.memory import UNLIMITED
from nodedb.runtime.sized_cache import SizedCache
from nodedb.session.plans.plan_cache import PlanCache
from sql.parser import parse_statements


class Planner:
    """Plans by one cache, each time with the newest catalog of the environment."""

    def __init__(self, env):
        self.env, self.cache, self.version = env, PlanCache(SizedCache(UNLIMITED)), 0

    def plan(self, text):
        self.version += 1
        (parsed,) = parse_statements(text)
        key = (self.version, self.env.user_id, self.env.search_path)
        return self.cache.plan(parsed.statement, text, (), self.env.catalog, plan_key=key)


@pytest.fixture
def planner(env):
    env.run("create table t (a int); create type mood as enum ('ok')")
    return Planner(env)


@pytest.mark.parametrize(
    "text",
    [
        "select relname from pg_class where relname = $1",
        "select * from information_schema.columns c join pg_namespace n on nspname = table_schema",
        "select 'pg_catalog.pg_class'::regclass::oid, now(), a.oid::regclass from pg_am a",
    ],
)
def test_a_query_of_system_tables_is_planned_once(env, planner, text):
    first = planner.plan(text)
    first.checked_privileges = True
    env.run("create table other (a int); drop table t")
    taken = planner.plan(text)
    assert taken.plan is first.plan
    assert not taken.checked_privileges  # The role may have lost some meanwhile.


@pytest.mark.parametrize(
    "text",
    [
        "select a from t",
        "select relname from pg_class, t",
        "select 't'::regclass::oid from pg_class",
        "select 'ok'::mood from pg_class",
        "select null::t from pg_class",
    ],
)
def test_what_refers_to_a_users_object_is_planned_anew_when_that_changes(env, planner, text):
    first = planner.plan(text)
    env.run("create table other (a int)")
    assert planner.plan(text).plan is first.plan
    env.run("drop table t; drop type mood; create table t (a int); create type mood as enum ('ok')")
    assert planner.plan(text).plan is not first.plan


def test_a_name_that_means_something_else_now_is_planned_anew(env, planner):
    env.search_path = ("public", "pg_catalog")
    text = "select * from pg_am"
    first = planner.plan(text)
    env.run("create table other (a int)")
    assert planner.plan(text).plan is first.plan
    env.run("create table pg_am (mine int)")
    assert [column.name for column in planner.plan(text).plan.columns] == ["mine"]


def test_many_more_relations_may_want_another_plan(env, planner):
    text = "select relname from pg_class"
    first = planner.plan(text)
    env.run(";".join(f"create table more{n} (a int)" for n in range(5)))
    assert planner.plan(text).plan is not first.plan
