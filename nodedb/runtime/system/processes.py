"""Ends a process with its parent, and lowers its priority. Every child imports this."""

import contextlib
import ctypes
import fcntl
import os
import signal
import socket
from typing import Final

_PR_SET_PDEATHSIG: Final = 1
_WATCHER: Final = ("/bin/sh", "-c", "read -r line; kill -s KILL 0")


def kill_group_at_end_of(pipe: int) -> None:
    """Have this process's group killed when the other end of a pipe closes.

    It takes no thread, which a long call in C would keep from running. On Linux the kernel does it,
    elsewhere a shell that waits in the group.
    """
    if hasattr(fcntl, "F_SETSIG"):
        fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpgrp())
        fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)
        return
    import subprocess  # noqa: PLC0415  it would slow the start of every child

    subprocess.Popen(_WATCHER, stdin=pipe)  # noqa: S603  a constant


def can_supervise() -> bool:
    """Tell whether ``die_with_parent`` and ``message_pair`` work, as a supervisor needs."""
    return hasattr(ctypes.CDLL(None), "prctl")


def die_with_parent() -> None:
    """Have the kernel kill this process when its parent ends, even if it is stopped."""
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


def message_pair() -> tuple[socket.socket, socket.socket]:
    """Return connected sockets that keep the bounds of messages, and tell of the other's end."""
    return socket.socketpair(type=socket.SOCK_SEQPACKET)


def be_killed_first() -> None:
    """Ask the system to end this process before others when memory is short."""
    _tell_kernel("/proc/self/oom_score_adj", 1000)


def lower_priority(niceness: int) -> None:
    """Let other processes come first where cores are short. Call it before starting threads."""
    os.nice(niceness)
    if hasattr(os, "sched_setscheduler") and hasattr(os, "SCHED_BATCH"):
        with contextlib.suppress(OSError):  # It preempts nobody on waking.
            os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    # Linux may share cores among sessions first (``sched(7)``), and a child has one of its own.
    _tell_kernel("/proc/self/autogroup", niceness)


def _tell_kernel(path: str, value: int) -> None:
    with contextlib.suppress(OSError), open(path, "w") as file:
        file.write(str(value))
