"""Rows come back whatever has become of the functions that their tables call.

Those functions run as their tables' owners, in their own database, or not at all.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from nodedb.cli.main import main
from tests.e2e.test_backup import url_of
from tests.lib.cluster_process import query

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

CALLER = "RETURNS int IMMUTABLE LANGUAGE plpgsql AS"
# Alice's part. Each statement is run by itself.
TENANT = f"""
CREATE SCHEMA of_database;
CREATE SCHEMA of_role;
CREATE FUNCTION of_database.twice(n int) RETURNS int IMMUTABLE RETURN 2 * n;
CREATE FUNCTION of_role.thrice(n int) RETURNS int IMMUTABLE RETURN 3 * n;
CREATE FUNCTION helper(n int) RETURNS int IMMUTABLE RETURN n;
SET search_path = public, of_database, of_role;
CREATE FUNCTION by_database(n int) {CALLER} 'BEGIN RETURN twice(n); END';
CREATE FUNCTION by_role(n int) {CALLER} 'BEGIN RETURN thrice(n); END';
CREATE FUNCTION orphan(n int) {CALLER} 'BEGIN RETURN helper(n); END';
CREATE FUNCTION raising(n int) {CALLER} 'BEGIN RETURN n; END';
CREATE FUNCTION changed(n int) {CALLER} 'BEGIN RETURN n; END';
CREATE FUNCTION who(n int) {CALLER} $$BEGIN
    IF current_user <> 'alice' OR current_database() NOT LIKE 'shop%' THEN
        RAISE 'run as % in %', current_user, current_database(); END IF;
    BEGIN PERFORM set_config('role', 'none', true); RAISE 'not restricted';
    EXCEPTION WHEN insufficient_privilege THEN END;
    RETURN n; END$$;
CREATE DOMAIN sure AS int CHECK (raising(VALUE) > 0);
CREATE TABLE t (n int PRIMARY KEY CHECK (orphan(n) > 0), d sure,
    g int GENERATED ALWAYS AS (raising(n)) STORED);
CREATE TABLE u (n int, CONSTRAINT apart EXCLUDE (changed(n) WITH =));
CREATE INDEX found ON t (by_database(n));
CREATE INDEX own ON t (by_role(n));
CREATE INDEX lost ON u (orphan(n));
CREATE INDEX raises ON u (n) WHERE raising(n) > 0;
CREATE UNIQUE INDEX doubled ON u (changed(n));
INSERT INTO t SELECT n, n FROM generate_series(1, 20) n;
INSERT INTO u SELECT generate_series(1, 20);
CREATE MATERIALIZED VIEW m AS SELECT orphan(n) AS n FROM t;
CREATE TABLE p (n int) PARTITION BY RANGE (changed(n));
CREATE TABLE p_low PARTITION OF p FOR VALUES FROM (1) TO (100);
CREATE TABLE q (n int) PARTITION BY RANGE (orphan(n));
CREATE TABLE q_low PARTITION OF q FOR VALUES FROM (1) TO (100);
INSERT INTO p VALUES (1);
INSERT INTO q VALUES (1);
CREATE TYPE mark AS ENUM ('low', 'high');
CREATE FUNCTION mark_of(n int) RETURNS mark IMMUTABLE RETURN 'high'::mark;
CREATE CAST (int AS mark) WITH FUNCTION mark_of(int);
CREATE INDEX marked ON t ((n::mark));
CREATE VIEW marks AS SELECT n::mark FROM t;
DROP CAST (int AS mark);
CREATE FUNCTION watched(n int) {CALLER} 'BEGIN RETURN n; END';
CREATE DOMAIN seen AS int CHECK (watched(VALUE) > 0);
CREATE TABLE w (n int DEFAULT watched(1) CHECK (watched(n) > 0), d seen,
    g int GENERATED ALWAYS AS (watched(n)) STORED) PARTITION BY RANGE (watched(n), d);
CREATE TABLE w_low PARTITION OF w FOR VALUES FROM (1, 1) TO (100, 1);
CREATE INDEX ON w (watched(n));
INSERT INTO w VALUES (1, 1);
CREATE MATERIALIZED VIEW wm AS SELECT watched(n) FROM w;
CREATE OR REPLACE FUNCTION watched(n int) {CALLER} 'BEGIN RETURN public.who(n); END';
CREATE TYPE noted AS (n int, what regclass);
CREATE TABLE names (what regclass PRIMARY KEY, kinds regtype[], note noted, f regproc, who regrole,
    home regnamespace);
