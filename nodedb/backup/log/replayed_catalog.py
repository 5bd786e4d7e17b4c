"""A backup's catalog, brought to a later moment by the log."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import msgspec

from nodedb.backup.catalog.saved import SequenceValue, decode_saved, encode_saved, kept
from nodedb.backup.catalog.versions import split_version
from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.segments import read_segment
from nodedb.backup.log_stream import KEY_AT, timestamp_in
from nodedb.backup.parallel import map_ahead
from nodedb.kv.keys import PREFIX, TRANSACTION_STORAGE_ID
from sql.catalog.changes import decode_change
from sql.catalog.descriptor import Sequence, Table
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.catalog.saved import SavedCatalog
    from nodedb.backup.log.segments import ArchivedSegment, SegmentName
    from nodedb.backup.log_stream import LoggedChange
    from nodedb.backup.repository import Repository
    from sql.catalog.descriptor import AnyDescriptor


class ReplayedCatalog:
    """The catalog as a backup at ``timestamp`` would keep it, and the sequences' values."""

    def __init__(
        self,
        repository: Repository,
        saved: SavedCatalog,
        segments: list[SegmentName],
        timestamp: int,
    ) -> None:
        """Read the segments that have changes; none for the backup as it is. BackupFailed."""
        self.snapshot = saved.snapshot
        self.withheld_storages: set[int] = set()
        """Those that had rows of which the backup knows nothing: a restore was under way."""
        self.sources: dict[int, int] = {}
        """For each storage that a change of distribution was filling, the one that it copied."""
        self._version = saved.version
        self._timestamp = timestamp
        self._exact = {each.id: each for each in saved.sequences}
        self._last_id = saved.last_transaction_id
        self._stored: dict[int, bytes] = {}
        if not segments:
            return
        assert saved.base is not None
        self._exact, self._stored = {}, dict(saved.base.reserved)
        puts = decode_change(saved.base.withheld).puts
        self.withheld_storages = withheld_storages(saved)
        filling = (each for each in puts if isinstance(each, Table) and each.next_storage_id)
        self.sources = {each.next_storage_id: each.storage_id for each in filling}
        changed: dict[int, AnyDescriptor | None] = {each.id: each for each in puts}
        next_id = saved.snapshot.next_id
        for logged in self._in_effect(repository, segments, saved.base.change_count):
            try:
                needed, payload = split_version(logged.payload)
                change = decode_change(payload)
            except ValueError as error:
                message = f"cannot read the log in {repository.location}: {error}"
                raise BackupFailed(message) from error
            self._version = max(self._version, needed)
            changed |= dict.fromkeys(change.deletes)
            changed.update((each.id, each) for each in change.puts)
            next_id = max(next_id, change.next_id)
        version = saved.snapshot.schema_version + 1  # Else they would count as not committed.
        whole = saved.snapshot.with_changes(
            filter(None, changed.values()), changed, schema_version=version, next_id=next_id
        )
        self.snapshot = kept(whole)

    def _in_effect(
        self, repository: Repository, segments: list[SegmentName], count: int
    ) -> Iterator[LoggedChange]:
        """Yield the changes behind the backup's that have appeared, with their rows, by then."""
        reached = count
        for each in segments:
            if each.first_change > reached:
                raise BackupFailed(f"{repository.location} lacks changes before {each.path}")
            reached = max(reached, each.next_change)
        wanted = [each for each in segments if each.has_catalog]
        finished: dict[int, int] = {}
        waiting: list[LoggedChange] = []
        for segment in map_ahead(partial(read_segment, repository), wanted):
            finished |= segment.finished
            waiting += (change for change in segment.changes if change.number >= count)
            count = max(count, waiting[-1].number + 1 if waiting else 0)
            # One whose rows are still to come keeps its place among those that follow it.
            while waiting and (not waiting[0].awaited or waiting[0].awaited in finished):
                if self._has_appeared(change := waiting.pop(0), finished):
                    yield change
        yield from (change for change in waiting if self._has_appeared(change, finished))

    def _has_appeared(self, change: LoggedChange, finished: dict[int, int]) -> bool:
        timestamp = change.appears_at(finished)
        return timestamp is not None and timestamp <= self._timestamp

    def take_sequences(self, segment: ArchivedSegment, position: int) -> None:
        """Take what a segment says of them behind a timestamp."""
        for key, value in segment.sequences:
            if position < timestamp_in(key) <= self._timestamp:
                self._stored[int.from_bytes(key[KEY_AT + PREFIX.size :], "big")] = value

    def encode(self) -> bytes:
        """Return it as a backup holds it. A sequence stands where a crash would have left it."""
        values = list(map(self._value, self.snapshot.all(Sequence)))
        stored = self._stored.get(TRANSACTION_STORAGE_ID)
        if last_id := msgspec.msgpack.decode(stored)[0] if stored else self._last_id:
            values.append(SequenceValue(TRANSACTION_STORAGE_ID, last_id, is_called=True))
        return encode_saved(self.snapshot, values, version=self._version)

    def _value(self, sequence: Sequence) -> SequenceValue:
        if sequence.id in self._exact:
            return self._exact[sequence.id]
        stored = self._stored.get(sequence.storage_id or sequence.id)
        state = msgspec.msgpack.decode(stored) if stored else (sequence.start, False)
        return SequenceValue(sequence.id, *state)


def read_saved(data: bytes) -> SavedCatalog:
    """Decode a backup's catalog for a command. Raises BackupFailed."""
    try:
        return decode_saved(data)
    except InvalidParameterValue as error:
        raise BackupFailed(error.message) from error


def withheld_storages(saved: SavedCatalog) -> set[int]:
    """Return the storages that a backup has left out, though their tables may come to count."""
    puts = () if saved.base is None else decode_change(saved.base.withheld).puts
    return {
        each.storage_id
        for each in puts
        if isinstance(each, Table) and not (each.temporary_session or saved.snapshot.get(each.id))
    }
