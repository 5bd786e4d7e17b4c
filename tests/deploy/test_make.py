"""What ``make run`` and ``make setup`` install, in either order; the installers only take notes."""

import os
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

from tests.deploy.conftest import ROOT

_NOTING = '#!/bin/sh\necho "${0##*/} $*" >>calls\n'


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    if shutil.which("make") is None or not (ROOT / "Makefile").exists():
        pytest.skip("make or the Makefile is not here")
    (tmp_path / "tools").mkdir()
    for name in ("Makefile", "pyproject.toml", "tools/install"):
        shutil.copy2(ROOT / name, tmp_path / name)
    (tmp_path / ".venv/bin").mkdir(parents=True)
    for name in ("python", "nodedb"):
        (tmp_path / ".venv/bin" / name).write_text(_NOTING)
        (tmp_path / ".venv/bin" / name).chmod(0o755)
    return tmp_path


def installed_by(checkout: Path, target: str) -> list[str]:
    calls = checkout / "calls"
    calls.write_text("")
    environment = {"PATH": os.environ["PATH"]}
    command = ["make", target, "PYTHON=false"]
    subprocess.run(command, cwd=checkout, env=environment, check=True, capture_output=True)
    return [line.split()[-1] for line in calls.read_text().splitlines() if "--editable" in line]


@pytest.mark.parametrize(
    ("behaviour", "installers"),
    [
        ("", ["uv"]),
        ('case "$*" in *"config list") echo "global.index-url=x";; esac', ["pip"]),
        ('test "$2" != uv', ["uv", "pip"]),
    ],
    ids=["by default", "pip has an index of its own", "uv fails"],
)
def test_which_installer_works(checkout: Path, behaviour: str, installers: list[str]) -> None:
    (checkout / ".venv/bin/python").write_text(f"{_NOTING}{behaviour}\n")
    installed_by(checkout, "run")
    calls = (checkout / "calls").read_text().splitlines()
    assert [line.split()[2] for line in calls if "--editable" in line] == installers


def test_run_installs_no_tools_of_development(checkout: Path) -> None:
    assert installed_by(checkout, "run") == ["."]
    assert "nodedb start --store node-data" in (checkout / "calls").read_text()
    assert installed_by(checkout, "run") == []
    assert installed_by(checkout, "test") == [".[dev]"]
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    tools = ("django", "mypy", "testcontainers", "pytest", "ruff", "moto", "hypothesis", "types-")
    assert not [each for each in project["dependencies"] if each.lower().startswith(tools)]


def test_setup_has_all_that_run_needs(checkout: Path) -> None:
    assert installed_by(checkout, "setup") == [".[dev]"]
    assert installed_by(checkout, "run") == []
    os.utime(checkout / ".venv/.runnable", (0, 0))  # as after a change of pyproject.toml
    assert installed_by(checkout, "run") == ["."]
