"""The scheduler on a simulated loop, whose clock advances only while something works."""

import pytest

from nodedb.runtime.scheduling.accounts import BACKGROUND, Job, Lane, RecentRate
from nodedb.runtime.scheduling.meter import QUANTUM_SECONDS, SLICE_SECONDS
from nodedb.runtime.scheduling.scheduler import CREDIT_SECONDS, ROUND_SECONDS, FairScheduler
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task

STEP = 0.0002


class Process:
    def __init__(self):
        self.timers = SimulatedTimers()
        self.scheduler = FairScheduler(self.timers, self.timers.monotonic)
        self.account = self.scheduler.account
        self.clients = []
        self.longest_iteration = self._next_tick = 0.0

    def work(self, seconds):
        self.timers.seconds += seconds
        if self.timers.seconds > self._next_tick:
            self._next_tick = self.timers.seconds + SLICE_SECONDS
            self.scheduler.on_tick(0.0)

    def long(self, database_id, count):
        jobs = [Job(self.account(database_id)) for _ in range(count)]
        for job in jobs:
            Task(self._charged(job))
        return jobs

    def short(self, database_id, count, **more):
        clients = [Client(self, self.account(database_id), **more) for _ in range(count)]
        self.clients += clients
        return clients

    async def _charged(self, job):
        await self.scheduler.meter.charging(job, self._endless(job))

    async def _endless(self, job):
        while True:
            self.work(STEP)
            if self.scheduler.meter.is_slice_used(job):
                await self.scheduler.give_way()

    def run(self, seconds):
        """Return the processor time that each database gets meanwhile."""
        accounts = self.scheduler.accounts
        before = {key: account.cpu_seconds for key, account in accounts.items()}
        end, self.longest_iteration = self.timers.seconds + seconds, 0.0
        while (began := self.timers.seconds) < end:
            self.work(0.00001)
            self.timers.turn()
            for client in self.clients:
                client.poll()
            self.longest_iteration = max(self.longest_iteration, self.timers.seconds - began)
        return {key: account.cpu_seconds - before[key] for key, account in accounts.items()}


class Client:
    """Sends its next request ``pause`` seconds after each answer."""

    def __init__(self, process, account, pause=0.0, lane=Lane.ORDINARY):
        self._process, self._account, self._pause, self._lane = process, account, pause, lane
        self.waits, self.refusals = [], 0
        self._answered()

    def poll(self):
        scheduler = self._process.scheduler
        if self._is_queued or scheduler.now() < self.since:
            return
        if self._account.is_unchecked or scheduler.admits(self._account):
            self.start()
        else:
            self._is_queued = True
            scheduler.enqueue(self._account, self._lane, self)

    def start(self):
        meter = self._process.scheduler.meter
        self.waits.append(self._process.timers.seconds - self.since)
        outer = meter.switch(Job(self._account))
        self._process.work(STEP)
        meter.switch(outer)
        self._answered()

    def expire(self):
        self.refusals += 1
        self._account.charge(STEP / 2)
        self._answered()

    def _answered(self):
        self._is_queued, self.since = False, self._process.timers.seconds + self._pause


@pytest.fixture
def process():
    return Process()


@pytest.mark.quick_sample(2)
@pytest.mark.parametrize("first", [Process.long, Process.short])
@pytest.mark.parametrize("second", [Process.long, Process.short])
@pytest.mark.parametrize("counts", [(1, 40), (40, 1)])
def test_time_goes_by_weight_whatever_the_load(process, first, second, counts):
    process.account(2).weight = 3
    first(process, 1, counts[0])
    second(process, 2, counts[1])
    process.run(1.5)
    used = process.run(0.5)
    assert used[2] / used[1] == pytest.approx(3, rel=0.1)
    assert used[1] + used[2] > 0.45


