"""The console in a real browser: pages, keyboard, phone, signing in, and a node that dies.

Times are measured and printed (``pytest -s``); the bounds that are asserted are generous.
"""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.server.console import files
from tests.browser.chromium import CHROMIUM, DESKTOP, PHONE, Page
from tests.browser.visiting import (
    IS_DRAWN,
    IS_LIVE,
    WIDTHS,
    blocked,
    find,
    go,
    sign_in,
    visit,
    wait_until_well,
)
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator

PAGES = ("", *files.PAGES[1:])
PASSWORD = "naïve ½ Ⅷ"
LOAD_SECONDS_MAX = 10.0
FAILURES = """[...document.querySelectorAll('.failure, .warnings[role=status]:not(:empty)')]
    .map((each) => each.textContent)"""
UNNAMED = """[...document.querySelectorAll('a, button, input, select, textarea, [role=img]')]
    .filter((each) => !(each.ariaLabel || each.labels?.length || each.textContent.trim()))
    .map((each) => each.outerHTML)"""

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(CHROMIUM is None, reason="no chromium is installed"),
]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("cluster")) as found:
        with found.nodes[0].connect() as connection:
            connection.execute("CREATE TABLE account (id int PRIMARY KEY, owner text)")
            connection.execute("INSERT INTO account SELECT g, 'x' FROM generate_series(1, 900) g")
        yield found


@pytest.mark.timeout(400)  # It also starts the browser and the cluster.
def test_every_page_loads_and_is_live(page: Page, cluster: ClusterProcess) -> None:
    url = cluster.nodes[0].http_url
    page.open(f"{url}/console/")  # The first page of a browser's life takes it half a second.
    for name in PAGES:
        visit(page, cluster.nodes[0], name)
        page.wait(f"{IS_LIVE} && {IS_DRAWN}")
        loaded, live = page.evaluate(
            "[performance.getEntriesByType('navigation')[0].loadEventEnd, performance.now()]"
        )
        print(f"/console/{name}: loaded after {loaded:.0f} ms, live data after {live:.0f} ms")
        assert loaded < LOAD_SECONDS_MAX * 1000
        heading = page.evaluate("document.querySelector('h1').textContent")
        assert page.evaluate("document.title") == f"{heading} · nodedb"
        assert page.evaluate("document.querySelector('nav [aria-current]').textContent") == heading
        page.wait(f"{FAILURES}.length === 0")  # A node that is late is named until it answers.
        assert page.evaluate(UNNAMED) == [], name


