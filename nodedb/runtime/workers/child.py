"""The start-up code of a child process. It imports little, because children start often."""

import contextlib
import ctypes
import fcntl
import os
import select
import signal
import struct
import sys
from typing import Final

LENGTH: Final = struct.Struct(">I")
"""Before each message."""
_NICENESS: Final = 5
_STACK_BYTES: Final = 8 << 20


def become_child() -> int:
    """See to it that this process ends with the node, and return its socket's descriptor.

    The kernel kills its group when the node's end of standard input closes. That needs no thread,
    which a long call in C would keep from running.
    """
    pipe = os.dup(0)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    fcntl.fcntl(pipe, fcntl.F_SETOWN, -os.getpgrp())
    fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)
    if select.select([pipe], [], [], 0)[0]:
        sys.exit()
    # Short of memory, the system is to end this process and not the node.
    with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w") as file:
        file.write("1000")
    _narrow_stacks()
    return int(sys.argv[-1])


def _narrow_stacks() -> None:
    """Give new threads the usual stack: ten as wide as the node's fill an RLIMIT_DATA of 1 GiB."""
    library, attributes = ctypes.CDLL(None), (ctypes.c_long * 16)()
    library.pthread_attr_init(attributes)
    library.pthread_attr_setstacksize(attributes, ctypes.c_size_t(_STACK_BYTES))
    library.pthread_setattr_default_np(attributes)


def yield_to_node() -> None:
    """Let the node's loop come first where cores are short. Call it before starting threads."""
    os.nice(_NICENESS)
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))  # It preempts nobody on waking.
    # Linux may share cores among sessions first (``sched(7)``), and a child has one of its own.
    with contextlib.suppress(OSError), open("/proc/self/autogroup", "w") as file:
        file.write(str(_NICENESS))
