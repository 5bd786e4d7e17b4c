"""Disk jobs: slow file work whose system calls a thread makes while the event loop goes on.

A *job* is ordinary code, and runs on the loop's thread like all other. At each ``blocking`` call it
is suspended, on a greenlet, until the call is over. So others see its owner's state at these points
only, and may read it there; code that would change it calls ``finish`` first. Outside a job
``blocking`` is a synchronous call.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeVar

from greenlet import getcurrent, greenlet

from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.files.writeback import Writeback

_Result = TypeVar("_Result")
_now: Final = SystemClock().monotonic


class Errands(Protocol):
    """Makes calls beside the loop; a simulation makes them when it likes."""

    def submit(self, call: Callable[[], None], on_done: Callable[[], None]) -> Callable[[], object]:
        """Begin a call, and return what waits for it. ``on_done`` follows in its own iteration."""


class DiskThread:
    """``Errands`` of a thread, which starts with the first. ``post`` is safe to call from it."""

    def __init__(self, name: str, post: Callable[[Callable[[], None]], object]) -> None:
        self._pool = ThreadPoolExecutor(1, name)
        self._post = post

    def submit(self, call: Callable[[], None], on_done: Callable[[], None]) -> Callable[[], object]:
        """Begin a call, and return what waits for it."""
        future = self._pool.submit(call)
        future.add_done_callback(lambda _: self._post(on_done))
        return future.result

    def close(self) -> None:
        """End the thread."""
        self._pool.shutdown()


class _DiskJob(greenlet):
    def __init__(self, work: Callable[[], object]) -> None:
        super().__init__()
        self._work = work
        self.failure: Exception | None = None
        self.is_hurried = False
        self.late_seconds = 0.0

    def run(self) -> None:
        try:
            self._work()
        except Exception as error:  # noqa: BLE001  raised in the job's caller
            self.failure = error


def blocking(call: Callable[..., _Result], *arguments: Any) -> _Result:
    """Make a call that waits for the disk. It must touch nothing that the loop uses."""
    job = getcurrent()
    if type(job) is not _DiskJob or job.is_hurried:
        return call(*arguments)
    results: list[_Result] = []
    errors: list[Exception] = []

    def errand() -> None:
        began = _now()
        try:
            results.append(call(*arguments))
        except Exception as error:  # noqa: BLE001  raised below
            errors.append(error)
        job.late_seconds -= _now() - began

    assert job.parent is not None
    suspended_at = _now()
    job.parent.switch(errand)
    job.late_seconds += _now() - suspended_at
    if errors:
        raise errors.pop()
    return results[0]


def late_seconds() -> float | None:
    """Return for how long the calling job has waited for its thread and the loop, not the disk.

    Return None outside a job.
    """
    job = getcurrent()
    return job.late_seconds if type(job) is _DiskJob else None


def _ignore(*_: object) -> None:
    """Nobody listens."""


class DiskJobs:
    """The jobs of one owner, one at a time. Without ``errands`` each is done when it is begun."""

    def __init__(self) -> None:
        self.errands: Errands | None = None
        self.on_end: Callable[[Exception | None], None] = _ignore
        """Called in its own iteration, with what it has raised, for each job that has waited."""
        self.is_waiting = False
        self.blocked_by: object = None
        """Stands for the job for which the loop stands still, if it does."""
        self.stood_seconds = 0.0
        """For how long the loop has stood still for jobs."""
        self._queue: list[Callable[[], object]] = []
        self._job: _DiskJob | None = None
        self._wait: Callable[[], object] = _ignore
        self._writeback: Writeback | None = None

    @property
    def is_pressing(self) -> bool:
        """Tell whether a job has the disk work as fast as it can."""
        return self.is_waiting and (self._writeback is None or self._writeback.is_over)

    def begin(self, work: Callable[[], object], writeback: Writeback | None = None) -> None:
        """Run a job up to its first ``blocking`` call; raises what it raises before that.

        ``writeback`` is one that the job runs: nobody ever stands still for its pauses.
        """
        self.finish()
        self._writeback = writeback
        if self.errands is None:
            self.hurry()
            work()
            return
        job = _DiskJob(work)
        self._step(job)
        if job.failure is not None:
            raise job.failure

    def enqueue(self, work: Callable[[], object]) -> None:
        """Begin a job now, or when the one that waits is over. Equal work is queued only once.

        Whatever a queued job raises goes to ``on_end``.
        """
        if not self.is_waiting:
            self.begin(work)
        elif work not in self._queue:
            self._queue.append(work)

    def hurry(self) -> None:
        """Have the job make no more pauses."""
        if self._writeback is not None:
            self._writeback.hurry()

    def finish(self) -> None:
        """Stand still until the job that waits, if there is one, is over."""
        if self.is_waiting:
            assert self._job is not None
            self.hurry()
            self.blocked_by, began = self._wait, _now()
            self._wait()
            self._job.is_hurried = True
            self._step(self._job)
            self.blocked_by = None
            self.stood_seconds += _now() - began

    def stop_waiting(self) -> None:
        """Do the same, drop the queue, and do later jobs at once: the loop is about to end."""
        self._queue.clear()
        self.finish()
        self.errands = None

    def _step(self, job: _DiskJob) -> None:
        self.is_waiting, self._job = False, None
        job.parent = getcurrent()
        errand = job.switch()
        if not job.dead:
            assert self.errands is not None
            self.is_waiting, self._job = True, job
            self._wait = self.errands.submit(errand, partial(self._go_on, job))

    def _go_on(self, job: _DiskJob) -> None:
        if not job.dead:
            self._step(job)
        if job.dead:
            self.on_end(job.failure or self._begin_queued())

    def _begin_queued(self) -> Exception | None:
        """Begin queued jobs until one waits or fails, and return the failure."""
        while self._queue and not self.is_waiting:
            try:
                self.begin(self._queue.pop(0))
            except Exception as error:  # noqa: BLE001  told to the owner
                return error
        return None
