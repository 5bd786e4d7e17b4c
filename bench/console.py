"""Each page of the console in Chromium, from the click to the frame that has its data.

On one node and on three, with many tables that have rows and two indexes each, and a day of
made-up history. A first visit has nothing of the page in the browser or on the node. Later visits
come after the node has dropped what it kept, so they ask it anew. CPU, of all nodes and of the
page, is what a busy machine changes least.

Told beside that, and not held against the bound: the load of the first page into a new browser,
which is no click; and when measured sizes have replaced the guessed ones that the lists of tables
and indexes are drawn with.

Usage: ``python -m bench.console [--tables 1000] [--rows 200] [--nodes 1 3] [--visits 3]``
"""

import argparse
import contextlib
import math
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Final

from bench.servers import cpu_seconds
from nodedb.runtime.health.history import HISTORY_SECONDS, SAMPLE_SECONDS, History, HistorySample
from nodedb.runtime.latency import BUCKET_COUNT
from nodedb.server.console.files import PAGES
from nodedb.server.console.sections import SECTIONS
from nodedb.server.monitoring.ring_file import RingFile
from tests.browser.chromium import CHROMIUM, Page, chromium
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess, running

BOUND_MS: Final = 200.0
BATCH_TABLES: Final = 50
QUIET_SHARE: Final = 0.15
KEPT_SECONDS: Final = max(section.period_seconds for section in SECTIONS.values())
# A timer set in a frame's callback runs when that frame has been laid out and painted.
DRAWN: Final = """
window.drawn = () => new Promise((resolve) => {
  const observer = new MutationObserver(() => {
    if (document.querySelector('main')?.ariaBusy !== 'false') return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
  });
  observer.observe(document, { subtree: true, attributeFilter: ['aria-busy'] });
});
window.loaded = drawn();
"""
CLICK: Final = """(async () => {
  const [done, began] = [drawn(), window.clicked = performance.now()];
  document.querySelector("nav a[href='/console/%s']").click();
  return await done - began;
})()"""
FAILURE: Final = "document.querySelector('.failure, .warnings[role=status]')?.textContent"


def fill(node: NodeProcess, tables: int, rows: int) -> None:
    """Make the tables, read each in a statement of its own, and count their rows."""
    with node.connect() as connection:
        for first in range(0, tables, BATCH_TABLES):
            names = [f"table_{n}" for n in range(first, min(first + BATCH_TABLES, tables))]
            connection.execute(
                ";".join(
                    f"CREATE TABLE {name} (id int PRIMARY KEY, owner text, amount int);"
                    f" CREATE INDEX ON {name} (owner); CREATE INDEX ON {name} (amount)"
                    for name in names
                )
            )
            for name in names:
                made = f"SELECT g, 'owner ' || g, g FROM generate_series(1, {rows}) g"
                connection.execute(f"INSERT INTO {name} {made}")
                connection.execute(f"SELECT owner FROM {name} WHERE amount = 7")
        connection.execute("ANALYZE")


def cpu_of(nodes: list[NodeProcess]) -> float:
    """Return the seconds of CPU that the nodes have used."""
    return sum(cpu_seconds(node.process_id) for node in nodes)


def is_quiet(nodes: list[NodeProcess]) -> bool:
    """Tell whether the nodes have done what followed from the writes."""
    before = cpu_of(nodes)
    time.sleep(1.0)
    return cpu_of(nodes) - before < QUIET_SHARE * len(nodes)


def give_history(node: NodeProcess) -> None:
    """Write a day of samples into the store of a node that is stopped."""
    path, history, now = node.store / "history", History(0), int(time.time())
    path.unlink(missing_ok=True)
    history.ring.keep_in(RingFile(path))
    for at in range(now - HISTORY_SECONDS, now, SAMPLE_SECONDS):
        load = 1 + math.sin(at / 3000)
        sizes = 10**8, 10**10, 10**8
        buckets = [round(100 * load)] * BUCKET_COUNT
        history.add(
            HistorySample(at * 10**6, SAMPLE_SECONDS, 0, load, load, *sizes, 5, 0, {}, buckets)
        )


