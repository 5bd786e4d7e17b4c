"""Under version 15, a dump has the true form of what only 18 knows, or fails and names it."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from tests.isolation.postgresql import BINARIES
from tests.lib import postgres_18
from tests.lib.dumps import output_of
from tests.lib.node_process import SqlServer

REFUSED = {
    'column "b" of table "t"': "CREATE TABLE t (a int, b int GENERATED ALWAYS AS (a))",
    'key "t_pkey" of table "t"': "CREATE TABLE t (a int4range, b int4range, PRIMARY KEY (a, b WITHOUT OVERLAPS))",
    'inherited column "a" of table "t"': """CREATE TABLE p (a int GENERATED ALWAYS AS (1) STORED);
        CREATE TABLE t (a int GENERATED ALWAYS AS (2) STORED) INHERITS (p)""",
    'access method of table "t"': """CREATE ACCESS METHOD m TYPE TABLE HANDLER heap_tableam_handler;
        CREATE TABLE t (a int) PARTITION BY LIST (a) USING m""",
    'collation "z"': """CREATE COLLATION x FROM "C"; CREATE COLLATION y FROM x;
        CREATE COLLATION z (provider = builtin, locale = 'C')""",
    'ICU rules of collation "r"': "CREATE COLLATION r (provider = icu, locale = 'en', rules = '&a < g')",
    'MAINTAIN privilege on "v"': "CREATE MATERIALIZED VIEW v AS SELECT; GRANT MAINTAIN ON v TO PUBLIC",
    'publication "p"': "CREATE PUBLICATION p WITH (publish_generated_columns = stored)",
    'privileges of role "nodedb"': "ALTER DEFAULT PRIVILEGES GRANT SELECT ON LARGE OBJECTS TO PUBLIC",
}
CARRIED = {
    "CHECK ((a > 0)) NOT ENFORCED": "CREATE TABLE t (a int PRIMARY KEY CHECK (a > 0) NOT ENFORCED)",
    "public.t(a) NOT ENFORCED": "CREATE TABLE u (a int REFERENCES t NOT ENFORCED)",
    "COLLATE pg_catalog.pg_c_utf8": "ALTER TABLE t ADD b text COLLATE pg_c_utf8",
    "DEFAULT uuidv7()": "ALTER TABLE t ADD c uuid DEFAULT uuidv7()",
    "CONSTRAINT named NOT NULL a": "CREATE TABLE n (a int, CONSTRAINT named NOT NULL a)",
    "NOT NULL b NOT VALID": "ALTER TABLE n ADD b int; ALTER TABLE n ADD NOT NULL b NOT VALID",
    "NOT NULL c NO INHERIT": "ALTER TABLE n ADD c int NOT NULL NO INHERIT",
    "CONSTRAINT given NOT NULL": "CREATE DOMAIN d int; ALTER DOMAIN d ADD CONSTRAINT given NOT NULL",
    "IS JSON": "CREATE VIEW v AS SELECT b IS JSON FROM t",
    "pg_catalog.pg_stat_io": "CREATE VIEW w AS SELECT fsyncs FROM pg_stat_io",
    "ON login": """CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
        CREATE EVENT TRIGGER e ON login EXECUTE FUNCTION f()""",
    "CONSTRAINT inline NOT NULL a": """SET nodedb.postgres_version = 18;
        CREATE TABLE i (a int CONSTRAINT inline NOT NULL); CREATE TABLE heir () INHERITS (i)""",
    "CONSTRAINT filled NOT NULL": "CREATE DOMAIN e int CONSTRAINT filled NOT NULL",
}


@pytest.fixture(params=[BINARIES, postgres_18.BINARIES], ids=["15", "18"])
def programs(request: pytest.FixtureRequest) -> Path:
    if request.param is None or not (request.param / "pg_dump").exists():
        pytest.skip("these clients of PostgreSQL are not installed")
    return request.param


@pytest.fixture
def dsn(client_node: SqlServer) -> Iterator[str]:
    with client_node.connect() as connection:
        connection.execute("CREATE DATABASE newer")
        yield make_conninfo(client_node.dsn(), dbname="newer", application_name="nightly")
        connection.execute("DROP DATABASE newer WITH (FORCE)")
        connection.execute("DROP ROLE IF EXISTS crew, cadet")


def execute(programs: Path, dsn: str, script: str) -> None:
    output_of(programs / "psql", dsn, "-Xq", "-v", "ON_ERROR_STOP=1", script=script)


def assert_refused(what: str, program: Path, dsn: str, *arguments: str) -> None:
    done = subprocess.run(
        [program, "-d", dsn, *arguments], capture_output=True, text=True, check=False
    )
    assert done.returncode == 1
    assert f"{what} cannot be dumped while nodedb.postgres_version is 15" in done.stderr


@pytest.mark.parametrize("what", REFUSED)
def test_what_a_dump_would_change_stops_it(programs: Path, dsn: str, what: str) -> None:
    execute(programs, dsn, REFUSED[what])
    assert_refused(what, programs / "pg_dump", dsn)


@pytest.mark.parametrize("more", ["", "SELECT lo_create(0)"])
def test_a_dump_has_all_schedules_or_fails(programs, dsn, more):
    def refusal(dsn, *options):
        command = [programs / "pg_dump", "-d", dsn, *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 1
        return done.stderr

    execute(
        programs, dsn, "CREATE ROLE cadet LOGIN; CREATE TABLE t (); GRANT ALL ON t TO cadet;" + more
    )
    options = "time_zone = 'Asia/Tokyo', history = 7"
    execute(programs, dsn, f"CREATE SCHEDULE nap CRON '@yearly' WITH ({options}) AS SELECT")
    assert "CREATE EXTENSION pg_cron" in refusal(dsn)
    for option in ("-Npublic", "-Tt", "--exclude-table-data=public.*", "--exclude-table-data=t"):
        assert "CREATE EXTENSION pg_cron" in refusal(dsn, "--no-blobs", option), option
    assert "CREATE TABLE" in output_of(programs / "pg_dump", dsn, "-npublic")
    execute(
        programs,
        dsn,
        """CREATE SCHEMA s; CREATE TABLE s."p.q" (a int) PARTITION BY LIST (a);
        CREATE TABLE s.part PARTITION OF s."p.q" DEFAULT; GRANT USAGE ON SCHEMA s TO cadet;
        GRANT ALL ON ALL TABLES IN SCHEMA s TO cadet""",
    )
    for option in ("--no-acl", "--data-only", "-Tt", "-Ns", "--exclude-table-data=s.*"):
        assert "CREATE EXTENSION pg_cron" in refusal(dsn, "--no-blobs", option), option
    for option in ("--table=t", "-ns", "-ts.part", '-ts."p.q"', "--schema-only"):
        assert "CREATE TABLE" in output_of(programs / "pg_dump", dsn, option)
    execute(
        programs,
        dsn,
        "CREATE EXTENSION pg_cron; CREATE DATABASE copy; GRANT USAGE ON SCHEMA cron TO cadet",
    )
    execute(programs, dsn, "SELECT cron.schedule('tidy', '0 3 * * *', 'DELETE FROM t')")
    execute(
        programs,
        dsn,
        "SELECT cron.schedule_in_database('far', '@daily', 'SELECT 2', 'copy', 'cadet', false)",
    )
    execute(programs, dsn, "CREATE SCHEDULE twin CRON '@daily' WITH (job_name = tidy) AS SELECT 3")
    assert "other roles" in refusal(make_conninfo(dsn, user="cadet"))
    assert "other roles" in refusal(make_conninfo(dsn, user="cadet"), "--no-blobs")
    copy = make_conninfo(dsn, dbname="copy")
    execute(programs, copy, output_of(programs / "pg_dump", dsn))
    listing = """SELECT job_name, cron, command, owner, enabled, time_zone, history, missed_policy,
        timeout, target IN ('copy', current_database()) FROM nodedb_internal.schedules ORDER BY 1, 2"""
    before, after = (output_of(programs / "psql", each, "-XAtc", listing) for each in (dsn, copy))
    execute(programs, dsn, "DROP DATABASE copy")
    assert (after, len(after.splitlines())) == (before, 4)


@pytest.mark.parametrize("way", ["--disable-triggers", "replica", "--clean"])
def test_schedules_come_back_as_they_were(programs, dsn, way, tmp_path):
    script = """CREATE EXTENSION pg_cron; REVOKE SELECT ON cron.job FROM PUBLIC;
        CREATE SCHEDULE own CRON '@yearly' WITH (missed = skip, timeout = 0) AS SELECT 1;
        CREATE SCHEDULE "Odd name" CRON '@yearly' WITH (job_name = own) AS SELECT 2;
        SELECT cron.schedule('tidy', '@yearly', 'SELECT 3'), cron.schedule('b', '@yearly', 'END');
        ALTER SCHEDULE b RENAME TO c; ALTER SCHEDULE c DISABLE"""
    listing = """SELECT name, job_name, is_job, command, enabled, missed_policy, timeout,
        has_table_privilege('public', 'cron.job', 'SELECT') FROM nodedb_internal.schedules ORDER BY 1"""
    execute(programs, dsn, script)
    before, archive = output_of(programs / "psql", dsn, "-XAtc", listing), tmp_path / "dump"
    output_of(programs / "pg_dump", dsn, "-Fc", "-f", archive)
    if way == "--clean":
        output_of(programs / "pg_restore", dsn, way, archive)
    else:
        execute(programs, dsn, "DROP EXTENSION pg_cron; DROP SCHEDULE own")
        output_of(programs / "pg_restore", dsn, "--schema-only", archive)
        replica = make_conninfo(dsn, options="-c session_replication_role=replica")
        arguments = (replica, "--data-only") if way == "replica" else (dsn, "--data-only", way)
        output_of(programs / "pg_restore", *arguments, archive)
    assert output_of(programs / "psql", dsn, "-XAtc", listing) == before
    assert len(before.splitlines()) == 4


def test_a_role_that_reads_all_rows_dumps_all_schedules(programs, dsn):
    script = """CREATE EXTENSION pg_cron; CREATE ROLE cadet LOGIN BYPASSRLS IN ROLE pg_read_all_data;
        SELECT cron.schedule('tidy', '@yearly', 'SELECT 4711')"""
    execute(programs, dsn, script)
    assert "SELECT 4711" in output_of(programs / "pg_dump", make_conninfo(dsn, user="cadet"))


def test_a_dump_of_the_system_schemas_is_refused_with_a_hint(programs, dsn):
    command = [programs / "pg_dump", "-d", dsn, "--schema=*"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "Name your own schemas" in done.stderr


def test_other_tables_can_still_be_dumped(programs: Path, dsn: str) -> None:
    execute(programs, dsn, "CREATE TABLE t (b int GENERATED ALWAYS AS (1)); CREATE TABLE u ()")
    assert "CREATE TABLE public.u" in output_of(programs / "pg_dump", dsn, "--exclude-table=t")


def test_memberships_and_databases_stop_it(programs: Path, dsn: str) -> None:
    script = """CREATE ROLE crew; CREATE ROLE cadet; GRANT crew TO cadet WITH SET FALSE;
        DROP DATABASE newer;
        CREATE DATABASE newer TEMPLATE template0 LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C'"""
    execute(programs, make_conninfo(dsn, dbname="nodedb"), script)
    assert_refused('role "cadet" in "crew"', programs / "pg_dumpall", dsn, "--roles-only")
    assert_refused('database "newer"', programs / "pg_dump", dsn, "--create")


