"""A client that cannot be installed fails CI; a developer's run goes on without it."""

import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("is_required", [False, True])
def test_duckdb_cannot_be_installed(tmp_path: Path, *, is_required: bool) -> None:
    python, target = tmp_path / "bin" / "python", tmp_path / "duckdb-client"
    python.parent.mkdir()
    python.write_text(f"#!/bin/sh\nmkdir {target}; echo no wheel; exit 1\n")
    python.chmod(0o755)
    command = ["make", f"VENV={tmp_path}", f"--assume-old={tmp_path}/.installed", str(target)]
    command.append(f"DUCKDB_REQUIRED={'1' if is_required else ''}")
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "no wheel" in done.stdout
    assert bool(done.returncode) == is_required
    assert not target.exists()
