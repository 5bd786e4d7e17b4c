"""Derives a transaction's change record from its undo log, when it commits (ADR 0125).

The undo log lists the written keys in order, and the buffer has every version of each. Savepoints
have already removed what was rolled back. So statements do nothing for slots, and a transaction
that began before the first slot was made is recorded like any other. The transaction notes the
two things that the writes do not tell: messages, and that a DELETE and an INSERT were one UPDATE.
"""

from __future__ import annotations

import struct
from collections import deque
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from nodedb.kv.changes.journal import record_chunk_key, record_page_key
from nodedb.kv.keys import PREFIX, index_prefix, storage_prefix
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.txn.buffer.change_record import (
    PAGE_BYTES,
    ChangeRecord,
    DefinitionsStep,
    MessageStep,
    RowStep,
)
from nodedb.txn.buffer.large_buffer import OLDER, PAYLOAD, VSHARD, LargeBuffer
from nodedb.txn.buffer.write_notes import NoteReader
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.catalog.replacements import Rewritten, Truncation

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.txn.buffer.origin import CommitOrigin
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.transaction import Transaction
    from sql.catalog.changes import CatalogOverlay
    from sql.catalog.descriptor import AnyDescriptor

WRITES_AT_ONCE: Final = 2048
PAGES_AT_ONCE: Final = 64
SEARCHED_WRITES_MAX: Final = 64
"""A large buffer is searched again for each write of a key, unless the key has more."""
_PAGE_PAYLOADS: Final = 64
_INDEX: Final = slice(4, PREFIX.size)
_ROWS: Final = PRIMARY_INDEX_ID.to_bytes(2, "big")
_CHUNKS: Final = CHUNKS_INDEX_ID.to_bytes(2, "big")
_USER_KEYS: Final = storage_prefix(FIRST_USER_ID)
_NO_ROW: Final = index_prefix(0xFFFF_FFFD, 0xFF)
"""No storage has this id, so to delete one of its keys changes nothing."""
_name = struct.Struct(">IQ").pack


def add_message(transaction: Transaction, node_id: int, message: MessageStep, vshard: int) -> None:
    """Add a message to a transaction.

    It takes a place in the undo log, so it is ordered, rolled back and committed as a write is.
    """
    transaction.buffer.note_message(message)
    transaction.buffer.put(_NO_ROW + _name(node_id, transaction.id), b"", vshard)


def record_changes(
    transaction: Transaction, overlay: CatalogOverlay | None, origin: CommitOrigin | None
) -> Iterator[None]:
    """Set ``transaction.record``, unless there is nothing to tell; yields so that others run."""
    buffer = transaction.buffer
    if isinstance(buffer.writes, LargeBuffer):
        record = ChangeRecord(origin, buffer.spill)
        versions: _Versions = _SpilledVersions(buffer, overlay, buffer.writes)
    else:
        spill = buffer.spill if type(buffer.messages) is SpillingList else None
        record, versions = ChangeRecord(origin, spill), _Versions(buffer, overlay)
    ddl = None if overlay is None else _DdlSteps(buffer, overlay, record)
    key_changes = NoteReader(buffer.key_changes) if buffer.key_changes else None
    messages = NoteReader(buffer.messages) if buffer.messages else None
    left: tuple[bytes, bytes | None] | None = None  # The old key and row of an update of the key.
    for position, key in enumerate(buffer.undo):
        if position % WRITES_AT_ONCE == WRITES_AT_ONCE - 1:
            yield
        index = key[_INDEX]
        if index == _ROWS and key >= _USER_KEYS:
            old, new, record.vshard = versions.next(key, position)
            if ddl is not None and not ddl.admit_row(position, key):
                continue
            if key_changes and key_changes.at(position):
                left = key, old
                continue
            (old_key, old), left = left or (b"", old), None
            record.add(RowStep(key, old, new, old_key), len(old or b"") + len(new or b""))
        elif index == _CHUNKS:
            if chunk := versions.next(key, position)[1]:
                record.chunks.append((key, chunk))
        elif messages and (fields := messages.at(position)):
            message = MessageStep(*fields)
            if ddl is not None:
                ddl.reach(position)
            record.vshard = buffer.writes[key][VSHARD]
            record.has_xid = message.is_transactional
            record.add(message, len(message.content))
    if ddl is not None:
        ddl.reach(len(buffer.undo))
    # Without a record, the rows of a rewritten table would look like inserts.
    if record.step_count or (overlay is not None and overlay.replacements):
        transaction.record = record


def attach_record(transaction: Transaction, node_id: int, xid: int) -> Iterator[None]:
    """Buffer the record behind all other writes. It does not count for the limit."""
    record, name = transaction.record, _name(node_id, transaction.id)
    assert record is not None
    pages = ((record_page_key(name, n), page) for n, page in enumerate(record.take_pages(xid)))
    chunks = ((record_chunk_key(name, key), chunk) for key, chunk in record.chunks)
    for count, (key, payload) in enumerate(chain(pages, chunks), 1):
        transaction.buffer.bytes_max += len(key) + len(payload)
        transaction.buffer.put(key, payload, record.vshard)
        if not count % PAGES_AT_ONCE:
            yield
    record.chunks = []