def test_the_rules_of_a_database_stop_it(programs: Path, dsn: str) -> None:
    script = """DROP DATABASE newer;
        CREATE DATABASE newer LOCALE_PROVIDER icu ICU_LOCALE 'en' ICU_RULES '&a < g'"""
    execute(programs, make_conninfo(dsn, dbname="nodedb"), script)
    assert_refused('ICU rules of database "newer"', programs / "pg_dump", dsn, "--create")


def test_only_a_dump_of_18_means_what_18_means(programs: Path, dsn: str) -> None:
    preamble = output_of(programs / "pg_dump", dsn)
    script = "CREATE TABLE public.t (a int CONSTRAINT x NOT NULL); GRANT ALL ON public.t TO PUBLIC"
    execute(programs, dsn, preamble + script)
    is_newer = programs == postgres_18.BINARIES
    with psycopg.connect(dsn) as connection:
        found = connection.execute("SELECT has_table_privilege('public', 't', 'MAINTAIN')")
        assert found.fetchone() == (is_newer,)
        connection.execute("REVOKE ALL ON t FROM PUBLIC")
    assert ("CONSTRAINT x" in output_of(programs / "pg_dump", dsn)) == is_newer


SEVEN = "SELECT, INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER"
GRANTS = {
    f"GRANT {SEVEN} ON {{}} TO cadet": True,
    f"GRANT {SEVEN} ON {{}} TO cadet WITH GRANT OPTION": True,
    "GRANT ALL ON {} TO cadet; REVOKE MAINTAIN ON {} FROM cadet": True,
    "GRANT MAINTAIN ON {} TO cadet": False,
    "GRANT ALL ON {} TO cadet": False,
    "GRANT ALL ON {} TO PUBLIC": False,
    "GRANT ALL ON {} TO crew WITH GRANT OPTION": False,
}
"""Whether a dump under 15 can say it. The owner is crew."""
OF_OWNER = {
    "REVOKE UPDATE ON {} FROM crew": True,
    "REVOKE MAINTAIN ON {} FROM crew": False,
    f"REVOKE {SEVEN} ON {{}} FROM crew": False,
    "REVOKE ALL ON {} FROM crew; GRANT SELECT ON {} TO crew": False,
}
DEFAULTS = "ALTER DEFAULT PRIVILEGES FOR ROLE crew "
PRIVILEGES = {
    ";".join(head + each.format(target) for each in script.split(";")): is_dumped
    for head, target, more in (
        ("", "t", OF_OWNER),
        (DEFAULTS, "TABLES", OF_OWNER),
        (DEFAULTS + "IN SCHEMA public ", "TABLES", {"GRANT SELECT, MAINTAIN ON {} TO crew": False}),
    )
    for script, is_dumped in (GRANTS | more).items()
}


