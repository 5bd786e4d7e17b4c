"""System tables: shapes, and rows about user objects."""

import asyncio

import pytest

from sql.catalog.descriptor import PG_CATALOG_ID
from sql.errors import InsufficientPrivilege
from sql.functions.implementation import FUNCTIONS
from sql.system_catalogs import by_value, registry, virtual_tables
from sql.system_catalogs.by_relation import KEPT
from sql.types.io import FormatContext
from sql.versions import VERSIONS

PROGRAMS = """
create function one() returns int immutable return 1;
create function parents(p[]) returns bigint begin atomic select count(id) from p; end;
create domain size as int default one() constraint positive check (value >= one());
create type pair as (l size, r p);
create type span as range (subtype = size);
create table typed of pair;
create operator ### (rightarg = p[], function = parents);
create trigger idle before update of a on c for each row
    execute function suppress_redundant_updates_trigger();
create rule passed as on delete to v do instead delete from c where a = one();
comment on rule passed on v is 'rule'; comment on constraint positive on domain size is 'check';
comment on function one is 'function'; comment on column pair.l is 'attribute'
"""


class Session:
    query_text = ""

    def system_rows(self, view):
        return []

    def listed_catalog(self):
        return None

    def last_value(self, sequence):
        return None


class Context:
    session = Session()
    transaction_timestamp = statement_timestamp = 0

    def __init__(self, env):
        self.catalog = env.catalog
        self.cache = {}
        self.format = FormatContext()
        self.format.postgres = env.catalog.postgres

    def clock(self):
        return 0

    async def cluster_rows(self, view):
        return []


def rows(env, name, schema="pg_catalog"):
    table = virtual_tables().by_name[{"pg_catalog": 11, "information_schema": 13200}[schema], name]
    names = [column for column, _ in table.columns + table.unlisted]
    return [dict(zip(names, row, strict=True)) for row in table.rows(Context(env))]


@pytest.fixture
def filled(env):
    env.run(
        "create table p(id int primary key); comment on table p is 'parents';"
        "create table c(a serial, p int references p on delete set null, b varchar(5) default 'x',"
        " check (a > 0), unique (p, b)); create view v as select id from p;"
        "create unique index ci on c (lower(b)) where a > 1"
    )
    return env


@pytest.mark.thorough
@pytest.mark.parametrize("version", VERSIONS)
def test_every_table_gives_rows_of_its_shape(filled, version):
    context = Context(filled)
    for table in virtual_tables().of(VERSIONS[version]).by_oid.values():
        made = table.rows(context)
        for row in asyncio.run(made) if asyncio.iscoroutine(made) else made:
            assert len(row) == len(table.columns + table.unlisted), table.name


def test_pg_class_has_every_relation_once(filled):
    found = rows(filled, "pg_class")
    assert len({r["oid"] for r in found}) == len(found)
    kinds = {r["relname"]: r["relkind"] for r in found}
    names = ("p", "p_pkey", "c", "c_a_seq", "ci", "v", "pg_class")
    assert [kinds[name] for name in names] == ["r", "i", "r", "S", "i", "v", "r"]


def test_pg_attribute_numbers_and_types(filled):
    table = filled.table("c")
    found = [
        (r["attname"], r["attnum"], r["atttypid"], r["atttypmod"], r["attnotnull"])
        for r in rows(filled, "pg_attribute")
        if r["attrelid"] == table.id and r["attnum"] > 0
    ]
    assert found == [("a", 1, 23, -1, True), ("p", 2, 23, -1, False), ("b", 3, 1043, 9, False)]


def test_defaults_show_sequences_by_name(filled):
    table = filled.table("c")
    texts = [r["adbin"] for r in rows(filled, "pg_attrdef") if r["adrelid"] == table.id]
    show = FUNCTIONS["pg_get_expr(pg_node_tree,oid)"].function
    assert show(Context(filled), texts[0], table.id) == "nextval('c_a_seq'::regclass)"
    filled.search_path = ()
    assert show(Context(filled), texts[0], table.id) == "nextval('public.c_a_seq'::regclass)"


