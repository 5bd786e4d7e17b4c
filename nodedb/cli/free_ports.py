"""Finds free ports for a process that is about to be started."""

import random
import socket
from typing import Final

_CANDIDATES: Final = range(12_000, 30_000)
"""Below those that systems give out: an outgoing connection may take one of these at any time."""
_given: Final[set[int]] = set()


def free_ports(count: int) -> list[int]:
    """Return ports of loopback that are free for TCP and UDP. Raises OSError if too few are.

    None is given out twice: who asked for it may not listen yet.
    """
    chosen: list[int] = []
    for port in random.Random().sample(_CANDIDATES, len(_CANDIDATES)):
        if len(chosen) == count:
            return chosen
        if port not in _given and _is_free(port):
            _given.add(port)
            chosen.append(port)
    raise OSError(f"fewer than {count} ports are free on 127.0.0.1")


def free_port() -> int:
    """Return one such port."""
    return free_ports(1)[0]


def _is_free(port: int) -> bool:
    with socket.socket() as stream, socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        try:
            stream.bind(("127.0.0.1", port))
            datagrams.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
