"""Closed timestamps between the members: who asks, who answers, what this node has learned.

A node whose sessions use stale reads asks the leaders every ``ASK_SECONDS``, until none has used
one for ``INTEREST_SECONDS``. A leader answers an ask once, and sends nothing by itself; so in a
cluster in which nobody writes or uses stale reads there is not one message, nobody takes
timestamps, and idle groups sleep. The rules are in ``cluster.follower_read``.

But with several groups no state of the replicas can be read that is not closed, and it is too late
to ask when the leaders are gone. So a node that has all rows also asks while it has unclosed ones
(``keep_up``).

A leader whose group was asleep has no lease. It renews that first, by asking a quorum, and answers
a moment later (``on_cycle``). The oracle's node is asked first; the other leaders close at the
timestamp of its answer, which is passed on to them.

A read concerns the metadata group and every data group, so it is at what all of them have closed.
Of a group without a replica here it is what the leader has closed, which is asked for the rows.
"""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Final

from cluster.follower_read import (
    Ask,
    BadFollowerReadMessage,
    Closed,
    ClosedTimestamps,
    ClosedTimestampTracker,
    OracleSamples,
    Pair,
)
from cluster.follower_read.message import decode_message, encode_message
from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import Batch, CatalogCommand
from cluster.metadata.oracle import physical_ms
from cluster.transport.methods import CLOSED_TIMESTAMPS
from nodedb.kv.group import DataGroup
from nodedb.kv.leader.closed_timestamps import commit_bounds
from nodedb.server.member.directory import GroupDirectory

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cluster.transport.api import Peer, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.timers import Timers
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.follower_reads")
ASK_SECONDS: Final = 0.2
"""How often an interested node asks: how old its reads are, roughly."""
INTEREST_SECONDS: Final = 10.0
"""So long after the last stale read a node goes on asking."""
KEEP_UP_SECONDS: Final = 1.0
CATCH_UP_SECONDS: Final = 0.1
APPLIED_SECONDS: Final = 2.0
HURRIED_SECONDS: Final = 0.02
POLL_SECONDS: Final = 0.002
"""How long a session waits for its replicas, and how often the node asks, and looks, meanwhile."""
OWED_SECONDS: Final = 1.0
"""An ask that could not be answered within this is forgotten: it is asked again by then."""
ALL_GROUPS_VERSION: Final = 7
"""Below this cluster version a member may take what the first data group has closed for all."""


