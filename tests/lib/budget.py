"""The pytest plugin behind ``--budget``: no test begins after so many seconds.

A test with a longer time limit than the default has to begin earlier by the difference.
A test marked ``every_run`` runs all the same, unless it is slow. The summary counts the others as "unreached".
"""

import collections
import time
from collections.abc import Iterator

import pytest

from tests.lib.choosing import is_required

UNREACHED = "the budget of time is spent"
_FILE_SHARE = 1 / 5
"""In a run of many files, the part of the budget after which one begins no further slow test."""


def is_unreached(report: pytest.TestReport | pytest.CollectReport) -> bool:
    return report.skipped and isinstance(report.longrepr, tuple) and UNREACHED in report.longrepr[2]


class Budget:
    """Keeps the time of one process, from its first test on."""

    def __init__(self, seconds: float, default_timeout: float) -> None:
        self._seconds = seconds
        self._seconds_of_a_file = seconds
        self._default_timeout = default_timeout
        self._end: float | None = None
        self._spent: collections.Counter[object] = collections.Counter()

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        if len({item.path for item in session.items}) > 1 / _FILE_SHARE:
            self._seconds_of_a_file = self._seconds * _FILE_SHARE

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        began = time.monotonic()
        self._end = self._end or began + self._seconds
        try:
            return (yield)
        finally:
            self._spent[item.path] += time.monotonic() - began

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        has_had_its_share = self._spent[item.path] > self._seconds_of_a_file
        own = item.get_closest_marker("timeout")
        overtime = max(own.args[0] - self._default_timeout, 0) if own else 0
        is_late = time.monotonic() + overtime > self._end
        if is_required(item):
            return
        if is_late or (has_had_its_share and item.get_closest_marker("slow")):
            pytest.skip(UNREACHED)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        return ("unreached", "", "") if is_unreached(report) else None
