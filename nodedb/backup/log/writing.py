"""Writes one segment of the archived log from the server's messages into the repository."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.segments import (
    IDLE,
    ArchivedSegment,
    IdleStretch,
    SegmentName,
    SegmentPart,
    part_name,
)
from nodedb.backup.log_stream import (
    LOG_FORMAT_VERSION,
    LogBegin,
    LogEnd,
    LoggedChange,
    decode_log,
    storages_in,
)

if TYPE_CHECKING:
    from nodedb.backup.repository import Repository

PART_BYTES: Final = 4 << 20


class SegmentWriter:
    """Parts are written as they come; the segment exists when ``finish`` has returned."""

    def __init__(self, repository: Repository) -> None:
        self.byte_count = 0
        """What it has added to the repository."""
        self._repository = repository
        self._token = secrets.token_hex(6)
        self._begin: LogBegin | None = None
        self._end: LogEnd | None = None
        self._changes: list[LoggedChange] = []
        self._parts: list[SegmentPart] = []
        self._rows: list[bytes] = []
        self._row_bytes = 0
        self._storage_ids: set[int] = set()

    def take(self, data: bytes) -> None:
        """Take the next message. Raises BackupFailed."""
        if self._begin is not None and (storage_ids := storages_in(data)):
            if self._row_bytes >= PART_BYTES:
                self._write_part(self._begin.start)
            self._rows.append(data)
            self._row_bytes += len(data)
            self._storage_ids.update(storage_ids)
            return
        match message := decode_log(data):
            case LogBegin() if message.format != LOG_FORMAT_VERSION:
                raise BackupFailed(
                    f"the server sends a log of format {message.format}, this command writes "
                    f"format {LOG_FORMAT_VERSION}: use the server's"
                )
            case LogBegin():
                self._begin = message
            case LoggedChange():
                self._changes.append(message)
            case LogEnd():
                self._end = message
            case _:
                raise _incomplete()

    def _write_part(self, start: int) -> None:
        name = part_name(start, self._token, len(self._parts))
        self.byte_count += self._repository.put(name, msgspec.msgpack.encode(self._rows))
        self._parts.append(SegmentPart(name, sorted(self._storage_ids)))
        self._rows, self._row_bytes, self._storage_ids = [], 0, set()

    def received(self) -> tuple[SegmentName, LogEnd]:
        """Return what has come. Raises BackupFailed unless it is whole."""
        begin, end = self._begin, self._end
        if begin is None or end is None:
            raise _incomplete()
        first, following = begin.change_count, begin.change_count + len(self._changes)
        if [each.number for each in self._changes] != [*range(first, following)]:
            raise _incomplete()
        has_catalog = bool(self._changes or end.finished)
        return SegmentName(end.end, begin.start, begin.line, first, following, has_catalog), end

    def finish(self) -> None:
        """Make the segment durable."""
        name, end = self.received()
        segment = ArchivedSegment(
            LOG_FORMAT_VERSION, self._changes, end.finished, end.sequences, self._parts, self._rows
        )
        self.byte_count += self._repository.put_record(name.path, segment)

    def finish_idle(self) -> None:
        """Say, in place of a segment, that nothing has happened."""
        name, _ = self.received()
        stretch = IdleStretch(name.start, name.end, name.first_change)
        self._repository.put_record(IDLE + name.line, stretch)


def _incomplete() -> BackupFailed:
    return BackupFailed("the server sent no complete segment of the log")
