"""Four causes of slowness, each made on a cluster and then found from the console's first page.

``test_symptoms.py`` runs these on the source, and ``tests/installed/test_symptoms.py`` on a wheel.
Each step leaves a screenshot for a desktop and a phone, in the folder that SCREENSHOTS names.
"""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.browser.chromium import DESKTOP, PHONE
from tests.browser.visiting import IS_DRAWN, visit
from tests.lib.cluster_process import PATIENT, ClusterProcess, query, wait_for
from tests.lib.hot_keys import convoy

CLICKS_MAX = 3
DATABASES = {
    "shop": """
        CREATE TABLE stock (item text PRIMARY KEY, amount int);
        INSERT INTO stock SELECT 'item-' || n, 1000000 FROM generate_series(1, 100) n;
        CREATE TABLE orders (id int PRIMARY KEY, customer int, total numeric);
        INSERT INTO orders SELECT n, n % 500, n FROM generate_series(1, 5000) n""",
    "reports": "CREATE TABLE visits AS SELECT n FROM generate_series(1, 300) n",
}
SALE = "UPDATE stock SET amount = amount - 1 WHERE item = 'item-{}'"


@contextmanager
def tenants_cluster(directory, program=None):
    """Run three nodes with two databases; gives the nodes."""
    # Chromium needs real sockets, and an election would end the lock queue that it looks at.
    cluster = ClusterProcess(directory, 3, *PATIENT)
    for node in cluster.nodes:
        node.program = program or node.program
    try:
        wait_for(cluster.start().is_whole, 120, "voter on every node")
        for name, tables in DATABASES.items():
            query(cluster.nodes[0], f"CREATE DATABASE {name}")
            with cluster.nodes[0].connect(dbname=name) as connection:
                connection.execute(tables)
                connection.execute("ANALYZE")
        yield cluster.nodes
    finally:
        cluster.close()


@contextmanager
def repeating(nodes, database, statement):
    """Have a client at each node repeat a statement."""
    is_over = threading.Event()

    def repeat(node):
        with node.connect(dbname=database) as connection:
            while not is_over.wait(0.01):
                connection.execute(statement)

    with ThreadPoolExecutor(len(nodes)) as pool:
        clients = [pool.submit(repeat, node) for node in nodes]
        try:
            yield
        finally:
            is_over.set()
    for client in clients:
        client.result()


def follow(page, node, name, *steps):
    """Go from the first page to a cause, at both widths.

    A step is what to click on, where to look then, and the texts that must be there.
    """
    assert sum(click is not None for click, *_ in steps) <= CLICKS_MAX
    folder = Path(os.environ.get("SCREENSHOTS") or node.store.parent)
    folder.mkdir(parents=True, exist_ok=True)
    for device, size in (("desktop", DESKTOP), ("phone", PHONE)):
        page.resize(*size)
        visit(page, node, "")
        for number, (click, place, *texts) in enumerate(steps):
            if click is not None:
                page.tap(click)
                page.wait(f"location.pathname !== '/console/' && {IS_DRAWN}")
            for text in texts:
                page.wait_text(place, text)
            page.evaluate(f"document.querySelector({place!r}).scrollIntoView({{block: 'nearest'}})")
            page.screenshot(folder / f"{name}-{device}-{number}.png")
            assert page.evaluate("document.documentElement.scrollWidth") == size[0]


def missing_index(page, nodes):
    slow = "SELECT total FROM orders WHERE customer"
    with nodes[0].connect(dbname="shop") as client:
        for customer in range(60):
            client.execute(f"{slow} = {customer}")
    follow(
        page,
        nodes[1],
        "missing-index",
        (None, "#lead-statements", "orders (customer)", "shop"),
        ("#lead-statements a", "tbody tr:has(.state)", slow, "missing index"),
        ("tbody tr:has(.state) button", "dialog .advice", "CREATE INDEX", "orders (customer)"),
    )


def hot_key(page, nodes):
    key = "(item)=(item-42)"
    with repeating(nodes, "shop", SALE.format(42)):
        follow(
            page,
            nodes[1],
            "hot-key",
            (None, "#lead-keys", f"stock {key}", "writes"),
            ("#lead-keys a", "tbody tr:first-child", key, "shop", "stock_pkey"),
        )


def lock_convoy(page, nodes):
    with convoy(nodes, SALE.format(7), 5, dbname="shop") as head:
        pid, card = head.info.backend_pid, "[id^=NodedbLockWaitLong]"
        title = f"Session {pid} blocks 5 sessions"
        follow(
            page,
            nodes[1],
            "lock-convoy",
            (None, card, f"5 sessions are blocked, first by session {pid}"),
            (f"{card} a", ".blockers > :only-child header", title, "head of a convoy"),
        )


def noisy_tenant(page, nodes):
    query(nodes[0], "ALTER DATABASE reports SET nodedb.max_database_size = '20GB'")
    heavy = "SELECT max(md5(a.n || '-' || b.n)) FROM visits a, visits b"
    with repeating(nodes, "reports", heavy), repeating(nodes[:1], "shop", "TABLE stock LIMIT 1"):
        follow(
            page,
            nodes[1],
            "noisy-tenant",
            (None, "#lead-databases", "reports"),
            ("#lead-databases a", "tbody tr:first-child", "reports", "iB"),
            (None, "section tbody tr", "nodedb.max_database_size"),
            ("main a[href='/console/statements']", "tbody tr:first-child", "md5", "reports"),
        )


SYMPTOMS = missing_index, noisy_tenant, hot_key, lock_convoy
