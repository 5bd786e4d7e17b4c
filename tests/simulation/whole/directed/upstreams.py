"""Tells which nodes have executed forwarded batches."""

import msgspec

from nodedb.pgwire.forwarded_session import ForwardedSession
from nodedb.session.peers.message import BatchBegin
from tests.simulation.whole.world import ROOT

_NOTES = ROOT / "executed"


def watch_upstreams() -> None:
    """Call it before nodes start."""
    take_request = ForwardedSession._take_request

    def noting(session, header):
        address = session._homes.members.address_of(session._node.node_id)
        with _NOTES.open("ab") as notes:
            notes.write(msgspec.json.encode((address.partition(":")[0], header)) + b"\n")
        return take_request(session, header)

    ForwardedSession._take_request = noting
    _NOTES.touch()


def executed(cluster) -> dict:
    """Return the headers of the batches since the last call, by the nodes that have had any."""
    nodes, found = {node.host: node for node in cluster.nodes}, {}
    for line in _NOTES.read_bytes().splitlines():
        host, header = msgspec.json.decode(line, type=tuple[str, BatchBegin])
        found.setdefault(nodes[host], []).append(header)
    _NOTES.write_bytes(b"")
    return found
