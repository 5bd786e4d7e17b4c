"""Nodes, their children and the pytest plugin work without what only Linux has (ADR 0168)."""

import functools
import os
import stat
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NODEDB, running

pytestmark = pytest.mark.every_run

ROOT = Path(__file__).parents[2]
UNSHARE = ("unshare", "--mount", *(() if os.geteuid() == 0 else ("--map-root-user",)), "sh", "-ec")
COVER = 'mount -t tmpfs none /sys; mount -t tmpfs none /proc; exec "$@"'
PLUGIN_TESTS = """
import os
import psycopg
import pytest

@pytest.fixture(scope="session")
def nodedb_migrate():
    def migrate(url):
        with psycopg.connect(url) as connection:
            connection.execute("CREATE TABLE note (id int PRIMARY KEY)")
    return migrate

@pytest.mark.parametrize("turn", range(2))
def test_a_clean_database(nodedb_url, turn):
    assert not hasattr(os, "fdatasync") and not os.path.exists("/proc/self")
    with psycopg.connect(nodedb_url) as connection:
        assert connection.execute("INSERT INTO note VALUES (1)").rowcount == 1
"""


@functools.cache
def elsewhere() -> tuple[str, ...]:
    """Return what precedes a command. Where it is allowed, code in C loses /proc and /sys too."""
    prefix = ("env", f"PYTHONPATH={ROOT / 'tests/lib/not_linux'}")
    covered = (*prefix, *UNSHARE, COVER, "sh")
    is_allowed = not subprocess.run([*covered, "true"], capture_output=True, check=False).returncode
    return covered if is_allowed else prefix


def run(*command: str | Path, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    environment = {k: v for k, v in os.environ.items() if not k.startswith(("PYTEST_", "NODEDB_"))}
    command = (*elsewhere(), *command)
    return subprocess.run(
        command, cwd=cwd, env=environment, capture_output=True, text=True, check=False
    )


@pytest.mark.timeout(600)
def test_the_smoke_tests_pass(tmp_path: Path) -> None:
    done = run(sys.executable, "-m", "pytest", "tests/smoke", f"--basetemp={tmp_path}/smoke", "-x")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "skipped" not in done.stdout


def test_the_pytest_plugin_works(tmp_path: Path) -> None:
    (tmp_path / "test_application.py").write_text(PLUGIN_TESTS)
    done = run(sys.executable, "-m", "pytest", "-q", cwd=tmp_path)
    assert "2 passed" in done.stdout, done.stdout + done.stderr


def test_a_killed_node_keeps_its_rows_and_leaves_no_worker(tmp_path: Path) -> None:
    store, flushes = tmp_path / ("longer than a socket's address " * 4), tmp_path / "flushes"
    program = [*elsewhere(), "env", f"FLUSHES_FILE={flushes}", str(NODEDB)]
    with running(store, program=program) as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
            for number in range(20):
                before = flushes.read_text().count("full file")
                connection.execute("INSERT INTO t VALUES (%s)", [number])
                assert flushes.read_text().count("full file") > before
            connection.execute("SET tcp_keepalives_idle = 77; SET tcp_user_timeout = 5000")
            options = "current_setting('tcp_keepalives_idle'), current_setting('tcp_user_timeout')"
            assert connection.execute(f"SELECT {options}").fetchall() == [("77", "0")]
            assert connection.execute("SHOW NODE HEALTH").fetchall()
            sockets = [each for each in store.iterdir() if each.is_socket()]
            assert [stat.S_IMODE(each.stat().st_mode) for each in sockets] == [0o600, 0o600]
            # A worker that computes reads nothing, so it cannot notice the node's end by itself.
            busy = tmp_path / "busy"
            connection.execute("CREATE EXTENSION plpython3u")
            endless = f"open({str(busy)!r}, 'w').close(); sum(range(1 << 62))"
            connection.pgconn.send_query(f"DO $$ {endless} $$ LANGUAGE plpython3u".encode())
            wait_for(busy.exists, 60, "worker that computes")
            children = psutil.Process(node.process_id).children(recursive=True)
            assert children
            node.kill()
            connection.close()
        try:
            wait_for(lambda: not any(map(is_running, children)), 60, "end of the workers")
        finally:
            for child in filter(is_running, children):
                child.kill()
        with node.start().connect() as connection:
            assert connection.execute("SELECT count(*), sum(id) FROM t").fetchall() == [(20, 190)]
        assert node.stop() == 0
        assert "Traceback" not in node.log()
    assert set(flushes.read_text().splitlines()) == {"full file", "full directory"}


def is_running(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def test_several_processes_are_refused_in_a_sentence(tmp_path: Path) -> None:
    done = run(NODEDB, "start", "--store", tmp_path / "store", "--processes", "2")
    assert done.returncode == 2
    assert done.stderr.splitlines()[-1].startswith("nodedb: only Linux runs a node of several")
    assert "Traceback" not in done.stderr
