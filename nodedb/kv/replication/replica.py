"""One group's replica on this node: its core, its part of the log, its state machine.

``ReplicaLog`` is the node-wide log as the Raft core wants to see it: one group's entries, appended
in memory, durable with the replication cycle's flush.
"""

from __future__ import annotations

import math
import sys
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

import msgspec

from cluster.raft.message import Configuration, Entry, HardState
from nodedb.kv.replication.proposal_outcomes import leave_unknown

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cluster.raft.core import RaftCore
    from nodedb.kv.replication.proposal import Proposed
    from nodedb.kv.replication.withdrawal import Withdrawal
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Waiter
    from nodedb.storage.engine import Engine, Space
    from nodedb.storage.wal.log import Wal

CONFIGURATION_KEY: Final = b"raft-configuration"
CONF_CHANGE: Final = 0xFF
"""First byte of an entry that changes the group's configuration."""
UNKNOWN_AFTER_SECONDS: Final = 5.0
"""How long a deposed leader waits for an entry's outcome before it reports it as unknown."""
_configuration_decoder: Final = msgspec.msgpack.Decoder(Configuration)


class StateMachine(Protocol):
    """What a group's entries are applied to."""

    def decode(self, payload: bytes) -> Any:
        """Read an entry in its log encoding."""

    def apply(self, value: Any, index: int) -> Iterator[int] | None:
        """Apply a decoded entry: the proposer's own value, or what ``decode`` made of it.

        A long one is handed back in slices that are still to be run, each yielding the bytes it
        wrote: the entry takes effect when they end, all of it at once for every reader. Applying
        it a second time, after any of its slices, must do no harm.
        """

    def save(self) -> None:
        """Write what is kept in memory into the engine's open transaction, before it commits."""


class Replica:
    """What the replicator keeps of a group."""

    __slots__ = (
        "applied_index",
        "aside",
        "core",
        "group_id",
        "is_installing",
        "is_torn",
        "log",
        "machine",
        "meta",
        "proposed",
        "reads",
        "stops",
        "was_leader",
        "withdrawal",
    )

    def __init__(
        self, group_id: int, machine: StateMachine, core: RaftCore, log: ReplicaLog, meta: Space
    ) -> None:
        self.group_id = group_id
        self.machine = machine
        self.core = core
        self.log = log
        self.meta = meta
        self.applied_index = core.applied_index
        self.proposed: deque[Proposed] = deque()
        """Ascending by index, one at each."""
        self.aside: list[Proposed] = []
        """Proposals from earlier terms as leader, whose indexes ``proposed`` now uses again.

        Either proposal may still take effect, until an entry at that index is committed.
        """
        self.reads: list[tuple[int, Waiter[bool]]] = []
        """Confirmed reads, and the index that must be applied before they are served."""
        self.stops: dict[int, list[Callable[[], None]]] = {}
        """What is to be called once an index is applied or passed, before the next entry is."""
        self.was_leader = core.is_leader
        self.is_installing = False
        """Its state is about to be replaced by a snapshot: nothing is applied meanwhile."""
        self.withdrawal: Withdrawal | None = None
        """Why it waits for a snapshot, if it does."""
        self.is_torn = False
        """An entry may be applied in part, or the state is lost: nothing can be applied to it."""

    @property
    def is_readable(self) -> bool:
        """Tell whether its applied state may answer reads."""
        core = self.core
        return not (self.is_installing or core.is_withdrawn or core.is_abstaining)

    @property
    def may_apply(self) -> bool:
        """Tell whether to apply entries. A snapshot that it has asked for must not fall behind."""
        if self.withdrawal is None:
            return not self.is_installing
        return self.core.is_leader and not (self.is_torn or self.is_installing)

    @property
    def superseded_index(self) -> int:
        """The highest index of a snapshot that is of no use here."""
        return self.applied_index - (self.withdrawal is not None)

    def describe(self, now: float) -> dict[str, Any]:
        """Return where the replica stands, for operators; ``now`` as the core's leases have it."""
        core = self.core
        return {
            "role": str(core.role),
            "term": core.term,
            "leader_id": core.leader_id,
            "commit_index": core.commit_index,
            "applied_index": self.applied_index,
            "lease_seconds_left": max(core.lease_until - now, 0.0)
            if core.lease_until < math.inf
            else None,
            "is_quiescent": core.is_quiescent,
            "is_withdrawn": core.is_withdrawn,
            "proposed": len(self.proposed),
            "progress": {
                str(peer): {"state": str(p.state), "match": p.match_index, "next": p.next_index}
                for peer, p in sorted(core.progress.items())
            },
        }

    def note_role(self, timers: Timers) -> None:
        """Serve confirmed reads, and limit how long a deposed leader's proposals wait."""
        if self.reads:
            ready = [waiter for index, waiter in self.reads if index <= self.applied_index]
            self.reads = [read for read in self.reads if read[0] > self.applied_index]
            for waiter in ready:
                waiter.set_result(True)
        is_leader = self.core.is_leader
        if self.was_leader and not is_leader and self.proposed:
            timers.later(UNKNOWN_AFTER_SECONDS, partial(self._give_up, self.proposed[-1].term))
        self.was_leader = is_leader

    def forget_reads(self) -> None:
        """Forget the reads that have stopped waiting."""
        self.reads = [read for read in self.reads if not read[1].done]

    def _give_up(self, last_term: int) -> None:
        lost = self.take_proposed(last_term)
        leave_unknown(lost, "this node has lost the lead of its group meanwhile")

    def set_aside(self, first: int, last: int = sys.maxsize) -> None:
        """Move what is proposed at [first, last] out of the way."""
        self.aside += [entry for entry in self.proposed if first <= entry.at <= last]
        self.proposed = deque(e for e in self.proposed if not first <= e.at <= last)

    def take_proposed(self, last_term: int = sys.maxsize) -> list[Waiter[int]]:
        """Forget what was proposed up to a term; returns its waiters."""
        every = (*self.aside, *self.proposed)
        self.aside = [entry for entry in self.aside if entry.term > last_term]
        self.proposed = deque(entry for entry in self.proposed if entry.term > last_term)
        return [entry.waiter for entry in every if entry.term <= last_term]


