"""The programs of PostgreSQL 18, which ``make postgres-18`` installs. Tests that lack them skip."""

import sys
from pathlib import Path

FOLDER = Path(sys.prefix, "postgres-18", "bin").resolve()
BINARIES = FOLDER if (FOLDER / "postgres").exists() else None


def program(name):
    """Return the path of one of them, None if they are not installed."""
    return None if BINARIES is None else str(BINARIES / name)
