"""Processes tell each other how many rows they have written, and which tables they have analysed.

A process that analyses or vacuums a table thus knows, with a delay of one second, how much has been
written to it in the whole cluster. Only changed counts are sent. A process that is new, or that has
missed a message, gets all of them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.transport.api import TransportError
from cluster.transport.methods import WRITTEN_ROWS
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.statistics.written_rows import Analyses, Written

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.context.context import NodeContext

TELL_SECONDS: Final = 1.0
_Counts = dict[int, tuple[Written, Analyses]]
_counts: Final = msgspec.msgpack.Decoder(_Counts)


class WrittenCounts:
    """Sends this process's counts, and receives those of the others."""

    def __init__(self, node: NodeContext, member: ClusterMember) -> None:
        self._node = node
        self._member = member
        self._written = node.transactions.written
        self._counted_at = 0, 0
        self._own: _Counts = {}
        self._told: dict[int, _Counts] = {}
        """The counts that each epoch has been sent."""
        member.transport.on_call(WRITTEN_ROWS, self._on_call)

    def tell(self) -> None:
        """Send each other process the counts that it lacks."""
        node, live_epochs = self._node, self._member.liveness.live_epochs()
        progress = node.statements.latency.count, node.transactions.commit_count
        if live_epochs and progress != self._counted_at:
            self._counted_at, self._own = progress, self._written.report()
        before, self._told = self._told, dict.fromkeys(live_epochs.values(), self._own)
        for node_id, epoch in live_epochs.items():
            known = before.get(epoch, {})
            if node_id != node.node_id and known is not self._own:
                news = {
                    table: each for table, each in self._own.items() if known.get(table) != each
                }
                if news and (address := self._member.address_of(node_id)):
                    in_background(
                        self._node.timers,
                        "written rows",
                        self._send(address, epoch, msgspec.msgpack.encode(news)),
                    )

    async def _send(self, address: str, epoch: int, payload: bytes) -> None:
        try:
            await self._member.transport.call(address, WRITTEN_ROWS, payload, TELL_SECONDS)
        except TransportError:
            self._told.pop(epoch, None)

    async def _on_call(self, peer: Peer, payload: bytes) -> bytes:
        self._written.note_report(peer.node_id, _counts.decode(payload))
        return b""