def test_pg_constraint(filled):
    found = {r["conname"]: r for r in rows(filled, "pg_constraint")}
    assert {n: r["contype"] for n, r in found.items()} == {
        "p_pkey": "p",
        "c_a_check": "c",
        "c_p_b_key": "u",
        "c_p_fkey": "f",
        "cardinal_number_domain_check": "c",
        "yes_or_no_check": "c",
    }
    assert found["c_p_fkey"]["confdeltype"] == "n"
    assert found["c_p_fkey"]["conkey"].elements == (2,)


def test_pg_index_describes_expressions_and_predicates(filled):
    index = next(i for i in filled.table("c").indexes if i.name == "ci")
    found = next(r for r in rows(filled, "pg_index") if r["indexrelid"] == index.id)
    assert found["indkey"].elements == (0,)
    assert "lower" in found["indexprs"]
    assert found["indpred"] is not None
    assert found["indclass"].elements[0] != 0


def test_information_schema(filled):
    tables = {r["table_name"]: r for r in rows(filled, "tables", "information_schema")}
    assert tables["p"]["table_type"] == "BASE TABLE"
    assert tables["v"]["table_type"] == "VIEW"
    columns = [r for r in rows(filled, "columns", "information_schema") if r["table_name"] == "c"]
    assert [(r["column_name"], r["data_type"], r["character_maximum_length"]) for r in columns] == [
        ("a", "integer", None),
        ("p", "integer", None),
        ("b", "character varying", 5),
    ]
    usage = rows(filled, "referential_constraints", "information_schema")
    assert [(r["constraint_name"], r["delete_rule"]) for r in usage] == [("c_p_fkey", "SET NULL")]


def test_information_schema_hides_what_a_role_may_not_see(filled):
    filled.run("create role r; grant select on p to r")
    filled.user_id = filled.overlay.snapshot.role("r").id
    names = {r["table_name"] for r in rows(filled, "tables", "information_schema")}
    assert "p" in names
    assert "c" not in names


def test_secrets_are_for_superusers(filled):
    filled.run("create role r password 'x'")
    secret = {r["rolname"]: r["rolpassword"] for r in rows(filled, "pg_authid")}["r"]
    assert secret.startswith("SCRAM-SHA-256$")
    assert {r["rolpassword"] for r in rows(filled, "pg_roles")} == {"********"}
    virtual = filled.catalog.virtual_tables.by_name[PG_CATALOG_ID, "pg_authid"]
    filled.catalog.check_system_privilege(virtual.oid, "r")
    filled.user_id = filled.overlay.snapshot.role("r").id
    with pytest.raises(InsufficientPrivilege, match="permission denied for table pg_authid"):
        filled.catalog.check_system_privilege(virtual.oid, "r")


def test_comments(filled):
    found = {(r["objoid"], r["objsubid"]): r["description"] for r in rows(filled, "pg_description")}
    assert found[filled.table("p").id, 0] == "parents"


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "change",
    [
        "create table d(id int references p, e text default 'x')",
        "create role r; grant select on c to r; alter role r rename to s",
        "grant select (b) on c to public; revoke select (b) on c from public",
        "alter table p drop constraint p_pkey cascade; alter table p rename id to key",
        "alter table p add column q int unique; alter table c add foreign key (a) references p (q)",
        "drop view v; drop table c",
        "alter function one rename to uno; alter table p rename to q",
        "comment on language sql is 'x'",
        "alter type pair drop attribute l cascade; revoke all on function one from public",
        "create index on p (id desc); alter table c alter b type text; drop index ci",
        "alter sequence c_a_seq increment 5; create view w as select 1 as one",
        "alter table c rename a to z; alter sequence c_a_seq owned by p.id",
        "create schema s; alter table c set schema s",
    ],
)
def test_rows_kept_about_relations_are_those_made_anew(filled, change):
    filled.run(PROGRAMS)
    for name in KEPT:
        rows(filled, name)
    filled.run(change)
    view = registry.CatalogView(filled.catalog.snapshot, filled.catalog.database_id)
    for name in KEPT:
        table = virtual_tables().by_name[PG_CATALOG_ID, name]
        names = tuple(column for column, _ in table.columns + table.unlisted)
        found = table.rows(Context(filled))
        anew = registry._arrange(registry._PRODUCERS[name](view), names)
        assert sorted(found, key=repr) == sorted(anew, key=repr), name


