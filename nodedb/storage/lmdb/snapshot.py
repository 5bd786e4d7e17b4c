"""A committed read transaction of LMDB: a state that stands still while the loop writes on."""

from typing import Any, NamedTuple, Protocol

import lmdb

from nodedb.runtime.errors import StorageError
from nodedb.storage.cold.background import IN_MEMORY, BackgroundPages
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.engine import KeyValue
from nodedb.storage.lmdb.scan import scan_cursor, take_cursor
from nodedb.storage.lmdb.unchecked import SplitTransaction
from nodedb.storage.lmdb.value_chunks import ValueChunkReader
from nodedb.storage.mismatch import Mismatch


class SnapshotOwner(Protocol):
    """The engine, as its snapshots see it."""

    damage: DamageRecord

    def fail(self, error: lmdb.Error) -> StorageError:
        """Make the engine unusable; return the first failure."""

    def end_read(self, txn: lmdb.Transaction) -> None:
        """End a snapshot's read transaction, unless others share it."""


class SpaceHandle(NamedTuple):
    """What a read transaction needs of a space; None for a part that its database lacks."""

    db: lmdb._Database | None
    unchecked: lmdb._Database | None
    chunks: lmdb._Database | None
    has_long_keys: bool


class LmdbSnapshot:
    """A committed read transaction."""

    def __init__(
        self,
        engine: SnapshotOwner,
        txn: lmdb.Transaction,
        databases: dict[str, SpaceHandle],
        applied: dict[int, tuple[int, int]],
        pages: dict[str, BackgroundPages] | None = None,
    ) -> None:
        self._engine = engine
        self._txn: Any = txn
        self._databases = databases
        self._applied = applied
        self._pages = pages or {}
        self._is_open = True

    def applied(self, group_id: int) -> tuple[int, int]:
        """Return (index, term) applied in this state."""
        return self._applied.get(group_id, (0, 0))

    def space_names(self) -> list[str]:
        """Return the names of all spaces, sorted."""
        return sorted(self._databases)

    def pages_of(self, space_name: str) -> BackgroundPages:
        """Return what fetches a space's pages in this state."""
        return self._pages.get(space_name, IN_MEMORY)

    def count(self, space_name: str) -> int:
        """Return the number of keys of a space."""
        found = self._databases.get(space_name)
        if found is None:
            return 0
        try:
            entries: int = self._reader(found).stat(found.db)["entries"]
        except lmdb.Error as error:
            raise self._engine.fail(error) from error
        return entries

    def take(self, space_name: str, start: bytes, limit: int, bytes_max: int) -> list[KeyValue]:
        """Return the first pairs at and behind ``start``, with a bound for their bytes."""
        found = self._databases.get(space_name)
        if found is None:
            return []
        try:
            with self._reader(found).cursor(found.db) as cursor:
                return take_cursor(
                    cursor,
                    start,
                    limit,
                    bytes_max,
                    has_long_keys=found.has_long_keys,
                    chunks=self._chunks(found),
                )
        except lmdb.Error as error:
            raise self._failure(space_name, error) from error

    def scan(self, space_name: str, start: bytes, end: bytes | None, limit: int) -> list[KeyValue]:
        """Return the first ``limit`` pairs of [start, end)."""
        found = self._databases.get(space_name)
        if found is None or limit <= 0:
            return []
        try:
            with self._reader(found).cursor(found.db) as cursor:
                return scan_cursor(
                    cursor,
                    start,
                    end,
                    limit,
                    reverse=False,
                    has_long_keys=found.has_long_keys,
                    chunks=self._chunks(found),
                )
        except lmdb.Error as error:
            raise self._failure(space_name, error) from error

    def close(self) -> None:
        """End the read transaction."""
        if self._is_open:
            self._is_open = False
            # LMDB's slot for the transaction is free again only once nobody refers to it.
            txn, self._txn = self._txn, None
            self._engine.end_read(txn)

    def _failure(self, space_name: str, error: lmdb.Error) -> StorageError:
        if isinstance(error, Mismatch):
            damage = self._engine.damage.found(space_name, error.key)
            damage.is_in_key = error.is_in_key
            return damage
        return self._engine.fail(error)

    def _reader(self, space: SpaceHandle) -> Any:
        if space.unchecked is None:
            return self._txn
        return SplitTransaction(self._txn, space.db, space.unchecked)

    def _chunks(self, space: SpaceHandle) -> ValueChunkReader | None:
        return None if space.chunks is None else ValueChunkReader(self._txn, space.chunks)
