"""One space of the LMDB engine: a named database inside the transaction that is open.

Every value is stored with checksums, and verified when it is read (``checksums``). Keys beyond
LMDB's limit: ``long_keys``. Values that do not fit into a page: ``value_chunks``. Keys of an older
store, which have no checksums yet: ``lmdb.unchecked``. Spaces that hold none of these three pay
nothing for them.

A read that meets a key with one flipped bit puts that key back, and begins again: out of order, it
would hide its neighbours from searches and misplace their writes.
"""

import contextlib
from collections import deque
from collections.abc import Iterable, Sequence
from itertools import repeat, takewhile
from typing import Any, Final, Protocol

import lmdb
from zlib_ng.zlib_ng import crc32

from nodedb.runtime.errors import DamagedValue, StorageError
from nodedb.storage.checksums import (
    CHECKSUM_BYTES,
    RESIDUE,
    VALUE,
    intact_values,
    is_intact,
    make_entries,
    make_entry,
    mismatch,
    spoil,
    verify_key,
    was_made_of,
)
from nodedb.storage.cold.background import BackgroundPages
from nodedb.storage.cold.pages import ColdPages
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.engine import KeyValue
from nodedb.storage.lmdb.damage import find_damage, remove_key, restore_key
from nodedb.storage.lmdb.databases import CHECKED, CHUNKS, LmdbDatabases
from nodedb.storage.lmdb.long_keys import (
    KEY_BYTES_MAX,
    open_entry,
    split_value,
    stored_key,
    stored_value,
)
from nodedb.storage.lmdb.scan import scan_cursor, scan_cursor_keys, scan_cursor_values
from nodedb.storage.lmdb.seek import VerifiedGaps, ascending
from nodedb.storage.lmdb.snapshot import SpaceHandle
from nodedb.storage.lmdb.unchecked import SplitTransaction
from nodedb.storage.lmdb.value_chunks import ValueChunks, is_stub_of, may_have_stub
from nodedb.storage.mismatch import Mismatch

_CURSOR_KEYS_MIN: Final = 32
"""Fewer keys are as quick to look up without a cursor."""


def _has_longer(items: list[bytes], bytes_max: int) -> bool:
    return bool([item for item in items if len(item) > bytes_max])


class SpaceOwner(Protocol):
    """The engine, as its spaces see it."""

    value_bytes_max: int
    """A longer entry is stored in chunks."""
    damage: DamageRecord
    pages: ColdPages

    def fail(self, error: lmdb.Error) -> StorageError:
        """Make the engine unusable; return the first failure."""

    def pages_of(self, name: str) -> BackgroundPages:
        """Return what fetches a space's pages."""

    def note_long_keys(self, database: str) -> None:
        """Remember, with the data, that a database holds keys beyond LMDB's limit."""

    def open_chunks(self, database: str) -> ValueChunks:
        """Return the chunks of a database's values; remember, with the data, that there are any."""


