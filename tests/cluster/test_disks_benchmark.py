"""``bench.disks`` runs, and measures something. Its times are not judged here."""

import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from bench.disks.__main__ import main
from bench.disks.figures import Figure
from bench.disks.setup import POSTGRESQL
from bench.servers import Unavailable, find_program

pytestmark = pytest.mark.distribution("auto")


@pytest.fixture
def run(capsys):
    """Return what runs a part, and returns the node's figures by their names."""
    try:
        find_program(str(POSTGRESQL / "postgres"))
    except Unavailable as error:
        pytest.skip(str(error))

    def run_part(*arguments: str) -> dict[str, float]:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder).chmod(0o755)  # PostgreSQL runs as another user.
            status = main([*arguments, "--folder", folder])
        printed = capsys.readouterr().out
        print(printed)
        assert status == int("MISSED" in printed)
        assert "unknown" not in printed
        figures = re.findall(r"^ +(\S.*?) {2,}(-?[\d,.]+)(?: |$)", printed, re.M)
        return {name: float(value.replace(",", "")) for name, value in figures}

    return run_part


def test_a_figure_is_judged_by_its_target():
    values = 1, 2, 3, None
    assert [Figure("", n, at_most=2).is_missed for n in values] == [False, False, True, True]
    assert [Figure("", n, at_least=2).is_missed for n in values] == [True, False, False, True]
    assert not any(Figure("", n).is_missed for n in values)


@pytest.mark.soak
def test_flushes_are_counted(run):
    """The simulation counts them in ``test_flush_counts.py``."""
    found = run("flushes", "--scale", "0.05")
    assert found["16 writing: commits a second"] > 0
    assert 0 < found["flushes for 10,000 serial values by COPY"] <= 30
    assert "until the listener has it" in found


@pytest.mark.soak
def test_light_sessions_are_timed_beside_heavy_writers(run):
    """The simulation times them in ``test_limited_writes.py``."""
    found = run("writes", "--scale", "0.03")
    assert found["8 heavy writers: updates a second"] > 0
    assert found["longest write of a light session, ms"] > 0


@pytest.mark.soak
def test_space_is_measured(run):
    """The simulation measures it in ``test_space.py`` and ``test_compressed_values.py``."""
    found = run("space", "documents", "--scale", "0.02", "--sizes", "12")
    assert 4000 < found["a jsonb of 50 kB, bytes"] < 25_000
    assert found["a row with a uuid key and three indexes, bytes"] > 300
    assert found["12 kB: all rows"] > 0


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_the_rows_are_cold(run):
    """``test_cold_rows.py`` and ``test_shown_reads.py`` count such reads with fewer rows."""
    found = run("reads", "cold", "--scale", "0.6")
    assert 2 < found["a cold point read, kB"] <= 40
    assert 0.9 < found["a cold scan, times its table"] <= 1.5
    assert found["read by all nodes, MB"] > 10


@pytest.mark.soak
@pytest.mark.docker
@pytest.mark.timeout(900)
def test_the_container_is_charged_for_the_page_cache(run):
    """The unit tests in ``test_node_memory.py`` check how a node reads its container's limits."""
    if subprocess.run("docker info", shell=True, capture_output=True, check=False).returncode:
        pytest.skip("no Docker engine answers")
    found = run("memory", "--scale", "0.01", "--seconds", "2")
    assert found["errors in 2 s"] == 0
    assert found["most page cache charged to the container, MiB"] > 25
