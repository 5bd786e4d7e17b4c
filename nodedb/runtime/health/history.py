"""A day of one process's figures, a sample each ``SAMPLE_SECONDS``.

A sample has counts, not rates or percentiles, so that any number of them add up exactly: over time
where they are kept (``add_up``), and over a node's processes where they are shown.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import astuple

from nodedb.runtime.health.disk_activity import DiskActivity, sum_of_periods
from nodedb.runtime.health.ring import RecordRing
from nodedb.runtime.latency import BUCKET_COUNT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

SAMPLE_SECONDS: Final = 10
HISTORY_SECONDS: Final = 24 * 60 * 60
_RECORD: Final = struct.Struct(f"<qfIffQQQIIQIQ{BUCKET_COUNT}I")
_DISK_RECORD: Final = struct.Struct("<qfIQfffff")
"""These have a ring of their own, since longer slots would lose what earlier releases stored."""
_AT: Final = struct.Struct("<q")
_BEFORE_LAGS: Final = 10


class HistorySample(NamedTuple):
    """What was counted in ``seconds``, and how things stood at the worst.

    ``at_us`` is the middle of one sample, and the beginning of a step that was added up.
    ``behind``: entries that a process lacked, by its id. ``buckets``: of
    ``nodedb.runtime.latency``.
    """

    at_us: int
    seconds: float
    errors: int
    statement_seconds: float
    cpu_seconds: float
    memory_bytes: int
    disk_free_bytes: int
    store_bytes: int
    connections: int
    lock_waits: int
    behind: dict[int, int]
    buckets: list[int]
    disk: DiskActivity | None = None
    """Earlier releases have not recorded it, and cannot read it."""


class History:
    """The samples of one process."""

    def __init__(self, node_id: int) -> None:
        self.ring = RecordRing(HISTORY_SECONDS // SAMPLE_SECONDS, _RECORD.size)
        self.disk_ring = RecordRing(HISTORY_SECONDS // SAMPLE_SECONDS, _DISK_RECORD.size)
        self._node_id = node_id

    def add(self, sample: HistorySample) -> None:
        """Keep one; of the peers that were behind, only the one that was most."""
        peers = [(lag, peer) for peer, lag in sample.behind.items() if peer != self._node_id]
        lag, peer = max(peers, default=(0, 0))
        own = sample.behind.get(self._node_id, 0)
        self.ring.append(_RECORD.pack(*sample[:_BEFORE_LAGS], own, peer, lag, *sample.buckets))
        if sample.disk is not None:
            self.disk_ring.append(_DISK_RECORD.pack(sample.at_us, *astuple(sample.disk)))

    def add_up(self, since_us: int, step_us: int) -> Iterator[HistorySample]:
        """Yield the sum of each step that has samples; steps begin at multiples of their length."""
        disk_steps = _by_step(self.disk_ring, _DISK_RECORD.size, since_us, step_us)
        for at_us, records in sorted(_by_step(self.ring, _RECORD.size, since_us, step_us).items()):
            disk = [DiskActivity(*_DISK_RECORD.unpack(e)[1:]) for e in disk_steps.get(at_us, ())]
            yield self._sum(at_us, records)._replace(disk=sum_of_periods(disk) if disk else None)

    def _sum(self, at_us: int, records: Sequence[bytes]) -> HistorySample:
        columns = zip(*map(_RECORD.unpack, records), strict=True)
        _, seconds, errors, busy, cpu, memory, free, store, clients, waits, *rest = columns
        own, peers, lags, *buckets = rest
        behind = {self._node_id: max(own)}
        if any(lags):
            behind |= {peer: lag for lag, peer in sorted(zip(lags, peers, strict=True)) if lag}
        sums = sum(seconds), sum(errors), sum(busy), sum(cpu)
        worst = max(memory), min(free), max(store), max(clients), max(waits)
        return HistorySample(at_us, *sums, *worst, behind, list(map(sum, buckets)))


def _by_step(ring: RecordRing, size: int, since_us: int, step_us: int) -> dict[int, list[bytes]]:
    steps: dict[int, list[bytes]] = {}
    for record in ring.records():
        if len(record) == size and (at_us := _AT.unpack_from(record)[0]) >= since_us:
            steps.setdefault(at_us - at_us % step_us, []).append(record)
    return steps
