"""A store's own history, against which it checks what its peers remember of it.

Each start of a store begins a *run* with a random id. A *mark* names a run and the number of the
last batch that the write-ahead log has made durable in it. Peers remember the newest mark that they
have seen. A store whose *lineage* lacks that run, or ended it at an earlier batch, has lost
something that it once had. Restarts do not hide that, and no crash causes it, because a mark only
ever names what is durable.

Such a store has *amnesia* until it has a bound for every group (``cluster.raft.amnesia``). Those
bounds cover all that it did before, so from then on it accepts every earlier mark.

Pure: the driver writes each new ``Lineage`` to the disk before it acts on it.
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from cluster.raft.amnesia import NOTHING_FORGOTTEN, Bound
from cluster.raft.message import EntryId

RUNS_MAX: Final = 256
"""A mark of an older run is accepted, or a loop of failed starts would stop a healthy cluster."""
ELECTED_RUNS: Final = 32
EARLIER_RUNS: Final = 8
INCARNATION_GAP: Final = 100
"""Added to the highest known incarnation, for forgotten starts that only absent peers have seen."""

Discard = Literal["nothing", "log", "state"]
"""What the next start sets aside. The state includes the log."""


class StoreMark(msgspec.Struct, frozen=True, array_like=True):
    """How far a store has come. ``earlier`` has the ids of the runs just before this one."""

    incarnation: int
    run_id: int
    sequence: int
    earlier: tuple[int, ...] = ()


class StoreRun(msgspec.Struct, frozen=True, array_like=True):
    """One start of a store, and the last batch that it is known to have made durable."""

    incarnation: int
    run_id: int
    sequence: int
    elected: dict[int, EntryId] = {}
    """By group, the first entry of the first leader that this run has helped to elect."""


class Amnesia(msgspec.Struct, frozen=True):
    """Why the store may have forgotten promises. ``reason`` goes on from "the store"."""

    reason: str
    discard: Discard = "nothing"
    forked: tuple[int, ...] = ()
    """The groups in which it does not abstain: their history has gone on from what it had."""


class KnownMarks(msgspec.Struct, frozen=True):
    """What changes while a node runs: its peers' marks by node id, and its own run."""

    peers: dict[int, StoreMark] = {}
    own: StoreRun | None = None


class Lineage(msgspec.Struct, frozen=True):
    """The newest runs, oldest first, and what follows from a loss of memory."""

    runs: tuple[StoreRun, ...] = ()
    renewed_at: int = 0
    """The first incarnation after the last loss of memory."""
    amnesia: Amnesia | None = None
    bounds: dict[int, Bound] = {}

    def following(self, run: StoreRun | None) -> Lineage:
        """Return it with a later account of its newest run. That of another run is ignored."""
        if run is None or not self.runs or run.run_id != self.runs[-1].run_id:
            return self
        return replace(self, runs=(*self.runs[:-1], run))

    def starting(self, incarnation: int, run_id: int, sequence: int) -> Lineage:
        """Return it with a new run. The one before has ended at the batch that the log has now."""
        ended = [replace(run, sequence=sequence) for run in self.runs[-1:]]
        runs = (*self.runs[:-1], *ended, StoreRun(incarnation, run_id, sequence))
        old = [replace(run, elected={}) for run in runs[-RUNS_MAX:-ELECTED_RUNS]]
        return replace(self, runs=(*old, *runs[-ELECTED_RUNS:]))

    def incarnation_min(self) -> int:
        """Return the lowest incarnation that the next run may have."""
        return max([self.renewed_at, *(run.incarnation + 1 for run in self.runs[-1:])])

    def mark(self) -> StoreMark:
        """Return the mark of the newest run."""
        run = self.runs[-1]
        earlier = tuple(each.run_id for each in self.runs[-EARLIER_RUNS - 1 : -1])
        return StoreMark(run.incarnation, run.run_id, run.sequence, earlier)

    def lack(self, mark: StoreMark) -> str:
        """Say what a mark shows that this store has lost; "" if it has all of that."""
        for run in reversed(self.runs):
            if run.run_id == mark.run_id:
                if mark.sequence <= run.sequence:
                    return ""
                return f"batch {mark.sequence} of its log, which ends at batch {run.sequence}"
        if len(self.runs) == RUNS_MAX and mark.incarnation < self.runs[0].incarnation:
            return ""
        return f"a start, incarnation {mark.incarnation}, of which it knows nothing"

    def has_made_up_for(self, mark: StoreMark) -> bool:
        """Tell whether a mark is from before a loss of memory that the store knows of."""
        return mark.incarnation < self.renewed_at

    def forks(self, mark: StoreMark) -> dict[int, EntryId]:
        """Return where groups have gone on without the history that a lost mark belongs to.

        These are the first entries of the leaders that the store has helped to elect between going
        back and finding that out.
        """
        shared = {mark.run_id, *mark.earlier}
        since = max(
            (run.incarnation + 1 for run in self.runs if run.run_id in shared),
            default=mark.incarnation,
        )
        found: dict[int, EntryId] = {}
        for run in self.runs:
            is_aware = mark.incarnation < self.renewed_at <= run.incarnation
            if run.incarnation >= since and not is_aware:
                found = run.elected | found
        return found

    def forgetting(self, amnesia: Amnesia, seen_incarnation: int = 0) -> Lineage:
        """Return it after a loss of memory. ``seen_incarnation`` is the highest a peer knows."""
        if self.amnesia is not None:
            forked = tuple(group for group in amnesia.forked if group in self.amnesia.forked)
            discard = "state" if self.amnesia.discard == "state" else amnesia.discard
            amnesia = Amnesia(amnesia.reason, discard, forked)
        renewed_at = max(self.incarnation_min(), seen_incarnation) + INCARNATION_GAP
        bounds = {} if amnesia.discard == "state" else self.bounds
        return Lineage(self.runs, renewed_at, amnesia, bounds)

    def bound_of(self, group_id: int) -> Bound | None:
        """Return a group's bound, or None if its replica has to abstain."""
        if self.amnesia is not None and group_id not in self.amnesia.forked:
            return None
        return self.bounds.get(group_id, NOTHING_FORGOTTEN)


def is_off_the_fork(last: EntryId, fork: EntryId) -> bool:
    """Tell whether a log from before a fork has entries that the group has gone on without.

    Its own entries of the fork's term count too. With a vote given twice, that term may have had
    two leaders, whose entries Raft cannot tell apart.
    """
    return last.index >= fork.index or last.term >= fork.term
