"""Columns that are named like system columns get an underscore wherever they are named."""

import pytest

from tests.moving.importing import Importer
from tests.moving.mysql_server import MysqlServer

SCRIPT = """
CREATE TABLE cmin (ctid int PRIMARY KEY, XMin int, xmin_ int, xmax int, tableoid text,
    cmax int AS (xmax - xmin) STORED, CHECK (xmin < xmax));
CREATE TABLE part (ctid int, FOREIGN KEY (ctid) REFERENCES cmin (ctid));
CREATE UNIQUE INDEX corner ON cmin (xmin, xmax);
INSERT INTO cmin (ctid, xmin, xmin_, xmax, tableoid) VALUES (1, 2, 3, 7, 'a');
INSERT INTO part VALUES (1);
CREATE VIEW v AS SELECT cmin.xmin, xmin_ + cmax AS xmax FROM cmin JOIN part xmin USING (ctid)
    WHERE xmin.ctid = 1;
"""


def check(importer: Importer, source: object, *flags: str) -> None:
    listed = importer.run(source, "--type", "cmin.xmin=smallint", *flags).listed
    assert 'changed: cmin.xmin: it becomes "xmin_"' in listed
    assert 'changed: v.xmax: it becomes "xmax_"' in listed
    assert importer.columns("cmin")["xmin_"] == ["int2", "2"]
    assert importer.rows("SELECT ctid_, xmin__, tableoid_, cmax_ FROM cmin") == [(1, 3, "a", 5)]
    assert importer.rows("SELECT xmin_, xmax_ FROM v") == [(2, 8)]


@pytest.mark.parametrize("dialect", ["mysql", "sqlite"])
def test_in_a_script(importer: Importer, dialect: str) -> None:
    check(importer, importer.file(SCRIPT), "--from", dialect)


def test_in_a_server(importer: Importer, source_server: MysqlServer) -> None:
    with source_server.connect() as source, source.cursor() as cursor:
        cursor.execute(f"CREATE DATABASE boxes; USE boxes; {SCRIPT}")
        while cursor.nextset():
            pass
    check(importer, source_server.url("boxes"))
