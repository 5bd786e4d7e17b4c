"""The pytest plugin behind ``--record-costs``: each test's seconds, and those of its processes' CPU.

    python -m tests.lib.costs FILE ...

prints the sums of such records by test file. A shared fixture counts for the test that starts it.
"""

import collections
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lib.budget import is_unreached
from tests.lib.no_skips import is_excused


def _cpu_seconds(pid: int) -> float:
    """Return the CPU of a process and of its descendants, also of those that have ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        lists = [each.read_text() for each in Path(f"/proc/{pid}/task").glob("*/children")]
    except OSError:
        return 0.0  # It has just ended, and its parent will have its time.
    own = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
    return own + sum(_cpu_seconds(int(child)) for child in " ".join(lists).split())


class CostRecorder:
    """Appends a line for each test, so that a run which is stopped has kept what it has found."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._outcome = ""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        began, used, self._outcome = time.monotonic(), _cpu_seconds(os.getpid()), "passed"
        result = yield
        costs = time.monotonic() - began, _cpu_seconds(os.getpid()) - used
        with self._path.open("a") as file:
            print(json.dumps([item.nodeid, self._outcome, *costs]), file=file)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if is_unreached(report):
            self._outcome = "unreached"
        elif not report.passed and not hasattr(report, "wasxfail"):
            self._outcome = "excused" if is_excused(report) else report.outcome


def main(paths: list[str]) -> None:
    """Print the files, the dearest first. A test's last record counts."""
    lines = (line for path in paths for line in Path(path).read_text().splitlines())
    records = {name: costs for name, how, *costs in map(json.loads, lines) if how != "unreached"}
    by_file = collections.defaultdict(list)
    for name, costs in records.items():
        by_file[name.partition("::")[0]].append(costs)
    sums = {file: [len(each), *map(sum, zip(*each, strict=True))] for file, each in by_file.items()}
    print("  cpu  wall  cases  file")
    for file, (count, wall, cpu) in sorted(sums.items(), key=lambda each: -each[1][2]):
        print(f"{cpu:5.0f} {wall:5.0f} {count:6}  {file}")


if __name__ == "__main__":
    main(sys.argv[1:])
