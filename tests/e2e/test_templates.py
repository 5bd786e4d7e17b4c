"""CREATE DATABASE ... TEMPLATE copies all that is in a database; DROP DATABASE removes it."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest
from psycopg import errors

from tests.e2e.test_backup import needs_pg_dump
from tests.e2e.test_backup_programs import FLEETING, OBJECTS
from tests.e2e.test_ddl_dump import dump
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.servers import Serve

SCHEMA = """
CREATE SCHEMA shop;
CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE TYPE shop.mood AS ENUM ('sad', 'glad');
CREATE DOMAIN shop.price AS numeric CHECK (VALUE >= 0);
CREATE TYPE shop.place AS (street text, number int);
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE FUNCTION shop.twice(n int) RETURNS int IMMUTABLE RETURN 2 * n;
CREATE TEXT SEARCH CONFIGURATION shop.words (COPY = english);
CREATE TABLE shop.customer (
    id serial PRIMARY KEY, mail citext UNIQUE, code int UNIQUE, mood shop.mood, at shop.place,
    name text COLLATE nocase, rank int UNIQUE DEFERRABLE, notes text, dropped int
);
CREATE UNIQUE INDEX ON shop.customer (shop.twice(id));
CREATE INDEX ON shop.customer (name) WHERE mood = 'glad';
CREATE INDEX ON shop.customer USING gin (name COLLATE "C" gin_trgm_ops);
INSERT INTO shop.customer (mail, code, mood, at, name, rank)
    SELECT nullif('m' || n, 'm7'), nullif(n, 8), 'glad', ('Lane', n)::shop.place, 'Name' || n, n
    FROM generate_series(1, 200) n;
UPDATE shop.customer SET notes = repeat('long ', 100000) WHERE id = 3;
ALTER TABLE shop.customer DROP dropped, ADD added int DEFAULT 7;
CREATE TABLE shop.sale (
    id int GENERATED ALWAYS AS IDENTITY, customer_id int REFERENCES shop.customer ON DELETE CASCADE,
    price shop.price, PRIMARY KEY (customer_id, id)
) PARTITION BY HASH (customer_id);
CREATE TABLE shop.even PARTITION OF shop.sale FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE shop.odd PARTITION OF shop.sale FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO shop.sale (customer_id, price) SELECT n, n FROM generate_series(1, 100) n;
CREATE DOMAIN whole AS shop.customer;
CREATE TABLE log (what text, which regclass, how regconfig[], by regprocedure);
CREATE INDEX ON log (which);
INSERT INTO log VALUES ('first', 'shop.sale', '{shop.words,simple}', 'shop.twice(int)');
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO public.log VALUES (TG_OP, TG_RELID); RETURN NEW; END $$;
CREATE TRIGGER noted AFTER INSERT ON shop.customer FOR EACH ROW EXECUTE FUNCTION note();
CREATE VIEW glad AS SELECT id, shop.twice(id) FROM shop.customer WHERE mood = 'glad';
CREATE MATERIALIZED VIEW total AS SELECT sum(price) FROM shop.sale;
CREATE POLICY few ON shop.customer TO pg_monitor USING (id < 3);
GRANT SELECT ON glad TO pg_monitor;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO pg_monitor;
COMMENT ON TABLE shop.customer IS 'who buys';
SELECT lo_from_bytea(54321, 'large');
CREATE PUBLICATION news FOR TABLE shop.customer WHERE (id > 0), TABLES IN SCHEMA public
    WITH (publish = 'insert');
