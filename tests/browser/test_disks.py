"""From the first page to the node that waits for its disk, and to the statement that reads."""

import re

import pytest

from tests.browser.chromium import CHROMIUM, DESKTOP
from tests.browser.visiting import IS_DRAWN, go, visit
from tests.lib.cluster_process import query, wait_for
from tests.lib.cold_nodes import FLAGS, make_cold
from tests.lib.node_process import running
from tests.lib.shown_reads import TABLE, busy

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(CHROMIUM is None, reason="no chromium is installed"),
]


def test_cold_reads_lead_to_their_node_and_their_statement(page, tmp_path):
    with running(tmp_path / "store", *FLAGS) as node:
        for statement in TABLE:
            query(node, statement)
        make_cold(node)
        page.resize(*DESKTOP)
        with busy(node.start(), {"read_delay_ms": 100}, "SELECT pad FROM wide WHERE id = %s"):
            visit(page, node, "")
            assert "would fit" in page.wait_text("#lead-nodes", "Node 1 waits for reads")
            page.screenshot(tmp_path / "overview.png")
            page.tap("#lead-nodes a")
            page.wait(f"location.pathname === '/console/nodes' && {IS_DRAWN}")
            assert re.search(r"KiB/s, \d+ ms each", page.wait_text("#node-1", "Reads from disk"))
            page.screenshot(tmp_path / "nodes.png")
            go(page, "statements")
            assert "KiB" in page.wait_text("tbody tr:first-child", "SELECT pad")
            assert page.evaluate("document.documentElement.scrollWidth") == DESKTOP[0]
            page.screenshot(tmp_path / "statements.png")
            sampled = "SELECT FROM nodedb_internal.node_history WHERE disk_read_waiters > 0"
            wait_for(lambda: query(node, f"SELECT EXISTS ({sampled})") == [(True,)], 60, "a sample")
            visit(page, node, "history?span=15m")
            page.wait_text(".chart:has([aria-label^='Read from disk']) .legend", "KiB")
            page.screenshot(tmp_path / "history.png")
            page.open("about:blank")  # Or the page would complain when its node stops.
