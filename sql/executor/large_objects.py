"""Large objects as rows: each one's owner and privileges, and its bytes in pages.

A page that was never written reads as zeros, and so does the end of a short one that has another
behind it. A transaction that writes pages holds the object's row FOR KEY SHARE, so only its removal
waits for the writer.

Privileges are the caller's to check. Source: PostgreSQL docs, "Large Objects".
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.catalog.large_objects import PAGE_BYTES, decode_acl, encode_acl
from sql.errors import UndefinedObject
from sql.executor.store import KeySpan, TableAccess

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from sql.catalog.base import AclItem
    from sql.catalog.descriptor import Table
    from sql.catalog.large_objects import ObjectStore
    from sql.executor.store import LockStrength, Store

_BATCH_BYTES: Final = 256 * PAGE_BYTES
"""So much is written before others get a turn."""


class ObjectRow(NamedTuple):
    """One large object; ``acl`` None means that only its owner may use it."""

    oid: int
    owner: int
    acl: tuple[AclItem, ...] | None = None

    @property
    def stored(self) -> tuple[int, int, bytes | None]:
        """Its row."""
        return self.oid, self.owner, encode_acl(self.acl)

    @property
    def grant_roles(self) -> set[int]:
        """The roles that its privileges name."""
        return {role for item in self.acl or () for role in (item.grantee, item.grantor)}


def undefined_object(oid: int) -> UndefinedObject:
    """Return the error for an object that is not there."""
    return UndefinedObject(f"large object {oid} does not exist")


def _decoded(row: Any) -> ObjectRow:
    return ObjectRow(row[0], row[1], decode_acl(row[2]))


class ObjectRows:
    """A database's large objects as one command sees them: without what it writes itself."""

    def __init__(
        self, tables: ObjectStore, store: Store, checkpoint: Callable[[], Awaitable[None]]
    ) -> None:
        self._objects = TableAccess(tables.objects)
        self._pages = TableAccess(tables.pages)
        self._store = store
        self._checkpoint = checkpoint

    # Objects

    async def find(self, oid: int, lock: LockStrength | None = None) -> ObjectRow:
        """Return an object, with a lock as it is once that is held. Raises 42704."""
        table = self._objects.table
        row = await self._store.get(table, (oid,))
        if row is not None and lock is not None:
            ((row, _),) = await self._store.lock(table, (row,), lock, "wait")
        if row is None:
            raise undefined_object(oid)
        return _decoded(row)

    async def all(self) -> AsyncIterator[ObjectRow]:
        """Yield all objects in the order of their OIDs."""
        async for rows in self._batches(self._objects.table, KeySpan((), ())):
            for row in rows:
                yield _decoded(row)

    async def last_oid(self, among: range) -> int:
        """Return the greatest of some OIDs that is in use, 0 if none is."""
        row = await self._last(self._objects.table, KeySpan((among[0],), (among[-1],)))
        return 0 if row is None else int(row[0])

    async def add(self, new: ObjectRow) -> bool:
        """Make an empty object; False if its OID is taken."""
        return await self._store.insert_or_conflict(self._objects, new.stored, (), None) is None

    async def change(self, old: ObjectRow, new: ObjectRow) -> None:
        """Give a locked object another owner, or other privileges."""
        await self._store.update(self._objects, (old.stored,), (new.stored,))

    async def remove(self, old: ObjectRow) -> None:
        """Delete an object that is locked FOR UPDATE, with the pages of all it has waited for."""
        await self._store.delete(self._objects, (old.stored,))
        await self._store.catch_up()
        await self._delete_pages(self._store.current(), old.oid, 0)

    # Bytes

    async def size(self, oid: int) -> int:
        """Return where an object's last page ends."""
        row = await self._last(self._pages.table, KeySpan((oid,), (oid,)))
        return 0 if row is None else int(row[1] * PAGE_BYTES + len(row[2]))

    async def read(self, oid: int, offset: int, count: int) -> bytes:
        """Return so many bytes, all of which are within the object's ``size``."""
        parts: list[bytes] = []
        end = offset + count
        span = KeySpan((oid, offset // PAGE_BYTES), (oid, (end - 1) // PAGE_BYTES))
        async for rows in self._batches(self._pages.table, span):
            for _, number, data in rows:
                start = number * PAGE_BYTES
                if start > offset:
                    parts.append(bytes(start - offset))
                    offset = start
                parts.append(data[offset - start : end - start])
                offset += len(parts[-1])
        parts.append(bytes(end - offset))
        return b"".join(parts)

    async def write(self, oid: int, offset: int, data: bytes) -> None:
        """Put bytes anywhere."""
        done = 0
        while done < len(data):
            count = _BATCH_BYTES - (offset + done) % PAGE_BYTES
            await self._write_batch(oid, offset + done, data[done : done + count])
            done += count
            await self._checkpoint()

    async def _write_batch(self, oid: int, offset: int, data: bytes) -> None:
        numbers = range(offset // PAGE_BYTES, (offset + len(data) - 1) // PAGE_BYTES + 1)
        old = await self._locked_pages(oid, numbers)
        pages = []
        for number in numbers:
            at = offset - number * PAGE_BYTES
            piece, at = data[max(-at, 0) : PAGE_BYTES - at], max(at, 0)
            before = old[number][2] if number in old else b""
            piece = before[:at].ljust(at, b"\0") + piece + before[at + len(piece) :]
            pages.append((oid, number, piece))
        await self._put_pages(old, pages)

    async def truncate(self, oid: int, size: int) -> None:
        """Cut an object short, or lengthen it by zeros."""
        number, length = divmod(size, PAGE_BYTES)
        old = await self._locked_pages(oid, range(number, number + 1))
        before = old[number][2] if old else b""
        await self._put_pages(old, [(oid, number, before[:length].ljust(length, b"\0"))])
        if number < 0x7FFFFFFF:
            await self._delete_pages(self._store, oid, number + 1)

    async def _locked_pages(self, oid: int, numbers: range) -> dict[int, Any]:
        table, found = self._pages.table, []
        async for rows in self._batches(table, KeySpan((oid, numbers[0]), (oid, numbers[-1]))):
            found += await self._store.lock(table, rows, "no key update", "wait", "updating")
        pages: list[Any] = [row for row, _ in found if row is not None]
        return {row[1]: row for row in pages}

    async def _put_pages(self, old: dict[int, Any], pages: list[tuple[int, int, bytes]]) -> None:
        if changed := [page for page in pages if page[1] in old]:
            await self._store.update(self._pages, [old[page[1]] for page in changed], changed)
        if added := [page for page in pages if page[1] not in old]:
            await self._store.insert(self._pages, added)

    async def _delete_pages(self, store: Store, oid: int, first: int) -> None:
        table = self._pages.table
        async for rows in self._batches(table, KeySpan((oid, first), (oid,)), store):
            locked = await self._store.lock(table, rows, "update", "wait", "deleting")
            await self._store.delete(self._pages, [row for row, _ in locked if row is not None])

    async def _batches(
        self, table: Table, span: KeySpan, store: Store | None = None
    ) -> AsyncIterator[list[Any]]:
        cursor = (store or self._store).scan(table, (span,))
        while rows := await cursor.next_batch():
            yield rows
            await self._checkpoint()

    async def _last(self, table: Table, span: KeySpan) -> Any:
        rows = await self._store.scan(table, (span,), reverse=True, limit=1).next_batch()
        return rows[0] if rows else None
