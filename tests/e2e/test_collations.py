"""A database's locale and its collations: on every path, after a restart, a dump and a restore."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_backup import back_up, needs_pg_dump, restore
from tests.e2e.test_ddl_dump import dump
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

GERMAN = "LOCALE_PROVIDER icu ICU_LOCALE 'de' LOCALE 'C' TEMPLATE template0"
SCHEMA = """
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
COMMENT ON COLLATION nocase IS 'a is A';
CREATE DOMAIN mail AS text COLLATE nocase;
CREATE TYPE span AS RANGE (subtype = text, collation = nocase);
CREATE TABLE word (id int PRIMARY KEY, s text, ci text COLLATE nocase, m mail UNIQUE, r span);
CREATE INDEX ON word (upper(s));
CREATE INDEX ON word (s COLLATE nocase) WHERE s < 'c';
CREATE VIEW shown AS SELECT s COLLATE nocase FROM word;
CREATE TABLE parted (s text) PARTITION BY RANGE (s COLLATE nocase);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM ('a') TO ('M');
INSERT INTO parted VALUES ('B');
INSERT INTO word SELECT n, s, s, 'm' || n, span('a', 'Z')
    FROM unnest('{Zoo,ärger,Ärger,b,B,maß}'::text[]) WITH ORDINALITY u(s, n);
