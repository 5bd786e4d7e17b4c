"""The start-up code of a child process. It imports little, because children start often."""

import contextlib
import fcntl
import os
import select
import signal
import struct
import sys
from typing import Final

LENGTH: Final = struct.Struct(">I")
"""Before each message."""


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
    return int(sys.argv[-1])
