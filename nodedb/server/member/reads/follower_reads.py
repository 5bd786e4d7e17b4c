"""Exchanging closed timestamps between members, so that followers can serve stale reads.

A node whose sessions use stale reads asks the leaders every ``ASK_SECONDS``, until none has used
one for ``INTEREST_SECONDS``. A leader answers each request once and sends nothing unasked. In a
cluster without writes or stale reads there are therefore no messages and no timestamps are taken,
and idle groups stay quiescent. The rules are in ``cluster.follower_read``.

There is one exception. Replicas can be read only at a closed timestamp, and it
is too late to ask for one when the leaders are gone. A node with a replica of every group therefore
also asks while it has rows or definitions above the closed timestamp (``keep_up``).

A node asks the timestamp oracle's node first and passes the timestamp of its answer to the other
leaders, which close that timestamp. The leader of a quiescent group has no lease. It first renews
the lease with a quorum, and answers a moment later (``on_cycle``).

A read involves the metadata group and every data group, so it uses a timestamp that all of them
have closed. For a group without a local replica it uses what the leader has closed, and asks that
leader for the rows.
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
from cluster.metadata.command import Batch, CatalogCommand, NotifyingChange
from cluster.metadata.oracle import physical_ms
from cluster.transport.methods import CLOSED_TIMESTAMPS
from nodedb.kv.group import DataGroup
from nodedb.kv.leader.closed_timestamps import commit_bounds
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.member.placement.directory import GroupDirectory

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cluster.transport.api import Peer, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.timers import Timers
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.sharding.router import Router

_LOGGER: Final = logging.getLogger("nodedb.follower_reads")
ASK_SECONDS: Final = 0.2
"""How often an interested node asks, and so roughly how stale its reads are."""
INTEREST_SECONDS: Final = 10.0
"""A node keeps asking for this long after its last stale read."""
KEEP_UP_SECONDS: Final = 1.0
CATCH_UP_SECONDS: Final = 0.1
APPLIED_SECONDS: Final = 2.0
HURRIED_SECONDS: Final = 0.02
POLL_SECONDS: Final = 0.002
"""The four above: how long a session waits for the replicas, and how often it asks and polls."""
OWED_SECONDS: Final = 1.0
"""A request that could not be answered in this time is dropped. Its sender will have asked again.
"""


class FollowerReads:
    """Requests and provides closed timestamps at one member.

    Implements ``nodedb.txn.snapshots.stale_reads.ClosedSource``.
    """

    router: Router
    """Set by ``nodedb.server.member.data_groups``."""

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
        """The newest closed timestamp of each group, even if no local replica has reached it."""
        self.keeps_up = False
        """Set when this process begins to use epochs."""
        self.answer_count = 0
        self._replicator = replicator
        self._transactions = transactions
        self._metadata = metadata
        self._leadership = leadership
        self._transport = transport
        self._address_of = address_of
        self._node_id = replicator.node_id
        self._now = replicator.now
        self._closed = ClosedTimestamps()
        self._samples = OracleSamples()
        self._closers: dict[int, ClosedTimestampTracker] = {}
        self._wanted_until = self._asked_at = -math.inf
        self._told = 0
        """The newest oracle timestamp that another node's request has carried."""
        self._is_asking = False
        self._asking = SupervisedTask(timers, "follower reads", self._ask)
        self._waking: set[int] = set()
        """The groups led here whose leases are being renewed."""
        self._heard: set[int] = set()
        """Groups whose leaders have answered since this node began to ask."""
        self._owed: dict[int, tuple[int, float]] = {}
        """The newest unanswered request of each node: its number and its time of arrival."""

    def attach(self) -> None:
        """Start receiving the other members' messages."""
        self._transport.on_message(CLOSED_TIMESTAMPS, self._on_message)

    # For the sessions

    @property
    def is_following(self) -> bool:
        """Tell whether the leaders have answered since this node began to ask."""
        return self._is_asking and self._heard >= set(self._groups())

    @property
    def is_kept_up(self) -> bool:
        """Tell whether ``keep_up`` is active, which needs a local replica of every group."""
        replicas = self._replicator.replicas
        return (
            self.keeps_up
            and len(self._metadata.cluster.nodes) > 1
            and all(group_id in replicas for group_id in self.router.routing.groups)
        )

    def lag_seconds(self) -> float:
        """Return how far the newest local row or definition is above what all groups closed."""
        if not self.is_kept_up:
            return 0.0
        machines = (replica.machine for replica in self._replicator.replicas.values())
        newest = max(each.last_timestamp for each in machines if isinstance(each, DataGroup))
        # DDL may write no row, yet a relation cannot be read below its last change (rule 49).
        newest = max(newest, self._metadata.changed.last_change)
        closed = min(self.usable())
        if newest <= closed:
            return 0.0
        return max(physical_ms(newest) - physical_ms(closed), 1) / 1000 if closed else math.inf

    def keep_up(self) -> None:
        """Ask once if a local change is not closed yet. Called every ``KEEP_UP_SECONDS``."""
        if not self._is_asking and self.lag_seconds():
            self._ask_oracle()

    def want(self) -> None:
        """Keep asking the leaders for the next ``INTEREST_SECONDS``."""
        self._wanted_until = self._now() + INTEREST_SECONDS
        if not self._is_asking:
            self._is_asking = True
            self._heard = set()
            self._asking.run_now()

    async def catch_up(self, timestamp: int) -> None:
        """Ask at once, and wait briefly until all groups have closed a timestamp."""
        await self._hurry(lambda: min(self.usable()) >= timestamp, self._now() + CATCH_UP_SECONDS)

    async def catch_up_to_moment(self, seconds_ago: float) -> None:
        """Wait until the local replicas have all that was acknowledged ``seconds_ago``.

        It gives up ``APPLIED_SECONDS`` after that moment, for example when a group has no leader.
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
        """Return for each group the newest timestamp readable without a wait, or 0 (rule 82)."""
        return [self.closed_in(g) or self._closed_by_leader(g) for g in self._groups()]

    def _closed_by_leader(self, group_id: int) -> int:
        pair = self.newest_pairs.get(group_id)
        return 0 if pair is None or self._directory.is_everywhere(group_id) else pair.timestamp

    def take_pair(self, pair: Pair) -> None:
        """Record a closed timestamp of a leader, with the log index that it requires."""
        self._closed.add(pair)
        if pair.timestamp >= self.newest_pairs.get(pair.group_id, pair).timestamp:
            self.newest_pairs[pair.group_id] = pair

    def forget(self, group_id: int) -> None:
        """Forget a removed replica's closed timestamps, which its successor has yet to reach."""
        self._closed.forget(group_id)

    def closed_in(self, group_id: int) -> int:
        """Return the timestamp up to which the local replica serves (PROTOCOL rules 46, 51)."""
        replica = self._replicator.replicas.get(group_id)
        if replica is None or not replica.is_readable:
            return 0
        return self._closed.usable(group_id, replica.applied_index)

    def _groups(self) -> Sequence[int]:
        return sorted({METADATA_GROUP, FIRST_DATA_GROUP, *self.router.routing.groups})

    def age(self, timestamp: int) -> float:
        """Return an upper bound, in seconds, on the staleness of a read at a timestamp."""
        return self._samples.age(timestamp, self._now())

    # Asking

    def _ask(self) -> None:
        if self._now() >= self._wanted_until:
            self._is_asking = False
            return
        self._ask_oracle()
        self._asking.schedule(ASK_SECONDS)

    def _ask_oracle(self) -> None:
        self._asked_at = self._now()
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
        """Answer the requests that could not be answered when they arrived."""
        if not self._owed:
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
        """Return a timestamp that the oracle has handed out, or 0 if none is available now.

        One from the local oracle is above every acknowledged commit (PROTOCOL rules 39, 47).
        """
        if not hosts_oracle:
            return self._told
        # ``may_serve`` renews the leases of quiescent groups.
        return self._transactions.timestamps.sample() if self._leadership.may_serve else 0

    def _close(self, group_id: int, timestamp: int) -> Pair | None:
        """Close the highest timestamp that a group allows right now (PROTOCOL rules 44, 45)."""
        replica = self._replicator.replicas[group_id]
        has_lease = replica.core.may_serve(self._now())
        if not has_lease and group_id not in self._waking:
            renewed = self._replicator.read_index(group_id)
            if not renewed.done:
                self._waking.add(group_id)
                renewed.on_done(lambda: self._waking.discard(group_id))
        self.router.coordinator.newest.observe(timestamp)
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
        if isinstance(machine, DataGroup):
            yield from commit_bounds(machine, in_flight)
            if (leader := self.router.local.leaders.get(group_id)) is not None:
                yield from leader.local.bounds()
        elif self.router.decisions.is_changing:
            yield 0  # Rows may get their timestamp before the deciding entry is proposed.
        elif any(
            isinstance(command, (CatalogCommand, NotifyingChange, Batch)) for command in in_flight
        ):
            yield 0  # A catalog change has its timestamp. It ends soon, so close nothing.
