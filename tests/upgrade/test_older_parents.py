"""A table made today is attached to a parent whose expressions a release has stored otherwise."""

from pathlib import Path

import psycopg
import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess
from tests.lib.releases import RELEASES

CONDITION = """s::text = ANY ((ARRAY['a'::varchar, 'b'])::text[]) AND s <> 'c'::varchar
    AND z > '2024-01-01'::timestamptz AND i << '10.1'::cidr"""
COLUMNS = f"""(n int, z timestamptz, i inet, s varchar DEFAULT lower('A'::varchar),
    CONSTRAINT known CHECK ({CONDITION}))"""
INDEX = f"((s || 'x'::varchar)) WHERE {CONDITION}"


def test_the_same_text_is_the_same_definition(tmp_path: Path, release) -> None:
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release(RELEASES[-1])
        query(node.start(), f"CREATE TABLE divided {COLUMNS} PARTITION BY LIST (n)")
        query(node, f"CREATE INDEX ON divided {INDEX}; CREATE TABLE older {COLUMNS}")
        assert node.stop() == 0
        node.environment = {}
        query(node.start(), f"CREATE TABLE part {COLUMNS}; CREATE INDEX own ON part {INDEX}")
        query(node, "ALTER TABLE divided ATTACH PARTITION part FOR VALUES IN (1)")
        indexes = "SELECT indexname FROM pg_indexes WHERE tablename = 'part'"
        assert query(node, indexes) == [("own",)]

        query(node, f"CREATE TABLE newer {COLUMNS}; CREATE TABLE heir () INHERITS (older, newer)")
        query(node, f"CREATE TABLE repeating {COLUMNS} INHERITS (older)")
        query(node, "CREATE TABLE other " + COLUMNS.replace("'b'", "'d'"))
        with pytest.raises(psycopg.errors.DatatypeMismatch, match="different definition"):
            query(node, "ALTER TABLE divided ATTACH PARTITION other FOR VALUES IN (2)")
    finally:
        node.kill()
