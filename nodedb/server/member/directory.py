"""Where the groups are and who leads them, also those of which this process has no replica.

``GroupDirectory`` answers from the replicas here and from the others' bulletins
(``cluster.membership.gossiped_status``); ``StatusExchange`` keeps those coming and going.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.membership.gossiped_status import (
    GossipedStatus,
    LedGroup,
    StatusBoard,
    decode_status,
    encode_status,
)
from cluster.membership.message import MemberGroup
from cluster.raft.message import Configuration, EntryId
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
"""Fewer statements a second count as none, so that a quiet cluster has no news."""
_UNKNOWN: Final = (0, 0)


class GroupDirectory:
    """What one process knows; asking costs no message."""

    def __init__(self, replicator: Replicator, metadata: MetadataState) -> None:
        self.board = StatusBoard()
        self._leaders = self.board.leaders
        self._node_id = replicator.node_id
        self._replicas = replicator.replicas
        self._metadata = metadata

    def leader_of(self, group_id: int) -> int:
        """Return who leads a group as far as is known, 0 for nobody."""
        term, leader_id = self._leaders.get(group_id, _UNKNOWN)
        replica = self._replicas.get(group_id)
        if replica is None:
            return leader_id
        core = replica.core
        if core.term < term:
            return leader_id
        # Only a voter that knows no leader has a reason: others may just not have been told.
        return core.leader_id or (
            0 if self._node_id in self.configuration_of(group_id).voters else leader_id
        )

    def term_of(self, group_id: int) -> int:
        """Return the newest term of a group that is known."""
        replica = self._replicas.get(group_id)
        term, _ = self._leaders.get(group_id, _UNKNOWN)
        return term if replica is None else max(term, replica.core.term)

    def configuration_of(self, group_id: int) -> Configuration:
        """Return a group's members."""
        replica = self._replicas.get(group_id)
        if replica is not None and self.is_everywhere(group_id):
            return replica.core.configuration
        told = self.board.members.get(group_id)
        if told is not None:
            return told.configuration
        record = self._metadata.cluster.groups.get(group_id)
        return Configuration(record.voters, record.learners) if record else Configuration((), ())

    def is_everywhere(self, group_id: int) -> bool:
        """Tell whether every process is to have a replica of a group."""
        return group_id <= FIRST_DATA_GROUP or not self._metadata.cluster.is_distributed

    def is_member(self, group_id: int) -> bool:
        """Tell whether this process should have a replica of a group."""
        if self.is_everywhere(group_id):
            return True
        configuration = self.configuration_of(group_id)
        return self._node_id in configuration.voters or self._node_id in configuration.learners

    def member_groups(self) -> tuple[MemberGroup, ...]:
        """Return all groups, as a node that joins or starts again is told of them."""
        return tuple(
            MemberGroup(group_id, self.leader_of(group_id), members.voters, members.learners)
            for group_id in sorted({*self._replicas, *self._metadata.cluster.groups})
            for members in (self.configuration_of(group_id),)
        )

    def reason_to_remove(self, group_id: int) -> EntryId | None:
        """Return a committed entry as of which the replica here is no member, if there is one.

        None too while its log goes beyond that entry: it may have been taken in again.
        """
        told, replica = self.board.members.get(group_id), self._replicas[group_id]
        if told is None or self.is_member(group_id) or replica.is_installing:
            return None
        return told.as_of if replica.core.last_promised() <= told.as_of else None

    def space_shortage(self) -> str:
        """Say why some group with rows can take no more of them, "" if all can."""
        full = self.board.full
        for group_id in {each.group_id for each in self._metadata.cluster.vshards} if full else ():
            voters = self.configuration_of(group_id).voters
            lacking = [voter for voter in voters if voter in full]
            if lacking and (self.leader_of(group_id) in full or 2 * len(lacking) >= len(voters)):
                return full[lacking[0]]
        return ""


def own_lack(replicator: Replicator) -> str:
    """Say why this process's store takes no more rows, "" if it does."""
    try:
        replicator.ensure_free_space(0)
    except DiskFull as error:
        return error.detail or error.message
    return ""


class StatusExchange:
    """Brings this process's bulletin to all others, which answer with theirs.

    ``call(node_id, payload)`` has that node's ``answer`` called; ``statement_count`` is how many
    this process's clients have sent so far.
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
        self._own = GossipedStatus(incarnation)
        self._news_number = 0
        """Of the last bulletin that concerns everybody."""
        self._delivered: dict[int, int] = {}
        self._calling: set[int] = set()
        self._retry_at: dict[int, float] = {}
        self._counted = replicator.now(), 0

    def publish(self, plan: PlacementPlan | None) -> None:
        """Bring the bulletin up to date, and send it to whoever lacks it."""
        own, now = self._own, self._replicator.now()
        news = replace(own, led=self._led(), plan=plan, space_shortage=own_lack(self._replicator))
        if news != own:
            self._news_number = own.number + 1
        used_percent = self._replicator.retention.store_use.percent
        news = replace(news, statement_rate=self._rate(now), used_percent=used_percent)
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
                if answer.done:  # Refused at once: the peer is taken for unreachable.
                    self._on_answer(node_id, own.number, answer)
                else:
                    answer.on_done(partial(self._on_answer, node_id, own.number, answer))

    def answer(self, sender: int, payload: bytes) -> bytes:
        """Take another process's bulletin, and return that of this one."""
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
            # A learner that has started while its group slept would never hear of a leader.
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
            # An entry of this very term is beyond all that removed replicas have of earlier ones.
            if led is None or led.as_of.term != core.term or led.configuration is not configuration:
                index = core.applied_index
                as_of = EntryId(replica.log.term_at(index) or 0, index)
                led = LedGroup(group_id, core.term, configuration, as_of)
            found.append(led)
        return tuple(found)

    def _rate(self, now: float) -> int:
        since, before = self._counted
        if now - since < RATE_SECONDS:
            return self._own.statement_rate
        count = self._statement_count()
        self._counted = now, count
        rate = round((count - before) / (now - since))
        return rate if rate >= RATE_MIN else 0
