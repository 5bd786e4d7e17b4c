"""NOT NULL constraints between sessions of 15 and 18, and in a cluster that is being upgraded."""

import sys

import pytest

from cluster import features
from nodedb.session.statements.ddl import ddl, ddl_environment, ddl_settings
from sql.catalog.listed.system_oids import not_null_oid, not_null_owner_ids
from tests.unit.nodedb.session.session_world import Sessions

NOT_NULLS = "from pg_constraint where contype = 'n' and connamespace = 2200 order by conname"


@pytest.fixture
def users():
    sessions = Sessions()
    old, new = sessions.user(), sessions.user()
    new.run("set nodedb.postgres_version = 18")
    return old, new


def hold_back_the_upgrade(patch):
    for module in (ddl, ddl_environment, ddl_settings, sys.modules[ddl.require_feature.__module__]):
        patch.setattr(
            module,
            "has_feature",
            lambda _node, feature: feature.is_active(features.SQL_18.version - 1),
        )


def test_tables_from_before_the_upgrade_have_lasting_names_and_oids(users):
    old, new = users
    with pytest.MonkeyPatch.context() as patch:
        hold_back_the_upgrade(patch)
        old.run("create table first (a int constraint ignored not null, b int)")
        old.run("alter table first rename to t; create table c () inherits (t)")
        old.run("alter table t alter b set not null")
        old.run("create domain d int constraint ignored not null")
        assert old.fails("insert into c values (1, null)").startswith("23502")
    assert new.run(f"select conname, coninhcount, conislocal {NOT_NULLS}") == [
        ("c_a_not_null", 1, False),
        ("c_b_not_null", 1, False),
        ("d_not_null", 0, True),
        ("t_a_not_null", 0, True),
        ("t_b_not_null", 0, True),
    ]
    before = new.run(f"select oid, conname {NOT_NULLS}")
    old.run("alter table t rename a to z; alter table t rename to u; alter domain d rename to e")
    assert new.run(f"select oid, conname {NOT_NULLS}") == before
    new.run("alter table u drop constraint t_a_not_null")
    assert old.run("insert into c values (null, 1) returning z") == [(None,)]


@pytest.mark.parametrize(
    "statement",
    [
        "alter table t add not null b not valid",
        "alter table t add constraint named not null b",
        "alter table t add check (b > 0) not enforced",
        "alter table t add foreign key (b) references t not enforced",
        "alter table t add foreign key (b) references t not valid",
        "comment on constraint t_a_not_null on t is 'kept'",
        "alter table t add v int generated always as (b)",
        "alter table t add exclude (a with =)",
        "create table r (a int4range, b int4range, unique (a, b without overlaps))",
    ],
)
def test_what_older_nodes_would_misread_waits_for_the_upgrade(users, monkeypatch, statement):
    old, _ = users
    hold_back_the_upgrade(monkeypatch)
    old.run("create table t (a int primary key, b int) partition by hash (a)")
    assert old.fails(statement).endswith(f"needs cluster version {features.SQL_18.version}")


def test_a_name_that_15_does_not_show_is_free_there(users):
    old, new = users
    old.run(
        "create table t (a int not null, b int constraint x not null, c int constraint x not null)"
    )
    check = "alter table t add constraint t_a_not_null check (a is not null)"
    assert new.fails(check).startswith("42710")
    old.run(check)
    assert new.run(f"select conname {NOT_NULLS}") == [("t_a_not_null1",), ("t_c_not_null",), ("x",)]
    old.run("alter table t drop constraint t_a_not_null")
    old.run("alter table t drop constraint if exists t_a_not_null")
    assert old.fails("insert into t values (null, 1, 1)").startswith("23502")
    assert old.run("select conname from pg_constraint where conrelid = 't'::regclass") == []


def test_15_lists_as_checks_what_its_dump_would_otherwise_lose(users):
    old, new = users
    new.run("create table t (a int not null no inherit, b int, c int not null)")
    new.run("alter table t add not null b not valid")
    assert old.run(
        "select contype, pg_get_constraintdef(c.oid), relchecks from pg_constraint c"
        " join pg_class r on r.oid = conrelid where relname = 't' order by conname"
    ) == [("c", "NOT NULL a NO INHERIT", 2), ("c", "NOT NULL b NOT VALID", 2)]
    plain = "attrelid = 't'::regclass and attnum > 0 and attnotnull"
    assert old.run(f"select attname from pg_attribute where {plain}") == [("c",)]
    new.run("create table k (a int unique references k (a) not enforced)")
    assert old.run("select relhastriggers from pg_class where relname = 'k'") == [(True,)]


def test_18_copes_with_a_child_that_15_has_freed(users):
    old, new = users
    new.run("create table t (a int not null); create table c () inherits (t)")
    old.run("alter table c alter a drop not null; insert into c values (null)")
    assert new.run("select count(*) from t where a is null") == [(1,)]
    assert new.fails("alter table t alter a set not null").startswith("23502")
    new.run("alter table t rename constraint t_a_not_null to n; alter table t drop constraint n")
    assert new.run(f"select conname {NOT_NULLS}") == []


@pytest.mark.parametrize("table_id", [16384, 700_000, 200_000_000])
def test_an_oid_leads_back_to_its_table_after_it_has_wrapped(table_id):
    for number in (0, 1, 1600):
        assert table_id in not_null_owner_ids(not_null_oid(table_id, number))
