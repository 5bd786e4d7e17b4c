"""The unit: what systemd's own tools say of it, and a real node under its rules."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
import tomllib
from typing import TYPE_CHECKING

import pytest

from nodedb.runtime.config import load_config
from nodedb.runtime.config.node_config import field_names
from tests.deploy.conftest import ROOT
from tests.lib.cluster_process import http, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, running

if TYPE_CHECKING:
    from pathlib import Path

FOLDER = ROOT / "deploy/systemd"
UNIT_TEXT = (FOLDER / "nodedb.service").read_text(encoding="utf-8")
UNIT = dict(re.findall(r"^(\w+)=(.*)$", UNIT_TEXT, re.M))


def need(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            pytest.skip(f"{program} is not installed")


def analyze(*words: object) -> subprocess.CompletedProcess[str]:
    need("systemd-analyze")
    command = ["systemd-analyze", "--no-pager", *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_systemd_finds_no_fault_and_little_exposure(tmp_path: Path) -> None:
    unit = tmp_path / "nodedb.service"
    text = UNIT_TEXT.replace("/opt/nodedb/bin/nodedb", str(NODEDB))
    unit.write_text(text)
    verified = analyze("verify", unit)
    assert verified.returncode == 0, verified.stderr
    assert "nodedb.service" not in verified.stdout + verified.stderr
    exposure = analyze("security", "--offline=true", "--threshold=20", unit)
    assert exposure.returncode == 0, exposure.stdout + exposure.stderr
    unit.write_text(text.replace("ProtectHome=", "ProtectHomes="))
    assert "ProtectHomes" in analyze("verify", unit).stderr


def test_the_settings_fit_the_unit() -> None:
    config = load_config({}, {}, str(FOLDER / "nodedb.toml"))
    of_store, of_pin = UNIT["StateDirectory"].split()
    assert config.store.is_relative_to(f"/var/lib/{of_store}")
    assert f"\nEnvironment=NODEDB_CLUSTER_ID_FILE=/var/lib/{of_pin}/cluster-id\n" in UNIT_TEXT
    waits = config.drain_seconds + config.drain_leases_seconds + config.drain_unready_seconds
    assert int(UNIT["TimeoutStopSec"]) >= waits + 30
    examples = re.findall(r"^# (\w+ = .*)$", (FOLDER / "nodedb.toml").read_text(), re.M)
    assert len(examples) > 5
    assert tomllib.loads("\n".join(examples)).keys() <= dict(field_names()).keys()


def test_install_makes_account_unit_and_settings_and_keeps_changed_ones(tmp_path: Path) -> None:
    need("systemd-sysusers")
    if os.geteuid() != 0:
        pytest.skip("needs root, to give files to the service's account")
    subprocess.run([FOLDER / "install", tmp_path], check=True, capture_output=True)
    (account,) = [line.split(":") for line in (tmp_path / "etc/passwd").read_text().splitlines()]
    assert account[0] == UNIT["User"]
    assert (tmp_path / "etc/systemd/system/nodedb.service").read_text() == UNIT_TEXT
    settings = tmp_path / UNIT["Environment"].removeprefix("NODEDB_CONFIG=/")
    assert (settings.stat().st_mode & 0o777, settings.stat().st_gid) == (0o640, int(account[3]))
    assert (tmp_path / UNIT["ReadWritePaths"].removeprefix("-/")).stat().st_uid == int(account[2])
    settings.write_text("# mine\n")
    subprocess.run([FOLDER / "install", tmp_path], check=True, capture_output=True)
    assert settings.read_text() == "# mine\n"


@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_a_node_tells_when_it_serves_reloads_and_drains(store: Path, processes: int) -> None:
    settings = store.with_name("nodedb.toml")
    settings.write_text(f"processes = {processes}\n")
    name = f"nodedb-test-{os.getpid()}-{processes}"
    node = NodeProcess(store)
    node.environment = {"NOTIFY_SOCKET": f"@{name}", "NODEDB_CONFIG": str(settings)}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{name}")
        manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        manager.settimeout(60)
        try:
            node.start()
            told, ((_, _, sender),), _, _ = manager.recvmsg(4096, 64)
            assert told.startswith(b"READY=1\nSTATUS=ready sql=")
            # systemd listens to the main process only.
            assert int.from_bytes(sender[:4], "little") == node.process_id
            assert http(node, "/healthz")[0] == 200
            settings.write_text(f'processes = {processes}\nset = ["work_mem=77MB"]\n')
            node.signal(signal.Signals["SIG" + re.findall(r"kill -(\w+)", UNIT["ExecReload"])[0]])
            shown = "SHOW work_mem"
            wait_for(lambda: node.connect().execute(shown).fetchone() == ("77MB",), 30, "reload")
            busy = node.connect(autocommit=False)
            busy.execute("CREATE TABLE t (a int)")
            node.signal(signal.SIGTERM)
            wait_for(lambda: http(node, "/healthz")[0] == 503, 30, "drain")
            busy.commit()
            assert node.wait() == 0
            manager.setblocking(False)
            with pytest.raises(BlockingIOError):
                manager.recv(4096)
        finally:
            node.close_connections()
            node.kill()


def allowed_calls(word: str) -> set[str]:
    if "@" not in word:
        return {word}
    members = re.findall(r"^ +([@\w-]+)$", analyze("syscall-filter", word).stdout, re.M)
    return set().union(*map(allowed_calls, members))


def test_the_filters_let_through_what_a_node_and_its_workers_call(store: Path) -> None:
    need("strace")
    allowed = set().union(*map(allowed_calls, UNIT["SystemCallFilter"].split()))
    trace = store.with_name("trace")
    program = ["strace", "-f", "-qq", "-o", str(trace), str(NODEDB)]
    with running(store, "--processes", "2", program=program) as node:
        try:
            connection = node.connect()
            connection.execute("CREATE TABLE t AS SELECT g FROM generate_series(1, 1000) g")
            connection.execute("CREATE EXTENSION IF NOT EXISTS plpython3u")
            connection.execute("DO $$ plpy.notice('here') $$ LANGUAGE plpython3u")
            connection.execute("VACUUM FULL")
            connection.execute("SELECT * FROM pg_stat_activity")
            connection.close()
        finally:
            # The node is the tracer's child, and would outlive it.
            with open(f"/proc/{node.process_id}/task/{node.process_id}/children") as children:
                os.kill(int(children.read()), signal.SIGTERM)
        assert node.wait() == 0
    text = trace.read_text(errors="replace")
    called = set(re.findall(r"^\d+ +(\w+)\(", text, re.M))
    assert "fdatasync" in called
    assert called - allowed == set()
    families = set(re.findall(r" socket(?:pair)?\((AF_\w+)", text))
    assert {"AF_INET"} <= families <= set(UNIT["RestrictAddressFamilies"].split())
