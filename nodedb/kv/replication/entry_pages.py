"""Fetches the pages that log entries will change, from the moment when they are appended.

Mostly they have come by the time an entry is committed. If not, the applier holds the entry back,
and those behind it (PROTOCOL rule 189). A long entry fetches for each of its slices instead
(``nodedb.kv.cold_rows``). The metadata group is small and in constant use, and waits for nothing.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from nodedb.kv.group import APPLY_SLICE_ROWS, DataGroup
from nodedb.kv.log_commands import (
    CommitSteps,
    Completed,
    CopiedRows,
    Intent,
    OneGroupCommit,
    Outcome,
    PreparedRows,
    RowWrites,
    SweptRows,
    UnknownLogCommand,
    decode_log_command,
)
from nodedb.kv.replication.replica import CONF_CHANGE
from nodedb.kv.versions.slicing import is_long
from nodedb.runtime.errors import StorageError
from nodedb.storage.cold.fetch import all_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.log_commands import LogCommand, Write
    from nodedb.kv.replication.replica import Replica, StateMachine
    from nodedb.runtime.timers import Timers
    from nodedb.storage.cold.fetch import PageFetch
    from nodedb.storage.wal.log import Wal

STRETCH_ENTRIES: Final = 512
STRETCH_WRITES: Final = 1024
STRETCH_BYTES: Final = 8 << 20
"""One fetch is for the entries up to any of these limits."""
DECODED_BYTES_MAX: Final = 20 << 20
"""A longer entry is not decoded ahead. Commits of that size come in slices."""
AHEAD_WRITES: Final = 4096
"""No further entries are looked at while so many fetched writes wait to be applied."""


class _Stretch:
    """The entries from ``first`` to ``last``, and their fetch."""

    __slots__ = ("fetch", "first", "is_awaited", "last", "write_count")

    def __init__(self, first: int, last: int, write_count: int, fetch: PageFetch | None) -> None:
        self.first = first
        self.last = last
        self.write_count = write_count
        self.fetch = fetch
        self.is_awaited = False


class EntryPages:
    """The fetches for all groups of a node. ``resume`` is called when more may be applied."""

    def __init__(self, wal: Wal, timers: Timers, resume: Callable[[], None]) -> None:
        self.is_stopped = False
        self._wal = wal
        self._timers = timers
        self._resume = resume
        self._stretches: dict[int, deque[_Stretch]] = {}

    def forget(self, group_id: int) -> None:
        """Forget a group whose log or state is replaced."""
        self._stretches.pop(group_id, None)

    def look_ahead(self, replica: Replica) -> None:
        """Begin to fetch for the next entries that are appended and not looked at yet."""
        group_id, group, applied = replica.group_id, replica.machine, replica.applied_index
        last = self._wal.last_index(group_id)
        if last <= applied or not isinstance(group, DataGroup) or not replica.may_apply:
            return
        stretches = self._stretches.setdefault(group_id, deque())
        while stretches and stretches[0].last <= applied:
            stretches.popleft()
        first = max(stretches[-1].last if stretches else 0, applied) + 1
        if first > last or sum([each.write_count for each in stretches]) >= AHEAD_WRITES:
            return
        needs = _Needs(group)
        end = min(last + 1, first + STRETCH_ENTRIES)
        if first >= self._wal.first_index(group_id):
            with suppress(StorageError):  # Applying meets it too.
                entries = self._wal.entries(group_id, first, end, STRETCH_BYTES)
                end = first + needs.gather(entries)
        stretches.append(_Stretch(first, end - 1, len(needs.writes), needs.fetch()))

    def ready_upto(self, replica: Replica, upto: int) -> int:
        """Return how far a group may be applied now. If that is less, ``resume`` will follow."""
        self.look_ahead(replica)
        stretches = self._stretches.get(replica.group_id)
        if self.is_stopped or not stretches or not replica.may_apply:
            return upto
        for stretch in stretches:
            if stretch.first > upto:
                return upto
            fetch = stretch.fetch
            if fetch is not None and not fetch.is_done and stretch.last > replica.applied_index:
                if not stretch.is_awaited:
                    stretch.is_awaited = True
                    fetch.then(self._resume)
                return stretch.first - 1
        if replica.applied_index < stretches[-1].last < upto:
            self._timers.soon(self._resume)
            return stretches[-1].last
        return upto


def awaited_by_slices(machine: StateMachine) -> PageFetch | None:
    """Return what the next step of a state machine's slices should wait for."""
    return machine.cold.take_awaited() if isinstance(machine, DataGroup) else None


def fetch_now(machine: StateMachine, entries: Sequence[tuple[int, int, bytes]]) -> int:
    """Stand still for the pages of the first of some entries, and return how many those are."""
    if not isinstance(machine, DataGroup) or not machine.cold.pages.may_miss:
        return len(entries)
    needs = _Needs(machine)
    count = needs.gather(entries)
    if fetch := needs.fetch():
        fetch.block()
    return count


class _Needs:
    """What some entries of a group will change."""

    __slots__ = ("_ended", "_group", "writes")

    def __init__(self, group: DataGroup) -> None:
        self.writes: list[Write] = []
        self._group = group
        self._ended: list[int] = []
        """The transactions whose intents they remove."""

    def gather(self, entries: Sequence[tuple[int, int, bytes]]) -> int:
        """Add entries until their writes are enough, and return the number of those entries."""
        for count, (_, _, payload) in enumerate(entries, 1):
            if payload and payload[0] != CONF_CHANGE and len(payload) <= DECODED_BYTES_MAX:
                with suppress(UnknownLogCommand):
                    self._add(decode_log_command(payload))
            if len(self.writes) >= STRETCH_WRITES:
                return count
        return len(entries)

    def fetch(self) -> PageFetch | None:
        """Begin to fetch for all of it."""
        fetches = [self._group.records.fetch_intent(name) for name in self._ended]
        if self.writes:
            fetches.append(self._group.cold.fetch_writes(self.writes))
        return all_of(fetches)

    def _add(self, command: LogCommand) -> None:
        """Add what an entry writes in one step, or what its outcome will."""
        match command:
            case CommitSteps():
                for step in command.steps:
                    self._add(step)
            case RowWrites() if len(command.writes) <= APPLY_SLICE_ROWS:
                self.writes += command.writes
            case OneGroupCommit() | Intent() if len(command.writes) <= APPLY_SLICE_ROWS:
                if not is_long(command.writes):
                    self.writes += command.writes
            case CopiedRows() | SweptRows():
                self.writes += command.writes
            case Outcome():
                self._ended.append(command.transaction_id)
                intent = self._group.records.intents.get(command.transaction_id)
                if intent is not None and command.commit_timestamp:
                    self._add(intent)
            case PreparedRows():
                for payload in command.wrapped:
                    self._add(decode_log_command(payload))
            case Completed() if command.wrapped:
                self._add(decode_log_command(command.wrapped))
            case _:
                pass
