"""The metadata leader's answer to a node that asks to join (``cluster.membership.admission``)."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.membership.admission import (
    Admit,
    Known,
    LeaderView,
    Refuse,
    Replace,
    decide,
    join_command,
    join_response,
    refusal_response,
)
from cluster.membership.advice import WAITS_TO_REPLACE
from cluster.membership.message import JoinResponse
from cluster.membership.replacement import obstacle, retirement
from cluster.raft.message import Configuration
from nodedb.runtime.tasks import loop_result
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from typing import Any

    from cluster.membership.message import JoinRequest
    from cluster.metadata.command import Command
    from cluster.transport.api import Peer
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.server.member.monitoring.view import LiveClusterView

_LOGGER: Final = logging.getLogger("nodedb.member")
JOIN_SECONDS_MAX: Final = 5.0
POLL_SECONDS: Final = 0.02


class Admission:
    """Answers join requests at one member. A follower redirects them to the leader."""

    def __init__(
        self,
        *,
        replicator: Replicator,
        metadata: MetadataState,
        clock: Clock,
        secret: bytes,
        address_of: Callable[[int], str | None],
        propose: Callable[[Command], Coroutine[Any, Any, int]],
        place: Callable[[], None],
        view: LiveClusterView,
    ) -> None:
        """Wire it up: ``place`` takes a placement step, ``view`` shows refusals to operators."""
        self._replicator = replicator
        self._metadata = metadata
        self._clock = clock
        self._secret = secret
        self._address_of = address_of
        self._propose = propose
        self._place = place
        self._view = view

    async def answer(self, peer: Peer, request: JoinRequest) -> JoinResponse:
        """Admit a node, or answer why it is not admitted."""
        # Trust the key in the peer's certificate, not the one that the request names.
        request = msgspec.structs.replace(request, spki_pin=bytes.fromhex(peer.spki_pin))
        refusal = ""
        for _ in range(2):
            leader = self._leader_view()
            verdict = decide(request, self._metadata.cluster, leader)
            if isinstance(verdict, Known):
                self._view.note_join(request.address)
                return await self._welcome(verdict.node_id)
            if isinstance(verdict, Replace):
                verdict = Refuse(await self._retire(verdict.node_id), is_final=False)
            if not isinstance(verdict, Admit):
                sentence = getattr(verdict, "sentence", "")
                # A follower has not judged the node, and only tells it to ask again.
                if sentence and leader.leader_id == leader.self_id:
                    self._note_refusal(request.address, sentence)
                return refusal_response(verdict)
            now_ms = self._clock.wall_us() // 1000
            command = join_command(verdict, request, now_ms)
            try:
                index = await loop_result(self._propose(command))
            except SqlError as error:
                return JoinResponse(success=False, error=str(error))
            refusal = self._metadata.refusal(index)
            if not refusal:
                _LOGGER.info("node %d at %s joins", verdict.node_id, request.address)
                self._view.note_join(request.address)
                return await self._welcome(verdict.node_id)
        self._note_refusal(request.address, refusal)
        return JoinResponse(success=False, error=refusal, is_final=False)

    async def _retire(self, node_id: int) -> str:
        """Decommission a lost member if that is safe, and say what its successor waits for."""
        cluster = self._metadata.cluster
        reason = obstacle(cluster, node_id, self._view.liveness_of)
        if not reason and (command := retirement(cluster, node_id)) is not None:
            try:
                reason = self._metadata.refusal(await loop_result(self._propose(command)))
            except SqlError as error:
                reason = str(error)
        reason = reason or "its groups are letting it go, which needs no help"
        return f"an empty store {WAITS_TO_REPLACE} node {node_id}: {reason}"

    def _note_refusal(self, address: str, sentence: str) -> None:
        if self._view.note_refused_join(address, sentence):
            _LOGGER.warning("refused the node at %s: %s", address, sentence)

    def _leader_view(self) -> LeaderView:
        leader = self._replicator.replicas[METADATA_GROUP].core.leader_id
        setting = self._metadata.cluster.setting("require_join_token")
        return LeaderView(
            self._replicator.node_id,
            leader,
            self._address_of(leader) or "",
            self._clock.wall_us() // 1000,
            self._secret,
            require_join_token=setting == "on",
        )

    async def _welcome(self, node_id: int) -> JoinResponse:
        """Answer with the cluster's state, once the node is in the metadata group or after 5 s."""
        deadline = self._replicator.now() + JOIN_SECONDS_MAX
        core = self._replicator.replicas[METADATA_GROUP].core
        while self._replicator.now() < deadline:
            configuration = core.applied_configuration
            if node_id in configuration.voters or node_id in configuration.learners:
                break
            self._place()
            await asyncio.sleep(POLL_SECONDS)
        replicas = self._replicator.replicas
        recorded = {
            group_id: Configuration(record.voters, record.learners)
            for group_id, record in self._metadata.cluster.groups.items()
        }
        return join_response(
            node_id,
            self._metadata.cluster,
            recorded | {group_id: each.core.configuration for group_id, each in replicas.items()},
            {group_id: replica.core.leader_id for group_id, replica in replicas.items()},
        )
