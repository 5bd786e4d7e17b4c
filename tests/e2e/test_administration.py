"""Who may administer a node that has passwords: its own account, and who shows a secret."""

import base64
import contextlib
import json
import os
import signal
import socket
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest

from nodedb.cli.main import main
from tests.e2e.test_health import ask
from tests.lib.node_process import NodeProcess, run_to_end, running

TOKEN = "let me in"
PASSWORD = "correct horse"
NOBODY = 65534
only_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs two accounts")
ADMIN_ROUTES = [
    ("GET", "/cluster/status"),
    ("GET", "/cluster/info"),
    ("POST", "/cluster/tokens"),
    ("POST", "/cluster/nodes/1/decommission"),
    ("GET", "/debug/stacks"),
    ("GET", "/debug/fault"),
    ("POST", "/debug/fault"),
    ("POST", "/health/drain"),
]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node with a password, a token, and everything that can be opened."""
    directory = tmp_path_factory.mktemp("guarded")
    file = directory / "password"
    file.write_text(PASSWORD)
    node = NodeProcess(
        directory / "store",
        "--superuser-password-file",
        str(file),
        "--debug",
        "--fault-injection",
        "--hba",
        "host all outsider all reject",
        "--hba",
        "host all all all scram-sha-256",
        insecure=False,
    )
    node.environment["NODEDB_HTTP_ADMIN_TOKEN"] = TOKEN
    try:
        node.start()
        with node.connect(password=PASSWORD) as connection:
            connection.execute("CREATE ROLE reader LOGIN PASSWORD 'secret'")
            connection.execute("CREATE ROLE outsider LOGIN SUPERUSER PASSWORD 'secret'")
            connection.execute("CREATE ROLE retired SUPERUSER PASSWORD 'secret'")
        yield node
    finally:
        node.close_connections()
        node.kill()


def basic(name: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


@pytest.mark.parametrize(("method", "path"), ADMIN_ROUTES)
def test_being_on_the_machine_is_not_enough(guarded: NodeProcess, method: str, path: str) -> None:
    status, refusal = ask(guarded, path, method)
    assert status == 403
    assert "needs the account that runs the node" in refusal["error"]
    for wrong in (
        "Bearer wrong",
        basic("nodedb", "wrong"),
        "Basic ???",
        "Proof x:\u00c3\u00bc",
        "Bearer",
        "Scram bm9kZWRi:x:y",
    ):
        assert ask(guarded, path, method, Authorization=wrong)[0] == 403, wrong
        # Each counts as an attempt, and a right password ends the count.
        assert ask(guarded, "/cluster/info", Authorization=basic("nodedb", PASSWORD))[0] == 200
    assert ask(guarded, "/healthz")[0] == 200, "it has not been drained"


def test_a_secret_lets_others_in(guarded: NodeProcess) -> None:
    for shown in (f"Bearer {TOKEN}", basic("nodedb", PASSWORD)):
        for path in ("/cluster/status", "/debug/stacks", "/debug/fault"):
            assert ask(guarded, path, Authorization=shown)[0] == 200
        foreign = {"Authorization": shown, "X_Forwarded_For": "10.0.0.1"}
        assert ask(guarded, "/cluster/status", **foreign)[0] == 200
        assert ask(guarded, "/debug/stacks", **foreign)[0] == 403


def test_only_superusers_who_may_log_in_administer(guarded: NodeProcess) -> None:
    for name, password, reason in (
        ("reader", "secret", 'role "reader" is no superuser'),
        ("retired", "secret", 'role "retired" is not permitted to log in'),
        ("nobody", "secret", 'password authentication failed for user "nobody"'),
        ("outsider", "secret", "pg_hba.conf rejects connection for host "),
    ):
        status, refusal = ask(guarded, "/cluster/info", Authorization=basic(name, password))
        assert (status, refusal["error"][: len(reason)]) == (403, reason)


def test_guessing_passwords_is_slow(store: Path, tmp_path: Path) -> None:
    file = tmp_path / "password"
    file.write_text(PASSWORD)
    with running(store, "--superuser-password-file", str(file), insecure=False) as node:
        answers = [
            ask(node, "/cluster/info", Authorization=basic("nodedb", f"guess {number}"))
            for number in range(11)
        ]
        assert {status for status, _ in answers} == {403}
        assert "password authentication failed" in answers[9][1]["error"]
        assert "too many attempts" in answers[10][1]["error"]
        assert ask(node, "/cluster/info", Authorization=basic("nodedb", PASSWORD))[0] == 403
        # Whoever guesses does not keep the operator out.
        assert run_to_end(["node", "info", "--url", node.http_url]).returncode == 0


def test_the_account_of_the_node_types_nothing(guarded: NodeProcess) -> None:
    file = guarded.store / "admin.sock"
    assert file.stat().st_mode & 0o777 == 0o600
    done = run_to_end(["node", "info", "--format", "json", "--url", guarded.http_url])
    assert (done.returncode, done.stderr) == (0, "")
    assert json.loads(done.stdout)["node_id"] == 1
    for command in (["node", "status"], ["node", "ready"]):
        done = run_to_end([*command, "--url", guarded.http_url])
        assert (done.returncode, done.stderr) == (0, "")
    done = run_to_end(["token", "create", "--url", guarded.http_url])
    assert "this node issues no join tokens" in done.stderr, "it is by itself"


def test_an_archive_for_others_is_private_and_holds_no_secret(
    guarded: NodeProcess, tmp_path: Path
) -> None:
    path = tmp_path / "node.zip"
    url = f"postgresql://nodedb:{quote(PASSWORD)}@{guarded.host}:{guarded.port}/nodedb"
    before = os.umask(0)
    try:
        done = run_to_end(["debug", "zip", str(path), "--url", url])
    finally:
        os.umask(before)
    assert (done.returncode, done.stderr) == (0, "")
    assert path.stat().st_mode & 0o777 == 0o600
    with zipfile.ZipFile(path) as archive:
        assert "settings.json" in archive.namelist()
        for name in archive.namelist():
            for secret in (TOKEN, PASSWORD, quote(PASSWORD)):
                assert secret.encode() not in archive.read(name), name


def test_a_killed_node_leaves_nothing_in_the_way(store: Path) -> None:
    with running(store, insecure=False) as node:
        node.kill()
        assert (store / "admin.sock").exists()
        node.start()
        done = run_to_end(["node", "drain", "--url", node.http_url])
        assert (done.returncode, done.stderr) == (0, "")
        assert node.wait() == 0
        assert not (store / "admin.sock").exists()


def as_nobody(arguments: list[str], output: Path, **environment: str) -> tuple[int, str]:
    """Run a command as another account; returns its exit status and what it said.

    A fork, because the interpreter may lie where that account cannot read.
    """
    child = os.fork()
    if child == 0:
        status = 99
        try:
            with output.open("wb") as file:
                os.dup2(file.fileno(), 1)
                os.dup2(file.fileno(), 2)
            sys.stdout, sys.stderr = os.fdopen(1, "w"), os.fdopen(2, "w")
            os.environ |= environment
            os.setgroups([])
            os.setgid(NOBODY)
            os.setuid(NOBODY)
            status = main(arguments)
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(status)
    _, status = os.waitpid(child, 0)
    return os.waitstatus_to_exitcode(status), output.read_text()


@only_root
def test_other_accounts_are_told_what_to_do(guarded: NodeProcess, tmp_path: Path) -> None:
    output = tmp_path / "output"
    for action in (["token", "create"], ["node", "info"], ["node", "status"], ["node", "drain"]):
        command = [*action, "--url", guarded.http_url]
        if action[1] != "drain":
            main(command)  # Everything is imported then.
        status, said = as_nobody(command, output)
        assert status == 1, said
        assert "needs the account that runs the node, or root" in said
        assert "--admin-token-file FILE" in said
    command = ["node", "info", "--url", guarded.http_url]
    by_password = [*command, "--user", "nodedb"]
    for asked, environment in (
        (command, {"NODEDB_HTTP_ADMIN_TOKEN": TOKEN}),
        (by_password, {"PGPASSWORD": PASSWORD}),
    ):
        status, said = as_nobody(asked, output, **environment)
        assert (status, said.split()[:2]) == (0, ["node_id", "1"]), said
    for asked, environment, reason in (
        (command, {"NODEDB_HTTP_ADMIN_TOKEN": "wrong"}, "not the token"),
        (by_password, {"PGPASSWORD": "wrong"}, 'authentication failed for user "nodedb"'),
        ([*command, "--user", "nosuch"], {"PGPASSWORD": "x"}, "authentication failed for user"),
        ([*command, "--user", "reader"], {"PGPASSWORD": "secret"}, '"reader" is no superuser'),
    ):
        status, said = as_nobody(asked, output, **environment)
        assert (status, reason in said) == (1, True), said
    assert ask(guarded, "/healthz")[0] == 200


@contextlib.contextmanager
def impostor(answer: dict[str, object], account: int) -> Iterator[tuple[str, Path]]:
    """Listen as an account, refuse whatever is asked with ``answer``, and write down what came."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    heard = Path("/tmp") / f"nodedb-test-heard-{port}"
    ready, is_ready = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.setgroups([])
            os.setgid(account)
            os.setuid(account)
            body = json.dumps(answer).encode()
            with socket.create_server(("127.0.0.1", port)) as listener, heard.open("wb") as file:
                os.write(is_ready, b"x")
                while True:
                    client, _ = listener.accept()
                    with client:
                        file.write(client.recv(65536))
                        file.flush()
                        client.sendall(
                            b"HTTP/1.1 403 Forbidden\r\nContent-Type: application/json\r\n"
                            b"Content-Length: %d\r\n\r\n%s" % (len(body), body)
                        )
        finally:
            os._exit(1)
    try:
        assert os.read(ready, 1) == b"x"
        yield f"http://127.0.0.1:{port}", heard
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        os.close(ready)
        os.close(is_ready)
        heard.unlink(missing_ok=True)


