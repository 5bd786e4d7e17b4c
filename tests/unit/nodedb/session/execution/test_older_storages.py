"""What a snapshot reads and may write after DDL has given a table another storage."""

from typing import get_args

import pytest

from sql.ast.ddl import AlterTableAction, ChangeForeignOptions, Rename, SetSchema
from sql.ast.partitions import AttachPartition, DetachPartition
from sql.ast.user_types import SetTableType
from tests.lib import table_changes as forms
from tests.lib.table_changes import CITEXT, KEY, NO_KEY, ROWS, SHARD, UNSHARD, Change
from tests.unit.nodedb.session.session_world import Sessions

OLD = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM other"
IN_PLACE = pytest.mark.parametrize(
    "change", [Change(KEY, ""), Change(NO_KEY), Change(CITEXT), Change(SHARD)], ids=str
)


def with_snapshot(change):
    admin = Sessions().user()
    admin.run(f"{forms.TYPES}; CREATE TABLE other (id int); {forms.definition(change)}")
    old = admin.sessions.user()
    old.run(OLD)
    return admin, old


def alter(user, text):
    for each in forms.statements(text):
        user.run(each)


def refusal(user, text):
    user.run("SAVEPOINT s")
    state = user.fails(text)[:5]
    user.run("ROLLBACK TO s")
    return state


def test_the_forms_have_every_subcommand():
    parse = Sessions().user().context.node.plans.parse_one
    parsed = [parse(text) for each in forms.CHANGES for text in forms.statements(each.text)]
    used = {type(action) for each in parsed for action in getattr(each, "actions", ())}
    assert set(get_args(AlterTableAction)) - used == {ChangeForeignOptions}
    assert {Rename, SetSchema, SetTableType, AttachPartition, DetachPartition} < {
        *map(type, parsed)
    }


@pytest.mark.sample(4)
@pytest.mark.parametrize("change", forms.SAME_STORAGE, ids=lambda c: c.text)
def test_a_change_in_place_leaves_an_older_snapshot_its_rows(change):
    admin, old = with_snapshot(change)
    count = admin.run("SELECT count(*) FROM t")
    alter(admin, change.text)
    assert old.run(f"SELECT count(*) FROM {change.name}") == count


@pytest.mark.quick_sample(2)
@pytest.mark.sample(8)
@pytest.mark.parametrize("change", forms.NEW_STORAGE + forms.SAME_VALUES, ids=lambda c: c.text)
def test_an_older_snapshot_reads_what_the_change_would_make_of_its_rows(change):
    admin, old = with_snapshot(change)
    query = f"SELECT r::text FROM {change.name} r WHERE n > 0 ORDER BY n"
    alter(admin, change.text)
    expected = admin.run(query)
    admin.run(forms.WRITES)
    assert len(expected) == ROWS
    assert old.run(query) == expected
    assert refusal(old, f"UPDATE {change.name} SET body = ''") == "40001"


@IN_PLACE
def test_it_writes_other_tables_and_inserts_but_locks_no_former_row(change):
    admin, old = with_snapshot(change._replace(before=f"{change.before}; ADD UNIQUE (n)"))
    admin.run("CREATE TABLE child (n int REFERENCES t (n))")
    admin.run("CREATE VIEW v AS SELECT n FROM t")
    alter(admin, change.text)
    assert old.run("INSERT INTO other SELECT id FROM t") == f"INSERT 0 {ROWS}"
    assert (
        old.run("DELETE FROM other o WHERE NOT EXISTS (SELECT FROM t WHERE id = o.id)")
        == "DELETE 0"
    )
    for text in (
        "DELETE FROM t WHERE id = 1",
        "DELETE FROM v",
        "SELECT FROM t FOR KEY SHARE",
        "SELECT FROM v FOR UPDATE",
        "SELECT FROM (TABLE t) s FOR SHARE",
        "WITH d AS (DELETE FROM t RETURNING id) INSERT INTO other TABLE d",
        "MERGE INTO t USING other ON false WHEN NOT MATCHED THEN INSERT VALUES (20, 1)",
        "INSERT INTO child VALUES (1)",
    ):
        assert refusal(old, text) == "40001", text
    assert refusal(old, "INSERT INTO t VALUES (20, 1, 1)") == "23505"
    old.copy_in("COPY t (id, tenant) FROM STDIN", "20\t1\n")
    assert refusal(old, "TABLE t") == "40001"
    old.run("COMMIT")
    assert admin.run("SELECT count(*) FROM t") == [(ROWS + 1,)]


