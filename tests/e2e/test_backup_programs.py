"""Programs and users' types come back from a backup under other ids, and outlast a restart."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

OBJECTS = """
CREATE FUNCTION folded(text) RETURNS text IMMUTABLE RETURN lower($1);
CREATE FUNCTION key_of(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN
    folded(t); END';
CREATE DOMAIN code AS text CHECK (folded(VALUE) <> 'bad');
CREATE TYPE span AS RANGE (subtype = float8);
CREATE TYPE place AS (aisle code, reach span);
CREATE TABLE log (id serial PRIMARY KEY, what text);
CREATE VIEW recent AS SELECT id, folded(what) FROM log WHERE pg_typeof(id) <> 'span'::regtype;
CREATE DOMAIN entries AS recent[];
CREATE TABLE item (name code PRIMARY KEY, at place, was log[], seen entries);
CREATE TABLE shelf OF place;
CREATE UNIQUE INDEX item_key ON item (key_of(name));
CREATE PROCEDURE note(t text DEFAULT folded('X')) BEGIN ATOMIC INSERT INTO log (what) VALUES
    (t); END;
CREATE FUNCTION noted() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN CALL note(new.name); RETURN
    new; END';
CREATE TRIGGER noted AFTER INSERT ON item FOR ROW WHEN (folded(new.name) > 'a') EXECUTE FUNCTION
    noted();
CREATE RULE kept AS ON DELETE TO item DO INSTEAD INSERT INTO log (what) VALUES (folded(old.name));
CREATE OPERATOR ## (rightarg = text, function = folded);
CREATE AGGREGATE joined(text) (sfunc = textcat, stype = text, finalfunc = folded);
CREATE FUNCTION breadth(place) RETURNS float8 RETURN upper(($1).reach);
CREATE CAST (place AS float8) WITH FUNCTION breadth;
CREATE FUNCTION veto() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
CREATE EVENT TRIGGER veto ON sql_drop WHEN TAG IN ('DROP VIEW') EXECUTE FUNCTION veto();
REVOKE ALL ON FUNCTION breadth FROM PUBLIC;
INSERT INTO item VALUES ('Bolt', ROW('A', span(1, 2.5)), ARRAY[ROW(1, 'x')::log], '{"(2,y)"}');
"""
FLEETING = """
CREATE FUNCTION pg_temp.one() RETURNS int RETURN 1;
CREATE FUNCTION two() RETURNS int RETURN pg_temp.one() + 1;
ALTER TABLE log ADD CHECK (pg_temp.one() > 0);
"""


@needs_pg_dump
def test_programs_are_restored_beside_their_originals(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        with node.connect() as connection:
            connection.execute("CREATE DATABASE shop")
        with node.connect(dbname="shop") as connection:
            connection.execute(OBJECTS)
            expected = dump(node, "shop")
            connection.execute(FLEETING)
            back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "shop=again")
        with node.connect() as connection:
            connection.execute("DROP DATABASE shop")
    with running(tmp_path / "store") as node, node.connect(dbname="again") as connection:
        assert dump(node, "again") == expected
        execute = connection.execute
        execute("INSERT INTO item VALUES ('Nut'); DELETE FROM item WHERE name = 'Nut'; CALL note()")
        assert execute("SELECT joined(what ORDER BY id) FROM log").fetchone() == ("boltnutnutx",)
        found = execute("SELECT ## name, at::float8, (was[1]).what FROM item ORDER BY 1")
        assert found.fetchone() == ("bolt", 2.5, "x")
        for statement, sqlstate in (
            ("INSERT INTO item VALUES ('BOLT')", "23505"),
            ("INSERT INTO item VALUES ('Bad')", "23514"),
            ("DROP FUNCTION key_of", "2BP01"),
            ("DROP VIEW recent CASCADE", "P0001"),
        ):
            with pytest.raises(psycopg.Error) as raised:
                execute(statement)
            assert raised.value.sqlstate == sqlstate


FOREIGN_DATA = """
CREATE ROLE visitor;
CREATE FUNCTION anything(text[], oid) RETURNS bool RETURN true;
CREATE FOREIGN DATA WRAPPER elsewhere VALIDATOR anything;
CREATE SERVER far FOREIGN DATA WRAPPER elsewhere OPTIONS (host 'far');
GRANT USAGE ON FOREIGN SERVER far TO visitor;
CREATE USER MAPPING FOR visitor SERVER far OPTIONS (password 'secret');
CREATE USER MAPPING FOR PUBLIC SERVER far;
CREATE TABLE sale (year int) PARTITION BY LIST (year);
CREATE FOREIGN TABLE old PARTITION OF sale FOR VALUES IN (1999) SERVER far OPTIONS (a 'b');
ALTER FOREIGN TABLE old ALTER year OPTIONS (name 'Year');
"""


@needs_pg_dump
def test_foreign_data_is_restored_and_copied(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node, node.connect() as connection:
        connection.execute("CREATE DATABASE shop")
        with node.connect(dbname="shop") as shop:
            shop.execute(FOREIGN_DATA)
        expected = dump(node, "shop")
        assert "CREATE USER MAPPING FOR visitor" in expected
        back_up(node, tmp_path / "backup")
        restore(node, tmp_path / "backup", "--database", "shop=again")
        connection.execute("CREATE DATABASE copied TEMPLATE shop")
        connection.execute("DROP DATABASE shop")
        assert dump(node, "again") == dump(node, "copied") == expected
