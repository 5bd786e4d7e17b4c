"""Inheritance trees survive dumps, backups and restarts, and stay whole under concurrent DDL."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.actors import Stage, play
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

OBJECTS = """
CREATE TABLE car (id int NOT NULL, gone int, name text);
CREATE TABLE vehicle (id serial PRIMARY KEY, name text DEFAULT 'new');
CREATE TABLE vessel (name text, draught float8 CONSTRAINT afloat CHECK (draught > 0.5));
ALTER TABLE car DROP gone, INHERIT vehicle;
CREATE TABLE duck (paddles int) INHERITS (car, vessel);
ALTER TABLE vehicle ADD wheels int DEFAULT 4, ADD CHECK (wheels < 9) NOT VALID;
ALTER TABLE vessel ALTER draught TYPE numeric;
ALTER TABLE duck ALTER name SET NOT NULL, ALTER name SET STORAGE MAIN;
CREATE UNIQUE INDEX duck_name ON duck (name);
ALTER TABLE duck REPLICA IDENTITY USING INDEX duck_name, ALTER paddles SET (n_distinct = 2);
ALTER TABLE vehicle CLUSTER ON vehicle_pkey;
INSERT INTO car VALUES (1, 'cab');
INSERT INTO duck (id, name, draught) VALUES (2, 'amphibian', 1);
"""
ROWS = "SELECT tableoid::regclass::text, name, wheels FROM vehicle ORDER BY id"
EXPECTED = [("car", "cab", 4), ("duck", "amphibian", 4)]


@needs_pg_dump
def test_a_hierarchy_is_restored_without_its_temporary_children(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        with node.connect() as connection:
            connection.execute("CREATE DATABASE fleet")
        with node.connect(dbname="fleet") as connection:
            connection.execute(OBJECTS)
            expected = dump(node, "fleet")
            connection.execute("CREATE TEMP TABLE guest () INHERITS (vehicle)")
            back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "fleet=again")
    assert "INHERITS (public.car, public.vessel)" in expected
    assert "REPLICA IDENTITY USING INDEX duck_name" in expected
    assert "CLUSTER ON vehicle_pkey" in expected
    with running(tmp_path / "store") as node, node.connect(dbname="again") as connection:
        assert dump(node, "again") == expected
        connection.execute("ALTER TABLE vehicle ADD colour text")
        assert connection.execute(ROWS).fetchall() == EXPECTED


def test_a_column_reaches_a_child_that_is_made_meanwhile(node: NodeProcess) -> None:
    async def script(stage: Stage) -> None:
        maker, alterer = await stage.cast(2, begin="")
        await maker.run("CREATE TABLE top (a int); CREATE TABLE middle () INHERITS (top)")
        await maker.run("BEGIN; CREATE TABLE bottom () INHERITS (middle)")
        await maker.run("INSERT INTO bottom VALUES (1)")
        alterer.start("ALTER TABLE top ADD b int DEFAULT 2")
        assert await stage.settle() == {alterer.process_id}
        await maker.run("COMMIT")
        await alterer.end()
        assert await stage.look("SELECT * FROM bottom") == [(1, 2)]

    play(node, script)


def test_two_sessions_cannot_close_a_circle(node: NodeProcess) -> None:
    async def script(stage: Stage) -> None:
        first, second = await stage.cast(2, begin="")
        await first.run(
            "CREATE TABLE a (); CREATE TABLE b () INHERITS (a);"
            "CREATE TABLE c (); CREATE TABLE d () INHERITS (c)"
        )
        await first.run("BEGIN; ALTER TABLE a INHERIT d")
        second.start("ALTER TABLE c INHERIT b")
        assert await stage.settle() == {second.process_id}
        await first.run("COMMIT")
        with pytest.raises(psycopg.errors.DuplicateTable, match="circular"):
            await second.end()

    play(node, script)


def test_a_prepared_query_follows_the_children(connection: psycopg.Connection) -> None:
    def count() -> object:
        return connection.execute("SELECT count(*) FROM top WHERE a = 1", prepare=True).fetchone()

    connection.execute("CREATE TABLE top (a int PRIMARY KEY); CREATE TABLE loose AS SELECT 1 AS a")
    assert count() == (0,)
    connection.execute("ALTER TABLE loose ALTER a SET NOT NULL, INHERIT top")
    assert count() == (1,)
    connection.execute("CREATE TABLE low () INHERITS (loose); INSERT INTO low VALUES (1)")
    assert count() == (2,)
    connection.execute("ALTER TABLE loose NO INHERIT top")
    assert count() == (0,)
