"""Decodes a commit that has no change record into its net effect on each row (ADR 0082).

Such commits were made below cluster version 14. They are sent as earlier releases sent
them, because a consumer may have stored a position in one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.derived.feed.events import ChangedRow, FeedTruncate
from nodedb.derived.feed.lsn import lsn_of
from nodedb.derived.feed.replaced import decode_replacement
from nodedb.derived.feed.unique_order import KeyedUpdate, KeyFilter, UniqueKeys, in_order
from nodedb.kv.changes.journal import (
    AFTER_REWRITE,
    REPLACED,
    TIMESTAMP_BYTES,
    UPDATED,
    first_key,
    split_rows,
)
from nodedb.kv.keys import prefix_range
from nodedb.storage.codecs.stamps import xmin_of
from nodedb.storage.row_codec import decode_stored
from sql.catalog.descriptors.publications import PublishedTable
from sql.catalog.descriptors.user_types import make_known
from sql.catalog.replacements import Rewritten, Truncated

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.derived.feed.definitions import PastDefinitions
    from nodedb.derived.feed.merge import MergedJournals
    from nodedb.derived.feed.rows import JournalRows
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

HELD_BYTES_MAX: Final = 16 << 20
"""Of the updates that wait for their place in the order; more are read again."""
_STORAGE_BYTES: Final = 4
Decoded = ChangedRow | FeedTruncate | None
"""None: an entry was passed that gives nothing now."""


class NetEffect:
    """Of the commit at which ``entries`` stand, and whose catalog ``definitions`` has."""

    def __init__(
        self,
        timestamp: int,
        entries: MergedJournals,
        definitions: PastDefinitions,
        rows: JournalRows,
    ) -> None:
        self.catalog = definitions.catalog
        """With the first change it also has the types that only rewritten tables have had."""
        self.xid, self.origin = xmin_of(timestamp), None
        self._lsn = lsn_of(timestamp - 1) + 1
        self._start = first_key(timestamp)
        self._entries = entries
        self._definitions = definitions
        self._rows = rows
        self._replaced: dict[int, Truncated | Rewritten] = {}
        """What has become of the storages that it has dropped."""
        self._copies: set[int] = set()
        """The storages that it has filled by rewriting."""
        self._forms: dict[tuple[int, int], Table] = {}
        """By storage and number of values, what rows are sent as."""

    async def changes(self) -> AsyncIterator[Decoded]:
        """Yield the changes, all under the first of the two LSNs that there are for them."""
        async for change in self._by_table():
            yield change and change._replace(lsn=self._lsn)

    async def _by_table(self) -> AsyncIterator[Decoded]:
        """Pass all its entries, one table's of a section after another's."""
        entries = self._entries
        for truncate in await self._read_replacements():
            yield truncate
        while key := await entries.next_key(self._start):
            is_after_rewrite = key.startswith(AFTER_REWRITE, TIMESTAMP_BYTES)
            at = TIMESTAMP_BYTES + (1 + _STORAGE_BYTES if is_after_rewrite else 0)
            run = key[: at + 1 + _STORAGE_BYTES]
            storage_id = int.from_bytes(run[-_STORAGE_BYTES:], "big")
            is_copy = storage_id in self._copies and not is_after_rewrite
            table = None if is_copy else self._table_of(storage_id)
            if table is not None and key.startswith(UPDATED, at):
                async for change in self._updates(table, run):
                    yield change
                continue
            while await entries.next_key(run):
                if table is None:
                    entries.pass_ready(run)
                yield None if table is None else await self._change(table, entries.take())

    async def _change(self, table: Table, value: bytes) -> ChangedRow:
        """Return an entry's rows; without the columns that were added after it was written."""
        change = await self._rows.change(table, *split_rows(value))
        if change.new is None or table.id not in self._definitions.last_changed:
            return change
        form = table.storage_id, len(decode_stored(split_rows(value)[1]))
        if form not in self._forms:
            self._forms[form] = _narrowed(self.catalog, table, form[1])
        return change._replace(table=self._forms[form])

    async def _read_replacements(self) -> list[FeedTruncate]:
        """Tables that refer to each other were truncated together, and are again."""
        emptied: dict[tuple[bool, bool], dict[int, Table]] = {}
        start, is_wanted = self._start + REPLACED, self._definitions.is_wanted
        while key := await self._entries.next_key(start):
            storage_id = int.from_bytes(key[len(start) :][:_STORAGE_BYTES], "big")
            how = self._replaced[storage_id] = decode_replacement(self._entries.take())
            if isinstance(how, Rewritten):
                self._copies.add(how.storage_id)
                if how.dropped:
                    make_known(how.dropped)
                    version, next_id = self.catalog.schema_version, self.catalog.next_id
                    self.catalog = self.catalog.with_changes(
                        how.dropped, (), schema_version=version, next_id=next_id
                    )
            elif (table := self._definitions.catalog.table(how.table_id)) is not None and (
                table.partitioning is not None or is_wanted(table.id)
            ):
                emptied.setdefault((how.is_cascade, how.restarts_identity), {})[table.id] = table
        return [
            FeedTruncate(tuple(tables.values()), *how)
            for how, tables in emptied.items()
            if any(map(is_wanted, tables))
        ]

    def _table_of(self, storage_id: int) -> Table | None:
        """Return the table that had a storage, if it is wanted and was not truncated later."""
        first = self._replaced.get(storage_id)
        while (how := self._replaced.get(storage_id)) is not None:
            if isinstance(how, Truncated):
                return None
            storage_id = how.storage_id
        last = self._definitions.stored_under(storage_id)
        if last is None or not self._definitions.is_wanted(last.id):
            return None
        return first.old if isinstance(first, Rewritten) else last

    async def _updates(self, table: Table, run: bytes) -> AsyncIterator[Decoded]:
        """Yield those that change no unique key at once, and the others when all are known."""
        entries, keys, held = self._entries, UniqueKeys.of(table), _HeldUpdates()
        given_up: KeyFilter | None = None
        while await entries.next_key(run):
            before = self._rows.byte_count
            change = await self._change(table, entries.take())
            if (update := keys.keyed(change)) is None:
                yield change
                continue
            if given_up is not None:
                given_up.add(update.given_up)
            elif not held.add(update, self._rows.byte_count - before):
                given_up = KeyFilter()
                given_up.add(key for each in held.take() for key in each.given_up)
            yield None
        if given_up is None:
            for change in in_order(held.take()):
                yield change
        else:
            async for decoded in self._many_updates(table, run, given_up):
                yield decoded

    async def _many_updates(
        self, table: Table, run: bytes, given_up: KeyFilter
    ) -> AsyncIterator[Decoded]:
        """Yield those that change unique keys, reading them again.

        If too many wait for others, these are deleted; and inserted by a third reading.
        """
        held, is_split = _HeldUpdates(), False
        async for update, byte_count in self._read_again(table, run):
            if update is None or not given_up.has_any(update.taken):
                yield None if update is None else update.change
                continue
            is_split |= not held.add(update, byte_count)
            for each in held.take() if is_split else ():
                yield each.change._replace(new=None)
            yield None
        for change in in_order(held.take()):
            yield change
        if is_split:
            async for update, _ in self._read_again(table, run):
                is_deleted = update is not None and given_up.has_any(update.taken)
                yield update.change._replace(old=None) if update and is_deleted else None

    async def _read_again(
        self, table: Table, run: bytes
    ) -> AsyncIterator[tuple[KeyedUpdate | None, int]]:
        entries, keys = self._entries.part(*prefix_range(run)), UniqueKeys.of(table)
        while await entries.next_key():
            before = self._rows.byte_count
            update = keys.keyed(await self._change(table, entries.take()))
            yield update, self._rows.byte_count - before


def _narrowed(catalog: CatalogSnapshot, table: Table, count: int) -> Table:
    """Return a table with its first columns only, unless what it is sent by needs the others."""
    needed = [key.position for index in table.indexes for key in index.keys]
    for each in catalog.users(table.id, PublishedTable):
        needed += (*each.columns, *(position for _, position in each.condition_columns))
    if count >= len(table.columns) or table.is_partition or max(needed, default=0) >= count:
        return table
    return replace(table, columns=table.columns[:count])


class _HeldUpdates:
    def __init__(self) -> None:
        self._updates: list[KeyedUpdate] = []
        self._byte_count = 0

    def add(self, update: KeyedUpdate, byte_count: int) -> bool:
        """Tell whether there is still space; a single one always fits."""
        self._updates.append(update)
        self._byte_count += byte_count
        return self._byte_count <= HELD_BYTES_MAX or len(self._updates) == 1

    def take(self) -> list[KeyedUpdate]:
        updates, self._updates, self._byte_count = self._updates, [], 0
        return updates
