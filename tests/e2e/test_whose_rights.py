"""A superuser's DDL and maintenance run an owner's code only as the role that PostgreSQL uses.

Every place that can store an expression gets a call of ``who``, which reports the place and
``current_user``. Each statement runs here and on PostgreSQL 15, and the reports are compared.
"""

import re
from collections.abc import Iterator

import psycopg
import pytest

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.cluster_process import READY_SECONDS, wait_for
from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve

WHO = """
CREATE FUNCTION who(place text, i int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS
  $$BEGIN RAISE LOG 'ran % as %.', place, current_user; RETURN i; END$$;
"""
PLACES = """
CREATE DOMAIN checked AS int CHECK (who('domain_check', VALUE) IS DISTINCT FROM -1);
CREATE DOMAIN filled AS int DEFAULT who('domain_default', 1);
CREATE DOMAIN key AS int;
CREATE TYPE pair AS (a int, b int);
CREATE TYPE mood AS ENUM ('calm');
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS
  $$BEGIN PERFORM public.who('trigger', 0); RETURN coalesce(NEW, OLD); END$$;
CREATE TABLE t (
  id key PRIMARY KEY, v int, w int, spare int NOT NULL, two pair, d checked, f filled, m mood,
  given int DEFAULT who('default', 1),
  made int GENERATED ALWAYS AS (who('generated', v)) STORED,
  CONSTRAINT small CHECK (who('check', v) < 100),
  CONSTRAINT apart EXCLUDE (who('exclusion', v) WITH =));
INSERT INTO t (id, v, w, spare, two, d) VALUES (1, 1, 1, 1, (1, 1), 1), (2, 2, 2, 2, (2, 2), 2);
ALTER TABLE t ADD CONSTRAINT later CHECK (who('unvalidated', v) < 100) NOT VALID;
CREATE INDEX computed ON t (who('index', v));
CREATE INDEX partial ON t (w) WHERE who('predicate', v) > 0;
CREATE INDEX by_pair ON t (two);
CREATE STATISTICS counted ON (who('statistics', v)) FROM t;
CREATE TRIGGER each_row BEFORE INSERT OR UPDATE OR DELETE ON t
  FOR EACH ROW WHEN (who('condition', 0) = 0) EXECUTE FUNCTION fire();
CREATE TRIGGER emptied BEFORE TRUNCATE ON t EXECUTE FUNCTION fire();
CREATE RULE noted AS ON INSERT TO t DO ALSO SELECT who('rule', 0);
CREATE POLICY own ON t USING (who('policy', v) > 0);
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
CREATE VIEW shown AS SELECT who('view', v) FROM t;
CREATE MATERIALIZED VIEW kept AS SELECT who('query', v) AS n, v::checked AS d FROM t;
CREATE UNIQUE INDEX ON kept (n);
CREATE INDEX ON kept (who('index', n));
CREATE TABLE keyless (v int NOT NULL CHECK (who('check', v) > 0), w int);
CREATE INDEX ON keyless (who('index', v));
CREATE TABLE heir () INHERITS (keyless);
CREATE INDEX ON heir (who('index', v));
INSERT INTO keyless VALUES (1, 1);
INSERT INTO heir VALUES (2, 2);
CREATE TABLE parts (v int, w int) PARTITION BY RANGE (who('partition_key', v));
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10);
CREATE TABLE rest PARTITION OF parts DEFAULT;
CREATE INDEX parts_computed ON parts (who('index', w));
CREATE STATISTICS parts_counted ON (who('statistics', w)) FROM parts;
INSERT INTO parts VALUES (1, 1), (50, 50);
CREATE TABLE loose (v int, w int);
INSERT INTO loose VALUES (11, 1);
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int REFERENCES parent ON DELETE SET NULL CHECK (who('check', id) > 0));
CREATE INDEX ON child (who('index', id));
INSERT INTO parent VALUES (1), (2);
INSERT INTO child VALUES (1);
INSERT INTO t (id, v, spare) VALUES (3, 3, 3);
"""
# Each of these is rolled back.
IN_A_BLOCK = """
ALTER TABLE t ALTER w TYPE bigint
ALTER TABLE t ALTER w TYPE text USING w::text
ALTER TABLE t ALTER id TYPE bigint
ALTER TABLE t ALTER d TYPE bigint
ALTER TABLE t ALTER w TYPE checked
ALTER TABLE t ALTER given TYPE bigint
ALTER TABLE t ALTER made TYPE bigint
ALTER TABLE t ADD s serial
ALTER TABLE t ADD s int GENERATED ALWAYS AS IDENTITY
ALTER TABLE t ADD s float8 DEFAULT random()
ALTER TABLE t ADD s int DEFAULT 1 NOT NULL
ALTER TABLE t ADD s int GENERATED ALWAYS AS (w + 1) STORED
ALTER TABLE t ADD s checked
ALTER TABLE t ADD s filled
ALTER TABLE t DROP w
ALTER TABLE t DROP id
ALTER TABLE t DROP CONSTRAINT t_pkey
ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (spare)
ALTER TABLE t ADD UNIQUE (spare)
ALTER TABLE t ADD EXCLUDE (who('exclusion', spare) WITH =)
ALTER TABLE t ADD CHECK (w IS DISTINCT FROM 0)
ALTER TABLE t VALIDATE CONSTRAINT later
ALTER TABLE t ALTER v SET NOT NULL
ALTER TABLE t ALTER made DROP EXPRESSION
ALTER TABLE t ADD FOREIGN KEY (w) REFERENCES parent
ALTER TABLE t SET UNLOGGED
ALTER TABLE t SET (fillfactor = 50), SET TABLESPACE pg_default, REPLICA IDENTITY FULL
ALTER TABLE t RENAME v TO u
ALTER TABLE keyless ADD PRIMARY KEY (v)
ALTER TABLE keyless ALTER w TYPE bigint
ALTER TABLE keyless ADD s serial
ALTER TABLE heir NO INHERIT keyless; ALTER TABLE heir INHERIT keyless
ALTER TABLE parts ADD s serial
ALTER TABLE parts ALTER w TYPE checked
ALTER TABLE parts ATTACH PARTITION loose FOR VALUES FROM (10) TO (20)
ALTER TABLE parts DETACH PARTITION low
CREATE TABLE high PARTITION OF parts FOR VALUES FROM (20) TO (30)
CREATE TABLE copied (LIKE t INCLUDING ALL)
CREATE TABLE copied AS TABLE t
CREATE INDEX ON t (who('index', w))
CREATE INDEX ON parts (who('index', v))
CREATE INDEX ON kept (who('index', d))
ALTER DOMAIN key SET NOT NULL
ALTER DOMAIN key ADD CHECK (VALUE > 0)
ALTER TYPE pair DROP ATTRIBUTE b
ALTER TYPE pair ADD ATTRIBUTE c int
ALTER TYPE mood ADD VALUE 'glad'
DROP DOMAIN key CASCADE
DROP TYPE pair CASCADE
DROP INDEX computed
REINDEX INDEX computed
REINDEX TABLE t
CLUSTER t USING computed
ANALYZE t
ANALYZE parts
ANALYZE
TRUNCATE t
TRUNCATE parent CASCADE
REFRESH MATERIALIZED VIEW kept
REFRESH MATERIALIZED VIEW CONCURRENTLY kept
DELETE FROM parent
LOCK TABLE shown
DROP OWNED BY keeper
DROP SCHEMA public CASCADE
""".strip().splitlines()
BY_THEMSELVES = """
CREATE INDEX ON t (who('index', w))
CREATE INDEX CONCURRENTLY ON t (who('index', spare))
CREATE INDEX ON parts (who('index', v))
REINDEX INDEX CONCURRENTLY computed
REINDEX TABLE parts
REINDEX SCHEMA public
REINDEX DATABASE kept_by_another
VACUUM ANALYZE
VACUUM FULL t
CLUSTER
""".strip().splitlines()
REPORT = re.compile(r"ran (\w+) as (\w+)\.")
ALWAYS_THE_OWNER = {"index", "predicate", "exclusion", "statistics", "query"}

