"""Real transports on loopback: frames in both directions, and what opens and ends the breaker."""

import asyncio

import uvloop

from cluster.transport import methods
from cluster.transport.api import Duplex
from cluster.transport.faults import FaultCommand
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
    others = {"raft", "node beat", "closed timestamps", "global locks", "fitness", "marked raft"}
    others.update(["write limit", *methods.STREAM_NAMES.values()])
    assert names - others == set(methods.METHOD_NAMES.values())


def test_calls_that_meet_one_silence_do_not_open_the_breaker() -> None:
    async def main() -> None:
        one, two = Node(1, silent_intervals_max=1000), Node(2, silent_intervals_max=1000)
        async with running(one, two):
            await one.call(two)
            one.faults.apply([FaultCommand("cut", "*", 0, ("in",))])
            calls = [one.call(two, seconds=0.1) for _ in range(20)]
            await asyncio.gather(*calls, return_exceptions=True)
            assert [(h.circuit, h.failures) for h in one.transport.health()] == [("closed", 1)]

    uvloop.run(main())


def test_a_peer_that_is_heard_on_its_own_connection_is_dialled_again() -> None:
    async def main() -> None:
        one = Node(1, silent_intervals_max=1000, breaker_failures_max=1, breaker_open_seconds=600)
        two = Node(2, silent_intervals_max=1000)
        async with running(one, two):
            await asyncio.gather(one.call(two), two.call(one))
            one.faults.apply([FaultCommand("cut", "*", 0, ("in",))])
            await asyncio.gather(one.call(two, seconds=0.3), return_exceptions=True)
            assert one.transport.health()[0].circuit != "closed"
            one.faults.apply([FaultCommand("heal", "*", 0, ())])
            await eventually(lambda: one.transport.health()[0].circuit == "half-open")
            assert await one.call(two) == b"hi"

    uvloop.run(main())
