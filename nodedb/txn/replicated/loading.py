"""Fetches a mirror from its table's home, by ordinary reads at one timestamp.

After a small write only the keys in the leader's change logs are read again. A log that has a gap,
or names many keys, leads to a scan of its whole index.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.kv.keys import index_prefix, prefix_range
from nodedb.kv.requests import request as r
from nodedb.storage.codecs.long_values import chunks_prefix
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.refusals import refusal_error
from nodedb.txn.replicated.mirror import Mirror, MirroredIndex
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.txn.groups.coordinator import Coordinator
    from sql.catalog.descriptor import Table

CHANGES_MAX: Final = 256
"""So many changed keys of one index are read singly. It is less than a page of a change log."""
FIRST_PAGE_KEYS: Final = 64
PAGE_KEYS: Final = 1024
PAGE_BYTES: Final = 1 << 20
_Answer = TypeVar("_Answer")


class MirrorLoad:
    """Fills one mirror from one group. ``check`` is called between steps, and raises to end it."""

    def __init__(
        self, coordinator: Coordinator, group_id: int, mirror: Mirror, check: Callable[[], None]
    ) -> None:
        self._coordinator = coordinator
        self._group_id = group_id
        self._mirror = mirror
        self._check = check
        self.key_count = 0
        """How many keys it has fetched."""

    async def run(self, table: Table, base: Mirror | None) -> None:
        """Fetch a table. ``base`` is an earlier mirror of the same indexes in the same group."""
        index_ids = sorted({PRIMARY_INDEX_ID, *(index.index_id for index in table.indexes)})
        prefixes = [index_prefix(table.storage_id, each) for each in index_ids]
        for prefix in (*prefixes, chunks_prefix(table.storage_id)):
            await self._fetch(prefix, None if base is None else base.indexes[prefix])
        self._check()

    async def _fetch(self, prefix: bytes, old: MirroredIndex | None) -> None:
        mirror, (start, end) = self._mirror, prefix_range(prefix)
        timestamp, place = mirror.last_timestamp, None if old is None else old.place
        log = await self._ask(r.ReadChanges(start, end, timestamp, place), r.ChangedKeys)
        if old is None or log.changes is None:
            mirror.indexes[prefix] = MirroredIndex(log.place)
            await self._scan(mirror.indexes[prefix], start, end)
        elif len(log.changes) > CHANGES_MAX:
            await self._fetch(prefix, None)
        elif keys := tuple(sorted({key for key, _, _ in log.changes})):
            found = await self._ask(r.Read(keys, timestamp), r.Payloads)
            mirror.indexes[prefix] = old.changed(log.place, zip(keys, found.payloads, strict=True))
            self.key_count += len(keys)
        else:
            mirror.indexes[prefix] = old

    async def _scan(self, index: MirroredIndex, start: bytes | None, end: bytes) -> None:
        limit = FIRST_PAGE_KEYS
        while start is not None:
            page = await self._ask(r.Scan(start, end, self._mirror.last_timestamp, limit), r.Items)
            start, before = page.bound, index.byte_count
            index.extend(page.items)
            self.key_count += len(page.items)
            fitting = PAGE_BYTES * limit // max(index.byte_count - before, 1)
            limit = max(1, min(4 * limit, fitting, PAGE_KEYS))

    async def _ask(self, request: r.Request, kind: type[_Answer]) -> _Answer:
        await self._coordinator.pause(0.0)  # A leader in this process answers without a wait.
        self._check()
        answer, _ = await self._coordinator.until_served(self._group_id, request, REQUEST_SECONDS)
        if isinstance(answer, r.Refused):
            raise refusal_error(answer)
        assert isinstance(answer, kind), answer
        return answer
