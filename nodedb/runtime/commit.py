"""Tells which commit this copy of nodedb comes from.

A wheel, a source distribution and the output of ``git archive`` have the answer in ``commit.txt``.
In a checkout that file holds a placeholder, and git is asked. The build backend runs this file by
its path, so it imports nothing of nodedb.
"""

import os
import re
import subprocess
from pathlib import Path
from typing import Final

_STAMP: Final = Path(__file__).with_name("commit.txt")
_ROOT: Final = Path(__file__).resolve().parents[2]
_SOURCES: Final = ("nodedb", "sql", "cluster", "tools/wheel", "pyproject.toml", "setup.py")
"""What a wheel is made from. A change to a test or a page does not make it another."""


def describe_commit() -> str:
    """Return the commit's hash, perhaps followed by a remark as ", modified"; or "unknown"."""
    stamp = _STAMP.read_text(encoding="utf-8").strip()
    if not stamp.startswith("$"):
        return stamp
    try:
        commit = _git("rev-parse", "HEAD")
        return f"{commit}, modified" if _git("status", "--porcelain", "--", *_SOURCES) else commit
    except (OSError, subprocess.CalledProcessError):
        return _head_without_git()


def _git(*arguments: str) -> str:
    """Ask the repository of the checkout; one further up would be somebody else's."""
    command = ["git", "--no-optional-locks", *arguments]
    environment = os.environ | {"GIT_CEILING_DIRECTORIES": str(_ROOT.parent)}
    return subprocess.check_output(  # noqa: S603  our own
        command, cwd=_ROOT, env=environment, stderr=subprocess.DEVNULL, text=True
    ).strip()


def _head_without_git() -> str:
    """Read HEAD from its files: the build of an image has those, but no objects to compare with."""
    head = _git_file("HEAD")
    if head.startswith("ref: "):
        branch = head.removeprefix("ref: ")
        packed = re.search(rf"^(\w+) {re.escape(branch)}$", _git_file("packed-refs"), re.MULTILINE)
        head = _git_file(branch) or (packed[1] if packed else "")
    return f"{head}, not checked for changes" if head else "unknown"


def _git_file(name: str) -> str:
    try:
        return (_ROOT / ".git" / name).read_text(encoding="utf-8").strip()
    except OSError:
        return ""
