"""Process admission: the first process has new processes admitted, and surplus ones retired.

Each step follows from the cluster's state and the supervisor's stores alone, so a crash at any
point loses nothing. A store is given up only once its member is decommissioned, which is for good.
"""

from __future__ import annotations

import contextlib
import logging
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import NodeLeave, StartDecommission
from cluster.metadata.topology import check_decommission
from cluster.transport.api import TransportError
from nodedb.runtime.tasks import loop_result
from nodedb.server.http.services import TokenRefused
from nodedb.server.multiprocess.message import Invitation, JoinsPostponed, StoreRetired
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.command import Command
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.http.services import IssueToken
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.multiprocess.message import AdmissionOrder, SupervisorMessage

_LOGGER: Final = logging.getLogger("nodedb.machine")
STEP_SECONDS: Final = 1.0
TOKEN_SECONDS: Final = 600.0


class ProcessAdmitter:
    """The first process's part. ``issue_token`` is None in a cluster without a secret."""

    def __init__(
        self,
        member: ClusterMember,
        metadata: MetadataState,
        issue_token: IssueToken | None,
        tell: Callable[[SupervisorMessage], object],
    ) -> None:
        self._member = member
        self._metadata = metadata
        self._issue_token = issue_token
        self._tell = tell
        self._said: set[str] = set()
        self._admission_order: AdmissionOrder | None = None
        member.tasks.repeat("process admission", STEP_SECONDS, self._step)

    def follow(self, admission_order: AdmissionOrder) -> None:
        """Take what the supervisor has and wants."""
        is_first, self._admission_order = self._admission_order is None, admission_order
        if is_first:
            self._member.tasks.start("process admission", self._step())

    async def _step(self) -> None:
        admission_order = self._admission_order
        if admission_order is None:
            return
        own = self._metadata.cluster.nodes.get(self._member.node_id)
        if own is None or own.state not in ("learner", "active"):
            self._tell(JoinsPostponed())  # The whole node is leaving.
            return
        with contextlib.suppress(TransportError, SqlError, TokenRefused):
            await self._retire(admission_order)
            for store_id in admission_order.joining:
                await self._invite(store_id)

    async def _invite(self, store_id: str) -> None:
        cluster, token = self._metadata.cluster, ""
        if self._issue_token is not None and cluster.setting("require_join_token") == "on":
            token = (await self._issue_token(0, TOKEN_SECONDS)).token
        self._tell(Invitation(store_id, self._member.node_id, token))

    async def _retire(self, admission_order: AdmissionOrder) -> None:
        cluster, machine_id = self._metadata.cluster, self._member.node_id
        for store_id in admission_order.stores:
            if store_id in cluster.removed.values():
                self._tell(StoreRetired(store_id))
        for node_id, node in sorted(cluster.nodes.items()):
            if node_id == machine_id or cluster.machine_of(node_id) != machine_id:
                continue
            if node.state == "decommissioned":
                await self._order(NodeLeave(node_id))
            elif node.store_id not in admission_order.stores:
                self._say(
                    f"the store of this node's member {node_id} is missing: bring it back, or run "
                    f"`nodedb node forget {node_id}`"
                )
            elif node.store_id in admission_order.surplus and node.state != "draining":
                refused = check_decommission(cluster, StartDecommission(node_id))
                if refused is None:
                    await self._order(StartDecommission(node_id))
                else:
                    self._say(f"a surplus process cannot retire yet: {refused.reason}")

    async def _order(self, command: Command) -> None:
        await loop_result(self._member.propose_metadata(command))

    def _say(self, sentence: str) -> None:
        if sentence not in self._said:
            self._said.add(sentence)
            _LOGGER.warning("%s", sentence)
