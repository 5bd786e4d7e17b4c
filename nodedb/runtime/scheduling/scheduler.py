"""Weighted fair queueing of one process's requests and long jobs.

The scheduler works in *rounds*, one for each event-loop iteration, and only while there is
something to decide. An account *competes* if it has work queued or has begun a request in the last
round. It is *ahead* if its virtual time exceeds the least of theirs by more than a round's budget.

* A request begins at once, unless its account is ahead or the round's budget is used up.
* A job that has used up its time slice waits for a *turn*. A round gives at most one.
* An account that is ahead gets neither. Nobody is ahead of an idle account, so no time is wasted.
"""

from __future__ import annotations

from functools import partial
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from nodedb.runtime.scheduling.accounts import (
    BACKGROUND,
    BACKGROUND_WEIGHT,
    Account,
    Job,
    Lane,
    QueuedRequest,
    Turn,
)
from nodedb.runtime.scheduling.meter import QUANTUM_SECONDS, SLICE_SECONDS, CpuMeter
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timers

ROUND_SECONDS: Final = 0.02
"""The largest budget: no further request begins in a round that has lasted so long."""
GRANTING_ROUND_SECONDS: Final = 0.0003
"""The budget while followers ask for snapshots, because each of them idles for a whole round."""
SECONDS_PER_WRITE: Final = 0.0005
WRITING_ROUND_SECONDS_MAX: Final = 0.004
"""Each commit under way lengthens that budget, up to this. Writes make the leader the busiest
process, and it does less for each of them if its rounds and its batches are longer."""
CREDIT_SECONDS: Final = 0.05
"""How much of the time that an account has left unused it may claim later."""
ACTIVE_SECONDS: Final = 1.5
"""Slices stay short for so long after the last sign that somebody else wants the process."""
CHECKED_SECONDS: Final = 0.05
"""Every request is checked for so long after two databases have alternated."""
SETTLING_ROUNDS: Final = 6
"""Rounds without a turn after a request. Its frames and its log flush take that many iterations."""
TURN_SHARE: Final = 0.25
"""A turn lasts at least this part of the round before it, so long jobs advance under any load."""
_VIRTUAL_TIME: Final = attrgetter("virtual_time")


class _PeerRequest:
    """A ``QueuedRequest`` that is never refused."""

    def __init__(self, since: float) -> None:
        self.since = since
        self.started: Waiter[None] = Waiter()

    def start(self) -> None:
        self.started.set_result(None)

    expire = start


