"""The node's memory: its limit, its usage, and the return of unused memory to the system.

What the process may take is the least of its resource limits (``setrlimit(2)``: RLIMIT_AS,
RLIMIT_DATA), of its share of its control groups' limits (``share_of_container``), and of the
machine's memory. Beyond that the system ends it, or some C library does that takes no refusal. So
code that is about to hold much asks first (``NodeMemory.ensure``), and a statement is refused with
53200 while the node still has a reserve: for commits under way, and for the others.

Asking measures the process, a few microseconds. So transactions and queries ask for a step at a
time and count in between; the first step, ``free_bytes``, is theirs without asking, unless the last
look (``PERIOD_SECONDS``) found half of the reserve gone. So the statement that has filled the node
is refused before the small statements of others are.

Memory that statements have used goes back to the operating system (``MemoryReturn``). Connections
that were lost amid an answer leave cycles of objects, which Python's collector finds when many new
ones have been made: on an idle node never. The C library keeps freed blocks of up to 32 MiB for the
next who asks (``mallopt(3)``, ``M_TRIM_THRESHOLD``), and gives back only what lies at the top of
its heap. After a few large sorts and results a node would so hold tens of megabytes that nothing
uses.
"""

from __future__ import annotations

import gc
import os
import resource
from operator import sub
from typing import TYPE_CHECKING, Final
from weakref import WeakSet

from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.system.control_groups import CGROUPS, OWN_GROUPS, memory_limits
from nodedb.runtime.system.usage import Usage, heap_meter, heap_trimmer, limit_data, usage_reader
from sql.errors import OutOfMemory

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from nodedb.runtime.timers import Timers
    from sql.functions.context import MemoryBudget

PERIOD_SECONDS: Final = 1.0
PERIOD_SECONDS_MAX: Final = 64.0
GROWN_BYTES: Final = 8 << 20
"""So much more than a node has held after an earlier look is worth one, which takes some 5 ms."""
GAINED_BYTES: Final = 1 << 20

STEP_BYTES: Final = 1 << 20
"""What a transaction or a query may come to hold before it asks again."""
RESERVE_SHARE: Final = 8
"""One part in so many of the memory is for what cannot be refused any more."""
RESERVE_BYTES_MAX: Final = 512 << 20
TRANSACTION_SHARE: Final = 4
TRANSACTION_BYTES_MAX: Final = 1 << 30
COLUMN_WORKERS_FROM_BYTES: Final = 1 << 30
"""A process with a lower limit starts no column worker."""
UNLIMITED_BYTES: Final = 1 << 62
"""At or above it a limit is none."""
NO_LIMITS: Final = Usage(UNLIMITED_BYTES, UNLIMITED_BYTES, UNLIMITED_BYTES)


def process_limits(
    configured_bytes: int = 0, *, cgroups: Path = CGROUPS, own: Path = OWN_GROUPS
) -> Usage:
    """Return what this process may have; ``configured_bytes`` is an operator's limit, 0 for none.

    Several nodes on one machine need one each: nothing else tells them of each other.
    """
    physical = _physical_bytes()
    limits = list(memory_limits(cgroups, own))
    bounds = [configured_bytes, *limits] if configured_bytes else map(share_of_container, limits)
    return Usage(
        _soft_limit(resource.RLIMIT_AS), _soft_limit(resource.RLIMIT_DATA), min((physical, *bounds))
    )


def machine_memory_bytes() -> int:
    """Return the memory of the machine or the container, which includes the page cache."""
    return min((_physical_bytes(), *memory_limits(CGROUPS, OWN_GROUPS)))


