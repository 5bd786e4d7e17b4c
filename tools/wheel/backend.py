"""The build backend: setuptools', run on a prepared copy of the source.

The copy is stamped with its commit. For a wheel, ``sql`` and ``cluster`` are moved below ``nodedb``
(ADR 0167), and the modules of ``compiled.txt`` are compiled (ADR 0063). ``NODEDB_COMPILE`` is
``yes``, ``no``, or by default ``auto``: where a C compiler and Python's headers are. Editable
installs use the checkout as it is, and need nothing but setuptools.

pip imports this module before it looks at ``requires-python``, so an old Python has to parse it.
"""

import sys

if sys.version_info < (3, 11):  # noqa: UP036
    sys.exit(
        "nodedb needs Python 3.11 or newer, but this is Python " + sys.version.split()[0] + "."
    )

import contextlib
import os
import runpy
import shlex
import shutil
import subprocess
import sysconfig
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import relocation
from setuptools import build_meta
from setuptools.build_meta import (
    build_editable,
    get_requires_for_build_editable,
    get_requires_for_build_sdist,
    prepare_metadata_for_build_editable,
    prepare_metadata_for_build_wheel,
)

__all__ = [
    "build_editable",
    "build_sdist",
    "build_wheel",
    "get_requires_for_build_editable",
    "get_requires_for_build_sdist",
    "get_requires_for_build_wheel",
    "prepare_metadata_for_build_editable",
    "prepare_metadata_for_build_wheel",
]

COMPILER = "mypy>=2.5,<2.6"
"""One minor release: the next may compile the same source to something else, or refuse it."""
FOLDERS = ("nodedb", *relocation.MOVED, "tools/wheel")
FILES = ("pyproject.toml", "setup.py", "MANIFEST.in", "README.md", "LICENSE")

Settings = dict[str, Any] | None


def get_requires_for_build_wheel(config_settings: Settings = None) -> list[str]:
    """Return mypyc and what the node imports, whose types it compiles by; nothing without it."""
    if not is_compiling():
        return []
    project = tomllib.loads(Path("pyproject.toml").read_text(encoding="utf-8"))["project"]
    return [COMPILER, *project["dependencies"]]


def build_wheel(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None
) -> str:
    """Build a wheel. Metadata that were prepared in the checkout would list its three packages."""
    target = os.path.abspath(wheel_directory)
    compiled = map(relocation.moved_path, sources() if is_compiling() else ())
    os.environ["NODEDB_MYPYC_SOURCES"] = " ".join(compiled)
    with _in_a_copy():
        relocation.relocate(Path())
        project = Path("pyproject.toml")
        text = project.read_text(encoding="utf-8").replace(
            'attr = "', f'attr = "{relocation.PREFIX}'
        )
        project.write_text(text, encoding="utf-8")
        return build_meta.build_wheel(target, config_settings)


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    """Build a source distribution, which has the layout of the checkout."""
    target = os.path.abspath(sdist_directory)
    with _in_a_copy():
        return build_meta.build_sdist(target, config_settings)


@contextlib.contextmanager
def _in_a_copy() -> Iterator[None]:
    """Work in a new copy of the source, so that nothing of an earlier build gets in."""
    commit = runpy.run_path(os.path.abspath("nodedb/runtime/commit.py"))
    described = commit["describe_commit"]()
    ignore = shutil.ignore_patterns("__pycache__", "*.so")
    with tempfile.TemporaryDirectory(prefix="nodedb-build-") as copy:
        for folder in FOLDERS:
            shutil.copytree(folder, Path(copy, folder), ignore=ignore)
        for file in filter(os.path.exists, FILES):
            shutil.copy(file, copy)
        Path(copy, "nodedb/runtime/commit.txt").write_text(f"{described}\n", encoding="utf-8")
        with contextlib.chdir(copy):
            yield


def sources() -> list[str]:
    """Return the files to compile."""
    lines = Path(__file__).with_name("compiled.txt").read_text(encoding="utf-8").splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def is_compiling() -> bool:
    """Tell whether the wheel is to be compiled; ends the build if it has to be and cannot."""
    wish = os.environ.get("NODEDB_COMPILE") or "auto"
    if wish not in ("yes", "no", "auto"):
        raise SystemExit(f"NODEDB_COMPILE is {wish!r}: it may be yes, no or auto")
    if wish == "no":
        return False
    is_possible = _has_compiler()
    if wish == "yes" and not is_possible:
        raise SystemExit("NODEDB_COMPILE=yes needs a C compiler and Python's headers")
    return is_possible


def _has_compiler() -> bool:
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")
    command = [*compiler, "-I", sysconfig.get_path("include"), "-fsyntax-only", "-x", "c", "-"]
    try:
        tried = subprocess.run(
            command, input=b"#include <Python.h>\n", capture_output=True, check=False
        )
    except OSError:
        return False
    return tried.returncode == 0
