"""Where each group's replicas are and which leads, including groups without a local replica.

``GroupDirectory`` answers from the local replicas and from the other processes' gossiped status
(``cluster.membership.gossiped_status``). ``StatusExchange`` sends and receives that status.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.fitness import FitnessBoard
from cluster.membership.gossiped_status import (
    GossipedStatus,
    LedGroup,
    StatusBoard,
    decode_status,
    encode_status,
)
from cluster.membership.message import MemberGroup
from cluster.raft.message import Configuration, EntryId
from nodedb.server.member.placement.demand_meter import DemandMeter
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.gossiped_status import PlacementPlan
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.waiter import Waiter

RETRY_SECONDS: Final = 0.5
RATE_SECONDS: Final = 1.0
RATE_MIN: Final = 10
"""A lower statement rate is reported as 0, so that a quiet cluster sends no updates."""
_UNKNOWN: Final = (0, 0)


class GroupDirectory:
    """What this process knows about the groups. A lookup sends no message."""

    def __init__(self, replicator: Replicator, metadata: MetadataState) -> None:
        self.board = StatusBoard()
        self.fitness = FitnessBoard()
        self._leaders = self.board.leaders
        self._node_id = replicator.node_id
        self._replicas = replicator.replicas
        self._metadata = metadata

    def leader_of(self, group_id: int) -> int:
        """Return the node id of a group's leader, or 0 if none is known."""
        term, leader_id = self._leaders.get(group_id, _UNKNOWN)
        replica = self._replicas.get(group_id)
        if replica is None:
            return leader_id
        core = replica.core
        if core.term < term:
            return leader_id
        # If a voter knows no leader, there probably is none. Another replica may just not have been
        # told, so it goes by the gossiped status.
        return core.leader_id or (
            0 if self._node_id in self.configuration_of(group_id).voters else leader_id
        )

    def term_of(self, group_id: int) -> int:
        """Return the newest known term of a group."""
        replica = self._replicas.get(group_id)
        term, _ = self._leaders.get(group_id, _UNKNOWN)
        return term if replica is None else max(term, replica.core.term)

    def configuration_of(self, group_id: int) -> Configuration:
        """Return a group's voters and learners."""
        replica = self._replicas.get(group_id)
        if replica is not None and self.is_everywhere(group_id):
            return replica.core.configuration
        told = self.board.members.get(group_id)
        if told is not None:
            return told.configuration
        record = self._metadata.cluster.groups.get(group_id)
        return Configuration(record.voters, record.learners) if record else Configuration((), ())

    def is_everywhere(self, group_id: int) -> bool:
        """Tell whether every process must have a replica of a group, as far as is known."""
        return group_id <= FIRST_DATA_GROUP or not self._metadata.cluster.is_distributed

    def is_member(self, group_id: int) -> bool:
        """Tell whether this process should have a replica of a group."""
        if self.is_everywhere(group_id):
            return True
        configuration = self.configuration_of(group_id)
        return self._node_id in configuration.voters or self._node_id in configuration.learners

    def member_groups(self) -> tuple[MemberGroup, ...]:
        """Return all groups, in the form that a joining or restarting node is given."""
        return tuple(
            MemberGroup(group_id, self.leader_of(group_id), members.voters, members.learners)
            for group_id in sorted({*self._replicas, *self._metadata.cluster.groups})
            for members in (self.configuration_of(group_id),)
        )

    def reason_to_remove(self, group_id: int) -> EntryId | None:
        """Return a committed entry as of which the local replica is not a member, or None.

        The result is also None if the replica's log goes beyond that entry, because the replica may
        have been added again.
        """
        told, replica = self.board.members.get(group_id), self._replicas[group_id]
        if told is None or self.is_member(group_id) or replica.is_installing:
            return None
        return told.as_of if replica.core.last_promised() <= told.as_of else None

    def space_shortage(self) -> str | None:
        """Return why some group with vshards cannot take more rows, or "" if all can.

        None means that nodes do not gossip, so that only the local free space counts.
        """
        if not self._metadata.cluster.is_distributed:
            return None
        full = self.board.full
        for group_id in self._metadata.cluster.groups_with_vshards() if full else ():
            voters = self.configuration_of(group_id).voters
            lacking = [voter for voter in voters if voter in full]
            if lacking and (self.leader_of(group_id) in full or 2 * len(lacking) >= len(voters)):
                return full[lacking[0]]
        return ""


