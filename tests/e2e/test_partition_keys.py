"""Foreign keys over partitions hold while others write, attach and detach; dumps keep them."""

from __future__ import annotations

import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING

import psycopg
import pytest
from psycopg import errors

from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_ddl_dump import PG_DUMP, dump
from tests.lib.actors import Stage, play
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

SCHEMA = """
CREATE TABLE shop (id int PRIMARY KEY, name text) PARTITION BY RANGE (id);
CREATE TABLE shop_0 PARTITION OF shop FOR VALUES FROM (0) TO (4);
CREATE TABLE shop_1 (name text, id int PRIMARY KEY);
ALTER TABLE shop ATTACH PARTITION shop_1 FOR VALUES FROM (4) TO (8);
CREATE TABLE shop_2 PARTITION OF shop FOR VALUES FROM (8) TO (12) PARTITION BY HASH (id);
CREATE TABLE shop_2a PARTITION OF shop_2 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE shop_2b PARTITION OF shop_2 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE sale (day int, shop int REFERENCES shop ON DELETE CASCADE ON UPDATE CASCADE)
    PARTITION BY LIST (day);
CREATE TABLE sale_0 PARTITION OF sale FOR VALUES IN (0);
CREATE TABLE sale_1 PARTITION OF sale FOR VALUES IN (1);
CREATE INDEX ON sale (shop);
CREATE TABLE lease (shop int REFERENCES shop INITIALLY DEFERRED) PARTITION BY HASH (shop);
CREATE TABLE lease_0 PARTITION OF lease FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE lease_1 PARTITION OF lease FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO shop VALUES (1), (5), (9);
"""
ORPHANS = """
SELECT * FROM (SELECT shop FROM sale_0 UNION SELECT shop FROM sale_1 UNION TABLE lease) AS s
WHERE NOT EXISTS (SELECT FROM shop WHERE id = s.shop)
"""
WRITES = (
    "INSERT INTO shop VALUES ({a}), ({b}) ON CONFLICT DO NOTHING",
    "INSERT INTO shop VALUES ({a}) ON CONFLICT DO NOTHING",
    "INSERT INTO sale VALUES ({day}, {a})",
    "INSERT INTO sale_1 VALUES (1, {a})",
    "INSERT INTO lease VALUES ({a})",
    "UPDATE sale SET day = 1 - day WHERE shop = {a}",
    "UPDATE lease SET shop = {b} WHERE shop = {a}",
    "UPDATE shop SET id = {b} WHERE id = {a}",
    "DELETE FROM shop WHERE id = {a}",
    "DELETE FROM shop_1 WHERE id = {a}",
    "DELETE FROM lease WHERE shop BETWEEN {a} AND {b}",
)
CHANGES = (
    "ALTER TABLE shop DETACH PARTITION shop_1",
    "ALTER TABLE shop DETACH PARTITION shop_1 CONCURRENTLY",
    "ALTER TABLE shop DETACH PARTITION shop_1 FINALIZE",
    "ALTER TABLE shop ATTACH PARTITION shop_1 FOR VALUES FROM (4) TO (8)",
    "ALTER TABLE shop ATTACH PARTITION shop_1 FOR VALUES FROM (4) TO (8)",
    "ALTER TABLE sale DETACH PARTITION sale_1",
    "ALTER TABLE sale ATTACH PARTITION sale_1 FOR VALUES IN (1)",
    "DELETE FROM sale_1; DELETE FROM sale; DELETE FROM lease",
)
REFUSALS = (errors.IntegrityError, errors.SerializationFailure, errors.DeadlockDetected)
OUT_OF_TURN = (errors.UndefinedTable, errors.WrongObjectType, errors.ObjectNotInPrerequisiteState)


def write(dsn: str, seed: int, rounds: int, *, changes: bool) -> int:
    """Run transactions, and look for orphans after each; returns how many have committed."""
    chance, done = random.Random(seed), 0
    with psycopg.connect(dsn, autocommit=True) as connection:
        connection.execute("SET deadlock_timeout = '20ms'")
        for _ in range(rounds):
            level = chance.choice(("READ COMMITTED", "READ COMMITTED", "REPEATABLE READ"))
            with suppress(*REFUSALS), connection.transaction():
                connection.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
                for text in chance.choices(WRITES, k=chance.randint(1, 2)):
                    a, b = chance.randrange(12), chance.randrange(12)
                    connection.execute(text.format(a=a, b=b, day=chance.randrange(2)))
                done += 1
            if changes and chance.random() < 0.4:
                with suppress(*REFUSALS, *OUT_OF_TURN):
                    connection.execute(chance.choice(CHANGES))
            with suppress(errors.DeadlockDetected):
                assert connection.execute(ORPHANS).fetchall() == []
    return done


