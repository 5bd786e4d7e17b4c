"""Clocks that are wrong, on real nodes: what was committed a moment ago is there a moment later."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.lib.cluster_process import http, query, wait_for
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from pathlib import Path

HOURS_MS = 8 * 3_600_000
SECONDS_MAX = 20.0


def set_clock(node: NodeProcess, offset_ms: int) -> None:
    status, _ = http(node, "/debug/fault", {"clock_offset_ms": offset_ms})
    assert status == 200


def a_moment_ago(node: NodeProcess) -> list[int]:
    text = "SELECT coalesce(array_agg(id ORDER BY id), '{}') FROM t AS OF SYSTEM TIME '-500ms'"
    found: list[int] = query(node, text)[0][0]
    return found


def test_a_clock_that_was_ahead_once(tmp_path: Path) -> None:
    """While it was wrong the rows of that time are ahead of it; neither hides what comes after."""
    node = NodeProcess(tmp_path / "store", "--fault-injection", "--gc-ttl-seconds", "600").start()
    try:
        query(node, "CREATE TABLE t (id int PRIMARY KEY)")
        query(node, "INSERT INTO t VALUES (1)")
        set_clock(node, HOURS_MS)
        query(node, "INSERT INTO t VALUES (2)")
        wait_for(lambda: a_moment_ago(node) == [1, 2], SECONDS_MAX, "row 2")
        wait_for(lambda: "set forward by 28800" in node.log(), SECONDS_MAX, "word of it in the log")
        # It is set right while the node runs.
        set_clock(node, 0)
        wait_for(lambda: "at half its pace" in node.log(), SECONDS_MAX, "word of it in the log")
        query(node, "INSERT INTO t VALUES (3)")
        wait_for(lambda: a_moment_ago(node) == [1, 2, 3], SECONDS_MAX, "row 3")
        # And what is known of it outlives the node.
        node.kill()
        node.start()
        assert a_moment_ago(node) == [1, 2, 3]
        query(node, "INSERT INTO t VALUES (4)")
        wait_for(lambda: a_moment_ago(node) == [1, 2, 3, 4], SECONDS_MAX, "row 4")
    finally:
        node.kill()
