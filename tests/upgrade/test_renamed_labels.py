"""An earlier release's RENAME VALUE has left the old label in some stored definitions."""

from pathlib import Path

import pytest
from psycopg import errors

from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess

DEFINITIONS = """
CREATE TYPE state AS ENUM ('open', 'done');
CREATE TABLE task (id int, s state DEFAULT 'open', CHECK (CASE s WHEN 'open' THEN id < 9 END));
INSERT INTO task VALUES (1, 'open'), (2, 'done'), (3, 'done');
CREATE VIEW counted AS SELECT count(*) FILTER (WHERE s = 'open') FROM task;
CREATE VIEW sorted AS SELECT id FROM task ORDER BY s <> 'open' LIMIT 1;
CREATE VIEW listed AS SELECT sum((s = ANY ('{open}'))::int) FROM task
"""
VIEWS = ("counted", "sorted", "listed")
RENAME = "ALTER TYPE state RENAME VALUE '{}' TO '{}'"


def test_a_stale_label_fails_until_it_is_renamed_again(tmp_path: Path, release) -> None:
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release("267f1499")
        query(node.start(), DEFINITIONS)
        query(node, RENAME.format("open", "new"))
        assert node.stop() == 0
        node.environment = {}
        node.start()
        with pytest.raises(errors.ObjectNotInPrerequisiteState, match='still uses "open"'):
            query(node, "ALTER TYPE state ADD VALUE 'open'")
        assert query(node, "TABLE listed") == [(1,)]  # Its literal was stored with a cast.
        for view in ("counted", "sorted"):
            with pytest.raises(errors.InvalidTextRepresentation, match='enum state: "open"'):
                query(node, f"TABLE {view}")
        with pytest.raises(errors.CheckViolation):
            query(node, "INSERT INTO task VALUES (9)")
        query(node, RENAME.format("new", "open"))
        query(node, RENAME.format("open", "new"))
        query(node, "ALTER TYPE state ADD VALUE 'open'")
        assert [query(node, f"TABLE {view}") for view in VIEWS] == [[(1,)]] * 3
    finally:
        node.kill()
