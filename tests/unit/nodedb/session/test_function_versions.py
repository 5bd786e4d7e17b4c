"""Newer built-ins break nothing that worked under 15, and stored values ignore the version."""

import pytest

from nodedb.session.context.session_random import SessionRandom
from sql.versions import POSTGRES_18
from tests.unit.nodedb.session.session_world import Sessions


@pytest.fixture
def users():
    sessions = Sessions()
    old, new = sessions.user(), sessions.user()
    new.run("set nodedb.postgres_version = 18")
    return old, new


def test_a_function_of_a_user_comes_first_under_15_and_views_keep_theirs(users):
    old, new = users
    old.run("create view before as select to_bin(5)")
    old.run("create function to_bin(int8) returns text return 'own'")
    old.run("create view after as select to_bin(5)")
    query = "select to_bin(5), pg_catalog.to_bin(5), * from before, after"
    assert old.run(query) == [("own", "101", "101", "own")]
    assert new.run(query) == [("101", "101", "101", "own")]
    old.run("drop function to_bin cascade")


def test_a_plain_function_may_have_the_name_of_a_newer_aggregate(users):
    old, _ = users
    old.run("create table t as values (1), (2)")
    old.run("create function any_value(int) returns int return -$1")
    old.run("create view v as select column1, any_value(column1) from t")
    old.run("delete from v where column1 = 1")
    assert old.run("table v") == [(2, -2)]


def test_a_program_under_18_finds_a_partition_by_a_changed_function(users):
    old, new = users
    old.run("""create table p (n numeric) partition by list (n);
        create table one partition of p for values in (4); create table other partition of p default;
        insert into p values (4), (5);
        create function square(x numeric) returns numeric stable language plpgsql
            as 'begin return (select n from p where n = power(x, 2)); end'""")
    assert new.run("select square(2), square(3)") == [(4, None)]


def test_each_version_lists_and_quotes_its_own(users):
    query = (
        "select count(*), to_regproc('random')::text, quote_ident('json'),"
        " (select count(*) from pg_get_keywords()) from pg_proc where proname = 'random'"
    )
    assert users[0].run(query) == [(1, "random", "json", 460)]
    assert users[1].run(query) == [(4, None, '"json"', 494)]


def test_a_cast_and_a_collation_of_a_user_come_first_under_15(users):
    old, new = users
    old.run("create cast (int as bytea) with inout")
    old.run("create collation unicode (locale = 'C')")
    assert old.run("select 7::bytea, 'a' < 'B' collate unicode") == [(b"7", False)]
    assert new.run("select 'a' < 'B' collate unicode") == [(True,)]


@pytest.mark.parametrize(
    "body",
    [
        "return (n ^ 20)::text",
        "language sql as 'select (n ^ 20)::text'",
        "language plpgsql as 'begin return n ^ 20; end'",
        "language plpgsql as 'begin execute ''select $1 ^ 20'' into n using n; return n; end'",
    ],
)
def test_generated_values_are_the_same_under_both_versions(users, body):
    old, new = users
    new.run(f"create function big(n numeric) returns text immutable {body}")
    new.run("create table t (n numeric); insert into t values (10)")
    new.run("alter table t add g text generated always as (big(n) || (n ^ 20)::text) stored")
    for user in users:
        user.run("insert into t values (10)")
    assert old.run("select count(distinct g) from t") == [(1,)]


@pytest.mark.parametrize("volatility", ["stable", "volatile"])
@pytest.mark.parametrize(
    "body",
    [
        "return quote_ident(w)",
        "language sql as 'select quote_ident(w) from one'",
        "language sql as 'select q from quoted'",
        "language plpgsql as $$ begin return quote_ident('json'); end $$",
        "language plpgsql as $$ begin return format('%I', variadic array[w]); end $$",
        "language plpgsql as $$ begin execute 'select quote_ident($1)' into w using w; return w; end $$",
    ],
)
def test_a_routine_follows_the_version_unless_it_works_for_a_table(users, volatility, body):
    old, new = users
    new.run("create table one as select 1; create view quoted as select quote_ident('json') q")
    new.run(f"create function f(w text) returns text {volatility} {body}")
    new.run("create function inlined(w text) returns text immutable return f(w)")
    new.run(
        "create function fixed(w text) returns text immutable language plpgsql"
        " as 'begin return f(w); end'"
    )
    new.run("create domain bare text check (f(value) = value)")
    new.run("create table t (w bare check (f(w) = w)); insert into t values ('json')")
    query = "select f(w), fixed(w), inlined(w), f(w) from t"
    assert new.run(query) == [('"json"', "json", "json", '"json"')]
    assert old.run(query) == [("json",) * 4]