Reports = dict[str, set[tuple[str, str]]]


def connect(dsn: str, **more: str) -> psycopg.Connection:
    return psycopg.connect(dsn, autocommit=True, **more)


def reports_of(dsn: str) -> Reports:
    """Run all statements as the superuser; returns the places that each ran, and as whom."""
    with connect(dsn) as chief:
        chief.execute("CREATE ROLE keeper LOGIN")
        chief.execute("CREATE DATABASE kept_by_another OWNER keeper")
    with connect(dsn, user="keeper", dbname="kept_by_another") as keeper:
        keeper.execute(WHO + PLACES)
    found: Reports = {}
    heard: list[str] = []

    def run(session: psycopg.Connection, text: str, name: str) -> None:
        heard.clear()
        session.execute(text)
        found[name] = set(REPORT.findall("".join(heard)))

    for database, texts in (
        ("kept_by_another", IN_A_BLOCK + BY_THEMSELVES),
        ("nodedb", ["ANALYZE", "CREATE DATABASE copied TEMPLATE kept_by_another"]),
    ):
        with connect(dsn, dbname=database, options="-c client_min_messages=log") as chief:
            chief.add_notice_handler(lambda notice: heard.append(notice.message_primary))
            for number, text in enumerate(texts):
                if database != "nodedb" and number < len(IN_A_BLOCK):
                    with chief.transaction(force_rollback=True):
                        run(chief, text, text)
                else:
                    run(chief, text, f"{text}, by itself in {database}")
    return found


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("rights"), "--set", "autovacuum=off") as started:
        with started.connect() as chief:
            chief.execute("CREATE ROLE alice LOGIN")
        yield started


