"""Makes this process a reader of the busy groups that another process of its node stores.

A group is *busy* once this process has wanted a follower of it several times in a moment. The
process then asks the group's owner for a commit to begin at, and forwards reads until it has one.
From then on ``replica_snapshots`` asks the owner for grants, which bring the tail along.

An open commit keeps the owner from reusing pages. So a reader goes on asking while no statement
does, and closes the file when it has had no use for it for a while, or at the first failure.
"""

from __future__ import annotations

import logging
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.keys import storage_prefix
from nodedb.kv.reads.read_group import ReadGroup, open_commit
from nodedb.kv.requests.tail_requests import AskTail, CommitMark, TailPart
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import SupervisedTask
from nodedb.storage.sharing.foreign_file import ForeignFile, ForeignSpaces

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from nodedb.kv.caches.row_cache import RowCache
    from nodedb.kv.requests import request as r
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.timers import Timers
    from sql.catalog.descriptor import Table

_LOGGER: Final = logging.getLogger("nodedb.groups")
TICK_SECONDS: Final = 0.25
BUSY_COUNT: Final = 8
"""A group is busy if a follower of it was wanted so often within about one tick."""
SILENT_SECONDS: Final = 1.5
"""A reader closes the file if its owner has not answered for so long."""
BEHIND_SECONDS: Final = 3.0
"""It does the same if for so long it has come too late for each of the owner's commits."""
IDLE_SECONDS: Final = 10.0
DAMAGE_SECONDS: Final = 60.0
"""After damage, reads go to the owner for so long, which finds and repairs it."""


class Owners(Protocol):
    """How a process finds and reaches the other processes of its node."""

    def owner_of(self, group_id: int) -> int:
        """Return the node id of one that has a replica of a group, or 0."""

    def send_to(self, node_id: int, request: AskTail, on_answer: OnAnswer) -> None:
        """Ask one of them once."""


class Reading:
    """This process as the reader of one group, from one commit on, until it ends for good."""

    __slots__ = (
        "answered_at", "current_at", "file", "group", "has_ended", "is_used", "owner_id", "used_at",
    )  # fmt: skip

    def __init__(self, owner_id: int, group: ReadGroup, now: float) -> None:
        self.owner_id = owner_id
        self.group = group
        self.file = group.spaces.file
        self.has_ended = False
        self.is_used = False
        """Set by each use, and turned into ``used_at`` by the next tick."""
        self.answered_at = self.used_at = now
        self.current_at = now
        """When it last had the commit of the newest mark that it had seen."""


