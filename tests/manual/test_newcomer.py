"""A newcomer's way by the manual alone, with a real installation."""

import shlex
import shutil
from pathlib import Path

import pytest

from tests.deploy.commands import commands_for
from tests.lib.repository import copy_repository
from tests.manual.page import blocks_of
from tests.manual.reader import reading

pytestmark = pytest.mark.timeout(2400)
IMPORT_ALL = """
import importlib, pkgutil, nodedb
for module in pkgutil.walk_packages(nodedb.__path__, "nodedb."):
    if module.name not in ("nodedb.__main__", "nodedb.pytest_plugin"):
        importlib.import_module(module.name)
"""
"""Shows that each command's modules find what they import."""


@pytest.mark.parametrize("may_compile", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_from_pip_install_to_a_restored_second(tmp_path: Path, may_compile: bool) -> None:
    if shutil.which("psql") is None:
        pytest.skip("psql is not installed")
    install, start = blocks_of("README.md")[2:4]
    by_pip, ask_build = commands_for("test_from_pip_install_to_a_restored_second")
    assert by_pip == install.steps()[-1].typed, "the page on installing does as the README"
    # Where there is a compiler, installing compiles for minutes.
    with reading(tmp_path, wait_seconds=1800, has_nodedb=False) as reader:
        copy_repository(reader.directory)
        if not may_compile:
            reader.type("export NODEDB_COMPILE=no PIP_COMPILE=no")
        reader.do(install)
        installed = reader.directory / "venv"
        assert reader.type("command -v nodedb").strip() == str(installed / "bin/nodedb")
        assert not list(installed.glob("bin/pytest")), "running needs no tools of tests"
        listed = {line.split("==")[0] for line in reader.type("pip freeze").lower().splitlines()}
        assert not {"pytest", "mypy", "django", "moto"} & listed
        # Nothing but what was installed is left to run.
        for package in ("nodedb", "sql", "cluster"):
            shutil.rmtree(reader.directory / package)
        build = reader.type(ask_build)
        print(build)
        assert may_compile or "not compiled" in build
        reader.type(f"python -c {shlex.quote(IMPORT_ALL)}")
        reader.do(start)
        steps = blocks_of("docs/tutorials/first_steps.md")
        assert any("--at" in block.text for block in steps)
        assert all(block.is_run and not block.marks for block in steps)
        for block in steps:
            reader.do(block)
