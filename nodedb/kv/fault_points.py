"""Named places at which a node under test kills itself.

Crash tests use them to interrupt every step from a proposal to the recycling of its log.

A plan names a place and a count: with ``apply/entry:3`` the node dies the third time that it passes
there. The name of a phase counts all its places together, as in ``apply:3``.
``engine_commit/saved:2+900`` waits another 900 microseconds, so that the node dies in the middle of
a system call (the engine's commit, a write, an fdatasync). The phases:

* ``log_write``        a batch of the log is being written, in four pieces
* ``fdatasync``        the batch is written but not yet synced, or synced but not acknowledged
* ``apply``            its entries are applied one after the other
* ``engine_commit``    the engine commits what was applied
* ``segment_recycle``  log segments are freed, made and removed
* ``recovery``         at start the log's tail is settled, its entries are applied again

Fault points are inactive unless the node was started with ``--fault-injection``.
"""

import os
import re
import signal
from collections.abc import Callable, Mapping
from enum import Enum
from typing import Final, Literal

from nodedb.runtime.scheduling.alarm import ALARM

VARIABLE: Final = "NODEDB_FAULT_KILL"
OperationStep = Literal[
    "relocation/copied",
    "relocation/fenced",
    "relocation/prepared",
    "relocation/decided",
    "placement/change",
    "placement/record",
]
"""The steps of cluster operations at which ``POST /debug/fault`` can make a node die.

For a vshard move: the rows are copied; writers are fenced out; all groups have prepared; the
routing has changed. For a replica change: the group's members are about to change; the metadata
group is about to be told.
"""


class Place(Enum):
    """All places; each name begins with its phase."""

    LOG_WRITE_BEGIN = "log_write/begin"
    LOG_WRITE_HEADER = "log_write/header"
    """A few bytes of the batch are in the file."""
    LOG_WRITE_HALF = "log_write/half"
    LOG_WRITE_LAST = "log_write/last"
    """All but the last byte is in the file."""
    FDATASYNC_BEFORE = "fdatasync/before"
    FDATASYNC_AFTER = "fdatasync/after"
    APPLY_BEGIN = "apply/begin"
    APPLY_ENTRY = "apply/entry"
    """One more entry, or slice of a long one, is applied; others of the flush may not be."""
    APPLY_END = "apply/end"
    """All entries are applied, but their proposers have not been told."""
    COMMIT_BEGIN = "engine_commit/begin"
    COMMIT_SAVED = "engine_commit/saved"
    """The groups' counters are beside their rows; the engine's own commit comes next."""
    COMMIT_END = "engine_commit/end"
    RECYCLE_BEGIN = "segment_recycle/begin"
    """Obsolete entries are compacted, but only the next batch will record that."""
    RECYCLE_CREATE = "segment_recycle/create"
    """A segment's file is there, empty."""
    RECYCLE_ALLOCATE = "segment_recycle/allocate"
    """It has its size, but is not synced."""
    RECYCLE_NAMES = "segment_recycle/names"
    """Its name is durable."""
    RECYCLE_FILL = "segment_recycle/fill"
    """Half of a block of zeros is written to it."""
    RECYCLE_BEFORE_REMOVE = "segment_recycle/before_remove"
    """The log no longer begins in the segment, which is not removed yet."""
    RECYCLE_AFTER_REMOVE = "segment_recycle/after_remove"
    RECOVERY_WRITE = "recovery/write"
    """The tail of the log found is being written once more."""
    RECOVERY_SYNC = "recovery/sync"
    RECOVERY_ENTRY = "recovery/entry"

    @property
    def phase(self) -> str:
        """The part of the name in front of the slash."""
        return self.value.partition("/")[0]


PHASES: Final = tuple(dict.fromkeys(place.phase for place in Place))
PassPlace = Callable[[Place], None]
_PLAN: Final = re.compile(r"([a-z_]+(?:/[a-z_]+)?):([1-9][0-9]{0,8})(?:\+([0-9]{1,8}))?")


def pass_none(place: Place) -> None:
    """Pass a place in a node that is not under test."""
    del place


def pass_no_step(step: OperationStep) -> None:
    """Pass a step of an operation in a node that is not under test."""
    del step


def kill_self(delay_us: int) -> None:
    """End this process as a crash does: no handler, no buffer flushed.

    With a delay, the kernel kills the process wherever it has got to by then.
    """
    if not delay_us:
        os.kill(os.getpid(), signal.SIGKILL)
    ALARM.release()
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, delay_us / 1_000_000)


class FaultPoints:
    """Counts how often the planned places are passed, and acts when the count is reached."""

    def __init__(self, plan: str, act: Callable[[int], None] = kill_self) -> None:
        """Read ``<phase or place>:<nth>[+<microseconds>]``, counting from 1.

        Raises ValueError on anything else.
        """
        names = {place.value for place in Place} | set(PHASES)
        found = _PLAN.fullmatch(plan)
        if found is None or found[1] not in names:
            raise ValueError(
                f"{VARIABLE}={plan}: expected <name>:<nth>[+<microseconds>], name one of "
                f"{', '.join(sorted(names))}"
            )
        self._places = {p for p in Place if found[1] in (p.value, p.phase)}
        self._left = int(found[2])
        self._delay_us = int(found[3] or 0)
        self._act = act

    def __call__(self, place: Place) -> None:
        """Pass a place."""
        if place in self._places:
            self._left -= 1
            if self._left == 0:
                self._act(self._delay_us)


def fault_points(environment: Mapping[str, str]) -> FaultPoints | None:
    """Return what the environment plans, None without a plan. Raises ValueError."""
    plan = environment.get(VARIABLE)
    return None if not plan else FaultPoints(plan)