class FollowerReads:
    """One member's part. Implements ``nodedb.txn.stale_reads.ClosedSource``."""

    def __init__(
        self,
        replicator: Replicator,
        transactions: TransactionManager,
        metadata: MetadataState,
        leadership: Leadership,
        transport: Transport,
        timers: Timers,
        address_of: Callable[[int], str | None],
        directory: GroupDirectory | None = None,
    ) -> None:
        self._directory = directory or GroupDirectory(replicator, metadata)
        self.newest_pairs: dict[int, Pair] = {}
        """What each group's leaders have closed, whether or not a replica here has got so far."""
        self.ask_count = 0
        self.answer_count = 0
        self._replicator = replicator
        self._transactions = transactions
        self._metadata = metadata
        self._leadership = leadership
        self._transport = transport
        self._timers = timers
        self._address_of = address_of
        self._node_id = replicator.node_id
        self._now = replicator.now
        self._closed = ClosedTimestamps()
        self._samples = OracleSamples()
        self._closers: dict[int, ClosedTimestampTracker] = {}
        self._wanted_until = self._asked_at = -math.inf
        self._told = 0
        """The newest timestamp of the oracle that an ask has brought."""
        self._is_asking = False
        self._waking: set[int] = set()
        """Groups led here whose leases are being renewed."""
        self._heard: set[int] = set()
        """Groups whose leaders have answered since this node began to ask."""
        self._owed: dict[int, tuple[int, float]] = {}
        """The newest unanswered ask of each node: its number, and when it came."""

    def attach(self) -> None:
        """Begin to hear the other members."""
        self._transport.on_message(CLOSED_TIMESTAMPS, self._on_message)

    # For the sessions

    @property
    def is_following(self) -> bool:
        """Tell whether the leaders have answered since this node began to ask."""
        return self._is_asking and self._heard >= set(self._groups())

    @property
    def is_kept_up(self) -> bool:
        """Tell whether ``keep_up`` has about all rows here closed."""
        router, replicas = self._transactions.router, self._replicator.replicas
        return (
            router is not None
            and self._transactions.coordination.is_distributed
            and len(self._metadata.cluster.nodes) > 1
            and all(group_id in replicas for group_id in router.routing.groups)
        )

    def lag_seconds(self) -> float:
        """Return by how much the newest commit here is above what is closed in all groups."""
        if not self.is_kept_up:
            return 0.0
        machines = (replica.machine for replica in self._replicator.replicas.values())
        newest = max(each.last_timestamp for each in machines if isinstance(each, DataGroup))
        closed = min(self.usable())
        if newest <= closed:
            return 0.0
        return max(physical_ms(newest) - physical_ms(closed), 1) / 1000 if closed else math.inf

    def keep_up(self) -> None:
        """Ask once if there are rows here that are not closed; every ``KEEP_UP_SECONDS``."""
        if not self._is_asking and self.lag_seconds():
            self._ask_oracle()

    def want(self) -> None:
        """Ask the leaders for a while from now on."""
        self._wanted_until = self._now() + INTEREST_SECONDS
        if not self._is_asking:
            self._is_asking = True
            self._heard = set()
            self._ask()

    async def catch_up(self, timestamp: int) -> None:
        """Ask at once, and wait a moment for a timestamp to be closed everywhere."""
        await self._hurry(lambda: min(self.usable()) >= timestamp, self._now() + CATCH_UP_SECONDS)

    async def catch_up_to_moment(self, seconds_ago: float) -> None:
        """Wait until the replicas here have applied all that was acknowledged so long ago.

        It gives up ``APPLIED_SECONDS`` after that moment, as when a group has no leader.
        """
        moment = self._now() - seconds_ago
        await self._hurry(
            lambda: self.age(min(self.usable())) <= self._now() - moment, moment + APPLIED_SECONDS
        )

    async def _hurry(self, is_done: Callable[[], bool], deadline: float) -> None:
        while not is_done() and self._now() < deadline:
            if self._now() >= self._asked_at + HURRIED_SECONDS:
                self._ask_oracle()
            await self._transactions.pause(POLL_SECONDS)

    def usable(self) -> list[int]:
        """Return up to which timestamp each group is read without waiting; 0: none (rule 82)."""
        return [self.closed_in(g) or self._closed_by_leader(g) for g in self._groups()]

    def _closed_by_leader(self, group_id: int) -> int:
        pair = self.newest_pairs.get(group_id)
        return 0 if pair is None or self._directory.is_everywhere(group_id) else pair.timestamp

    def take_pair(self, pair: Pair) -> None:
        """Note what a leader has closed."""
        self._closed.add(pair)
        if pair.timestamp >= self.newest_pairs.get(pair.group_id, pair).timestamp:
            self.newest_pairs[pair.group_id] = pair

    def forget(self, group_id: int) -> None:
        """Take it that a replica is removed: the next one has yet to get that far."""
        self._closed.forget(group_id)

    def closed_in(self, group_id: int) -> int:
        """Return up to where the replica here serves (PROTOCOL rules 46, 51)."""
        replica = self._replicator.replicas.get(group_id)
        if replica is None or replica.is_installing:
            return 0
        return self._closed.usable(group_id, replica.applied_index)

    def _groups(self) -> Sequence[int]:
        router = self._transactions.router
        if router is not None:
            return sorted({METADATA_GROUP, FIRST_DATA_GROUP, *router.routing.groups})
        # A second data group has no replica here, and so nothing closed, until keys are routed.
        return sorted({METADATA_GROUP, FIRST_DATA_GROUP, *self._metadata.cluster.groups})

    def age(self, timestamp: int) -> float:
        """Return how many seconds ago a read at a timestamp was up to date, at the most."""
        return self._samples.age(timestamp, self._now())

    # Asking

    def _ask(self) -> None:
        if self._now() >= self._wanted_until:
            self._is_asking = False
            return
        self._ask_oracle()
        self._timers.later(ASK_SECONDS, self._ask)

    def _ask_oracle(self) -> None:
        self._asked_at = self._now()
        self.ask_count += 1
        if leader := self._replicator.replicas[METADATA_GROUP].core.leader_id:
            self._send(leader, Ask(self._node_id, self._samples.ask(self._asked_at)))

    def _ask_others(self, told: Closed) -> None:
        leaders = set(map(self._directory.leader_of, self._groups()))
        for leader in sorted(leaders - {0, told.sender}):
            self._send(leader, Ask(self._node_id, told.number, told.oracle_timestamp))

    def _on_message(self, peer: Peer, payload: bytes) -> None:
        try:
            message = decode_message(payload)
        except BadFollowerReadMessage as error:
            _LOGGER.warning("node %d at %s: %s", peer.node_id, peer.address, error)
            return
        if message.sender == peer.node_id:
            self._take(message)

    def _send(self, node_id: int, message: Ask | Closed) -> None:
        if node_id == self._node_id:
            self._take(message)
        elif (address := self._address_of(node_id)) is not None:
            self._transport.send(address, CLOSED_TIMESTAMPS, encode_message(message))

    def _take(self, message: Ask | Closed) -> None:
        if isinstance(message, Ask):
            self._told = max(self._told, message.oracle_timestamp)
            self._owed[message.sender] = message.number, self._now()
            self.on_cycle()
            return
        if message.oracle_timestamp:
            self._samples.answer(message.number, message.oracle_timestamp)
            self._ask_others(message)
        for pair in message.pairs:
            self.take_pair(pair)
            self._heard.add(pair.group_id)

    # Answering

    def on_cycle(self) -> None:
        """Answer what could not be answered when it was asked."""
        if not self._owed:
            return
        cluster = self._metadata.cluster
        if cluster.has_several_groups and cluster.cluster_version < ALL_GROUPS_VERSION:
            self._owed.clear()
            return
        now = self._now()
        self._owed = {n: owed for n, owed in self._owed.items() if owed[1] > now - OWED_SECONDS}
        replicas = self._replicator.replicas
        led = [g for g in self._groups() if g in replicas and replicas[g].core.is_leader]
        if not led or not self._owed:
            self._owed.clear()
            return
        hosts_oracle = METADATA_GROUP in led
        timestamp = self._oracle_timestamp(hosts_oracle=hosts_oracle)
        if not timestamp:
            return
        pairs = [pair for pair in (self._close(g, timestamp) for g in led) if pair is not None]
        if len(pairs) < len(led):
            return
        owed, self._owed = self._owed, {}
        for node_id, (number, _) in owed.items():
            told = timestamp if hosts_oracle else 0
            self._send(node_id, Closed(self._node_id, number, told, tuple(pairs)))
            self.answer_count += 1

    def _oracle_timestamp(self, *, hosts_oracle: bool) -> int:
        """Return a value that the oracle has handed out, 0 for none now.

        From the oracle itself it is above everything acknowledged before (PROTOCOL rules 39, 47).
        """
        if not hosts_oracle:
            return self._told
        # Asking renews the leases of groups that slept.
        return self._transactions.timestamps.sample() if self._leadership.may_serve else 0

    def _close(self, group_id: int, timestamp: int) -> Pair | None:
        """Close what may be closed of a group, in this very step (PROTOCOL rules 44, 45)."""
        replica = self._replicator.replicas[group_id]
        has_lease = replica.core.may_serve(self._now())
        if not has_lease and group_id not in self._waking:
            renewed = self._replicator.read_index(group_id)
            if not renewed.done:
                self._waking.add(group_id)
                renewed.on_done(lambda: self._waking.discard(group_id))
        if self._transactions.router is not None:
            self._transactions.router.coordinator.newest.observe(timestamp)
        return self._closers.setdefault(group_id, ClosedTimestampTracker(group_id)).close(
            term=replica.core.term,
            has_lease=has_lease,
            oracle_timestamp=timestamp,
            bounds=self._bounds(group_id),
            last_index=replica.log.last_index(),
        )

    def _bounds(self, group_id: int) -> Iterator[int]:
        machine = self._replicator.replicas[group_id].machine
        in_flight = self._replicator.in_flight(group_id)
        router = self._transactions.router
        if isinstance(machine, DataGroup):
            yield from commit_bounds(machine, in_flight)
            if router is not None:
                yield from router.local.leaders[group_id].bounds()
        elif router is not None and router.decisions.is_changing:
            yield 0  # Rows may get their timestamp before the entry that decides is proposed.
        elif any(isinstance(command, (CatalogCommand, Batch)) for command in in_flight):
            yield 0  # It has a timestamp already, which is not looked up: this takes but a moment.
