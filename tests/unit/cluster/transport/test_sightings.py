"""A peer is dialled where it has called from, for as long as that works."""

import asyncio

import pytest
import uvloop

from cluster.transport.api import PeerUnavailable
from cluster.transport.sightings import Sightings
from tests.unit.cluster.transport.nodes import Node, running

NAME = "db-0.db:9400"


@pytest.mark.parametrize("has_worked", [False, True])
def test_a_failed_guess_is_made_again_only_if_it_has_worked_before(has_worked: bool) -> None:
    seen = Sightings()
    assert not seen.note("10.0.0.2:9400", "10.0.0.1")
    assert seen.note(NAME, "10.0.0.1")
    seen.on_tried(NAME, "10.0.0.1", has_worked=has_worked)
    seen.on_tried(NAME, "10.0.0.1", has_worked=False)
    assert seen.guess(NAME) == ""
    assert seen.note(NAME, "10.0.0.1") == has_worked


@pytest.mark.parametrize("is_guess_right", [True, False])
def test_either_the_guess_or_the_name_reaches_a_peer(is_guess_right: bool) -> None:
    class Loop(uvloop.Loop):
        """Has a name service of its own, and a NAT that swallows what is sent to its address."""

        is_name_known = False

        async def create_connection(self, factory, host, port):
            if host == "db-0.db" and not self.is_name_known:
                raise OSError("unknown name")
            if host != "db-0.db" and self.is_name_known:
                await self.create_future()
            return await super().create_connection(factory, "127.0.0.1", port)

    async def main() -> None:
        one, two = Node(1), Node(2)
        async with running(one, two):
            two.identity.address = two.address.replace("127.0.0.1", "db-0.db")
            with pytest.raises(PeerUnavailable, match="unknown name"):
                await one.call(two)
            await two.call(one)
            asyncio.get_running_loop().is_name_known = not is_guess_right
            assert await one.call(two) == b"hi"
            assert one.transport.ip_of(two.address) == "127.0.0.1"

    with asyncio.Runner(loop_factory=Loop) as runner:
        runner.run(main())