class GroupReaders:
    """The groups that this process reads in others' files. It has no replica of any of them."""

    def __init__(
        self,
        owners: Owners,
        open_file: Callable[[str], ForeignFile],
        row_cache: RowCache,
        has_replica: Callable[[int], bool],
        timers: Timers,
        now: Callable[[], float],
    ) -> None:
        self.readings: dict[int, Reading] = {}
        self.lacked: list[bytes] = []
        """The prefixes of all indexes whose bulk writes these lack."""
        self.begun_count = 0
        self._owners = owners
        self._open_file = open_file
        self._row_cache = row_cache
        self._has_replica = has_replica
        self._now = now
        self._task = SupervisedTask(timers, "reading others' data files", self._tick)
        self._wanted: Counter[int] = Counter()
        self._logged_owners: dict[int, tuple[int, str]] = {}
        self._beginning: set[int] = set()
        self._rests_until: dict[int, float] = {}

    def reading(self, group_id: int) -> Reading | None:
        """Return how a group is read here. If it is not, note that it was wanted."""
        if (found := self.readings.get(group_id)) is not None:
            if found.file.is_open:
                return found
            self.end(found)
        count = self._wanted[group_id] = self._wanted[group_id] + 1
        if count == 1:
            self._task.schedule(TICK_SECONDS)
        elif count == BUSY_COUNT:
            self._ask_to_begin(group_id)
        return None

    def lacks(self, tables: Iterable[Table]) -> bool:
        """Tell whether a bulk write has left one of some tables to its leader."""
        storages = tuple(storage_prefix(table.storage_id) for table in tables)
        return any(prefix.startswith(storages) for prefix in self.lacked)

    # Following

    def ask(self, reading: Reading, floor: int, on_answer: OnAnswer) -> None:
        """Ask the owner for the tail; with a ``floor``, also for a grant at or above that."""
        group = reading.group
        request = AskTail(group.group_id, group.tail_id, group.position, floor)
        self._owners.send_to(reading.owner_id, request, on_answer)

    def follow(self, reading: Reading, answer: r.Answer | None) -> bool:
        """Apply an answer's records. If that fails, end the reading and return False."""
        group = reading.group
        if (
            isinstance(answer, TailPart)
            and (answer.tail_id == group.tail_id and answer.start <= group.position)
            and (reading.file.is_open and not reading.has_ended)
        ):
            try:
                group.follow(answer)
            except StorageError:
                pass
            except BaseException:  # A record may be applied in part.
                self.end(reading)
                raise
            else:
                now = reading.answered_at = self._now()
                if not group.has_missed_mark:
                    reading.current_at = now
                if group.lacked or self.lacked:
                    self._list_lacked()
                if now - reading.current_at < BEHIND_SECONDS and not group.is_overfull:
                    return True
        self.end(reading)
        return False

    def _list_lacked(self) -> None:
        self.lacked = [prefix for each in self.readings.values() for prefix in each.group.lacked]

    def _tick(self) -> None:
        now = self._now()
        self._wanted.clear()
        for reading in list(self.readings.values()):
            if reading.is_used:
                reading.is_used, reading.used_at = False, now
            if (
                now - reading.used_at > IDLE_SECONDS
                or now - reading.answered_at > SILENT_SECONDS
                or not reading.file.is_open
            ):
                self.end(reading)
            elif now - reading.answered_at >= TICK_SECONDS:
                self.ask(reading, 0, partial(self.follow, reading))
        if self.readings:
            self._task.schedule(TICK_SECONDS)

    # Beginning and ending

    def _ask_to_begin(self, group_id: int) -> None:
        if group_id in self._beginning or self._now() < self._rests_until.get(group_id, 0.0):
            return
        if owner_id := self._owners.owner_of(group_id):
            self._beginning.add(group_id)
            begin = partial(self._begin, group_id, owner_id)
            self._owners.send_to(owner_id, AskTail(group_id, 0, 0, 0), begin)

    def _begin(self, group_id: int, owner_id: int, part: r.Answer | None) -> None:
        self._beginning.discard(group_id)
        self.leave(group_id)
        if not isinstance(part, TailPart) or self._has_replica(group_id):
            return
        mark = part.records[0]
        assert isinstance(mark, CommitMark)
        files = [each.file for each in self.readings.values() if each.file.is_open]
        file = next((each for each in files if each.folder == mark.folder), None)
        spaces = None
        try:
            spaces = ForeignSpaces(file or self._open_file(mark.folder))
            if open_commit(spaces, mark):
                self._row_cache.clear()  # It may have rows from an earlier time here.
                group = ReadGroup(group_id, spaces, self._row_cache, part.tail_id, part.start)
                self.readings[group_id] = Reading(owner_id, group, self._now())
        except StorageError as error:
            _LOGGER.debug("group %d cannot be read here: %s", group_id, error)
        finally:
            if spaces is not None and group_id not in self.readings:
                self._close(group_id, spaces)
        if (reading := self.readings.get(group_id)) is not None and self.follow(reading, part):
            self.begun_count += 1
            if self._logged_owners.get(group_id) != (owner_id, mark.folder):
                self._logged_owners[group_id] = owner_id, mark.folder
                text = "group %d: reading its rows in the data file of node %d"
                _LOGGER.info(text, group_id, owner_id, extra={"group": group_id})
            self._task.schedule(TICK_SECONDS)

    def leave(self, group_id: int) -> None:
        """Stop reading a group, if this process does."""
        if (reading := self.readings.get(group_id)) is not None:
            self.end(reading)

    def end(self, reading: Reading) -> None:
        """Stop for good. Statements under way go on by requests."""
        if reading.has_ended:
            return
        reading.has_ended, group_id = True, reading.group.group_id
        del self.readings[group_id]
        self._list_lacked()
        self._row_cache.clear()  # No write would evict this group's rows any more.
        self._close(group_id, reading.group.spaces)

    def _close(self, group_id: int, spaces: ForeignSpaces) -> None:
        spaces.close()
        if spaces.file.has_met_damage:
            self._rests_until[group_id] = self._now() + DAMAGE_SECONDS
        if all(each.file is not spaces.file for each in self.readings.values()):
            spaces.file.close()