class _Versions:
    """Goes through the buffered writes of each key, from the oldest to the newest."""

    __slots__ = ("_buffer", "_coming", "_unstored")

    def __init__(self, buffer: WriteBuffer, overlay: CatalogOverlay | None) -> None:
        self._buffer = buffer
        is_forgetting = overlay is not None and not overlay.is_changed
        self._unstored = tuple(buffer.cleared) if is_forgetting else ()
        """Storages that no journal will see, because of ``WriteBuffer.forget_cleared``."""
        self._coming: dict[bytes, list[bytes | None]] = {}
        """For a key with more writes to come: their payloads, and last the present one."""

    def next(self, key: bytes, position: int) -> tuple[bytes | None, bytes | None, int]:
        """Return the payloads around a key's next write as ``RowStep`` has them, and its vshard."""
        del position
        write = self._buffer.writes[key]
        vshard = write[VSHARD]
        last = write[PAYLOAD] if self._unstored and key.startswith(self._unstored) else None
        if write[OLDER] is None:
            return None, last, vshard
        payloads = self._coming.pop(key, None)
        if payloads is None:
            older = islice(self._buffer.writes_of(key), 1, None)
            payloads = [last, *(each[PAYLOAD] for each in older), None]
        old = payloads.pop()
        if len(payloads) > 1:
            self._coming[key] = payloads
        return old, payloads[-1], vshard


class _SpilledVersions(_Versions):
    """The same for a large buffer, whose versions may not fit into memory."""

    __slots__ = ("_large", "_payloads", "_places")

    def __init__(
        self, buffer: WriteBuffer, overlay: CatalogOverlay | None, large: LargeBuffer
    ) -> None:
        super().__init__(buffer, overlay)
        self._large = large
        self._payloads: SpillingList[bytes | None] = SpillingList(buffer.spill, _PAGE_PAYLOADS)
        """Those of the keys with many writes, key after key, the newest first."""
        self._places: dict[bytes, tuple[int, int]] = {}
        """For such a key, where its present payload is among them, and its vshard."""

    def next(self, key: bytes, position: int) -> tuple[bytes | None, bytes | None, int]:
        """Search the buffer for a key with few writes, and copy the payloads of another once."""
        if key not in self._places:
            found = self._large.versions(key)
            positions, writes = zip(*islice(found, SEARCHED_WRITES_MAX + 1), strict=True)
            payloads, vshard = [each[PAYLOAD] for each in writes], writes[0][VSHARD]
            if not key.startswith(self._unstored):
                payloads[0] = None
            if len(writes) <= SEARCHED_WRITES_MAX:
                payloads.append(None)
                at = positions.index(position)
                return payloads[at + 1], payloads[at], vshard
            while payloads:
                self._payloads.extend(payloads)
                payloads = [each[PAYLOAD] for _, each in islice(found, _PAGE_PAYLOADS)]
            self._places[key] = len(self._payloads), vshard
            self._payloads.append(None)
        at, vshard = self._places[key]
        self._places[key] = at - 1, vshard
        return self._payloads[at], self._payloads[at - 1], vshard


class _DdlSteps:
    """Puts a transaction's truncations and changed definitions between its other steps."""

    def __init__(self, buffer: WriteBuffer, overlay: CatalogOverlay, record: ChangeRecord) -> None:
        self._record = record
        self._untold, history = overlay.history()
        self._history = deque(history)
        self._told: dict[int, AnyDescriptor | None] = {i: overlay.get(i) for i in self._untold}
        """The descriptors that a reader has after the steps so far."""
        self._silent_until = {
            storage_prefix(how.storage_id): how.write_count
            for how in overlay.replacements
            if isinstance(how, Rewritten)
        }
        """By storage, the position below which its writes are copies, or of no slot's concern."""
        versions = (event.values() for _, event in history if isinstance(event, dict))
        for each in chain.from_iterable(versions):
            if isinstance(each, Table) and each.temporary_session:
                self._silent_until[storage_prefix(each.storage_id)] = len(buffer.undo)
            elif isinstance(each, Table):
                record.vshard = each.home  # For a transaction that changes no row.

    def admit_row(self, position: int, key: bytes) -> bool:
        """Tell whether the write of a row is a change, and if so add the steps before it."""
        if position < self._silent_until.get(key[: _INDEX.start], 0):
            return False
        self.reach(position)
        self._tell_definitions()
        return True

    def reach(self, position: int) -> None:
        """Take in the DDL that came before a position of the undo log."""
        while self._history and self._history[0][0] <= position:
            _, event = self._history.popleft()
            if isinstance(event, Truncation):
                self._tell_definitions()
                self._record.add(event, 0)
            else:
                self._untold |= event

    def _tell_definitions(self) -> None:
        if not self._untold:
            return
        if news := {i: each for i, each in self._untold.items() if each is not self._told[i]}:
            self._told |= news
            self._record.add(DefinitionsStep(news), PAGE_BYTES)
        self._untold = {}
