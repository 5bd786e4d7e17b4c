"""One worker as the node sees it: the copies that it holds, and a statement's query on them."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.derived.columns import message as m
from nodedb.derived.columns.copies import (
    CHANGED_KEYS_MIN,
    OutOfDate,
    TableCopy,
    copy_bytes,
    narrow_columns,
)
from nodedb.derived.columns.link import WorkerLink, WorkerProcess
from nodedb.runtime.errors import ProcessEnded
from sql.errors import OutOfMemory
from sql.executor.columnar import NotByColumns

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.rows.table_versions import TableVersions
    from sql.catalog.descriptor import Table
    from sql.executor.columnar import ColumnQuery
    from sql.functions.context import ExecutionContext

COPIES_SHARE: Final = 0.6
"""Of a worker's memory; the rest is for its queries."""
FEW_COLUMNS: Final = 16
"""So many are copied at once: that costs less than reading the table again for the next query."""
ANY_STORAGE: Final = 0
_MOVED: Final = "vshards have moved since the snapshot"


class CannotCopy(NotByColumns):
    """A table could not be copied, and will not soon be."""

    def __init__(self, storage_id: int, reason: str) -> None:
        super().__init__(reason)
        self.storage_id = storage_id


class TableRead(NamedTuple):
    """One table of a query: ``own`` are the keys that its transaction has written.

    ``to_load`` are the columns that a new copy should have, None if there is a copy.
    """

    table: Table
    positions: frozenset[int]
    versions: TableVersions
    last_cutover: int
    own: dict[bytes, int]
    to_load: frozenset[int] | None


