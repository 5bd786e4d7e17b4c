"""Imports from PostgreSQL 15: every form of pg_dump, and the running server."""

import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench import servers
from nodedb.cli.importer.postgresql import programs as postgresql_programs
from nodedb.cli.sql_client import SqlClient
from tests.moving import facts
from tests.moving.importing import Importer

HEAD = "--\n-- PostgreSQL database dump\n--\n"
END = "--\n-- PostgreSQL database dump complete\n--\n"
FARM = r"""
CREATE EXTENSION citext;
CREATE TYPE soil AS ENUM ('clay', 'sand');
CREATE TABLE field (id serial PRIMARY KEY, name citext UNIQUE, soil soil, crops text[],
    map bytea, flags bit(2),
    area numeric CHECK (area > 0), doubled numeric GENERATED ALWAYS AS (area * 2) STORED);
CREATE TABLE harvest (id bigint GENERATED ALWAYS AS IDENTITY, day date,
    field_id int REFERENCES field ON DELETE CASCADE,
    tons float8, is_dry bool, "a ""note"" of it" text, PRIMARY KEY (id,
    day)) PARTITION BY RANGE (day);
CREATE TABLE harvest_old PARTITION OF harvest FOR VALUES FROM (MINVALUE) TO ('2021-01-01');
CREATE TABLE harvest_new PARTITION OF harvest DEFAULT;
CREATE INDEX ON harvest (field_id);
CREATE TABLE meadow (cows int) INHERITS (field);
INSERT INTO field (name, soil, crops, map, area, flags) SELECT 'Größe ' || n, 'clay',
    ARRAY['a b', NULL], '\x00ff', n, B'10' FROM generate_series(1, 20) n;
INSERT INTO meadow (name, area, cows) VALUES ('wet', 1, 3);
INSERT INTO harvest (day, field_id, tons, is_dry, "a ""note"" of it")
    SELECT DATE '2020-01-01' + n, n % 20 + 1, n / -7.0, n % 2 = 0,
    E'it''s;\n\\.\n\t' || n FROM generate_series(1, 600) n;
CREATE FUNCTION total(int) RETURNS bigint LANGUAGE sql BEGIN ATOMIC SELECT 1;
    SELECT count(*) FROM harvest WHERE field_id = $1; END;
CREATE FUNCTION sanded() RETURNS trigger LANGUAGE plpgsql AS $body$ BEGIN NEW.soil := 'sand';
    /* it's */ RETURN NEW; END $body$;
CREATE TRIGGER sanding BEFORE INSERT ON field FOR EACH ROW EXECUTE FUNCTION sanded();
CREATE VIEW yield AS SELECT name, total(id) FROM field;
CREATE MATERIALIZED VIEW kept AS SELECT count(*) FROM harvest;
COMMENT ON COLUMN field.area IS 'In hectares';
COMMENT ON DATABASE postgres IS 'The farm';
ALTER DATABASE postgres SET work_mem = '9MB';
SELECT lo_from_bytea(4242, 'large');
"""


@pytest.fixture(scope="module")
def farm() -> Iterator[servers.Server]:
    try:
        servers.find_program("postgres")
    except servers.Unavailable as error:
        pytest.skip(str(error))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        with servers.postgresql(Path(folder) / "source") as server:
            with server.connect() as connection:
                connection.execute(FARM)
            yield server


def drawn_and_undone(farm: servers.Server) -> dict:
    with farm.connect() as connection:
        found = facts.of_nodedb(connection)
        connection.execute("SELECT setval('harvest_id_seq', 600)")
    return found


@pytest.mark.sample(3)
@pytest.mark.parametrize(
    "flags",
    [
        "--create --clean --encoding=LATIN1",
        "",
        "--load-via-partition-root --compress=5",
        "-Fc",
        "-Fd",
        "-Ft",
        "live",
        "--clean --inserts",
        "--column-inserts --rows-per-insert=50 --on-conflict-do-nothing",
    ],
)
def test_the_farm_arrives_whole(importer: Importer, farm: servers.Server, flags: str) -> None:
    source = f"postgresql://bench:unasked@127.0.0.1:{farm.port}/postgres"
    if flags != "live":
        source = importer.folder / "farm.dump"
        command = [servers.find_program("pg_dump"), *flags.split(), f"--file={source}"]
        subprocess.run(command, env=farm.environment(), check=True)
    importer.run(source, "--no-owner", "--strict")
    facts.assert_alike(facts.of_nodedb(importer.connect()), drawn_and_undone(farm))
    assert importer.rows("SELECT count, lo_get(4242) FROM kept") == [(600, b"large")]
    assert importer.rows("INSERT INTO field (area) VALUES (1) RETURNING id, soil") == [(22, "sand")]
    if flags.startswith(("live", "--create")):
        assert importer.rows("SHOW work_mem") == [("9MB",)]


