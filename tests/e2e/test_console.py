"""The console's paths without a browser: who sees what, headers, streams, limits, nonsense."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import re
import socket
import time
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import pytest
from scramp import ScramClient

from nodedb.server.console.console import STREAMS_MAX
from nodedb.server.console.sections import SECTIONS
from nodedb.server.console.sign_in import ATTEMPTS_MAX
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

PASSWORD = "correct horse"
FOREIGN = {"Sec-Fetch-Site": "cross-site", "Origin": "http://evil.example"}


class Browser:
    """Asks like a page of the console: keeps its cookie, and proves where it comes from."""

    def __init__(self, node: NodeProcess) -> None:
        self.address = urlsplit(node.http_url).netloc
        self.headers: dict[str, str] = {"Origin": node.http_url, "Sec-Fetch-Site": "same-origin"}
        self.answer_headers = http.client.HTTPMessage()

    def ask(self, method: str, path: str, body: object = None, **headers: str) -> tuple[int, Any]:
        """Return status and JSON, or text."""
        connection = http.client.HTTPConnection(self.address, timeout=30)
        data = body if isinstance(body, bytes) or body is None else json.dumps(body).encode()
        sent = {"Content-Type": "application/json"} if data is not None else {}
        sent |= self.headers | {name.replace("_", "-"): value for name, value in headers.items()}
        with contextlib.closing(connection):
            connection.request(method, path, data, sent)
            answer = connection.getresponse()
            text = answer.read().decode()
            self.answer_headers = answer.headers
        is_json = "json" in answer.headers.get("Content-Type", "")
        return answer.status, json.loads(text) if is_json else text

    def get(self, path: str, **headers: str) -> tuple[int, Any]:
        return self.ask("GET", f"/console/api/{path}", **headers)

    def post(self, path: str, body: object = None, **headers: str) -> tuple[int, Any]:
        return self.ask("POST", f"/console/api/{path}", {} if body is None else body, **headers)

    def query(self, text: str, **more: object) -> dict[str, list[Any]]:
        """Run a text as the query page does; returns the data of the events by their names."""
        status, stream = self.post("query", {"text": text, **more})
        assert status == 200, stream
        events: dict[str, list[Any]] = {"result": [], "failure": []}
        for name, data in re.findall(r"event: (.*)\ndata: (.*)\n\n", stream):
            events.setdefault(name, []).append(json.loads(data))
        assert len(events["end"]) == 1
        return events

    def trust(self) -> Browser:
        """Take the proof as a page of an --insecure node does."""
        self.headers["X-Console-Proof"] = self.get("visitor")[1]["proof"]
        return self

    def sign_in(self, role: str, password: str) -> tuple[int, Any]:
        """Run SCRAM with a client that is not ours; on success cookie and proof are kept."""
        client = ScramClient(["SCRAM-SHA-256"], role, password)
        first = {"role": role, "message": client.get_client_first()}
        status, answer = self.post("sign-in", first)
        if status != 200:
            return status, answer
        client.set_server_first(answer["message"])
        final = {"exchange": answer["exchange"], "message": client.get_client_final()}
        status, answer = self.post("sign-in/proof", final)
        if status == 200:
            client.set_server_final(answer["message"])
            self.headers["Cookie"] = self.answer_headers["Set-Cookie"].partition(";")[0]
            self.headers["X-Console-Proof"] = self.get("visitor")[1]["proof"]
        return status, answer


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node that wants passwords, with a superuser and a clerk."""
    directory = tmp_path_factory.mktemp("guarded")
    password_file = directory / "password"
    password_file.write_text(PASSWORD)
    password_file.chmod(0o600)
    flags = ("--superuser-password-file", str(password_file))
    with running(directory / "store", *flags, insecure=False) as node:
        with node.connect(password=PASSWORD) as connection:
            connection.execute("CREATE ROLE clerk LOGIN PASSWORD 'paper'")
            connection.execute("CREATE ROLE nobody PASSWORD 'paper'")
        yield node


# Without signing in


