"""A table answers the same whether or not it is sharded by a column outside its key."""

import pytest

from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.descriptor import Table
from sql.catalog.tenants import DELIMITED_TYPES
from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions

SHARD = "ALTER TABLE t SET (distribute_by = 'tenant')"
KEYS = {
    "id": ", PRIMARY KEY (id) INCLUDE (v))",
    "tenant last": ", PRIMARY KEY (id, tenant), UNIQUE (id))",
    "two columns": ", PRIMARY KEY (v, id), UNIQUE (id))",
    "none": ", UNIQUE (id))",
    "deferrable": ", PRIMARY KEY (v) DEFERRABLE, UNIQUE (id))",
    "partitioned": """, PRIMARY KEY (id)) PARTITION BY LIST (id);
        CREATE TABLE p PARTITION OF t FOR VALUES IN (1, 2); CREATE TABLE q PARTITION OF t DEFAULT""",
}
CATALOG = (
    "SELECT oid, relname, relhasindex, obj_description(oid) FROM pg_class WHERE oid > 16383",
    "SELECT oid, conindid, conparentid, pg_get_constraintdef(oid), obj_description(oid)"
    " FROM pg_constraint WHERE oid > 16383",
    "SELECT i::text, pg_get_indexdef(indexrelid) FROM pg_index i WHERE indrelid > 16383",
    "SELECT * FROM pg_depend WHERE objid > 16383",
    "SELECT pg_get_replica_identity_index('t')",
    "SELECT * FROM t",
)
WORK = """
INSERT INTO t VALUES (1, 1, 'v1')
INSERT INTO t VALUES (1, 7, 'other')
INSERT INTO t VALUES (1, 7, 'x') ON CONFLICT (id) DO UPDATE SET tenant = 7 RETURNING *, xmax = 0
INSERT INTO t VALUES (2, 2, 'v2') ON CONFLICT ON CONSTRAINT t_pkey DO NOTHING
INSERT INTO t VALUES (20, 2, 'y', 20) RETURNING ctid IS NULL
INSERT INTO child VALUES (99)
UPDATE t SET tenant = tenant + 1, v = v || '!' RETURNING *
UPDATE t SET id = 30 WHERE id = 2
UPDATE t SET tenant = 0 WHERE ctid = (SELECT ctid FROM t WHERE id = 3) RETURNING id
DELETE FROM t WHERE ctid IN (SELECT ctid FROM t WHERE id = 4) RETURNING id
SELECT id, tenant FROM t GROUP BY id
SELECT v FROM t WHERE tenant = 8 AND id = 1
MERGE INTO t USING child c ON t.id = c.id WHEN MATCHED THEN UPDATE SET tenant = 9
DECLARE c CURSOR FOR SELECT FROM t WHERE id = 5 FOR UPDATE; FETCH c; {move}; {move} RETURNING *
CREATE TABLE twin (LIKE t INCLUDING ALL)
SELECT pg_get_indexdef(oid), obj_description(oid) FROM pg_class WHERE relname = 'twin_pkey'
REINDEX TABLE t
ALTER TABLE t ALTER tenant TYPE text
ALTER TABLE t ALTER v TYPE varchar(20)
ALTER TABLE t RENAME CONSTRAINT t_pkey TO renamed
ALTER TABLE t DROP CONSTRAINT renamed
DELETE FROM t WHERE id = 3
""".format(move="UPDATE t SET tenant = tenant + 1 WHERE CURRENT OF c")
ENDINGS = (
    "ALTER TABLE t DROP tenant",
    "ALTER TABLE t ALTER tenant DROP NOT NULL; UPDATE t SET tenant = NULL",
    "ALTER TABLE t DROP CONSTRAINT t_pkey CASCADE; INSERT INTO t SELECT * FROM t",
)


def filled(keys):
    user = Sessions().user()
    user.run(f"""CREATE TABLE t (id int, tenant int NOT NULL, v text, boss int {KEYS[keys]};
        ALTER TABLE t ADD FOREIGN KEY (boss) REFERENCES t (id);
        CREATE TABLE child (id int REFERENCES t (id) ON UPDATE CASCADE);
        INSERT INTO t SELECT g, g % 3, 'v' || g, 1 FROM generate_series(1, 9) g;
        INSERT INTO child VALUES (2), (3)""")
    answer(user, "COMMENT ON INDEX t_pkey IS 'a'; COMMENT ON CONSTRAINT t_pkey ON t IS 'b'")
    return user


def answer(user, text):
    try:
        found = user.run(text)
    except SqlError as error:
        return error.sqlstate, error.message, error.detail
    return sorted(found, key=repr) if isinstance(found, list) else found


