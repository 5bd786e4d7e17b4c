"""A bulk insert draws its keys together unless one of its triggers could notice."""

import pytest

from sql.catalog.descriptor import Table
from sql.planner.analysis.draws import triggers_use_sequences

TABLES = """
    create table t (id serial);
    create table log (n int, at timestamptz default now());
    create table numbered (n int generated always as identity);
    create table sharing (n int default nextval('t_id_seq'::text));
    create view shown as table t
"""


@pytest.mark.parametrize(
    ("event", "body", "is_noticed"),
    [
        ("insert", "-- set the time; don't update\n", False),
        ("insert", "raise notice 'cannot delete';", False),
        ("insert", "perform from log for update;", False),
        ("insert", "insert into public.log values (new.id);", False),
        ("insert", 'update "log" as l set n = 1; delete from log;', False),
        ("update", "perform nextval('t_id_seq');", False),
        ("insert", "perform nextval('t_id_seq');", True),
        ("insert", "-- it's logged\n insert into numbered default values; -- isn't it", True),
        ("insert", "perform $q$--$q$; insert into sharing default values;", True),
        ("insert", "insert into shown default values;", True),
        ("insert", "insert into not_yet_made default values;", True),
        ("insert", 'insert into "log".t default values;', True),
        ("insert", "execute tg_argv[0];", True),
        ("insert", "update log set n = 1; set local a.b = 1;", True),
    ],
)
def test_which_triggers_make_rows_draw_singly(env, event, body, is_noticed):
    env.run(TABLES)
    env.run(f"create function f() returns trigger language plpgsql as $$begin {body}\nend$$")
    env.run(f"create trigger f before {event} on t for each row execute function f()")
    (table,) = env.catalog.snapshot.all_called(Table, ("t",))
    assert triggers_use_sequences(env.catalog, (table.id,), only_inserts=True) == is_noticed
