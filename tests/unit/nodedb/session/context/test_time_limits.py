"""A session's timers and time slices, on a clock that a test moves."""

from __future__ import annotations

import pytest

from nodedb.runtime.scheduling.meter import SLICE_SECONDS
from nodedb.runtime.scheduling.scheduler import FairScheduler
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.limits.time_slice import TimeSlice
from nodedb.session.context.limits.timeouts import Timeouts
from sql.errors import QueryCanceled, SqlError
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task


class Limits:
    def __init__(self) -> None:
        self.timers = SimulatedTimers()
        self.interrupts = Interrupts()
        self.ended: list[SqlError] = []
        self.timeouts = Timeouts(self.timers, self.interrupts, self.ended.append)
        self.slice = TimeSlice(FairScheduler(self.timers, self.timers.monotonic), self.interrupts)


def test_a_statement_has_less_time_for_what_it_has_waited_elsewhere() -> None:
    limits = Limits()
    limits.timeouts.waited_ms = 400
    limits.timeouts.start_statement(1000)
    limits.timers.advance(0.5)
    assert limits.interrupts.pending is None
    limits.timers.advance(0.2)
    assert isinstance(limits.interrupts.pending, QueryCanceled)
    assert limits.timeouts.waited_ms == 0, "the next one has waited for itself"


def test_who_has_waited_for_longer_is_cancelled_at_once() -> None:
    limits = Limits()
    limits.timeouts.waited_ms = 4000
    limits.timeouts.start_statement(1000)
    limits.timers.advance(0.002)
    assert isinstance(limits.interrupts.pending, QueryCanceled)


@pytest.mark.parametrize(("in_transaction", "sqlstate"), [(True, "25P03"), (False, "57P05")])
def test_silence_ends_a_session(in_transaction: bool, sqlstate: str) -> None:
    limits = Limits()
    limits.timeouts.start_idle(1000, in_transaction=in_transaction)
    limits.timers.advance(1.1)
    assert [error.sqlstate for error in limits.ended] == [sqlstate]


def test_a_stopped_timer_does_nothing() -> None:
    limits = Limits()
    limits.timeouts.start_statement(1000)
    limits.timeouts.start_idle(1000, in_transaction=False)
    limits.timeouts.stop()
    limits.timers.advance(5)
    assert limits.interrupts.pending is None
    assert not limits.ended


def test_others_run_after_each_slice() -> None:
    limits = Limits()
    assert Task(limits.slice.checkpoint()).done, "the slice has just begun"
    limits.timers.seconds += 2 * SLICE_SECONDS
    order: list[str] = []
    limits.timers.soon(lambda: order.append("other"))
    task = Task(limits.slice.checkpoint())
    assert not task.done
    limits.timers.run()
    assert task.done
    assert order == ["other"]
    assert Task(limits.slice.checkpoint()).done, "another slice has begun"


def test_a_cancellation_is_raised_at_every_checkpoint_until_the_statement_ends() -> None:
    limits = Limits()
    limits.interrupts.interrupt(QueryCanceled("enough"))
    with pytest.raises(QueryCanceled):
        Task(limits.slice.pause()).result()
    # Whoever asked amid an expression may have taken the error for the expression's.
    with pytest.raises(QueryCanceled):
        Task(limits.slice.checkpoint()).result()
