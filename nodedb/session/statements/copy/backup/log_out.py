"""``COPY nodedb_internal.log TO STDOUT``: the next segment of an archived log.

Source: nodedb's own; ``nodedb.backup.log_stream``, docs/adr/0086.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.metadata.oracle import LEAD_MS_MAX, pack_timestamp
from cluster.metadata.oracle_starts import oracle_starts_of
from nodedb.backup.catalog.versions import encode_marked, saved_version
from nodedb.backup.log_stream import (
    KEY_AT,
    LOG_FORMAT_VERSION,
    LogBegin,
    LogEnd,
    LoggedChange,
    LogMessage,
    LogRows,
    LongValuePart,
    encode_log,
    timestamp_in,
)
from nodedb.derived.feed.cluster_changes import SECTION, STORAGE, LogPlace
from nodedb.kv.changes.journal import FINISHED, TIMESTAMP_BYTES, split_rows
from nodedb.kv.keys import SEQUENCE_STORAGE_ID, is_row_key, storage_prefix
from nodedb.session.context.api import Result
from nodedb.session.statements.copy.backup.boundary import take_boundary
from nodedb.session.statements.copy.backup.changed_objects import changed_objects
from nodedb.storage.codecs.long_values import MARK
from nodedb.txn.rows.writes.long_writes import as_archived
from sql.catalog.descriptor import Table
from sql.errors import (
    ActiveSqlTransaction,
    InsufficientPrivilege,
    InvalidParameterValue,
    WrongObjectType,
)

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.derived.feed.cluster_changes import ClusterChanges
    from nodedb.kv.metadata.past import PastChange
    from nodedb.session.context.context import SessionContext
    from nodedb.storage.engine import KeyValue
    from sql.ast.utility import Copy

LOG: Final = "log"
SEGMENT_BYTES: Final = 64 << 20
"""A segment ends with the commit that has brought it to so many."""
_NOTE_BYTES: Final = 1024
"""What a sequence's value counts for: all of a segment are sent in one message."""
_SEQUENCES: Final = storage_prefix(SEQUENCE_STORAGE_ID)
_OPTIONS: Final = {"slot": "", "line": "", "start": "0", "until": "0"}


async def send_log(session: SessionContext, statement: Copy) -> Result:
    """Move the slot, and begin to send what follows."""
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege("must be superuser to archive the log of a cluster")
    if session.block.state == "open" or session.block.is_touched or session.settings.is_snapshot:
        raise ActiveSqlTransaction(
            "the log must be read in a READ COMMITTED transaction of its own"
        )
    if statement.is_from:
        raise WrongObjectType("a log cannot be copied into the cluster: use nodedb restore")
    name, place = _request(statement)
    session.block.ensure_transaction(session.query_start)
    session.block.note_other_effects()
    now = await take_boundary(session)
    given = max(now, session.node.metadata.timestamp_window)
    # The oracle soon passes an end that was only ahead of the clock. Nobody waits for a later one,
    # nor while the disk is full: then the oracle stands still, and archiving is what frees space.
    is_near = place.end <= given + pack_timestamp(LEAD_MS_MAX)
    may_wait = is_near and not session.node.transactions.timestamps.is_disk_full
    place = place._replace(
        is_given_here=place.end <= given, new_line_after=place.end if may_wait else 0
    )
    reading = await session.node.slots.follow_cluster(
        name, place, session.process_id, session.interrupts
    )
    if reading.start > now:
        now = max(reading.start, await take_boundary(session))
    result = Result("COPY")
    result.copy_out = _SegmentOut(session, reading, now)
    session.block.has_snapshot = True
    return result


def _request(statement: Copy) -> tuple[str, LogPlace]:
    given = _OPTIONS | {option.name: str(option.value) for option in statement.options}
    numbers = given["start"], given["until"]
    is_numeric = all(text.isascii() and text.isdigit() and len(text) < 20 for text in numbers)
    if len(given) > len(_OPTIONS) or not given["slot"] or not is_numeric:
        raise InvalidParameterValue(
            "the log is read with the option slot, and with line, start and until",
            hint="Use nodedb backup archive.",
        )
    start, until = map(int, numbers)
    return given["slot"], LogPlace(given["line"], start, until)


