"""The catalog as it was at a feed's position (``nodedb.kv.metadata.past``)."""

from __future__ import annotations

from collections import deque
from copy import copy
from typing import TYPE_CHECKING

from sql.catalog.descriptor import Table
from sql.catalog.descriptors.user_types import make_known
from sql.catalog.snapshot import CatalogSnapshot

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.derived.feed.source import JournalSource
    from nodedb.kv.metadata.past import PastChange
    from nodedb.runtime.waiter import Interrupts
    from sql.catalog.descriptor import AnyDescriptor


class PastDefinitions:
    """They are right if the slot was not lost by the time that ``advance`` has returned."""

    def __init__(
        self,
        source: JournalSource,
        database_id: int,
        wants: Callable[[CatalogSnapshot, Table], bool],
        interrupts: Interrupts,
    ) -> None:
        self.catalog = CatalogSnapshot()
        self.last_changed: set[int] = set()
        """The descriptors that the commit of the last ``advance`` may have changed itself."""
        self._source = source
        self._metadata = source.metadata
        self.database_id = database_id
        self._wants = wants
        self._interrupts = interrupts
        self._count = -1
        """How many changes ``catalog`` has had."""
        self._coming: deque[PastChange] = deque()
        self._by_storage: dict[int, Table] = {}
        self._is_wanted: dict[int, bool] = {}

    def stored_under(self, storage_id: int) -> Table | None:
        """Return the table that has a storage."""
        return self._by_storage.get(storage_id)

    def is_wanted(self, table_id: int) -> bool:
        """Tell whether the consumer follows a table."""
        if table_id not in self._is_wanted:
            table = self.catalog.table(table_id)
            self._is_wanted[table_id] = (
                table is not None
                and not table.temporary_session
                and self.catalog.database_of(table) == self.database_id
                and self._wants(self.catalog, table)
            )
        return self._is_wanted[table_id]

    def with_changes(self, changed: dict[int, AnyDescriptor | None]) -> PastDefinitions:
        """Return the definitions of a moment within a transaction. They cannot ``advance``."""
        other = copy(self)
        other._branch_off(changed)  # noqa: SLF001  of the same class
        return other

    def _branch_off(self, changed: dict[int, AnyDescriptor | None]) -> None:
        self._by_storage, self._is_wanted = dict(self._by_storage), {}
        self._change(changed, is_committed=False)

    async def advance(self, timestamp: int) -> None:
        """Become those of a commit, which is later than the last one."""
        self.last_changed.clear()
        while self._count != self._metadata.change_count:
            if not self._coming and self._count >= 0:
                self._coming.extend(self._metadata.past.behind(self._count - 1))
            if not self._coming or self._coming[0].number != self._count:
                await self._load(timestamp)
                return
            changed: dict[int, AnyDescriptor | None] = {}
            while self._coming and self._coming[0].timestamp <= timestamp:
                change = self._coming.popleft()
                changed |= change.after
                self._count = change.number + 1
            if not changed:
                return
            self.last_changed.update(changed)
            self._change(changed)
            await self._source.pause(self._interrupts)

    async def _load(self, timestamp: int) -> None:
        """Undo on the newest catalog what is later than a timestamp."""
        undone: dict[int, AnyDescriptor | None] = {}
        first = last = -1
        while page := self._metadata.past.behind(last):
            for change in page:
                if first < 0 and change.timestamp > timestamp:
                    first = change.number
                if first >= 0:
                    for descriptor_id, before in change.before.items():
                        undone.setdefault(descriptor_id, before)
            last = page[-1].number
            await self._source.pause(self._interrupts)
        self._coming.clear()
        self.catalog = self._metadata.catalog
        self._by_storage = {table.storage_id: table for table in self.catalog.all(Table)}
        self._count = self._metadata.change_count if first < 0 else first
        self._change(undone)
        self.last_changed.update(table.id for table in self._by_storage.values())

    def _change(
        self, changed: dict[int, AnyDescriptor | None], *, is_committed: bool = True
    ) -> None:
        newest, puts = self._metadata.catalog, [d for d in changed.values() if d is not None]
        for descriptor_id in changed:
            if (old := self.catalog.table(descriptor_id)) is not None:
                self._by_storage.pop(old.storage_id, None)
        self._by_storage.update((put.storage_id, put) for put in puts if isinstance(put, Table))
        self._is_wanted.clear()
        if is_committed and self._count == self._metadata.change_count:
            self.catalog = newest
            return
        # A process that has started since they were dropped does not know the types.
        make_known(put for put in puts if newest.get(put.id) is None)
        self.catalog = self.catalog.with_changes(
            puts, changed, schema_version=-1 - self._count, next_id=newest.next_id
        )
