"""Writes the engine's file anew, without its free pages, while the engine goes on.

LMDB uses free pages again but never gives them back. A copy without them is made in a thread, of
one committed state. What is changed meanwhile is recorded, key by key, and carried over: most of it
in many event-loop iterations, the rest in the iteration in which the copy takes the file's place. A
crash leaves one file or the other; the log has what the older one lacks.
"""

from __future__ import annotations

import contextlib
import logging
import os
import shutil
import threading
from typing import TYPE_CHECKING, Any, Final

import lmdb

from nodedb.runtime.errors import StorageError
from nodedb.storage.files.data_file import FILE_NAME, LOCK_FILE_NAME
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.lmdb.environment import LmdbEnvironment
from nodedb.storage.spill.spilling_list import SpillingList
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.storage.engine import KeyValue
    from nodedb.storage.spill.space import SpillSpace

_LOGGER: Final = logging.getLogger("nodedb.room")
DIRECTORY_NAME: Final = "rewritten"
CARRIED_KEYS: Final = 2000
"""Carried over in one iteration: a few milliseconds."""
CHANGED_KEYS_MAX: Final = 1 << 17
"""More keys wait in a temporary file, where one that changes again is listed again."""


class Changes:
    """What was changed since the copy was begun; ``is_void`` when it cannot be carried over."""

    def __init__(self, space: SpillSpace) -> None:
        self.keys: dict[lmdb._Database, dict[bytes, None]] = {}
        self._space = space
        self._spilled: dict[lmdb._Database, SpillingList[bytes]] = {}
        self.is_void = False

    def of(self, db: lmdb._Database) -> dict[bytes, None]:
        """Return the keys of a database, to add to."""
        return self.keys.setdefault(db, {})

    def count(self) -> int:
        """Return how many keys are still to be carried over."""
        return sum(map(len, self.keys.values())) + sum(map(len, self._spilled.values()))

    @property
    def has_spilled(self) -> bool:
        """Tell whether keys wait in a file, whose errors the last step could not survive."""
        return any(self._spilled.values())

    def spill(self) -> None:
        """Move the keys out of memory, if they are many."""
        if sum(map(len, self.keys.values())) > CHANGED_KEYS_MAX:
            for db, keys in self.keys.items():
                self._spilled.setdefault(db, SpillingList(self._space)).extend(keys)
                keys.clear()

    def take(self, db: lmdb._Database, limit: int) -> list[bytes]:
        """Remove up to ``limit`` keys of a database, and return them."""
        keys = self.keys[db]
        taken = [keys.popitem()[0] for _ in range(min(limit, len(keys)))]
        if spilled := self._spilled.get(db):
            left = max(len(spilled) + len(taken) - limit, 0)
            taken += spilled[left:]
            spilled.cut(left)
        return taken


class RecordingCursor:
    """A cursor that records what it changes."""

    def __init__(self, cursor: lmdb.Cursor, keys: dict[bytes, None]) -> None:
        self._cursor: Any = cursor
        self._keys = keys

    def __getattr__(self, name: str) -> Any:
        """Give LMDB's own, which only reads."""
        return getattr(self._cursor, name)

    def __enter__(self) -> RecordingCursor:
        """Begin a block."""
        return self

    def __exit__(self, *_: object) -> None:
        """Close it."""
        self._cursor.close()

    def putmulti(self, items: Iterable[KeyValue], **options: Any) -> None:
        """Put many."""
        items = list(items)
        self._keys.update(dict.fromkeys(key for key, _ in items))
        self._cursor.putmulti(items, **options)

    def delete(self) -> None:
        """Delete the pair at the cursor."""
        self._keys[self._cursor.key()] = None
        self._cursor.delete()


class RecordingTransaction:
    """A write transaction that records what it changes. It has what the engine uses."""

    def __init__(self, txn: lmdb.Transaction, changes: Changes) -> None:
        self._txn: Any = txn
        self._changes = changes
        self.get = self._txn.get
        self.stat = self._txn.stat
        self.commit = self._txn.commit
        self.abort = self._txn.abort

    def put(self, key: bytes, value: bytes, *options: Any, db: Any = None) -> bool:
        """Set or replace; the database is the last of ``options`` or named."""
        self._changes.of(db or options[-1])[key] = None
        if db is not None:
            return bool(self._txn.put(key, value, db=db))
        return bool(self._txn.put(key, value, *options))

    def replace(self, key: bytes, value: bytes, db: Any) -> bytes | None:
        """Set, and return what was there."""
        self._changes.of(db)[key] = None
        before: bytes | None = self._txn.replace(key, value, db)
        return before

    def pop(self, key: bytes, db: Any) -> bytes | None:
        """Delete, and return what was there."""
        self._changes.of(db)[key] = None
        before: bytes | None = self._txn.pop(key, db)
        return before

    def delete(self, key: bytes, value: bytes, db: Any) -> bool:
        """Delete a key."""
        self._changes.of(db)[key] = None
        return bool(self._txn.delete(key, value, db))

    def cursor(self, db: Any = None) -> Any:
        """Return a cursor."""
        return (
            self._txn.cursor()
            if db is None
            else RecordingCursor(self._txn.cursor(db), self._changes.of(db))
        )


