"""A reader's side of another process's data file: its spaces, at one commit after another.

A reader never writes, repairs or takes back anything. Whatever goes wrong, it closes the file, and
the read raises ReplicaWithdrawn, so that the statement asks the group's leader instead.
"""

from __future__ import annotations

import contextlib
import logging
import os
from functools import partial
from typing import TYPE_CHECKING, Final

import lmdb

from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn, StorageError
from nodedb.runtime.system import page_cache
from nodedb.storage.cold.background import BackgroundPages
from nodedb.storage.cold.pages import ColdPages, no_trees
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.files.data_file import FILE_NAME
from nodedb.storage.lmdb.databases import CHECKED, CHUNKS, LmdbDatabases
from nodedb.storage.lmdb.environment import SPACES_MAX
from nodedb.storage.lmdb.space import LmdbSpace
from nodedb.storage.lmdb.trees import trees_in
from nodedb.storage.lmdb.value_chunks import ValueChunks, chunk_bytes_max
from nodedb.storage.sharing.reader_locks import take_reader_lock

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.storage.cold.walk import SpaceTrees
    from nodedb.storage.sharing.shared_file import StoredSpace

_LOGGER: Final = logging.getLogger("nodedb.storage")
_GROWTH_BYTES: Final = 1 << 30
"""The map is so much larger than the file. If the file outgrows it, the reader opens it again."""


class ForeignFile:
    """One data file, which a process may open only once at a time."""

    def __init__(self, folder: str) -> None:
        """Take the folder that its owner has named. Raises StorageError."""
        self.folder = folder
        self.pages = ColdPages()
        self.is_open = True
        self.has_met_damage = False
        directory = os.path.dirname(folder)
        path = os.path.join(directory, FILE_NAME)
        try:
            with contextlib.ExitStack() as closers:
                closers.callback(os.close, take_reader_lock(folder))
                self.lmdb = lmdb.open(
                    directory,
                    readonly=True,
                    create=False,
                    map_size=os.stat(path).st_size + _GROWTH_BYTES,
                    max_dbs=SPACES_MAX,
                    max_spare_txns=0,
                    readahead=not page_cache.may_ask(),
                    lib_version=0,
                )
                closers.callback(self.lmdb.close)
                self.page_bytes: int = self.lmdb.stat()["psize"]
                self.pages.attach(path, self.page_bytes, self._used_bytes)
                self._closers = closers.pop_all()
        except (lmdb.Error, OSError) as error:
            raise StorageError(f'cannot read the engine in "{directory}": {error}') from error

    def _used_bytes(self) -> int:
        return (self.lmdb.info()["last_pgno"] + 1) * self.page_bytes

    def close(self) -> None:
        """Close the file with all its commits, and only then give the lock up."""
        if self.is_open:
            self.is_open = False
            self.pages.give_up()
            self._closers.close()


class ForeignSpaces:
    """Some spaces of a ``ForeignFile``. Implements ``lmdb.space.SpaceOwner``."""

    def __init__(self, file: ForeignFile) -> None:
        self.file = file
        self.pages = file.pages
        self.value_bytes_max = chunk_bytes_max(file.page_bytes)
        self.damage = DamageRecord()
        self.damage.judge = self._judge
        self._spaces: dict[str, LmdbSpace] = {}
        self._trees: dict[str, SpaceTrees] = {}
        self._databases: LmdbDatabases | None = None

    def space(self, name: str) -> LmdbSpace:
        """Return a space of the open commit. The object goes on in later commits."""
        return self._spaces[name]

    def open_commit(self, number: int, spaces: Mapping[str, StoredSpace]) -> bool:
        """Go on in a commit, unless the owner has made another since. Raises ReplicaWithdrawn.

        LMDB opens only its newest commit, and needs the handles of its databases beforehand.
        """
        environment = self.file.lmdb
        try:
            handles = {}
            for database, _ in spaces.values():
                for part in (CHECKED + database, database, CHUNKS + database):
                    with contextlib.suppress(lmdb.NotFoundError):
                        handles[part] = environment.open_db(part.encode(), create=False)
            txn = environment.begin()
            if txn.id() != number:
                txn.abort()
                return False
            self.close()
            self._databases = LmdbDatabases(environment, txn)
            self._databases.handles = handles
            for name, (database, has_long_keys) in spaces.items():
                space = self._spaces.get(name) or LmdbSpace(self, name, database)
                space.has_long_keys, space.chunks = has_long_keys, None
                space.attach(txn, self._databases)
                self._spaces[name] = space
                self._trees[name] = trees_in(txn, [CHECKED + database, database], CHUNKS + database)
        except lmdb.Error as error:
            raise self.fail(error) from error
        return True

    def close(self) -> None:
        """Let the owner reuse the pages of the open commit."""
        databases, self._databases, self._trees = self._databases, None, {}
        if databases is not None and self.file.is_open:
            databases.txn.abort()

    def pages_of(self, name: str) -> BackgroundPages:
        """Return what fetches a space's pages, in whichever commit is open at the time."""
        return BackgroundPages(self.pages, partial(self._trees_of, name))

    def _trees_of(self, name: str) -> SpaceTrees:
        return self._trees.get(name) or no_trees()

    def open_chunks(self, database: str) -> ValueChunks:
        """Return the chunks of a database's values."""
        assert self._databases is not None
        chunks = self._databases.open(CHUNKS + database)
        return ValueChunks(self._databases.txn, chunks, self.value_bytes_max)

    def note_long_keys(self, database: str) -> None:
        """Refuse, because only a write calls this."""
        raise AssertionError(database)

    def fail(self, error: lmdb.Error) -> StorageError:
        """Close the file after an error of LMDB, and return what the read raises."""
        if self.file.is_open and self._databases is not None:
            _LOGGER.info('no longer reading from "%s": %s', self.file.folder, error)
        # A key with a flipped bit ends here, because a reader cannot put it back.
        self.file.has_met_damage |= isinstance(error, lmdb.ReadonlyError | lmdb.CorruptedError)
        self.file.close()
        return ReplicaWithdrawn(DamagedValue("", b""))

    def _judge(self, damage: DamagedValue) -> DamagedValue:
        self.file.has_met_damage = True
        self.file.close()
        return ReplicaWithdrawn(damage)