def database_of_alice(node: SqlServer, name: str) -> psycopg.Connection:
    with node.connect() as chief:
        chief.execute(f"CREATE DATABASE {name} OWNER alice")
    return node.connect(user="alice", dbname=name)


def roles_in_log(node: SqlServer, *places: str) -> set[str]:
    return {role for place, role in REPORT.findall(node.log()) if place in places}


@pytest.mark.skipif(not (BINARIES / "initdb").exists(), reason="PostgreSQL 15 is not installed")
def test_stored_expressions_run_as_on_postgresql(node: SqlServer) -> None:
    with running_postgresql() as postgresql:
        expected = reports_of(postgresql)
    found = reports_of(node.dsn())
    # Entries of an index are made anew more often here, since rows are stored by their key.
    of_owner = {(place, "keeper") for place in ALWAYS_THE_OWNER}
    surplus = {text: ran - expected[text] - of_owner for text, ran in found.items()}
    assert {text: ran for text, ran in surplus.items() if ran} == {}
    assert ("index", "keeper") in found["ALTER TABLE t ALTER w TYPE bigint"]
    assert ("unvalidated", "nodedb") in found["ALTER TABLE t VALIDATE CONSTRAINT later"]
    # Sessions in the background send no notices, but they log.
    assert roles_in_log(node, *ALWAYS_THE_OWNER) == {"keeper"}


@pytest.mark.parametrize("ending", ["discard", "disconnect"])
def test_temporary_objects_go_without_running_code_as_a_superuser(
    node: SqlServer, ending: str
) -> None:
    with database_of_alice(node, ending) as alice:
        alice.execute(
            f"""{WHO}
            CREATE DOMAIN pg_temp.k AS int;
            CREATE TABLE t (id pg_temp.k PRIMARY KEY, v int CHECK (who('{ending}', v) > 0),
              made int GENERATED ALWAYS AS (who('{ending}', v)) STORED);
            INSERT INTO t VALUES (1, 1);
            CREATE INDEX ON t (who('{ending}', v))"""
        )
        if ending == "discard":
            alice.execute("DISCARD TEMP")
    with node.connect(dbname=ending) as chief:
        has_key = "SELECT FROM pg_attribute WHERE attrelid = 't'::regclass AND attname = 'id'"
        wait_for(lambda: not chief.execute(has_key).rowcount, READY_SECONDS, "clean-up")
        assert chief.execute("TABLE t").fetchall() == [(1, 1)]
    assert roles_in_log(node, ending) == {"alice"}


def test_a_rewrite_keeps_rows_that_a_check_would_refuse_today(node: SqlServer) -> None:
    with database_of_alice(node, "rewritten") as alice:
        alice.execute(
            """CREATE FUNCTION f(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 1; END';
            CREATE TABLE t (v int CHECK (f(v) = 1), made int GENERATED ALWAYS AS (f(v)) STORED,
              w int CHECK (w < 5));
            INSERT INTO t VALUES (7, DEFAULT, 4);
            CREATE OR REPLACE FUNCTION f(int) RETURNS int LANGUAGE plpgsql IMMUTABLE
              AS 'BEGIN RETURN 2; END';
            ALTER TABLE t ALTER w TYPE bigint"""
        )
        assert alice.execute("TABLE t").fetchall() == [(7, 1, 4)]
        with pytest.raises(psycopg.errors.CheckViolation, match="t_w_check"):
            alice.execute("ALTER TABLE t ALTER w TYPE int USING w + 1")


def test_analyze_stays_in_its_database(node: SqlServer) -> None:
    with database_of_alice(node, "here") as here, database_of_alice(node, "there") as there:
        here.execute("CREATE TABLE own AS SELECT 1 AS v")
        there.execute("CREATE TABLE other AS SELECT 1 AS v")
        here.execute("SET lock_timeout = '5s'")
        with there.transaction():
            there.execute("LOCK other")
            here.execute("ANALYZE")
        analyzed = "SELECT tablename FROM pg_stats WHERE schemaname = 'public'"
        assert here.execute(analyzed).fetchall() == [("own",)]
        assert there.execute(analyzed).fetchall() == []