def test_what_the_programs_say_is_passed_on(importer: Importer, farm: servers.Server) -> None:
    errors = importer.fails(f"postgresql://bench:secret@127.0.0.1:{farm.port}/missing")
    assert 'database "missing" does not exist' in errors
    assert "secret" not in errors
    archive = subprocess.check_output(
        [servers.find_program("pg_dump"), "-Fc"], env=farm.environment()
    )
    assert "pg_restore: error: could not read" in importer.fails(importer.file(archive[:-500]))


def test_a_missing_program_is_named(importer: Importer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "which", lambda _: None)
    monkeypatch.setattr(postgresql_programs.glob, "glob", lambda _: [])
    assert "needs pg_restore, which is not installed" in importer.fails(importer.file("PGDMP"))


def test_roles_that_are_missing_and_what_is_beyond_the_database(importer: Importer) -> None:
    listed = importer.text(
        f"""{HEAD}\\restrict key
        SET transaction_timeout = 0;
        CREATE TABLE public.t (a int);
        ALTER TABLE public.t OWNER TO farmer;
        CREATE ROLE stranger PASSWORD 'secret';
        DROP DATABASE nodedb;
        COMMENT ON DATABASE nodedb IS 'Moved';
        COPY public.t (a) FROM stdin;\n1\n\\N\n\\.
        GRANT SELECT ON public.t TO farmer;
        CREATE EXTENSION timescaledb;
        {END}""",
        status=3,
    ).listed
    assert 'dump.sql:7: left out: role "farmer": it does not exist here, so 2 statements' in listed
    assert "dump.sql:8: left out: CREATE ROLE stranger" in listed
    assert "dump.sql:16: left out: CREATE EXTENSION timescaledb" in listed
    assert "secret" not in listed
    assert importer.rows("SELECT a FROM t ORDER BY a") == [(1,), (None,)]
    commented = (
        "SELECT datname FROM pg_database WHERE shobj_description(oid, 'pg_database') = 'Moved'"
    )
    assert importer.rows(commented) == [(importer.database,)]


def test_a_script_of_ones_own_is_run_in_its_order(importer: Importer) -> None:
    children = "".join(f"{n}\t{n - 1}\n" for n in range(2, 9000))
    importer.text(
        f"""BEGIN; CREATE TABLE t (id serial PRIMARY KEY, parent int REFERENCES t);
        INSERT INTO t VALUES (1.2, NULL);
        COPY t FROM stdin;\n{children}\\.
        DELETE FROM t WHERE id > 8000; COMMIT;"""
    )
    assert importer.rows("SELECT count(*), min(id) FROM t") == [(8000, 1)]


def test_rows_that_do_not_arrive_are_missed(importer: Importer) -> None:
    dump = importer.file(
        """CREATE TABLE t (a int);
        CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
        CREATE TRIGGER losing BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.a = 2) EXECUTE FUNCTION
        lose();
        COPY t FROM stdin;\n1\n2\n\\.\n"""
    )
    assert "t has 1 rows, but 2 were read for it" in importer.fails(dump)


def test_rows_that_have_no_place_are_refused_once(importer: Importer) -> None:
    script = (
        "CREATE TABLE t (a int);\nCOPY t (b) FROM stdin;\n1\n2\n\\.\nCOPY t FROM stdin;\n3\n\\.\n"
    )
    listed = importer.text(script, "--keep-going", status=3).listed
    (refusal,) = (line for line in listed.splitlines() if "refused:" in line)
    assert "dump.sql:3: refused: the rows of " in refusal
    assert 'column "b" of relation "t" does not exist' in refusal
    assert importer.rows("TABLE t") == [(3,)]


@pytest.mark.parametrize("ending", ["", "UPDATE other SET a = 1;"])
def test_rows_that_their_owner_may_not_read_are_not_counted(importer, ending: str) -> None:
    owner = f"{importer.database}_owner"
    importer.node.connect().execute(f"CREATE ROLE {owner} LOGIN CREATEDB")
    script = f"""CREATE TABLE t (a int); CREATE TABLE other (a int);
        COPY t FROM stdin;\n1\n\\.
        REVOKE SELECT ON t FROM CURRENT_USER; {ending}"""
    url = f"postgresql://{owner}@{importer.node.host}:{importer.node.port}/nodedb"
    listed = importer.text(script, "--url", url).listed
    assert "t are not counted: permission denied for table t" in listed
    assert importer.rows("TABLE t") == [(1,)]