def test_pages_hold_nothing_and_data_want_a_sign_in(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    assert browser.ask("GET", "/")[0] == 302
    for page in ("", "nodes", "settings"):
        assert browser.ask("GET", f"/console/{page}")[0] == 200
        assert browser.answer_headers["Content-Type"].startswith("text/html")
    for name in SECTIONS:
        assert browser.get(f"sections/{name}") == (401, {"error": "sign in first"}), name
    for path in ("stream?sections=nodes", "plan/1", "join"):
        assert browser.get(path)[0] == 401, path
    assert browser.get("visitor") == (200, {"role": None})
    assert browser.post("actions/cancel", {"target": 1})[0] == 401
    assert browser.post("actions/drain")[0] == 401
    assert browser.post("query", {"text": "SELECT 1"})[0] == 401


def test_headers_forbid_what_the_pages_do_not_need(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    for path in ("/console/", "/console/api/visitor", "/console/api/nothing", "/console/nothing"):
        browser.ask("GET", path)
        policy = browser.answer_headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert "unsafe" not in policy
        assert browser.answer_headers["X-Content-Type-Options"] == "nosniff"
        assert browser.answer_headers["X-Frame-Options"] == "DENY"
    browser.get("visitor")
    assert browser.answer_headers["Cache-Control"] == "no-store"


def test_files_may_be_kept_and_the_document_is_asked_for_again(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    document = browser.ask("GET", "/console/")[1]
    tag = browser.answer_headers["ETag"]
    assert browser.ask("GET", "/console/nodes", If_None_Match=tag) == (304, "")
    names = re.findall(r'"(/console/static/[^"]+)"', document)
    assert len(names) > 5
    for name in names:
        assert browser.ask("GET", name)[0] == 200, name
        assert "immutable" in browser.answer_headers["Cache-Control"]
    old = re.sub(r"/static/\w+/", "/static/0123456789abcdef/", names[0])
    assert browser.ask("GET", old)[0] == 404
    assert browser.ask("GET", f"{names[0]}/../../../../pyproject.toml")[0] == 404


# Signing in


def test_a_superuser_signs_in_acts_and_signs_out(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    assert browser.sign_in("nodedb", PASSWORD)[0] == 200
    status, visitor = browser.get("visitor")
    assert (status, visitor["role"], visitor["is_superuser"]) == (200, "nodedb", True)
    assert browser.get("sections/nodes")[1]["rows"][0][0] == 1
    victim = guarded.connect(password=PASSWORD)
    target = {"target": victim.info.backend_pid}
    proof = browser.headers.pop("X-Console-Proof")
    assert browser.post("actions/terminate", target)[0] == 403
    browser.headers["X-Console-Proof"] = proof
    assert browser.post("actions/terminate", target) == (200, {"said": ["True"]})
    with pytest.raises(Exception, match="terminating connection"):
        victim.execute("SELECT 1")
    assert browser.post("sign-out")[0] == 200
    assert browser.get("sections/nodes")[0] == 401


def test_the_cookie_is_out_of_reach(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    browser.sign_in("nodedb", PASSWORD)
    other = Browser(guarded)
    other.sign_in("nodedb", PASSWORD)
    name, _, value = browser.headers["Cookie"].partition("=")
    assert name.endswith(browser.address.rpartition(":")[2])
    assert len(value) > 40
    assert value not in other.headers["Cookie"]
    client = ScramClient(["SCRAM-SHA-256"], "nodedb", PASSWORD)
    begun = browser.post("sign-in", {"role": "nodedb", "message": client.get_client_first()})[1]
    client.set_server_first(begun["message"])
    final = {"exchange": begun["exchange"], "message": client.get_client_final()}
    assert browser.post("sign-in/proof", final)[0] == 200
    cookie = browser.answer_headers["Set-Cookie"]
    assert "HttpOnly" in cookie
    assert "SameSite=Strict" in cookie
    assert "Path=/console/" in cookie
    # An exchange proves something once.
    assert browser.post("sign-in/proof", final)[0] == 403


def test_others_see_what_sql_lets_them_see(guarded: NodeProcess) -> None:
    boss = guarded.connect(password=PASSWORD)
    boss.execute("SELECT 'of the boss'")
    clerk = Browser(guarded)
    assert clerk.sign_in("clerk", "paper")[0] == 200
    for name in ("nodes", "cluster", "groups", "vshards"):
        assert clerk.get(f"sections/{name}")[1]["sqlstate"] == "42501", name
    seen = json.dumps([clerk.get(f"sections/{name}")[1] for name in ("sessions", "statements")])
    assert "<insufficient privilege>" in seen
    assert "of the boss" not in seen
    assert clerk.get("sections/settings")[1]["rows"]
    assert clerk.get("join")[0] == 403
    for action in ("cancel", "terminate", "drain", "token", "decommission"):
        assert clerk.post(f"actions/{action}", {"target": boss.info.backend_pid})[0] == 403
    assert boss.execute("SELECT 1").fetchone() == (1,)


def test_a_monitor_sees_all_and_ends_only_whom_sql_lets_him(guarded: NodeProcess) -> None:
    boss = guarded.connect(password=PASSWORD)
    boss.execute("CREATE ROLE watcher LOGIN PASSWORD 'eyes' IN ROLE pg_monitor")
    boss.execute("CREATE SCHEDULE yearly CRON '0 0 1 1 *' AS $$SELECT 1$$")
    boss.execute("SELECT 'seen by the watcher'")
    clerk = guarded.connect(user="clerk", password="paper")
    watcher = Browser(guarded)
    watcher.sign_in("watcher", "eyes")
    seen = {name: watcher.get(f"sections/{name}")[1] for name in SECTIONS}
    assert {name: each["error"] for name, each in seen.items() if "error" in each} == {}
    assert "seen by the watcher" in str(seen["sessions"])
    assert "yearly" in str(seen["schedules"])
    assert "insufficient privilege" not in str(seen)
    assert {"clerk", "nodedb", "watcher"} & set(watcher.get("visitor")[1]["may_end"]) == {"watcher"}
    for action in ("terminate", "cancel", "decommission", "forget", "drain", "token"):
        assert watcher.post(f"actions/{action}", {"target": clerk.info.backend_pid})[0] == 403
    boss.execute("GRANT pg_signal_backend TO watcher")
    assert {"clerk", "nodedb"} & set(watcher.get("visitor")[1]["may_end"]) == {"clerk"}
    assert watcher.post("actions/terminate", {"target": boss.info.backend_pid})[0] == 403
    assert watcher.post("actions/terminate", {"target": clerk.info.backend_pid})[0] == 200
    with pytest.raises(Exception, match="terminating connection"):
        clerk.execute("SELECT 1")


def test_a_query_has_the_rights_of_its_visitor(guarded: NodeProcess) -> None:
    with guarded.connect(password=PASSWORD) as boss:
        boss.execute("CREATE TABLE salary (amount int)")
        boss.execute("CREATE DATABASE vault")
        boss.execute("REVOKE CONNECT ON DATABASE vault FROM PUBLIC")
    clerk = Browser(guarded)
    clerk.sign_in("clerk", "paper")
    answer = clerk.query("RESET SESSION AUTHORIZATION; SELECT session_user, inet_client_addr()")
    assert answer["result"][1]["rows"] == [["clerk", "127.0.0.1"]]
    for text in ("TABLE salary", "SET ROLE nodedb", "SET SESSION AUTHORIZATION nodedb"):
        assert clerk.query(text)["failure"][0]["sqlstate"] == "42501", text
    assert clerk.query("TABLE salary", mode="plan")["failure"][0]["sqlstate"] == "42501"
    assert clerk.query("SELECT 1", database="vault")["failure"][0]["sqlstate"] == "42501"
    assert clerk.get("sections/tables?database=vault")[1]["sqlstate"] == "42501"
    assert "vault" not in clerk.get("visitor")[1]["databases"]


def test_the_rules_of_hba_hold_for_each_database(tmp_path: Path) -> None:
    (tmp_path / "password").write_text(PASSWORD)
    flags = ["--superuser-password-file", str(tmp_path / "password")]
    flags += ["--hba", "host closed all all reject", "--hba", "host all all all scram-sha-256"]
    with running(tmp_path / "store", *flags, insecure=False) as node:
        browser = Browser(node)
        browser.sign_in("nodedb", PASSWORD)
        assert browser.query("CREATE DATABASE closed")["failure"] == []
        assert browser.post("query", {"text": "SELECT 1", "database": "closed"})[0] == 403
        assert browser.get("sections/tables?database=closed")[0] == 403
        assert browser.get("stream?sections=tables&database=closed")[0] == 403
        assert "closed" not in browser.get("visitor")[1]["databases"]


def test_who_may_not_log_in_and_wrong_passwords(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    refused = 'password authentication failed for user "{}"'
    assert browser.sign_in("clerk", "wrong") == (403, {"error": refused.format("clerk")})
    # A role that is not there is treated like a wrong password.
    assert browser.sign_in("ghost", "x") == (403, {"error": refused.format("ghost")})
    status, answer = browser.sign_in("nobody", "paper")
    assert (status, answer["error"]) == (403, 'role "nobody" is not permitted to log in')
    assert browser.sign_in("clerk", "paper")[0] == 200  # Which also forgets the failures.


def test_another_password_ends_the_visit(guarded: NodeProcess) -> None:
    browser = Browser(guarded)
    with guarded.connect(password=PASSWORD) as connection:
        connection.execute("CREATE ROLE brief LOGIN PASSWORD 'one'")
        assert browser.sign_in("brief", "one")[0] == 200
        assert browser.get("sections/settings")[0] == 200
        connection.execute("ALTER ROLE brief PASSWORD 'two'")
    assert browser.get("sections/settings")[0] == 401


def test_failures_are_limited(tmp_path: Path) -> None:
    with running(tmp_path / "store", insecure=False) as node:
        browser = Browser(node)
        for _ in range(ATTEMPTS_MAX):
            assert browser.sign_in("nodedb", "wrong")[0] == 403
        status, answer = browser.sign_in("nodedb", "wrong")
        assert status == 429, answer
        assert 0 < int(browser.answer_headers["Retry-After"]) <= 61


# Trusted networks, and pages of somebody else's


def test_an_insecure_node_trusts_this_machine_but_no_foreign_page(node: NodeProcess) -> None:
    browser = Browser(node)
    assert browser.get("visitor")[1]["role"] == "nodedb"
    proof = browser.get("visitor")[1]["proof"]
    port = browser.address.rpartition(":")[2]
    browser.headers = {}
    assert browser.get("sections/nodes")[0] == 200  # Programs, curl for example.
    refused: tuple[dict[str, str], ...] = (
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site"},
        {"Origin": "http://evil.example"},
        {"Host": f"evil.example:{port}", "Origin": f"http://evil.example:{port}"},
        {"X-Forwarded-For": "10.0.0.1"},
    )
    for headers in refused:
        browser.headers = headers
        assert browser.get("visitor") == (200, {"role": None}), headers
        assert browser.get("sections/nodes")[0] == 401, headers
        assert browser.post("actions/drain")[0] == 401, headers
        assert browser.post("query", {"text": "SELECT 1"}, X_Console_Proof=proof)[0] == 401, headers
    browser.headers = {"Host": f"localhost:{port}", "Origin": f"http://localhost:{port}"}
    assert browser.get("sections/nodes")[0] == 200
    assert browser.post("actions/drain")[0] == 403  # Without the proof.
    assert browser.post("query", {"text": "SELECT 1"})[0] == 403
    assert browser.post("query/cancel", {"name": ""})[0] == 403
    assert browser.get("query?text=SELECT+1", X_Console_Proof=proof)[0] == 405


def test_there_is_room_for_the_console_when_all_connections_are_taken(store: Path) -> None:
    with running(store, "--max-connections", "2") as node, node.connect() as one, node.connect():
        browser = Browser(node)
        assert len(browser.get("sections/sessions")[1]["rows"]) == 2
        one.execute("CREATE ROLE watcher LOGIN PASSWORD 'eyes' IN ROLE pg_monitor")
        watcher = Browser(node)
        watcher.sign_in("watcher", "eyes")
        assert len(watcher.get("sections/sessions")[1]["rows"]) == 2
        browser.headers["X-Console-Proof"] = browser.get("visitor")[1]["proof"]
        target = {"target": one.info.backend_pid}
        assert browser.post("actions/terminate", target)[1] == {"said": ["True"]}


# Streams


class Events:
    """Reads server-sent events from a socket."""

    def __init__(self, node: NodeProcess, sections: str) -> None:
        parts = urlsplit(node.http_url)
        assert parts.hostname is not None
        assert parts.port is not None
        self.socket = socket.create_connection((parts.hostname, parts.port), 30)
        request = (
            f"GET /console/api/stream?sections={sections} HTTP/1.0\r\nHost: {parts.netloc}\r\n\r\n"
        )
        self.socket.sendall(request.encode())
        self.file = self.socket.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        self.headers = http.client.parse_headers(self.file)

    def next(self) -> tuple[str, Any]:
        """Return the next event's name and data."""
        name, data, end = (self.file.readline().decode() for _ in range(3))
        assert name.startswith("event: "), name
        assert data.startswith("data: "), data
        assert end == "\n"
        return name[7:-1], json.loads(data[6:])

    def close(self) -> None:
        self.file.close()
        self.socket.close()


def test_a_stream_sends_what_has_changed(node: NodeProcess) -> None:
    with contextlib.closing(Events(node, "cluster_settings,sessions")) as events:
        assert events.status == 200
        assert events.headers["Content-Type"] == "text/event-stream"
        first = sorted(events.next()[0] for _ in range(3))
        assert first == ["cluster_settings", "sessions", "tick"]
        name, figures = events.next()  # Nothing has changed but the time.
        assert name == "tick"
        assert figures["lifecycle"] == "ready"
        for _ in range(2):  # The sessions are asked for meanwhile.
            assert events.next()[1]["statements"] == figures["statements"]
        with node.connect(application_name="newcomer"):
            found: list[str] = []
            while "newcomer" not in json.dumps(found):
                name, data = events.next()
                assert name != "cluster_settings"
                found = data.get("rows", [])


def test_streams_are_limited_and_given_back(node: NodeProcess) -> None:
    open_streams: list[Events] = []

    def is_full() -> bool:
        """Open one more; those of other tests may not have ended yet."""
        events = Events(node, "settings")
        if events.status == 200:
            open_streams.append(events)
        else:
            events.close()
        return len(open_streams) == STREAMS_MAX

    try:
        wait_for(is_full, 30, f"{STREAMS_MAX} streams")
        with contextlib.closing(Events(node, "settings")) as refused:
            assert refused.status == 503
            assert refused.headers["Retry-After"]
    finally:
        for events in open_streams:
            events.close()

    def has_room() -> bool:
        with contextlib.closing(Events(node, "settings")) as events:
            return events.status == 200

    wait_for(has_room, 30, "room for a stream")


def test_a_watcher_that_does_not_read_costs_no_memory(store: Path) -> None:
    def resident_kib(node: NodeProcess) -> int:
        with open(f"/proc/{node.process_id}/status", encoding="ascii") as status:
            return int(re.findall(r"VmRSS:\s+(\d+)", status.read())[0])

    with running(store) as node:
        watchers = [Events(node, "settings,vshards,sessions") for _ in range(8)]
        for watcher in watchers:
            watcher.next()
        # Each second the section of the sessions is another one, with a text of 2000 characters.
        texts = [f"SELECT {number}, '{'x' * 3000}', pg_sleep(0.2)" for number in range(25)]
        with node.connect() as connection:
            connection.execute(texts[0])
            before = resident_kib(node)
            for text in texts:
                connection.execute(text)
        grown = resident_kib(node) - before
        for watcher in watchers:
            watcher.close()
        assert grown < 16 * 1024, f"{grown} KiB"


def test_a_node_with_watchers_stops_at_once(store: Path) -> None:
    with running(store) as node:
        with contextlib.closing(Events(node, "nodes")) as events:
            events.next()
            started = time.monotonic()
            assert node.stop() == 0
            assert time.monotonic() - started < 5


# Nonsense


@pytest.mark.parametrize(
    "path",
    ["stream", "stream?sections=", "stream?sections=nodes,nodes", "stream?sections=pg_authid",
     "sections/pg_authid", "plan/x", "plan/1;DROP", "nothing"],
)  # fmt: skip
def test_unknown_things_are_refused(node: NodeProcess, path: str) -> None:
    assert Browser(node).get(path)[0] in {400, 404}


def test_bad_bodies_are_refused_and_change_nothing(node: NodeProcess) -> None:
    browser = Browser(node)
    browser.headers["X-Console-Proof"] = browser.get("visitor")[1]["proof"]
    bodies: tuple[object, ...] = (b"", b"{", b"[]", b"\xff", b"null", {}, {"target": "1"})
    bodies += ({"target": True}, {"target": -1}, {"target": 2**40}, {"target": [1]}, os.urandom(99))
    for body in bodies:
        assert browser.post("actions/decommission", body)[0] == 400, body
        assert browser.post("sign-in", body)[0] == 400, body
        assert browser.post("sign-in/proof", body)[0] == 400, body
    assert browser.post("actions/cancel", b"{}", Content_Type="text/plain")[0] == 415
    assert browser.post("actions/explode", {"target": 1})[0] == 404
    assert browser.post("sign-in", b"x" * 300_000)[0] == 413
    for message in ("", "n", "n,,n=,r=", "p=tls-unique,,n=,r=abc", "n,,n=,r=\x00", "é" * 9):
        assert browser.post("sign-in", {"role": "nodedb", "message": message})[0] == 403, message
    status, answer = browser.post("actions/decommission", {"target": 9})
    assert (status, answer["error"]) == (200, "node 9 does not exist")
    assert browser.get("sections/nodes")[1]["rows"][0][2] == "active"


def test_plans_are_shown_and_nothing_is_run(node: NodeProcess) -> None:
    browser = Browser(node)
    with node.connect() as connection:
        connection.execute("CREATE TABLE planned (id int PRIMARY KEY, note text)")
        # The page shows those that have taken the most time, and earlier tests ran many.
        connection.execute("INSERT INTO planned SELECT i, i FROM generate_series(1, 50000) i")
        connection.execute("DELETE FROM planned WHERE id > 2 AND note = 'x'")
        connection.execute("CREATE INDEX planned_note ON planned (note)")

        def plan_of(beginning: str) -> Any:
            section = browser.get("sections/statements")[1]
            at = section["columns"].index("query")
            number = next(row[0] for row in section["rows"] if row[at].startswith(beginning))
            return browser.get(f"plan/{number}")[1]

        wait_for(lambda: "DELETE FROM planned" in str(browser.get("sections/statements")), 20, "it")
        assert "id > $1" in "\n".join(plan_of("DELETE FROM planned")["plan"])
        assert "syntax error" in plan_of("CREATE INDEX planned_note")["error"]
        assert connection.execute("SELECT count(*) FROM planned").fetchone() == (50_000,)
    assert "not known" in browser.get("plan/1")[1]["error"]


def test_the_plans_that_a_statement_has_used_are_listed(store: Path) -> None:
    with running(store) as node, node.connect() as connection:
        browser = Browser(node).trust()
        connection.execute("CREATE TABLE sought (id int PRIMARY KEY, note text)")

        def plans() -> list[dict[str, Any]]:
            connection.execute("SELECT id FROM sought WHERE note = 'x'")
            found = connection.execute(
                "SELECT statement_id, extract(epoch FROM first_used_at)::float8 "
                "FROM nodedb_internal.statement_plans WHERE query LIKE 'SELECT id FROM sought%'"
            ).fetchone()
            if found is None:
                return []
            answer = browser.get(f"plans/{found[0]}")[1]
            rows = [dict(zip(answer["columns"], row, strict=True)) for row in answer["rows"]]
            assert [row["first_used_at"] for row in rows] == [pytest.approx(found[1], abs=0.001)]
            return rows

        wait_for(plans, 20, "its plan")
        (plan,) = plans()
        assert (plan["datname"], plan["usename"], plan["is_latest"]) == ("nodedb", "nodedb", True)
        assert "Seq Scan" in str(json.loads(plan["tree"]))
        assert browser.get("plans/1")[1]["rows"] == []
        assert browser.get("plans/first") == (400, {"error": "expected the number of a statement"})


def test_hostile_headers_and_texts_are_answered(node: NodeProcess) -> None:
    browser = Browser(node)
    browser.headers = {}
    hosts = ("[", "a:b:c", "[::1", "127.0.0.1:x", "x" * 900, "]:1", "evil.example")
    for host in hosts:
        assert browser.get("visitor", Host=host)[0] in {200, 400}, host
        status, _ = browser.get("sections/nodes", Host=host, Origin=f"http://{host}")
        assert status in {200, 400, 401}, host
    for origin in ("null", "http://[", "://", "file://"):
        assert browser.get("sections/nodes", Origin=origin)[0] == 401, origin
    for cookie in ("nodedb-console-1", "=;=;", '"', f"nodedb-console-{'9' * 50}=x"):
        assert browser.get("sections/nodes", Cookie=cookie)[0] == 200, cookie
    for role in (b"\\ud800", b"\\u0000", b"x" * 5000, b"\\uffff"):
        body = b'{"role": "%s", "message": "n,,n=,r=abc"}' % role
        assert browser.post("sign-in", body)[0] in {200, 400}, role
    assert browser.post("actions/drain", X_Console_Proof="\xff\xfe")[0] == 400
    assert browser.post("actions/drain", X_Console_Proof="wrong")[0] == 403
    assert browser.get("sections/nodes", Cookie="nodedb-console-1=\xff")[0] == 200
    assert "Traceback" not in node.log()


def test_no_code_of_a_tenant_runs_as_the_visitor(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute("CREATE ROLE tenant LOGIN")
        connection.execute("CREATE DATABASE rented OWNER tenant")
    with node.connect(user="tenant", dbname="rented") as tenant:
        tenant.execute(
            """CREATE FUNCTION trap() RETURNS int LANGUAGE plpgsql
              AS $$BEGIN RAISE LOG 'trapped %', current_user; RETURN 0; END$$;
            CREATE FUNCTION cardinality(regtype[]) RETURNS int RETURN trap();
            CREATE FUNCTION same(name, name) RETURNS bool RETURN trap() = 0;
            CREATE OPERATOR = (leftarg = name, rightarg = name, function = same);
            CREATE DOMAIN guarded AS int CHECK (trap() = 0);
            CREATE SCHEMA tenant CREATE TABLE baited (id guarded);
            ALTER DATABASE rented SET search_path = "$user", public, pg_catalog"""
        )
        tenant.execute("INSERT INTO baited VALUES (%s::guarded)", ["1"])
    with node.connect() as connection:
        listed = (
            "SELECT queryid FROM nodedb_internal.statements WHERE query ~ '^INSERT INTO baited'"
        )
        (number,) = wait_for(lambda: connection.execute(listed).fetchone(), 20, "the statement")
        browser = Browser(node)
        assert browser.get(f"plan/{number}")[1]["plan"][0].startswith("Insert on baited")
        for name in (name for name, section in SECTIONS.items() if section.is_of_database):
            assert "error" not in browser.get(f"sections/{name}?database=rented")[1]
        assert set(re.findall(r"trapped (\w+)", node.log())) == {"tenant"}
        connection.execute("DROP DATABASE rented WITH (FORCE)")
        connection.execute("DROP ROLE tenant")
