"""The pytest plugin behind ``--budget``: no test begins after so many seconds.

A test with a longer time limit than the default has to begin earlier by the difference.
A test marked ``every_run`` or ``canary`` runs all the same, unless it is slow. The summary counts the others as "unreached".
"""

import time

import pytest

from tests.lib.choosing import is_required

UNREACHED = "the budget of time is spent"


def is_unreached(report: pytest.TestReport | pytest.CollectReport) -> bool:
    return report.skipped and isinstance(report.longrepr, tuple) and UNREACHED in report.longrepr[2]


class Budget:
    """Keeps the time of one process, from its first test on."""

    def __init__(self, seconds: float, default_timeout: float) -> None:
        self._seconds = seconds
        self._default_timeout = default_timeout
        self._end: float | None = None

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        self._end = self._end or time.monotonic() + self._seconds
        own = item.get_closest_marker("timeout")
        overtime = max(own.args[0] - self._default_timeout, 0) if own else 0
        if time.monotonic() + overtime > self._end and not is_required(item):
            pytest.skip(UNREACHED)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        return ("unreached", "", "") if is_unreached(report) else None
