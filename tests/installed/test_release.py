"""``make release`` leaves three checked files in dist/, or nothing."""

import subprocess
import sys
from pathlib import Path

import pytest

from sql.release import RELEASE
from tests.deploy.chart import helm
from tests.installed.installing import commit_all, succeeds
from tests.lib.repository import copy_repository

COMMAND = sys.executable, "tools/release.py"


@pytest.mark.timeout(900)
def test_a_release(tmp_path: Path) -> None:
    helm()
    commit = commit_all(copy_repository(tmp_path))
    printed = succeeds(*COMMAND, cwd=tmp_path, PYTHONPATH=str(tmp_path), NODEDB_COMPILE="no")
    assert f"(commit {commit})" in printed
    made = sorted(file.name for file in (tmp_path / "dist").iterdir())
    assert made == [f"nodedb-{RELEASE}{end}" for end in ("-py3-none-any.whl", ".tar.gz", ".tgz")]


def test_a_chart_of_another_version_is_refused(source: Path) -> None:
    helm()
    chart = source / "deploy/chart/Chart.yaml"
    text = chart.read_text()
    try:
        chart.write_text(text.replace(RELEASE, "0.0.1"))
        done = subprocess.run(COMMAND, cwd=source, capture_output=True, text=True, check=False)
    finally:
        chart.write_text(text)
    assert done.returncode == 1
    assert done.stderr.startswith("release: the chart says")
    assert not list(source.glob("dist/*.tgz"))
