"""SQL/JSON in the definitions that a session of PostgreSQL 15 stores."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions


@pytest.mark.parametrize(
    "definition",
    [
        "create view v as select json_array(1)",
        "create view v as select json_agg_strict(1)",
        "create table t (a text check (a is json))",
        "create table t (a jsonb check (a @? '$.n.integer()'))",
        "create function f() returns text return json_value('1', '$')",
    ],
)
def test_a_definition_of_15_may_use_it(definition):
    assert Sessions().user().run(definition) == " ".join(definition.upper().split()[:2])


def test_what_15_has_keeps_its_meaning():
    user = Sessions().user()
    user.run("create function json_scalar(a json default json('1')) returns text return a::text")
    user.run("create table t (a json default json('2'), b text default json_scalar(json('3')))")
    user.run("create view v as select json(b), json_scalar(), json_object('{}') from t")
    user.run("insert into t default values")
    assert user.run("table v") == [("3", "1", "{}")]
