"""Divides the process's file descriptors among their users.

A node that runs out of them cannot begin a log segment, which nobody can tell from a broken disk.
So the limit is raised as far as the system allows at the start, and then divided::

    kept       log, store, snapshots, connections with peers, and whatever else the node opens
    rpc        connections of peers that have not proved who they are yet
    http       connections of the HTTP port
    handshakes SQL connections that are no sessions: not introduced yet, refused, or closing
    sessions   at most ``max_connections``

The ports keep to their parts; what still finds no descriptor (``open_kept``) gets a spare one.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import resource
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

_LOGGER: Final = logging.getLogger("nodedb")
SPARE_COUNT: Final = 8
_KEPT: Final = (64, 512)
_HANDSHAKES: Final = (16, 1024)
_PEER_HANDSHAKES: Final = (16, 256)
_HTTP: Final = (16, 1024)


class FileDescriptorBudget(NamedTuple):
    """How many connections each port may have, under a limit of ``limit`` descriptors."""

    limit: int
    sessions: int
    handshakes: int
    http: int
    rpc: int


def divide(limit: int, connections_max: int) -> FileDescriptorBudget:
    """Divide a limit; ``sessions`` is ``connections_max``, or less where that does not fit."""

    def part(share: int, bounds: tuple[int, int]) -> int:
        return min(max(limit // share, bounds[0]), bounds[1])

    kept = part(8, _KEPT)
    handshakes, http, rpc = part(16, _HANDSHAKES), part(16, _HTTP), part(16, _PEER_HANDSHAKES)
    left = limit - kept - handshakes - http - rpc
    return FileDescriptorBudget(limit, max(min(connections_max, left), 1), handshakes, http, rpc)


def take_budget(connections_max: int) -> FileDescriptorBudget:
    """Raise this process's limit as far as it may, put spares aside, and say what comes of it."""
    budget = divide(raise_limit(), connections_max)
    _spares.count_wanted = SPARE_COUNT
    _spares.fill()
    if budget.sessions < connections_max:
        _LOGGER.warning(
            "max_connections of %d does not fit %d file descriptors (ulimit -n): at most %d clients"
            " are served",
            connections_max,
            budget.limit,
            budget.sessions,
        )
    else:
        _LOGGER.info("%d file descriptors: up to %d clients", budget.limit, budget.sessions)
    return budget


def raise_limit() -> int:
    """Raise the soft limit of open files to the hard one; returns what holds now."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = max(soft, _OPEN_MAX) if hard == resource.RLIM_INFINITY != soft else hard
    if soft != wanted:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
        except (OSError, ValueError) as error:
            _LOGGER.warning("the limit of %d file descriptors cannot be raised: %s", soft, error)
        else:
            soft = wanted
    return _OPEN_MAX if soft == resource.RLIM_INFINITY else soft


_OPEN_MAX: Final = 10_240
"""What macOS surely grants where it reports no limit. Linux always reports one."""


class _Spares:
    """Descriptors that are open for nothing but to be closed when one is needed."""

    def __init__(self) -> None:
        self.count_wanted = 0
        self._descriptors: list[int] = []

    def fill(self) -> None:
        """Open what is missing, if there are descriptors for it."""
        # If none is left, the next attempt to open a file tries again.
        with contextlib.suppress(OSError):
            while len(self._descriptors) < self.count_wanted:
                self._descriptors.append(os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC))

    def free_one(self) -> bool:
        """Close one; False when none is left."""
        if not self._descriptors:
            return False
        os.close(self._descriptors.pop())
        return True


_spares: Final = _Spares()


def open_kept(open_file: Callable[[], int]) -> int:
    """Open a file that the node cannot live without, on a spare descriptor if need be.

    Raises whatever ``open_file`` raises for another reason.
    """
    while True:
        try:
            descriptor = open_file()
        except OSError as error:
            if error.errno != errno.EMFILE or not _spares.free_one():
                raise
        else:
            _spares.fill()
            return descriptor
