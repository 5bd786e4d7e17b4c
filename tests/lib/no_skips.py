"""The pytest plugin behind ``--no-skips``: a run fails if it skips a test that it should have run."""

import re

import pytest

from tests.lib.budget import is_unreached

EXCUSES = (
    # What a container or an account without privileges cannot do.
    "needs root",
    "needs two accounts",
    "setpriv may not change the account",
    "cannot be mounted here",
    "mounting is not allowed here",
    "systemd passes over devices in a container",
    "this machine has no IPv6",
    # MySQL is not in Debian. The same functions run with MariaDB.
    "NODEDB_TEST_MYSQL_BIN is not set",
    # Cases that do not apply.
    "MySQL has no sequences",
    "the frames that it looks at are gone",
)


def reason_of(report: pytest.CollectReport | pytest.TestReport) -> str:
    return report.longrepr[2].removeprefix("Skipped: ")


def is_excused(report: pytest.CollectReport | pytest.TestReport) -> bool:
    return report.skipped and re.search("|".join(EXCUSES), reason_of(report)) is not None


class NoSkips:
    """Watches the reports of all workers."""

    def __init__(self) -> None:
        self._unexcused: dict[str, str] = {}
        self._has_run_any = False

    def pytest_collectreport(self, report: pytest.CollectReport | pytest.TestReport) -> None:
        is_intended = hasattr(report, "wasxfail") or is_excused(report) or is_unreached(report)
        if report.skipped and not is_intended:
            self._unexcused.setdefault(reason_of(report), report.nodeid)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._has_run_any |= report.when == "call" and not report.skipped
        self.pytest_collectreport(report)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if session.exitstatus == pytest.ExitCode.OK and (self._unexcused or not self._has_run_any):
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        for reason, first in self._unexcused.items():
            terminalreporter.line(f"FAILED by --no-skips: {first}: {reason}", red=True)
        if not self._has_run_any:
            terminalreporter.line("FAILED by --no-skips: no test has run", red=True)