class FairScheduler:
    """The scheduler of one process."""

    def __init__(self, timers: Timers, now: Callable[[], float]) -> None:
        self.now = now
        self.meter = CpuMeter(now)
        self.background = Account(now(), BACKGROUND_WEIGHT)
        self.accounts = {BACKGROUND: self.background}
        """By database."""
        self._has_visitors = False
        self._timers = timers
        self._waiting: dict[Account, None] = {}
        self._started: dict[Account, int] = {}
        """How many requests of each account have begun in this round."""
        self._latest = Account()
        """The database that was active last. No other can be unchecked."""
        self._alternated_at = self._visited_at = self._turn_ended_at = self._granted_at = -inf
        self._write_count = 0
        """The commits that were under way at the last grant."""
        self._floor = inf
        """The least virtual time among the competing accounts."""
        self._virtual_now = 0.0
        """The highest floor so far."""
        self._is_in_round = False
        self._round_began = self._unmetered_mark = 0.0
        self._budget = ROUND_SECONDS
        self._rounds_to_settle = 0
        self._promised: Account | None = None
        """It gets the next round's turn."""

    def account(self, database_id: int) -> Account:
        """Return a database's account."""
        if database_id not in self.accounts:
            self.accounts[database_id] = Account(self.now())
        return self.accounts[database_id]

    def observe_rates(self) -> None:
        """Update the accounts' moving averages."""
        now = self.now()
        for account in self.accounts.values():
            account.recent_cpu.observe(account.cpu_seconds, now)
            account.recent_queue.observe(account.queue_seconds, now)

    # Requests

    @property
    def is_contended(self) -> bool:
        """Whether a request or a long job is waiting."""
        return bool(self._waiting)

    def admits(self, account: Account) -> bool:
        """Tell whether a request that has just arrived may begin. If not, it has to queue."""
        now = self.now()
        self._activate(account, now)
        self.note_visitor()
        if now - self._round_began > self._budget or any(account.lanes) or self._is_ahead(account):
            return False
        self._started[account] = self._started.get(account, 0) + 1
        if not self._waiting and now - max(self._alternated_at, self._granted_at) > CHECKED_SECONDS:
            self._latest.is_unchecked = True
        return True

    def note_visitor(self) -> None:
        """Note that a request has arrived, which long jobs should not delay."""
        if self._waiting:
            self._has_visitors = True

    def note_grant(self, write_count: int) -> None:
        """Note that a follower has asked for a snapshot. Rounds stay short for a while."""
        self._granted_at, self._latest.is_unchecked = self.now(), False
        self._write_count = write_count

    def has_backlog(self) -> bool:
        """Tell whether requests wait only because rounds are short for the sake of followers."""
        return (
            bool(self._waiting)
            and self.now() - self._granted_at < CHECKED_SECONDS
            and any(any(account.lanes) for account in self._waiting)
        )

    def enqueue(self, account: Account, lane: Lane, request: QueuedRequest) -> None:
        """Queue a request that was not admitted."""
        account.lanes[lane].append(request)
        self._note_waiting(account)

    async def admission(self, job: Job) -> None:
        """Wait until a peer's request may begin. It is part of a running statement."""
        if not self.admits(job.account):
            request = _PeerRequest(self.now())
            self.enqueue(job.account, Lane.HOLDER, request)
            await request.started
            job.note_wait(self.now() - request.since)

    def on_tick(self, unchecked_seconds: float) -> None:
        """Have the next request checked, and count a sample of the time of unchecked ones.

        A signal handler calls this for every 10 ms of processor time.
        """
        self._latest.is_unchecked = False
        if self.meter.running is None:
            self._latest.cpu_seconds += unchecked_seconds

    # Long jobs

    def give_way(self) -> Waiter[None]:
        """Return what the running code awaits to let others run: a turn, if it has worked long."""
        job = self.meter.running
        if job is not None and self.meter.used_of_slice(job) >= QUANTUM_SECONDS / 2:
            return self.turn(job)
        waiter: Waiter[None] = Waiter()
        self._timers.soon(partial(_wake, waiter))
        return waiter

    def turn(self, job: Job) -> Waiter[None]:
        """Queue a job behind the other long ones of its account."""
        turn = Turn(job, Waiter(), self.now())
        self._activate(job.account, turn.since)
        job.account.turns.append(turn)
        self._note_waiting(job.account)
        return turn.waiter

    # Accounts

    def _activate(self, account: Account, now: float) -> None:
        least = self._virtual_now - CREDIT_SECONDS / account.weight
        account.virtual_time = max(account.virtual_time, least)
        if account is not self._latest and account is not self.background:
            self._latest.is_unchecked = False
            if self._latest.cpu_seconds:
                self._alternated_at = now
            self._latest = account
        if not self._is_in_round:
            self._set_limits(now, 0.0)
            self._begin_round(now)

    def _note_waiting(self, account: Account) -> None:
        self._waiting[account] = None
        self._latest.is_unchecked = False

    def _is_ahead(self, account: Account) -> bool:
        return (account.virtual_time - self._floor) * account.weight > self._budget

    def _is_shared(self, now: float) -> bool:
        return now - self._alternated_at < ACTIVE_SECONDS

    # Rounds

    def _begin_round(self, now: float) -> None:
        self._is_in_round, self._round_began = True, now
        self._unmetered_mark = self.meter.unmetered_seconds()
        self._timers.soon(self._end_round)

    def _set_limits(self, now: float, overhead: float) -> None:
        """Keep rounds short among several databases, yet long enough to be worth their overhead."""
        if self._is_shared(now):
            self._budget = min(max(2 * QUANTUM_SECONDS, overhead), ROUND_SECONDS)
            self.meter.slice_seconds = QUANTUM_SECONDS
        else:
            self._budget, self.meter.slice_seconds = ROUND_SECONDS, SLICE_SECONDS
        if now - self._granted_at < CHECKED_SECONDS:
            granting = GRANTING_ROUND_SECONDS + SECONDS_PER_WRITE * self._write_count
            self._budget = min(granting, WRITING_ROUND_SECONDS_MAX, self._budget)

    def _end_round(self) -> None:
        now = self.now()
        started, self._started = self._started, {}
        overhead = self.meter.unmetered_seconds() - self._unmetered_mark
        if started and now - self._alternated_at < CHECKED_SECONDS:
            _spread(min(overhead, 2 * QUANTUM_SECONDS), started)
        self._set_limits(now, overhead)
        try:
            if self._waiting:
                self._find_floor(started)
                self._serve(now)
        finally:
            self._find_floor(started)
            if self._waiting or self._started or (started and self._is_shared(now)):
                self._begin_round(self.now())
            else:
                self._is_in_round, self._floor = False, inf

    def _find_floor(self, started: dict[Account, int]) -> None:
        if competing := (*started, *self._started, *self._waiting):
            self._floor = min(map(_VIRTUAL_TIME, competing))
            self._virtual_now = max(self._virtual_now, self._floor)

    def _serve(self, now: float) -> None:
        """Start queued requests or give a turn. Answers must not wait for a turn to end."""
        waiting = sorted(self._waiting, key=_VIRTUAL_TIME)
        chosen, self._promised = self._promised, None
        if chosen is None:
            if self._is_turn_due(now):
                chosen = next((a for a in waiting if a.turns and not self._is_ahead(a)), None)
            for account in waiting:
                if any(account.lanes):
                    self._start_requests(account, now)
                    self._expire_requests(account, now)
        if chosen is not None and self._started:
            self._promised = chosen
        elif chosen is not None:
            self._give_turn(chosen, now)
        for account in waiting:
            if not account.turns and not any(account.lanes):
                del self._waiting[account]

    def _start_requests(self, account: Account, began: float) -> None:
        deadline = began + self._budget
        while any(account.lanes) and not self._is_ahead(account):
            if self._started and self.now() > deadline:
                break
            self._started[account] = self._started.get(account, 0) + 1
            account.next_request().start()

    def _expire_requests(self, account: Account, began: float) -> None:
        """Refusals do not count against a share, or clients that retry would use all of it up."""
        ordinary, deadline = account.lanes[Lane.ORDINARY], self.now() + self._budget
        virtual_time = account.virtual_time
        while ordinary and began - ordinary[0].since > account.timeout_seconds:
            ordinary.popleft().expire()
            if self.now() > deadline:
                break
        account.virtual_time = virtual_time

    def _is_turn_due(self, now: float) -> bool:
        if self._has_visitors:
            self._has_visitors, self._visited_at = False, now
            self._rounds_to_settle = SETTLING_ROUNDS
        self._rounds_to_settle -= 1
        return self._rounds_to_settle < 0 or now - self._turn_ended_at > 2 * QUANTUM_SECONDS

    def _give_turn(self, account: Account, now: float) -> None:
        job, waiter, since = account.turns.popleft()
        if waiter.done:  # The job was interrupted.
            return
        job.note_wait(now - since)
        job.slice_start = job.cpu_seconds
        meter, usual = self.meter, self.meter.slice_seconds
        if self._is_shared(now):
            meter.slice_seconds = max(QUANTUM_SECONDS, TURN_SHARE * self._budget)
            self._rounds_to_settle = 1
        elif now - self._visited_at < ACTIVE_SECONDS:
            pause = now - max(self._turn_ended_at, since)
            meter.slice_seconds = min(max(QUANTUM_SECONDS, TURN_SHARE * pause), SLICE_SECONDS)
            self._rounds_to_settle = 1
        try:
            waiter.set_result(None)
        finally:
            meter.slice_seconds, self._turn_ended_at = usual, self.now()


def _spread(seconds: float, started: dict[Account, int]) -> None:
    """Charge a round's work on sockets, frames and the log to the requests that began in it."""
    each = seconds / sum(started.values())
    for account, count in started.items():
        account.charge(each * count)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
