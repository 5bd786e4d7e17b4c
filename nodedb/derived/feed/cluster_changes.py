"""Reads all commits of a cluster after a slot's position, in their stored form (ADR 0086).

Rows are not decoded and no table is looked up: a reader that has the catalog's changes knows which
storage is whose. So a rewrite is inserts under a new storage, and TRUNCATE is nothing.
"""

from __future__ import annotations

import secrets
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.derived.feed.merge import JournalGap, MergedJournals
from nodedb.derived.feed.rows import CHUNKS_AT_ONCE
from nodedb.kv.changes.journal import (
    DELETED,
    FINISHED,
    INSERTED,
    TIMESTAMP_BYTES,
    UPDATED,
    first_key,
    split_rows,
)
from nodedb.storage.codecs.long_values import ValueReference, chunk_keys
from nodedb.txn.rows.cursors.long_reads import decompressed_parts
from nodedb.txn.rows.writes.long_writes import references_in
from sql.errors import DataCorrupted, SerializationFailure

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from cluster.metadata.command import ReplicationSlot
    from nodedb.derived.feed.holds import SlotHolds
    from nodedb.derived.feed.source import JournalSource
    from nodedb.kv.metadata.past import PastChange
    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.engine import KeyValue

CHANGED_DESCRIPTORS_MAX: Final = 20_000
"""A reading ends with the change that has brought it to so many."""
SECTION: Final = slice(TIMESTAMP_BYTES, TIMESTAMP_BYTES + 1)
STORAGE: Final = slice(SECTION.stop, SECTION.stop + 4)
_WANTED: Final = frozenset((DELETED, UPDATED, INSERTED, FINISHED))


class LogPlace(NamedTuple):
    """The newest segment that an archive has: the commits in (start, end] of a line.

    ``is_given_here``: the cluster's oracle has come as far as ``end``. Otherwise a slot that is
    moved there would skip commits. ``new_line_after`` is where another line may begin.
    """

    line: str = ""
    start: int = 0
    end: int = 0
    is_given_here: bool = True
    new_line_after: int = 0


def new_line() -> str:
    """Return a name for one incarnation of a slot, which it has in place of a plugin's."""
    return f"archive_{secrets.token_hex(8)}"


class ClusterChanges:
    """One reading, behind the timestamp ``start``. It is good if ``check`` passes after it."""

    def __init__(
        self, source: JournalSource, holds: SlotHolds, slot: ReplicationSlot, interrupts: Interrupts
    ) -> None:
        self.line = slot.plugin
        self.start = slot.confirmed
        self._name = slot.name
        self._source = source
        self._holds = holds
        self._interrupts = interrupts

    def check(self) -> None:
        """Raise 40001 if what was read may have been removed meanwhile."""
        slot = self._holds.find(self._name)
        if slot is None or slot.is_lost or (slot.plugin, slot.confirmed) != (self.line, self.start):
            raise SerializationFailure(f'replication slot "{self._name}" has moved on, or is lost')

    async def catalog_changes(self, end: int) -> tuple[int, list[PastChange], int]:
        """Return the number of the first change, the changes, and up to where these are all."""
        metadata = self._source.metadata
        found: list[PastChange] = []
        last, count = -1, 0
        while page := metadata.past.behind(last):
            for change in page:
                if change.timestamp > end:
                    return (found[0] if found else change).number, found, end
                if change.timestamp > self.start:
                    found.append(change)
                    count += len(change.after)
                    end = change.timestamp if count > CHANGED_DESCRIPTORS_MAX else end
            last = page[-1].number
            await self._source.pause(self._interrupts)
        return found[0].number if found else metadata.change_count, found, end

    async def entries(self, end: int) -> AsyncIterator[list[KeyValue]]:
        """Yield the journals' entries of rows, of sequences and of finished transactions."""
        keys = first_key(self.start + 1), first_key(end + 1)
        merged = MergedJournals(self._source, *keys, end, self._interrupts)
        try:
            while await merged.next_key():
                yield [entry for entry in merged.take_ready() if entry[0][SECTION] in _WANTED]
        except JournalGap:
            await self._holds.catch_up()
            self.check()
            await self._give_up()

    async def _give_up(self) -> None:
        """End a line whose slot is good while a journal says otherwise."""
        await self._holds.change(
            self._name,
            lambda s: None if s and (s.plugin, s.confirmed) == (self.line, self.start) else s,
        )
        raise SerializationFailure(f'replication slot "{self._name}" has lost changes')

    async def long_values(
        self, key: bytes, value: bytes
    ) -> AsyncIterator[tuple[bytes, int, bytes]]:
        """Yield the long values that an entry's new row has and its old one had not, in chunks.

        Each chunk comes decompressed, with its value's name and a number that tells its place.
        """
        old, new = map(references_in, split_rows(value))
        storage_id = int.from_bytes(key[STORAGE], "big")
        for position, reference in new.items():
            if old.get(position) == reference:
                continue
            parts, number = self._stored_parts(storage_id, reference), 0
            if reference.is_compressed:
                pause = partial(self._source.pause, self._interrupts)
                parts = decompressed_parts(parts, reference.byte_count, pause)
            async for part in parts:
                yield reference.name, number, part
                number += CHUNKS_AT_ONCE

    async def _stored_parts(
        self, storage_id: int, reference: ValueReference
    ) -> AsyncIterator[bytes]:
        for first in range(0, reference.chunk_count, CHUNKS_AT_ONCE):
            end = min(first + CHUNKS_AT_ONCE, reference.chunk_count)
            keys = chunk_keys(storage_id, reference.name, first, end)
            chunks = await self._source.chunks(keys, reference.vshard, self._interrupts)
            if len(chunks) < len(keys):
                await self._holds.catch_up()
                self.check()  # Those of a slot that has moved on are missing by right.
                raise DataCorrupted(f"chunks of a long value of storage {storage_id} are missing")
            yield b"".join(chunks)