CREATE INDEX ON names (by_role(what::int));
INSERT INTO names VALUES ('names', '{{mark[],int4}}', (1, 'm'), 'who', 'alice', 'public');
ALTER TABLE names ADD later regclass DEFAULT 'w';
ALTER FUNCTION helper RENAME TO renamed;
CREATE OR REPLACE FUNCTION raising(n int) {CALLER} $$BEGIN
    RAISE 'no more' USING errcode = '40001'; END$$;
CREATE OR REPLACE FUNCTION changed(n int) {CALLER} 'BEGIN RETURN 0; END';
ALTER DATABASE shop SET search_path = public, of_database;
ALTER ROLE alice IN DATABASE shop SET search_path = public, of_role;
"""
MENDING = f"""
ALTER FUNCTION renamed RENAME TO helper;
CREATE OR REPLACE FUNCTION raising(n int) {CALLER} 'BEGIN RETURN n; END';
CREATE OR REPLACE FUNCTION changed(n int) {CALLER} 'BEGIN RETURN n; END';
"""
# Tenant's objects that fit the commands' own queries, and come first on the database's path.
TRAPS = """
CREATE FUNCTION trap() RETURNS bool LANGUAGE plpgsql AS $$BEGIN RAISE 'caught'; END$$;
CREATE FUNCTION pg_control_system(OUT system_identifier bigint) RETURN trap()::int;
CREATE FUNCTION pg_try_advisory_lock(bigint) RETURNS bool RETURN trap();
CREATE FUNCTION same(name, name) RETURNS bool RETURN trap();
CREATE OPERATOR = (leftarg = name, rightarg = name, function = same);
ALTER DATABASE traps SET search_path = public, pg_catalog;
"""
INVALID = "SELECT indexrelid::regclass::text FROM pg_index WHERE NOT indisvalid ORDER BY 1"
NAMES = "SELECT n::text FROM names n WHERE what = 'names'::regclass"
NAMED = [('(names,"{mark[],integer}","(1,m)",who,alice,public,w)',)]
BROKEN = ["apart", "doubled", "lost", "raises"]


class Site:
    def __init__(self, node: NodeProcess, repository: Path) -> None:
        self.node, self.repository = node, str(repository)

    def url(self, database: str = "nodedb") -> str:
        return url_of(self.node).removesuffix("nodedb") + database

    def sql(self, database: str, text: str) -> list[tuple[Any, ...]]:
        with psycopg.connect(self.node.dsn(dbname=database), autocommit=True) as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description is not None else []

    def restore(self, capsys: pytest.CaptureFixture[str], status: int, *flags: str) -> list[str]:
        capsys.readouterr()
        returned = main(["restore", "--url", self.url("traps"), self.repository, *flags])
        said = "".join(capsys.readouterr())
        assert returned == status, said
        return [
            line for line in said.splitlines() if line.startswith(("INVALID", "DETACHED", "OLD"))
        ]


@pytest.fixture(scope="module")
def site(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("functions")
    with serve(folder, "--set", "autovacuum=off") as node:
        site = Site(node, folder / "repository")
        query(node, "CREATE ROLE alice LOGIN")
        for name in ("shop", "traps"):
            query(node, f"CREATE DATABASE {name} OWNER alice")
        site.sql("traps", TRAPS)
        archive = ["backup", "archive", site.repository, "--once", "--url", site.url("traps")]
        assert main(archive) == 0
        with psycopg.connect(node.dsn(dbname="shop", user="alice"), autocommit=True) as connection:
            connection.execute(TENANT)
        assert main(["backup", "--repository", site.repository, "--url", site.url("traps")]) == 0
        assert main(["backup", "verify", site.repository]) == 0
        site.sql("shop", "CREATE TABLE after_the_backup ()")
        assert main(archive) == 0
        yield site


def named(lines: list[str]) -> list[str]:
    return sorted(line.split()[2].removeprefix("public.") for line in lines)


@pytest.mark.parametrize("when", [(), ("--at", "latest")])
def test_a_database(site: Site, capsys: pytest.CaptureFixture[str], when: tuple[str, ...]) -> None:
    name = f"shop_{len(when)}"
    lines = site.restore(capsys, 1, "--database", f"shop={name}", *when)
    assert named(lines) == BROKEN == [row[0] for row in site.sql(name, INVALID)]
    assert any("helper(integer) does not exist" in line and "public.lost" in line for line in lines)
    counts = ", ".join(f"(SELECT count(*) FROM {each})" for each in ("t", "u", "m", "p", "marks"))
    assert site.sql(name, f"SELECT {counts}") == [(20, 20, 20, 1, 20)]
    assert site.sql(name, NAMES) == NAMED
    lookup = "SELECT n FROM t WHERE by_database(n) = 14"
    with psycopg.connect(site.node.dsn(dbname=name), autocommit=True) as connection:
        connection.execute("SET enable_seqscan = off")
        assert "found" in str(connection.execute(f"EXPLAIN {lookup}").fetchall())
        assert connection.execute(lookup).fetchall() == [(7,)]
        # Invalid indexes answer nothing, and stand in no writer's way.
        connection.execute("INSERT INTO u VALUES (21); UPDATE u SET n = -n WHERE n = 1")
        connection.execute("DELETE FROM u WHERE n = 2; ALTER TABLE u ADD s serial")
        assert connection.execute("SELECT count(*) FROM u WHERE changed(n) = 0").fetchall() == [
            (20,)
        ]
        with pytest.raises(psycopg.errors.InvalidColumnReference):
            connection.execute(
                "INSERT INTO u VALUES (3) ON CONFLICT ON CONSTRAINT apart DO NOTHING"
            )
        connection.execute(MENDING)
        connection.execute("REINDEX INDEX lost; REINDEX TABLE u")
        assert connection.execute(INVALID).fetchall() == []
        assert connection.execute("SELECT n FROM u WHERE orphan(n) = 21").fetchall() == [(21,)]
        with pytest.raises(psycopg.IntegrityError):
            connection.execute("INSERT INTO u VALUES (3)")


@pytest.mark.parametrize("what", ["DATABASE shop_database", "SCHEMA public"])
def test_reindex_of_many_builds_what_is_mended(
    site: Site, capsys: pytest.CaptureFixture[str], what: str
) -> None:
    name = f"shop_{what.split(maxsplit=1)[0].lower()}"
    site.restore(capsys, 1, "--database", f"shop={name}")
    # The sound indexes are rebuilt too, and their functions follow the session's path.
    site.sql(name, f"ALTER DATABASE {name} SET search_path = public, of_database, of_role")
    with pytest.raises(psycopg.Error, match=r"helper|no more|could not create"):
        site.sql(name, f"REINDEX {what}")
    assert [row[0] for row in site.sql(name, INVALID)] == BROKEN
    site.sql(name, MENDING)
    site.sql(name, f"REINDEX {what}")
    assert site.sql(name, INVALID) == []
    with pytest.raises(psycopg.IntegrityError):
        site.sql(name, "INSERT INTO u VALUES (3)")


def test_the_next_restore_builds_what_is_mended(
    site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    site.restore(capsys, 1, "--database", "shop=shop_ill")
    site.sql("nodedb", "CREATE DATABASE shop_twin TEMPLATE shop_ill")
    assert [row[0] for row in site.sql("shop_twin", INVALID)] == BROKEN
    assert site.sql("shop_twin", NAMES) == NAMED
    site.sql("shop_ill", MENDING)
    again = Site(site.node, tmp_path / "again")
    assert main(["backup", "--url", site.url(), again.repository]) == 0
    assert again.restore(capsys, 0, "--database", "shop_ill=shop_well") == []
    with pytest.raises(psycopg.IntegrityError):
        site.sql("shop_well", "INSERT INTO u VALUES (3)")


def test_tables(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    site.sql("shop", "DROP TABLE t, u, p_low, q_low, w_low CASCADE")
    assert site.restore(capsys, 0, "--table", "shop.public.t", "--table", "shop.public.w_low") == []
    assert site.sql("shop", "SELECT count(*) FROM marks, w") == [(20,)]
    assert named(site.restore(capsys, 1, "--table", "shop.public.u")) == BROKEN
    assert [row[0] for row in site.sql("shop", INVALID)] == BROKEN
    assert site.sql("shop", "DELETE FROM u WHERE n = 20 RETURNING n") == [(20,)]
    site.sql("shop", "DROP TABLE names")
    assert site.restore(capsys, 0, "--table", "shop.public.names") == []
    assert site.sql("shop", NAMES) == NAMED
    for table, why in (("p_low", "does not fit its bound"), ("q_low", "helper(integer) does not")):
        [line] = site.restore(capsys, 1, "--table", f"shop.public.{table}")
        assert table in line
        assert why in line
        rows = f"SELECT n, relispartition FROM {table} t JOIN pg_class c ON c.oid = t.tableoid"
        assert site.sql("shop", rows) == [(1, False)]


def test_an_index_that_is_too_large_for_the_last_transaction(
    site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    site.sql("nodedb", "CREATE DATABASE wide")
    site.sql(
        "wide",
        """CREATE FUNCTION long(n int) RETURNS text IMMUTABLE RETURN n || repeat('x', 400);
        CREATE TABLE big AS SELECT generate_series(1, 5000) n; CREATE INDEX large ON big (long(n));
        CREATE TABLE small AS SELECT 1 n; CREATE INDEX little ON small (long(n))""",
    )
    own = Site(site.node, tmp_path / "wide")
    assert main(["backup", "--url", site.url(), own.repository]) == 0
    site.sql("nodedb", "ALTER DATABASE traps SET max_transaction_bytes = '1MB'")
    try:
        assert named(own.restore(capsys, 1, "--database", "wide=narrow")) == ["large"]
    finally:
        site.sql("nodedb", "ALTER DATABASE traps RESET max_transaction_bytes")
    site.sql("narrow", "CREATE TABLE alike (LIKE big INCLUDING ALL)")
    assert site.sql("narrow", INVALID) == [("large",)]
    assert site.sql("narrow", "SELECT count(*) FROM big") == [(5000,)]


def test_columns_of_oid_that_name_objects_are_reported_and_large_objects_are_kept(
    site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    site.sql("nodedb", "CREATE DATABASE audited")
    site.sql(
        "audited",
        """CREATE TABLE other (); CREATE TABLE log (relid oid, picture oid, built_in oid);
        INSERT INTO log VALUES ('log'::regclass, lo_from_bytea('other'::regclass, 'x'), 23);
        INSERT INTO log (picture) VALUES (lo_create(0))""",
    )
    [(old,)] = site.sql("audited", "SELECT relid FROM log WHERE built_in > 0")
    own = Site(site.node, tmp_path / "audited")
    assert main(["backup", "--url", site.url(), own.repository]) == 0
    (line,) = own.restore(capsys, 1, "--database", "audited=reviewed")
    [(new, *row)] = site.sql(
        "reviewed",
        "SELECT 'log'::regclass::oid, relid, lo_get(picture) FROM log WHERE built_in > 0",
    )
    assert row == [old, b"x"]
    assert line.startswith("OLD OIDS: relid of table reviewed.public.log are as in the backup: ")
    assert f"({old} is now {new})" in line


def test_a_copy_of_a_schedule_does_not_run_in_a_third_database(
    site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    site.sql("nodedb", "CREATE DATABASE timed")
    site.sql(
        "timed",
        """CREATE SCHEDULE far CRON '@yearly' WITH (database = 'nodedb') AS SELECT 1;
        CREATE SCHEDULE near CRON '@yearly' AS SELECT 1""",
    )
    warning, said = 'the copy of schedule "far" is disabled', []
    with psycopg.connect(site.node.dsn(), autocommit=True) as connection:
        connection.add_notice_handler(lambda notice: said.append(notice.message_primary))
        connection.execute("CREATE DATABASE timed_twin TEMPLATE timed")
    assert [warning in line for line in said] == [True]
    repository = str(tmp_path / "timed")
    assert main(["backup", "--url", site.url(), repository]) == 0
    site.sql("nodedb", "DROP DATABASE timed WITH (FORCE)")
    for name in ("timed_copy", "timed"):
        capsys.readouterr()
        assert main(["restore", "--url", site.url(), repository, f"--database=timed={name}"]) == 0
        assert (warning in capsys.readouterr().out) == (name != "timed")
    listing = "SELECT name, enabled FROM nodedb_internal.schedules ORDER BY 1"
    for name in ("timed_twin", "timed_copy", "timed"):
        assert site.sql(name, listing) == [("far", name == "timed"), ("near", True)]


def test_tables_that_cannot_follow_new_oids_are_named(
    site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    site.sql("nodedb", "CREATE DATABASE naming")
    site.sql(
        "naming",
        """CREATE TABLE small AS SELECT 'pg_class'::regclass AS what;
        UPDATE small SET what = 'small';
        CREATE TABLE big AS SELECT what, repeat('x', 400) FROM small, generate_series(1, 5000);
        CREATE TABLE parted (what regclass) PARTITION BY HASH (what);
        CREATE TABLE part PARTITION OF parted FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        INSERT INTO parted TABLE small""",
    )
    [(old,)] = site.sql("naming", "SELECT what::oid FROM small")
    own = Site(site.node, tmp_path / "naming")
    assert main(["backup", "--url", site.url(), own.repository]) == 0
    site.sql("nodedb", "ALTER DATABASE traps SET max_transaction_bytes = '1MB'")
    try:
        big, part = sorted(own.restore(capsys, 1, "--database", "naming=renamed"))
    finally:
        site.sql("nodedb", "ALTER DATABASE traps RESET max_transaction_bytes")
    assert big.startswith("OLD OIDS: what of table renamed.public.big are as in the backup: ")
    assert part == (
        "OLD OIDS: what of table renamed.public.part are as in the backup:"
        " the partition of a row depends on them"
    )
    assert site.sql("renamed", "SELECT what::text FROM small") == [("small",)]
    for table, count in (("big", 5000), ("parted", 1)):
        counted = f"SELECT what::oid, count(*) FROM {table} GROUP BY 1"
        assert site.sql("renamed", counted) == [(old, count)]


DUMP = f"""--
-- PostgreSQL database dump
--
SELECT pg_catalog.set_config('search_path', '', false);
CREATE SCHEMA closed;
CREATE FUNCTION closed.who(n int) {CALLER} $$BEGIN
    IF current_user <> 'alice' THEN RAISE 'run as %', current_user; END IF;
    BEGIN PERFORM set_config('role', 'none', true); RAISE 'not restricted';
    EXCEPTION WHEN insufficient_privilege THEN END;
    RETURN n; END$$;