class LmdbSpace:
    """One named database inside the open write transaction."""

    __slots__ = (
        "_cold",
        "_database",
        "_db",
        "_engine",
        "_gaps",
        "_txn",
        "_unchecked",
        "_value_bytes_max",
        "chunks",
        "has_long_keys",
        "name",
        "pages",
    )

    def __init__(self, engine: SpaceOwner, name: str, database: str) -> None:
        """Make a space, which can be used after ``attach``."""
        self._engine = engine
        self._cold = engine.pages
        self.name = name
        self.pages = engine.pages_of(name)
        self._database = database
        # Any: the stub returns ``bytes | memoryview``, and a cast would cost a call per get. We
        # never ask for buffers.
        self._db: Any = None
        self._unchecked: Any = None
        self._txn: Any = None
        self._gaps = VerifiedGaps()
        self._value_bytes_max = engine.value_bytes_max - CHECKSUM_BYTES
        self.has_long_keys = False
        self.chunks: ValueChunks | None = None

    def attach(self, txn: lmdb.Transaction, databases: LmdbDatabases) -> None:
        """Open the parts of the database: at first, and in another environment that has them."""
        database = self._database
        self._db = databases.open(CHECKED + database)
        self._unchecked = databases.open(database) if databases.unchecked_count(database) else None
        if databases.find(CHUNKS + database) is not None:
            self.chunks = self._engine.open_chunks(database)
        self.rebind(txn)

    def rebind(self, txn: lmdb.Transaction) -> None:
        """Go on in the next transaction."""
        self._gaps.clear()
        unchecked = self._unchecked
        self._txn = txn if unchecked is None else SplitTransaction(txn, self._db, unchecked)
        if self.chunks is not None:
            self.chunks.rebind(txn)

    def take_place_of(self, staged: "LmdbSpace") -> None:
        """Go on in the generation that another object has filled."""
        self._db = staged._db  # noqa: SLF001  one class
        self._txn = staged._txn  # noqa: SLF001
        self._database = staged._database  # noqa: SLF001
        self._unchecked = None
        self._gaps.clear()
        self.has_long_keys = staged.has_long_keys
        self.chunks = staged.chunks

    def handle(self, databases: LmdbDatabases) -> SpaceHandle:
        """Return what a read transaction needs to read this space."""
        chunks = None if self.chunks is None else databases.open(CHUNKS + self._database)
        return SpaceHandle(self._db, self._unchecked, chunks, self.has_long_keys)

    def get(self, key: bytes) -> bytes | None:
        """Return the value, or None."""
        try:
            if len(key) > KEY_BYTES_MAX:
                return self._get_long(key)
            entry: bytes | None = self._txn.get(key, None, self._db)
            if entry is None:
                self._gaps.verify_absent(self._txn, self._db, key)
                return None
            if crc32(key + entry, RESIDUE) != RESIDUE:
                raise mismatch(key, entry)
            return entry[VALUE] if self.chunks is None else self.chunks.whole(key, entry[VALUE])
        except lmdb.Error as error:
            self._recover(error, key)
            return self.get(key)

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the values, or None, in order."""
        if len(keys) >= _CURSOR_KEYS_MIN and (values := self.get_short(keys)) is not None:
            return list(values)
        if self.chunks is not None or max(map(len, keys), default=0) > KEY_BYTES_MAX:
            return list(map(self.get, keys))
        get, database = self._txn.get, self._db
        try:
            return [
                entry[VALUE]
                if (entry := get(key, None, database)) and crc32(key + entry, RESIDUE) == RESIDUE
                else self.get(key)
                for key in keys
            ]
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def get_short(self, keys: Sequence[bytes]) -> list[bytes] | None:
        """Return the values of keys that are all there, intact and short; else None."""
        if self._unchecked is not None or _has_longer(list(keys), KEY_BYTES_MAX):
            return None
        try:
            cursor = self._txn.cursor(self._db)
            try:
                # A cursor looks at its own page before it searches from the root.
                entries: list[bytes] = list(takewhile(bool, map(cursor.get, keys)))
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        if len(entries) < len(keys) or (self.chunks is not None and may_have_stub(entries)):
            return None
        return intact_values(keys, entries)

    def put(self, key: bytes, value: bytes) -> None:
        """Set or replace."""
        try:
            if len(key) > KEY_BYTES_MAX:
                self._note_long()
                key, value = stored_key(key), stored_value(key, value)
            if self.chunks is None and len(value) <= self._value_bytes_max:
                entry = make_entry(key, value)
                self._txn.put(key, entry, True, True, False, self._db)  # noqa: FBT003  LMDB's own
            elif len(value) > self._value_bytes_max:
                before = self._txn.get(key, None, self._db)
                entry = make_entry(key, self._open_chunks().replace(key, before, value))
                self._txn.put(key, entry, True, True, False, self._db)  # noqa: FBT003
            else:
                chunks = self._open_chunks()
                entry = make_entry(key, chunks.store(value))
                chunks.remove(key, self._txn.replace(key, entry, self._db))
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def put_lost(self, key: bytes) -> None:
        """Store a value that is damaged, in the place of one that is lost."""
        # Only a value with a checksum can have a wrong one. A group's history gains checksums
        # before its rows do, so in practice nothing is left to do.
        while self.add_checksums(1 << 30):
            pass
        self.put(key, b"")
        key = stored_key(key) if len(key) > KEY_BYTES_MAX else key
        try:
            self._txn.replace(key, spoil(self._txn.get(key, None, self._db)), self._db)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def put_many(self, items: Iterable[KeyValue]) -> None:
        """Set or replace many; fastest in ascending order."""
        items = list(items)
        if not items:
            return
        keys, values = [key for key, _ in items], [value for _, value in items]
        if self.chunks is not None or self._has_long(keys, values):
            self._put_some(keys, values)
        else:
            self._put_multi(keys, values)

    def _has_long(self, keys: list[bytes], values: list[bytes]) -> bool:
        return _has_longer(keys, KEY_BYTES_MAX) or _has_longer(values, self._value_bytes_max)

    def _put_multi(self, keys: list[bytes], values: list[bytes]) -> None:
        try:
            cursor = self._txn.cursor(self._db)
            try:
                cursor.putmulti(zip(keys, make_entries(keys, values), strict=True))
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def _put_some(self, keys: list[bytes], values: list[bytes]) -> None:
        """Put many, some of whose keys or values may be long."""
        try:
            if max(map(len, keys)) > KEY_BYTES_MAX or len(set(keys)) < len(keys):
                is_new = False
            else:
                with self._txn.cursor(self._db) as cursor:
                    is_new = not cursor.set_range(min(keys)) or cursor.key() > max(keys)
            if not is_new:
                for key, value in zip(keys, values, strict=True):
                    self.put(key, value)
                return
            chunks = self._open_chunks()
            self._put_multi(keys, list(map(chunks.store, values)))
        except lmdb.Error as error:
            raise self._engine.fail(error) from error

    def put_over_short(self, keys: list[bytes], values: list[bytes]) -> None:
        """Do as ``put_many`` for different keys, which are absent or have short values."""
        if not keys:
            return
        if self._has_long(keys, values) or (self.chunks is not None and may_have_stub(values)):
            self._put_some(keys, values)
        else:
            self._put_multi(keys, values)

    def delete_many(self, keys: list[bytes]) -> None:
        """Remove those of some keys that are there."""
        if self.chunks is not None or _has_longer(keys, KEY_BYTES_MAX):
            deque(map(self.delete, keys), maxlen=0)
            return
        try:
            deque(map(self._txn.delete, keys, repeat(b""), repeat(self._db)), maxlen=0)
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
            self.chunks.remove(key, stored)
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
                    is_exact=self._cold.may_miss,
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            self._recover(error, end if reverse else start)
            return self.scan(start, end, limit, reverse)

    def scan_keys(self, start: bytes, end: bytes | None, limit: int) -> list[bytes]:
        """Return the first ``limit`` keys of [start, end)."""
        try:
            cursor = self._txn.cursor(self._db)
            try:
                return scan_cursor_keys(
                    cursor,
                    start,
                    end,
                    limit,
                    has_long_keys=self.has_long_keys,
                    chunks=self.chunks,
                    is_exact=self._cold.may_miss,
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            self._recover(error, start)
            return self.scan_keys(start, end, limit)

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
                    is_exact=self._cold.may_miss,
                )
            finally:
                cursor.close()
        except lmdb.Error as error:
            self._recover(error, start)
            return self.scan_values(start, end, limit, bytes_max)

    def seek_first(self, start: bytes, end: bytes | None) -> KeyValue | None:
        """Return the first pair of [start, end), or None."""
        if self.has_long_keys or self.chunks is not None:
            found = self.scan(start, end, 1)
            return found[0] if found else None
        try:
            cursor = self._txn.cursor(self._db)
            try:
                pair = next(ascending(cursor, start), None)
            finally:
                cursor.close()
            if pair is None:
                return None
            key, entry = pair
            if end is not None and key >= end:
                verify_key(key, entry)
                return None
            if not is_intact(key, entry):
                raise mismatch(key, entry)
        except lmdb.Error as error:
            self._recover(error, start)
            return self.seek_first(start, end)
        return key, entry[VALUE]

    def delete_range(self, start: bytes, end: bytes | None, limit: int) -> int:
        """Remove the first ``limit`` keys of [start, end); return how many there were."""
        if self.has_long_keys:
            with contextlib.suppress(DamagedValue):  # Then they go in the order of their hashes.
                keys = self.scan_keys(start, end, limit)
                for each in keys:
                    self.delete(each)
                return len(keys)
        done = 0
        try:
            cursor = self._txn.cursor(self._db)
            try:
                cursor.set_range(start)
                # Deleting moves the cursor to the next key; behind the last one its key is empty.
                # A damaged key may have led it to keys before the range.
                while done < limit and (key := cursor.key()) and start <= key:
                    if end is not None and key >= end:
                        break
                    if self.chunks is not None:
                        self.chunks.remove(key, cursor.value())
                    cursor.delete()
                    done += 1
            finally:
                cursor.close()
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return done

    def count(self) -> int:
        """Return the number of keys."""
        try:
            entries: int = self._txn.stat(self._db)["entries"]
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return entries

    def find_damaged(self, start: bytes, limit: int) -> tuple[list[bytes], bytes | None]:
        """Verify about ``limit`` keys; return the damaged ones, and where to go on."""
        try:
            found, following = find_damage(self._txn, self._db, start, limit, self.chunks)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        if any(self._restore(each, start) for each in found):
            return self.find_damaged(start, limit)
        return [self._engine.damage.found(self.name, each.key).key for each in found], following

    def delete_damaged(self, key: bytes, near: bytes) -> bool:
        """Remove what a read that began at ``near`` has named as damaged."""
        try:
            with self._txn.cursor(self._db) as cursor:
                if cursor.set_range(key) and cursor.key() == key and not is_intact(*cursor.item()):
                    cursor.delete()
                    return True
            if not self._is_value_damaged(key):
                return remove_key(self._txn, self._db, key, near)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return self.delete(key)

    def mend(self, key: bytes, candidates: Iterable[bytes]) -> bool:
        """Replace a damaged value by the candidate that its checksums prove; False if none is."""
        is_long = len(key) > KEY_BYTES_MAX
        stored = stored_key(key) if is_long else key
        try:
            if not key or not self._is_value_damaged(key):
                return False
            entry = self._txn.get(stored, None, self._db)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        for candidate in candidates:
            value = stored_value(key, candidate) if is_long else candidate
            if was_made_of(stored, entry, value) or is_stub_of(entry[VALUE], value):
                self.put(key, candidate)
                return True
        return False

    def add_checksums(self, limit: int) -> int:
        """Give checksums to some keys that have none; return about their bytes, 0 for no key."""
        if self._unchecked is None:
            return 0
        try:
            byte_count: int = self._txn.move_some(limit, self._renew)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        if not byte_count:
            self._txn, self._unchecked = self._txn.whole, None
        return byte_count

    def _renew(self, key: bytes, stored: bytes) -> tuple[bytes, int]:
        """Return the entry for what an older format has stored, and the length of its value."""
        if self.chunks is None and len(stored) <= self._value_bytes_max:
            return make_entry(key, stored), len(stored)
        try:
            stored, length = self._open_chunks().renew(key, stored)
        except Mismatch:
            return spoil(make_entry(key, b"")), 0
        return make_entry(key, stored), length

    def _recover(self, error: lmdb.Error, near: bytes | None) -> None:
        """Return if a read that began at ``near`` may begin again; else raise what it has met."""
        if not isinstance(error, Mismatch):
            raise self._engine.fail(error) from error
        if not self._restore(error, near):
            raise self._engine.damage.found(self.name, error.key) from None

    def _restore(self, damage: Mismatch, near: bytes | None) -> bool:
        try:
            is_restored = damage.is_in_key and restore_key(self._txn, self._db, damage.key, near)
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        if is_restored:
            self._engine.damage.restored(self.name, damage.key)
        return is_restored

    def _is_value_damaged(self, key: bytes) -> bool:
        stored = stored_key(key) if len(key) > KEY_BYTES_MAX else key
        entry = self._txn.get(stored, None, self._db)
        try:
            return entry is not None and open_entry(stored, entry, self.chunks)[1] is None
        except Mismatch:
            return True

    def _get_long(self, key: bytes) -> bytes | None:
        stored = stored_key(key)
        entry = self._txn.get(stored, None, self._db)
        if entry is None:
            self._gaps.verify_absent(self._txn, self._db, stored)
            return None
        verify_key(stored, entry)
        if not is_intact(stored, entry):
            raise Mismatch(key)
        value = entry[VALUE]
        full, value = split_value(value if self.chunks is None else self.chunks.whole(key, value))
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
