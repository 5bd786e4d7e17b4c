"""A data group's journal: the old and new rows of its commits, in the order of their timestamps.

It is written as entries are applied, and only while there is a replication slot (ADR 0082). It lies
in the group's meta space, so every replica has it and a Raft snapshot carries it::

    journal/e | commit timestamp:8 | section:1 | the row's key  ->  length of old:4 | old | new
    journal/c | a chunk's key                                   ->  the chunk, after its deletion

The order of a transaction's changes is in its change record (``nodedb.txn.buffer.change_record``).
That arrives as the last writes of the commit, under ``RECORD_KEYS``, and is stored only here::

    journal/e | commit timestamp:8 | RECORD | number:4          ->  a page of the record

A transaction without a record that replaces a table's storage writes under three reserved index ids
of the old storage instead, and those keys are dropped with it (``nodedb.derived.feed.replaced``).

For the archived log (ADR 0086) it also has the values of sequences, as rows of their storage, and
when prepared rows have appeared: ``timestamp | FINISHED | 0:4 | transaction id:8``.

Each replica removes at its own pace what is at or below ``floor``.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.keys import (
    FIRST_TABLE_STORAGE_ID,
    HEADER,
    HEADER_BYTES,
    HOME_REQUEST_STORAGE_ID,
    PREFIX,
    SEQUENCE_STORAGE_ID,
    prefix_range,
    storage_prefix,
)
from nodedb.kv.requests.journal_requests import JournalPage, ReadChunks, ReadJournalRows
from nodedb.kv.versions.new_versions import RUN_ROWS_MIN
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from nodedb.storage.cold.background import await_front
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.kv.log_commands import KeepChanges, Write
    from nodedb.kv.requests.journal_requests import JournalRequest, PageRequest
    from nodedb.storage.engine import KeyValue, Space

REPLACED, DELETED, UPDATED, INSERTED, AFTER_REWRITE, _BURIED, FINISHED = (
    bytes((n,)) for n in range(7)
)
"""The sections of a commit. In this order, a row never precedes the removal of one it replaces."""
ROW_SECTIONS: Final = INSERTED, UPDATED, DELETED
RECORD: Final = REPLACED + storage_prefix(0)
"""No storage has this id, so a record comes first in its commit."""
RECORD_KEYS: Final = PREFIX.pack(0xFFFF_FFFE, 0)
"""Above all stored keys. It is followed by a transaction's name:12 and an entry's section."""
_RECORD_SECTION_AT: Final = len(RECORD_KEYS) + 12
REPLACED_INDEX_ID: Final = 0xFFFF
"""Its one key says what has become of the storage."""
AFTER_REWRITE_INDEX_ID: Final = 0xFFFE
"""It is followed by the rest of an entry's key; the payload is the entry's value."""
BURIED_INDEX_ID: Final = 0xFFFD
"""It is followed by the key of a chunk that such an entry needs."""
TIMESTAMP_BYTES: Final = 8
PAGE_ENTRIES: Final = 1024
PAGE_BYTES: Final = 256 * 1024
JOURNAL_PREFIX: Final = b"journal/"
_STATE_KEY: Final = JOURNAL_PREFIX + b"state"
_ENTRIES: Final = JOURNAL_PREFIX + b"e"
_CHUNKS: Final = JOURNAL_PREFIX + b"c"
_SEQUENCES: Final = storage_prefix(SEQUENCE_STORAGE_ID)
_SLOTS: Final = storage_prefix(HOME_REQUEST_STORAGE_ID)
"""Their keys have a vshard where others have the id of an index."""
_LENGTH_BYTES: Final = 4
_INDEX: Final = slice(4, PREFIX.size)
_SECTION: Final = slice(TIMESTAMP_BYTES, TIMESTAMP_BYTES + 1)
_ROWS, _CHUNK, _REPLACED, _AFTER_REWRITE, _TO_BURY = (
    index_id.to_bytes(2, "big")
    for index_id in (
        PRIMARY_INDEX_ID,
        CHUNKS_INDEX_ID,
        REPLACED_INDEX_ID,
        AFTER_REWRITE_INDEX_ID,
        BURIED_INDEX_ID,
    )
)


def first_key(timestamp: int) -> bytes:
    """Return where the entries of a commit begin."""
    return timestamp.to_bytes(TIMESTAMP_BYTES, "big")


def record_page_key(name: bytes, number: int) -> bytes:
    """Return the key under which a transaction writes a page of its change record."""
    return RECORD_KEYS + name + RECORD + number.to_bytes(4, "big")


def record_chunk_key(name: bytes, key: bytes) -> bytes:
    """Return the same for a chunk that only the record refers to."""
    return RECORD_KEYS + name + _BURIED + key


def index_of_entry(key: bytes) -> bytes:
    """Return the prefix of the row that an entry in the meta space is about."""
    start = len(_ENTRIES) + _SECTION.stop
    return key[start : start + PREFIX.size]


def section_of(old: bytes, new: bytes) -> bytes:
    """Return where the change of a row belongs; b"" is no row."""
    return UPDATED if old and new else DELETED if old else INSERTED


def joined_rows(old: bytes, new: bytes) -> bytes:
    """Return an entry's value."""
    return b"".join((len(old).to_bytes(_LENGTH_BYTES, "big"), old, new))


