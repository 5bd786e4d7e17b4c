"""The statements that a process has run for single tenants in the last half minute.

It gets the samples of ``nodedb.session.context.statistics.vshard_load``. The counts by vshard are
complete, and the rebalancer goes by them. The counts by tenant only name the busy ones, so they are
bounded: when there are too many, the less busy half is forgotten.
"""

from __future__ import annotations

from collections import Counter, deque
from contextlib import suppress
from typing import Final, NamedTuple

from sql.executor.node import datum_bytes
from sql.types.base import Datum

PAST_PERIODS: Final = 6
TENANTS_MAX: Final = 512
"""Of each period. A tenant counts once for each table by which statements have named it."""
VALUES_BYTES_MAX: Final = 512

CountedTenant = tuple[int, tuple[Datum, ...]]
"""A table's ``storage_id``, and values of its ``distribute_by``."""


class TenantRates(NamedTuple):
    """The statements a second of a vshard's tenants: over all periods, and over the last two."""

    steady: float
    recent: float


class _Period:
    __slots__ = ("began_at", "by_tenant", "by_vshard")

    def __init__(self, began_at: float) -> None:
        self.began_at = began_at
        self.by_vshard: Counter[int] = Counter()
        self.by_tenant: Counter[tuple[int, CountedTenant]] = Counter()


class TenantCounters:
    """The open period, and the last closed ones."""

    def __init__(self, now: float) -> None:
        self._periods = deque([_Period(now)], PAST_PERIODS + 1)

    def begin_period(self, now: float) -> None:
        """Close the open period, and forget the oldest."""
        self._periods.append(_Period(now))

    def add(self, vshard: int, tenant: CountedTenant, count: int) -> None:
        """Count statements. A tenant with long or mutable values counts only for its vshard."""
        period = self._periods[-1]
        period.by_vshard[vshard] += count
        if len(period.by_tenant) >= TENANTS_MAX:
            period.by_tenant = Counter(dict(period.by_tenant.most_common(TENANTS_MAX // 2)))
        if sum(map(datum_bytes, tenant[1])) <= VALUES_BYTES_MAX:
            with suppress(TypeError):
                period.by_tenant[vshard, tenant] += count

    def vshard_rates(self, now: float) -> dict[int, TenantRates]:
        """Return the rates of the vshards that have any."""
        periods = list(self._periods)
        steady, recent = _vshard_rates(periods, now), _vshard_rates(periods[-2:], now)
        return {n: TenantRates(rate, recent.get(n, 0.0)) for n, rate in steady.items()}

    def busiest(self, now: float) -> list[tuple[int, CountedTenant, float]]:
        """Return the vshard, the tenant and the statements a second, the highest first."""
        counts: Counter[tuple[int, CountedTenant]] = Counter()
        for period in self._periods:
            counts.update(period.by_tenant)
        seconds = _seconds_since(self._periods[0], now)
        return [(*key, count / seconds) for key, count in counts.most_common(TENANTS_MAX)]


def _vshard_rates(periods: list[_Period], now: float) -> dict[int, float]:
    counts: Counter[int] = Counter()
    for period in periods:
        counts.update(period.by_vshard)
    seconds = _seconds_since(periods[0], now)
    return {vshard: count / seconds for vshard, count in counts.items()}


def _seconds_since(period: _Period, now: float) -> float:
    return max(now - period.began_at, 1.0)
