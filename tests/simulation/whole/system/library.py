"""Points Python's standard library at the simulated system. Do it before importing the product."""

import asyncio
import gc
import importlib
import itertools
import os
import queue
import random
import resource
import signal
import sys
import threading
import time
from types import SimpleNamespace

from tests.simulation.whole.system import disk, sockets, threads
from tests.simulation.whole.system.kernel import EPOCH_SECONDS, KERNEL

MEMORY_BYTES = 8 << 30
CORE_COUNT = 2
DESCRIPTORS_MAX = 1 << 16
real_seconds = time.monotonic
_task_numbers = itertools.count()


class _Task(asyncio.Task):
    """Sets of tasks would otherwise be ordered by address."""

    def __init__(self, coroutine, **named) -> None:
        self._number = next(_task_numbers)
        super().__init__(coroutine, **named)

    def __hash__(self) -> int:
        return self._number


def new_event_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.SelectorEventLoop()
    loop.set_task_factory(lambda loop, coroutine, **named: _Task(coroutine, loop=loop, **named))
    return loop


def _monotonic(_clock: int = 0) -> float:
    return KERNEL.step() - KERNEL.hardware.booted_at


def _wall_ns() -> int:
    return EPOCH_SECONDS * 10**9 + int((KERNEL.step() + KERNEL.hardware.clock_offset) * 1e9)


def _install_clocks() -> None:
    time.monotonic = time.perf_counter = time.clock_gettime = _monotonic
    threading._time = queue.time = _monotonic
    time.monotonic_ns = time.perf_counter_ns = lambda: int(_monotonic() * 1e9)
    time.time_ns, time.time = _wall_ns, lambda: _wall_ns() / 1e9
    time.process_time = time.thread_time = lambda: KERNEL.used_seconds
    time.sleep = KERNEL.sleep


def _random_bytes(count: int) -> bytes:
    return KERNEL.entropy.randbytes(count)


def _install_entropy() -> None:
    real_seed = random.Random.seed

    def seed(self, a=None, version=2) -> None:
        real_seed(self, _random_bytes(16) if a is None else a, version)

    os.urandom = random._urandom = _random_bytes
    random.Random.seed = seed


def _set_handler(number: int, handler):
    before, KERNEL.handlers[number] = KERNEL.handlers.get(number, signal.SIG_DFL), handler
    return before


def _set_wakeup(descriptor: int, **_) -> int:
    found = sockets.INTERFACE.by_descriptor.get(descriptor)
    KERNEL.on_signal = found and (lambda number: found.send(bytes([number])))
    return -1


def _install_signals() -> None:
    signal.signal, signal.set_wakeup_fd = _set_handler, _set_wakeup
    signal.getsignal = lambda number: KERNEL.handlers.get(number, signal.SIG_DFL)
    signal.setitimer, signal.getitimer = KERNEL.set_timer, KERNEL.get_timer
    signal.siginterrupt = lambda *_: None


def _install_machine() -> None:
    sysconf, limit = os.sysconf, resource.getrlimit
    pages = MEMORY_BYTES // sysconf("SC_PAGE_SIZE")
    os.sysconf = lambda name: pages if name == "SC_PHYS_PAGES" else sysconf(name)
    os.cpu_count, os.sched_getaffinity = lambda: CORE_COUNT, lambda _: set(range(CORE_COUNT))
    os.getloadavg = lambda: (0.0, 0.0, 0.0)
    resource.getrusage = lambda _: resource.struct_rusage((0,) * 16)
    resource.getrlimit = lambda kind: (
        (DESCRIPTORS_MAX,) * 2 if kind == resource.RLIMIT_NOFILE else limit(kind)
    )


def _order_the_driver() -> None:
    """asyncpg closes its unused statements in the order of a set, and so of their addresses."""
    kind = importlib.import_module("asyncpg").Connection
    close_unused = kind._cleanup_stmts

    async def close_by_name(connection) -> None:
        connection._stmts_to_close = sorted(connection._stmts_to_close, key=lambda each: each.name)
        await close_unused(connection)

    kind._cleanup_stmts = close_by_name


def install() -> None:
    assert "nodedb.runtime.clock" not in sys.modules, "the product has the real clocks already"
    # When the collector runs depends on whether imports have found their bytecode, and finalizers
    # would show that. Processes collect after a fixed number of turns instead.
    gc.disable()
    gc.enable, gc.get_count = lambda: None, lambda: (0, 0, 0)
    _install_clocks()
    _install_entropy()
    _install_signals()
    _install_machine()
    threads.install()
    sockets.install()
    disk.install()
    asyncio.new_event_loop = asyncio.events.new_event_loop = new_event_loop
    sys.modules["uvloop"] = SimpleNamespace(new_event_loop=new_event_loop)
    _order_the_driver()
