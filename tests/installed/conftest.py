"""One environment and one copy of the repository serve all tests that install nodedb.

The libraries come from the package index. WHEEL may name a wheel that is already built, such as a
compiled one. Whatever these tests build themselves is not compiled.
"""

import functools
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.installed.installing import Environment, build, commit_all
from tests.lib.repository import copy_repository


@pytest.fixture(scope="session")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Environment:
    return Environment(tmp_path_factory.mktemp("installed") / "venv")


@pytest.fixture(scope="session")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    copy = copy_repository(tmp_path_factory.mktemp("source"))
    commit_all(copy)
    return copy


@pytest.fixture(scope="session")
def package(source: Path) -> Callable[[str], object]:
    """Gives what an installer takes for a ``wheel``, an ``sdist`` or ``git``."""

    @functools.cache
    def of_kind(kind: str) -> object:
        if kind == "git":
            return f"git+{source.as_uri()}"
        if kind == "wheel" and (wheel := os.environ.get("WHEEL")):
            return Path(wheel).resolve()
        return build(source, kind)

    return of_kind