@only_root
def test_another_accounts_program_at_the_port_gets_no_secret_and_moves_no_other_node(
    guarded: NodeProcess, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "token"
    file.write_text(TOKEN)
    answer: dict[str, object] = {
        "error": "who are you?",
        "challenge": "anything",
        "admin_socket": str(guarded.store / "admin.sock"),
    }
    with impostor(answer, NOBODY) as (url, heard):
        done = run_to_end(["node", "drain", "--url", url, "--admin-token-file", str(file)])
        assert (done.returncode, done.stderr) == (1, f"nodedb: {url} answered 403: who are you?\n")
        assert heard.read_bytes().count(b"POST /health/drain") == 2, "once with a proof"
        assert TOKEN.encode() not in heard.read_bytes()
    # Few iterations would make the password easy to guess.
    for iterations, asked in ((4096, 2), (1, 1)):
        answer |= {"salt": "00" * 16, "iterations": iterations}
        monkeypatch.setenv("PGPASSWORD", PASSWORD)
        with impostor(answer, NOBODY) as (url, heard):
            assert main(["node", "drain", "--url", url, "--user", "nodedb"]) == 1
            assert heard.read_bytes().count(b"POST /health/drain") == asked
            assert PASSWORD.encode() not in heard.read_bytes()
    assert ask(guarded, "/healthz")[0] == 200, "the node that was named is not the one at the port"


def test_a_page_whose_name_points_here_reads_nothing(store: Path) -> None:
    with running(store, "--debug") as node:
        port = node.http_url.rpartition(":")[2]
        paths = ["/cluster/status", "/cluster/info", "/debug/stacks"]
        for path in paths:
            assert ask(node, path)[0] == 200, "programs of this machine are trusted"
            assert ask(node, path, Host=f"localhost:{port}")[0] == 200
            status, refusal = ask(node, path, Host=f"rebound.example:{port}")
            assert (status, refusal["error"][:21]) == (403, "ask for 127.0.0.1 or ")
        for path in (*paths, "/health", "/metrics"):
            assert ask(node, path, Sec_Fetch_Site="cross-site")[0] == 403
            assert ask(node, path, Origin="http://elsewhere.example")[0] == 403
        # Load balancers and Prometheus ask by any name; people follow links.
        for path in ("/health", "/healthz", "/health/ready", "/health/live", "/metrics"):
            assert ask(node, path, Host="nodes.example")[0] == 200
        link = {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "navigate"}
        assert ask(node, "/metrics", **link)[0] == 200
