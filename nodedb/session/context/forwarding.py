"""The forwarding state that a node's sessions share, to reach the node that serves the rows."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.transport.methods import EXECUTE_AT_HOME
from nodedb.runtime.waiter import Waiter
from nodedb.session.peers.message import Prime, encode_prime
from nodedb.session.peers.retry import Retry
from nodedb.txn.leadership import LeadershipWatch

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from cluster.transport.api import Stream, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.client import ClientIdentity
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.peers.message import SessionState
    from nodedb.txn.leadership import Leadership

CATALOG_WAIT_SECONDS_MAX: Final = 5.0
"""How long a client's answer waits until this node has the catalog that its statement made."""


class Forwarding:
    """The way to upstreams, and the waiting for this process's lease."""

    def __init__(
        self,
        leadership: Leadership,
        transport: Transport,
        metadata: MetadataState,
        timers: Timers,
        clock: Clock,
    ) -> None:
        self.transport = transport
        self.timers = timers
        self.clock = clock
        self.watch = LeadershipWatch(leadership)
        self.retry = Retry(leadership, self.watch, timers, clock)
        self.homes: HomeLeaders | None = None
        """The way to homes' leaders, on a member of a cluster."""
        self._metadata = metadata
        self._waiting: dict[int, Waiter[None]] = {}
        self._next_key = 0
        metadata.on_catalog_change.append(lambda _: self._wake_all())

    def open(
        self, address: str, client: ClientIdentity, state: SessionState, epoch: int
    ) -> Awaitable[Stream]:
        """Open a stream to an upstream, which goes on with a session's state.

        ``epoch`` is this process's.
        """
        prime = Prime(
            client.process_id,
            client.user_id,
            client.database_id,
            client.peer,
            client.connected_at,
            state,
            client.server_address,
            epoch,
            client.system_user,
            hears_effects=True,
        )
        return self.transport.open_stream(address, EXECUTE_AT_HOME, encode_prime(prime))

    async def wait_for_catalog(self, index: int, interrupts: Interrupts) -> None:
        """Wait until this node has applied a catalog change, so that its client sees its own.

        Not for ever: a node that is cut off from the metadata group shows what it has.
        """
        deadline = self.clock.monotonic() + CATALOG_WAIT_SECONDS_MAX
        while self._metadata.catalog.schema_version < index:
            left = deadline - self.clock.monotonic()
            if left <= 0:
                return
            await self.pause(left, interrupts)

    async def pause(self, seconds: float, interrupts: Interrupts) -> None:
        """Let time pass, or less of it if the catalog changes."""
        waiter: Waiter[None] = Waiter()
        key = self._next_key
        self._next_key += 1
        self._waiting[key] = waiter
        timer = self.timers.later(seconds, lambda: _wake(waiter))
        try:
            await interrupts.wait(waiter)
        finally:
            timer.cancel()
            self._waiting.pop(key, None)

    def _wake_all(self) -> None:
        for waiter in list(self._waiting.values()):
            waiter.set_result(None)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