"""
ANSWERS = {
    "SELECT s FROM word ORDER BY s LIMIT 3": [("ärger",), ("Ärger",), ("b",)],
    "SELECT min(s), max(s), count(DISTINCT ci) FROM word": [("ärger", "Zoo", 4)],
    "SELECT count(*) FROM word WHERE s < 'c'": [(4,)],
    "SELECT count(*) FROM word WHERE ci IN ('ZOO', 'b')": [(3,)],
    "SELECT count(*) FROM word GROUP BY ci ORDER BY 1": [(1,), (1,), (2,), (2,)],
    "SELECT count(*) FROM word a JOIN word b USING (ci)": [(10,)],
    "SELECT count(*) FROM (SELECT DISTINCT s FROM shown) d": [(4,)],
    "SELECT max(r) FROM (SELECT rank() OVER (ORDER BY ci) r FROM word WHERE id > 1) w": [(5,)],
    "SELECT id FROM word WHERE upper(s) = 'MASS' AND r @> s": [(6,)],
    "SELECT id FROM word WHERE m = 'M1'": [(1,)],
    "SELECT s FROM parted WHERE s = 'b' COLLATE nocase": [("B",)],
    "SHOW lc_collate": [("C",)],
}


def check(node: NodeProcess, database: str = "shop") -> None:
    with node.connect(dbname=database) as connection:
        for setting in ("nodedb.columns = always", "nodedb.columns = off", "enable_seqscan = off"):
            connection.execute(f"SET {setting}")
            for query, rows in ANSWERS.items():
                assert connection.execute(query).fetchall() == rows, (setting, query)
        with pytest.raises(psycopg.errors.UniqueViolation):
            connection.execute("INSERT INTO word (id, m) VALUES (9, 'M2')")
        with pytest.raises(psycopg.errors.DependentObjectsStillExist):
            connection.execute("DROP COLLATION nocase")


@needs_pg_dump
def test_answers_stay(tmp_path: Path) -> None:
    with running(tmp_path / "one", groups="3") as node, node.connect() as connection:
        connection.execute(f"CREATE DATABASE shop {GERMAN}")
        node.psql("-q", "-d", node.dsn(dbname="shop"), script=SCHEMA)
        check(node)
        text = dump(node, "shop")
        back_up(node, tmp_path / "backup")
        connection.execute(f"CREATE DATABASE again {GERMAN}")
        node.psql("-q", "-d", node.dsn(dbname="again"), script=text)
        check(node, "again")
    with running(tmp_path / "one", groups="3") as node:
        check(node)
    with running(tmp_path / "other") as node:
        restore(node, tmp_path / "backup")
        check(node)


def test_a_database_keeps_its_locale(tmp_path: Path) -> None:
    with running(tmp_path) as node, node.connect() as connection:
        for name, locale, answer in (
            ("plain", "C", ("C", "é", False)),
            ("american", "en_US.UTF-8", ("en_US.UTF-8", "É", True)),
        ):
            connection.execute(f"CREATE DATABASE {name} LOCALE '{locale}' TEMPLATE template0")
            with node.connect(dbname=name) as inside:
                found = inside.execute(
                    "SELECT datctype, upper('é'), 'a' < 'B' FROM pg_database"
                    " WHERE datname = current_database()"
                )
                assert found.fetchone() == answer
        with pytest.raises(psycopg.errors.WrongObjectType):
            connection.execute("CREATE DATABASE wrong LOCALE 'nowhere'")


def test_rules_outlast_a_restart_a_copy_and_a_restore(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        node.connect().execute(f"CREATE DATABASE shop {GERMAN} ICU_RULES '&a < g'")
        node.connect(dbname="shop").execute(
            "CREATE TABLE t AS SELECT unnest('{b,g,az}'::text[]) s; CREATE INDEX ON t (s)"
        )
        back_up(node, tmp_path / "backup")
    with running(tmp_path / "store") as node:
        restore(node, tmp_path / "backup", "--database", "shop=restored")
        node.connect().execute("CREATE DATABASE copied TEMPLATE shop")
        with pytest.raises(psycopg.errors.InvalidParameterValue, match="ICU collation rules"):
            node.connect().execute("CREATE DATABASE other TEMPLATE shop ICU_RULES '&b < g'")
        for database in ("shop", "restored", "copied"):
            inside = node.connect(dbname=database, options="-c enable_seqscan=off")
            found = inside.execute("SELECT s FROM t WHERE s < 'b' ORDER BY s")
            assert found.fetchall() == [("az",), ("g",)]


def test_the_timer_leaves_calls_of_the_library_alone(tmp_path: Path) -> None:
    """Ideographs take a call each, so ticks come amid calls: with a timeout, and without."""
    text = 'chr(20000 + n % 9000) || n::text COLLATE "zh-x-icu"'
    slow = f"SELECT max({text}) FROM generate_series(1, {{}}) n"
    with running(tmp_path) as node, node.connect() as connection:
        assert connection.execute(slow.format(300)).fetchone() is not None
        connection.execute("SET statement_timeout = 50")
        for _ in range(5):
            with pytest.raises(psycopg.errors.QueryCanceled):
                connection.execute(slow.format(1_000_000))


def test_a_database_and_its_copy_have_the_corrected_order(tmp_path: Path) -> None:
    with running(tmp_path) as node, node.connect() as connection:
        connection.execute("CREATE DATABASE d " + GERMAN.replace("'de'", "'dz'"))
        with psycopg.connect(node.dsn(), dbname="d") as inside:
            inside.execute("CREATE TABLE t (s text UNIQUE); INSERT INTO t VALUES ('ཀ'), ('z')")
        connection.execute("CREATE DATABASE e TEMPLATE d")
        with psycopg.connect(node.dsn(), dbname="e") as inside:
            assert inside.execute("SELECT s FROM t ORDER BY s").fetchall() == [("z",), ("ཀ",)]


def test_turkish_regular_expressions_pair_the_four_letters_i(tmp_path: Path) -> None:
    """The answers are those of PostgreSQL 15 with glibc's tr_TR, which the corpus cannot use."""
    capital, dotless = "\u0130", "\u0131"

    def matches(connection: psycopg.Connection, clause: str) -> list[str]:
        text = (
            f"SELECT string_agg(c, '' ORDER BY c COLLATE \"C\") FROM unnest(%s::text[]) c"
            f" WHERE c {clause} ~* %s"
        )
        letters = ["i", "I", capital, dotless]
        patterns = (*letters, "[a-z]", "[^i]")
        return [connection.execute(text, (letters, each)).fetchall()[0][0] for each in patterns]

    dotted, plain = f"i{capital}", f"I{dotless}"
    with running(tmp_path / "store") as node, node.connect() as session:
        session.execute("CREATE COLLATION tr (locale = 'tr_TR.UTF-8'); CREATE EXTENSION pg_trgm")
        assert matches(session, "COLLATE tr") == [dotted, plain, dotted, plain, dotted, plain]
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="back references"):
            session.execute(r"SELECT 'iI' COLLATE tr ~* '(.)\1'")
        session.execute(
            "CREATE TABLE t (v text COLLATE tr);"
            f"INSERT INTO t VALUES ('k{dotless}sa'), ('KISA'), ('kisa');"
            "CREATE INDEX ON t USING gin (v gin_trgm_ops); SET enable_seqscan = off"
        )
        for test in ("ILIKE 'KISA'", f"ILIKE 'k{dotless}sa'", "~* 'KISA'"):
            assert session.execute(f"SELECT count(*) FROM t WHERE v {test}").fetchall() == [(2,)]
        session.execute("CREATE DATABASE turkish LOCALE 'tr_TR.UTF-8' TEMPLATE template0")
        with node.connect(dbname="turkish") as inside:
            assert matches(inside, "") == ["Ii", "Ii", dotted, plain, "Ii", capital + dotless]
