"""Partitions come and go beside other sessions, and outlast dumps, backups and restarts."""

from __future__ import annotations

import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.actors import Stage, play
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

TABLES = """
CREATE TABLE spare (id int PRIMARY KEY, v int);
CREATE TABLE t (id int PRIMARY KEY, v int) PARTITION BY RANGE (id);
CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (100) TO (200);
INSERT INTO t SELECT g, 0 FROM generate_series(100, 199) g;
INSERT INTO spare SELECT g, 0 FROM generate_series(0, 99) g;
"""
ATTACH = "ALTER TABLE t ATTACH PARTITION spare FOR VALUES FROM (0) TO (100)"
DETACH = "ALTER TABLE t DETACH PARTITION spare"
HIERARCHY = """
CREATE TYPE stage AS ENUM ('new', 'done');
CREATE FUNCTION half(int) RETURNS int IMMUTABLE RETURN $1 / 2;
CREATE TABLE task (id serial, s stage, due date, note text CHECK (note <> ''), PRIMARY KEY (id, s))
    PARTITION BY LIST (s);
CREATE TABLE task_new PARTITION OF task FOR VALUES IN ('new') PARTITION BY HASH (id);
CREATE TABLE task_0 PARTITION OF task_new FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE task_1 PARTITION OF task_new (note DEFAULT 'x')
    FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE UNLOGGED TABLE task_rest (note text CONSTRAINT task_note_check CHECK (note <> ''), due date,
    s stage NOT NULL, id int NOT NULL);
ALTER TABLE task ATTACH PARTITION task_rest DEFAULT;
CREATE INDEX ON task (due);
CREATE TABLE log (n int, t text) PARTITION BY RANGE (half(n), t COLLATE "C");
CREATE TABLE log_low PARTITION OF log FOR VALUES FROM (MINVALUE, MINVALUE) TO (5, 'it''s');
INSERT INTO task (s) SELECT 'new' FROM generate_series(1, 6);
INSERT INTO task (s) VALUES ('done');
INSERT INTO log VALUES (-3, 'a');
"""


@pytest.mark.parametrize("mode", ["", " CONCURRENTLY"])
def test_clients_see_no_error_while_partitions_change(node: NodeProcess, mode: str) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    is_over = threading.Event()

    def work(number: int) -> int:
        chance, updates = random.Random(seed + number), 0
        with node.connect() as connection:
            while not is_over.is_set():
                key = chance.randrange(200)
                table = chance.choice(("t", "spare" if key < 100 else "t1"))
                updates += connection.execute(
                    f"UPDATE {table} SET v = v + 1 WHERE id = %s", (key,)
                ).rowcount
                assert connection.execute("SELECT count(*) FROM t").fetchone() in ((100,), (200,))
        return updates

    with node.connect() as connection, ThreadPoolExecutor(3) as pool:
        connection.execute(TABLES)
        workers = [pool.submit(work, number) for number in range(3)]
        try:
            for _ in range(20):
                connection.execute(ATTACH)
                connection.execute("CREATE TABLE t9 PARTITION OF t FOR VALUES FROM (900) TO (999)")
                connection.execute(DETACH + mode)
                connection.execute("DROP TABLE t9")
        finally:
            is_over.set()
        updates = sum(each.result() for each in workers)
        connection.execute(ATTACH)
        assert connection.execute("SELECT sum(v) FROM t").fetchone() == (updates,)


def test_detach_concurrently_waits_alone_and_can_be_finalized(node: NodeProcess) -> None:
    async def script(stage: Stage) -> None:
        admin, other = await stage.actor(), await stage.actor()
        await admin.run(TABLES + ATTACH)
        (writer,) = await stage.cast(1)
        await writer.run("UPDATE t SET v = 7 WHERE id = 1")
        admin.start(DETACH + " CONCURRENTLY")
        assert await stage.settle() == {admin.process_id}
        assert await other.run("SELECT count(*) FROM t") == [(100,)]
        await other.run(f"SELECT pg_cancel_backend({admin.process_id})")
        with pytest.raises(psycopg.errors.QueryCanceled):
            await admin.end()
        pending = "SELECT inhrelid::regclass::text FROM pg_inherits WHERE inhdetachpending"
        assert await other.run(pending) == [("spare",)]
        assert await other.run("UPDATE spare SET v = 1 WHERE id = 2") == "UPDATE 1"
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
            await admin.run("ALTER TABLE t DETACH PARTITION t1 CONCURRENTLY")
        admin.start(DETACH + " FINALIZE")
        assert await stage.settle() == {admin.process_id}
        await writer.run("COMMIT")
        await admin.end()
        assert await other.run(pending) == []
        assert await other.run("SELECT sum(v) FROM spare") == [(8,)]

    play(node, script)


