"""A fault for ``Machine.call``, which cannot pickle the functions of tests that share a world."""

from nodedb.pgwire.forwarding.home_forwarder import HomeForwarder
from nodedb.pgwire.messages.errors import FatalError
from sql.errors import AdminShutdown, OutOfMemory


def fail_next_answer(how: str) -> None:
    """Have the gateway fail once, when the upstream has run a batch and its answer has come."""
    relay, end_at_once = HomeForwarder._relay, HomeForwarder._end_at_once

    async def failing(forwarder, link, batch):
        while not link.inbox:
            await forwarder._wait(link, batch)
        HomeForwarder._relay, HomeForwarder._end_at_once = relay, end_at_once
        if how == "error":
            raise OutOfMemory("out of memory")
        if how == "terminated":
            raise FatalError(AdminShutdown("terminating connection"))
        assert how == "lost"  # That is what no result means.

    HomeForwarder._relay, HomeForwarder._end_at_once = failing, lambda *_: False
