"""The views of disk space add up, respect rights, and show what VACUUM FULL frees."""

import psycopg
import pytest
from psycopg.rows import dict_row

RELATIONS = """
    SELECT coalesce(index_name, table_name), sum(live_bytes)::int, sum(old_version_bytes)::int,
           sum(total_bytes)::int
    FROM nodedb_internal.relation_space GROUP BY 1"""


def relations(connection):
    connection.execute("CHECKPOINT")
    return {name: figures for name, *figures in connection.execute(RELATIONS)}


def store_use(connection):
    with connection.cursor(row_factory=dict_row) as cursor:
        (row,) = cursor.execute("SELECT * FROM nodedb_internal.store_space").fetchall()
    return row


def test_the_views_follow_rows_and_files(standalone, store):
    with standalone.connect() as connection:
        connection.execute("CREATE TABLE t (id uuid PRIMARY KEY, n int, note text)")
        connection.execute("CREATE INDEX by_n ON t (n)")
        for first in range(0, 4000, 200):
            connection.execute(
                "INSERT INTO t SELECT md5(g::text)::uuid, hashint4(g), repeat('x', 100)"
                f" FROM generate_series({first}, {first + 199}) g"
            )
        loaded = relations(connection)
        ((counted,),) = connection.execute("SELECT pg_total_relation_size('t')")
        assert loaded.keys() == {"t", "by_n"}
        assert [old for _, old, _ in loaded.values()] == [0, 0]
        assert sum(live for live, _, _ in loaded.values()) == pytest.approx(counted, rel=0.2)
        assert loaded["t"][0] / loaded["t"][2] < 0.76

        connection.execute("VACUUM FULL")
        packed = relations(connection)
        assert all(live / total > 0.85 for live, _, total in packed.values())
        assert connection.execute("SELECT pg_total_relation_size('t')").fetchone() == (counted,)

        connection.execute("DELETE FROM t WHERE n > 0")
        live, old, _ = relations(connection)["t"]
        assert live == pytest.approx(packed["t"][0] / 2, rel=0.2)
        assert old > live

        use = store_use(connection)
        assert min(use.values()) > 0
        file_bytes = (store / "data" / "data.mdb").stat().st_size
        assert use["total_bytes"] - use["log_bytes"] == file_bytes
        assert use["log_bytes"] == sum(each.stat().st_size for each in store.glob("log/*.wal"))
        assert use["old_version_bytes"] > old


def test_a_role_sees_its_own_tables_and_a_monitor_all(node, connection):
    connection.execute(
        """CREATE ROLE space_clerk LOGIN; CREATE ROLE space_watcher LOGIN IN ROLE pg_monitor;
        CREATE TABLE own (id int PRIMARY KEY); ALTER TABLE own OWNER TO space_clerk;
        CREATE TABLE other (id int PRIMARY KEY, name text UNIQUE); GRANT ALL ON other TO PUBLIC"""
    )
    with node.connect(user="space_clerk") as clerk, node.connect(user="space_watcher") as watcher:
        assert [row[0] for row in clerk.execute(RELATIONS)] == ["own"]
        assert {row[0] for row in watcher.execute(RELATIONS)} == {"own", "other", "other_name_key"}
        assert watcher.execute("SELECT FROM nodedb_internal.store_space").fetchall()
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            clerk.execute("SELECT FROM nodedb_internal.store_space")
