"""A newcomer's way by the manual alone, with a real installation."""

import shutil
from pathlib import Path

import pytest

from tests.lib.repository import copy_repository
from tests.manual.page import blocks_of
from tests.manual.reader import reading

pytestmark = [pytest.mark.slow, pytest.mark.timeout(2400)]


def test_from_pip_install_to_a_restored_second(tmp_path: Path) -> None:
    if shutil.which("psql") is None:
        pytest.skip("psql is not installed")
    install, start = blocks_of("README.md")[2:4]
    # Where there is a compiler, installing compiles for minutes.
    with reading(tmp_path, wait_seconds=1800, has_nodedb=False) as reader:
        copy_repository(reader.directory)
        reader.do(install)
        installed = reader.directory / "venv"
        assert reader.type("command -v nodedb").strip() == str(installed / "bin/nodedb")
        assert not list(installed.glob("bin/pytest")), "running needs no tools of tests"
        # Nothing but what was installed is left to run.
        for package in ("nodedb", "sql", "cluster"):
            shutil.rmtree(reader.directory / package)
        print(reader.type("nodedb version --build"))
        reader.do(start)
        steps = blocks_of("docs/tutorials/first_steps.md")
        assert any("--at" in block.text for block in steps)
        assert all(block.is_run and not block.marks for block in steps)
        for block in steps:
            reader.do(block)
