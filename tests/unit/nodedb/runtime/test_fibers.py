"""Plain functions that are left amid their work, and gone on with."""

from __future__ import annotations

from decimal import getcontext, localcontext
from typing import TYPE_CHECKING, Any

import pytest
from greenlet import getcurrent

from nodedb.runtime.fibers import Fiber, FiberRunner
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from collections.abc import Callable


class Work:
    """A coroutine that calls a plain function, which pauses until it is told to go on."""

    def __init__(self, function: Callable[[], Any]) -> None:
        self.ends: list[BaseException | None] = []
        self.results: list[Any] = []
        self.pauses: list[Waiter[None]] = []
        self._function = function
        self.runner = FiberRunner(self._run(), self.ends.append)
        self.runner.on_pause = self._pause
        self.runner.step()

    async def _run(self) -> None:
        self.results.append(self._function())

    async def _pause(self) -> None:
        waiter: Waiter[None] = Waiter()
        self.pauses.append(waiter)
        await waiter


def pause() -> None:
    fiber = getcurrent()
    assert isinstance(fiber, Fiber)
    fiber.pause()


def summed(count: int) -> int:
    """Add numbers up, with a pause at each."""
    total = 0
    for number in range(count):
        total += number
        pause()
    return total


def test_functions_go_on_where_they_were_left() -> None:
    works = [Work(lambda: summed(3)), Work(lambda: summed(5))]
    while any(not work.ends for work in works):
        for work in works:
            if not work.ends:
                work.pauses[-1].set_result(None)
    assert [work.results for work in works] == [[3], [10]]
    assert [len(work.pauses) for work in works] == [3, 5]


def test_what_ends_the_pause_is_raised_in_the_function() -> None:
    caught = []

    def work() -> None:
        try:
            pause()
        except KeyError as error:
            caught.append(error)
            raise

    error = KeyError("cancelled")
    paused = Work(work)
    assert paused.ends == []
    paused.pauses[0].set_error(error)
    assert (paused.ends, caught) == ([error], [error])


def test_an_interrupt_reaches_a_function_that_was_left() -> None:
    paused = Work(pause)
    error = KeyError("gone")
    assert paused.runner.interrupt(error)
    assert paused.ends == [error]


def test_what_the_end_of_a_coroutine_raises_comes_to_who_resumed_it() -> None:
    """Also if that is another fiber than the one that was there when the stack was made."""

    def fail(_error: BaseException | None) -> None:
        raise LookupError("the owner's own")

    waiter: Waiter[None] = Waiter()

    async def work() -> None:
        await waiter

    FiberRunner(work(), fail).step()
    caught = []

    def resume() -> None:
        try:
            waiter.set_result(None)
        except LookupError as error:
            caught.append(error)

    assert Work(resume).ends == [None]
    assert len(caught) == 1
    assert Work(lambda: 7).results == [7], "its stack is good for the next step"


def test_a_function_may_resume_another_one_that_pauses_again() -> None:
    inner = Work(lambda: summed(2))

    def outer_function() -> str:
        inner.pauses[-1].set_result(None)
        pause()
        return "outer"

    outer = Work(outer_function)
    assert (inner.ends, outer.ends) == ([], [])
    inner.pauses[-1].set_result(None)
    assert (inner.results, outer.ends) == ([1], [])
    outer.pauses[-1].set_result(None)
    assert outer.results == ["outer"]


def test_whose_function_it_is() -> None:
    """A plain runner's coroutine that is resumed on top of a fiber's functions is not the fiber's."""
    import sys

    found = []

    def look() -> None:
        fiber = getcurrent()
        assert isinstance(fiber, Fiber)
        found.append(fiber.has_begun(sys._getframe()))

    async def visitor() -> None:
        look()

    def host() -> None:
        look()
        Runner(visitor(), lambda _error: None).step()

    Work(host)
    assert found == [True, False]


def test_settings_of_numbers_are_those_of_the_thread() -> None:
    with localcontext() as context:
        context.prec = 77
        # More than are idle, so that one is made here.
        works = [Work(lambda: (pause(), getcontext().prec)) for _ in range(20)]
        for work in works:
            work.pauses[0].set_result(None)
    assert works[-1].results == [(None, 77)]


def test_nothing_is_left_without_somebody_who_says_when_to_go_on() -> None:
    ends: list[BaseException | None] = []

    async def work() -> None:
        pause()

    FiberRunner(work(), ends.append).step()
    assert ends == [None]


@pytest.mark.parametrize("count", [1, 50])
def test_stacks_are_used_again(count: int) -> None:
    """As many fibers as functions were left at a time, however many steps there are."""
    seen = set()
    for _ in range(200):
        works = [Work(lambda: (seen.add(id(getcurrent())), pause())) for _ in range(count)]
        for work in works:
            work.pauses[0].set_result(None)
    assert len(seen) <= 50