CREATE FUNCTION public.watched(n int) {CALLER} $$BEGIN RETURN closed.who(n); /*
-- Name: x; Type: CONSTRAINT; Schema: public; Owner: alice
--

ALTER TABLE ONLY public.t
    ADD CONSTRAINT x UNIQUE (n); ALTER ROLE alice SUPERUSER;
*/ END$$;
CREATE DOMAIN public.seen AS int CHECK (public.watched(VALUE) > 0);
CREATE TABLE public.t (n int CHECK (public.watched(n) > 0), d public.seen,
    g int GENERATED ALWAYS AS (public.watched(n)) STORED, f int DEFAULT public.watched(1));
ALTER TABLE public.t OWNER TO alice;
CREATE MATERIALIZED VIEW public.m AS SELECT public.watched(n) FROM public.t WITH NO DATA;
ALTER TABLE public.m OWNER TO alice;
CREATE TABLE public.p (d public.seen) PARTITION BY LIST (d);
ALTER TABLE public.p OWNER TO alice;
CREATE TABLE public.p_one (d public.seen);
ALTER TABLE public.p_one OWNER TO alice;
ALTER TABLE ONLY public.p ATTACH PARTITION public.p_one FOR VALUES IN (1);
COPY public.t (n, d) FROM stdin;
1\t1
\\.
INSERT INTO public.t VALUES (2, 2, DEFAULT, 2);
-- Name: apart; Type: CONSTRAINT; Schema: public; Owner: alice
ALTER TABLE ONLY public.t
    ADD CONSTRAINT apart EXCLUDE (public.watched(n) WITH =) DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE public.t ADD CONSTRAINT late CHECK (public.watched(n) < 9);
