"""File descriptors: how a limit is divided, and who gets one when there are none."""

from __future__ import annotations

import subprocess
import sys

import pytest

from nodedb.runtime.file_descriptors import divide


@pytest.mark.parametrize("limit", [256, 512, 1024, 4096, 20_000, 1 << 20])
@pytest.mark.parametrize("wanted", [1, 100, 1000, 100_000])
def test_the_ports_leave_something_for_the_log(limit: int, wanted: int) -> None:
    budget = divide(limit, wanted)
    ports = budget.sessions + budget.handshakes + budget.http + budget.rpc
    assert limit - ports >= 64
    assert min(budget) > 0
    assert budget.sessions == min(wanted, budget.sessions)


def test_a_usual_limit_is_enough_for_the_default() -> None:
    assert divide(4096, 1000).sessions == 1000
    assert 600 <= divide(1024, 1000).sessions < 1000


_WITHOUT_DESCRIPTORS = """
import errno, logging, os, resource, sys
from nodedb.runtime import file_descriptors
from nodedb.storage.files.log_file import RealLogDirectory

resource.setrlimit(resource.RLIMIT_NOFILE, (40, 60))
budget = file_descriptors.take_budget(1000)
assert budget.limit == 60 == resource.getrlimit(resource.RLIMIT_NOFILE)[0], budget
directory = RealLogDirectory(sys.argv[1])
taken = []
while True:
    try:
        taken.append(os.open("/dev/null", os.O_RDONLY))
    except OSError as error:
        assert error.errno == errno.EMFILE
        break
files = [directory.open(f"{number}.wal", create=True) for number in range(4)]
directory.sync()
for file in files:
    file.pwrite(b"x", 0)
# Once file descriptors are free, the spares are put aside again, for the next time.
for descriptor in taken:
    os.close(descriptor)
directory.open("4.wal", create=True)
taken = []
try:
    while True:
        taken.append(os.open("/dev/null", os.O_RDONLY))
except OSError:
    pass
print(len([directory.open(f"{number}.wal", create=True) for number in range(5, 13)]))
"""


def test_the_log_gets_a_spare_descriptor(tmp_path: object) -> None:
    done = subprocess.run(
        [sys.executable, "-c", _WITHOUT_DESCRIPTORS, str(tmp_path)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout == "8\n", done.stderr
    assert "max_connections of 1000 does not fit 60 file descriptors" in done.stderr
