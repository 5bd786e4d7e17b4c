"""Tells whether a node can run on this machine at all. It can be imported on any system."""

import sys
from typing import Final

_SUPPORTED: Final = ("linux", "darwin")
_NAMES: Final = {"win32": "Windows", "cygwin": "Windows"}


def why_unsupported() -> str:
    """Return one sentence that says why no node runs here, or "" if one does."""
    if sys.platform not in _SUPPORTED:
        name = _NAMES.get(sys.platform, sys.platform)
        return (
            f"{name} is not supported: use Linux or macOS, if need be in a container or under WSL 2"
        )
    if sys.maxsize < 1 << 32:
        return "a 32-bit Python is not supported, because it cannot map the data file: use 64 bits"
    return ""