def table_of(user, name="t"):
    return next(t for t in user.sessions.manager.metadata.catalog.all(Table) if t.name == name)


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("keys", KEYS)
def test_the_catalog_and_older_snapshots_notice_no_change(keys):
    user, readers, ctids = filled(keys), [], []
    questions = *CATALOG, "SELECT * FROM t WHERE id = 2", "SELECT * FROM t WHERE tenant = 2"
    before, key = [answer(user, text) for text in questions], table_of(user).clustering_key
    assert all(isinstance(each, list) for each in before), before
    reset = "ALTER TABLE t RESET (distribute_by)"
    for change in (SHARD, f"BEGIN; {reset}; COMMIT", f"BEGIN; {SHARD}; COMMIT", reset):
        readers.append(user.sessions.user())
        readers[-1].run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SAVEPOINT s")
        ctids.append(user.run("SELECT ctid FROM t"))
        user.run(change)
        assert table_of(user).distribute_by == ((1,) if SHARD in change else ())
        assert [each.run("SELECT ctid FROM t") for each in readers] == ctids
        for each in (user, *readers):
            assert [answer(each, text) for text in questions] == before
        for each in readers:
            each.run("ROLLBACK TO s")
    assert table_of(user).clustering_key == key


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("keys", KEYS)
def test_statements_answer_as_without_it(keys):
    plain, sharded = filled(keys), filled(keys)
    sharded.run(SHARD)
    checks = "INSERT INTO t (id, v, boss) VALUES (50, '', 1); INSERT INTO child VALUES (5); TABLE t"
    endings = (text for each in ENDINGS for text in (f"BEGIN; {each}", checks, "ROLLBACK"))
    for text in (*endings, *WORK.strip().splitlines(), "TABLE t", "TABLE child"):
        expected, found = answer(plain, text), answer(sharded, text)
        if text.endswith("FROM t") and isinstance(expected, tuple):
            expected, found = expected[0], found[0]  # Any of the rows may be the first to fail.
        assert found == expected, text


@pytest.mark.parametrize(
    ("columns", "state", "reason"),
    [
        ("nope", "42703", "does not exist"),
        ("", "42703", "does not exist"),
        ("a, a", "42701", "twice"),
        ("n", "42P16", "NOT NULL"),
        ("j", "42P16", "operator class"),
        ("c", "42P16", "collation"),
        ("g", "42P16", "virtual"),
    ],
)
def test_a_refusal_gives_its_reason(columns, state, reason):
    user = Sessions().user()
    user.run("CREATE COLLATION loose (provider = icu, locale = 'und', deterministic = false)")
    create = """CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL, n int, j json NOT NULL,
        c text COLLATE loose NOT NULL, g int NOT NULL GENERATED ALWAYS AS (a) VIRTUAL)"""
    for text in (f"{create} WITH", f"{create}; ALTER TABLE t SET"):
        found = answer(user, f"{text} (distribute_by = '{columns}')")
        assert (found[0], reason in str(found)) == (state, True)


@pytest.mark.quick_sample(2)
@pytest.mark.parametrize(
    "kind", ["int2", "numeric", "float8", "char(9)", "bytea", "citext", 'text COLLATE "de-x-icu"']
)
def test_a_unique_key_tells_the_vshard_of_its_row(kind):
    user = Sessions().user()
    user.run(f"""CREATE EXTENSION citext;
        CREATE TABLE t (tenant {kind} NOT NULL, id int PRIMARY KEY, v {kind}, UNIQUE (tenant, v),
            UNIQUE NULLS NOT DISTINCT (v, tenant) DEFERRABLE) WITH (distribute_by = 'tenant');
        CREATE UNIQUE INDEX ON t (v DESC, id, tenant DESC);
        INSERT INTO t VALUES ('-255', 1, '0'), ('0', 2, NULL), ('256', 3, '-1'), ('1', 4, '10')""")
    codec = codec_of(table_of(user))
    assert [index.is_beside_rows for index in codec.indexes] == [False, True, True, True]
    for row in user.run("TABLE t"):
        for index in codec.indexes[1:]:
            key = index.entries.partial(index.columns(row))
            assert index.vshard_of(key) == codec.tenant_vshard(row[:1])


def test_a_descending_key_of_any_delimited_type_tells_it_too():
    user = Sessions().user()
    for kind in DELIMITED_TYPES:
        user.run(f"""DROP TABLE IF EXISTS t;
            CREATE TABLE t (tenant {kind.display_name} NOT NULL) WITH (distribute_by = 'tenant');
            CREATE UNIQUE INDEX ON t (tenant DESC)""")
        for text in ("0", "1", "2020-01-02 03:04+05", "01:02:03:04:05:06", "a" * 32):
            answer(user, f"INSERT INTO t VALUES ('{text}')")  # Each type accepts some.
        codec, rows = codec_of(table_of(user)), list(map(tuple, user.run("TABLE t")))
        (index,) = codec.indexes
        found = index.vshards_of(list(map(index.entries.partial, rows)))
        assert found == list(map(codec.tenant_vshard, rows)) != [], kind


@pytest.mark.parametrize(("parent", "expected"), [(5, "COMMIT"), (99, "23503")])
def test_a_deferred_check_finds_a_parent_that_its_transaction_has_sharded(parent, expected):
    user = filled("id")
    user.run("CREATE TABLE late (id int REFERENCES t INITIALLY DEFERRED)")
    user.run(f"BEGIN; INSERT INTO late VALUES ({parent}); {SHARD}")
    assert expected in answer(user, "COMMIT")
