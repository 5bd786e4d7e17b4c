"""The clients of all processes of a node, in memory that they share.

Limits on connections are the node's, and a login must not wait for a process that is stopped. So
there is no lock: each process writes its own part and reads the others', and the supervisor clears
the part of one that has died. A part, in 64-bit words::

    ended | open | admitted | executed | awaits locks | sessions | places used | places ...

A place has the role and the database of one session.
"""

from __future__ import annotations

import mmap
import os
from typing import Final

from nodedb.runtime.system.files import memory_file
from nodedb.session.context.client import SharedSessionCounts

ENDED: Final = 0
"""Connections that were handed to the process and are over."""
OPEN: Final = 1
ADMITTED: Final = 2
EXECUTED: Final = 3
"""Sessions that other processes have forwarded to it, and its scheduled runs."""
AWAITS_LOCKS: Final = 4
"""1 while its drain waits for lock holders."""
_SESSIONS: Final = 5
_USED: Final = 6
_PLACES: Final = 7
_PLACES_MAX: Final = 1 << 20
"""As many as a process can have descriptors; pages that are never written take no memory."""
_PART_WORDS: Final = _PLACES + 2 * _PLACES_MAX


def make_shared_counts(count: int) -> int:
    """Return the descriptor of empty memory for so many processes."""
    descriptor = memory_file("nodedb-census")
    os.ftruncate(descriptor, count * _PART_WORDS * 8)
    return descriptor


class ConnectionCounts:
    """All parts, by process number."""

    def __init__(self, descriptor: int) -> None:
        words = memoryview(mmap.mmap(descriptor, 0)).cast("q")
        self.parts = [words[at : at + _PART_WORDS] for at in range(0, len(words), _PART_WORDS)]

    def clear(self, number: int) -> None:
        """Forget the clients of a process that has ended."""
        for field in range(_PLACES):
            self.parts[number][field] = 0


class OwnConnectionCounts(SharedSessionCounts):
    """One process's access to the shared connection counts."""

    def __init__(self, shared_counts: ConnectionCounts, number: int) -> None:
        self.own = shared_counts.parts[number]
        self._others = shared_counts.parts[:number] + shared_counts.parts[number + 1 :]
        self._places: dict[int, int] = {}
        self._free: list[int] = []

    def elsewhere(self, field: int) -> int:
        """Return the sum of a count over the other processes."""
        return sum(part[field] for part in self._others)

    def sessions_elsewhere(self, *, role_id: int = 0, database_id: int = 0) -> int:
        """Count the other processes' sessions: all, those of a role, or those in a database."""
        if not role_id and not database_id:
            return self.elsewhere(_SESSIONS)
        first = _PLACES if role_id else _PLACES + 1
        return sum(
            part[first : first + 2 * part[_USED] : 2].tolist().count(role_id or database_id)
            for part in self._others
        )

    def note(self, process_id: int, *, role_id: int, database_id: int) -> None:
        """Count a session of this process."""
        own = self.own
        place = self._free.pop() if self._free else _PLACES + 2 * own[_USED]
        self._places[process_id] = place
        own[place], own[place + 1] = role_id, database_id
        own[_SESSIONS] = len(self._places)
        own[_USED] = len(self._places) + len(self._free)

    def forget(self, process_id: int) -> None:
        """Count a session no more; harmless for one that was not counted."""
        place = self._places.pop(process_id, None)
        if place is not None:
            self.own[place] = self.own[place + 1] = 0
            self.own[_SESSIONS] = len(self._places)
            self._free.append(place)
