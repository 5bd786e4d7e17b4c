"""Faults that are really caused, and found from the first page by a member of pg_monitor.

A dead node and a lost quorum are found in ``test_console.py``, which has a cluster.
"""

from __future__ import annotations

import re
import signal
from typing import TYPE_CHECKING

import pytest

from nodedb.server.console.files import PAGES
from tests.browser.chromium import CHROMIUM, Page
from tests.browser.visiting import WIDTHS, blocked, find, go, sign_in, visit, wait_until_well
from tests.fault.test_full_disk import FLAGS, MIB, fill
from tests.lib.authority import Authority
from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.lib.node_process import NodeProcess, running
from tests.lib.small_disk import fill_to_the_last_byte, small_disk

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

PASSWORD = "boss"
TABLES = """
    CREATE TABLE account (id int PRIMARY KEY, owner text);
    INSERT INTO account VALUES (17, 'old');
    CREATE TABLE big (id int PRIMARY KEY, t text);
    CREATE ROLE watcher LOGIN PASSWORD 'eyes' IN ROLE pg_monitor"""

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(CHROMIUM is None, reason="no chromium is installed"),
]


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("finding")


@pytest.fixture(scope="module")
def authority() -> Authority:
    return Authority("green", days=400)


@pytest.fixture(scope="module")
def node(folder: Path, authority: Authority) -> Iterator[NodeProcess]:
    """A node with a certificate that lasts, and passwords."""
    authority.issue(folder / "certs", days=300)
    (folder / "password").write_text(PASSWORD)
    flags = ("--certs-dir", folder / "certs", "--superuser-password-file", folder / "password")
    with running(folder / "store", *map(str, flags), insecure=False) as found:
        found.connect(password=PASSWORD, sslmode="require").execute(TABLES)
        yield found


@pytest.fixture
def watcher(page: Page, node: NodeProcess) -> Page:
    """The first page, as the member of pg_monitor sees it."""
    page.call("Network.clearBrowserCookies")
    visit(page, node, "")
    sign_in(page, "watcher", "eyes")
    return page


def test_a_blocked_connection_is_found(watcher: Page, node: NodeProcess) -> None:
    assert "blocked" not in watcher.text()
    dsn = node.dsn(password=PASSWORD, sslmode="require")
    with blocked(dsn, dsn) as (blocker, _):
        for width in WIDTHS:
            place = f"#blocker-{blocker.info.backend_pid}"
            shown = find(watcher, node, width, "blocked, first by .*report", place)
            for words in ("nodedb", "report", "SET owner = 'audit'", "SET owner = 'new'"):
                assert words in shown
            assert "You may not end this session." in shown
    watcher.wait_text("main", "Nobody waits for a lock.")


def test_an_expiring_certificate_is_found(
    watcher: Page, node: NodeProcess, folder: Path, authority: Authority
) -> None:
    assert "node.crt" not in watcher.text()
    authority.issue(folder / "certs", days=2)
    node.signal(signal.SIGHUP)
    for width in WIDTHS:
        find(watcher, node, width, r"node\.crt|certificate", "#node-1")
        shown = watcher.wait_text(
            "#node-1", "▲ expires"
        )  # Its figures may be older than the alert.
        assert re.search(r"▲ expires in (1 d 23 h|2 d 0 h) .*node\.crt", shown), shown


def test_a_full_disk_is_found(page: Page, tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 128 * MIB) as disk, running(disk / "store", *FLAGS) as node:
        node.connect().execute(TABLES)
        visit(page, node, "")
        wait_until_well(page, "the node is ready")
        fill_to_the_last_byte(disk / "somebody's")
        fill(node)
        page.wait_text("td[data-label=State]", "disk full")
        for width in WIDTHS:
            shown = find(page, node, width, "disk|space", "#node-1")
            assert "✕ disk full" in shown
            assert "free of 128 MiB" in shown
        page.open("about:blank")  # Before the node ends, which the page would complain of.


def test_the_full_disk_of_another_node_is_found(page: Page, tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 128 * MIB) as disk:
        cluster = ClusterProcess(tmp_path, 3, *FLAGS)
        cluster.nodes[2].store = disk / "store"
        try:
            wait_for(cluster.start().is_whole, 60, "voter on every node")
            number = cluster.node_ids()[2]
            fill_to_the_last_byte(disk / "somebody's")
            for width in WIDTHS:
                problem = rf"(?=.*node {number}\b).*(disk|space)"
                shown = find(page, cluster.nodes[0], width, problem, f"#node-{number}")
                assert "free of 128 MiB" in shown
            page.open("about:blank")
        finally:
            cluster.close()


def test_all_pages_of_a_node_of_several_processes(page: Page, tmp_path: Path) -> None:
    with running(tmp_path / "store", "--processes", "2") as node:
        query(node, TABLES)
        visit(page, node, "")
        for name in PAGES[1:]:
            go(page, name)
            assert page.evaluate("document.querySelector('.failure')?.textContent") is None, name
        go(page, "query")
        page.tap("#text")
        page.type("SELECT pg_sleep(600) FROM account")
        page.tap("#run")
        asleep = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        wait_for(lambda: query(node, asleep), 30, "sleeper")
        page.tap("#cancel")
        page.wait_text("[role=alert]", "canceling statement")
        page.open("about:blank")
        assert node.stop() == 0


def test_backups_and_jobs_are_shown(page: Page, tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        query(node, TABLES)
        visit(page, node, "backups")
        page.wait_text("main", "The cluster makes no backups.")
        query(node, "CREATE SCHEDULE failing CRON '* * * * *' AS $$SELECT 1 / 0$$")
        query(node, f"ALTER CLUSTER SET backup_location = '{tmp_path / 'backups'}'")
        (name, *_), *_ = wait_for(lambda: query(node, "SHOW BACKUPS"), 90, "backup")
        assert "full" in page.wait_text("tr", name)
        page.wait_text(".figures", "ago")
        ((stored,),) = query(node, "SELECT bytes FROM nodedb_internal.backup_repository")
        size = page.wait_text(".figures > :last-child dd", "KiB")
        assert float(size.split()[0]) == pytest.approx(stored / 1024, rel=0.01)
        go(page, "jobs")
        page.wait_text("td[data-label=Job]", "backup")
        wait_for(lambda: "division by zero" in page.text(), 80, "failed run")
        page.open("about:blank")