@contextlib.contextmanager
def started(folder: Path, count: int) -> Iterator[list[NodeProcess]]:
    """Run a standalone node, or a cluster; the first is one that does not lead, if there is one."""
    if count == 1:
        with running(folder / "store") as node:
            node.kill()
            give_history(node)
            yield [node.start()]
        return
    with running_cluster(folder, count) as cluster:
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            give_history(node)
        leader = cluster.start().leader()
        yield sorted(cluster.nodes, key=lambda node: node is leader)


def browser_cpu(page: Page) -> float:
    """Return the seconds of CPU that the page's thread has used."""
    metrics = page.call("Performance.getMetrics")["metrics"]
    return float(next(each["value"] for each in metrics if each["name"] == "ThreadTime"))


def visit(page: Page, name: str, nodes: list[NodeProcess]) -> tuple[float, float, float]:
    """Click on a page; returns milliseconds: until it is drawn, CPU of the nodes, of the page."""
    before = cpu_of(nodes), browser_cpu(page)
    milliseconds = float(page.evaluate(CLICK % ("" if name == PAGES[0] else name)))
    used = (cpu_of(nodes) - before[0]) * 1000, (browser_cpu(page) - before[1]) * 1000
    if failure := page.evaluate(FAILURE):
        raise SystemExit(f"{name}: {failure}")
    return milliseconds, *used


def measure(page: Page, nodes: list[NodeProcess], visits: int) -> float:
    """Print the table; returns the longest time."""
    page.call("Page.addScriptToEvaluateOnNewDocument", source=DRAWN)
    # Starts the browser's process for this address, and fetches nothing of the console.
    page.open(f"{nodes[0].http_url}/health/live")
    page.open(f"{nodes[0].http_url}/console/")
    loaded = float(page.evaluate("loaded"))
    page.call("Performance.enable")
    first = {}
    measured = 0.0
    for name in (*PAGES[1:], PAGES[0]):
        first[name] = visit(page, name, nodes)
        if name == "tables":
            is_measured = "!document.querySelector('.figures').innerText.includes('≈')"
            measured = page.wait(f"{is_measured} && performance.now() - clicked", 150)
    later: dict[str, list[tuple[float, float, float]]] = {name: [] for name in PAGES}
    for _ in range(visits):
        time.sleep(KEPT_SECONDS)
        for name in PAGES:
            later[name].append(visit(page, name, nodes))
            time.sleep(0.1)
    print(f"{'ms':16}{'first visit':>27}{'later visits: median':>27}")
    print(" " * 16 + f"{'drawn':>9}{'node CPU':>9}{'page CPU':>9}" * 2 + f"{'longest':>9}")
    for name in PAGES:
        columns = list(zip(*later[name], strict=True))
        figures = *first[name], *map(median, columns), max(columns[0])
        print(f"{name:16}" + "".join(f"{each:9.0f}" for each in figures))
    print(f"a new browser has loaded and drawn the first page after {loaded:.0f} ms")
    print(f"measured sizes replace the guessed ones after {measured:.0f} ms")
    # The browser asks for an icon of /health/live, which names none.
    if complaints := [each for each in page.complaints if not each.endswith("/favicon.ico")]:
        raise SystemExit(f"the browser complains: {complaints}")
    return max(each[0] for name in PAGES for each in (first[name], *later[name]))


def main() -> int:
    """Measure; fails if a page has taken longer than the bound."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tables", type=int, default=1000)
    parser.add_argument("--rows", type=int, default=200, help="of each table")
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--visits", type=int, default=3, help="later ones, of each page")
    arguments = parser.parse_args()
    if CHROMIUM is None:
        raise SystemExit("chromium is not installed")
    longest = 0.0
    for count in arguments.nodes:
        with tempfile.TemporaryDirectory() as name, started(Path(name), count) as nodes:
            fill(nodes[-1], arguments.tables, arguments.rows)
            ((tables,),) = query(
                nodes[0], "SELECT count(*) FROM pg_tables WHERE tablename ~ '^table_'"
            )
            print(f"\n{count} node(s), {tables} tables of {arguments.rows} rows", flush=True)
            with chromium(Path(name) / "profile") as browser:
                page = browser.page()
                wait_for(lambda: is_quiet(nodes), 300, "quiet nodes")
                longest = max(longest, measure(page, nodes, arguments.visits))
    print(f"\nlongest: {longest:.0f} ms, bound {BOUND_MS:.0f} ms")
    return int(longest > BOUND_MS)


if __name__ == "__main__":
    sys.exit(main())
