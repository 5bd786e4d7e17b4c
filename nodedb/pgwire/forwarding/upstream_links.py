"""A session's links to its upstreams, one for each process that it has used lately.

A pooled session may change its tenant, and so its upstream, with each statement. Each upstream
keeps an idle copy of the session meanwhile, and is told with its next batch what it has missed
(``nodedb.session.state.StateSync``, PROTOCOL rule 165).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from nodedb.pgwire.forwarding.link import ForwardingLink, LinkOwner
from nodedb.session.context.home_leaders import LINKS_MAX

if TYPE_CHECKING:
    from nodedb.pgwire.buffers import ClientBuffers
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.home_leaders import HomeLeaders

IDLE_SECONDS: Final = 30.0
"""A session gives an upstream up when it has not used it for between one and two such periods."""


class LinksOwner(LinkOwner, Protocol):
    """The user of the links."""

    def is_doubted(self) -> bool:
        """Tell whether the upstream of the running batch may be silent only briefly."""

    def on_unused(self, link: ForwardingLink) -> None:
        """Close a link that has had no new batch for long, unless the session depends on it."""


class UpstreamLinks:
    """Opens, counts and closes the links of one session."""

    def __init__(self, session: SessionContext, forwarding: Forwarding, homes: HomeLeaders) -> None:
        self.by_node: dict[int, ForwardingLink] = {}
        self._session = session
        self._forwarding = forwarding
        self._homes = homes
        self._timers: dict[int, Timer] = {}

    def add(self, node_id: int, owner: LinksOwner, buffers: ClientBuffers) -> ForwardingLink | None:
        """Return a new link that is not started yet; None if the process can have no more."""
        homes, session = self._homes, self._session
        address, epoch = homes.members.address_of(node_id), session.node.transactions.epoch
        if address is None or not epoch or homes.link_counts[node_id] >= LINKS_MAX:
            return None
        homes.link_counts[node_id] += 1
        link = self.by_node[node_id] = ForwardingLink(
            owner, self._forwarding, session, address, buffers, epoch, owner.is_doubted
        )
        link.node_id = node_id
        self._watch_use(owner, link, -1)
        return link

    def has(self, link: ForwardingLink) -> bool:
        """Tell whether a link has not been closed."""
        return self.by_node.get(link.node_id) is link

    def close(self, link: ForwardingLink) -> None:
        """Give an upstream up, which then rolls back what is open."""
        del self.by_node[link.node_id]
        self._timers.pop(link.node_id).cancel()
        self._homes.link_counts[link.node_id] -= 1
        link.close()

    def _watch_use(self, owner: LinksOwner, link: ForwardingLink, earlier_number: int) -> None:
        number = link.batch_number
        self._timers[link.node_id] = self._forwarding.timers.later(
            IDLE_SECONDS, lambda: self._watch_use(owner, link, number)
        )
        if number == earlier_number:
            owner.on_unused(link)