def test_an_extension_s_own_rows_are_not_counted(importer: Importer) -> None:
    importer.text(
        f"""{HEAD}CREATE EXTENSION postgis;
        COPY public.spatial_ref_sys (srid) FROM stdin;\n990001\n\\.
        {END}"""
    )
    added = "SELECT srid FROM spatial_ref_sys WHERE srid IN (4326, 990001) ORDER BY 1"
    assert importer.rows(added) == [(4326,), (990001,)]


def test_a_script_that_makes_its_database_is_counted(importer: Importer) -> None:
    listed = importer.text(
        r"""\c postgres
        DROP DATABASE IF EXISTS records;
        CREATE DATABASE records;
        \c records;
        CREATE TABLE band (id INT NOT NULL, name VARCHAR(20), founded TIMESTAMP);
        INSERT INTO band (id, name, founded) VALUES (1, N'Für ', '1962/2/18'), (2, N'It''s', NULL);
        INSERT INTO band (id, name) VALUES (3, N'a\b');
        """
    ).listed
    assert "1 table, 3 rows" in listed
    assert importer.rows("SELECT name FROM band ORDER BY id") == [("Für",), ("It's",), ("a\\b",)]


def test_an_old_dump_has_escapes_in_its_strings(importer: Importer) -> None:
    importer.text(
        rf"""{HEAD}SET standard_conforming_strings = off;
        CREATE PROCEDURAL LANGUAGE plpgsql;
        CREATE TABLE t (id int, note text, picture bytea);
        INSERT INTO t VALUES (1, 'it''s', NULL);
        INSERT INTO t VALUES (2, 'it\'s; a\\b\n', '\\211P');
        {END}""",
        "--strict",
    )
    assert importer.rows("TABLE t ORDER BY id") == [
        (1, "it's", None),
        (2, "it's; a\\b\n", b"\x89P"),
    ]


def test_rows_meet_the_foreign_keys_of_an_earlier_file(importer: Importer) -> None:
    (importer.folder / "schema.sql").write_text(
        f"""{HEAD}SELECT pg_catalog.set_config('search_path', '', false);
        CREATE FUNCTION public.one() RETURNS int LANGUAGE sql RETURN 1;
        CREATE TABLE public.part (id int PRIMARY KEY, whole int REFERENCES public.part);
        {END}"""
    )
    parts = "".join(f"INSERT INTO part VALUES ({n}, {max(n - 1, 0)});\n" for n in range(4100))
    last = "INSERT INTO part VALUES (-one(), 4099);\n"
    (importer.folder / "data.sql").write_text(HEAD + parts + last + END)
    assert "1 table, 4,101 rows" in importer.run(importer.folder).listed
    assert importer.rows("SELECT whole FROM part WHERE id = -1") == [(4099,)]


@pytest.mark.parametrize(
    ("more", "is_copied"),
    [
        ("", True),
        ("ALTER TABLE t ADD drawn serial;", True),
        ("CREATE DOMAIN five int DEFAULT 5; ALTER TABLE t ADD hand five;", True),
        (
            "CREATE FUNCTION so_far() RETURNS int STABLE RETURN (SELECT count(*) FROM t);"
            "ALTER TABLE t ADD place int DEFAULT so_far();",
            False,
        ),
        ("CREATE RULE r AS ON INSERT TO t WHERE new.id = 30 DO INSTEAD NOTHING;", False),
    ],
)
def test_a_run_of_inserts_means_what_each_does(importer, monkeypatch, more, is_copied) -> None:
    rows = [f"{n}, N'It''s\t\\{n} ', {n}.255, TRUE" for n in range(40)]
    rows += [
        "40.6, 'a ', '1', 't'",
        "42, 007, null, NULL",
        "43, 'b ', -0.0, false",
        "44,'c ',1,'f'",
    ]
    script = f'CREATE TABLE t (id int, "Name" varchar(20), price real, sold bool); {more}'
    script += "".join(f'Insert into T (ID, "Name", price, sold)\nValues ({row});\n' for row in rows)
    script += "INSERT INTO T (sold, id) VALUES (true, 50);"
    copied, send = [], SqlClient.send
    monkeypatch.setattr(SqlClient, "send", lambda *given: copied.append(given) or send(*given))
    importer.text(HEAD + script + END)
    assert bool(copied) == is_copied
    importer.connect().execute(f"CREATE SCHEMA run; SET search_path = run; {script}")
    assert importer.rows("SELECT t::text FROM t ORDER BY id") == importer.rows(
        "SELECT t::text FROM run.t ORDER BY id"
    )
