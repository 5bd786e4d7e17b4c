"""Runs ``nodedb doctor`` and the commands that it prints, and notes which checks have spoken."""

from __future__ import annotations

import contextlib
import io
import json
import os
import shlex
import subprocess
import time
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.cli.main import main
from tests.lib.node_process import NODEDB

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

Finding = dict[str, Any]
WAIT_SECONDS = 90.0
PAUSE_SECONDS_MAX = 2.0
OF_THE_MACHINE = {"node-starved", "disk-slow", "disk-low", "disk-overloaded", "cold-reads"}
"""True on a busy test machine, whatever a test does."""
causes = pytest.mark.causes
"""Names the checks whose faults a test causes; it fails unless doctor has named each."""


def run_doctor(*words: object) -> tuple[int, str]:
    """Return the exit status, and what was printed."""
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        status = main(["doctor", *map(str, words)])
    return status, printed.getvalue()


def url(node: NodeProcess, user: str = "nodedb") -> str:
    return f"postgresql://{user}@{node.host}:{node.port}/nodedb"


def flags_of(node: NodeProcess) -> list[str]:
    """Return what follows ``start`` in a node's command."""
    command = node.command()
    return command[command.index("start") + 1 :]


def cert(*words: object) -> None:
    with contextlib.redirect_stdout(io.StringIO()):
        assert main(["cert", *map(str, words)]) == 0


def make_trust(base: Path, *names: str, days: int = 1825) -> None:
    """Make ``authority``, ``secret``, ``password`` and certificates for each name."""
    cert("create-ca", "--certs-dir", base / "authority")
    cert("create-secret", base / "secret")
    (base / "password").write_text("root")
    for name in names:
        where = ["--certs-dir", base / name, "--ca-dir", base / "authority"]
        cert("create-node", *where, "--days", days, "127.0.0.1")


def _checks_of(report: dict[str, Any]) -> set[str]:
    return {each["check"] for each in report["findings"]} - OF_THE_MACHINE


def _text_of(report: dict[str, Any]) -> str:
    said = [f"{each['check']}: {each['summary']}" for each in report["findings"]]
    return "\n".join([*said, *report["not_looked_at"]])


class Doctor:
    """Asks with the words of ``at``, until told others."""

    def __init__(self) -> None:
        self.named: set[str] = set()
        self._words: tuple[object, ...] = ()

    def at(self, *words: object) -> Doctor:
        self._words = words
        return self

    def report(self) -> dict[str, Any]:
        status, printed = run_doctor(*self._words, "--format", "json")
        assert printed, f"exit status {status}"
        report = json.loads(printed)
        assert status == {"ok": 0, "note": 0, "warning": 3, "critical": 4}[report["status"]]
        return report

    def checks(self) -> set[str]:
        """Return the checks that speak now."""
        return _checks_of(self.report())

    def _reports(self, seconds: float) -> Iterator[dict[str, Any]]:
        """Ask until the time is up, and less often as it passes: each report costs CPU."""
        began = time.monotonic()
        yield self.report()
        while (passed := time.monotonic() - began) < seconds:
            time.sleep(min(0.2 + passed / 5, PAUSE_SECONDS_MAX))
            yield self.report()

    def _until(self, check: str, saying: str, *, is_found: bool, seconds: float) -> list[Finding]:
        for report in self._reports(seconds):
            found = [
                f for f in report["findings"] if f["check"] == check and saying in f["summary"]
            ]
            if bool(found) == is_found:
                return found
        raise AssertionError(f"{check}\n{_text_of(report)}")

    def settles_at(self, checks: set[str]) -> None:
        """Wait until just these checks speak."""
        for report in self._reports(WAIT_SECONDS):
            if _checks_of(report) == checks:
                return
        raise AssertionError(f"not only {checks}\n{_text_of(report)}")

    def names(self, check: str, saying: str = "", seconds: float = WAIT_SECONDS) -> Finding:
        """Wait for a finding whose summary has these words."""
        found = self._until(check, saying, is_found=True, seconds=seconds)[0]
        self.named.add(check)
        return found

    def misses(self, check: str) -> None:
        """Wait until a check says nothing."""
        self._until(check, "", is_found=False, seconds=WAIT_SECONDS)

    def remedies(self, finding: Finding, **variables: object) -> None:
        """Run the finding's command, and see it go."""
        shell(finding["command"], **variables)
        self.misses(finding["check"])


def shell(command: str, **variables: object) -> str:
    """Run a command as it was printed."""
    environment = os.environ | {"PATH": f"{NODEDB.parent}:{os.environ['PATH']}"}
    environment["SSL_CERT_FILE"] = os.devnull  # As in conftest.py.
    environment |= {name: str(value) for name, value in variables.items()}
    done = subprocess.run(
        ["sh", "-c", command],
        env=environment,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def restart_as_printed(node: NodeProcess, finding: Finding) -> None:
    """Stop a node if it runs, and start it by the finding's command."""
    words = [str(NODEDB) if word == "nodedb" else word for word in shlex.split(finding["command"])]
    node.close_connections()
    if node._process is not None:
        assert node.stop() == 0
    node.command = lambda: words
    node.start()