class _SegmentOut:
    """The messages of one segment, which ends at ``now`` unless it gets too long."""

    format_binary = True
    column_count = 1

    def __init__(self, session: SessionContext, reading: ClusterChanges, now: int) -> None:
        self._session = session
        self._reading = reading
        self._now = self._end = now
        self._finished: dict[int, int] = {}
        self._sequences: list[KeyValue] = []
        self._has_entries = False
        self._byte_count = 0
        self._messages = self._all()

    async def next_chunk(self) -> list[bytes]:
        """Return the next message, [] at the end."""
        await self._session.checkpoint()
        message = await anext(self._messages, None)
        if message is None:
            return []
        data = encode_log(message)
        self._byte_count += len(data)
        return [data]

    async def _all(self) -> AsyncIterator[LogMessage]:
        reading = self._reading
        first, changes, self._end = await reading.catalog_changes(self._end)
        reading.check()
        yield LogBegin(LOG_FORMAT_VERSION, reading.line, reading.start, first)
        async for message in self._rows(changes):
            yield message
        objects = changed_objects(changes, self._session.node.metadata.catalog)
        changes = [change for change in changes if change.timestamp <= self._end]
        version = saved_version(self._session.node.metadata.cluster)
        for change, named in zip(changes, objects, strict=False):
            yield LoggedChange(
                *(change.number, change.timestamp, change.rows_at, change.awaited),
                *(_payload(change, version), change.rest.user, change.rest.statements, named),
            )
        is_needed = self._has_entries or bool(changes)
        has_more = self._end < self._now
        starts = oracle_starts_of(self._session.node.metadata.cluster).text()
        yield LogEnd(self._end, self._finished, self._sequences, is_needed, has_more, starts)
        self._session.end_command()

    async def _rows(self, changes: list[PastChange]) -> AsyncIterator[LogMessage]:
        temporary: set[bytes] | None = None
        last = b""
        async for page in self._reading.entries(self._end):
            self._has_entries = True
            if temporary is None:
                temporary = self._temporary_storages(changes)
            entries = page
            if self._byte_count > SEGMENT_BYTES:
                entries = [entry for entry in page if entry[0].startswith(last)]
            async for message in self._page(entries, temporary):
                yield message
            if len(entries) < len(page):
                self._end = int.from_bytes(last, "big")
                return
            last = page[-1][0][:TIMESTAMP_BYTES] if page else last

    async def _page(
        self, entries: list[KeyValue], temporary: set[bytes]
    ) -> AsyncIterator[LogMessage]:
        rows: list[KeyValue] = []
        for key, value in entries:
            if key[STORAGE] <= _SEQUENCES:
                self._note(key, value)
            elif key[STORAGE] not in temporary:
                new = split_rows(value)[1]
                if MARK in new:
                    if rows:
                        yield _rows_message(rows)
                        rows = []
                    async for chunk in self._reading.long_values(key, value):
                        yield LongValuePart([int.from_bytes(key[STORAGE], "big")], *chunk)
                rows.append((key, as_archived(new) if is_row_key(key[KEY_AT:]) else new))
        if rows:
            yield _rows_message(rows)

    def _note(self, key: bytes, value: bytes) -> None:
        """Keep for the end what is needed whichever tables are restored."""
        self._byte_count += _NOTE_BYTES
        if key[SECTION] == FINISHED:
            self._finished[int.from_bytes(key[STORAGE.stop :], "big")] = timestamp_in(key)
        else:
            self._sequences.append((key, split_rows(value)[1]))

    def _temporary_storages(self, changes: list[PastChange]) -> set[bytes]:
        """Return those that are known here; a row too many does no harm."""
        tables = list(self._session.node.metadata.catalog.all(Table))
        tables += (old for c in changes for old in c.before.values() if isinstance(old, Table))
        return {storage_prefix(table.storage_id) for table in tables if table.temporary_session}


def _rows_message(rows: list[KeyValue]) -> LogRows:
    storages = {key[STORAGE] for key, _ in rows}
    return LogRows(sorted(int.from_bytes(each, "big") for each in storages), rows)


def _payload(change: PastChange, version: int) -> bytes:
    puts = tuple(new for new in change.after.values() if new is not None)
    deletes = tuple(number for number, new in change.after.items() if new is None)
    return encode_marked(replace(change.rest, puts=puts, deletes=deletes), version)
