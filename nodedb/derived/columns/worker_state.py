"""One worker as the node sees it: the copies that it holds, and a statement's query on them."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from msgspec.structs import replace

from nodedb.derived.columns import message as m
from nodedb.derived.columns.copies import (
    CHANGED_KEYS_MIN,
    OutOfDate,
    TableCopy,
)
from nodedb.derived.columns.link import WorkerLink, WorkerProcess
from nodedb.runtime.errors import ProcessEnded
from sql.executor.columnar import NotByColumns

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.derived.columns.copies import Checkpoint, CopiedVersions
    from nodedb.derived.columns.link import WorkerDisk
    from nodedb.derived.columns.shapes import CopyShape
    from nodedb.runtime.scheduling.accounts import Account
    from nodedb.runtime.waiter import Interrupts

COPIES_SHARE: Final = 0.6
"""Of a worker's memory; the rest is for its queries."""
DISK_SHARE: Final = 0.4
"""The same of the room on the disk."""
FEW_COLUMNS: Final = 16
"""So many are copied at once: that costs less than reading the table again for the next query."""
_Result = TypeVar("_Result")
ANY_COPY: Final = ""
MOVED: Final = "vshards have moved since the snapshot"


class CannotCopy(NotByColumns):
    """A table could not be copied, and will not soon be."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(reason)
        self.name = name


class WorkerUser(NamedTuple):
    """A statement, or a part of one, that uses a worker."""

    interrupts: Interrupts
    account: Account
    now: Callable[[], float]
    checkpoint: Checkpoint


class CopySource(NamedTuple):
    """A copy that a query reads, the positions of the columns, and where its rows come from."""

    shape: CopyShape
    positions: frozenset[int]
    versions: CopiedVersions


class TableRead(NamedTuple):
    """One table of a query: ``own`` are the keys that its transaction has written.

    ``to_load`` are the columns that a new copy should have, None if there is a copy.
    """

    shape: CopyShape
    positions: frozenset[int]
    versions: CopiedVersions
    last_cutover: int
    own: dict[bytes, int]
    to_load: frozenset[int] | None


class ColumnWorker:
    """Serves one statement at a time. Unless it ``is_sound`` after that, it has to be ended."""

    def __init__(
        self,
        start: Callable[[], WorkerProcess],
        settings: m.Configure,
        folders: WorkerDisk | None,
    ) -> None:
        """Its process is started when the first copy is made."""
        self._start = start
        self._process: WorkerProcess | None = None
        self._folders = folders
        if folders is not None:
            settings = replace(settings, folder=folders.new_path(), kept_bytes=folders.kept_bytes)
        self._settings = settings
        self._memory_bytes = int(settings.memory_bytes * COPIES_SHARE)
        self._dropped: list[str] = []
        """Copies that it is still to be told to drop."""
        self.copies: dict[str, TableCopy] = {}
        """By name, the one that was used last at the end."""
        self.is_busy = False
        self.is_sound = True
        self.loaded_count = 0

    @property
    def is_running(self) -> bool:
        """Tell whether it has a process."""
        return self._process is not None

    def end(self) -> None:
        """Kill its process, and remove its files."""
        if self._process is not None:
            # Files that it still has open are freed by its exit, which the loop does not wait for.
            self._remove_files()
            self._process.kill()
            self._remove_files()

    def _remove_files(self) -> None:
        if self._folders is not None:
            self._folders.remove(self._settings.folder)

    async def _link(self, interrupts: Interrupts) -> WorkerLink:
        if self._process is not None:
            return WorkerLink(self._process, interrupts)
        self.is_sound = False
        try:
            self._process = self._start()
            link = WorkerLink(self._process, interrupts)
            await link.ask(self._settings, m.Accepted)
        except (OSError, ProcessEnded) as error:
            raise CannotCopy(ANY_COPY, "no worker starts") from error
        self.is_sound = True
        return link

    def drop(self, name: str) -> None:
        """Forget a copy."""
        self._dropped.append(self.copies.pop(name).name)

    async def compute(
        self,
        sources: list[CopySource],
        user: WorkerUser,
        admit: Callable[[list[CopyShape]], None],
        run: Callable[[WorkerLink], Awaitable[_Result]],
    ) -> _Result:
        """Bring copies to their snapshot, and ``run`` a query on them.

        Raises NotByColumns, as ``admit`` may for the copies that have to be made.
        """
        reads = [await self._read_changes(each, user.checkpoint) for each in sources]
        loads = [read.to_load for read in reads]
        if missing := [read.shape for read in reads if read.to_load is not None]:
            admit(missing)
            loads = self._make_room(reads)
        link = await self._link(user.interrupts)
        for read, loaded in zip(reads, loads, strict=True):
            copy = await self._prepare(link, read, loaded, user.checkpoint)
            if unfit := copy.unfit & read.positions:
                name = read.shape.column_names[min(unfit)]
                raise NotByColumns(f'column "{name}" has NaN, minus zero or a very long value')
            if copy.last_cutover != read.versions.last_cutover:
                raise NotByColumns(MOVED)
            copy.idle_looks = 0
            copy.used |= read.positions
            self.copies[copy.name] = self.copies.pop(copy.name)
        try:
            return await run(link)
        finally:
            self.is_sound = not link.is_waiting

    async def _read_changes(self, source: CopySource, checkpoint: Checkpoint) -> TableRead:
        """Find out what a table needs."""
        shape, positions, versions = source
        own = await versions.own_keys(CHANGED_KEYS_MIN, checkpoint)
        if own is None:
            raise NotByColumns(f'the transaction has written many rows of "{shape.table_name}"')
        if versions.timestamp < versions.last_cutover:
            raise NotByColumns(MOVED)
        read = partial(TableRead, shape, positions, versions, versions.last_cutover, own)
        copy = self.copies.get(shape.name)
        if copy is None:
            narrow = shape.narrow_columns()
            return read(positions | narrow if len(narrow) <= FEW_COLUMNS else positions)
        if versions.timestamp < copy.floor:
            raise NotByColumns(f'the copy of "{shape.table_name}" is newer than the snapshot')
        kept = copy.still_in(shape)
        if copy.columns.keys() == kept >= positions:
            with contextlib.suppress(OutOfDate):
                await copy.read_changes(versions, checkpoint)
                return read(None)
        # If its queries differ, more columns now spare reading it for each of them.
        more = kept & copy.used if positions <= kept else kept | shape.narrow_columns()
        return read(positions | more)

    def _bytes_max(self) -> int:
        """Return how large all copies together may be."""
        if self._folders is None:
            return self._memory_bytes
        on_disk = max(0, sum(copy.byte_count for copy in self.copies.values()) - self._memory_bytes)
        return self._memory_bytes + int(DISK_SHARE * (on_disk + self._folders.room_bytes()))

    def _make_room(self, reads: list[TableRead]) -> list[frozenset[int] | None]:
        """Drop other copies; returns for each table the columns that are to be loaded, if any."""
        bytes_max = self._bytes_max()
        for read in reads:
            if read.to_load is not None and read.shape.name in self.copies:
                self.drop(read.shape.name)
        needed = {read.shape.name for read in reads}
        held = sum(copy.byte_count for key, copy in self.copies.items() if key in needed)
        ample = [read.to_load for read in reads]
        least = [None if read.to_load is None else read.positions for read in reads]
        for choice in (ample, least):
            pairs = zip(reads, choice, strict=True)
            size = held + sum(r.shape.copy_bytes(some) for r, some in pairs if some is not None)
            if size <= bytes_max:
                others = [key for key in self.copies if key not in needed]
                while size + sum(self.copies[key].byte_count for key in others) > bytes_max:
                    self.drop(others.pop(0))
                return choice
        raise NotByColumns("the columns fit neither a worker's memory nor the disk")

    async def _prepare(
        self,
        link: WorkerLink,
        read: TableRead,
        loaded: frozenset[int] | None,
        checkpoint: Checkpoint,
    ) -> TableCopy:
        """Have a copy be the statement's snapshot; with ``loaded`` it is made first."""
        shape, versions = read.shape, read.versions
        self.is_sound = False
        try:
            if self._dropped:
                names, self._dropped = self._dropped, []
                await link.ask(m.DropCopies(names), m.Accepted)
            if loaded is not None:
                copy = self.copies[shape.name] = TableCopy(shape, loaded, read.last_cutover)
                await copy.load(link, versions, checkpoint)
                self.loaded_count += 1
            copy = self.copies[shape.name]
            await copy.replace_stale(link, versions, read.own, checkpoint)
        except OutOfDate:
            reason = f'many rows of "{shape.table_name}" are newer than the snapshot'
            raise NotByColumns(reason) from None
        except NotByColumns as refusal:
            reason = f'"{shape.table_name}" cannot be copied: {refusal}'
            raise CannotCopy(shape.name, reason) from refusal
        self.is_sound = True
        return copy
