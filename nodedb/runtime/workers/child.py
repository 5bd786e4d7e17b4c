"""A child process's start, and its end of the socket. It imports little: children start often."""

import faulthandler
import os
import select
import struct
import sys
from collections.abc import Iterator
from typing import Final

from nodedb.runtime.system import processes, stacks

LENGTH: Final = struct.Struct(">I")
"""Before each message."""
_NICENESS: Final = 5


def become_child() -> int:
    """See to it that this process ends with the node, and return its socket's descriptor.

    Its group is killed when the node's end of standard input closes. A fatal signal writes the
    Python stack to what was standard error, from where the node logs it.
    """
    pipe = os.dup(0)
    faulthandler.enable(os.dup(2), all_threads=False)
    with open(os.devnull, "r+") as nothing:
        os.dup2(nothing.fileno(), 0)
        os.dup2(nothing.fileno(), 2)
    processes.kill_group_at_end_of(pipe)
    if select.select([pipe], [], [], 0)[0]:
        sys.exit()
    processes.be_killed_first()
    stacks.bound_thread_stacks()
    return int(sys.argv[-1])


def yield_to_node() -> None:
    """Let the node's loop come first where cores are short. Call it before starting threads."""
    processes.lower_priority(_NICENESS)


def requests_from(descriptor: int) -> Iterator[bytes]:
    """Yield the node's messages as they come, until it closes the socket."""
    with open(descriptor, "rb", closefd=False) as reader:
        while header := reader.read(LENGTH.size):
            yield reader.read(*LENGTH.unpack(header))


def send_answer(descriptor: int, message: bytes) -> None:
    """Send the node a message, and wait until the socket has taken it."""
    with open(descriptor, "wb", closefd=False) as writer:
        writer.write(LENGTH.pack(len(message)) + message)
