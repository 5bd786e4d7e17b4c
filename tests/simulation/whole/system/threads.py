"""Puts ``threading`` on the simulated kernel. Events, queues and pools are built on its lock."""

import queue
import threading
import traceback

from tests.simulation.whole.system.kernel import KERNEL


class Lock:
    def __init__(self) -> None:
        self._is_held = False
        self._waiters = []

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._is_held:
            seconds = (None if timeout < 0 else timeout) if blocking else 0
            if not KERNEL.wait_until(self._waiters, lambda: not self._is_held, seconds):
                return False
        self._is_held = True
        return True

    def release(self, *_) -> None:
        if not self._is_held:
            raise RuntimeError("release unlocked lock")
        self._is_held = False
        KERNEL.wake(self._waiters)

    def locked(self) -> bool:
        return self._is_held

    __enter__, __exit__, _at_fork_reinit = acquire, release, __init__


def _start(thread: threading.Thread) -> None:
    def run() -> None:
        try:
            thread.run()
        except Exception:  # noqa: BLE001  a traceback in a log fails the run
            traceback.print_exc()
        finally:
            thread.ended.set()

    thread.ended = threading.Event()
    KERNEL.spawn(run)


def install() -> None:
    threading.Lock = threading._allocate_lock = Lock
    threading.Thread.start = _start
    threading.Thread.join = lambda thread, timeout=None: thread.ended.wait(timeout)
    threading.Thread.is_alive = lambda thread: (
        hasattr(thread, "ended") and not thread.ended.is_set()
    )
    queue.SimpleQueue = queue._PySimpleQueue