@pytest.mark.parametrize("database_id", [1, 2])
def test_a_short_statement_waits_for_one_short_turn(process, database_id):
    process.long(1, 8)
    [reader] = process.short(database_id, 1, pause=0.0031)
    used = process.run(1)
    assert len(reader.waits) > 200
    assert max(reader.waits[1:]) < 2 * QUANTUM_SECONDS
    assert used[1] > 0.8


def test_turns_grow_again_when_the_others_have_left(process):
    process.long(1, 1)
    process.short(2, 1, pause=0.003)
    process.run(0.1)
    process.clients.clear()
    process.run(2)
    assert process.longest_iteration >= SLICE_SECONDS


def test_long_statements_advance_evenly_beside_a_flood_of_short_ones(process):
    jobs = process.long(1, 2)
    process.short(1, 500)
    process.run(2)
    assert jobs[0].cpu_seconds == pytest.approx(jobs[1].cpu_seconds, abs=2 * SLICE_SECONDS)
    assert 0.1 < jobs[0].cpu_seconds < 0.3


def test_background_work_yields_without_starving(process):
    process.long(BACKGROUND, 3)
    assert process.run(0.5)[BACKGROUND] > 0.49
    process.short(1, 20)
    process.run(0.2)
    assert 0.15 < process.run(1)[BACKGROUND] < 0.25


def test_an_idle_database_saves_little_up(process):
    process.long(1, 1)
    process.run(3)
    process.long(2, 1)
    used = process.run(0.5)
    assert used[2] - used[1] < CREDIT_SECONDS + SLICE_SECONDS


def test_a_lone_database_bypasses_the_scheduler_until_another_comes(process):
    assert process.scheduler.admits(process.account(1))
    assert process.account(1).is_unchecked
    process.timers.run()
    assert process.scheduler.admits(process.account(2))
    assert not process.account(1).is_unchecked


def test_overload_keeps_iterations_short_and_refuses_only_ordinary_requests(process):
    process.account(1).timeout_seconds = 0.2
    ordinary = process.short(1, 2000)
    spared = process.short(1, 5, lane=Lane.HOLDER) + process.short(1, 1, lane=Lane.OPERATOR)
    process.run(1)
    assert sum(len(client.waits) for client in ordinary + spared) * STEP > 0.95
    assert process.longest_iteration < 2 * ROUND_SECONDS
    assert sum(client.refusals for client in ordinary) > 100
    assert all(not each.refusals and max(each.waits) < 2 * ROUND_SECONDS for each in spared)


@pytest.mark.parametrize(("write_count", "budget"), [(0, 0.0003), (3, 0.0018), (50, 0.004)])
def test_rounds_are_short_for_followers_and_grow_with_the_writes(process, write_count, budget):
    scheduler = process.scheduler
    process.short(1, 60)
    process.run(0.1)
    assert not scheduler.has_backlog()
    for _ in range(4):
        scheduler.note_grant(write_count)
        process.run(0.02)
    assert budget <= process.longest_iteration <= budget + 3 * STEP
    assert scheduler.has_backlog()


def test_clients_that_retry_at_once_are_still_served(process):
    process.account(1).timeout_seconds = 0.001
    process.long(2, 1)
    clients = process.short(1, 50)
    process.run(1)
    assert sum(len(client.waits) for client in clients) * STEP > 0.4


def test_a_step_inside_another_is_charged_once(process):
    meter, outer, inner = process.scheduler.meter, Job(process.account(1)), Job(process.account(2))
    for job, seconds in ((outer, 1), (inner, 2), (outer, 4), (None, 8)):
        meter.switch(job)
        process.work(seconds)
    assert (outer.cpu_seconds, inner.cpu_seconds, meter.unmetered_seconds()) == (5, 2, 8)


def test_a_rate_does_not_depend_on_how_often_it_is_read():
    seldom, often = RecentRate(0), RecentRate(0)
    seldom.observe(30, 60)
    for second in range(61):
        often.observe(second / 2, second)
    assert seldom.value == pytest.approx(often.value)
    assert often.value == pytest.approx(0.5, rel=0.01)
