"""The packages of a commit or of the working tree, compiled once and then kept."""

import hashlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[2]
CACHE = ROOT / "build" / "instructions"
PACKAGES = ("nodedb", "sql", "cluster")
_INPUTS = (*PACKAGES, "tools/wheel", "setup.py", "pyproject.toml")


def _git(*arguments: str, **variables: str) -> bytes:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, env=os.environ | variables)


def _working_tree() -> str:
    """Return a tree with the changes that are not committed. Git's own index stays as it is."""
    with tempfile.TemporaryDirectory() as folder:
        index = {"GIT_INDEX_FILE": f"{folder}/index"}
        _git("read-tree", "HEAD", **index)
        _git("add", "--all", *_INPUTS, **index)
        return _git("write-tree", **index).decode().strip()


def place_of(tree: str, *, is_compiled: bool) -> Path:
    """Commits that differ only in tests or documents share a build."""
    digest = hashlib.sha256(_git("ls-tree", tree, *_INPUTS) + sys.version.encode()).hexdigest()
    return CACHE / f"{'compiled' if is_compiled else 'source'}-{digest[:12]}"


def build(commit: str | None, *, is_compiled: bool) -> Path:
    """Return a folder with the packages. They use the libraries of this interpreter."""
    if commit is None and not is_compiled:
        return ROOT
    tree = commit or _working_tree()
    place = place_of(tree, is_compiled=is_compiled)
    if not place.exists():
        print(f"building {commit or 'the working tree'} in {place}", file=sys.stderr)
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as folder:
            subprocess.run(["tar", "-x", "-C", folder], input=_git("archive", tree), check=True)
            wishes = {"NODEDB_COMPILE": "yes" if is_compiled else "no", "NODEDB_OPT_LEVEL": "2"}
            install = [sys.executable, "-m", "pip", "--disable-pip-version-check", "install", "-q"]
            install += ["--no-deps", "--no-build-isolation", "--target", "installed", "."]
            subprocess.run(install, cwd=folder, env=os.environ | wishes, check=True)
            Path(folder, "installed").rename(place)
    return place
