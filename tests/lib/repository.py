"""The files of the repository, for tests that read or copy them."""

import functools
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[2]


@functools.cache
def tracked_files() -> tuple[str, ...]:
    """Return the files of the repository, new ones included, as posix paths below the root."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    return tuple(sorted({name for name in listed.splitlines() if (ROOT / name).is_file()}))


@functools.cache
def text_of(name: str) -> str:
    """Return a file's text; "" for binary files."""
    try:
        return (ROOT / name).read_text(encoding="utf-8")
    except UnicodeDecodeError:
        return ""


def python_files(*folders: str) -> list[str]:
    prefixes = tuple(f"{folder}/" for folder in folders)
    return [name for name in tracked_files() if name.endswith(".py") and name.startswith(prefixes)]


def markdown_files() -> list[str]:
    return [name for name in tracked_files() if name.endswith(".md")]


def copy_repository(target: Path) -> Path:
    """Copy the tracked files: an earlier build's list of files could hide one that is missing."""
    for name in tracked_files():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, target / name)
    return target
