"""A connection goes through a third node while its link is broken, and only then."""

import asyncio
import contextlib
from pathlib import Path
from typing import Any

import pytest
import uvloop

from cluster.transport.api import StreamBroken, TransportError
from cluster.transport.methods import RELAY
from tests.lib.fault_text import parse_faults
from tests.unit.cluster.transport.nodes import (
    MESSAGE,
    SINK,
    Node,
    eventually,
    make_certificates,
    running,
)

CHATTER, LONG_ANSWER = 7, 8
PATIENT = {"silent_intervals_max": 10_000}
"""No connection ends for its silence alone, so whatever ends one is the detour's doing."""


@pytest.fixture(params=["asyncio", "uvloop"])
def run(request: pytest.FixtureRequest) -> Any:
    return uvloop.run if request.param == "uvloop" else asyncio.run


def via(node: Node, other: Node) -> str | None:
    """Return the relay of a connection, "" for a direct one, and None without a connection."""
    found = [each for each in node.transport.health() if each.address == other.address]
    return found[0].via if found and found[0].is_connected else None


async def connect_all(*nodes: Node) -> None:
    for node in nodes:
        for other in nodes:
            if other is not node:
                await node.call(other)


async def answered(node: Node, other: Node) -> None:
    async with asyncio.timeout(30):
        while True:
            try:
                assert await node.call(other) == b"hi"
            except TransportError:
                await asyncio.sleep(0.01)
            else:
                return


@pytest.mark.parametrize("direction", ["in", "out", ""])
def test_both_ends_of_a_cut_link_go_through_the_third_node_and_return(
    run: Any, direction: str
) -> None:
    async def main() -> None:
        one, two, three = (Node(n, **PATIENT) for n in (1, 2, 3))
        async with running(one, two, three):
            await connect_all(one, two, three)
            one.faults.apply(parse_faults(f"cut {two.address} {direction}"))
            await eventually(lambda: via(one, two) == via(two, one) == three.address)
            await answered(one, two)
            await answered(two, one)
            assert (one.peers[-1].node_id, two.peers[-1].node_id) == (2, 1)
            assert two.address in one.lost
            one.faults.apply(parse_faults("heal"))
            await eventually(lambda: via(one, two) == via(two, one) == "")
            one.transport.send(two.address, MESSAGE, b"direct")
            await eventually(lambda: (1, b"direct") in two.heard)
            await eventually(lambda: len(one.transport.connections) == 4)

    run(main())


def test_a_link_that_is_heard_but_not_answered_is_broken() -> None:
    async def main() -> None:
        one, two, three = nodes = [Node(n, **PATIENT) for n in (1, 2, 3)]

        async def chatter(_peer: object, _payload: bytes, stream: Any) -> None:
            with contextlib.suppress(StreamBroken):
                while True:
                    await stream.send(b"still here")
                    await asyncio.sleep(0.02)

        two.transport.on_stream(CHATTER, chatter)
        async with running(*nodes):
            await connect_all(*nodes)
            stream = await one.transport.open_stream(two.address, CHATTER, b"")
            await stream.receive()
            one.faults.apply(parse_faults(f"cut {two.address} out"))
            await eventually(lambda: via(one, two) == three.address)
            assert two.address in one.lost

    asyncio.run(main())