def _physical_bytes() -> int:
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def share_of_container(limit_bytes: int) -> int:
    """Return what a node's own processes may take of a control group's limit.

    Version 2 may kill the whole group when it is over its limit, so the node's workers must fit in
    too. Column workers and vector graphs each get a quarter on top of the result. A sixteenth of
    the limit is left for the supervisor and for short-lived children.
    """
    without_columns = min(limit_bytes * 3 // 4, COLUMN_WORKERS_FROM_BYTES - 1)
    return max(limit_bytes * 5 // 8, without_columns)


def _soft_limit(kind: int) -> int:
    soft, _ = resource.getrlimit(kind)
    return UNLIMITED_BYTES if soft == resource.RLIM_INFINITY else soft


def address_space_limit() -> int:
    """Return what ``ulimit -v`` allows this process, or ``UNLIMITED_BYTES``."""
    return _soft_limit(resource.RLIMIT_AS)


class NodeMemory:
    """The one account of a node's memory.

    ``free_bytes`` is what a transaction or a query may hold before it asks: ``STEP_BYTES``, or
    nothing when half of the reserve is gone. ``is_short`` once any of it is. ``release`` gives back
    what nobody uses; ``heap_free_bytes`` is what the process has all the same, and will use again
    before it asks the system for more.
    """

    def __init__(
        self,
        limits: Usage = NO_LIMITS,
        usage: Callable[[], Usage] = lambda: Usage(0, 0, 0),
        release: Callable[[], None] = lambda: None,
        heap_free_bytes: Callable[[], int] = lambda: 0,
        *,
        whole_bytes: int = 0,
        bound: Callable[[Usage], Usage] = lambda limits: limits,
    ) -> None:
        """``whole_bytes`` is the limit before workers got their share; ``bound`` enforces one."""
        self.free_bytes = STEP_BYTES
        self.is_short = False
        self.refused_count = 0
        self._own_limits = limits
        self._bound = bound
        self._queries: WeakSet[MemoryBudget] = WeakSet()
        self._usage = usage
        self._release = release
        self._released_at = 0
        """How large the process was after the last release."""
        self._heap_free_bytes = heap_free_bytes
        self.give_up: Callable[[], None] = lambda: None
        """Drops what the node can do without; called when memory is short."""
        self.shed: Callable[[int], bool] = lambda _missing_bytes: False
        """Drops some of what is dear to make again; returns False when that cannot help."""
        self.at_each_look: list[Callable[[], None]] = []
        self.limit_bytes = min(limits)
        """The least of the limits, without the loan."""
        whole = limits._replace(resident=max(whole_bytes, limits.resident))
        self.transaction_bytes = min(min(whole) // TRANSACTION_SHARE, TRANSACTION_BYTES_MAX)
        """What one transaction may write while the disk has no space for it to spill."""
        self._reserves = Usage(*(min(n // RESERVE_SHARE, RESERVE_BYTES_MAX) for n in bound(limits)))
        self.loan_bytes = 0
        """The part of the workers' share that the process may use now (``workers.memory_loan``)."""
        self.change_loan(max(whole_bytes * 15 // 16 - limits.resident, 0))

    def change_loan(self, byte_count: int) -> None:
        """Raise or lower what the process may hold beyond its own share."""
        self.loan_bytes += byte_count
        own = self._own_limits
        self._limits = self._bound(own._replace(resident=own.resident + max(self.loan_bytes, 0)))

    def used_bytes(self) -> int:
        """Measure what the process holds of its own."""
        return self._usage().resident

    def note_query(self, budget: MemoryBudget) -> None:
        """Count a query's memory for as long as the query is there."""
        self._queries.add(budget)

    def query_bytes(self) -> int:
        """Return what queries hold, but for those that never had to ask."""
        return sum(max(budget.used_bytes, 0) for budget in self._queries)

    def available_bytes(self) -> int:
        """Measure how much more may be taken, the reserve left alone; negative within it."""
        return min(self._left())

    def _left(self) -> Usage:
        return Usage(*map(sub, map(sub, self._limits, self._reserves), self._usage()))

    def has_room(self, byte_count: int) -> bool:
        """Tell whether the node may come to hold so many more bytes, the reserve left alone."""
        if self.available_bytes() >= byte_count:
            return True
        self.give_up()
        if self._usage().resident - self._released_at >= GROWN_BYTES:
            self._release()
            self._released_at = self._usage().resident
        while (missing := self._missing_bytes(byte_count)) > 0 and self.shed(missing):
            self._release()
        return missing <= 0

    def _missing_bytes(self, byte_count: int) -> int:
        left = self._left()
        # Pages that were given back are part of the process's size, though not resident.
        mappable = min(left.address_space, left.data) + self._heap_free_bytes()
        return byte_count - min(left.resident, mappable)

    def ensure(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless the node may come to hold so many more bytes.

        Call it before allocating them, in one step or in many; nothing is reserved.
        """
        if not self.has_room(byte_count):
            self.refused_count += 1
            raise OutOfMemory(
                "out of memory",
                detail=f"Failed on request of size {byte_count}:"
                f" the node has {min(self._limits)} bytes of memory for all sessions.",
                hint="Work in smaller batches, or try again when other statements have ended.",
            )

    def watch(self, timers: Timers) -> None:
        """Look every ``PERIOD_SECONDS`` whether memory is short."""
        SupervisedTask(timers, "memory watch", self._look, period=PERIOD_SECONDS).run_now()

    def _look(self) -> None:
        self._released_at = 0  # What was in use then may have been freed since.
        left = self._left()
        self.is_short = min(left) < 0
        is_spent = self.is_short and any(
            2 * room < -reserve for room, reserve in zip(left, self._reserves, strict=True)
        )
        if is_spent or not self.free_bytes:
            # Statements are refused by now, but a log that cannot be written would end the node.
            own, more = self._own_limits, self._reserves.resident * is_spent
            self._bound(own._replace(resident=self._limits.resident + more))
        self.free_bytes = 0 if is_spent else STEP_BYTES
        for look in self.at_each_look:
            look()


UNLIMITED: Final = NodeMemory()
"""For code that runs outside a node."""


def bound_process(limits: Usage) -> Usage:
    """Have the system refuse this process what is beyond its limits, if it can; returns them.

    Code that allocates without asking then gets a ``MemoryError``, which is one statement's, where
    a control group or a machine that is out of memory ends the process.
    """
    data = min(limits.resident, limits.data)
    return limits._replace(data=data) if limit_data(data) else limits


def node_memory(configured_bytes: int, whole_bytes: int) -> NodeMemory:
    """Return the account of this process; ``configured_bytes`` as for ``process_limits``."""
    release = memory_releaser()
    return NodeMemory(
        process_limits(configured_bytes),
        usage_reader(),
        (lambda: None) if release is None else release,
        heap_meter(),
        whole_bytes=whole_bytes,
        bound=bound_process,
    )


class MemoryReturn:
    """Looks every ``PERIOD_SECONDS`` whether the process has grown, and if so releases memory.

    ``resident_bytes`` tells the size of the process, ``release`` gives back what it can. Where that
    gains nothing, because all is in use, it is tried less and less often.
    """

    def __init__(
        self, timers: Timers, resident_bytes: Callable[[], int], release: Callable[[], None]
    ) -> None:
        self._task = SupervisedTask(timers, "memory return", self._look)
        self._resident_bytes = resident_bytes
        self._release = release
        self._least_bytes = resident_bytes()
        self._period = PERIOD_SECONDS

    def run(self) -> None:
        """Look now, and again and again."""
        self._task.run_now()

    def _look(self) -> None:
        before = self._resident_bytes()
        if before < self._least_bytes + GROWN_BYTES:
            self._period = PERIOD_SECONDS
        else:
            self._release()
            after = self._resident_bytes()
            self._least_bytes = min(self._least_bytes, after)
            has_gained = before - after >= GAINED_BYTES
            self._period = (
                PERIOD_SECONDS if has_gained else min(2 * self._period, PERIOD_SECONDS_MAX)
            )
        self._task.schedule(self._period)


def memory_releaser() -> Callable[[], None] | None:
    """Return what frees garbage and trims the heap (``malloc_trim(3)``).

    None where the C library cannot.
    """
    trim = heap_trimmer()
    if trim is None:
        return None

    def release() -> None:
        # The oldest objects are left alone: looking at all rows of a long transaction takes as
        # long as a leader may be silent.
        gc.collect(1)
        trim()

    return release
