"""A Python that is too old gets one sentence, from the package and from the build backend."""

import ast
import subprocess
import sys
import tomllib

import pytest

from tests.lib.repository import ROOT, text_of

OLDEST = tomllib.loads(text_of("pyproject.toml"))["project"]["requires-python"].removeprefix(">=")
PRETEND = "import sys; sys.version_info = (3, {0}, 2); sys.version = '3.{0}.2 (main)'; "


@pytest.mark.parametrize("file", ["nodedb/__init__.py", "tools/wheel/backend.py"])
def test_one_sentence(file: str) -> None:
    minor = int(OLDEST.partition(".")[2]) - 1
    program = PRETEND.format(minor) + f"exec(open({file!r}).read())"
    command = [sys.executable, "-S", "-c", program]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    said = f"nodedb needs Python {OLDEST} or newer, but this is Python 3.{minor}.2.\n"
    assert (done.returncode, done.stderr) == (1, said)
    ast.parse(text_of(file), feature_version=(3, 6))
    assert "__future__" not in text_of(file)