class ColumnWorker:
    """Serves one statement at a time. Unless it ``is_sound`` after that, it has to be ended."""

    def __init__(self, start: Callable[[], WorkerProcess], settings: m.Configure) -> None:
        """Its process is started when the first copy is made."""
        self._start = start
        self._process: WorkerProcess | None = None
        self._settings = settings
        self._bytes_max = int(settings.memory_bytes * COPIES_SHARE)
        self._dropped: list[str] = []
        """Copies that it is still to be told to drop."""
        self.copies: dict[int, TableCopy] = {}
        """By storage, the one that was used last at the end."""
        self.is_busy = False
        self.is_sound = True
        self.loaded_count = 0

    @property
    def is_running(self) -> bool:
        """Tell whether it has a process."""
        return self._process is not None

    def end(self) -> None:
        """Kill its process."""
        if self._process is not None:
            self._process.kill()

    async def _link(self, interrupts: Interrupts) -> WorkerLink:
        if self._process is not None:
            return WorkerLink(self._process, interrupts)
        self.is_sound = False
        try:
            self._process = self._start()
            link = WorkerLink(self._process, interrupts)
            await link.ask(self._settings, m.Accepted)
        except (OSError, ProcessEnded) as error:
            raise CannotCopy(ANY_STORAGE, "no worker starts") from error
        self.is_sound = True
        return link

    def drop(self, storage_id: int) -> None:
        """Forget a copy."""
        self._dropped.append(self.copies.pop(storage_id).name)

    async def compute(
        self,
        query: ColumnQuery,
        context: ExecutionContext,
        interrupts: Interrupts,
        admit: Callable[[list[Table]], None],
    ) -> list[bytes]:
        """Return a query's batches. Raises NotByColumns, as ``admit`` may for tables to copy."""
        reads = [await self._read_changes(*each, context) for each in query.tables]
        if missing := [read.table for read in reads if read.to_load is not None]:
            admit(missing)
        loads = self._make_room(reads)
        link = await self._link(interrupts)
        for read, loaded in zip(reads, loads, strict=True):
            table = read.table
            copy = await self._prepare(link, read, loaded, context)
            if unfit := copy.unfit & read.positions:
                name = table.columns[min(unfit)].name
                raise NotByColumns(f'column "{name}" has NaN, minus zero or a very long value')
            if copy.last_cutover != read.versions.last_cutover:
                raise NotByColumns(_MOVED)
            copy.idle_looks = 0
            self.copies[table.storage_id] = self.copies.pop(table.storage_id)
        try:
            return await _batches(link, query, context)
        finally:
            self.is_sound = not link.is_waiting

    async def _read_changes(
        self, table: Table, positions: frozenset[int], context: ExecutionContext
    ) -> TableRead:
        """Find out what a table needs."""
        versions: TableVersions = context.store.versions(table)
        own = await versions.own_keys(CHANGED_KEYS_MIN, context.checkpoint)
        if own is None:
            raise NotByColumns(f'the transaction has written many rows of "{table.name}"')
        if versions.timestamp < versions.last_cutover:
            raise NotByColumns(_MOVED)
        read = partial(TableRead, table, positions, versions, versions.last_cutover, own)
        copy = self.copies.get(table.storage_id)
        if copy is None:
            narrow = narrow_columns(table)
            return read(positions | narrow if len(narrow) <= FEW_COLUMNS else positions)
        if versions.timestamp < copy.floor:
            raise NotByColumns(f'the copy of "{table.name}" is newer than the snapshot')
        kept = copy.still_in(table)
        if copy.columns.keys() == kept >= positions:
            with contextlib.suppress(OutOfDate):
                await copy.read_changes(versions, context.checkpoint)
                return read(None)
        # If its queries differ, more columns now spare reading it for each of them.
        more = kept if positions <= kept else kept | narrow_columns(table)
        return read(positions | more)

    def _make_room(self, reads: list[TableRead]) -> list[frozenset[int] | None]:
        """Drop other copies; returns for each table the columns that are to be loaded, if any."""
        for read in reads:
            if read.to_load is not None and read.table.storage_id in self.copies:
                self.drop(read.table.storage_id)
        needed = {read.table.storage_id for read in reads}
        held = sum(copy.byte_count for key, copy in self.copies.items() if key in needed)
        ample = [read.to_load for read in reads]
        least = [None if read.to_load is None else read.positions for read in reads]
        for choice in (ample, least):
            pairs = zip(reads, choice, strict=True)
            size = held + sum(copy_bytes(r.table, some) for r, some in pairs if some is not None)
            if size <= self._bytes_max:
                others = [key for key in self.copies if key not in needed]
                while size + sum(self.copies[key].byte_count for key in others) > self._bytes_max:
                    self.drop(others.pop(0))
                return choice
        raise NotByColumns("the columns do not fit a worker's memory")

    async def _prepare(
        self,
        link: WorkerLink,
        read: TableRead,
        loaded: frozenset[int] | None,
        context: ExecutionContext,
    ) -> TableCopy:
        """Have a copy be the statement's snapshot; with ``loaded`` it is made first."""
        table, versions = read.table, read.versions
        self.is_sound = False
        try:
            if self._dropped:
                names, self._dropped = self._dropped, []
                await link.ask(m.DropCopies(names), m.Accepted)
            if loaded is not None:
                copy = self.copies[table.storage_id] = TableCopy(table, loaded, read.last_cutover)
                await copy.load(link, versions, context.checkpoint)
                self.loaded_count += 1
            copy = self.copies[table.storage_id]
            await copy.replace_stale(link, versions, read.own, context.checkpoint)
        except OutOfDate:
            raise NotByColumns(f'many rows of "{table.name}" are newer than the snapshot') from None
        except NotByColumns as refusal:
            reason = f'"{table.name}" cannot be copied: {refusal}'
            raise CannotCopy(table.storage_id, reason) from refusal
        self.is_sound = True
        return copy


async def _batches(link: WorkerLink, query: ColumnQuery, context: ExecutionContext) -> list[bytes]:
    """Take the whole result: no client holds a worker, and no row is out before an error is."""
    for check in query.checks:
        await link.ask(m.RunQuery(*check), m.ResultBatches)
    batches: list[bytes] = []
    size = 0
    request: m.WorkerRequest = m.RunQuery(query.text, query.parameters)
    while True:
        answer = await link.ask(request, m.ResultBatches)
        batches += answer.batches
        size += sum(map(len, answer.batches))
        try:
            # The operators above need memory too.
            context.memory.check(2 * size)
        except OutOfMemory:
            raise NotByColumns("the result does not fit the query's memory") from None
        if answer.is_last:
            return batches
        request = m.FetchMore()