def test_a_detour_carries_tls_and_more_than_a_window(
    run: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        one, two, three = (
            Node(n, tls=make_certificates(tmp_path / f"c-{n}"), **PATIENT) for n in (1, 2, 3)
        )
        async with running(one, two, three):
            await connect_all(one, three)
            await connect_all(two, three)
            two.faults.apply(parse_faults(f"cut {one.address}"))  # Before any connection.
            await answered(one, two)
            assert via(one, two) == three.address
            assert two.peers[-1].spki_pin == one.transport.spki_pin
            # These nodes ping every 0.1 s, and a ping may wait longer than that behind the call.
            monkeypatch.setattr("cluster.transport.detours.driver._is_silent", lambda *_: False)
            long = bytes(range(256)) * 12_000
            assert await one.call(two, long, 30) == long
            stream = await one.transport.open_stream(two.address, SINK, b"x")
            await stream.send(b"abc")
            assert await stream.receive() == b"3"

    run(main())


@pytest.mark.parametrize("is_cut", [False, True], ids=["direct", "detour"])
def test_a_peer_that_reads_no_answers_is_not_heard_until_it_does(
    run: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_cut: bool
) -> None:
    async def main() -> None:
        settings = {**PATIENT, "queue_bytes_max": 1 << 16}
        one, two, three = (
            Node(n, tls=make_certificates(tmp_path / f"c-{n}"), **settings) for n in (1, 2, 3)
        )
        long = bytes(range(256)) * 4096

        async def answer(_peer: Any, payload: bytes) -> bytes:
            return payload + long

        two.transport.on_call(LONG_ANSWER, answer)
        async with running(one, two, three):
            await connect_all(one, three)
            await connect_all(two, three)
            if is_cut:
                two.faults.apply(parse_faults(f"cut {one.address}"))
            await answered(one, two)
            monkeypatch.setattr("cluster.transport.detours.driver._is_silent", lambda *_: False)
            assert via(one, two) == (three.address if is_cut else "")
            (caller,) = (
                each
                for each in one.transport.connections
                if each.link and each.link.address == two.address and each.session is not None
            )
            callee = two.transport.accepted[1, one.address, two.address]
            caller.pause_input()
            calls: list[asyncio.Future[bytes]] = []

            def ask_until_paused() -> bool:
                asked = one.transport.call(two.address, LONG_ANSWER, b"%d" % len(calls), 60)
                calls.append(asyncio.ensure_future(asked))
                return callee.session._is_input_paused

            await eventually(ask_until_paused)
            caller.resume_input()
            assert await asyncio.gather(*calls) == [b"%d" % n + long for n in range(len(calls))]
            assert await one.call(two) == b"hi"

    run(main())


def test_the_far_end_gives_up_a_connection_whose_end_cannot_reach_it() -> None:
    async def main() -> None:
        one, two, three = (Node(n, **PATIENT) for n in (1, 2, 3))
        async with running(one, two, three):
            await connect_all(one, two, three)
            old = two.transport.accepted[1, one.address, two.address]
            old.pause_input()  # Unlike an injected cut, this also hides the end of the socket.
            await eventually(lambda: old.is_over)
            await answered(one, two)

    asyncio.run(main())


def test_another_relay_takes_over_from_one_that_stops() -> None:
    async def main() -> None:
        one, two, *relays = nodes = [Node(n, **PATIENT) for n in (1, 2, 3, 4)]
        async with running(*nodes):
            await connect_all(*nodes)
            one.faults.apply(parse_faults(f"cut {two.address}"))
            first = await eventually(lambda: via(one, two))
            stopped, other = sorted(relays, key=lambda node: node.address != first)
            await stopped.transport.close()
            await eventually(lambda: via(one, two) != first)
            await answered(one, two)
            assert via(one, two) == other.address

    asyncio.run(main())


def test_a_peer_that_was_only_frozen_keeps_its_connection() -> None:
    async def main() -> None:
        one, two, three = nodes = [Node(n, **PATIENT) for n in (1, 2, 3)]
        async with running(*nodes):
            await connect_all(*nodes)
            sent = three.transport.counters.calls_sent
            two.faults.apply(parse_faults("delay * 0.5 in"))
            await eventually(lambda: three.transport.counters.calls_sent > sent + 1)
            two.faults.apply(parse_faults("heal"))
            await eventually(lambda: not any(p.silent_seconds for p in one.transport.health()))
            assert (via(one, two), one.lost) == ("", [])

    asyncio.run(main())


def test_a_link_whose_pings_wait_behind_other_traffic_is_kept() -> None:
    async def main() -> None:
        one, two, three = nodes = [Node(n, ping_interval_seconds=0.4, **PATIENT) for n in (1, 2, 3)]
        async with running(*nodes):
            await connect_all(*nodes)
            sent = three.transport.counters.calls_sent
            two.faults.apply(parse_faults(f"delay {one.address} 60 in"))
            await eventually(lambda: three.transport.counters.calls_sent > sent + 6, 30)
            assert via(one, two) == ""

    asyncio.run(main())


def test_without_a_relay_the_peer_is_reported_silent() -> None:
    async def main() -> None:
        one, two = Node(1, **PATIENT), Node(2, **PATIENT)
        three = Node(3, **PATIENT)
        async with running(one, two, three):
            await connect_all(one, two, three)
            two.faults.apply(parse_faults("cut *"))
            await eventually(lambda: any(p.silent_seconds > 0.6 for p in one.transport.health()))
            assert via(one, two) == ""

    asyncio.run(main())


def test_a_relay_dials_no_address_that_it_is_given() -> None:
    async def main() -> None:
        one, two, stranger = Node(1), Node(2), Node(3)
        async with running(one, two, stranger):
            stream = await one.transport.open_stream(two.address, RELAY, stranger.address.encode())
            with pytest.raises(StreamBroken, match="no direct link"):
                await stream.receive()
            assert not stranger.transport.connections

    asyncio.run(main())