class ReplicaLog:
    """One group's view of the node-wide log. Implements ``cluster.raft``'s LogStore."""

    __slots__ = ("_group_id", "_wal")

    def __init__(self, wal: Wal, group_id: int) -> None:
        self._wal = wal
        self._group_id = group_id

    def hard_state(self) -> HardState:
        """Return the newest hard state, zeros when there is none."""
        state = self._wal.hard_state(self._group_id)
        return HardState(0, 0, 0) if state is None else HardState(*state)

    def set_hard_state(self, state: HardState) -> None:
        """Record it; durable after the flush."""
        self._wal.set_hard_state(self._group_id, state.term, state.voted_for, state.commit_index)

    def first_index(self) -> int:
        """Return the index of the oldest entry that is, or would be next, in the log."""
        return self._wal.first_index(self._group_id)

    def last_index(self) -> int:
        """Return the index of the newest entry, durable or not."""
        return self._wal.last_index(self._group_id)

    def durable_index(self) -> int:
        """Return the index up to which the log is fsynced."""
        return self._wal.durable_index(self._group_id)

    def sendable_index(self) -> int:
        """Return the index up to which the log is fsynced, or in the flush that is under way."""
        return self._wal.sendable_index(self._group_id)

    def is_vote_durable(self) -> bool:
        """Tell whether the newest term and vote are fsynced."""
        return self._wal.is_vote_durable(self._group_id)

    def term_at(self, index: int) -> int | None:
        """Return an entry's term; None when it is compacted or not there yet."""
        return self._wal.term_at(self._group_id, index)

    def entries(self, lo: int, hi: int, bytes_max: int) -> list[Entry]:
        """Return the entries of [lo, hi), at least one and then up to ``bytes_max`` of payload."""
        return self._wal.entries(self._group_id, lo, hi, bytes_max)

    def append(self, entries: Sequence[Entry]) -> None:
        """Add entries, replacing any at their indexes and above."""
        self._wal.append_entries(self._group_id, entries)


def meta_space(engine: Engine, group_id: int) -> Space:
    """Return the space in which a group keeps what is not rows."""
    return engine.space(f"group{group_id}.meta" if group_id else "metadata.state")


def stored_configuration(engine: Engine, group_id: int) -> Configuration | None:
    """Return the configuration as of the engine's applied index, None for a group never started."""
    saved = meta_space(engine, group_id).get(CONFIGURATION_KEY)
    return None if saved is None else _configuration_decoder.decode(saved)