def test_listed_rows_follow_changes_of_relations_forth_and_back(filled):
    def check():
        view = registry.CatalogView(filled.catalog.snapshot, filled.catalog.database_id)
        for name in ("pg_class", "pg_constraint", "pg_depend", "pg_namespace"):
            table = virtual_tables().by_name[PG_CATALOG_ID, name]
            names = tuple(column for column, _ in table.columns + table.unlisted)
            anew = registry._arrange(registry._PRODUCERS[name](view), names)
            assert sorted(table.rows(Context(filled)), key=repr) == sorted(anew, key=repr), name

    check()
    mark = filled.overlay.mark()
    for change in (
        "create table d(id int references p)",
        "alter table p rename id to key",
        "drop table c",
        "create schema s",
    ):
        filled.run(change)
        check()
    filled.overlay.rollback(mark)
    filled.run("alter table p add column q int unique")
    check()


@pytest.mark.thorough
@pytest.mark.sample(2)
@pytest.mark.parametrize(
    ("is_many", "is_superuser"), [(False, True), (False, False), (True, False), (True, True)]
)
def test_rows_are_found_by_every_key(filled, monkeypatch, is_many, is_superuser):
    """Whether few values are asked for, which lead to relations, or many."""
    monkeypatch.setattr(by_value, "_SINGLES_MAX", -1_000_000 if is_many else 1_000_000)
    filled.run(PROGRAMS)
    filled.run(
        'create schema s; create table s.p (id int unique references public.p, w text collate "C");'
        "create materialized view m as select id from p with no data; create type mood as enum ('ok');"
        "create role r; grant select on p to r; grant insert (a) on c to r;"
        "comment on type mood is 'moods'; comment on column c.b is 'b'; comment on index ci is 'i';"
        "create table pg_class (mine mood); create statistics st on a, b from c;"
        "alter type span set schema s; create function s.one(a int[]) returns int return 1;"
        "create table parted (a int primary key references s.p (id)) partition by list (a);"
        "create table s.part partition of parted default; create policy own on s.p using (true);"
        "create table s.heir (g size generated always as (id) stored) inherits (p);"
        "create view s.v as select one(), id from p; create table s.r (a int references parted)"
    )
    if not is_superuser:
        filled.user_id = filled.overlay.snapshot.role("r").id
    keyed = 0
    for table in virtual_tables().by_oid.values():
        if table.gather is not None:
            continue  # Its rows are a session's: see test_many_schemas.py.
        pairs = [(one, other) for one in table.schema_keys for other in table.keys - {one}]
        everything = table.rows(Context(filled)) if table.keys else ()
        for positions in (*zip(table.keys), *pairs):
            find = table.find(Context(filled), positions)
            columns = [table.columns[at] for at in positions]
            absent = [(0, 99999) if t.category == "N" else ("", "_nothing") for _, t in columns]
            expected = {values: [] for values in zip(*absent, strict=True)}
            for row in everything:
                expected.setdefault(tuple(row[at] for at in positions), []).append(row)
            for values, own in expected.items():
                if None not in values and list(found := find(values)) != own:
                    assert sorted(found, key=repr) == sorted(own, key=repr), (table.name, columns)
            keyed += len(expected)
    assert keyed > 1000
