"""Keeps a node from opening its store beside running nodes that are too old.

Opening raises the store's format, after which the earlier release refuses it. So this check only
reads, and comes before everything else. The operator can then go back (PROTOCOL rule 203).
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from typing import TYPE_CHECKING, Final, cast

from cluster import features
from cluster.membership.message import STATE_CODES
from cluster.transport.api import TransportError
from cluster.transport.config import LocalIdentity
from cluster.transport.driver import TcpTransport
from cluster.transport.methods import PING
from nodedb.kv.metadata.state import stored_cluster
from nodedb.runtime.errors import StorageError
from nodedb.server.member.membership.change_over import refusal_beside
from nodedb.server.member.membership.joining import transport_settings
from nodedb.storage.membership_file import read_members
from nodedb.storage.stopped_store import StoppedStore

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.runtime.config import NodeConfig
    from nodedb.storage.engine import Engine

ANSWER_SECONDS: Final = 3.0


async def refuse_older_peers(config: NodeConfig) -> None:
    """Check a store that an earlier release has opened last. Raises StorageError.

    A peer that does not answer counts as stopped. If it comes later, the transport refuses it, or,
    if it runs the last release, ``change_over`` ends this node.
    """
    identity, topology = read_members(str(config.store))
    if identity is None or topology is None:
        return
    version = _stored_version(config)
    if features.LAST_RELEASE.is_active(version):
        return
    addresses = {
        node.address
        for node in topology.nodes
        if node.node_id != identity.node_id and node.state != STATE_CODES["decommissioned"]
    }
    peers = await _running_at(addresses, config, identity.cluster_id)
    if not version:
        peers = [peer for peer in peers if peer.wire_version != features.LAST_RELEASE.version]
    if refusal := refusal_beside(peers):
        raise StorageError(
            f"{refusal}. The store is unchanged, so the earlier release can run on it again. "
            "That is also the way if the cluster version was raised while this node was down, or "
            "just before it was killed"
        )


def _stored_version(config: NodeConfig) -> int:
    """Return the cluster version as of the engine's last commit; 0 if only a start can tell."""
    try:
        with contextlib.closing(StoppedStore(str(config.store))) as store:
            cluster = stored_cluster(cast("Engine", store.engine))
    except StorageError:
        return 0
    return cluster.cluster_version if cluster.groups else 0


async def _running_at(addresses: set[str], config: NodeConfig, cluster_id: str) -> list[Peer]:
    """Return the members that complete a handshake. Every release has the same one."""
    settings = dataclasses.replace(transport_settings(config), wire_version_min=1)
    identity = LocalIdentity(0, cluster_id, str(config.advertise_rpc or config.rpc_addr), 0)
    transport = TcpTransport(identity, settings).messenger()

    async def greet(address: str) -> None:
        with contextlib.suppress(TransportError):
            await transport.call(address, PING, b"", ANSWER_SECONDS)

    try:
        await asyncio.gather(*map(greet, addresses))
        return transport.peers()
    finally:
        await transport.close()
