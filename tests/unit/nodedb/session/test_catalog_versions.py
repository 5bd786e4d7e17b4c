"""The catalogs have the shape of the session's version, and stored queries keep theirs."""

import pytest

from sql.system_catalogs import virtual_tables
from sql.system_catalogs.system_columns import system_tables
from sql.versions import POSTGRES_18
from tests.unit.nodedb.session.session_world import Sessions


@pytest.fixture
def users():
    sessions = Sessions()
    old, new = sessions.user(), sessions.user()
    new.run("set nodedb.postgres_version = 18")
    old.run("create table t (a int check (a > 0))")
    return old, new


def test_a_star_has_the_columns_that_the_version_lists(users):
    listed = "select count(*) from pg_attribute where attrelid = 'pg_constraint'::regclass"
    for user, width in zip(users, (26, 28), strict=True):
        assert len(user.run("select * from pg_constraint")[0]) == width == user.run(listed)[0][0]


def test_a_later_column_is_found_only_by_a_name_that_means_nothing_else(users):
    old, new = users
    joined = "from pg_constraint c join pg_class r on r.oid = conrelid"
    assert old.run(f"select conenforced, c.conperiod {joined}") == [(True, False)]
    rival = f"select conenforced {joined}, (select 7 as conenforced) own"
    assert old.run(rival) == [(7,)]
    assert new.fails(rival).startswith("42702")
    assert new.fails("select attcacheoff from pg_attribute").startswith("42703")


def test_a_later_relation_does_not_hide_a_table(users):
    old, _ = users
    assert old.run("select count(pid), to_regclass('pg_aios') from pg_aios") == [(0, None)]
    old.run("create table pg_aios as select 1 as own")
    assert old.run("table pg_aios") == [(1,)]


def test_a_view_reads_the_catalogs_of_the_version_that_made_it(users):
    query = "select *, to_json(a)::text from pg_attribute a where attname = 'a'"
    for maker, reader in (users, reversed(users)):
        maker.run(f"create view v as {query}".replace("*", "attstattarget, attndims"))
        assert reader.run("table v") == maker.run(query.replace("*", "attstattarget, attndims"))
        maker.run("drop view v")
    assert users[0].run(query) != users[1].run(query)


def test_a_relation_has_one_oid_in_both_versions():
    by_oid = virtual_tables().by_oid
    assert all(by_oid[table.oid].name == table.name for table in system_tables(POSTGRES_18))
    assert all(by_oid[table.oid] is table for table in virtual_tables().by_name.values())


def test_a_view_keeps_the_columns_of_a_function(users):
    for (maker, reader), width in ((users, 30), (reversed(users), 31)):
        maker.run("create view v as select * from pg_stat_get_activity(pg_backend_pid())")
        [row] = reader.run("table v")
        assert (len(row), row[-3:-1]) == (width, (False, None))
        maker.run("drop view v")


def test_stored_rows_of_a_catalog_are_not_read_in_another_shape(users):
    old, new = users
    old.run("create table kept as select c from pg_constraint c where conname = 't_a_check'")
    assert old.run("select (c).convalidated from kept") == [(True,)]
    assert new.fails("select (c).convalidated from kept").startswith("0A000")


def test_a_view_selects_the_same_field_of_a_catalogs_row(users):
    old, new = users
    old.run("create view v as select (c).relkind from pg_class c where relname = 't'")
    assert new.run("table v") == [("r",)]
    assert ".relkind" in new.run("select pg_get_viewdef('v')")[0][0]
