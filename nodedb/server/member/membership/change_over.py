"""Changes a cluster over that was stopped below the version of the last release.

Such a cluster has protocols that this release lacks. Its members replicate the logs as usual, but
take no epoch and no leader term until one metadata entry has raised the version. The metadata
leader proposes that entry, so a majority suffices, and a late member finds it in the log
(PROTOCOL rule 202). ``leadership.leftovers`` then ends what was left undecided.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Any, Final

from cluster import features
from cluster.metadata.command import ChangeOver, TimestampWindow
from cluster.transport.api import TransportError
from cluster.transport.config import WIRE_VERSION
from nodedb.runtime.tasks import loop_result
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Sequence

    from cluster.metadata.command import Command
    from cluster.metadata.data import ClusterData
    from cluster.raft.core import RaftCore
    from cluster.transport.api import Peer
    from nodedb.kv.metadata.state import MetadataState

_LOGGER: Final = logging.getLogger("nodedb.member")
STEP_SECONDS: Final = 0.1
_NO_CHANGE: Final = TimestampWindow(0)
THE_STEP: Final = (
    f"a cluster upgrades while it serves only from release {features.LAST_RELEASE.release} at "
    f"cluster version {features.LAST_RELEASE.version}: stop all nodes, and then start them with "
    "this release"
)


def is_too_old(cluster: ClusterData) -> bool:
    """Tell whether a cluster has to change over, as far as one replica knows."""
    return bool(cluster.groups) and not cluster.is_served


def refusal_beside(peers: Sequence[Peer]) -> str:
    """Return why a member of a cluster that is too old cannot run beside these, or ""."""
    older = sorted({peer.address for peer in peers if peer.wire_version < WIRE_VERSION})
    if not older:
        return ""
    sentence = f"an earlier release runs at {', '.join(older)}, and {THE_STEP}"
    if any(peer.wire_version >= WIRE_VERSION for peer in peers):
        sentence += " (if the others have changed over already, stop only those named here)"
    return sentence


def objection_to(peer: Peer, cluster: ClusterData) -> str:
    """Return why a member may not speak, or "". A change-over has not waited for its upgrade."""
    if not peer.node_id or peer.wire_version >= cluster.cluster_version:
        return ""
    return (
        f"node {peer.node_id} speaks wire version {peer.wire_version} only, and the cluster "
        f"version is {cluster.cluster_version}: upgrade the node"
    )


class ClusterChangeOver:
    """One member's part. ``propose`` returns when the command is applied at this member."""

    def __init__(
        self,
        *,
        metadata: MetadataState,
        core: RaftCore,
        peers: Callable[[], Sequence[Peer]],
        propose: Callable[[Command], Coroutine[Any, Any, int]],
        refuse: Callable[[str], None],
    ) -> None:
        self._metadata = metadata
        self._core = core
        self._peers = peers
        self._propose = propose
        self._refuse = refuse
        self._is_served = asyncio.Event()

    def waits_for(self) -> str:
        """Say what this member waits for, or return ""."""
        cluster = self._metadata.cluster
        if not is_too_old(cluster):
            return ""
        return (
            f"the cluster has version {cluster.cluster_version}, and changes over once a majority "
            f"runs this release; if nodes of an earlier release still serve, {THE_STEP}"
        )

    async def wait(self) -> None:
        """Return once no change-over is due, however long the other members take to start."""
        if self.waits_for():
            await self._is_served.wait()

    async def run(self) -> None:
        """Return when this member knows a cluster that it can serve, or has refused to go on."""
        if sentence := self.waits_for():
            _LOGGER.warning("%s", sentence)
        while not self._metadata.cluster.is_served:
            with contextlib.suppress(TransportError, SqlError):
                if refusal := await self._step():
                    self._refuse(refusal)
                    return
            await asyncio.sleep(STEP_SECONDS)
        self._is_served.set()

    async def _step(self) -> str:
        """Propose the entry as the leader. Returns a refusal if an earlier release takes part."""
        if not is_too_old(self._metadata.cluster):
            return ""
        if not (self._core.is_leader or refusal_beside(self._peers())):
            return ""
        # This replica may only be behind, in a cluster whose other nodes could not read the entry.
        await loop_result(self._propose(_NO_CHANGE))
        cluster = self._metadata.cluster
        if not is_too_old(cluster):
            return ""
        if refusal := refusal_beside(self._peers()):
            return refusal
        if self._core.is_leader:
            version = cluster.cluster_version
            _LOGGER.info("changing the cluster over from version %d to %d", version, WIRE_VERSION)
            await loop_result(self._propose(ChangeOver(version, WIRE_VERSION)))
        return ""
