"""The command itself: its report, its arguments, and that each check has its case."""

from __future__ import annotations

import importlib
import json
import re
import socket
from pathlib import Path

import pytest

from nodedb.cli.doctor.checks.maintenance import CHECKED_ALERTS
from nodedb.cli.doctor.diagnosis import described_checks
from nodedb.cli.free_ports import free_ports
from tests.doctor.practice import Doctor, causes, run_doctor

HERE = Path(__file__).parent


def test_each_check_has_a_test_that_causes_its_fault() -> None:
    caused = {
        name
        for path in HERE.glob("test_*.py")
        for test in vars(importlib.import_module(f"tests.doctor.{path.stem}")).values()
        if callable(test) and getattr(test, "__name__", "").startswith("test_")
        for mark in getattr(test, "pytestmark", ())
        if mark.name == "causes"
        for name in mark.args
    }
    assert caused == set(described_checks())


def test_the_alerts_that_checks_stand_for_exist() -> None:
    package = HERE.parents[1] / "nodedb"
    sources = set(package.rglob("*.py")) - set((package / "doctor").rglob("*.py"))
    held = set(re.findall(r'"(Nodedb\w+)"', "".join(path.read_text() for path in sources)))
    assert held >= CHECKED_ALERTS


def test_the_list_says_what_each_check_finds() -> None:
    status, printed = run_doctor("--list")
    assert status == 0
    assert re.search(r"^node-down +a member that does not answer$", printed, re.M)
    assert [line.split()[0] for line in printed.splitlines()] == list(described_checks())


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--skip", "no-such"], "no check is called 'no-such'"),
        (["--threshold", "slots=1"], "expected one of backlog_entries"),
        (["--threshold", "flush_ms=slow"], "expected a number"),
        (["--threshold", "certificate_days=inf"], "expected a number"),
    ],
)
def test_bad_arguments(words: list[str], said: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        run_doctor("--list", *words)
    assert said in capsys.readouterr().err


@causes("unreachable")
@pytest.mark.parametrize("scheme", ["postgresql://ada:hunter2@", "http://"])
def test_nobody_listens(doctor: Doctor, scheme: str) -> None:
    doctor.at("--url", f"{scheme}127.0.0.1:{free_ports(1)[0]}")
    assert doctor.names("unreachable", "Connection refused")["weight"] == "critical"
    assert "hunter2" not in json.dumps(doctor.report())


def test_the_text_has_the_heaviest_first_and_says_what_was_not_seen(store: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        flags = ["--store", store, "--sql-addr", address, "--http-addr", "127.0.0.1:0"]
        status, printed = run_doctor(*flags)
        assert run_doctor(*flags, "--skip", "port-in-use")[0] == 3
    lines = printed.splitlines()
    assert status == 4
    assert lines[0] == f"CRITICAL port-in-use: --sql-addr {address} is in use"
    assert lines[4] == f"WARNING not-running: no node runs on {store}"
    assert lines[6] == f"    $ nodedb start {' '.join(map(str, flags))}"
    assert lines[-2].startswith("Not looked at: the running cluster")
    assert lines[-1] == f"Looked at store {store}: 1 critical, 1 warning."
    assert not store.exists()
