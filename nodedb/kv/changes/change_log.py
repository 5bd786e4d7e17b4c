"""Logs of the keys that were recently written in some tables, for keeping copies up to date.

A log begins when a reader first asks for it and lives in memory. It ends if it would have to drop
entries that have not been read. A write to any other table costs one dictionary lookup.
A *follower* keeps no log, and is shown all writes as they are applied.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.keys import PREFIX

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.log_commands import Write

ENTRIES_MAX: Final = 200_000
"""The limit for all logs of a group together: about 25 MB."""
LOGS_MAX: Final = 1024
PAGE_ENTRIES: Final = 4096
_PREFIX_BYTES: Final = PREFIX.size
Change = tuple[bytes, int, int]
"""A key, its vshard, and the commit timestamp."""
LogPlace = tuple[int, int]
"""The number of a log, and how many of its entries were read."""


class WriteFollower(Protocol):
    """What is told of a group's writes for a while."""

    def note(self, timestamp: int, writes: Sequence[Write]) -> None:
        """Take note of writes that are being applied."""

    def lose_track(self) -> None:
        """Take note that any key may have been written."""


class ChangeLog:
    """The log of one key range.

    ``entries`` begin at position ``start``, and have been read up to ``read_to``.
    """

    __slots__ = ("entries", "number", "read_to", "start")

    def __init__(self, number: int) -> None:
        self.number = number
        self.entries: list[Change] = []
        self.start = self.read_to = 0


class ChangeLogs:
    """The change logs of one data group, by key prefix."""

    __slots__ = ("_begun_count", "_entry_count", "_followers", "is_wanted", "logs")

    def __init__(self) -> None:
        self.logs: dict[bytes, ChangeLog] = {}
        self.is_wanted = False
        """There is a log or a follower, so ``note`` has to be called."""
        self._followers: list[WriteFollower] = []
        self._begun_count = self._entry_count = 0

    def note(self, timestamp: int, writes: Sequence[Write]) -> None:
        """Note writes that are being applied."""
        for follower in self._followers:
            follower.note(timestamp, writes)
        logs = self.logs
        for vshard, key, _ in writes:
            log = logs.get(key[:_PREFIX_BYTES])
            if log is not None:
                log.entries.append((key, vshard, timestamp))
                self._entry_count += 1
        while self._entry_count > ENTRIES_MAX:
            prefix, log = max(logs.items(), key=lambda item: len(item[1].entries))
            count = min(len(log.entries) // 8 + 1, log.read_to - log.start)
            if not count:
                self.end(prefix)
                continue
            del log.entries[:count]
            log.start += count
            self._entry_count -= count

    def read(self, prefix: bytes, place: LogPlace | None) -> tuple[list[Change] | None, LogPlace]:
        """Return a page of the entries after a place, and the next place.

        The page is None if those entries are unknown. The place returned is then the end of the
        log, which may have been created by this call.
        """
        log = self.logs.get(prefix)
        if log is None:
            if len(self.logs) >= LOGS_MAX:
                self.end(next(iter(self.logs)))
            self._begun_count += 1
            log = self.logs[prefix] = ChangeLog(self._begun_count)
            self.is_wanted = True
        page, end = None, log.start + len(log.entries)
        if place is not None and place[0] == log.number and place[1] >= log.start:
            first = place[1] - log.start
            page = log.entries[first : first + PAGE_ENTRIES]
            end = place[1] + len(page)
        log.read_to = max(log.read_to, end)
        return page, (log.number, end)

    def end(self, prefix: bytes = b"") -> None:
        """End the logs of the ranges that have a prefix."""
        for each in [each for each in self.logs if each.startswith(prefix)]:
            self._entry_count -= len(self.logs.pop(each).entries)
        self.is_wanted = bool(self.logs or self._followers)

    def lose_track(self) -> None:
        """End all logs, and tell the followers: a Raft snapshot has replaced the rows."""
        self.end()
        for follower in self._followers:
            follower.lose_track()

    def follow(self, follower: WriteFollower) -> None:
        """Show a follower all writes from now on."""
        self._followers.append(follower)
        self.is_wanted = True

    def unfollow(self, follower: WriteFollower) -> None:
        """Show it no more."""
        self._followers.remove(follower)
        self.is_wanted = bool(self.logs or self._followers)
