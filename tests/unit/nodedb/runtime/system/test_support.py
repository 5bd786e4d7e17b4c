"""An unsupported platform gets one sentence, and other programs' tests do not notice nodedb."""

import subprocess
import sys

import pytest

WINDOWS = """
import asyncio, os, socket, subprocess, sys, tempfile, concurrent.futures.thread
sys.platform = "win32"
sys.modules.update(dict.fromkeys(["fcntl", "resource", "uvloop", "termios", "pwd", "grp"]))
del socket.AF_UNIX, os.sysconf
"""
NARROW = "import sys; sys.maxsize = (1 << 31) - 1\n"
COMMAND = "from nodedb.cli.main import main; main(['version'])"
START = "import nodedb; nodedb.start()"
CAUGHT = """
import nodedb.embedded, nodedb.testing
try:
    nodedb.testing.Databases()
except nodedb.embedded.NodeNotStarted as error:
    sys.exit(str(error))
"""


def run(script, **named):
    command = [sys.executable, "-c", script]
    return subprocess.run(command, capture_output=True, text=True, check=False, **named)


@pytest.mark.parametrize(
    ("platform", "use", "sentence"),
    [
        (WINDOWS, COMMAND, "Windows is not supported"),
        (WINDOWS, START, "Windows is not supported"),
        (WINDOWS, CAUGHT, "Windows is not supported"),
        (NARROW, COMMAND, "a 32-bit Python is not supported"),
    ],
    ids=["command", "start", "caught", "32 bits"],
)
def test_one_sentence(platform, use, sentence):
    done = run(platform + use)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (1, "", 1), done.stderr
    assert done.stderr.startswith(f"nodedb: {sentence}")


def test_only_the_tests_that_use_the_plugin_fail(tmp_path):
    (tmp_path / "test_it.py").write_text("def test_other(): pass\ndef test_it(nodedb_url): pass")
    # The disguise comes before the plugin is loaded, but after pytest has chosen by the platform.
    script = f"""
import os, pytest
class Disguise:
    def pytest_sessionstart(self, session):
        exec({WINDOWS!r})
        session.config.pluginmanager.import_plugin("nodedb.pytest_plugin")
os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
pytest.main(["-q"], plugins=[Disguise()])
"""
    output = run(script, cwd=tmp_path).stdout
    assert "1 passed, 1 error" in output
    assert "_\nnodedb: Windows is not supported" in output
