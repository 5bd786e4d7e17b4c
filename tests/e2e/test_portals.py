"""Portals and cursors are one thing: whoever reads or moves one finds it where it stands."""

import json

import pytest

from tests.e2e import portals
from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(120)


def test_portals_go_as_in_postgresql(node: NodeProcess) -> None:
    expected = json.loads(portals.RECORDED.read_text())
    assert all(script in expected for script in portals.SCRIPTS), "record them again"
    different = {}
    for script, answers in expected.items():
        found = portals.play(node.host, node.port, script)
        if found != answers:
            different[script] = found, answers
    assert not different
