"""The gate notices a test function that has not run, and a skipped test fails a stage."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.lib import census
from tests.lib.repository import ROOT

pytestmark = pytest.mark.thorough

_CONFTEST = """
from pathlib import Path
from tests.lib import costs, no_skips

def pytest_configure(config):
    config.pluginmanager.register(costs.CostRecorder(Path("records")))
    config.pluginmanager.register(no_skips.NoSkips())
"""


def run(folder: Path, *files: str, options: tuple[str, ...] = ()) -> tuple[int, str]:
    (folder / "conftest.py").write_text(_CONFTEST)
    (folder / "tests").mkdir(exist_ok=True)
    for number, text in enumerate(files):
        (folder / f"tests/test_{number}.py").write_text(f"import pytest\n{text}")
    command = [sys.executable, "-m", "pytest", "-q", "-W", "ignore", *options]
    environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout


@pytest.mark.parametrize(
    ("chosen", "status", "counts"),
    [("test", 0, "3 executed"), ("not 2", 0, "3 executed"), ("not plain", 1, "2 executed")],
)
def test_the_census_counts_functions(tmp_path: Path, capsys, chosen, status, counts) -> None:
    text = (
        "def test_plain(): pass\n"
        "@pytest.mark.parametrize('n', [1, 2])\n"
        "def test_sweep(n): pass\n"
        "@pytest.mark.xfail(strict=True)\n"
        "def test_expected(): assert False\n"
        "def test_excused(): pytest.skip('needs root')\n"
    )
    (tmp_path / "collected").write_text(run(tmp_path, text, options=("--collect-only",))[1])
    run(tmp_path, text, options=("-k", chosen))
    assert census.main(tmp_path / "collected", tmp_path / "records") == status
    said = capsys.readouterr().out
    assert said.endswith(f"4 test functions collected, {counts}, 1 not possible on this machine\n")
    assert ("no stage runs it: tests/test_0.py::test_plain" in said) == bool(status)


def test_a_skip_without_an_excuse_fails_the_census(tmp_path: Path) -> None:
    text = "def test_a(): pytest.skip('no psql')"
    (tmp_path / "collected").write_text(run(tmp_path, text, options=("--collect-only",))[1])
    run(tmp_path, text)
    assert census.main(tmp_path / "collected", tmp_path / "records") == 1


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("def test_a(): pass\ndef test_b(): pytest.skip('no psql')", "test_b: no psql"),
        ("pytest.importorskip('absent')", "could not import 'absent'"),
        ("def test_a(): pytest.skip('needs root')", "no test has run"),
        ("def test_a(): pass\ndef test_b(): pytest.skip('needs root')", ""),
    ],
)
def test_a_skip_needs_an_excuse(tmp_path: Path, text: str, complaint: str) -> None:
    others = ["def test_other(): pass"] if "absent" in text else []
    status, said = run(tmp_path, text, *others)
    assert status == bool(complaint)
    assert complaint in said
