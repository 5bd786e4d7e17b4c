"""NOT NULL constraints between sessions of 15 and 18, and on tables of earlier releases."""

import pytest

from sql.catalog.listed.system_oids import not_null_oid, not_null_owner_ids
from sql.ddl.tables.editor import TableEditor
from tests.unit.nodedb.session.session_world import Sessions

NOT_NULLS = "from pg_constraint where contype = 'n' and connamespace = 2200 order by conname"


@pytest.fixture
def users():
    sessions = Sessions()
    old, new = sessions.user(), sessions.user()
    new.run("set nodedb.postgres_version = 18")
    return old, new


def store_no_names(patch):
    """Do as the releases before cluster version 13, which had only a flag for NOT NULL."""
    put = TableEditor.put_not_null

    def put_unnamed(editor, position, constraint):
        put(editor, position, constraint)
        editor.change_column(position, not_null_constraint=None)

    patch.setattr(TableEditor, "put_not_null", put_unnamed)


def test_tables_from_before_the_upgrade_have_lasting_names_and_oids(users):
    old, new = users
    with pytest.MonkeyPatch.context() as patch:
        store_no_names(patch)
        old.run("create table t (a int constraint ignored not null, b int)")
        old.run("create table c () inherits (t)")
        old.run("alter table t alter b set not null")
        old.run("create domain d int not null")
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
