"""The way in for statements that this node runs itself, though another one coordinates.

With several data groups a node needs no replica for that: their leaders answer whoever asks. What
it needs is a timestamp from after the statement came, and the definitions of then; to write, also
the coordinator's word that nothing is about to change them
(``nodedb.txn.before_v9.gateway_transactions``).

One question is under way at a time, and serves all statements that came before it left, each with a
timestamp of its own. Where the answer takes longer than ``ENTRY_SECONDS``, or there is none, the
statement goes to the coordinator as any other batch, and for ``PAUSE_SECONDS`` so do those after
it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.transport.api import TransportError
from cluster.transport.methods import STATEMENT_ENTRY
from nodedb.kv import request as r
from nodedb.runtime.waiter import Runner
from nodedb.txn.timestamps import TimestampRequests

if TYPE_CHECKING:
    from cluster.transport.api import Peer, Transport
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.router import Router

ENTRY_SECONDS: Final = 0.2
PAUSE_SECONDS: Final = 0.5
BEHIND_SECONDS: Final = 0.02
"""How long a statement waits for the definitions, which are on their way."""
POLL_SECONDS: Final = 0.001
_COUNT_BYTES: Final = 4


class EntryPermit(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Statements may begin at ``timestamp`` and those after it, as many as were asked for.

    Once this entry of the metadata group is applied. Timestamp 0: none may now.
    """

    timestamp: int = 0
    definitions_index: int = 0
    may_write: bool = False


_NO_ENTRY: Final = EntryPermit()
_encode = msgspec.msgpack.Encoder().encode
_entry: Final = msgspec.msgpack.Decoder(EntryPermit)


class GatewayStatements:
    """One member's part, at either end. Implements ``nodedb.txn.stale_reads.NewestSource``."""

    def __init__(
        self,
        router: Router,
        leadership: Leadership,
        transport: Transport,
    ) -> None:
        self._router = router
        self._replicator = router.running.replicator
        self._leadership = leadership
        self._transport = transport
        self._now = self._replicator.now
        self._requests = TimestampRequests(self._send)
        self._definitions_index = 0
        """Of the newest answer: it only grows."""
        self._may_write = False
        """Said by the newest answer. Whoever was let in by an older one is barred."""
        self._paused_until = -math.inf

    def attach(self) -> None:
        """Begin to answer."""
        self._transport.on_call(STATEMENT_ENTRY, self._on_call)

    # Asking

    @property
    def is_open(self) -> bool:
        """Tell whether it is worth while to ask."""
        if self._router.running.is_distributed:
            return False
        leader_id = self._replicator.replicas[FIRST_DATA_GROUP].core.leader_id
        return leader_id not in (0, self._replicator.node_id) and self._now() >= self._paused_until

    async def reach(self, *, to_write: bool = False) -> int:
        """Return a timestamp of its own for a statement that begins now; 0: ask the coordinator."""
        try:
            timestamp = await self._requests.request()
        except r.Unanswered:
            return 0
        if to_write and not self._may_write:
            return 0
        index, deadline = self._definitions_index, self._now() + BEHIND_SECONDS
        while self._replicator.applied_index(METADATA_GROUP) < index:
            if self._now() > deadline:
                return 0
            await self._router.running.pause(POLL_SECONDS)
        return timestamp

    def _send(self, number: int, count: int) -> None:
        def ended(error: BaseException | None) -> None:
            if error is not None:
                raise error

        Runner(self._ask(number, count), ended).step()

    async def _ask(self, number: int, count: int) -> None:
        entry = await self._ask_coordinator(count)
        if entry.timestamp:
            self._definitions_index = max(self._definitions_index, entry.definitions_index)
            self._may_write = entry.may_write
            self._requests.on_reply(number, entry.timestamp)
        else:
            self._paused_until = self._now() + PAUSE_SECONDS
            self._requests.on_failure(number, lambda: r.Unanswered("nobody is let in"))

    async def _ask_coordinator(self, count: int) -> EntryPermit:
        address = self._leadership.leader_address
        if address is None:
            return _NO_ENTRY
        payload = count.to_bytes(_COUNT_BYTES, "big")
        try:
            answer = await self._transport.call(address, STATEMENT_ENTRY, payload, ENTRY_SECONDS)
            return _entry.decode(answer)
        except (TransportError, msgspec.MsgspecError):
            return _NO_ENTRY

    # Answering

    async def _on_call(self, _peer: Peer, payload: bytes) -> bytes:
        return _encode(self._own_entry(int.from_bytes(payload, "big")))

    def _own_entry(self, count: int) -> EntryPermit:
        """Let statements in at this very moment, if this node leads and nothing stands in the way.

        Not while rows are about to show whose definitions, or places, are not known yet: a gateway
        transaction that reads above their timestamp would take them for something else.
        """
        router = self._router
        if (
            router.running.is_distributed
            or router.decisions.is_changing
            or not self._leadership.may_serve
        ):
            return _NO_ENTRY
        timestamp = router.running.timestamps.sample(count)
        index = self._replicator.applied_index(METADATA_GROUP)
        return EntryPermit(timestamp, index, router.gateway_transactions.are_welcome)
