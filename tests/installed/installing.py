"""Builds packages from the repository's files and installs them, as a user does."""

import importlib.util
import os
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.lib.repository import ROOT, tracked_files
from tools.wheel.relocation import MOVED, moved_path

HAS_UV = importlib.util.find_spec("uv") is not None
"""``tools/install`` has added it, unless pip is set to an index of its own."""
IN_A_PROGRAM = """
import nodedb, pg8000.native, urllib.parse
with nodedb.start() as node:
    url = urllib.parse.urlsplit(node.url)
    client = pg8000.native.Connection(url.username, port=url.port, password=url.password)
    client.run("CREATE EXTENSION citext; CREATE TABLE t (a int[]); CREATE INDEX ON t USING gin (a)")
    print(client.run("SELECT 6 * 7 WHERE 'a'::citext = 'A'")[0][0])
"""
"""Prints 42. The modules of extensions and operator classes are imported by their names."""


def succeeds(*command: object, cwd: Path, **variables: str) -> str:
    """Run a command that cannot see the checkout; returns what it has printed."""
    leaking = ("NODEDB_", "PG", "PYTHONPATH", "PYTEST_")
    environment = {k: v for k, v in os.environ.items() if not k.startswith(leaking)} | variables
    words = list(map(str, command))
    done = subprocess.run(
        words, cwd=cwd, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def build(source: Path, kind: str) -> Path:
    """Build a ``wheel`` or an ``sdist`` with the project's backend, as pip would call it."""
    program = f"import backend; print(backend.build_{kind}('dist'))"
    variables = {"PYTHONPATH": "tools/wheel", "NODEDB_COMPILE": "no"}
    printed = succeeds(sys.executable, "-c", program, cwd=source, **variables)
    return source / "dist" / printed.splitlines()[-1]


def commit_all(source: Path) -> str:
    """Commit a folder's files to a repository of its own; returns the commit."""
    author = "-c", "user.name=test", "-c", "user.email=test@example.com"
    succeeds("git", "init", "--quiet", cwd=source)
    succeeds("git", "add", ".", cwd=source)
    succeeds("git", *author, "-c", "gc.auto=0", "commit", "--quiet", "-m", "All", cwd=source)
    return succeeds("git", "rev-parse", "HEAD", cwd=source).strip()


class Environment:
    """A virtual environment with the libraries that nodedb declares, for many installations.

    By default its commands find an ``sql.py`` and a ``cluster.py`` that fail when they are imported.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.python, self.nodedb = directory / "bin/python", directory / "bin/nodedb"
        succeeds(sys.executable, "-m", "venv", "--without-pip", directory, cwd=directory.parent)
        (self.site,) = directory.glob("lib/python*/site-packages")
        # Compiling the source to bytecode costs more than all else. This outlasts an uninstallation.
        self.keeping_bytecode = self.site / "keep-bytecode.pth"
        self.keeping_bytecode.write_text(f"import sys; sys.pycache_prefix = '{directory}/pyc'\n")
        self.traps = directory / "traps"
        self.traps.mkdir()
        for name in MOVED:
            (self.traps / f"{name}.py").write_text(f"raise SystemExit('{name} is not nodedb')\n")
        self.program = ["env", f"PYTHONPATH={self.traps}", str(self.nodedb)]
        project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
        self.installer("install", *project["dependencies"])

    def run(self, *command: object, **variables: str) -> str:
        return succeeds(*command, cwd=self.directory, **{"PYTHONPATH": str(self.traps)} | variables)

    def installer(self, action: str, *words: object, by_pip: bool = False) -> None:
        """Run ``pip install`` or ``pip uninstall``; by uv if there is one, for that is faster."""
        if HAS_UV and not by_pip:
            command = "uv", "pip", action, "--system-certs", "--python", self.python
        else:
            option = "--yes" if action == "uninstall" else "--no-compile"
            command = "pip", "--python", self.python, action, option
        self.run(sys.executable, "-m", *command, *words, PYTHONPATH="", NODEDB_COMPILE="no")

    def install(self, package: object, *, by_pip: bool = False) -> None:
        """Install a nodedb in place of the last one. It stays out of the user's cache."""
        self.installer("uninstall", "nodedb")
        self.installer("install", "--cache-dir", self.directory / "cache", package, by_pip=by_pip)

    def missing_files(self) -> list[str]:
        """Return the files of the repository's packages that are not installed."""
        ours = [name for name in tracked_files() if name.partition("/")[0] in ("nodedb", *MOVED)]
        return [name for name in ours if not (self.site / moved_path(name)).is_file()]
