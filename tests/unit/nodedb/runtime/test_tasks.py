"""Tasks with an owner: failures are told, loops go on, nothing outlives the owner."""

from __future__ import annotations

import asyncio

import pytest

from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.runtime.supervised import SupervisedTask, run_once
from nodedb.runtime.tasks import BackgroundTasks, LoopTimers, loop_result
from nodedb.runtime.waiter import Waiter


def test_a_failure_is_told_and_others_go_on(caplog: pytest.LogCaptureFixture) -> None:
    async def run() -> None:
        timers = LoopTimers(asyncio.get_running_loop())
        background = BackgroundTasks(timers)
        done: list[int] = []

        async def fail() -> None:
            raise RuntimeError("broken")

        async def work() -> None:
            done.append(1)

        tasks = [background.start("failing", fail()), background.start("working", work())]
        await asyncio.gather(*[task for task in tasks if task is not None])
        assert done == [1]
        assert timers.supervisor.failure_counts.total() == 1
        assert timers.supervisor.last_failure == "failing: broken"
        await background.stop()

    asyncio.run(run())
    assert "background task failed (failure 1): failing" in caplog.text


@pytest.mark.parametrize("is_repaired", [True, False])
def test_damage_fails_a_task_unless_a_repair_has_begun(is_repaired) -> None:
    async def read() -> None:
        damage = DamagedValue("group1.rows", b"key")
        raise ReplicaWithdrawn(damage) if is_repaired else damage

    async def failed_tasks() -> set[str]:
        timers = LoopTimers(asyncio.get_running_loop())
        run_once(timers, "once", read())
        SupervisedTask(timers, "rounds", read).run_now()
        return set(timers.supervisor.failure_counts)

    assert asyncio.run(failed_tasks()) == (set() if is_repaired else {"once", "rounds"})


def test_a_loop_that_fails_is_run_again() -> None:
    async def run() -> None:
        timers = LoopTimers(asyncio.get_running_loop())
        background = BackgroundTasks(timers)
        calls: list[int] = []

        def step() -> None:
            calls.append(1)
            raise RuntimeError("each time")

        async def slow_step() -> None:
            calls.append(2)
            raise RuntimeError("each time too")

        background.repeat("plain", 0.001, step)
        background.repeat("awaited", 0.001, slow_step)
        async with asyncio.timeout(10):
            while calls.count(1) < 3 or calls.count(2) < 3:  # noqa: ASYNC110
                await asyncio.sleep(0.001)
        await background.stop()
        count = len(calls)
        await asyncio.sleep(0.01)
        assert len(calls) == count
        assert timers.supervisor.failure_counts.total() == count

    asyncio.run(run())


def test_a_step_is_not_taken_again_while_it_lasts() -> None:
    async def run() -> None:
        timers = LoopTimers(asyncio.get_running_loop())
        background = BackgroundTasks(timers)
        gate, turns = asyncio.Event(), asyncio.Queue[int]()
        begun: list[int] = []

        async def slow_step() -> None:
            begun.append(1)
            await gate.wait()

        background.repeat("slow", 0.001, slow_step)
        background.repeat("quick", 0.001, lambda: turns.put_nowait(len(begun)))
        async with asyncio.timeout(10):
            assert max([await turns.get() for _ in range(20)]) == 1
            gate.set()
            while await turns.get() < 3:
                pass
        await background.stop()

    asyncio.run(run())


def test_stopping_ends_all_and_starts_nothing_more() -> None:
    async def run() -> None:
        timers = LoopTimers(asyncio.get_running_loop())
        background = BackgroundTasks(timers)
        ended: list[str] = []

        async def wait_for_ever() -> None:
            try:
                await asyncio.Event().wait()
            finally:
                ended.append("first")

        background.start("first", wait_for_ever())
        await asyncio.sleep(0)
        await background.stop()
        assert ended == ["first"]
        assert background.start("second", wait_for_ever()) is None
        background.repeat("third", 0.0, lambda: ended.append("third"))
        await asyncio.sleep(0.01)
        assert ended == ["first"]
        assert timers.supervisor.failure_counts.total() == 0
        await background.stop()

    asyncio.run(run())


def test_a_coroutine_over_waiters_runs_in_a_task() -> None:
    async def run() -> None:
        waiter: Waiter[int] = Waiter()

        async def coroutine() -> int:
            return await waiter + 1

        asyncio.get_running_loop().call_soon(waiter.set_result, 41)
        assert await loop_result(coroutine()) == 42
        failing: Waiter[int] = Waiter()

        async def fails() -> int:
            return await failing

        asyncio.get_running_loop().call_soon(failing.set_error, KeyError("no"))
        with pytest.raises(KeyError):
            await loop_result(fails())

    asyncio.run(run())


def test_who_gives_up_waiting_leaves_the_coroutine_running() -> None:
    async def run() -> None:
        waiter: Waiter[int] = Waiter()
        ended: list[int] = []

        async def coroutine() -> None:
            ended.append(await waiter)

        task = asyncio.get_running_loop().create_task(loop_result(coroutine()))
        await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        waiter.set_result(7)
        assert ended == [7]

    asyncio.run(run())