class Rewrite:
    """One copy in the making."""

    def __init__(
        self, env: lmdb.Environment, path: str, map_bytes: dict[str, int], space: SpillSpace
    ) -> None:
        """Begin; ``path`` is the engine's directory, ``map_bytes`` as in ``LmdbEnvironment``."""
        self.changes = Changes(space)
        self._path = path
        self._own_path = os.path.join(path, DIRECTORY_NAME)
        self._map_bytes = map_bytes
        self._error: Exception | None = None
        self._env = env
        self._target: LmdbEnvironment | None = None
        discard(path)
        os.mkdir(self._own_path, mode=0o700)
        self._thread = threading.Thread(target=self._copy, name="rewrite", daemon=True)
        self._thread.start()

    def _copy(self) -> None:
        try:
            self._env.copy(self._own_path, compact=True)
        except (lmdb.Error, OSError) as error:
            self._error = error

    def copied_bytes(self) -> int | None:
        """Return how much the thread has written; None once it has ended."""
        if not self._thread.is_alive():
            return None
        try:
            return os.stat(os.path.join(self._own_path, FILE_NAME)).st_size
        except OSError:  # It has not begun.
            return 0

    @property
    def is_vain(self) -> bool:
        """Tell whether it has failed, or what was done meanwhile cannot be carried over."""
        is_lost = self._error is not None or self.changes.is_void
        return is_lost and not self._thread.is_alive()  # Giving up would wait for the thread.

    def step(self, source: lmdb.Transaction, names: dict[lmdb._Database, str]) -> bool:
        """Carry some changes over; True when the rest is soon done. ``names``: of databases."""
        self.changes.spill()
        if self._error is not None or self._thread.is_alive():
            return False
        try:
            if self._target is None:
                self._target = LmdbEnvironment(self._own_path, **self._map_bytes)
            self._carry(self._target, source, names, CARRIED_KEYS)
        except (lmdb.Error, OSError, StorageError, SqlError) as error:
            self._error = error
        return self.changes.count() <= CARRIED_KEYS and not self.changes.has_spilled

    def finish(self, source: lmdb.Transaction, names: dict[lmdb._Database, str]) -> LmdbEnvironment:
        """Carry over what is left, and return the copy, durable. Raises as LMDB does."""
        assert self._target is not None
        with self._target.lmdb.begin(write=True) as txn:
            for name in names.values():  # The checksum of the names includes new, empty ones.
                self._target.lmdb.open_db(name.encode(), txn=txn)
        self._target.confirm()
        self._carry(self._target, source, names, self.changes.count())
        return self._target

    def take_place(self) -> None:
        """Put the finished copy in the file's place, durably.

        Its lock file goes along, because readers in other processes register their commits there.
        """
        for name in (FILE_NAME, LOCK_FILE_NAME):
            os.replace(os.path.join(self._own_path, name), os.path.join(self._path, name))
        sync_directory(self._path)
        discard(self._path)

    def give_up(self) -> None:
        """Remove it; waits for the thread, which reads the engine's environment."""
        self._thread.join()
        if self._error is not None or self.changes.is_void:
            reason = self._error or "the changes since its copy could not be carried over"
            _LOGGER.warning("the engine's file was not written anew: %s", reason)
        if self._target is not None:
            self._target.close()
        discard(self._path)

    def _carry(
        self,
        target: LmdbEnvironment,
        source: lmdb.Transaction,
        names: dict[lmdb._Database, str],
        limit: int,
    ) -> None:
        read: Any = source
        # After any error the keys taken so far are lost, so a later step must not use the copy.
        was_void, self.changes.is_void = self.changes.is_void, True
        with target.lmdb.begin(write=True) as txn:
            for db in self.changes.keys:
                if not limit:
                    break
                into: Any = target.lmdb.open_db(names[db].encode(), txn=txn)
                for key in self.changes.take(db, limit):
                    limit -= 1
                    value = read.get(key, None, db)
                    if value is None:
                        txn.delete(key, b"", into)
                    else:
                        txn.put(key, value, db=into)
        target.confirm()
        self.changes.is_void = was_void


def discard(path: str) -> None:
    """Remove what is left of a copy that did not take the file's place."""
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(os.path.join(path, DIRECTORY_NAME))
