"""A supervised task outlives its errors, and the supervisor knows when it gets nowhere."""

import asyncio

import pytest

from cluster.transport.reporting import reported
from nodedb.kv.keys import prefix_range
from nodedb.runtime.supervised import SupervisedTask, run_once
from nodedb.runtime.task_supervisor import PATIENCE_SECONDS, QUIET_SECONDS, TaskSupervisor
from nodedb.runtime.tasks import LoopTimers
from nodedb.runtime.waiter import Waiter
from tests.simulation.virtual_time import VirtualTime
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.txn.simulation import SimulatedTimers


class LenientTime(VirtualTime):
    """Timers with the supervisor of a real node."""

    def __init__(self):
        super().__init__()
        self.supervisor = TaskSupervisor(lambda: self.now)

    def advance(self, seconds):
        self.run_until(self.now + seconds, lambda: None)


async def fail():
    raise KeyError("planted")


@pytest.mark.parametrize("period", [None, 1.0])
@pytest.mark.parametrize("failing", [fail, lambda: {}["planted"]])
def test_a_failed_round_is_counted_logged_once_and_run_again(period, failing, caplog):
    time, steps = LenientTime(), [failing]
    task = SupervisedTask(time, "sweep", lambda: steps[-1](), period=period, subject="group 3")  # noqa: PLW0108
    task.run_now()
    assert not time.supervisor.stalled()
    time.advance(5)
    assert time.supervisor.failure_counts == {"sweep": 6}
    assert time.supervisor.stalled() == {"sweep of group 3": "KeyError: 'planted'"}
    assert caplog.text.count("Traceback") == 1
    steps.append(lambda: None)
    time.advance(1)
    assert not time.supervisor.unfinished


def test_a_periodic_round_may_choose_its_pause_or_stop_its_task():
    time, times = LenientTime(), []
    start = time.now

    def run_round():
        times.append(time.now - start)
        if len(times) == 2:
            task.schedule(5)
        elif len(times) == 4:
            task.stop()

    task = SupervisedTask(time, "sweep", run_round, period=1.0)
    task.schedule(0.5)
    task.run_now()
    time.advance(20)
    assert times == [0, 1, 6, 7]


def test_an_expected_error_is_no_failure_but_no_progress_either():
    time = LenientTime()

    async def get_halfway():
        task.note_progress()
        await fail()

    task = SupervisedTask(time, "sweep", get_halfway, expected=(KeyError,))
    task.run_now()
    time.advance(PATIENCE_SECONDS)
    assert not time.supervisor.stalled()
    time.advance(1)
    assert list(time.supervisor.stalled()) == ["sweep"]
    assert not time.supervisor.failure_counts
    task.stop()
    time.advance(5)
    assert not time.supervisor.unfinished


def test_a_round_that_hangs_is_named_and_never_overlapped():
    time, rounds = LenientTime(), []

    async def hang():
        rounds.append(Waiter())
        await rounds[-1]

    task = SupervisedTask(time, "sweep", hang)
    task.run_now()
    task.schedule(2)
    task.run_now()
    time.advance(PATIENCE_SECONDS + 1)
    assert time.supervisor.stalled() == {"sweep": "it has waited for 601 s"}
    task.note_progress()
    assert not time.supervisor.stalled()
    [first] = rounds
    first.set_result(None)
    time.advance(2)
    assert len(rounds) == 2


def test_work_without_rounds_is_named_while_it_keeps_failing():
    time = LenientTime()
    for _ in range(2):
        assert not time.supervisor.stalled()
        run_once(time, "heartbeat", fail())
        time.advance(5)
    assert list(time.supervisor.stalled()) == ["heartbeat"]
    time.advance(QUIET_SECONDS)
    assert not time.supervisor.stalled()


def test_a_failure_ends_a_simulation():
    timers = SimulatedTimers()
    SupervisedTask(timers, "sweep", fail).schedule(1)
    with pytest.raises(KeyError, match="planted"):
        timers.advance(2)


def test_errors_that_reach_the_loop_are_counted_too():
    async def run():
        timers = LoopTimers(asyncio.get_running_loop())
        timers.supervise_loop()
        timers.soon(lambda: prefix_range(b"\xff"))
        with reported("driver"):
            await fail()
        await asyncio.sleep(0)
        return timers.supervisor.failure_counts

    assert asyncio.run(run()) == {"driver": 1, "prefix_range": 1}


def test_followed_work_is_stalled_while_its_position_stays():
    time, batches = LenientTime(), []
    unfollow = time.supervisor.follow("moves", lambda: len(batches))
    for _ in range(2):
        time.advance(PATIENCE_SECONDS - 1)
        assert not time.supervisor.stalled()
        time.advance(2)
        assert list(time.supervisor.stalled()) == ["moves"]
        batches.append("copied")
        assert not time.supervisor.stalled()
    unfollow()
    assert not time.supervisor.unfinished


def test_an_index_build_is_stalled_while_it_waits_for_a_writer():
    sessions = Sessions()
    writer, builder = sessions.user(), sessions.user()
    supervisor = sessions.manager.timers.supervisor
    supervisor.now = sessions.manager.clock.monotonic
    writer.run("CREATE TABLE t (v int)")
    writer.run("BEGIN; INSERT INTO t VALUES (1)")
    builder.start("CREATE INDEX CONCURRENTLY ON t (v)")
    writer.pass_time(1)
    assert not supervisor.stalled()
    writer.pass_time(PATIENCE_SECONDS + 1)
    (title,) = supervisor.stalled()
    assert title.startswith("CREATE INDEX CONCURRENTLY on table")
    writer.run("COMMIT")
    writer.pass_time(1)
    assert not supervisor.unfinished
