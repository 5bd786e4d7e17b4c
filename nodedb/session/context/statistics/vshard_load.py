"""Requests by vshard: how many, how long they took, and how many lately.

A request is a statement that belongs to a single vshard: any statement on a table at home or about
one tenant, or one on a row of a hashed table by its whole primary key. It is counted once, where it
is executed. Other statements on hashed tables, and reads of replicated ones, count for no vshard.

Statements are also counted by the process that their client is connected to. Leaders follow those
counts, which do not change when a session is forwarded to another leader.

Up to ``EXACT_PER_SECOND`` statements a second every request is counted. Above that one in
``STRIDE`` is, for that many, and the distance between two is drawn by lot, for a client's loop
could be as long as the stride. So the hot path pays for a comparison, and the figures of a busy
node are estimates: n requests of a vshard are known to about 4 times the root of n.

What is called recent are the last 5 to 10 seconds: a timer keeps the counts of two moments, so the
figures fall to nothing when nobody asks for rows any more.
"""

from __future__ import annotations

import random
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from nodedb.runtime.clock import processor_seconds
from nodedb.runtime.latency import BUCKET_COUNT
from nodedb.runtime.supervised import SupervisedTask
from nodedb.session.context.statistics.tenant_load import CountedTenant, TenantCounters, TenantRates
from nodedb.session.plans.counted_vshard import NO_TABLE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.latency import Latency
    from nodedb.runtime.timers import Timers

PERIOD_SECONDS: Final = 5.0
EXACT_PER_SECOND: Final = 200
STRIDE: Final = 16
_EXACT_MAX: Final = EXACT_PER_SECOND * PERIOD_SECONDS


class VshardCounters:
    """One node's counts, by vshard and bucket of ``nodedb.runtime.latency``; they only grow."""

    __slots__ = (
        "_by_client",
        "_clock",
        "_counts",
        "_latency",
        "_marks",
        "_random",
        "_seen",
        "_stride",
        "_timers",
        "next_count",
        "tenants",
    )

    def __init__(self, latency: Latency, clock: Clock, timers: Timers) -> None:
        """``latency`` counts every statement of the node."""
        self.next_count = 0
        """Which of the node's statements is looked at next; all before it are passed over."""
        self.tenants = TenantCounters(clock.monotonic())
        self._by_client: dict[tuple[int | None, int], int] = {}
        self._latency = latency
        self._clock = clock
        self._timers = timers
        self._random = random.Random(0).random
        self._stride = 1
        self._seen = 0
        self._counts = [0] * (VSHARD_COUNT * BUCKET_COUNT)
        start = clock.monotonic(), self._counts.copy(), processor_seconds()
        self._marks = (start, start)

    def run(self) -> None:
        """Begin to mark the time; before that everything is exact, and recent."""
        SupervisedTask(
            self._timers, "load of vshards", self._mark, period=PERIOD_SECONDS
        ).schedule()

    def _mark(self) -> None:
        count = self._latency.count
        is_busy = count - self._seen > _EXACT_MAX
        self._seen = count
        self._stride = STRIDE if is_busy else 1
        self.next_count = min(self.next_count, count + self._stride)
        mark = self._clock.monotonic(), self._counts.copy(), processor_seconds()
        self._marks = self._marks[1], mark
        self.tenants.begin_period(mark[0])

    def add(
        self, vshard: int, bucket: int, client_node_id: int = 0, tenant: CountedTenant | None = None
    ) -> int:
        """Count the statement that ``next_count`` has asked for.

        Returns for how many statements it stands.
        """
        weight = stride = self._stride
        is_placed = vshard >= VSHARD_COUNT
        if tenant is not None and 0 <= vshard < VSHARD_COUNT:
            self.tenants.add(vshard, tenant, stride)
            is_placed = True
        if vshard != NO_TABLE:
            cell = vshard if is_placed else None, client_node_id
            self._by_client[cell] = self._by_client.get(cell, 0) + stride
        if vshard >= 0:
            if (missing := (vshard + 1) * BUCKET_COUNT - len(self._counts)) > 0:
                self._counts += [0] * missing  # It is a home.
            self._counts[vshard * BUCKET_COUNT + bucket] += stride
        count = self._latency.count
        if stride == 1 and count - self._seen > _EXACT_MAX:
            stride = self._stride = STRIDE  # Busy already, before the next mark.
        # ``randrange`` takes more than twice as long.
        distance = 1 if stride == 1 else 1 + int(self._random() * (2 * stride - 1))
        self.next_count = count + distance
        return weight

    def take_by_client(self) -> dict[tuple[int | None, int], int]:
        """Return the statements since the last call, by vshard and node id of their client.

        The vshard is that of their home or tenant, or None.
        """
        taken, self._by_client = self._by_client, {}
        return taken

    def totals(self) -> list[int]:
        """Return the requests since the start, by vshard."""
        counts = self._counts
        starts = range(0, len(counts), BUCKET_COUNT)
        return [sum(counts[start : start + BUCKET_COUNT]) for start in starts]

    def recent(self) -> tuple[float, dict[int, int]]:
        """Return the length of the recent past in seconds, and its counts but for the zeros."""
        since, before, _ = self._marks[0]
        pairs = enumerate(zip_longest(self._counts, before, fillvalue=0))
        counts = {cell: count - old for cell, (count, old) in pairs if count != old}
        return self._clock.monotonic() - since, counts

    def tenant_rates(self) -> dict[int, TenantRates]:
        """Return the part of each vshard's requests that has named a tenant."""
        return self.tenants.vshard_rates(self._clock.monotonic())

    def cpu_share(self) -> float:
        """Return the processor time that the node has used lately, as a share of one core."""
        since, _, used = self._marks[0]
        return (processor_seconds() - used) / max(self._clock.monotonic() - since, 0.001)


def by_vshard(cells: Mapping[int, int]) -> dict[int, list[int]]:
    """Arrange counts by cell into a histogram for each vshard that has any."""
    histograms: dict[int, list[int]] = {}
    for cell, count in cells.items():
        vshard, bucket = divmod(cell, BUCKET_COUNT)
        histograms.setdefault(vshard, [0] * BUCKET_COUNT)[bucket] += count
    return histograms
