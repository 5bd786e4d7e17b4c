"""Definitions that a release has stored use casts without saying so."""

from pathlib import Path

import psycopg
import pytest

from nodedb.cli.main import main
from tests.e2e.test_backup import url_of
from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess

DEFINITIONS = """
CREATE TYPE mark AS ENUM ('low', 'high');
CREATE FUNCTION mark_of(n int) RETURNS mark IMMUTABLE
    RETURN CASE WHEN n > 5 THEN 'high'::mark ELSE 'low' END;
CREATE CAST (int AS mark) WITH FUNCTION mark_of(int) AS ASSIGNMENT;
CREATE TABLE t (n int CHECK (n::mark = 'high'), d mark DEFAULT 7,
    g mark GENERATED ALWAYS AS (n) STORED);
CREATE INDEX by_mark ON t ((n::mark)) WHERE n::mark = 'high';
CREATE TABLE log (m mark);
CREATE RULE r AS ON INSERT TO t WHERE new.n::mark = 'high' DO ALSO INSERT INTO log VALUES (new.n);
CREATE FUNCTION same() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
CREATE TRIGGER w BEFORE INSERT ON t FOR EACH ROW WHEN (new.n::mark = 'high') EXECUTE FUNCTION same();
CREATE POLICY p ON t USING (n::mark = 'high');
CREATE VIEW v AS SELECT n::mark FROM t;
CREATE VIEW innocent AS SELECT count(*) FROM log;
CREATE MATERIALIZED VIEW m AS SELECT n::mark FROM t;
CREATE DOMAIN big AS int CHECK (VALUE::mark = 'high');
CREATE FUNCTION f(n int, m mark DEFAULT 9) RETURNS bool RETURN n::mark = m;
CREATE TABLE divided (n int) PARTITION BY LIST ((n::mark));
CREATE TABLE part PARTITION OF divided FOR VALUES IN ('high');
INSERT INTO t VALUES (6)
"""


@pytest.mark.parametrize("is_dropped_by_release", [False, True])
def test_a_cast_of_a_release_is_dropped(
    tmp_path: Path, release, capsys: pytest.CaptureFixture[str], *, is_dropped_by_release: bool
) -> None:
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release("4457c64")
        query(node.start(), DEFINITIONS)
        if is_dropped_by_release:
            query(node, "DROP CAST (int AS mark)")
        assert node.stop() == 0
        node.environment = {}
        node.start()
        if not is_dropped_by_release:
            assert query(node, "SELECT * FROM v") == [("high",)]
            query(node, "DROP CAST (int AS mark)")
            check_that_all_goes_on(node)
        backup = str(tmp_path / "backup")
        assert main(["backup", "--url", url_of(node), backup]) == 0
        status = main(["restore", "--url", url_of(node), backup, "--database", "nodedb=copy"])
        assert status == is_dropped_by_release
        assert ("INVALID: index public.by_mark" in capsys.readouterr().out) == is_dropped_by_release
        with psycopg.connect(node.dsn(dbname="copy")) as connection:
            assert connection.execute("SELECT min(n) FROM t").fetchall() == [(6,)]
    finally:
        node.kill()


def check_that_all_goes_on(node: NodeProcess) -> None:
    query(node, "INSERT INTO t VALUES (7); INSERT INTO divided VALUES (7)")
    query(node, "REFRESH MATERIALIZED VIEW m")
    assert query(node, "SELECT *, 7::big, f(7) FROM v, innocent") == [("high", 2, 7, True)] * 2
    with pytest.raises(psycopg.errors.DependentObjectsStillExist) as refused:
        query(node, "DROP FUNCTION mark_of")
    detail = refused.value.diag.message_detail or ""
    assert "policy p on table t depends on function mark_of" in detail
    assert "innocent" not in detail
