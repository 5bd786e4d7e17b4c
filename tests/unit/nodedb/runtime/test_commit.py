"""Each kind of copy knows its commit, or says what it does not know."""

import runpy
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.lib.repository import ROOT

MODULE = "nodedb/runtime/commit.py"


def git(folder: Path, *words: str) -> str:
    author = "-c", "user.name=test", "-c", "user.email=test@example.com"
    return subprocess.check_output(["git", *author, *words], cwd=folder, text=True).strip()


def described(folder: Path) -> str:
    return runpy.run_path(str(folder / MODULE))["describe_commit"]()


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    (tmp_path / MODULE).parent.mkdir(parents=True)
    for name in (MODULE, "nodedb/runtime/commit.txt", ".gitattributes"):
        shutil.copy(ROOT / name, tmp_path / name)
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "All"]):
        git(tmp_path, *words)
    return tmp_path


def test_a_checkout(checkout: Path) -> None:
    commit = git(checkout, "rev-parse", "HEAD")
    (checkout / "values.yaml").touch()
    assert described(checkout) == commit
    (checkout / "nodedb/new.py").touch()
    assert described(checkout) == f"{commit}, modified"


def test_an_archive(checkout: Path) -> None:
    git(checkout, "archive", "--prefix=unpacked/", "--output=all.tar", "HEAD")
    subprocess.run(["tar", "-xf", "all.tar"], cwd=checkout, check=True)
    assert described(checkout / "unpacked") == git(checkout, "rev-parse", "HEAD")


def test_a_copy_inside_another_repository(checkout: Path) -> None:
    shutil.copytree(checkout / "nodedb", checkout / "vendor/nodedb")
    assert described(checkout / "vendor") == "unknown"


@pytest.mark.parametrize("first", ["status", "pack-refs --all", "checkout -q --detach"])
def test_without_git(checkout: Path, first: str, monkeypatch: pytest.MonkeyPatch) -> None:
    git(checkout, *first.split())
    commit = git(checkout, "rev-parse", "HEAD")
    monkeypatch.setenv("PATH", "")
    assert described(checkout) == f"{commit}, not checked for changes"