"""
ANSWERS = {
    "SELECT id FROM shop.customer WHERE mail = 'M5'": [(5,)],
    "SELECT id FROM shop.customer WHERE code IS NULL": [(8,)],
    "SELECT id FROM shop.customer WHERE rank = 11": [(11,)],
    "SELECT id FROM shop.customer WHERE shop.twice(id) = 12": [(6,)],
    "SELECT id FROM shop.customer WHERE name = 'NAME9' AND mood = 'glad'": [(9,)],
    "SELECT id FROM shop.customer WHERE name COLLATE \"C\" LIKE '%me177%'": [(177,)],
    "SELECT notes = repeat('long ', 100000), (at).number, added FROM shop.customer WHERE id = 3": [
        (True, 3, 7)
    ],
    "SELECT count(*), max(twice) FROM glad": [(200, 400)],
    "SELECT lo_get(54321)": [(b"large",)],
    "SELECT tablename FROM pg_publication_tables ORDER BY 1": [("customer",), ("log",)],
    "SELECT sum::int FROM total": [(5050,)],
    "SELECT price::int FROM shop.sale WHERE customer_id = 42": [(42,)],
    "SELECT how::text, by::text FROM log WHERE which = 'shop.sale'::regclass": [
        ("{shop.words,simple}", "shop.twice(integer)")
    ],
}


def fill(node: NodeProcess, name: str) -> None:
    query(node, f"CREATE DATABASE {name}")
    with node.connect(dbname=name) as connection:
        connection.execute(SCHEMA)


def use(node: NodeProcess, name: str) -> None:
    """Read a database as it was filled, then change all of it."""
    with node.connect(dbname=name) as connection:
        for setting in ("enable_seqscan = off", "enable_seqscan = on"):
            connection.execute(f"SET {setting}")
            for text, rows in ANSWERS.items():
                assert connection.execute(text).fetchall() == rows, text
        for column, value in (("mail", "'M1'"), ("code", 150), ("rank", 77), ("id", 9)):
            with pytest.raises(errors.UniqueViolation):
                connection.execute(f"UPDATE shop.customer SET {column} = {value} WHERE id = 199")
        made = connection.execute("INSERT INTO shop.customer DEFAULT VALUES RETURNING id")
        assert made.fetchall() == [(201,)]
        noted = connection.execute("SELECT which::text FROM log WHERE what = 'INSERT'")
        assert noted.fetchall() == [("shop.customer",)]
        connection.execute("DELETE FROM shop.customer")
        assert connection.execute("SELECT count(*) FROM shop.sale").fetchall() == [(0,)]
        # An entry that lay in another vshard than its deletion would still be there.
        connection.execute("SET enable_seqscan = off")
        for test in ("code IS NULL", "code > 0", "name > '' AND mood = 'glad'", "rank > 0"):
            left = connection.execute(f"SELECT count(*) FROM shop.customer WHERE {test}")
            assert left.fetchall() == [(0,)], test
        connection.execute("DROP SCHEMA shop CASCADE")


@needs_pg_dump
def test_a_copy_has_everything_and_is_on_its_own(node: NodeProcess) -> None:
    fill(node, "model")
    try:
        query(node, "CREATE DATABASE first TEMPLATE model")
        query(node, "CREATE DATABASE second TEMPLATE first")
        assert dump(node, "second") == dump(node, "model")
        use(node, "first")
        use(node, "model")
        query(node, "DROP DATABASE model")
        use(node, "second")
    finally:
        for name in ("model", "first", "second"):
            query(node, f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")


def test_template1_is_the_default_and_copies_outlive_a_crash(store: Path) -> None:
    with running(store, groups="3") as node:
        with node.connect(dbname="template1") as connection:
            connection.execute(SCHEMA)
            connection.execute("CREATE TEMPORARY TABLE mine (a int)")
        query(node, "CREATE DATABASE filled")
        query(node, "CREATE DATABASE bare TEMPLATE template0 LOCALE 'C'")
        with pytest.raises(errors.InvalidParameterValue, match="new collation"):
            query(node, "CREATE DATABASE other LOCALE 'C'")
        node.kill()
    with running(store, groups="3") as node:
        use(node, "filled")
        with node.connect(dbname="bare") as connection:
            assert connection.execute("SELECT to_regclass('log')").fetchall() == [(None,)]


def test_force_ends_sessions_if_the_role_may(node: NodeProcess) -> None:
    admin = node.connect()
    admin.execute("CREATE ROLE dropper CREATEDB")
    admin.execute("CREATE DATABASE busy OWNER dropper")
    inside = node.connect(dbname="busy", autocommit=False)
    inside.execute("CREATE TABLE held (a int)")
    admin.execute("SET ROLE dropper")
    with pytest.raises(errors.InsufficientPrivilege):
        admin.execute("DROP DATABASE busy WITH (FORCE)")
    admin.execute("RESET ROLE")
    admin.execute("DROP DATABASE busy WITH (FORCE)")
    admin.execute("DROP ROLE dropper")
    with pytest.raises(psycopg.OperationalError):
        inside.execute("SELECT 1")


def test_sessions_get_time_to_leave_a_template(node: NodeProcess) -> None:
    admin = node.connect()
    admin.execute("CREATE DATABASE visited")
    inside = node.connect(dbname="visited")
    inside.execute("CREATE TABLE t AS SELECT 1 AS a")
    admin.execute("SET statement_timeout = 100")
    with pytest.raises(errors.QueryCanceled):
        admin.execute("CREATE DATABASE later TEMPLATE visited")
    admin.execute("RESET statement_timeout")
    copying = threading.Thread(
        target=admin.execute, args=["CREATE DATABASE later TEMPLATE visited"]
    )
    copying.start()
    waits = "SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'CREATE DATA%'"
    wait_for(lambda: inside.execute(waits).fetchall(), 4, "the copy that waits")
    inside.execute("INSERT INTO t VALUES (2)")
    inside.close()
    copying.join()
    with node.connect(dbname="later") as copy:
        assert copy.execute("SELECT sum(a) FROM t").fetchall() == [(3,)]
    admin.execute("DROP DATABASE later")
    admin.execute("DROP DATABASE visited")


@needs_pg_dump
def test_programs_are_copied_without_what_needs_temporary_objects(node: NodeProcess) -> None:
    query(node, "CREATE DATABASE programs")
    with node.connect(dbname="programs") as connection:
        connection.execute(OBJECTS)
        before = dump(node, "programs")
        connection.execute(FLEETING)
        connection.execute("CREATE DATABASE programs_again TEMPLATE programs")
    query(node, "DROP DATABASE programs")
    assert dump(node, "programs_again") == before
    with node.connect(dbname="programs_again") as connection:
        connection.execute("INSERT INTO item VALUES ('Nut')")
        assert connection.execute("TABLE recent").fetchall() == [(1, "bolt"), (2, "nut")]
    query(node, "DROP DATABASE programs_again")


def test_a_dropped_database_gives_its_keys_back(serve: Serve, tmp_path: Path) -> None:
    """It has a server of its own, because the count would include the keys of earlier tests."""
    with serve(tmp_path / "server") as node, node.connect() as admin:

        def key_count() -> int:
            admin.execute("VACUUM")
            return int(admin.execute("SELECT sum(keys) FROM [SHOW RANGES]").fetchall()[0][0])

        before = key_count()
        admin.execute("CREATE DATABASE roomy")
        with node.connect(dbname="roomy") as connection:
            # A forwarded write leaves its request's record, which lasts as long as the gateway.
            connection.execute("SET nodedb.forwarding = off")
            connection.execute("CREATE TABLE t (id serial PRIMARY KEY, a int UNIQUE)")
            connection.execute("INSERT INTO t (a) SELECT generate_series(1, 500)")
        admin.execute("CREATE DATABASE roomier TEMPLATE roomy")
        assert key_count() >= before + 2000
        admin.execute("DROP DATABASE roomy")
        admin.execute("DROP DATABASE roomier")
        wait_for(lambda: key_count() == before, node.lag_seconds, "keys given back")


def test_a_column_of_oid_that_names_the_template_s_objects_is_refused(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node, node.connect() as session:
        session.execute("CREATE DATABASE pattern")

        def change(text: str) -> None:
            with node.connect(dbname="pattern") as inside:
                inside.execute(text)

        change(
            "CREATE TABLE t (one oid, many oid[], built_in oid, large oid, either oid);"
            "CREATE TABLE u ();"
            "INSERT INTO t VALUES ('t'::regclass, ARRAY[1, 't'::regclass::oid], 23,"
            " lo_from_bytea('u'::regclass, 'x'), 'u'::regclass);"
            "INSERT INTO t (large) VALUES (lo_create(0));"
            "ALTER TABLE t ADD added oid DEFAULT 't'::regclass"
        )
        cures = {"one": "regclass", "many": "regclass[]", "either": "regclass", "added": "bigint"}
        for column, new_type in cures.items():
            with pytest.raises(errors.FeatureNotSupported, match=f'"{column}" of table "public.t"'):
                session.execute("CREATE DATABASE made TEMPLATE pattern")
            change(f"ALTER TABLE t ALTER {column} TYPE {new_type}")
        session.execute("CREATE DATABASE made TEMPLATE pattern")
        with node.connect(dbname="made") as inside:
            found = inside.execute(
                "SELECT one::text, many[2]::text, built_in, lo_get(large) FROM t WHERE built_in > 0"
            )
            assert found.fetchall() == [("t", "t", 23, b"x")]