def test_privileges_come_back_alike_or_stop_it(programs: Path, dsn: str) -> None:
    held = """SELECT unnest(relacl)::text FROM pg_class WHERE relname = 't'
        UNION ALL SELECT unnest(defaclacl)::text FROM pg_default_acl ORDER BY 1"""
    with psycopg.connect(dsn, options="-c nodedb.postgres_version=18", autocommit=True) as newer:
        newer.execute("CREATE ROLE crew; CREATE ROLE cadet")
        for script, is_dumped in PRIVILEGES.items():
            print(script)
            newer.execute(f"CREATE TABLE t (); ALTER TABLE t OWNER TO crew; {script}")
            if is_dumped:
                before, dump = newer.execute(held).fetchall(), output_of(programs / "pg_dump", dsn)
                newer.execute("DROP OWNED BY crew")
                assert before != newer.execute(held).fetchall()
                execute(programs, dsn, dump)
                assert before == newer.execute(held).fetchall()
            else:
                assert_refused('"crew"' if DEFAULTS in script else '"t"', programs / "pg_dump", dsn)
            newer.execute("DROP OWNED BY crew")


def constraints(dsn: str) -> set[tuple[str, str]]:
    with psycopg.connect(dsn, options="-c nodedb.postgres_version=18") as connection:
        return set(
            connection.execute("SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint")
        )


def test_the_rest_is_dumped_as_it_is(programs: Path, dsn: str) -> None:
    execute(programs, dsn, ";".join(CARRIED.values()))
    script, before = output_of(programs / "pg_dump", dsn, "--clean"), constraints(dsn)
    assert [text for text in CARRIED if text not in script] == []
    execute(programs, dsn, script)
    assert constraints(dsn) == before
