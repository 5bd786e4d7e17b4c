"""Graphs and columns have every row after vshards have moved, whichever group is read first."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.servers import default_cluster

if TYPE_CHECKING:
    from pathlib import Path

ROWS = 5200
FILL = f"""CREATE EXTENSION vector;
CREATE TABLE item (id int PRIMARY KEY, plain vector(2), indexed vector(2));
INSERT INTO item SELECT n, array[n % 70, n / 70], array[n % 70, n / 70]
    FROM generate_series(1, {ROWS}) n;
CREATE INDEX ON item USING hnsw (indexed vector_l2_ops);
ANALYZE item"""


@pytest.mark.timeout(400)
@pytest.mark.distribution("hash")
def test_the_tombstones_of_the_old_group_remove_no_row(tmp_path: Path) -> None:
    with default_cluster(tmp_path) as cluster:
        connection = cluster.nodes[0].connect()
        connection.execute("ALTER CLUSTER SET rebalance_interval = 0")
        connection.execute(FILL)
        connection.execute("SET nodedb.columns = always")

        def first(text: str) -> list[int]:
            return [row[0] for row in connection.execute(text)]

        def check() -> None:
            for column in ("plain", "indexed"):
                for n in range(1, ROWS, 131):
                    text = (
                        f"SELECT id FROM item ORDER BY {column} <-> '[{n % 70},{n // 70}]' LIMIT 1"
                    )
                    assert first(text) == [n], column
                plan = str(first(f"EXPLAIN ANALYZE {text}"))
                assert "Order By" in plan
                assert "Table Scanned" not in plan
            total = "SELECT sum(id) FROM item"
            assert first(total) == [ROWS * (ROWS + 1) // 2]
            assert "(never executed)" in str(first(f"EXPLAIN ANALYZE {total}"))

        def move(vshards: str, group: int) -> None:

            connection.execute(f"ALTER CLUSTER MOVE VSHARDS {vshards} TO GROUP {group}")
            away = f"SELECT 1 FROM [SHOW ROUTING] WHERE vshard_id IN ({vshards}) AND group_id <> {group}"
            wait_for(lambda: not first(away), 120, "the move")

        check()
        low, *_, high = first("SELECT DISTINCT group_id FROM [SHOW ROUTING] ORDER BY 1")
        owned = first(f"SELECT vshard_id FROM [SHOW ROUTING] WHERE group_id = {high} LIMIT 200")
        move(",".join(map(str, owned)), low)
        check()
        # A vshard can come back only after the old group has swept its rows.
        move(str(owned[0]), high)
        check()
