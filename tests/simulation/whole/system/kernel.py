"""The clock, threads and signals of one simulated process.

Threads are greenlets, and one runs until it waits. Time passes while all of them wait, and a little
whenever the program reads a clock, so that a loop with a time budget ends.
"""

import asyncio
import heapq
import math
import signal
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from greenlet import getcurrent, greenlet

from tests.simulation.virtual_time import Call

EPOCH_SECONDS = 1_800_000_000
"""The Unix time at which every world begins."""
HICCUP_SECONDS = 0.012
"""A little more than a time slice, and than a tick of the preemption timer."""


@dataclass
class Hardware:
    """What a scenario may change about a machine."""

    step_seconds: float = 2e-6
    """The processor time between two readings of a clock."""
    hiccup_share: float = 0.0
    """The share of those steps that take ``HICCUP_SECONDS``, so that statements are preempted."""
    clock_offset: float = 0.0
    sync_seconds: float = 0.0005
    stalled_until: float = 0.0
    """No sync returns before this time of the world."""
    writes_per_second: float = 0.0
    """How many of the data file's writes the disk takes; 0 is no limit. A log never waits for them."""
    cold_share: float = 0.0
    """The share of the data file's pages that count as not being in memory."""
    read_seconds: float = 0.001
    full_folder: str = ""
    """Other programs take all of the disk but ``folder_bytes_max`` for this folder."""
    folder_bytes_max: int = 0
    booted_at: float = -1000.0


class Kernel:
    """``idle`` lets time pass up to a moment, or until something arrives from outside."""

    def __init__(self) -> None:
        self._inherited = []
        self.boot("imports", 0.0, Hardware())

    def boot(self, seed: str, now: float, hardware: Hardware) -> None:
        """Begin anew after a fork, with the caller as the main thread."""
        self._inherited.append(dict(vars(self)))  # A greenlet that is freed would be resumed.
        self.chance = Random(f"{seed} kernel")
        self.entropy = Random(f"{seed} entropy")
        self.now = now
        self.hardware = hardware
        self.used_seconds = 0.0
        self.horizon = math.inf
        """Beyond this time the process has to call ``idle``, even if it has work."""
        self.idle = self._skip_to
        self.handlers = {}
        self.on_signal = None
        self._is_main = True
        self._alarms = {signal.ITIMER_REAL: (math.inf, 0.0), signal.ITIMER_VIRTUAL: (math.inf, 0.0)}
        self._alarm_at = math.inf
        self._ready = deque()
        self._calls = []
        self._call_count = 0
        self._hub = greenlet(self._dispatch)
        self._hub.switch(getcurrent())

    # Time

    def step(self) -> float:
        """Charge the program for its work since the last step, and return the time."""
        hardware = self.hardware
        seconds = hardware.step_seconds
        if hardware.hiccup_share and self.chance.random() < hardware.hiccup_share:
            seconds = HICCUP_SECONDS
        self.now += seconds
        self.used_seconds += seconds
        if self.used_seconds >= self._alarm_at and self._is_main:
            self._ring(sys._getframe(1))
        return self.now

    def call_at(self, moment: float, callback: Callable[[], None]) -> Call:
        """Schedule a callback, which must not wait."""
        call = Call(callback)
        self._call_count += 1
        heapq.heappush(self._calls, (moment, self._call_count, call))
        return call

    def next_moment(self) -> float:
        """Return when this process has something to do."""
        if self._ready:
            return self.now
        calls = self._calls
        while calls and calls[0][2].callback is None:
            heapq.heappop(calls)
        return max(calls[0][0], self.now) if calls else math.inf

    def _skip_to(self, moment: float) -> None:
        assert moment < math.inf, "every thread waits, and nothing can wake one"
        self.now = moment

    # Threads

    def spawn(self, run: Callable[[], None]) -> None:
        def thread() -> None:
            self._is_main = False
            run()

        self._ready.append(greenlet(thread, self._hub))

    def wait(self, waiters: list, seconds: float | None = None) -> None:
        """Let others run until ``wake`` is called for the list, or the time is over."""
        own, is_main = getcurrent(), self._is_main

        def expire() -> None:
            if own in waiters:
                waiters.remove(own)
                self._ready.append(own)

        waiters.append(own)
        timer = None if seconds is None else self.call_at(self.now + seconds, expire)
        if (chosen := self._choose()) is not own:
            # Python keeps these for each real thread.
            loop, hooks = asyncio._get_running_loop(), sys.get_asyncgen_hooks()
            asyncio._set_running_loop(None)
            self._hub.switch(chosen)
            asyncio._set_running_loop(loop)
            sys.set_asyncgen_hooks(*hooks)
            self._is_main = is_main
        if timer is not None:
            timer.cancel()

    def wait_until(
        self, waiters: list, condition: Callable[[], object], seconds: float | None
    ) -> bool:
        deadline = math.inf if seconds is None else self.now + seconds
        while not condition():
            if self.now >= deadline:
                return False
            self.wait(waiters, None if seconds is None else max(deadline - self.now, 1e-9))
        return True

    def wake(self, waiters: list) -> None:
        self._ready.extend(waiters)
        waiters.clear()

    def sleep(self, seconds: float) -> None:
        self.wait([], max(seconds, 0.0))

    def give_way(self) -> None:
        """Let whatever is due happen, in this process and in others."""
        if self._ready or self.now >= self.horizon or self.next_moment() <= self.now:
            self.sleep(0)

    def _choose(self) -> greenlet:
        while True:
            moment = self.next_moment()
            if moment >= self.horizon:
                self.idle(moment)
            elif self._ready:
                return self._ready.popleft()
            else:
                self.now = moment
                heapq.heappop(self._calls)[2].callback()

    def _dispatch(self, chosen: greenlet) -> None:
        """Threads start from here and end here, so that their stacks do not pile up."""
        while True:
            chosen = chosen.switch()
            if chosen is None:
                chosen = self._choose()

    # Signals

    def set_timer(self, which: int, seconds: float, interval: float = 0.0) -> None:
        """Both timers count processor time: a node sets the real one only while it computes."""
        self._alarms[which] = self.used_seconds + (seconds or math.inf), interval
        self._alarm_at = min(self._alarms.values())[0]

    def get_timer(self, which: int) -> tuple[float, float]:
        moment, interval = self._alarms[which]
        return 0.0 if moment == math.inf else max(moment - self.used_seconds, 1e-6), interval

    def _ring(self, frame) -> None:
        which = min(self._alarms, key=self._alarms.get)
        _, interval = self._alarms[which]
        self.set_timer(which, interval, interval)
        number = signal.SIGALRM if which == signal.ITIMER_REAL else signal.SIGVTALRM
        self.handlers[number](number, frame)


KERNEL = Kernel()
