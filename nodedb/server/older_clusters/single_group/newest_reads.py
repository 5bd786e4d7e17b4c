"""Strong reads from a follower's own replica, in a cluster with one data group.

A query at a follower need not be forwarded. The node asks the leader for a *read point*: a
timestamp above every acknowledged commit, and the log entries that must be applied to read at it.
Once its replica has applied them, the node runs the query itself. This is Raft's ReadIndex (thesis,
section 6.4) with a timestamp added, because rows have versions.

One request is in flight at a time, and serves all queries that arrived before it was sent. The
leader's work therefore does not grow with the number of queries. If the read point takes longer
than ``POINT_SECONDS``, the query is forwarded like any other batch, and so are all later ones for
``PAUSE_SECONDS``.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.transport.api import TransportError
from cluster.transport.methods import READ_POINT
from nodedb.kv.leader.closed_timestamps import commit_bounds
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from cluster.transport.api import Peer, Transport
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.runtime.timers import Timers
    from nodedb.txn.leadership import Leadership
    from nodedb.txn.manager import TransactionManager

POINT_SECONDS: Final = 0.02
PAUSE_SECONDS: Final = 0.5


class ReadPoint(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A replica that has applied these entries shows every acknowledged commit at ``timestamp``.

    Timestamp 0 means that the leader cannot give a read point now.
    """

    timestamp: int = 0
    rows_index: int = 0
    definitions_index: int = 0


class _Reached(NamedTuple):
    """A read point that the local replica has yet to reach, and the queries that wait for it."""

    point: ReadPoint
    waiters: list[Waiter[int]]
    deadline: float


_NO_POINT: Final = ReadPoint()
_encode = msgspec.msgpack.Encoder().encode
_point: Final = msgspec.msgpack.Decoder(ReadPoint)


class NewestReads:
    """Asks for and gives read points, as a ``NewestSource``."""

    def __init__(
        self,
        replicator: Replicator,
        transactions: TransactionManager,
        leadership: Leadership,
        transport: Transport,
        timers: Timers,
        tasks: BackgroundTasks,
    ) -> None:
        self._replicator = replicator
        self._transactions = transactions
        self._leadership = leadership
        self._transport = transport
        self._timers = timers
        self._tasks = tasks
        self._now = replicator.now
        self._coming: list[Waiter[int]] = []
        """The queries that the next request will serve."""
        self._is_asking = False
        self._behind: list[_Reached] = []
        self._paused_until = -math.inf

    def attach(self) -> None:
        """Start answering other nodes."""
        self._transport.on_call(READ_POINT, self._on_call)

    # Asking

    @property
    def is_open(self) -> bool:
        """Tell whether it is worth asking the leader for a read point."""
        leader_id = self._replicator.replicas[FIRST_DATA_GROUP].core.leader_id
        return leader_id not in (0, self._replicator.node_id) and self._now() >= self._paused_until

    def reach(self, *, to_write: bool = False) -> Waiter[int]:
        """Return the timestamp of a fresh read point once the replica has reached it, or 0.

        A writer always gets 0, because with one data group only the leader writes.
        """
        waiter: Waiter[int] = Waiter()
        if to_write:
            waiter.set_result(0)
            return waiter
        self._coming.append(waiter)
        if not self._is_asking:
            self._is_asking = True
            self._tasks.start("read points", self._ask())
        return waiter

    async def _ask(self) -> None:
        """Request read points for as long as queries wait."""
        try:
            while self._coming:
                waiters, self._coming = self._coming, []
                point = await self._point_of_leader()
                self._wait_for(_Reached(point, waiters, self._now() + POINT_SECONDS))
        finally:
            self._is_asking = False
            given_up, self._coming = self._coming, []
            for waiter in given_up:
                waiter.set_result(0)

    async def _point_of_leader(self) -> ReadPoint:
        address = self._leadership.leader_address
        if address is None:
            return _NO_POINT
        try:
            return _point.decode(
                await self._transport.call(address, READ_POINT, b"", POINT_SECONDS)
            )
        except (TransportError, msgspec.MsgspecError):
            return _NO_POINT

    def _wait_for(self, reached: _Reached) -> None:
        if not reached.point.timestamp or self._is_at(reached.point):
            self._end(reached, reached.point.timestamp)
            return
        self._behind.append(reached)
        self._timers.later(POINT_SECONDS, self.on_cycle)

    def _is_at(self, point: ReadPoint) -> bool:
        applied = self._replicator.applied_index
        return (
            applied(FIRST_DATA_GROUP) >= point.rows_index
            and applied(METADATA_GROUP) >= point.definitions_index
        )

    def on_cycle(self) -> None:
        """Wake the queries whose read point the replica has reached, or whose time is up."""
        if not self._behind:
            return
        now = self._now()
        behind, self._behind = self._behind, []
        for reached in behind:
            if self._is_at(reached.point):
                self._end(reached, reached.point.timestamp)
            elif now >= reached.deadline:
                self._end(reached, 0)
            else:
                self._behind.append(reached)

    def _end(self, reached: _Reached, timestamp: int) -> None:
        if not timestamp:
            self._paused_until = self._now() + PAUSE_SECONDS
        for waiter in reached.waiters:
            waiter.set_result(timestamp)

    # Answering

    async def _on_call(self, _peer: Peer, _payload: bytes) -> bytes:
        return _encode(self._own_point())

    def _own_point(self) -> ReadPoint:
        """Return a read point as of now, if this node leads and one exists.

        Every later commit must be above its timestamp, which the oracle and the proposals in flight
        therefore bound. Every acknowledged commit is applied here, and must not be above it
        (PROTOCOL rules 37, 39, 44).
        """
        manager = self._transactions
        if not manager.coordination.has_one_log or not self._leadership.may_serve:
            return _NO_POINT
        timestamp = manager.timestamps.sample()
        group = manager.group
        in_flight = self._replicator.in_flight(FIRST_DATA_GROUP)
        timestamp = min((timestamp, *commit_bounds(group, in_flight)))
        if group.amid_timestamp:
            timestamp = min(timestamp, group.amid_timestamp - 1)
        if timestamp < group.last_timestamp:
            return _NO_POINT
        applied = self._replicator.applied_index
        return ReadPoint(timestamp, applied(FIRST_DATA_GROUP), applied(METADATA_GROUP))
