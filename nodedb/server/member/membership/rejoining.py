"""Brings a store with amnesia back into its groups, and tells the operator about such stores.

The node asks its peers where their replicas stand, until it has a bound for each group
(``cluster.raft.amnesia``). It serves clients once its replicas have applied their floors.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.lineage import Amnesia
from cluster.raft.amnesia import Bound, Standing, bound_from, bound_with_loss, may_follow_loss
from cluster.raft.message import EntryId
from cluster.transport.api import TransportError
from cluster.transport.methods import STANDINGS
from nodedb.runtime.tasks import loop_result
from nodedb.server.member.membership.store_memory import ACCEPT_LOSS

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.health.events import EventLog
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.server.member.membership.meetings import Meetings
    from nodedb.server.member.membership.store_memory import StoreMemory

_LOGGER: Final = logging.getLogger("nodedb.store")
ASK_SECONDS: Final = 0.2
CALL_SECONDS: Final = 2.0
WATCH_SECONDS: Final = 0.25
REMINDER_SECONDS: Final = 10.0
REJOINING_ALERT: Final = "NodedbStoreRejoining"
DIVERGED_ALERT: Final = "NodedbCommitsLost"
_REJOINING_ACTION: Final = (
    "Start the nodes that are down; it then rejoins by itself. If most stores have gone back, put "
    f"newer ones in place, or accept the loss by creating the file {ACCEPT_LOSS} in its store."
)
_DIVERGED_ACTION: Final = (
    "Compare the database with your application's records, or restore a backup. Removing the "
    "folder ends this alert."
)
_decoder: Final = msgspec.msgpack.Decoder(dict[int, Standing])


class Rejoining:
    """One process's way back, and its answers to peers that are on theirs."""

    def __init__(
        self,
        *,
        memory: StoreMemory,
        meetings: Meetings,
        replicator: Replicator,
        metadata: MetadataState,
        transport: Transport,
        is_member: Callable[[int], bool],
    ) -> None:
        """Wire it up. ``is_member`` tells whether this process should have a group's replica."""
        self._memory = memory
        self._meetings = meetings
        self._replicator = replicator
        self._metadata = metadata
        self._transport = transport
        self._is_member = is_member
        self._bounds: dict[int, Bound] = {}
        self._may_have_lost = False
        self._cause = "" if memory.amnesia is None else memory.amnesia.reason
        self.trouble = self._cause and f"the store {self._cause}"
        """Why this node does not serve yet, or ""."""
        self._alerted: set[int] = set()
        self._diverged = memory.diverged_folders()
        replicator.bound_of = self._bound_of

    def attach(self, tasks: BackgroundTasks) -> None:
        """Begin to answer the peers, and to watch for a leader that contradicts a replica."""
        self._transport.on_call(STANDINGS, self._on_question)
        tasks.repeat("contradictions", WATCH_SECONDS, self._watch_replicas)

    def _bound_of(self, group_id: int) -> Bound | None:
        return self._bounds.get(group_id) or self._memory.bound_of(group_id)

    async def _on_question(self, peer: Peer, payload: bytes) -> bytes:
        """Say where the replicas stand. Quiescent ones wake, or no leader would fill the peer."""
        del peer, payload
        self._replicator.wake_all()
        return msgspec.msgpack.encode(await loop_result(self._standings()))

    async def _standings(self) -> dict[int, Standing]:
        return await self._replicator.standings()

    def _watch_replicas(self) -> None:
        for group_id, replica in self._replicator.replicas.items():
            if replica.core.is_contradicted:
                reason = f"has committed entries of group {group_id} that the group's leader lacks"
                self._meetings.end_run(Amnesia(reason, "state"))

    # The way back

    async def finish(self) -> None:
        """Return once this node may serve, however long that takes."""
        if not self.trouble:
            return
        now, config = self._replicator.now, self._replicator.config
        await asyncio.sleep(max(config.silence_seconds, config.election_timeout_seconds_max))
        remind_at = now() + CALL_SECONDS
        while True:
            await self._find_bounds()
            unbounded = [each for each in self._groups() if self._bound_of(each) is None]
            behind = [
                each for each in self._groups() if self._is_member(each) and self._lacks(each)
            ]
            if METADATA_GROUP not in behind and not unbounded and self._memory.amnesia:
                self._end_amnesia()
            if not behind and not unbounded:
                break
            waits = (
                f"waits for whole replicas of groups {unbounded} on the other nodes"
                if unbounded
                else f"is catching up in groups {behind}"
            )
            self.trouble = f"the store {self._cause}; the node {waits}"
            if now() >= remind_at:
                remind_at = now() + REMINDER_SECONDS
                _LOGGER.warning("%s. %s", self.trouble, _REJOINING_ACTION if unbounded else "")
            await asyncio.sleep(ASK_SECONDS)
        self.trouble = ""
        _LOGGER.warning("this node has rejoined its groups, and votes and serves again")

    def _groups(self) -> list[int]:
        return sorted({METADATA_GROUP, FIRST_DATA_GROUP, *self._metadata.cluster.groups})

    def _lacks(self, group_id: int) -> bool:
        """Tell whether a group's replica has yet to apply what it may once have acknowledged."""
        replica, bound = self._replicator.replicas.get(group_id), self._bound_of(group_id)
        if replica is None or bound is None:
            return True
        index = replica.applied_index
        return EntryId(replica.log.term_at(index) or 0, index) < bound.floor

    async def _find_bounds(self) -> None:
        """Ask all peers once. Answers of different rounds are never combined."""
        addresses = self._meetings.addresses()
        answers = await asyncio.gather(*map(self._ask, addresses.values()))
        node_id, replicas = self._replicator.node_id, self._replicator.replicas
        for group_id in self._groups():
            if self._bound_of(group_id) is not None:
                continue
            standings = {
                peer: answer[group_id]
                for peer, answer in zip(addresses, answers, strict=True)
                if group_id in answer
            }
            bound = bound_from(node_id, standings)
            if bound is None and self._memory.accepts_loss():
                if group_id in replicas:
                    standings[node_id] = replicas[group_id].core.standing()
                bound = bound_with_loss(standings)
                if bound is not None:
                    _LOGGER.warning("group %d: going on with what is left of it", group_id)
            if bound is not None:
                if group_id in replicas:
                    last = replicas[group_id].core.standing().last
                    self._may_have_lost |= may_follow_loss(bound, last)
                self._bounds[group_id] = bound
                self._replicator.end_abstention(group_id, bound)

    async def _ask(self, address: str) -> dict[int, Standing]:
        try:
            answer = await self._transport.call(address, STANDINGS, b"", CALL_SECONDS)
        except TransportError:
            return {}
        return _decoder.decode(answer)

    def _end_amnesia(self) -> None:
        """Keep the bounds. A group that the metadata lacks is newer than what was forgotten."""
        self._memory.end_amnesia(self._bounds, may_have_lost=self._may_have_lost)
        self._diverged = self._memory.diverged_folders()
        for group_id in self._replicator.replicas:
            bound = self._bound_of(group_id)
            assert bound is not None
            self._replicator.end_abstention(group_id, bound)

    # For the operator

    def report(self, alerts: AlertTracker, events: EventLog) -> None:
        """Bring the alerts and events up to date. A node that has not rejoined shows none."""
        if self._cause and not self.trouble:
            name = self._name(self._replicator.node_id)
            message = f"{name} has rejoined after its store {self._cause}"
            events.record("store rejoined", message, subject=name, severity="warning")
            self._cause = ""
        nodes = self._metadata.cluster.nodes
        for node_id, trouble in self._meetings.troubles.items():
            name = self._name(node_id)
            if not trouble or node_id not in nodes or nodes[node_id].state == "decommissioned":
                alerts.end(REJOINING_ALERT, str(node_id))
                self._alerted.discard(node_id)
            elif node_id not in self._alerted:
                self._alerted.add(node_id)
                summary = f"{name} neither votes nor serves, because its store {trouble}"
                alerts.hold(REJOINING_ALERT, str(node_id), summary, _REJOINING_ACTION, "page")
                events.record("store rejoining", summary, subject=name, severity="error")
        for folder in list(self._diverged):
            if folder.exists():
                summary = f"{folder} may hold commits that the cluster has gone on without"
                alerts.hold(DIVERGED_ALERT, folder.name, summary, _DIVERGED_ACTION, "page")
            else:
                alerts.end(DIVERGED_ALERT, folder.name)
                self._diverged.remove(folder)

    def _name(self, node_id: int) -> str:
        cluster = self._metadata.cluster
        machine_id = cluster.machine_of(node_id) if node_id in cluster.nodes else node_id
        own = f"node {machine_id}"
        return own if machine_id == node_id else f"process {node_id} of {own}"
