"""Counts while the product runs, and not while the simulator or asyncio's loop does.

The product is entered through the loop's callbacks, its protocols' methods and its threads. It is
left through clocks, timers, transports, locks and files. Simulated threads change only in
``Kernel.wait``, which is outside, so that one switch serves all of them.
"""

import asyncio
import builtins
import io
import os
import signal
import threading
import time
from asyncio import selector_events
from collections.abc import Callable
from typing import Any

from tests.simulation.whole.system import kernel, sockets, threads

_Transport = selector_events._SelectorTransport
_CLOCKS = "monotonic monotonic_ns perf_counter perf_counter_ns time time_ns"
_EXITS = (
    (time, "clock_gettime"),
    (os, "pwrite fsync fdatasync posix_fallocate fstat statvfs listdir open urandom"),
    (io, "open"),
    (builtins, "open"),
    (signal, "setitimer getitimer"),
    (kernel.Kernel, "wait"),
    (threads.Lock, "acquire release __enter__ __exit__"),
    (sockets.Socket, "send recv"),
    (asyncio.BaseEventLoop, "call_soon call_soon_threadsafe call_later call_at"),
    (asyncio.TimerHandle, "cancel"),
    (selector_events._SelectorSocketTransport, "write writelines pause_reading resume_reading"),
    (selector_events._SelectorDatagramTransport, "sendto"),
)


def install(toggle: Callable[[], object]) -> None:
    """Do this after installing the simulated system, and before importing the product."""
    is_on = False

    def crossing(function: Callable[..., Any], *, is_counted: bool) -> Callable[..., Any]:
        def cross(*arguments: Any, **named: Any) -> Any:
            nonlocal is_on
            if is_on is is_counted:
                return function(*arguments, **named)
            toggle()
            is_on = is_counted
            try:
                return function(*arguments, **named)
            finally:
                is_on = not is_counted
                toggle()

        return cross

    def clock(function: Callable[[], float]) -> Callable[[], float]:
        """Clocks are read so often that they get a cheaper crossing."""

        def read_clock() -> float:
            nonlocal is_on
            if not is_on:
                return function()
            toggle()
            is_on = False
            try:
                return function()
            finally:
                is_on = True
                toggle()

        return read_clock

    class Counted:
        """A protocol, as its transport sees it."""

        def __init__(self, protocol: asyncio.BaseProtocol) -> None:
            self.protocol = protocol

        def __getattr__(self, name: str) -> Callable[..., Any]:
            return crossing(getattr(self.protocol, name), is_counted=True)

    make_handle, set_protocol = asyncio.Handle.__init__, _Transport.set_protocol

    def make_counted_handle(handle: asyncio.Handle, callback: Any, *more: Any) -> None:
        if not isinstance(getattr(callback, "__self__", None), _Transport | asyncio.BaseEventLoop):
            callback = crossing(callback, is_counted=True)
        make_handle(handle, callback, *more)

    asyncio.Handle.__init__ = make_counted_handle
    _Transport.set_protocol = lambda transport, protocol: set_protocol(transport, Counted(protocol))
    _Transport.get_protocol = lambda transport: transport._protocol and transport._protocol.protocol
    threading.Thread.run = crossing(threading.Thread.run, is_counted=True)
    for name in _CLOCKS.split():
        setattr(time, name, clock(getattr(time, name)))
    for owner, names in _EXITS:
        for name in names.split():
            setattr(owner, name, crossing(getattr(owner, name), is_counted=False))

    def switch_off() -> None:
        nonlocal is_on
        if is_on:
            toggle()
            is_on = False

    # A node is forked in one of the conductor's callbacks, from which it never returns.
    os.register_at_fork(after_in_child=switch_off)