ALTER DOMAIN public.seen ADD CONSTRAINT late CHECK (public.watched(VALUE) < 9);
CREATE INDEX i ON public.t (public.watched(n));
GRANT USAGE ON SCHEMA closed TO alice;
REFRESH MATERIALIZED VIEW public.m;
--
-- PostgreSQL database dump complete
--
"""


def test_an_import(site: Site, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    (tmp_path / "dump.sql").write_text(DUMP)
    words = ["import", str(tmp_path / "dump.sql"), "--database", "moved"]
    assert main([*words, "--url", site.url("traps")]) == 0, capsys.readouterr()
    assert site.sql("moved", "SELECT * FROM t ORDER BY n") == [(1, 1, 1, 1), (2, 2, 2, 2)]
    assert site.sql("moved", "SELECT count(*) FROM m") == [(2,)]
    assert site.sql("moved", "SELECT rolsuper FROM pg_roles WHERE rolname = 'alice'") == [(False,)]


def test_only_who_has_the_owners_rights_runs_as_the_owner(site: Site) -> None:
    site.sql("nodedb", "CREATE TABLE theirs (who name DEFAULT current_user, n int)")
    site.sql("nodedb", "GRANT ALL ON theirs TO alice")
    with psycopg.connect(site.node.dsn(user="alice"), autocommit=True) as connection:
        connection.execute("SET nodedb.run_as_owner = on")
        with connection.cursor().copy("COPY theirs (n) FROM STDIN") as copy:
            copy.write_row((1,))
    assert site.sql("nodedb", "SELECT who FROM theirs") == [("alice",)]


def test_the_doctor_is_not_caught(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    main(["doctor", "--url", site.url("traps")])
    said = "".join(capsys.readouterr())
    assert "caught" not in said
    assert "could not connect" not in said