def test_names_are_shown_and_not_obeyed(page: Page, cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    with node.connect() as connection:
        connection.execute('CREATE ROLE "ab\u202edc" LOGIN SUPERUSER')
    with node.connect(user="ab\u202edc", application_name="\u05d0\u05d1") as connection:
        connection.execute("SELECT '\x1b[31m\u2066' AS \"\u202efed\"")
        page.open(f"{node.http_url}/console/sessions")
        page.wait(r"document.querySelector('tbody')?.textContent.includes('ab\\u202Edc')")
        shown = page.evaluate("document.body.textContent")
        assert r"SELECT '\u001B[31m\u2066' AS " + r'"\u202Efed"' in shown
        assert not set(shown) & set("\u202e\u2066\x1b")


def test_a_busy_tenant_is_named(page: Page, cluster: ClusterProcess) -> None:
    def is_shown() -> bool:
        connection.execute("SELECT FROM notes WHERE org = '<b>acme</b>'")
        return "<b>acme</b>" in page.text()

    with cluster.nodes[0].connect() as connection:
        connection.execute("CREATE TABLE notes (org text NOT NULL) WITH (distribute_by = 'org')")
        visit(page, cluster.nodes[0], "tenants")
        wait_for(is_shown, 60, "the tenant's row")
        connection.execute("DROP TABLE notes")
    row = page.evaluate("document.querySelector('tbody tr').innerText")
    assert re.fullmatch(r"<b>acme</b>\s+nodedb(\s+[\d.,]+){4}", row.strip()), row


def test_a_node_shows_the_reads_that_its_follower_has_answered(page, cluster):
    def is_shown() -> bool:
        for node in cluster.nodes:
            query(node, "SELECT count(*) FROM account")
        return bool(re.search(r"[1-9][\d,]* reads? answered here", page.text()))

    visit(page, cluster.nodes[0], "nodes")
    wait_for(is_shown, 60, "reads at a follower")


def test_the_heat_map_has_words_and_keys(page: Page, cluster: ClusterProcess) -> None:
    page.open(f"{cluster.nodes[0].http_url}/console/groups")
    page.wait("document.querySelector('canvas').getAttribute('aria-label')?.startsWith('1024')")
    words = "document.querySelector('.heat-map [aria-live]').textContent"

    def is_as_routed() -> bool:
        """Vshards of a new cluster still move."""
        route = "SELECT group_id FROM nodedb_internal.routing WHERE vshard_id = 0"
        ((group,),) = query(cluster.nodes[0], route)
        return bool(page.evaluate(words).startswith(f"Vshard 0: group {group}, led by node "))

    wait_for(is_as_routed, 30, "words for vshard 0")
    page.evaluate("document.querySelector('canvas').focus()")
    page.press("ArrowRight")
    page.press("ArrowDown")
    page.wait(f"{words}.startsWith('Vshard 33: ')")
    is_painted = """(() => {
        const canvas = document.querySelector('canvas');
        const data = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data;
        return new Set(new Uint32Array(data.buffer)).size > 2;
    })()"""
    assert page.evaluate(is_painted)


def test_the_keyboard_reaches_all_pages_and_sorts(page: Page, cluster: ClusterProcess) -> None:
    page.open(f"{cluster.nodes[0].http_url}/console/settings")
    page.wait("document.querySelectorAll('tbody tr').length > 100")
    reached = []
    sorted_by = "document.querySelector('th[aria-sort]')"
    while not page.evaluate("document.activeElement.closest('th') !== null"):
        page.press("Tab")
        reached.append(page.evaluate("document.activeElement.getAttribute('href')"))
        assert len(reached) < 50
    assert [path for path in reached if path and path.startswith("/console/")] == [
        "/console/",  # The name of the product.
        *(f"/console/{name}" for name in PAGES),
    ]
    assert page.evaluate(f"{sorted_by}.getAttribute('aria-sort')") == "ascending"
    page.press("Enter")
    assert page.evaluate(f"{sorted_by}.getAttribute('aria-sort')") == "descending"
    outline = "getComputedStyle(document.activeElement).outlineStyle"
    assert page.evaluate(outline) == "solid"


@pytest.mark.parametrize("scheme", [pytest.param("light", marks=pytest.mark.slow), "dark"])
def test_a_phone_shows_all_without_scrolling_sideways(
    page: Page, cluster: ClusterProcess, scheme: str
) -> None:
    page.resize(*PHONE)
    page.prefer(scheme)
    visit(page, cluster.nodes[0], "join")
    for name in PAGES:
        page.tap("#menu")
        go(page, name)
        assert page.evaluate("document.documentElement.scrollWidth") == PHONE[0], name
    colour = page.evaluate("getComputedStyle(document.body).backgroundColor")
    shade = int(colour.strip("rgb()").split(",")[0])
    assert (shade < 100) == (scheme == "dark"), colour


def test_signing_in_and_out(page: Page, tmp_path_factory: pytest.TempPathFactory) -> None:
    directory = tmp_path_factory.mktemp("guarded")
    password_file = directory / "password"
    password_file.write_text(PASSWORD, encoding="utf-8")
    password_file.chmod(0o600)
    flags = ("--superuser-password-file", str(password_file))
    with running(directory / "store", *flags, insecure=False) as node:
        page.open(f"{node.http_url}/console/sessions")
        page.wait("document.activeElement.name === 'password'")
        page.type("wrong")
        page.press("Enter")
        page.wait("document.querySelector('[role=alert]').textContent.includes('failed')")
        # The browser itself reports the refusal.
        assert all("403" in complaint for complaint in page.complaints), page.complaints
        page.complaints.clear()
        page.type(PASSWORD)
        page.press("Enter")
        page.wait(IS_LIVE)
        assert "Sign out" in page.text()
        assert page.evaluate("document.cookie") == ""
        end_a_session(page, node)
        page.click("#visitor button")
        page.wait("document.title.startsWith('Sign in')")


def test_an_ordinary_role_gets_the_pages_that_are_for_it(
    page: Page, tmp_path_factory: pytest.TempPathFactory
) -> None:
    directory = tmp_path_factory.mktemp("clerk")
    password_file = directory / "password"
    password_file.write_text("boss")
    password_file.chmod(0o600)
    flags = ("--superuser-password-file", str(password_file))
    with running(directory / "store", *flags, insecure=False) as node:
        node.connect(password="boss").execute("CREATE ROLE clerk LOGIN PASSWORD 'paper'")
        page.open(f"{node.http_url}/console/")
        sign_in(page, "clerk", "paper")
        page.wait(f"location.pathname === '/console/sessions' && {IS_LIVE}")
        links = "[...document.querySelectorAll('nav a')].map((link) => link.textContent)"
        assert page.evaluate(links) == [
            "Sessions",
            "Locks",
            "Hot keys",
            "Tenants",
            "Statements",
            "Slow queries",
            "Query",
            "Databases",
            "Tables",
            "Indexes",
            "Settings",
        ]
        page.wait("document.querySelector('main').innerText.includes('<insufficient privilege>')")
        assert page.evaluate("document.querySelectorAll('td button').length") == 0
        for name in (
            "locks",
            "keys",
            "tenants",
            "statements",
            "slow",
            "databases",
            "tables",
            "indexes",
        ):
            go(page, name)
            assert page.evaluate(FAILURES) == [], name
        page.open("about:blank")  # Before the node ends, which the page would complain of.


def end_a_session(page: Page, node: NodeProcess) -> None:
    """Have a session ended by its button, with the question before."""
    victim = node.connect(password=PASSWORD, application_name="victim")
    page.click(f"button[aria-label='End session {victim.info.backend_pid}']")
    page.wait("document.querySelector('dialog[open]') !== null")
    assert victim.execute("SELECT 1").fetchone() == (1,)
    page.click("dialog .danger")
    page.wait("document.querySelector('dialog p').textContent === 'Done.'")
    page.press("Escape")
    page.wait("document.querySelector('dialog') === null")
    page.wait("!document.querySelector('main').innerText.includes('victim')")
    with pytest.raises(psycopg.OperationalError):
        victim.execute("SELECT 1")


def test_a_plan_is_shown(page: Page, cluster: ClusterProcess) -> None:
    leader = cluster.leader()
    with leader.connect() as connection:
        connection.execute("SELECT owner FROM account WHERE id = 7 AND owner = 'x'")
    page.open(f"{leader.http_url}/console/statements")
    page.click("button[aria-label^='Plan of SELECT owner FROM account']")
    page.wait_text("dialog .plan", "using account_pkey on account")


def test_a_node_that_is_needed_cannot_be_decommissioned(
    page: Page, cluster: ClusterProcess
) -> None:
    page.open(f"{cluster.nodes[0].http_url}/console/nodes")
    page.click("button[aria-label='Decommission node 2']")
    page.wait("document.querySelector('dialog pre').textContent.includes('add a node first')")
    assert page.evaluate("document.querySelector('dialog .danger').disabled") is True
    page.press("Escape")
    page.wait("document.querySelector('dialog') === null")


def test_sessions_say_where_they_come_from(page: Page, cluster: ClusterProcess) -> None:
    with cluster.nodes[1].connect(application_name="from afar"):
        visit(page, cluster.nodes[0], "sessions")
        page.wait_text("td", "from afar")
        assert page.wait_text("td[data-label=From]", ".") == "127.0.0.1"


def test_statements_are_summed_over_the_cluster(page: Page, cluster: ClusterProcess) -> None:
    for count, node in enumerate(cluster.nodes, 1):
        with node.connect() as connection:
            for _ in range(count):
                connection.execute("SELECT max(owner) AS summed FROM account")
    for node in cluster.nodes[:2]:
        visit(page, node, "statements")
        page.tap("input[type=search]")
        page.type("AS summed")
        assert page.wait_text("td[data-label=Count]", "6") == "6"
        assert page.evaluate("document.querySelectorAll('tbody tr').length") == 1


def test_a_home_is_shown_with_its_group_and_leader(page: Page, cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    visit(page, node, "groups")
    assert page.wait_text("td[data-label=Home]", "nodedb") == "nodedb"
    cells = """[...document.querySelector('td[data-label=Home]').parentElement.cells]
        .slice(0, 4).map((each) => each.textContent)"""

    def is_as_explained() -> bool:
        """Groups of a new cluster still change their leaders."""
        (line,) = query(node, "EXPLAIN VERBOSE TABLE account")[-1]
        home, vshard, group, leader = page.evaluate(cells)
        return bool(
            line == f"Home {home}: vshard={vshard} group={group} {leader.replace(' ', '=')}"
        )

    wait_for(is_as_explained, 30, "the home that EXPLAIN names")


def test_every_table_of_the_groups_has_a_heading(page: Page, cluster: ClusterProcess) -> None:
    visit(page, cluster.nodes[0], "groups")
    assert page.wait_text("section", "every vshard is where it should be").startswith("Moves\n")
    assert page.evaluate("document.querySelectorAll('main > .table').length") == 0


def test_history_is_of_all_nodes_and_from_before_the_visit(
    page: Page, cluster: ClusterProcess
) -> None:
    recorded = "SELECT count(DISTINCT node_id) FROM nodedb_internal.node_history"
    wait_for(lambda: query(cluster.nodes[0], recorded) == [(3,)], 60, "history")
    visit(page, cluster.nodes[0], "history")
    # For 30 s the console keeps the answer that an earlier visit got, which may have been empty.
    wait_for(lambda: "node 3" in page.wait_text(".chart", "CPU"), 75, "a fresh chart")
    for title in ("Statements a second", "99 %", "CPU", "Free disk", "Replication lag"):
        assert "node 3" in page.wait_text(".chart", title)
    disk = "document.querySelector('.plot[aria-label^=\"Free disk\"]')"
    paths = page.evaluate(f"[...{disk}.querySelectorAll('path')].map((p) => p.getAttribute('d'))")
    assert [path[0] for path in paths] == ["M"] * 3
    page.evaluate(f"{disk}.focus()")
    page.press("ArrowLeft")
    assert re.search(r"iB.*\d\d:\d\d:\d\d", page.wait_text(".legend[aria-live]", "node 1"), re.S)
    page.evaluate("span.value = '24h'; span.dispatchEvent(new Event('change'))")
    page.wait(f"location.search === '?span=24h' && {IS_DRAWN}")
    page.evaluate("history.back()")
    page.wait("document.getElementById('span').value === '15m'")  # The cluster is young.


def test_nodes_show_their_resources_and_events(page: Page, cluster: ClusterProcess) -> None:
    ((version, limit),) = query(
        cluster.nodes[0],
        "SELECT version, connections_limit FROM nodedb_internal.node_health WHERE node_id = 2",
    )
    visit(page, cluster.nodes[0], "nodes")
    shown = page.wait_text("#node-2", "Descriptors")
    for words in ("ready", "free of", "Memory", "% of 1 core", f"of {limit:,}", version):
        assert words in shown
    with cluster.nodes[1].connect(autocommit=False) as connection:
        connection.execute("SELECT * FROM account WHERE id = 1 FOR UPDATE")
        page.wait(
            r"/Longest transaction\s+[\d.]+ s/.test(document.querySelector('.nodes').innerText)"
        )
    go(page, "events")
    ((message,),) = query(cluster.nodes[0], "SELECT message FROM nodedb_internal.events LIMIT 1")
    page.wait_text("td", message)


def test_tables_have_sizes_and_lead_to_unused_indexes(page: Page, cluster: ClusterProcess) -> None:
    with cluster.nodes[0].connect() as connection:
        connection.execute("CREATE DATABASE shop")
    with cluster.nodes[0].connect(dbname="shop") as connection:
        connection.execute("CREATE TABLE item (id int PRIMARY KEY, a int UNIQUE, b int, c text)")
        connection.execute("CREATE INDEX idle ON item (c); CREATE INDEX busy ON item (b)")
        connection.execute("INSERT INTO item SELECT g, g, g, g FROM generate_series(1, 900) g")
        connection.execute("SELECT * FROM item WHERE b = 7")
        visit(page, cluster.nodes[1], "tables?database=shop")

        def is_measured() -> bool:
            """Replicas may be behind at first."""
            ((size,),) = connection.execute("SELECT pg_total_relation_size('item')")
            return page.wait_text("td[data-label=Size]", "") == f"{size // 1024} KiB"

        wait_for(is_measured, 60, "measured size")
    assert page.wait_text("td[data-label=Rows]", "900") == "900"
    page.tap("td a")
    page.wait_text("h1", "Indexes")
    assert page.wait_text("tbody", "unused").split()[:2] == ["idle", "item"]
    assert page.evaluate("document.querySelectorAll('tbody tr').length") == 1


def test_a_query_gives_rows_a_plan_or_the_place_of_its_error(
    page: Page, cluster: ClusterProcess
) -> None:
    def run(text: str, button: str = "#run") -> None:
        page.evaluate("document.getElementById('text').select()")
        page.type(text)
        page.tap(button)

    visit(page, cluster.nodes[1], "query")
    run("SELECT id, '<b>' AS html, NULL FROM account ORDER BY id")
    page.wait_text(".outcome", "The first 100 rows; there are more")
    assert page.wait_text(".grid tbody tr", "<b>").split() == ["1", "<b>", "NULL"]
    text = "SELECT '\U0001f600';\nSELECT id, onwer FROM account"
    run(text)
    assert "line 2, column 12" in page.wait_text("[role=alert]", 'column "onwer" does not exist')
    assert page.evaluate("document.querySelector('mark').textContent") == "onwer"
    assert page.evaluate("text.value.slice(text.selectionStart)") == "onwer FROM account"
    run("SELECT count(*) FROM account a JOIN account b ON a.id = b.id + 1", "#analyze")
    assert "900 rows" in page.wait_text(".plan > li li li .step", "on account")
    run("SELECT pg_sleep(600)")
    asleep = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    wait_for(lambda: query(cluster.nodes[0], asleep), 30, "sleeper")
    page.tap("#cancel")
    page.wait_text("[role=alert]", "canceling statement due to user request")


def test_a_blocker_is_shown_with_who_he_is_and_ended_there(
    page: Page, cluster: ClusterProcess
) -> None:
    with blocked(cluster.nodes[1].dsn(), cluster.nodes[2].dsn()) as (blocker, waiter):
        pid = blocker.info.backend_pid
        blocker.execute("SELECT id FROM account WHERE id > 500 FOR UPDATE")
        visit(page, cluster.nodes[0], "locks")
        shown = page.wait_text(f"#blocker-{pid}", "blocks 1 session")
        for words in ("nodedb", "report", "idle in transaction", "id > 500 FOR UPDATE", "shop"):
            assert words in shown
        page.wait("document.querySelectorAll('details tbody tr').length > 0")
        assert page.evaluate("document.documentElement.scrollHeight") == DESKTOP[1]
        page.tap(f"#blocker-{pid} .danger")
        page.tap("dialog .danger")
        assert waiter.result(60).rowcount == 1
        page.wait_text("main", "Nobody waits for a lock.")
        with pytest.raises(psycopg.OperationalError):
            blocker.execute("SELECT 1")


def test_a_dead_node_is_found_from_the_first_page(page: Page, cluster: ClusterProcess) -> None:
    """This cluster has two nodes afterwards."""
    visit(page, cluster.nodes[0], "")
    wait_until_well(page, "all 3 nodes are alive")
    number = cluster.node_ids()[2]
    cluster.nodes[2].kill()
    killed = time.monotonic()
    for word in ("suspect", "dead"):
        page.wait_text("td[data-label=State]", word)
        print(f"{word} after {time.monotonic() - killed:.1f} s")
    for width in WIDTHS:
        shown = find(
            page,
            cluster.nodes[0],
            width,
            rf"node {number} (does not|has stopped)",
            f"#node-{number}",
        )
        assert "✕ dead" in shown
        assert "Not ready" in shown
    page.wait_text("td[data-label='Seen as']", "✕ dead")
    row = "[...document.querySelectorAll('tr')].find((row) => row.innerText.includes('dead'))"
    assert page.evaluate(f"{row}.querySelector('.good')") is None
    assert page.evaluate(f"document.querySelector('#node-{number} .good')") is None


def test_an_alert_of_all_nodes_is_shown_once(page: Page, cluster: ClusterProcess) -> None:
    visit(page, cluster.nodes[0], "")
    alerts = [
        {"name": "Expires", "node_id": n, "summary": f"node {n} has {file} for {n + 5} days"}
        for n, file in ((1, "node.crt"), (2, "node.crt"), (2, "ca.crt"), (3, "node.crt"))
    ]
    shown = page.evaluate(f"""(async () => {{
        const script = document.querySelector('script[type=module]').src;
        const problems = new (await import(new URL('problems.js', script))).Problems();
        problems.take('alerts', {alerts});
        return [...problems.element.querySelectorAll('.health, .summary')].map((p) => p.textContent);
    }})()""")
    assert [text.rstrip(".") for text in shown] == [
        "2 things need attention",
        "Node 1 has node.crt for 6 days (likewise nodes 2, 3)",
        "Node 2 has ca.crt for 7 days",
    ]


def test_a_node_without_quorum_says_why_it_is_not_ready(
    page: Page, cluster: ClusterProcess
) -> None:
    """Last of this cluster: it has one node afterwards."""
    last = cluster.nodes[0]
    number = dict(query(last, "SHOW CLUSTER"))["node_id"]
    for node in cluster.nodes[1:]:
        node.kill()
    find(page, last, WIDTHS[0], rf"node {number} reaches no leader", f"#node-{number}")
    page.wait_text(f"#node-{number} .reasons", "no leader")