def test_an_inlined_volatile_function_makes_the_same_key_under_both_versions(users):
    old, new = users
    new.run("create function f(w text) returns text return quote_ident(w)")
    new.run("create table t (w text); create unique index on t (f(w))")
    for user in users:
        user.run("insert into t values ('json') on conflict do nothing")
    assert old.run("table t") == new.run("select w from t where f(w) = '\"json\"'") == [("json",)]


def test_a_seed_repeats_no_uuid(users):
    query = "select setseed(0), gen_random_uuid()"
    assert users[0].run(query) != users[0].run(query)


def test_a_seeded_series_goes_on_in_another_process():
    one, other = SessionRandom(1, lambda: POSTGRES_18), SessionRandom(2)
    one.seed(-0.25)
    other.restore(one.export())
    assert one.random() == other.random() == 0.5553213340039351


def test_a_database_may_have_the_builtin_provider():
    sessions = Sessions()
    sessions.user().run(
        "create database d template template0 locale_provider builtin builtin_locale 'PG_UNICODE_FAST'"
    )
    query = "select upper('ß'), datlocprovider, datlocale from pg_database where datname = 'd'"
    assert sessions.user(database="d").run(query) == [("SS", "b", "PG_UNICODE_FAST")]


@pytest.mark.parametrize(
    "statement",
    [
        "create index on t (reverse(b))",
        "create view v as select max(b) from t",
        "create view v as select n::bytea from t",
        "alter table t add check (b::int > 0)",
        "alter table t alter b set default 5::bytea",
        "alter table t alter b set default reverse('ab'::bytea)",
        "create policy p on t using (reverse(b) = b)",
        "create function f(b bytea) returns bytea return reverse(b)",
        "create index on t (regexp_count(w, pattern => 'a'))",
        "create index on t (to_tsvector('estonian', w))",
        "create view v as select to_tsvector('estonian', w) from t",
        "create text search configuration c (copy = estonian)",
        "create text search dictionary d (template = snowball, language = estonian)",
    ],
)
def test_a_newer_form_of_an_old_name_is_stored_under_15(statement):
    user = Sessions().user()
    user.run("create table t (n int default 1, b bytea, w text check (reverse(w) = w))")
    assert user.run(statement).split()[0] == statement.split()[0].upper()


def test_estonian_is_listed_under_18_and_hides_nothing_of_a_user(users):
    old, new = users
    listed = "select count(*) from pg_ts_config where cfgname = 'estonian'"
    assert (old.run(listed), new.run(listed)) == ([(0,)], [(1,)])
    query = "select to_tsvector('estonian', 'raamatud')::text"
    old.run(f"create view before as {query}")
    old.run("create text search configuration estonian (copy = simple)")
    for user in users:
        assert user.run(f"{query}, * from before") == [("'raamatud':1", "'raama':1")]


def test_unaccent_has_the_rules_of_the_version_that_set_them(users):
    old, new = users
    query = "select unaccent('1½')"
    old.run("create extension unaccent")
    assert old.run(query) == new.run(query) == [("11/2",)]
    new.run("alter text search dictionary unaccent (rules = 'unaccent')")
    assert old.run(query) == new.run(query) == [("1 1/2",)]


def test_the_catalogs_quote_key_words_for_each_version_apart(users):
    old, new = users
    old.run("create table t (json int, g int generated always as (-json) stored)")
    old.run("create index on t (json) where json > 0; create view v as select json from t")
    query = (
        "select indexdef, definition, generation_expression, pg_get_expr(adbin, adrelid)"
        " from pg_indexes, pg_views, information_schema.columns, pg_attrdef"
        " where tablename = 't' and viewname = 'v' and column_name = 'g'"
    )
    for user in (new, old, new):
        assert ['"json"' in text for text in user.run(query)[0]] == [user is new] * 4
