"""The calls by which a group's new leader learns what row locks the last one had granted."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

import msgspec

from cluster import features
from cluster.transport.api import TransportError
from cluster.transport.methods import HELD_LOCKS, KEPT_LEASES
from nodedb.kv.requests.request_locks import LockClaim
from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.calls import in_background

if TYPE_CHECKING:
    from cluster.metadata.state import ClusterState
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.sharding.router import Router

GATHER_SECONDS: Final = 0.4
"""A new leader waits so long for a process that neither answers nor refuses the connection."""
_questions: Final = msgspec.msgpack.Decoder(tuple[int, int])
_answers: Final = msgspec.msgpack.Decoder(tuple[int, list[LockClaim]])
_confirmations: Final = msgspec.msgpack.Decoder(tuple[int, int, frozenset[int]])


class LockClaimCalls:
    """Makes and answers them. Implements ``nodedb.kv.leader.host.Claimants``."""

    def __init__(self, liveness: Liveness, metadata: MetadataState, router: Router) -> None:
        self._liveness = liveness
        self._metadata = metadata
        self._router = router
        self._is_active = False

    def attach(self) -> None:
        """Start; called when distributed coordination begins."""
        self._liveness.on_call(HELD_LOCKS, self._answer)
        self._liveness.on_call(KEPT_LEASES, self._keep)
        self._metadata.on_cluster_change.append(self._follow_version)
        self._follow_version(self._metadata.cluster)

    def _follow_version(self, cluster: ClusterState) -> None:
        if not self._is_active and features.RECOVERED_BLOCKS.is_active(cluster.cluster_version):
            self._is_active = True
            self._router.claims.claimable_since = self._router.coordinator.newest.value + 1

    def _node_ids(self) -> list[int]:
        return sorted(self._liveness.live_epochs()) if self._is_active else []

    def gather(self, group_id: int, term: int) -> Waiter[list[LockClaim]]:
        """Ask all live processes what they held in a term."""
        gathered: Waiter[list[LockClaim]] = Waiter()
        missing, timers = set(self._node_ids()), self._liveness.timers
        by_epoch: dict[int, list[LockClaim]] = {}

        def end() -> None:
            # A coordinator that has answered knows better than the journals of its gateways.
            claims = [claim for some in by_epoch.values() for claim in some]
            gathered.set_result([c for c in claims if not (c.is_orphaned and c.epoch in by_epoch)])

        async def ask(node_id: int) -> None:
            question = msgspec.msgpack.encode((group_id, term))
            with suppress(TransportError):
                answer = await self._liveness.call_once(node_id, HELD_LOCKS, question)
                epoch, claims = _answers.decode(answer)
                by_epoch.setdefault(epoch, []).extend(claims)
            missing.remove(node_id)
            if not missing:
                end()

        if not missing:
            end()
        for node_id in sorted(missing):
            in_background(timers, "claims of row locks", ask(node_id))
        if not gathered.done:
            timers.later(GATHER_SECONDS, end)
        return gathered

    def confirm(self, group_id: int, term: int, lock_leases: list[int]) -> None:
        """Tell all live processes, so that they can claim these locks from the next leader too."""
        payload = msgspec.msgpack.encode((group_id, term, lock_leases))

        async def tell(node_id: int) -> None:
            with suppress(TransportError):
                await self._liveness.call_once(node_id, KEPT_LEASES, payload)

        for node_id in self._node_ids():
            in_background(self._liveness.timers, "claims of row locks", tell(node_id))

    async def _answer(self, _node_id: int, _epoch: int, question: bytes) -> bytes:
        claims = self._router.claims.held_in(*_questions.decode(question))
        return msgspec.msgpack.encode((self._router.running.epoch, claims))

    async def _keep(self, _node_id: int, _epoch: int, payload: bytes) -> bytes:
        self._router.claims.keep(*_confirmations.decode(payload))
        return b""
