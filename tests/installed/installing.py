"""Builds packages from the repository's files and installs them, as a user's pip does."""

import os
import subprocess
import sys
from pathlib import Path

from tests.lib.repository import tracked_files

PACKAGES = ("nodedb", "sql", "cluster")


def succeeds(*command: object, cwd: Path, **variables: str) -> str:
    """Run a command that cannot see the checkout; returns what it has printed."""
    leaking = ("NODEDB_", "PG", "PYTHONPATH")
    environment = {k: v for k, v in os.environ.items() if not k.startswith(leaking)} | variables
    words = list(map(str, command))
    done = subprocess.run(
        words, cwd=cwd, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def build(source: Path, kind: str, **variables: str) -> Path:
    """Build a ``wheel`` or an ``sdist`` with the project's backend, as pip would call it."""
    program = f"import backend; print(backend.build_{kind}('dist'))"
    printed = succeeds(
        sys.executable, "-c", program, cwd=source, PYTHONPATH="tools/wheel", **variables
    )
    return source / "dist" / printed.splitlines()[-1]


def git_url(source: Path) -> str:
    """Commit a folder's files to a repository of its own; returns the URL that pip takes."""
    author = "-c", "user.name=test", "-c", "user.email=test@example.com"
    succeeds("git", "init", "--quiet", cwd=source)
    succeeds("git", "add", ".", cwd=source)
    succeeds("git", *author, "commit", "--quiet", "--message", "Everything", cwd=source)
    return f"git+{source.as_uri()}"


class Environment:
    """A virtual environment that has nothing but nodedb and the libraries that it declares."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.python, self.nodedb = directory / "bin/python", directory / "bin/nodedb"
        succeeds(sys.executable, "-m", "venv", "--without-pip", directory, cwd=directory.parent)

    def run(self, *command: object, **variables: str) -> str:
        return succeeds(*command, cwd=self.directory, **variables)

    def install(self, package: object) -> None:
        """Install a package in place of the last one; the libraries stay, for they take minutes."""
        pip = sys.executable, "-m", "pip", "--python", self.python
        self.run(*pip, "uninstall", "--yes", "nodedb")
        self.run(*pip, "install", "--no-compile", package, NODEDB_COMPILE="no")

    def missing_files(self) -> list[str]:
        """Return the files of the repository's packages that are not installed."""
        (site,) = self.directory.glob("lib/python*/site-packages")
        ours = [name for name in tracked_files() if name.partition("/")[0] in PACKAGES]
        return [name for name in ours if not (site / name).is_file()]
