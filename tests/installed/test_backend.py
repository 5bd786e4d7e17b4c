"""The build backend, on a project of ours with one module: the whole takes minutes to compile."""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.installed.installing import build, commit_all

ROOT = Path(__file__).parents[2]
FILES = (
    "pyproject.toml",
    "setup.py",
    "MANIFEST.in",
    "README.md",
    "LICENSE",
    ".gitignore",
    "tools/wheel/backend.py",
    "tools/wheel/relocation.py",
    "cluster/__init__.py",
    "sql/__init__.py",
    "sql/release.py",
    "nodedb/__init__.py",
    "nodedb/starting.py",
    "nodedb/runtime/commit.py",
    "nodedb/runtime/commit.txt",
    "nodedb/runtime/__init__.py",
    "nodedb/runtime/version.py",
)
NO_COMPILER = {"CC": "no-such-compiler"}


@pytest.fixture
def project(tmp_path: Path) -> Path:
    for name in FILES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "tools/wheel/compiled.txt").write_text("# One.\n\nnodedb/runtime/version.py\n")
    return tmp_path


def hook(project: Path, call: str, **variables: str) -> str:
    """Return what a function of the backend returns, or the last line of its failure."""
    own = {"PYTHONPATH": "tools/wheel", "NODEDB_COMPILE": "", "NODEDB_OPT_LEVEL": "0"}
    done = subprocess.run(
        [sys.executable, "-c", f"import backend; print(backend.{call})"],
        cwd=project,
        env=os.environ | own | variables,
        capture_output=True,
        text=True,
        check=False,
    )
    return (done.stderr if done.returncode else done.stdout).splitlines()[-1]


def build_of(project: Path, wheel: str) -> str:
    """Return what the code in a wheel says of itself."""
    with zipfile.ZipFile(project / "dist" / wheel) as archive:
        archive.extractall(project / wheel)
    question = "from nodedb.runtime.version import describe_build; print(describe_build())"
    said = subprocess.check_output([sys.executable, "-c", question], cwd=project / wheel, text=True)
    return said.strip().partition(", ")[2]


def test_with_a_compiler_and_then_without(project: Path) -> None:
    if hook(project, "is_compiling()") == "False":
        pytest.skip("there is no C compiler, or Python's headers are missing")
    assert "'mypy>=" in hook(project, "get_requires_for_build_wheel()")
    assert "mypy" not in hook(project, "get_requires_for_build_editable()")
    assert hook(project, "build_editable('dist')").endswith("-py3-none-any.whl")
    assert build_of(project, hook(project, "build_wheel('dist')")) == "compiled"
    plain = hook(project, "build_wheel('dist')", NODEDB_COMPILE="no")
    assert plain.endswith("-py3-none-any.whl")
    assert build_of(project, plain) == "not compiled"


def test_without_a_compiler_the_source_runs(project: Path) -> None:
    assert hook(project, "get_requires_for_build_wheel()", **NO_COMPILER) == "[]"
    assert build_of(project, hook(project, "build_wheel('dist')", **NO_COMPILER)) == "not compiled"


@pytest.mark.parametrize(
    ("wish", "message"), [("yes", "needs a C compiler"), ("1", "may be yes, no or auto")]
)
def test_a_wish_that_cannot_be_met_ends_the_build(project: Path, wish: str, message: str) -> None:
    assert message in hook(project, "build_wheel('dist')", NODEDB_COMPILE=wish, **NO_COMPILER)


def commit_in(wheel: Path) -> str:
    with zipfile.ZipFile(wheel) as archive:
        return archive.read("nodedb/runtime/commit.txt").decode().strip()


def test_a_wheel_from_a_source_distribution_knows_the_commit(project: Path) -> None:
    commit = commit_all(project)
    subprocess.run(["tar", "-xf", build(project, "sdist"), "-C", project / "dist"], check=True)
    (unpacked,) = project.glob("dist/*/setup.py")
    assert commit_in(build(unpacked.parent, "wheel")) == commit
    (project / "sql/new.py").touch()
    assert commit_in(build(project, "wheel")) == f"{commit}, modified"


def test_the_context_of_an_image_builds_and_knows_the_commit(project: Path) -> None:
    commit = commit_all(project)
    context = project / "build/context"
    for name in re.findall(r"^!(.*)", (ROOT / ".dockerignore").read_text("utf-8"), re.MULTILINE):
        (context / name).parent.mkdir(parents=True, exist_ok=True)
        if (project / name).exists():
            subprocess.run(["cp", "-R", project / name, context / name], check=True)
    assert commit_in(build(context, "wheel")) == f"{commit}, not checked for changes"


@pytest.mark.parametrize(
    ("statuses", "chosen"),
    [
        ({"python3": 0, "python3.11": 0, "python3.14": 0}, "python3.14"),
        ({"python3": 0, "python3.11": 0, "python3.14": 127}, "python3.11"),
        ({"python3.11": 0, "python3.12": 0}, "python3.11"),
        ({"python3": 0}, "python3"),
        ({"python3": 1}, ""),
    ],
)
def test_the_newest_interpreter_that_runs_is_taken(
    tmp_path: Path, statuses: dict[str, int], chosen: str
) -> None:
    for name, status in statuses.items():
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {status}\n")
        (tmp_path / name).chmod(0o755)
    script, path = ROOT / "tools/newest-python", {"PATH": str(tmp_path)}
    done = subprocess.run([script], env=path, capture_output=True, text=True, check=False)
    assert (done.stdout.strip(), done.returncode) == (chosen, 0 if chosen else 1)
