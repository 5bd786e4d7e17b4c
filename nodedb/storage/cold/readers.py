"""Threads that read runs of pages into the page cache. What they read is thrown away.

Each thread makes one blocking read at a time, so the threads are the reads in flight. A request is
served in *lanes*. A lane reads one run and then queues again, so a point read does not wait for the
whole of a scan's request.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections import deque
from functools import partial
from queue import SimpleQueue
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.cold.counts import ReadCounts

THREADS_MAX: Final = 32
RUN_BYTES_MAX: Final = 128 * 1024
_STACK_BYTES: Final = 512 * 1024
"""The default is the main thread's limit, and would count against the node's memory."""
_now: Final = SystemClock().monotonic

Run = tuple[int, int]
"""An offset and a length."""


class ReadRequest:
    """Some runs of a file. ``on_end`` is called on the loop once all have been read or failed."""

    __slots__ = ("byte_count", "durations", "fd", "lanes", "on_end", "runs")

    def __init__(self, fd: int, runs: list[Run], lanes: int) -> None:
        self.fd = fd
        self.runs = deque(runs)
        self.byte_count = sum([length for _, length in runs])
        self.lanes = min(lanes, len(runs))
        self.durations: list[float] = []
        self.on_end: list[Callable[[], None]] = []

    def end(self) -> None:
        """Call back, once."""
        call_all(self.on_end)


def call_all(callbacks: list[Callable[[], None]]) -> None:
    """Empty a list of callbacks. An error in one of them must not leave the others waiting."""
    try:
        while callbacks:
            callbacks.pop(0)()
    finally:
        if callbacks:
            call_all(callbacks)


class Readers:
    """The threads of one engine, which start as they are needed. ``post`` reaches the loop."""

    def __init__(
        self, post: Callable[[Callable[[], None]], object], counts: ReadCounts, threads_max: int
    ) -> None:
        self.delay_seconds = 0.0
        """Added to each read by the fault injection."""
        self.progress = 0
        """Changes whenever a read ends."""
        self.requests: dict[ReadRequest, int] = {}
        """Those under way, with their lanes."""
        self._post = post
        self._counts = counts
        self._threads_max = threads_max
        self._thread_count = self._lane_count = 0
        self._lanes: SimpleQueue[ReadRequest | None] = SimpleQueue()
        self._ended: SimpleQueue[ReadRequest] = SimpleQueue()
        self._reading: dict[tuple[ReadRequest, int], float] = {}
        """When each read in flight began, by its request and offset."""
        self._lock = threading.Lock()
        self._scratch = memoryview(b"")

    def begin(self, request: ReadRequest) -> bool:
        """Queue a request; False if the system gives this process no thread."""
        while self._thread_count < min(self._lane_count + request.lanes, self._threads_max):
            self._add_thread()
        if not self._thread_count:
            return False
        lanes = self.requests[request] = request.lanes
        self._lane_count += lanes
        for _ in range(lanes):
            self._lanes.put(request)
        return True

    def reading_since(self, time_max: float) -> list[ReadRequest]:
        """Return the requests with a read in flight that began before a time."""
        return [each for (each, _), began in self._reading.copy().items() if began < time_max]

    def await_one(self) -> None:
        """Stand still until a request has ended, and call back for it."""
        self._end(self._ended.get())

    def close(self) -> None:
        """Let the threads end. One whose disk does not answer is left behind."""
        for request in self.requests:
            request.runs.clear()
            request.on_end.clear()
        for _ in range(self._thread_count):
            self._lanes.put(None)
        self._thread_count = self._threads_max = 0

    def give_up(self) -> None:
        """Call back soon for the requests under way, without waiting for their reads."""
        for request in self.requests:
            callbacks, request.on_end = request.on_end, []
            self._post(partial(call_all, callbacks))

    def _add_thread(self) -> None:
        usual = threading.stack_size(_STACK_BYTES)
        try:
            self._scratch = self._scratch or memoryview(bytearray(RUN_BYTES_MAX))
            threading.Thread(target=self._serve, name="pages", daemon=True).start()
            self._thread_count += 1
        except (RuntimeError, MemoryError):
            self._threads_max = self._thread_count
        finally:
            threading.stack_size(usual)

    def _serve(self) -> None:
        while (request := self._lanes.get()) is not None:
            with contextlib.suppress(IndexError):  # Another lane has taken the last run.
                self._read(request, *request.runs.popleft())
            if request.runs:
                self._lanes.put(request)
                continue
            with self._lock:
                request.lanes -= 1
                is_last = not request.lanes
            if is_last:
                self._ended.put(request)
                with contextlib.suppress(RuntimeError):  # The loop has ended.
                    self._post(self._end_all)

    def _read(self, request: ReadRequest, offset: int, length: int) -> None:
        began = self._reading[request, offset] = _now()
        if self.delay_seconds:
            time.sleep(self.delay_seconds)
        # The reader of the page meets the same failure, and deals with it.
        with contextlib.suppress(OSError, MemoryError):
            os.preadv(request.fd, [self._scratch[:length]], offset)
            request.durations.append(_now() - began)
        del self._reading[request, offset]
        self.progress += 1

    def _end_all(self) -> None:
        for _ in range(self._ended.qsize()):
            if not self._ended.empty():
                self.await_one()

    def _end(self, request: ReadRequest) -> None:
        self._lane_count -= self.requests.pop(request)
        counts = self._counts
        counts.reads += len(request.durations)
        counts.byte_count += request.byte_count
        counts.read_seconds += sum(request.durations)
        request.end()


def runs_of(pages: list[int], page_bytes: int) -> list[Run]:
    """Join neighbouring pages into runs."""
    runs: list[Run] = []
    for number in sorted(pages):
        offset = number * page_bytes
        if runs and sum(runs[-1]) == offset and runs[-1][1] < RUN_BYTES_MAX:
            runs[-1] = runs[-1][0], runs[-1][1] + page_bytes
        else:
            runs.append((offset, page_bytes))
    return runs
