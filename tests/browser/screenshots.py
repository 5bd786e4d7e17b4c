"""Makes the pictures of docs/tasks/console.md from a cluster of three nodes at work.

python -m tests.browser.screenshots
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import math
import random
import tempfile
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg

from nodedb.server.console.files import PAGES
from tests.browser.chromium import DESKTOP, PHONE, Page, chromium
from tests.browser.visiting import blocked, visit
from tests.lib.cluster_process import ClusterProcess, running_cluster

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

IMAGES = Path(__file__).parents[2] / "docs" / "images"
ROWS = 5000
CLIENTS = 3
SIZE = (1200, 760)
BYTES_MAX = 200_000
QUERY = """SELECT a.owner, sum(p.amount)
FROM account a JOIN payment p ON p.account_id = a.id
WHERE a.balance >= 100
GROUP BY a.owner ORDER BY 2 DESC LIMIT 10"""


def work(node: NodeProcess, seed: int, is_over: threading.Event) -> None:
    """Read and write single rows, some more often than others, until told to stop."""
    source = random.Random(seed)
    with (
        contextlib.suppress(psycopg.OperationalError),  # One of the nodes is killed.
        psycopg.connect(node.dsn(application_name="shop"), autocommit=True) as connection,
    ):
        while not is_over.is_set():
            number = int(source.paretovariate(0.6)) % (ROWS - 100) + 100
            if source.random() < 0.7:
                connection.execute("SELECT owner, balance FROM account WHERE id = %s", (number,))
            else:
                text = "UPDATE account SET balance = balance + 1 WHERE id = %s"
                connection.execute(text, (number,))
            time.sleep(0.04 * (1.5 + math.sin(time.monotonic() / 40 + seed)))


def set_up(cluster: ClusterProcess) -> None:
    """Make tables with rows."""
    with cluster.nodes[0].connect() as connection:
        connection.execute("CREATE TABLE account (id int PRIMARY KEY, owner text, balance int)")
        connection.execute(
            f"INSERT INTO account SELECT g, 'owner ' || g, 100 FROM generate_series(1, {ROWS}) g"
        )
        connection.execute("CREATE TABLE payment (id int PRIMARY KEY, account_id int, amount int)")
        connection.execute("CREATE INDEX ON payment (amount)")
        connection.execute(
            f"INSERT INTO payment SELECT g, g % {ROWS}, g % 97 FROM generate_series(1, 8000) g"
        )
        connection.execute("ANALYZE")
        connection.execute("SELECT count(*), sum(balance) FROM account WHERE owner LIKE '%7'")


def take(page: Page, path: Path) -> None:
    """Write a picture of what the page shows."""
    page.wait("!document.body.innerText.includes('Loading')")
    page.screenshot(path)
    size = path.stat().st_size
    assert size < BYTES_MAX, f"{path}: {size} bytes"
    print(f"{path.name}: {size} bytes")


def show_plan(page: Page) -> None:
    """Have the query page show a plan."""
    page.tap("#text")
    page.type(QUERY)
    page.tap("#analyze")
    page.wait_text(".plan", "account")


def take_all(page: Page, node: NodeProcess, folder: Path) -> None:
    """Picture every page at both widths and in both schemes, for whoever changes their looks."""
    for size, scheme in itertools.product((DESKTOP, PHONE), ("light", "dark")):
        page.resize(*size)
        page.prefer(scheme)
        for name in PAGES:
            visit(page, node, "history?span=15m" if name == "history" else name)
            if name == "query":
                show_plan(page)
            take(page, folder / f"{name}-{size[0]}-{scheme}.png")


def take_for_docs(page: Page, node: NodeProcess) -> None:
    """Picture the few that the manual shows."""
    for name, path, size, scheme in (
        ("overview", "", SIZE, "light"),
        ("history", "history?span=15m", SIZE, "dark"),
        ("query", "query", SIZE, "light"),
        ("phone", "locks", PHONE, "dark"),
    ):
        page.resize(*size)
        page.prefer(scheme)
        visit(page, node, path)
        if name == "query":
            show_plan(page)
        take(page, IMAGES / f"console-{name}.png")


def main() -> None:
    """Start everything, take the pictures, end everything."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all", type=Path, metavar="FOLDER", help="every page too, into a folder")
    parser.add_argument("--seconds", type=float, default=600, help="of work, for the charts")
    arguments = parser.parse_args()
    is_over = threading.Event()
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        cluster = stack.enter_context(running_cluster(Path(directory)))
        page = stack.enter_context(chromium(Path(directory) / "profile")).page()
        set_up(cluster)
        for seed in range(CLIENTS):
            thread = threading.Thread(target=work, args=(cluster.nodes[seed % 3], seed, is_over))
            thread.start()
            stack.callback(thread.join)
        stack.callback(is_over.set)
        time.sleep(arguments.seconds)
        leader = cluster.leader()
        next(node for node in cluster.nodes if node is not leader).kill()
        stack.enter_context(blocked(leader.dsn(), leader.dsn()))
        visit(page, leader, "")
        page.wait_text("td", "dead")
        take_for_docs(page, leader)
        if arguments.all is not None:
            take_all(page, leader, arguments.all)


if __name__ == "__main__":
    main()
