"""When a peer counts as silent."""

import pytest

from nodedb.kv.leader.silent_peers import SILENT_SECONDS, SilentPeers
from tests.simulation.virtual_time import VirtualTime


@pytest.mark.parametrize("is_missed", [True, False])
def test_a_peer_whose_probes_were_lost_is_found_again(is_missed: bool) -> None:
    time, reachable = VirtualTime(), set()

    def probe(node_id: int) -> None:
        if node_id in reachable:
            peers.heard(node_id)

    peers = SilentPeers(time, probe, lambda _: is_missed)
    peers.doubt(2)
    time.run_until(time.now + SILENT_SECONDS + 1, bool)
    assert peers.is_silent(2) == is_missed
    reachable.add(2)
    time.run_until(time.now + 1, bool)
    assert not peers.is_silent(2)
