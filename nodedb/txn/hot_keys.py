"""The keys that this process has lately read, written and queued for most often.

Each data group samples its reads and writes, and each lock table its waits
(``nodedb.kv.estimates.key_sampler``). Sampling there covers every kind of plan and of coordination.
All replicas apply a write, so only the leader's count is reported.
"""

from __future__ import annotations

from collections import Counter, deque
from typing import TYPE_CHECKING, Final

from nodedb.kv.estimates.key_sampler import PAST_PERIODS
from nodedb.kv.group import DataGroup
from nodedb.runtime.supervised import SupervisedTask
from nodedb.txn.statistics.key_use import KeyUse

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.estimates.key_sampler import KeySampler
    from nodedb.kv.locks.table import LockTable
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.txn.manager import TransactionManager

PERIOD_SECONDS: Final = 10.0
KEYS_MAX: Final = 30
"""A process reports this many keys for each figure."""
USES_MIN: Final = 10
"""A key with fewer reads or writes is not hot. A single lock wait is worth showing."""


class HotKeys:
    """Ends the periods of a process's samplers, and adds up their estimates."""

    def __init__(self, manager: TransactionManager, clock: Clock, timers: Timers) -> None:
        self._manager = manager
        self._clock = clock
        self._timers = timers
        self._period_starts = deque([clock.monotonic()], PAST_PERIODS + 1)

    def run(self) -> None:
        """Start the timer. The writes that recovery has replayed are forgotten."""
        for _ in range(PAST_PERIODS):
            self._end_period()
        SupervisedTask(self._timers, "hot keys", self._end_period, period=PERIOD_SECONDS).run_now()

    def _end_period(self) -> None:
        for group in self.groups():
            group.read_keys.end_period()
            group.written_keys.end_period()
        for table in self._lock_tables():
            table.awaited_keys.end_period()
        self._period_starts.append(self._clock.monotonic())

    def groups(self, *, only_led: bool = False) -> list[DataGroup]:
        """Return the data groups of which this process has a replica."""
        return [
            replica.machine
            for replica in self._manager.replicator.replicas.values()
            if isinstance(replica.machine, DataGroup) and (replica.core.is_leader or not only_led)
        ]

    def _lock_tables(self) -> list[LockTable]:
        return [self._manager.locks, *self._manager.coordination.locks.leader_lock_tables()]

    def hottest(self, is_wanted: Callable[[bytes], bool]) -> dict[bytes, KeyUse]:
        """Return the wanted keys that lead in any of the figures."""
        tables = self._lock_tables()
        reads = _summed([group.read_keys for group in self.groups()])
        writes = _summed([group.written_keys for group in self.groups(only_led=True)])
        waits = _summed([table.awaited_keys for table in tables])
        waiting = _queue_lengths(tables)
        keys: set[bytes] = set()
        for counts, least in ((reads, USES_MIN), (writes, USES_MIN), (waits, 1), (waiting, 1)):
            hot = [key for key, count in counts.most_common() if count >= least and is_wanted(key)]
            keys.update(hot[:KEYS_MAX])
        seconds = max(self._clock.monotonic() - self._period_starts[0], 1.0)
        return {
            key: KeyUse(
                reads[key] / seconds, writes[key] / seconds, waits[key] / seconds, waiting[key]
            )
            for key in keys
        }


def _summed(samplers: list[KeySampler]) -> Counter[bytes]:
    counts = Counter[bytes]()
    for sampler in samplers:
        counts.update(sampler.estimates())
    return counts


def _queue_lengths(tables: list[LockTable]) -> Counter[bytes]:
    resources = (request.lock.resource for table in tables for request in table.waiting())
    return Counter(each for each in resources if isinstance(each, bytes))
