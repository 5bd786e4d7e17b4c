"""A budget of time leaves tests out but hides no failure."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.lib.repository import ROOT

pytestmark = pytest.mark.thorough

_CONFTEST = """
import pathlib, types
from tests.lib import budget, costs, no_skips

budget.time = clock = types.SimpleNamespace(now=1.0, monotonic=lambda: clock.now)

def pytest_configure(config):
    config.pluginmanager.register(budget.Budget(100, 180))
    config.pluginmanager.register(costs.CostRecorder(pathlib.Path("records")))
    config.pluginmanager.register(no_skips.NoSkips())
"""
_HEAD = "import pytest\nfrom tests.lib.budget import time as clock\n"


def run(folder: Path, *files: str) -> tuple[int, str]:
    """Run test files under a clock that they move themselves."""
    (folder / "conftest.py").write_text(_CONFTEST)
    for number, text in enumerate(files):
        (folder / f"test_{number}.py").write_text(_HEAD + text)
    command = [sys.executable, "-m", "pytest", "-q", "-p", "pytest_timeout", "-W", "ignore"]
    environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout


def test_only_marked_tests_begin_when_the_time_is_up(tmp_path: Path) -> None:
    status, said = run(
        tmp_path,
        "def test_long(): clock.now += 101\n"
        "def test_late(): assert False\n"
        "@pytest.mark.every_run\n"
        "def test_needed(): pass\n",
    )
    assert status == 0
    assert "2 passed, 1 unreached" in said
    assert '::test_late", "unreached"' in (tmp_path / "records").read_text()


@pytest.mark.parametrize(("own_limit", "outcome"), [(281, "1 unreached"), (279, "1 failed")])
def test_a_long_test_begins_only_if_it_has_its_time(tmp_path: Path, own_limit, outcome) -> None:
    _, said = run(
        tmp_path,
        "def test_first(): pass\n"
        f"@pytest.mark.timeout({own_limit})\n"
        f"def test_long(): clock.now += {own_limit}; pytest.fail('timeout')\n",
    )
    assert outcome in said
