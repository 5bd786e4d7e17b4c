"""The README's first command, in a fresh copy of the repository."""

import sys
from pathlib import Path

import pytest

from tests.lib.console_pages import unserved
from tests.lib.repository import copy_repository
from tests.manual.page import blocks_of
from tests.manual.reader import reading


@pytest.mark.timeout(900)
@pytest.mark.usefixtures("needs_psql")
def test_make_run_serves_psql_and_the_console(tmp_path: Path) -> None:
    (run,) = blocks_of("README.md")[0].steps()
    with reading(tmp_path, wait_seconds=600, has_nodedb=False) as reader:
        copy_repository(reader.directory)
        reader.type(f"{run.typed} &")
        reader.type(f"{sys.executable} -m nodedb node ready --local --wait --timeout 500")
        assert reader.type("psql -At -h 127.0.0.1 -p 6432 -U nodedb -c 'SELECT 6 * 7'") == "42\n"
        assert unserved(f"http://127.0.0.1:{reader.port(6480)}") == {}