def contend(dsns: Sequence[str], rounds: int) -> None:
    seed = random.getrandbits(32)
    print(f"seed {seed}")
    with psycopg.connect(dsns[0], autocommit=True) as connection:
        connection.execute(SCHEMA)
    with ThreadPoolExecutor(4) as pool:
        runs = [
            pool.submit(write, dsns[n % len(dsns)], seed + n, rounds, changes=not n)
            for n in range(4)
        ]
        assert all(run.result() for run in runs)


def test_no_row_loses_its_parent_with_several_groups(tmp_path: Path) -> None:
    with running(tmp_path / "node", "--num-groups", "3") as node:
        contend([node.dsn()], 40)


def test_partitions_come_and_go_without_failing_a_statement(node: NodeProcess) -> None:
    is_done = threading.Event()

    def repeat(*texts: str) -> None:
        with psycopg.connect(node.dsn(), autocommit=True) as own:
            while not is_done.is_set():
                for text in texts:
                    own.execute(text)

    with node.connect() as connection, ThreadPoolExecutor(3) as pool:
        connection.execute(SCHEMA)
        runs = [
            pool.submit(repeat, "INSERT INTO sale VALUES (0, 1)", "INSERT INTO lease VALUES (9)"),
            pool.submit(repeat, "INSERT INTO shop VALUES (2)", "DELETE FROM shop WHERE id = 2"),
            pool.submit(repeat, "UPDATE shop SET name = 'x' WHERE id = 1"),
        ]
        try:
            for table, bound in (("sale", "IN (7)"), ("shop", "FROM (20) TO (30)")) * 2:
                connection.execute(f"CREATE TABLE extra PARTITION OF {table} FOR VALUES {bound}")
                for manner in ("", "CONCURRENTLY"):
                    connection.execute(f"ALTER TABLE {table} DETACH PARTITION extra {manner}")
                    connection.execute(
                        f"ALTER TABLE {table} ATTACH PARTITION extra FOR VALUES {bound}"
                    )
                if table == "shop":
                    connection.execute("ALTER TABLE shop DETACH PARTITION extra")
                connection.execute("DROP TABLE extra")
        finally:
            is_done.set()
        for run in runs:
            run.result()


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("INSERT INTO sale_1 VALUES (1, 5)", "ALTER TABLE shop DETACH PARTITION shop_1"),
        ("INSERT INTO lease VALUES (5)", "ALTER TABLE shop DETACH PARTITION shop_1"),
        ("ALTER TABLE shop DETACH PARTITION shop_1", "INSERT INTO sale_1 VALUES (1, 5)"),
        ("DELETE FROM shop_1", "ALTER TABLE sale ATTACH PARTITION sale_2 FOR VALUES IN (2)"),
        ("UPDATE shop SET id = 6 WHERE id = 5", "INSERT INTO sale VALUES (0, 5)"),
    ],
)
def test_the_second_waits_and_is_refused(node: NodeProcess, first: str, second: str) -> None:
    with node.connect() as connection:
        connection.execute(SCHEMA + "CREATE TABLE sale_2 AS SELECT 2 AS day, 5 AS shop")

    async def script(stage: Stage) -> None:
        one, other = await stage.cast(2)
        await one.run(first)
        other.start(second)
        assert len(await stage.settle()) == 1
        await one.run("COMMIT")
        with pytest.raises(errors.ForeignKeyViolation):
            await other.end()

    play(node, script)


@pytest.mark.skipif(PG_DUMP is None, reason="pg_dump is not installed")
@pytest.mark.usefixtures("needs_psql")
def test_keys_outlast_a_dump_a_backup_and_a_restart(tmp_path: Path) -> None:
    script = tmp_path / "dump.sql"
    with running(tmp_path / "node") as node:
        node.psql("-q", script=SCHEMA + "INSERT INTO lease VALUES (9); CREATE DATABASE after;")
        script.write_text(text := dump(node, "nodedb"))
        node.psql("-q", "-d", node.dsn(dbname="after"), "-f", str(script))
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "after=again")
    with running(tmp_path / "node") as node, node.connect(dbname="again") as connection:
        assert dump(node, "again") == text
        assert connection.execute("SELECT bool_and(indisvalid) FROM pg_index").fetchone() == (True,)
        with pytest.raises(errors.ForeignKeyViolation):
            connection.execute("DELETE FROM shop_2")