def split_rows(value: bytes) -> tuple[bytes, bytes]:
    """Return the old and the new row of an entry."""
    end = _LENGTH_BYTES + int.from_bytes(value[:_LENGTH_BYTES], "big")
    return value[_LENGTH_BYTES:end], value[end:]


def _buried_by(keys: list[bytes]) -> list[bytes]:
    """Return the keys of the chunks that some entries keep."""
    section = len(_ENTRIES) + _SECTION.start
    return [_CHUNKS + key[section + 1 :] for key in keys if key.startswith(_BURIED, section)]


class Journal:
    """One group's journal. ``version`` is the last ``slots_version`` that it has applied."""

    __slots__ = ("_meta", "_rows", "byte_count", "floor", "is_on", "version")

    def __init__(self, meta: Space, rows: Space) -> None:
        self._meta = meta
        self._rows = rows
        self.is_on = False
        self.version = self.floor = self.byte_count = 0

    def load(self) -> None:
        """Read what is durable."""
        saved = self._meta.get(_STATE_KEY)
        state = (False, 0, 0, 0) if saved is None else msgspec.msgpack.decode(saved)
        self.is_on, self.version, self.floor, self.byte_count = state

    def save(self) -> None:
        """Write the small state into the engine's open transaction."""
        if self.version:
            state = self.is_on, self.version, self.floor, self.byte_count
            self._meta.put(_STATE_KEY, msgspec.msgpack.encode(state))

    # Applying

    def keep(self, command: KeepChanges, last_timestamp: int) -> None:
        """Switch the journal on or off, or raise its floor. An outdated command is ignored."""
        if command.version < self.version:
            return
        goes_on = self.is_on and command.above is not None
        floor = min(command.above or 0, last_timestamp) if goes_on else last_timestamp
        self.version, self.floor = command.version, max(self.floor, floor)
        self.is_on = command.above is not None

    def take_record(self, timestamp: int, writes: list[Write]) -> list[Write]:
        """Return a commit's writes without its change record, which is kept if a slot needs it."""
        rest = []
        for write in writes:
            _, key, payload = write
            if key < RECORD_KEYS:
                rest.append(write)
            elif self.is_on:
                self._note_record(timestamp, key[_RECORD_SECTION_AT:], payload)
        return rest

    def _note_record(self, timestamp: int, name: bytes, payload: bytes) -> None:
        if name.startswith(_BURIED):
            self._bury(timestamp, name[1:], payload)
        elif self._meta.get(key := _ENTRIES + first_key(timestamp) + name) is None:
            self._put(key, payload)

    def note(self, timestamp: int, writes: list[Write]) -> None:
        """Note the writes of a commit, before they are applied.

        If an old row is damaged and has no other copy, the journal begins anew behind the commit.
        """
        try:
            self._note(timestamp, writes)
        except ReplicaWithdrawn:
            raise
        except DamagedValue:
            self.floor = max(self.floor, timestamp)

    def _note(self, timestamp: int, writes: list[Write]) -> None:
        start, get = _ENTRIES + first_key(timestamp), self._rows.get
        if len(writes) >= RUN_ROWS_MIN:
            writes = self._note_new_rows(start, writes)
        for _, key, payload in writes:
            index = key[_INDEX]
            is_row = index == _ROWS
            if not (is_row or index == _CHUNK or index >= _TO_BURY) or key.startswith(_SLOTS):
                continue
            if key < FIRST_TABLE_STORAGE_ID and not key.startswith(_SEQUENCES):
                continue
            stored = get(key) or b""
            if stored and HEADER.unpack_from(stored)[0] >= timestamp:
                continue  # It was applied before a crash, and noted then.
            old = stored[HEADER_BYTES:]
            if is_row:
                if old or payload:
                    self._put(start + section_of(old, payload) + key, joined_rows(old, payload))
            elif index == _CHUNK:
                if old:
                    self._bury(timestamp, key, old)
            elif index == _REPLACED:
                self._put(start + REPLACED + key, payload)
            elif index == _AFTER_REWRITE:
                self._put(start + AFTER_REWRITE + key[PREFIX.size :], payload)
            else:
                self._bury(timestamp, key[PREFIX.size :], payload)

    def _note_new_rows(self, start: bytes, writes: list[Write]) -> list[Write]:
        """Note a table's rows all at once if their range is empty; return what is left to note."""
        rows = [each for each in writes if each[1][_INDEX] == _ROWS and each[1][:4] != _SLOTS]
        keys = [key for _, key, _ in rows]
        if not keys or (first := min(keys)) < FIRST_TABLE_STORAGE_ID:
            return writes
        if self._rows.scan_keys(first, max(keys) + b"\0", 1):
            return writes
        head, no_row = start + INSERTED, joined_rows(b"", b"")
        entries = [(head + key, no_row + payload) for _, key, payload in rows if payload]
        self._meta.put_many(entries)
        self.byte_count += sum(map(len, chain.from_iterable(entries)))
        return [
            write for write in writes if (index := write[1][_INDEX]) == _CHUNK or index >= _TO_BURY
        ]

    def note_finished(self, timestamp: int, transaction_id: int) -> None:
        """Record when rows become visible that may have waited for a catalog change."""
        name = storage_prefix(0) + transaction_id.to_bytes(8, "big")
        key = _ENTRIES + first_key(timestamp) + FINISHED + name
        if self._meta.get(key) is None:
            self._put(key, b"")

    def note_cleared(self, last_timestamp: int, items: Iterable[KeyValue]) -> None:
        """Keep the chunks of a storage that is being removed: entries may refer to them."""
        for key, value in items:
            if key[_INDEX] == _CHUNK and len(value) > HEADER_BYTES:
                self._bury(last_timestamp, key, value[HEADER_BYTES:])

    def _bury(self, timestamp: int, key: bytes, chunk: bytes) -> None:
        if self._meta.get(_CHUNKS + key) is None:
            self._put(_CHUNKS + key, chunk)
            self._put(_ENTRIES + first_key(timestamp) + _BURIED + key, b"")

    def _put(self, key: bytes, value: bytes) -> None:
        self._meta.put(key, value)
        self.byte_count += len(key) + len(value)

    # Reading

    async def await_pages(self, request: JournalRequest) -> None:
        """Wait for the pages that a request will read, which are cold for a slot that lags."""
        pages = self._meta.pages
        if isinstance(request, ReadChunks):
            await self._rows.pages.await_keys(request.keys)
            await pages.await_keys(_CHUNKS + key for key in request.keys)
        elif isinstance(request, ReadJournalRows):
            head = _ENTRIES + first_key(request.timestamp)
            await pages.await_keys(head + s + key for s in ROW_SECTIONS for key in request.keys)
        else:
            await pages.await_rows(_ENTRIES + request.start, _ENTRIES + request.end, PAGE_ENTRIES)

    def read(self, request: PageRequest, last_timestamp: int) -> JournalPage:
        """Return a page; the caller knows that no more commits come into its range."""
        if isinstance(request, ReadJournalRows):
            entries, bound = self._look_up(request.timestamp, request.keys)
        else:
            entries, bound = self._page(request.start, request.end)
            entries = [entry for entry in entries if entry[0][_SECTION] != _BURIED]
        floor = self.floor if self.is_on else last_timestamp
        return JournalPage(entries, bound, floor, self.version, self.byte_count)

    def _look_up(self, timestamp: int, keys: list[bytes]) -> tuple[list[KeyValue], bytes | None]:
        heads = [_ENTRIES + first_key(timestamp) + section for section in ROW_SECTIONS]
        heads = [head for head in heads if self._meta.seek_first(*prefix_range(head)) is not None]
        entries: list[KeyValue] = []
        byte_count = 0
        for key in keys:
            if byte_count >= PAGE_BYTES:
                return entries, key
            for head in heads:
                if (value := self._meta.get(head + key)) is not None:
                    entries.append((key, value))
                    byte_count += len(value)
        return entries, None

    def _page(self, start: bytes, end: bytes) -> tuple[list[KeyValue], bytes | None]:
        if start >= end:
            return [], None
        start, end, skipped = _ENTRIES + start, _ENTRIES + end, len(_ENTRIES)
        values, bound = self._meta.scan_values(start, end, PAGE_ENTRIES, PAGE_BYTES)
        items = self._meta.scan(start, end, len(values)) if values else []
        entries = [(key[skipped:], value) for key, value in items]
        return entries, None if bound is None else entries[-1][0] + b"\0"

    def chunks(self, keys: list[bytes]) -> list[bytes | None]:
        """Return the chunks that are here.

        A chunk's key is never reused, so any version will do.
        """
        return [
            (value and value[HEADER_BYTES:]) or self._meta.get(_CHUNKS + key)
            for key, value in zip(keys, self._rows.get_many(keys), strict=True)
        ]

    def has_entries(self, above: int, until: int) -> bool:
        """Tell whether something is kept of the commits in (above, until]."""
        start, end = _ENTRIES + first_key(above + 1), _ENTRIES + first_key(until + 1)
        return start < end and self._meta.seek_first(start, end) is not None

    async def await_unneeded(self) -> None:
        """Wait for the pages of the next ``collect``."""
        meta, end = self._meta, _ENTRIES + first_key(self.floor + 1)
        if meta.pages.may_miss and self.byte_count:
            count = await await_front(meta, _ENTRIES, end, PAGE_ENTRIES)
            with suppress(DamagedValue):
                await meta.pages.await_keys(_buried_by(meta.scan_keys(_ENTRIES, end, count)))

    def collect(self) -> int:
        """Remove a page of what is at or below the floor; returns its bytes."""
        before, end = self.byte_count, _ENTRIES + first_key(self.floor + 1)
        try:
            self._collect(end)
        except DamagedValue as damage:
            self.byte_count = before
            is_unneeded = _ENTRIES <= damage.key < end or damage.key.startswith(_CHUNKS)
            return int(is_unneeded and self._meta.delete_damaged(damage.key, _ENTRIES))
        return before - self.byte_count

    def _collect(self, end: bytes) -> None:
        values, _ = self._meta.scan_values(_ENTRIES, end, PAGE_ENTRIES, PAGE_BYTES)
        if not values:
            return
        keys = self._meta.scan_keys(_ENTRIES, end, len(values))
        self.byte_count -= sum(map(len, keys)) + sum(map(len, values))
        if b"" in values:  # The entry of a buried chunk has no value.
            for chunk_key in _buried_by(keys):
                self.byte_count -= len(chunk_key) + len(self._meta.get(chunk_key) or b"")
                self._meta.delete(chunk_key)
        self._meta.delete_range(_ENTRIES, end, len(keys))

    def is_alike(self, key: bytes) -> bool:
        """Tell whether all replicas have a key under ``JOURNAL_PREFIX``, with the same value."""
        rest = key[len(_ENTRIES) :]
        is_needed = key.startswith(_ENTRIES) and rest >= first_key(self.floor + 1)
        return is_needed and rest[_SECTION] != _BURIED
