"""Frames in both directions of one connection, between real transports on loopback."""

import uvloop

from cluster.transport import methods
from cluster.transport.api import Duplex
from tests.unit.cluster.transport.nodes import Node, eventually, running


class Recorder:
    """Owns a duplex, and notes what happens to it."""

    is_idle = True

    def __init__(self, duplex: Duplex) -> None:
        self.send = duplex.send_duplex
        self.frames: list[bytes] = []
        self.losses: list[bool] = []

    def on_frame(self, payload: bytes) -> None:
        self.frames.append(payload)

    def on_lost(self, reason: str, *, was_connected: bool) -> None:
        assert reason
        self.losses.append(was_connected)


def duplex(node: Node, other: Node) -> Recorder:
    node.transport.own_duplex = Recorder
    owner = node.transport.duplex_with(other.identity.node_id, other.address)
    assert isinstance(owner, Recorder)
    return owner


def test_both_sides_share_a_connection_and_hear_of_its_end() -> None:
    async def main() -> None:
        one, two = Node(1), Node(2)
        async with running(one, two):
            near = duplex(one, two)
            near.send(b"too early")
            await eventually(lambda: near.frames == [b""])
            far = duplex(two, one)
            sent = [b"a", bytes(3_000_000), b"b"]
            for payload in sent:
                near.send(payload)
                far.send(payload)
            await eventually(lambda: near.frames[1:] == far.frames == sent)
            assert len(one.transport.connections) == 1
            await two.transport.close()
            await eventually(lambda: near.losses == far.losses == [True])
            again = duplex(one, two)
            again.send(b"to nobody")
            await eventually(lambda: again.losses == [False])

    uvloop.run(main())


def test_no_two_calls_have_one_number() -> None:
    names = {name.lower().replace("_", " ") for name, n in vars(methods).items() if type(n) is int}
    others = {"raft", "node beat", "closed timestamps", "book", *methods.STREAM_NAMES.values()}
    assert names - others == set(methods.METHOD_NAMES.values())