@IN_PLACE
def test_a_block_keeps_its_snapshot_past_its_own_change(change):
    admin, old = with_snapshot(change)
    admin.run(forms.WRITES)
    old.run("DELETE FROM t WHERE n = 1")
    query = "SELECT n, body FROM t WHERE n < 5 ORDER BY n"
    for text in (change.text, "ALTER body TYPE plain"):
        alter(old, text)
        assert old.run(query) == [(2, "b"), (3, "b"), (4, "b")]
        assert old.run("SELECT body FROM t WHERE id = 4") == [("b",)]
    assert refusal(old, "UPDATE t SET body = '' WHERE id = 4") == "40001"
    old.run("COMMIT")
    assert old.run(query) == [(2, "b"), (4, "newer")]


def test_an_upsert_updates_no_newer_row_that_the_block_has_copied():
    admin, old = with_snapshot(Change(KEY, ""))
    admin.run(forms.WRITES)
    alter(old, KEY)
    upsert = "INSERT INTO t VALUES (4, 1) ON CONFLICT (id) DO UPDATE SET body = 'b'"
    assert refusal(old, upsert) == "40001"
    assert old.run("INSERT INTO t VALUES (20, 1)") == "INSERT 0 1"


@IN_PLACE
def test_a_block_writes_past_its_own_change_if_no_other_has_written(change):
    admin, old = with_snapshot(change)
    admin.run("INSERT INTO other VALUES (1)")
    old.run("DELETE FROM t WHERE n = 1")
    alter(old, change.text)
    assert old.run("UPDATE t SET body = ''") == f"UPDATE {ROWS - 1}"


def test_unchanged_keys_and_indexes_are_still_searched():
    admin, old = with_snapshot(Change(CITEXT))
    alter(admin, f"{CITEXT}, ALTER id TYPE bigint")
    old.run("SET enable_seqscan = off")
    assert "t_pkey" in str(old.run("EXPLAIN SELECT * FROM t WHERE id = 1"))
    assert "by_n" in str(old.run("EXPLAIN SELECT * FROM t WHERE n = 1"))
    assert old.run("SELECT id FROM t WHERE w = 'w1'") == [(1,)]


def test_system_columns_are_right_or_refused():
    admin, old = with_snapshot(Change("", "ADD PRIMARY KEY (w)"))
    query = "SELECT ctid::text, xmin::text FROM t ORDER BY n"
    before = admin.run(query)
    alter(admin, NO_KEY)
    assert old.run(f"SAVEPOINT a; {query}") == before
    old.run("ROLLBACK TO a")
    alter(admin, CITEXT)
    assert refusal(old, query) == refusal(old, "SELECT FROM t TABLESAMPLE SYSTEM (50)") == "40001"


def test_a_sign_that_cannot_be_converted_is_refused():
    admin, old = with_snapshot(Change("", "ADD x oid DEFAULT 4294967295"))
    alter(admin, "ALTER x TYPE int; ALTER x TYPE bigint")
    assert refusal(old, "TABLE t") == "40001"


def test_a_newer_not_null_constraint_hides_no_row_and_binds_writes():
    admin, old = with_snapshot(Change("", "INSERT INTO t VALUES (20, 1)"))
    alter(admin, "UPDATE t SET n = id; ALTER n SET NOT NULL")
    assert old.run("SELECT id, n + 1 FROM t WHERE n IS NULL") == [(20, None)]
    assert refusal(old, "INSERT INTO t VALUES (21, 1)") == "23502"


def test_a_primary_key_keeps_its_options_in_both_of_its_forms():
    admin, _ = with_snapshot(Change("", f"{KEY} WITH (fillfactor = 70)"))
    query = "SELECT reloptions::text FROM pg_class WHERE relname = 't_pkey'"
    for factor, text in enumerate((SHARD, UNSHARD, SHARD), 70):
        alter(admin, text)
        assert admin.run(query) == [(f"{{fillfactor={factor}}}",)]
        admin.run(f"ALTER INDEX t_pkey SET (fillfactor = {factor + 1})")
