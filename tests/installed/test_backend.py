"""The build backend, on a project of ours with one module: the whole takes minutes to compile."""

import os
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
FILES = (
    "pyproject.toml",
    "setup.py",
    "MANIFEST.in",
    "README.md",
    "LICENSE",
    "tools/wheel/backend.py",
    "nodedb/__init__.py",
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


def test_source_archives_and_images_have_what_a_build_needs(project: Path) -> None:
    needed = {"setup.py", "tools/wheel/backend.py", "tools/wheel/compiled.txt"}
    with tarfile.open(project / "dist" / hook(project, "build_sdist('dist')")) as archive:
        assert needed <= {name.partition("/")[2] for name in archive.getnames()}
    admitted = (ROOT / ".dockerignore").read_text(encoding="utf-8").split()
    lines = (ROOT / "deploy/Dockerfile").read_text(encoding="utf-8").splitlines()
    copied = [word for line in lines if line.startswith("COPY") for word in line.split()[1:-1]]
    for name in needed:
        assert any(name.startswith(path) and f"!{path}" in admitted for path in copied), name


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