def own_lack(replicator: Replicator) -> str:
    """Return why this process's store cannot take more rows, or "" if it can."""
    try:
        replicator.ensure_free_space(0)
    except DiskFull as error:
        return error.detail or error.message
    return ""


class StatusExchange:
    """Sends this process's gossiped status to all others, which answer with theirs.

    ``call(node_id, payload)`` invokes ``answer`` on that node. ``statement_count`` returns how many
    statements this process's clients have sent so far.
    """

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        board: StatusBoard,
        incarnation: int,
        call: Callable[[int, bytes], Waiter[bytes]],
        statement_count: Callable[[], int],
    ) -> None:
        self._replicator = replicator
        self._metadata = metadata
        self._board = board
        self._call = call
        self._statement_count = statement_count
        self.meter = DemandMeter()
        self._own = GossipedStatus(incarnation)
        self._news_number = 0
        """The number of the last status that every process needs, not just the metadata leader."""
        self._delivered: dict[int, int] = {}
        self._calling: set[int] = set()
        self._retry_at: dict[int, float] = {}
        self._counted = replicator.now(), 0

    def publish(self, plan: PlacementPlan | None) -> None:
        """Update this process's status, and send it to the processes that lack it."""
        own, now = self._own, self._replicator.now()
        news = replace(own, led=self._led(), plan=plan, space_shortage=own_lack(self._replicator))
        if news != own:
            self._news_number = own.number + 1
        used_percent = self._replicator.retention.store_use.percent
        news = replace(self._with_rates(news, now), used_percent=used_percent)
        if news != own:
            own = self._own = replace(news, number=own.number + 1)
            self._board.take(self._replicator.node_id, own)
        leader_id = self._replicator.replicas[METADATA_GROUP].core.leader_id
        for node_id, record in self._metadata.cluster.nodes.items():
            owed = own.number if node_id == leader_id else self._news_number
            if (
                node_id != self._replicator.node_id
                and self._delivered.get(node_id, -1) < owed
                and node_id not in self._calling
                and record.state != "decommissioned"
                and now >= self._retry_at.get(node_id, now)
            ):
                self._calling.add(node_id)
                answer = self._call(node_id, encode_status(own))
                if answer.done:  # Refused at once: the peer is considered unreachable.
                    self._on_answer(node_id, own.number, answer)
                else:
                    answer.on_done(partial(self._on_answer, node_id, own.number, answer))

    def answer(self, sender: int, payload: bytes) -> bytes:
        """Record another process's status, and return this one's."""
        self._take(sender, payload)
        return encode_status(self._own)

    def _on_answer(self, node_id: int, number: int, answer: Waiter[bytes]) -> None:
        self._calling.remove(node_id)
        if answer.value is None:
            self._retry_at[node_id] = self._replicator.now() + RETRY_SECONDS
            return
        self._delivered[node_id] = number
        self._take(node_id, answer.value)

    def _take(self, sender: int, payload: bytes) -> None:
        status, known = decode_status(payload), self._board.statuses.get(sender)
        self._board.take(sender, status)
        if known is None or known.incarnation < status.incarnation:
            # Wake the groups of a process that has restarted. A learner that starts while its group
            # is quiescent would otherwise never hear from the leader.
            for group_id, replica in self._replicator.replicas.items():
                if replica.core.is_quiescent and sender in replica.core.progress:
                    self._replicator.read_index(group_id)

    def _led(self) -> tuple[LedGroup, ...]:
        before = {led.group_id: led for led in self._own.led}
        found = []
        for group_id, replica in self._replicator.replicas.items():
            core = replica.core
            if group_id <= FIRST_DATA_GROUP or not core.is_leader:
                continue
            led, configuration = before.get(group_id), core.applied_configuration
            # An entry of the current term is beyond any entry that a removed replica has from an
            # earlier term.
            if led is None or led.as_of.term != core.term or led.configuration is not configuration:
                index = core.applied_index
                as_of = EntryId(replica.log.term_at(index) or 0, index)
                led = LedGroup(group_id, core.term, configuration, as_of)
            found.append(led)
        return tuple(found)

    def _with_rates(self, status: GossipedStatus, now: float) -> GossipedStatus:
        since, before = self._counted
        if now - since < RATE_SECONDS:
            return status
        count = self._statement_count()
        self._counted = now, count
        rate = round((count - before) / (now - since))
        demand = self.meter.measure(self._metadata.cluster, now - since)
        return replace(status, statement_rate=rate if rate >= RATE_MIN else 0, demand=demand)