def test_attach_sees_the_rows_of_a_writer_that_it_waited_for(node: NodeProcess) -> None:
    async def script(stage: Stage) -> None:
        admin = await stage.actor()
        await admin.run(TABLES + "CREATE TABLE rest PARTITION OF t DEFAULT")
        (writer,) = await stage.cast(1)
        await writer.run("INSERT INTO t VALUES (5, 0)")
        await admin.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM spare")
        admin.start(ATTACH)
        assert await stage.settle() == {admin.process_id}
        await writer.run("COMMIT")
        with pytest.raises(psycopg.errors.CheckViolation):
            await admin.end()

    play(node, script)


@pytest.mark.parametrize(
    ("key", "check", "bound", "is_read"),
    [
        ("RANGE (n)", "n >= 1 AND n < 5", "FOR VALUES FROM (0) TO (5)", False),
        ("RANGE (n)", "n BETWEEN 1 AND 5", "FOR VALUES FROM (0) TO (5)", True),
        ("RANGE (n)", "n BETWEEN 1 AND 4", "FOR VALUES FROM (0) TO (5)", False),
        ("RANGE (at)", "at >= '2020-01-01'", "FOR VALUES FROM ('2019-01-01') TO (MAXVALUE)", True),
        (
            "RANGE (at)",
            "at IS NOT NULL AND at >= '2020-01-01'",
            "FOR VALUES FROM ('2019-01-01') TO (MAXVALUE)",
            False,
        ),
        ("LIST (n)", "n IN (1, 2)", "FOR VALUES IN (3, 2, 1)", False),
        ("LIST (t)", "t = 'a'", "FOR VALUES IN ('a', NULL)", False),
        ("LIST (t)", "t = 'a' OR n = 1", "FOR VALUES IN ('a', NULL)", True),
    ],
)
def test_rows_are_not_read_where_checks_tell(
    connection: psycopg.Connection, key: str, check: str, bound: str, *, is_read: bool
) -> None:
    notices: list[str | None] = []
    connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    connection.execute(f"""
        CREATE TABLE p (n bigint NOT NULL, at timestamptz, t varchar(9)) PARTITION BY {key};
        CREATE TABLE c (LIKE p, CHECK ({check}));
        SET client_min_messages = debug1;
        ALTER TABLE p ATTACH PARTITION c {bound}""")
    implied = 'partition constraint for table "c" is implied by existing constraints'
    assert (implied not in notices) == is_read


@needs_pg_dump
@pytest.mark.usefixtures("needs_psql")
def test_a_hierarchy_comes_back_from_a_dump_and_a_backup(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        with node.connect() as connection:
            connection.execute("CREATE DATABASE shop")
            connection.execute("CREATE DATABASE dumped")
        with node.connect(dbname="shop") as connection:
            connection.execute(HIERARCHY)
        expected = dump(node, "shop")
        node.psql("-q", "-d", node.dsn(dbname="dumped"), script=expected)
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "shop=again")
    with running(tmp_path / "store") as node:
        for name in ("dumped", "again"):
            assert dump(node, name) == expected
            with node.connect(dbname=name) as connection:
                added = "INSERT INTO task VALUES (99, 'done') RETURNING tableoid::regclass::text"
                assert connection.execute(added).fetchone() == ("task_rest",)
                assert connection.execute("SELECT count(*) FROM task").fetchone() == (8,)


def test_skip_locked_sees_the_lock_of_a_session_at_any_node(node: NodeProcess) -> None:
    told: list[str | None] = []
    with node.connect() as holder, node.connect() as admin:
        admin.execute(TABLES)
        admin.add_notice_handler(lambda notice: told.append(notice.sqlstate))
        with holder.transaction():
            holder.execute("LOCK spare, t1 IN SHARE MODE")
            for command in ("ANALYZE (SKIP_LOCKED)", "VACUUM (SKIP_LOCKED, ANALYZE)"):
                admin.execute(f"{command} spare, t")
        admin.execute("VACUUM (SKIP_LOCKED, FULL) spare")
    assert told == ["55P03"] * 2
