"""Only ``nodedb.runtime.system`` names what Linux alone has (ADR 0168)."""

import re

import pytest

from tests.lib.not_linux.sitecustomize import LINUX_ONLY
from tests.lib.repository import python_files, text_of

SYSTEM = "nodedb/runtime/system/"
NOT_PORTABLE = {modules[0].__name__: pattern for modules, pattern in LINUX_ONLY.items()}
NOT_PORTABLE["os"] += "|fsync"  # On macOS it leaves the data in the drive's cache.
NOT_PORTABLE["socket"] += "|SOCK_SEQPACKET|SO_REUSEPORT"
OTHERS = (r'"/proc\b', r'"/sys\b', r"CDLL\(", r"ru_maxrss", r"reuse_port")
ALLOWED = {("sql/functions/texts/long_text.py", "CDLL(")}
"""``sql`` may not import ``nodedb``. It calls ``madvise`` only where ``mmap`` has the flag."""


def not_portable(text: str) -> list[str]:
    """Each pattern begins with a literal, which makes the search fast."""
    found = [each for pattern in OTHERS for each in re.findall(pattern, text)]
    for module, pattern in NOT_PORTABLE.items():
        names = re.findall(rf"{module}\.(?<![\w.]{module}\.)(\w+)", text)
        for imported in re.findall(rf"from {module} import (\([^)]*|.*)", text):
            names += re.findall(r"\w+", imported)
        found += [name for name in names if re.fullmatch(pattern, name)]
    return found


def test_calls_of_linux_stay_in_one_package() -> None:
    paths = python_files("nodedb", "sql", "cluster")
    found = {(path, name) for path in paths for name in not_portable(text_of(path))}
    assert (f"{SYSTEM}files.py", "fsync") in found
    assert {(path, name) for path, name in found if not path.startswith(SYSTEM)} == ALLOWED


@pytest.mark.parametrize(
    "line",
    [
        "blocking(os.fdatasync, fd)",
        "from os import close, fsync",
        'Path("/proc", pid)',
        "poll.register(fd, select.POLLRDHUP)",
        "ctypes.CDLL(None).prctl(1)",
    ],
)
def test_each_way_to_name_one_is_found(line: str) -> None:
    assert len(not_portable(line)) == 1
