"""The build backend: setuptools', which compiles the modules of ``compiled.txt`` into a wheel.

``NODEDB_COMPILE`` is ``yes``, ``no``, or by default ``auto``: where a C compiler and Python's
headers are. Editable installs are never compiled, and need nothing but setuptools (ADR 0063).
"""

import os
import shlex
import shutil
import subprocess
import sysconfig
import tomllib
from pathlib import Path
from typing import Any

from setuptools import build_meta
from setuptools.build_meta import (
    build_editable,
    build_sdist,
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
WORK = Path("build/wheel")
"""Where ``setup.py`` builds."""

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
    """Build the wheel from nothing: a module of an earlier build would hide its source."""
    shutil.rmtree(WORK, ignore_errors=True)
    os.environ["NODEDB_MYPYC_SOURCES"] = " ".join(sources() if is_compiling() else ())
    return build_meta.build_wheel(wheel_directory, config_settings, metadata_directory)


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
