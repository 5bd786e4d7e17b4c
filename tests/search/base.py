"""The commit before a change, exported with its own tests so that a trial can run there.

Today's tests might fail there for what the change has added, and so hide a new fault.
"""

import site
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

from tests.search.trial import Tree

_COMMAND = "#!{python}\nimport runpy\nrunpy.run_module('nodedb', run_name='__main__')\n"


def resolve(repository: Path, name: str) -> str:
    """Return a commit's hash; "" if the repository lacks it."""
    command = ["git", "-C", repository, "rev-parse", "-q", "--verify", "--short", f"{name}^0"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def export(repository: Path, commit: str, folder: Path) -> Tree:
    """Unpack a commit into an empty folder, with a virtual environment of its own.

    That sees today's libraries but not today's source, because Python reads no ``.pth`` file in a
    folder that another one names. Unlike PYTHONPATH, it also holds for a child with a clean
    environment.
    """
    archive = subprocess.check_output(["git", "-C", repository, "archive", commit])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    prefix = folder / ".venv"
    venv.create(prefix, symlinks=True)
    libraries = Path(sysconfig.get_path("purelib", "venv", {"base": str(prefix)}))
    (libraries / "base.pth").write_text("\n".join((str(folder), *site.getsitepackages(), "")))
    (prefix / "postgres-18").symlink_to(Path(sys.prefix, "postgres-18"))
    python, command = prefix / "bin" / "python", prefix / "bin" / "nodedb"
    command.write_text(_COMMAND.format(python=python))
    command.chmod(0o755)
    return Tree(folder, python)
