"""Requests by vshard: exact while few, sampled while many, recent for ten seconds."""

from nodedb.runtime.latency import BUCKET_COUNT, Latency, quantile_ms
from nodedb.session.context.statistics.tenant_load import TENANTS_MAX
from nodedb.session.context.statistics.vshard_load import (
    EXACT_PER_SECOND,
    PERIOD_SECONDS,
    VshardCounters,
    by_vshard,
)
from tests.unit.nodedb.txn.simulation import SimulatedTimers


class Busy:
    """Statements as sessions count them."""

    def __init__(self) -> None:
        self.timers = SimulatedTimers()
        self.latency = Latency()
        self.load = VshardCounters(self.latency, self.timers, self.timers)
        self.load.run()
        self.looked_at = 0

    def ask(self, vshard: int, seconds: float = 0.0002) -> None:
        bucket = self.latency.record(seconds)
        if self.latency.count >= self.load.next_count:
            self.looked_at += 1
            self.load.add(vshard, bucket)


def test_few_requests_are_counted_one_by_one() -> None:
    busy = Busy()
    for vshard in (0, 5, 5, -1, 1023):
        busy.ask(vshard)
    totals = busy.load.totals()
    assert (totals[0], totals[5], totals[1023], sum(totals)) == (1, 2, 1, 4)
    busy.timers.advance(2)
    seconds, recent = busy.load.recent()
    assert seconds == 2
    assert {vshard: sum(counts) for vshard, counts in by_vshard(recent).items()} == {
        0: 1,
        5: 2,
        1023: 1,
    }


def test_recent_is_over_after_two_periods() -> None:
    busy = Busy()
    busy.ask(5)
    busy.timers.advance(PERIOD_SECONDS)
    busy.ask(6)
    assert set(by_vshard(busy.load.recent()[1])) == {5, 6}
    busy.timers.advance(PERIOD_SECONDS)
    assert set(by_vshard(busy.load.recent()[1])) == {6}
    busy.timers.advance(PERIOD_SECONDS)
    assert busy.load.recent() == (PERIOD_SECONDS, {})
    assert sum(busy.load.totals()) == 2


def test_many_requests_are_estimated_from_some() -> None:
    """Also those of a client that asks for 16 rows in turn, over and over."""
    busy = Busy()
    for _ in range(int(EXACT_PER_SECOND * PERIOD_SECONDS) + 1):
        busy.ask(100)
    busy.timers.advance(PERIOD_SECONDS)
    busy.looked_at = 0
    count = 160_000
    for number in range(count):
        busy.ask(number % 16)
    assert busy.looked_at < count / 14, "the hot path has passed over most"
    totals = busy.load.totals()[:16]
    assert abs(sum(totals) - count) < 0.05 * count
    # 10,000 requests each: 4 times the root of that is 400; five times so much is no accident.
    assert all(abs(total - count / 16) < 2000 for total in totals), totals
    # Quiet again: from the next period on they are exact.
    busy.timers.advance(PERIOD_SECONDS)
    busy.timers.advance(PERIOD_SECONDS)
    for _ in range(3):
        busy.ask(7)
    assert busy.load.totals()[7] == totals[7] + 3


def test_quantiles() -> None:
    fast = [0] * BUCKET_COUNT
    fast[0], fast[3] = 980, 20  # Up to 0.1 ms, and between 0.5 and 1 ms.
    assert quantile_ms(fast, 0.98) == 0.1
    assert quantile_ms(fast, 0.99) == 0.75
    slow = [0] * BUCKET_COUNT
    slow[-1] = 1
    assert quantile_ms(slow, 0.99) == 10_000, "more than that is all that is known"


def test_a_busy_tenant_stands_out_among_more_than_are_kept_and_is_forgotten() -> None:
    busy = Busy()
    for number in range(5 * TENANTS_MAX):
        busy.load.add(1, 0, 0, (9, (number,)))
        busy.load.add(2, 0, 0, (9, ("large",)))
    busy.load.add(3, 0, 0, (9, ("x" * 1000,)))
    for _ in range(4):
        busy.timers.advance(PERIOD_SECONDS)
    now, tenants = busy.timers.monotonic, busy.load.tenants
    first, *others = tenants.busiest(now())
    assert first == (2, (9, ("large",)), 128)
    assert {vshard for vshard, _, _ in others} == {1}
    assert len(others) < TENANTS_MAX
    assert tenants.vshard_rates(now()) == {1: (128, 0), 2: (128, 0), 3: (0.05, 0)}
    for _ in range(4):
        busy.timers.advance(PERIOD_SECONDS)
    assert not tenants.busiest(now())


def test_tenants_count_for_their_vshards_and_other_hashed_rows_together() -> None:
    load = Busy().load
    for vshard, tenant in ((0, (9, (1,))), (5, None), (6, None), (1024, None)):
        load.add(vshard, 0, 2, tenant)
    assert load.take_by_client() == {(0, 2): 1, (None, 2): 2, (1024, 2): 1}
