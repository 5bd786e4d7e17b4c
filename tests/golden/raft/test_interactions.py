"""Raft as a transcript: verbs above ``---``, what the nodes do below. See ``raft_script``.

``GOLDEN_REWRITE=1`` records; review the diff like code. The properties of figure 3 of the paper
are checked in every cycle of every script.
"""

import os
from pathlib import Path

import pytest
from raft_script import run_script

SCRIPTS = sorted(Path(__file__).parent.glob("*.golden"))


@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.stem)
def test_script(path: Path) -> None:
    recorded = path.read_text(encoding="utf-8")
    actual = run_script(recorded)
    if os.environ.get("GOLDEN_REWRITE") == "1":
        path.write_text(actual, encoding="utf-8")
    assert actual == recorded, f"{path.name} differs: GOLDEN_REWRITE=1, then read the diff"
