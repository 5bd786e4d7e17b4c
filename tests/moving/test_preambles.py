"""Scripts clear away their last run, and give commands to the client that they were written for."""

import pytest

from tests.moving.importing import Importer

TABLE = "\nCREATE TABLE t (a int);\nINSERT INTO t VALUES (1);\n"
MORE = "\nINSERT INTO t VALUES (2);\n"


@pytest.mark.parametrize(
    ("dialect", "before", "after"),
    [
        ("", "DROP SCHEMA s CASCADE; CREATE SCHEMA s; DROP VIEW v; DROP TABLE t;", ""),
        ("", "DROP SCHEMA s CASCADE; CREATE SCHEMA s; SET search_path = public;", ""),
        ("", "DROP SCHEMA shop;\nCREATE SCHEMA shop;\nCONNECT shop;", ""),
        ("postgresql", "DROP TYPE e; DROP FUNCTION f(); ALTER TABLE t DROP CONSTRAINT k;", ""),
        ("postgresql", "\\timing on\n\\pset pager off", "\\dt+\n\\q" + MORE),
        (
            "mysql",
            "USE mysql;\nwarnings\ntee a.log\nconnect `shop` localhost",
            "\\u shop\nexit" + MORE,
        ),
        ("mysql", "DROP INDEX i ON t; ALTER TABLE t DROP FOREIGN KEY k;\n\\r", "USE\nshop;"),
        ("sqlite", "DROP TABLE t; DROP INDEX i; DROP VIEW v;", ""),
    ],
)
def test_the_table_arrives(importer: Importer, dialect: str, before: str, after: str) -> None:
    importer.text(before + TABLE + after, *(["--from", dialect] if dialect else []))
    assert importer.rows("SELECT a FROM t") == [(1,)]


def test_a_drop_that_fails_for_another_reason_is_refused(importer: Importer) -> None:
    script = importer.file(f"{TABLE}CREATE VIEW v AS TABLE t; DROP TABLE t;")
    assert "depend" in importer.fails(script, "--from", "postgresql")


def test_connect_chooses_a_database_and_resets_the_settings(importer: Importer) -> None:
    script = importer.file(
        f"CONNECT one;{TABLE}charset latin1\nSET time_zone = '+02:00';\nCONNECT two;\n"
        "CREATE TABLE u (a text, b timestamp); INSERT INTO u VALUES ('é', '2024-01-01 10:00:00');"
    )
    assert "several databases" in importer.fails(script)
    importer.run(script, "--only-database", "two")
    assert importer.rows("SELECT a::text, b::text FROM u") == [("é", "2024-01-01 10:00:00+00")]
