"""A tenant column that is marked NULL changes no answer, and keeps its tenants' vshards."""

import pytest

from nodedb.txn.encoding.table_codec import codec_of
from tests.lib import null_tenants
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_tenant_tables import answer, table_of

OPTIONS = "SELECT reloptions::text FROM pg_class WHERE relname = 't'"


@pytest.mark.parametrize("kind", ["int", "text"])
def test_statements_answer_as_without_it(kind):
    plain, sharded = Sessions().user(), Sessions().user()
    plain.run(null_tenants.tables(kind, is_sharded=False))
    sharded.run(null_tenants.tables(kind, is_sharded=True))
    for text in null_tenants.STATEMENTS:
        expected = answer(plain, text)
        assert answer(sharded, text) == expected, text
        assert isinstance(expected, list) or text not in null_tenants.READS
    assert [table_of(sharded, name).nullable_tenant for name in ("a", "low")] == [(1,), (1,)]


@pytest.mark.parametrize("kind", ["int", "numeric", "text", 'text COLLATE "de-x-icu"'])
def test_a_tenant_has_one_vshard_in_all_tables_and_keys(kind):
    user = Sessions().user()
    user.run(f"""CREATE TABLE strict (t {kind} NOT NULL) WITH (distribute_by = 't');
        CREATE TABLE t (t {kind}, id int PRIMARY KEY, UNIQUE NULLS NOT DISTINCT (t, id))
            WITH (distribute_by = 'id, t NULL');
        CREATE TABLE u (LIKE t INCLUDING INDEXES) WITH (distribute_by = 't NULL');
        CREATE UNIQUE INDEX ON u (id, t DESC) NULLS NOT DISTINCT;
        INSERT INTO t VALUES ('7', 1), (NULL, 2), (NULL, 3)""")
    strict, both, alone = (codec_of(table_of(user, name)) for name in ("strict", "t", "u"))
    rows = list(map(tuple, user.run("TABLE t ORDER BY id")))
    for codec in (both, alone):
        vshards = codec.vshards_of(codec.keys_of(rows), rows)
        for index in (each for each in codec.indexes if not each.index.primary):
            assert index.vshards_of(index.keys_of(rows)) == vshards
    assert vshards == [strict.tenant_vshard(rows[0][:1]), *[alone.tenant_vshard((None,))] * 2]


def test_the_mark_is_asked_for_and_outlasts_not_null():
    user = Sessions().user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, org int NOT NULL) WITH (distribute_by = 'org')")
    user.run("INSERT INTO t VALUES (1, 1)")
    old = user.sessions.user()
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    user.run("ALTER TABLE t SET (distribute_by = 'org null')")
    storage_id = table_of(user).storage_id
    user.run("ALTER TABLE t ALTER org DROP NOT NULL; INSERT INTO t VALUES (2, NULL)")
    assert table_of(user).storage_id == storage_id
    user.run('ALTER TABLE t RENAME org TO "a null"')
    assert user.run(OPTIONS) == [(r'{"distribute_by=\"a null\" NULL"}',)]
    assert answer(user, """ALTER TABLE t SET (distribute_by = '"a null"')""")[0] == "42P16"
    later = user.sessions.user()
    later.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    user.run("ALTER TABLE t RESET (distribute_by)")
    assert old.run('SELECT id FROM t WHERE "a null" = 1') == [(1,)]
    assert later.run('SELECT id FROM t WHERE "a null" IS NULL') == [(2,)]
    assert later.run('SELECT id FROM t WHERE "a null" > 0') == [(1,)]
