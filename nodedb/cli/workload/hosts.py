"""The nodes that clients may connect to, and which of them were out of reach lately."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

import asyncpg

from nodedb.cli.workload.failure import FAILURES

if TYPE_CHECKING:
    from collections.abc import Sequence

_SCOUT_SECONDS: Final = 1.0


@dataclass(frozen=True, slots=True, eq=False)
class Host:
    """One node; ``arguments`` are asyncpg's, TLS and password among them."""

    name: str
    arguments: Mapping[str, Any] = field(repr=False)

    async def connect(self) -> asyncpg.Connection:
        """Connect. Raises what the driver raises."""
        return await asyncpg.connect(**self.arguments)


class Hosts:
    """Spreads clients over the nodes, and tells when one that was lost is there again.

    A client has a home by its number. It leaves it when the node goes, and returns when ``scout``
    has got through to it: otherwise a restart of all nodes, one by one, would end with most clients
    at one of them.
    """

    def __init__(self, hosts: Sequence[Host]) -> None:
        assert hosts
        self.all = tuple(hosts)
        self._lost: set[Host] = set()

    def home_of(self, client_number: int) -> Host:
        """Return the node that a client belongs to."""
        return self.all[client_number % len(self.all)]

    def is_lost(self, host: Host) -> bool:
        """Tell whether a node was lost and has not been found since."""
        return host in self._lost

    def in_order(self, client_number: int) -> list[Host]:
        """Return where a client is to try, its home first, and last what was lost lately."""
        first = client_number % len(self.all)
        return sorted(self.all[first:] + self.all[:first], key=self.is_lost)

    def lose(self, host: Host) -> None:
        """Note that a node was lost or refused a client."""
        self._lost.add(host)

    def find(self, host: Host) -> None:
        """Note that a node takes clients."""
        self._lost.discard(host)

    async def scout(self) -> None:
        """Try lost nodes, until cancelled."""
        while True:
            await asyncio.sleep(_SCOUT_SECONDS)
            for host in sorted(self._lost, key=self.all.index):
                with contextlib.suppress(*FAILURES):
                    connection = await host.connect()
                    connection.terminate()
                    self.find(host)
