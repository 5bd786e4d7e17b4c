"""One space of the LMDB engine: a named database inside the transaction that is open.

Keys beyond LMDB's limit: ``long_keys``. Values that do not fit into a page: ``value_pieces``.
Spaces that hold none of either pay nothing for them.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol

import lmdb

from nodedb.runtime.errors import StorageError
from nodedb.storage.engine import KeyValue
from nodedb.storage.lmdb_scan import scan_cursor, scan_cursor_keys, scan_cursor_values
from nodedb.storage.long_keys import KEY_BYTES_MAX, split_value, stored_key, stored_value
from nodedb.storage.value_chunks import ValueChunks


class SpaceOwner(Protocol):
    """The engine, as its spaces see it."""

    value_bytes_max: int
    """A longer value is stored in chunks."""

    def fail(self, error: lmdb.Error) -> StorageError:
        """Make the engine unusable; return the first failure."""

    def note_long_keys(self, database: str) -> None:
        """Remember, with the data, that a database holds keys beyond LMDB's limit."""

    def open_chunks(self, database: str) -> ValueChunks:
        """Return the chunks of a database's values; remember, with the data, that there are any."""


class LmdbSpace:
    """One named database inside the open write transaction."""

    __slots__ = (
        "_database",
        "_db",
        "_engine",
        "_txn",
        "_value_bytes_max",
        "chunks",
        "has_long_keys",
        "name",
    )

    def __init__(
        self,
        engine: SpaceOwner,
        name: str,
        txn: lmdb.Transaction,
        db: lmdb._Database,
        database: str,
    ) -> None:
        """``database``: the name of the database that ``db`` is a handle of."""
        self._engine = engine
        self.name = name
        self._database = database
        # Any: the stub returns ``bytes | memoryview``, and a cast would cost a call per get. We
        # never ask for buffers.
        self._db: Any = db
        self._txn: Any = txn
        self._value_bytes_max = engine.value_bytes_max
        self.has_long_keys = False
        self.chunks: ValueChunks | None = None

    def rebind(self, txn: lmdb.Transaction) -> None:
        """Go on in the next transaction."""
        self._txn = txn
        if self.chunks is not None:
            self.chunks.rebind(txn)

    def move(self, txn: lmdb.Transaction, open_database: Callable[[str], lmdb._Database]) -> None:
        """Go on in another environment, which has the same databases."""
        self._txn = txn
        self._db = open_database(self._database)
        if self.chunks is not None:
            self.chunks = self._engine.open_chunks(self._database)

    def take_place_of(self, staged: "LmdbSpace") -> None:
        """Go on in the generation that another object has filled."""
        self._db = staged._db  # noqa: SLF001  one class
        self._database = staged._database  # noqa: SLF001
        self.has_long_keys = staged.has_long_keys
        self.chunks = staged.chunks

    def get(self, key: bytes) -> bytes | None:
        """Return the value, or None."""
        try:
            if len(key) > KEY_BYTES_MAX:
                return self._get_long(key)
            value: bytes | None = self._txn.get(key, None, self._db)
            if self.chunks is None or value is None:
                return value
            return self.chunks.whole(value)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the values, or None, in order."""
        if self.chunks is not None or max(map(len, keys), default=0) > KEY_BYTES_MAX:
            return list(map(self.get, keys))
        get, database = self._txn.get, self._db
        try:
            return [get(key, None, database) for key in keys]
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def put(self, key: bytes, value: bytes) -> None:
        """Set or replace."""
        try:
            if len(key) > KEY_BYTES_MAX:
                self._note_long()
                key, value = stored_key(key), stored_value(key, value)
            if self.chunks is None and len(value) <= self._value_bytes_max:
                self._txn.put(key, value, True, True, False, self._db)  # noqa: FBT003  LMDB's own
            else:
                chunks = self._open_chunks()
                chunks.remove(self._txn.replace(key, chunks.store(value), self._db))
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def put_many(self, items: Iterable[KeyValue]) -> None:
        """Set or replace many; fastest in ascending order."""
        items = list(items)
        if not items:
            return
        bytes_max = self._value_bytes_max
        long = [1 for key, value in items if len(key) > KEY_BYTES_MAX or len(value) > bytes_max]
        if long or self.chunks is not None:
            self._put_some(items)
            return
        try:
            self._put_multi(items)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def _put_multi(self, items: list[KeyValue]) -> None:
        cursor = self._txn.cursor(self._db)
        try:
            cursor.putmulti(items)
        finally:
            cursor.close()

    def _put_some(self, items: list[KeyValue]) -> None:
        """Put many, some of whose keys or values may be long."""
        keys = [key for key, _ in items]
        if max(map(len, keys), default=0) > KEY_BYTES_MAX or len(set(keys)) < len(keys):
            is_new = False
        else:
            is_new = not items or not self.scan(min(keys), max(keys) + b"\0", 1)
        if not is_new:
            for key, value in items:
                self.put(key, value)
            return
        try:
            chunks = self._open_chunks()
            self._put_multi([(key, chunks.store(value)) for key, value in items])
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def delete(self, key: bytes) -> bool:
        """Remove a key; return whether it was there."""
        try:
            if len(key) > KEY_BYTES_MAX:
                key = stored_key(key)
            if self.chunks is None:
                was_there: bool = self._txn.delete(key, b"", self._db)
                return was_there
            stored = self._txn.pop(key, self._db)
            self.chunks.remove(stored)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return stored is not None

    def scan(
        self,
        start: bytes,
        end: bytes | None,
        limit: int,
        reverse: bool = False,  # noqa: FBT001, FBT002  hot path, called with positions
    ) -> list[KeyValue]:
        """Return the first ``limit`` pairs of [start, end), or the last, then descending."""
        if limit <= 0:
            return []
        try:
            cursor = self._txn.cursor(self._db)
            try:
                return scan_cursor(
                    cursor,
                    start,
                    end,
                    limit,
                    reverse=reverse,
                    has_long_keys=self.has_long_keys,
                    chunks=self.chunks,
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def scan_keys(self, start: bytes, end: bytes, limit: int) -> list[bytes]:
        """Return the first ``limit`` keys of [start, end)."""
        try:
            cursor = self._txn.cursor(self._db)
            try:
                return scan_cursor_keys(
                    cursor, start, end, limit, has_long_keys=self.has_long_keys, chunks=self.chunks
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def scan_values(
        self, start: bytes, end: bytes | None, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of [start, end), and the start of what follows (None: the end).

        At most ``limit``, and not many more bytes of them than ``bytes_max``.
        """
        try:
            cursor = self._txn.cursor(self._db)
            try:
                return scan_cursor_values(
                    cursor,
                    start,
                    end,
                    limit,
                    bytes_max,
                    has_long_keys=self.has_long_keys,
                    chunks=self.chunks,
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def seek_first(self, start: bytes, end: bytes | None) -> KeyValue | None:
        """Return the first pair of [start, end), or None."""
        if self.has_long_keys or self.chunks is not None:
            found = self.scan(start, end, 1)
            return found[0] if found else None
        try:
            cursor = self._txn.cursor(self._db)
            try:
                if not cursor.set_range(start):
                    return None
                pair = cursor.item()
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return pair if end is None or pair[0] < end else None

    def delete_range(self, start: bytes, end: bytes | None, limit: int) -> int:
        """Remove the first ``limit`` keys of [start, end); return how many there were."""
        if self.has_long_keys:
            found = self.scan(start, end, limit)
            for key, _ in found:
                self.delete(key)
            return len(found)
        done = 0
        try:
            cursor = self._txn.cursor(self._db)
            try:
                cursor.set_range(start)
                # Deleting moves the cursor to the next key; behind the last one its key is empty.
                while done < limit and (key := cursor.key()) and (end is None or key < end):
                    if self.chunks is not None:
                        self.chunks.remove(cursor.value())
                    cursor.delete()
                    done += 1
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return done

    def clear(self) -> None:
        """Remove everything."""
        try:
            self._txn.drop(self._db, delete=False)
            if self.chunks is not None:
                self.chunks.clear()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def count(self) -> int:
        """Return the number of keys."""
        try:
            entries: int = self._txn.stat(self._db)["entries"]
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return entries

    def _get_long(self, key: bytes) -> bytes | None:
        stored = self._txn.get(stored_key(key), None, self._db)
        if stored is None:
            return None
        full, value = split_value(stored if self.chunks is None else self.chunks.whole(stored))
        assert full == key, "two keys with one 128-bit hash"
        return value

    def _note_long(self) -> None:
        if not self.has_long_keys:
            self._engine.note_long_keys(self._database)
            self.has_long_keys = True

    def _open_chunks(self) -> ValueChunks:
        if self.chunks is None:
            self.chunks = self._engine.open_chunks(self._database)
        return self.chunks
