"""Programs that are called at any node, over rows in several data groups."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from psycopg import errors

from tests.lib.cluster_process import running_cluster

if TYPE_CHECKING:
    from pathlib import Path

SCHEMA = """
CREATE TABLE codes (id int PRIMARY KEY, uses int DEFAULT 0);
CREATE FUNCTION is_code(k int) RETURNS bool STABLE LANGUAGE plpgsql
  AS 'BEGIN RETURN EXISTS (SELECT FROM codes WHERE id = k); END';
CREATE FUNCTION use(k int) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO codes VALUES (k);
  RETURN true;
EXCEPTION WHEN unique_violation THEN
  UPDATE codes SET uses = uses + 1 WHERE id = k;
  RETURN false;
END $$;
CREATE PROCEDURE use_all(high int) LANGUAGE plpgsql AS $$
BEGIN
  FOR k IN 1..high LOOP
    PERFORM use(k);
    IF k % 4 = 0 THEN COMMIT; END IF;
  END LOOP;
  ROLLBACK;
END $$;
CREATE DOMAIN code AS int CHECK (is_code(VALUE));
CREATE TABLE orders (id int PRIMARY KEY, first code, second int CHECK (is_code(second)))"""


def test_programs_read_and_write_all_groups_from_every_node(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        connections = [node.connect() for node in cluster.nodes]
        connections[0].execute(SCHEMA)
        for place, connection in enumerate(connections):
            connection.execute("CALL use_all(%s)", [14])
            assert connection.execute("SELECT is_code(12), is_code(13)").fetchone() == (True, False)
            assert connection.execute("SELECT 12::code").fetchone() == (12,)
            connection.execute("INSERT INTO orders VALUES (%s, 1, 2)", [place])
            with pytest.raises(errors.CheckViolation):
                connection.execute("INSERT INTO orders VALUES (9, 1, 13)")
            with connection.transaction(force_rollback=True):
                used = "SELECT count(*) FROM codes WHERE use(id + 6) AND NOT is_code(id + 6)"
                assert connection.execute(used).fetchone() == (6,)
        for connection in connections:
            totals = connection.execute("SELECT count(*), sum(uses) FROM codes").fetchone()
            assert totals == (12, 24)
            connection.close()
