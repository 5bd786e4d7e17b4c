"""The engine on LMDB: one write transaction stays open on the loop thread.

All reads of the loop go through the open write transaction, and so see the newest state.
``commit`` closes it, which writes its pages, and has them made durable (``data_file``): at once, or
in a job. So a crash falls back to the last commit or to the one before it, and the log is recycled
only below the latter (PROTOCOL rule 57). Never ``writemap`` (SIGBUS on a full disk).

A full map makes LMDB's transaction unusable (every call then fails, commit included), as a full
disk does, and applying must not fail. Therefore the real map, which is address space only, is much
larger than the configured size, ``engine_room`` keeps a reserve of the disk, and
``ensure_free_space`` refuses work against both before it is proposed. Deleting needs pages too
(copy on write): it may use the reserve.

Layout: every space is a named database; ``nodedb.meta`` is the engine's own::

    applied/<group:4>  ->  index:8 | term:8
    names              ->  the checksum of the names of LMDB's databases
    long/<database>    ->  empty: it holds keys beyond LMDB's limit (see long_keys)
    tick               ->  8 bytes, written when a commit is needed for its own sake
    and the records of lmdb_generations, which say what database is which space

Databases that were dropped or replaced are removed by the commits that follow: small ones at once,
large ones key by key first, because freeing all pages of one in a single call stops the loop.
"""

import contextlib
import struct
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final, cast

import lmdb

from nodedb.runtime.clock import SystemClock
from nodedb.runtime.errors import StorageError, StoreCorrupted
from nodedb.storage.cold.background import UNFETCHED_MAX, BackgroundPages
from nodedb.storage.cold.pages import END_OF_KEYS, ColdPages
from nodedb.storage.cold.walk import SpaceTrees
from nodedb.storage.commit_writes import NO_WRITES, CommitWrites
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.engine import DISK_RESERVE_BYTES_DEFAULT, TRIM_ROWS, Space
from nodedb.storage.files.data_file import FILE_NAME
from nodedb.storage.files.disk_jobs import DiskJobs, blocking
from nodedb.storage.files.free_space import FreeSpace, SpaceAccount
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.files.writeback import Writeback
from nodedb.storage.lmdb.databases import (
    CHECKED,
    CHUNKS,
    META,
    LmdbDatabases,
    checksum_of_names,
    part_names,
)
from nodedb.storage.lmdb.environment import LmdbEnvironment, translated
from nodedb.storage.lmdb.generations import Generations
from nodedb.storage.lmdb.leaf_layout import end_leaf, pack_leaves
from nodedb.storage.lmdb.rewrite import RecordingTransaction, Rewrite, discard
from nodedb.storage.lmdb.snapshot import LmdbSnapshot
from nodedb.storage.lmdb.space import LmdbSpace
from nodedb.storage.lmdb.trees import trees_in
from nodedb.storage.lmdb.value_chunks import ValueChunks, chunk_bytes_max
from nodedb.storage.page_layout import Tree
from nodedb.storage.sharing.reader_locks import dismiss_readers
from nodedb.storage.sharing.shared_file import SharedFile, StoredSpace
from nodedb.storage.spill.space import SpillSpace

MAP_BYTES_DEFAULT: Final = 1 << 40
MAP_RESERVE_BYTES_DEFAULT: Final = 1 << 34
"""How much larger than the configured size, and than the file, the map is."""

_APPLIED: Final = struct.Struct(">QQ")
APPLIED_PREFIX: Final = b"applied/"
LONG_PREFIX: Final = b"long/"
_TICK: Final = b"tick"
_NAMES: Final = b"names"
_now: Final = SystemClock().monotonic

Applied = dict[int, tuple[int, int]]


class LmdbEngine:
    """The spaces of one node in one LMDB environment."""

    def __init__(
        self,
        path: str,
        *,
        map_bytes: int = MAP_BYTES_DEFAULT,
        map_reserve_bytes: int = MAP_RESERVE_BYTES_DEFAULT,
        disk_reserve_bytes: int = DISK_RESERVE_BYTES_DEFAULT,
        fsynced_index: Callable[[int], int] | None = None,
    ) -> None:
        """Open or create in the directory ``path``.

        ``fsynced_index(group_id)`` is the log's word for rule 61; None checks nothing.
        Raises StorageError, StoreCorrupted, DamagedValue (of the engine's own records).
        """
        self.path = path
        self.map_bytes = map_bytes
        self.jobs = DiskJobs()
        self.damage = DamageRecord()
        self.pages = ColdPages()
        self.last_writes: CommitWrites | None = NO_WRITES
        self.confirm_seconds = 0.0
        self.on_corrupted: Callable[[StorageError], None] = lambda _error: None
        """Called when damaged pages make the engine unusable, whoever has met them."""
        self._fsynced_index = fsynced_index
        self._failure: StorageError | None = None
        self._spaces: dict[str, LmdbSpace] = {}
        self._staged: dict[str, LmdbSpace] = {}
        self._applied: Applied = {}
        self._applied_changed: set[int] = set()
        self._before_commit: list[Callable[[], None]] = []
        self._rewrite: Rewrite | None = None
        self.is_rewritten = False
        """Whether the copy that was begun last has taken the file's place."""
        self._spill = SpillSpace(TemporaryFiles(Path(path), disk_reserve_bytes, 0), 0)
        self.sharing = SharedFile(self)
        dismiss_readers(path)
        discard(path)
        self._map = {"map_bytes": map_bytes, "map_reserve_bytes": map_reserve_bytes}
        self._env = LmdbEnvironment(path, **self._map)
        self.value_bytes_max = chunk_bytes_max(self._env.page_bytes)
        self._account = SpaceAccount(
            path,
            self._env.file,
            lambda: self._databases.used_pages(),  # noqa: PLW0108  bound later, and anew
            map_bytes=map_bytes,
            reserve_bytes=disk_reserve_bytes,
            page_bytes=self._env.page_bytes,
        )
        try:
            self._txn = self._trees_txn = self._env.begin_write()
            self._known_trees: dict[str, SpaceTrees] = {}
            """By database, as they were when ``_trees_txn`` began."""
            self._databases = LmdbDatabases(self._env.lmdb, self._txn)
            parts = part_names(self._txn)
            self._meta = LmdbSpace(self, META, META)
            self._meta.attach(self._txn, self._databases)
            verify_names(parts, self._meta, path)
            self._generations = Generations(self._meta)
            self._generations.drop_left_over()
            self._load_applied()
            info = self._env.lmdb.info()
            self._transaction_id = info["last_txnid"]
            self._account.on_commit(info["last_pgno"], self._transaction_id)
            self._attach_pages()
        except (lmdb.Error, OSError) as error:
            self._env.close()
            message = f'cannot open the engine in "{path}": {error}'
            raise translated(error, message) from error
        except StorageError:
            self._env.close()
            raise
        self._committed_applied = dict(self._applied)
        self._durable_applied = dict(self._applied)

    # Spaces

    def space(self, name: str) -> LmdbSpace:
        """Open a space, creating it when needed. The same name gives the same object."""
        assert name
        assert name != META, name
        return self._space(name)

    def pages_of(self, name: str) -> BackgroundPages:
        """Return what fetches a space's pages, in whichever commit is the newest at the time."""
        return BackgroundPages(self.pages, partial(self.trees_of, name))

    def trees_of(self, name: str) -> SpaceTrees:
        """Return a space's trees. LMDB updates their records only when it commits."""
        database = self._generations.database_of(name)
        if self._trees_txn is not self._txn:
            self._trees_txn, self._known_trees = self._txn, {}
        if (trees := self._known_trees.get(database)) is None:
            trees = self._trees([CHECKED + database, database], CHUNKS + database)
            self._known_trees[database] = trees
        return trees

    def _trees(self, key_parts: list[str], chunks_part: str = "") -> SpaceTrees:
        return trees_in(self._txn, key_parts, chunks_part)

    def committed_trees(self) -> list[Tree]:
        """Return the trees of all databases, in the order in which a copy reads them."""
        try:
            parts = part_names(self._txn)
        except lmdb.Error as error:
            raise self.fail(error) from error
        return self._trees([part.decode() for part in parts]).keys

    def _attach_pages(self) -> None:
        env = self._env
        self.pages.attach(f"{self.path}/{FILE_NAME}", env.page_bytes, env.used_bytes)

    def space_names(self) -> list[str]:
        """Return the names of all spaces, sorted."""
        try:
            names = map(self._generations.name_of, self._databases.names())
        except lmdb.Error as error:
            raise self.fail(error) from error
        return sorted([name for name in names if name is not None])

    def _space(self, name: str) -> LmdbSpace:
        space = self._spaces.get(name)
        if space is None:
            database = self._generations.database_of(name)
            space = self._spaces[name] = self._open(name, database)
        return space

    def _open(self, name: str, database: str) -> LmdbSpace:
        if self._failure is not None:
            raise self._failure
        try:
            space = LmdbSpace(self, name, database)
            space.attach(self._writer(), self._databases)
        except lmdb.Error as error:
            raise self.fail(error) from error
        space.has_long_keys = self._meta.get(LONG_PREFIX + database.encode()) is not None
        return space

    def note_long_keys(self, database: str) -> None:
        """Remember, with the data, that a database holds keys beyond LMDB's limit."""
        self._meta.put(LONG_PREFIX + database.encode(), b"")

    def open_chunks(self, database: str) -> ValueChunks:
        """Return the chunks of a database's values."""
        return ValueChunks(
            self._writer(), self._databases.open(CHUNKS + database), self.value_bytes_max
        )

    # How the pages are used

    def committed_bytes(self, name: str | None) -> int:
        """Return the bytes of a space's pages in the last commit; for None, of all databases'."""
        if name is not None:
            keys, chunks, _ = self.trees_of(name)
            trees = keys if chunks is None else [*keys, chunks]
        else:
            trees = self.committed_trees()
        return sum([tree.page_count for tree in trees]) * self._env.page_bytes

    def end_leaf(self, name: str, last: bytes, boundary: bytes) -> None:
        """Begin a new leaf at ``boundary``, if ``last`` is a space's last key before it."""
        try:
            if (db := self._checked_part(name)) is not None:
                end_leaf(self._writer(), db, last, boundary, self._env.page_bytes)
        except lmdb.Error as error:
            raise self.fail(error) from error
        except MemoryError:
            self.abandon()
            raise

    def pack(self, name: str, start: bytes, end: bytes | None, leaf_count: int) -> int:
        """Write a range of whole leaves again in fewer; return their bytes, 0 if not done."""
        try:
            if self._is_read or (db := self._checked_part(name)) is None:
                return 0
            return pack_leaves(self._txn, db, (start, end), leaf_count, self._env.page_bytes)
        except lmdb.Error as error:
            raise self.fail(error) from error
        except MemoryError:
            self.abandon()
            raise

    def _checked_part(self, name: str) -> "lmdb._Database | None":
        """Return the part that has all keys of an open space, if there is one."""
        space = self._spaces.get(name)
        handle = None if space is None else space.handle(self._databases)
        return handle.db if handle is not None and handle.unchecked is None else None

    # Checksums for the keys of an older store

    def unchecked_count(self) -> int:
        """Return how many keys have no checksum yet."""
        try:
            databases = map(self._generations.database_of, [META, *self.space_names()])
            return sum(map(self._databases.unchecked_count, databases))
        except lmdb.Error as error:
            raise self.fail(error) from error

    @property
    def can_reuse_pages(self) -> bool:
        """Whether pages that are freed now come back soon: nobody reads an older state."""
        return not self._is_read

    async def await_unchecked(self, limit: int) -> int:
        """Wait for the pages of the next ``add_checksums``, and return the limit for it."""
        for name in self.space_names() if self.pages.may_miss else ():
            database = self._generations.database_of(name)
            try:
                if not self._databases.unchecked_count(database):
                    continue
                first = self._databases.first_key(database)
            except lmdb.Error as error:
                raise self.fail(error) from error
            return await self.pages_of(name).await_rows(first, END_OF_KEYS, limit)
        return limit

    def add_checksums(self, limit: int) -> int:
        """Give checksums to ``limit`` keys at most; return about their bytes, 0 when all have one.

        An emptied part that a snapshot may still read stays until the next start.
        """
        for name in (META, *self.space_names()):
            space = self._meta if name == META else self._space(name)
            if byte_count := space.add_checksums(limit):
                return byte_count
            database = self._generations.database_of(name)
            try:
                if not self._is_read and self._databases.find(database) is not None:
                    self._databases.remove_part(database)
            except lmdb.Error as error:
                raise self.fail(error) from error
        return 0

    # Staged generations

    def stage_space(self, name: str) -> LmdbSpace:
        """Open an empty generation of a space, which nobody sees before ``switch_staged``."""
        assert name
        assert name != META, name
        self.discard_staged([name])
        space = self._staged[name] = self._open(name, self._generations.stage(name))
        return space

    def staged_names(self) -> list[str]:
        """Return the names of the spaces that have a staged generation, sorted."""
        return self._generations.staged_names()

    def discard_staged(self, names: Iterable[str]) -> None:
        """Give up staged generations; names that have none are passed over."""
        if self._failure is not None:
            return  # The next start finds and removes them.
        for name in names:
            if self._staged.pop(name, None) is not None:
                self._generations.unstage(name)

    def switch_staged(self, names: Iterable[str], group_id: int, *, index: int, term: int) -> None:
        """Put staged generations in place of the live ones, with the applied entry, durably."""
        self._prepare_commit()
        existing = set(self._databases.names())
        for name in names:
            staged = self._staged.pop(name)
            before = self._generations.switch(name)
            if before in existing:
                self._generations.drop(before)
            live = self._spaces.get(name)
            if live is None:
                self._spaces[name] = staged
            else:
                live.take_place_of(staged)
        self.set_applied(group_id, index, term)
        self._commit(beyond_log=group_id)
        self._confirm(in_job=False)
        self._durable_applied = self._committed_applied

    async def await_dropped(self) -> int:
        """Wait for the pages of the next ``trim_dropped``, and return the limit for it."""
        if self._failure is not None or self._is_read or not self.pages.may_miss:
            return TRIM_ROWS
        for database in sorted(self._generations.dropped):
            try:
                if (part := self._databases.large_part(database, may_be_cold=True)) is None:
                    continue
                first = self._databases.first_key(part)
            except lmdb.Error as error:
                raise self.fail(error) from error
            pages = BackgroundPages(self.pages, partial(self._trees, [part]))
            return await pages.await_rows(first, END_OF_KEYS, TRIM_ROWS)
        return TRIM_ROWS

    def trim_dropped(self, limit: int = TRIM_ROWS) -> bool:
        """Remove about ``limit`` keys of what was replaced; True while there is more to remove."""
        if self._failure is not None:
            raise self._failure
        if self._is_read:
            return False
        try:
            return self._trim(limit)
        except lmdb.Error as error:
            raise self.fail(error) from error

    def _trim(self, limit: int) -> bool:
        """Remove small databases that were dropped, or some keys of the first large one."""
        for database in sorted(self._generations.dropped):
            if not self._databases.trim(database, limit, may_be_cold=self.pages.may_miss):
                return True
            self._meta.delete(LONG_PREFIX + database.encode())
            self._generations.forget_dropped(database)
        return False

    # Applied indexes

    def set_applied(self, group_id: int, index: int, term: int) -> None:
        """Note that a group's log is applied up to an entry."""
        self._applied[group_id] = (index, term)
        self._applied_changed.add(group_id)

    def applied(self, group_id: int) -> tuple[int, int]:
        """Return the newest (index, term) noted."""
        return self._applied.get(group_id, (0, 0))

    def recyclable_applied(self, group_id: int) -> int:
        """Return the applied index that no crash can undo."""
        return self._durable_applied.get(group_id, (0, 0))[0]

    # Transactions

    def before_commit(self, callback: Callable[[], None]) -> None:
        """Have it called before each commit, ``sync``, ``read_snapshot`` and ``close`` included."""
        self._before_commit.append(callback)

    def commit(self) -> None:
        """Close what was written; an empty commit changes nothing."""
        self._prepare_commit()
        if self._commit():
            self._confirm(in_job=False)

    def begin_commit(self, writeback: Writeback | None = None) -> None:
        """Do the same, but wait for the disk in a job, unless space is short."""
        self._prepare_commit()
        if self._commit():
            in_job = not self._account.is_scarce
            self.jobs.begin(partial(self._confirm, writeback, in_job=in_job), writeback)

    def _prepare_commit(self) -> None:
        self.jobs.finish()
        if self._failure is not None:
            raise self._failure
        for callback in self._before_commit:
            callback()

    def _commit(self, *, beyond_log: int | None = None) -> bool:
        """Commit, and tell whether anything was written.

        The group ``beyond_log`` may be applied beyond its log.
        """
        try:
            if self._generations.dropped and not self._is_read:
                self._trim(UNFETCHED_MAX if self.pages.may_miss else TRIM_ROWS)
            if self._applied_changed:
                self._store_applied(beyond_log)
            self._store_names()
            self.last_writes = self._env.commit(self._txn)
            self._txn = self._databases.txn = self._env.begin_write()
            info = self._env.lmdb.info()
            self._rebind()
        except (lmdb.Error, OSError, StoreCorrupted) as error:
            raise self.fail(error) from error
        transaction_id = info["last_txnid"]
        has_written = transaction_id != self._transaction_id
        if has_written:
            self._transaction_id = transaction_id
            self._durable_applied = self._committed_applied
            self._committed_applied = dict(self._applied)
        try:
            self._account.on_commit(info["last_pgno"], transaction_id)
        except (lmdb.Error, OSError) as error:
            raise self.fail(error) from error
        if self.sharing.folder:
            self.sharing.on_commit()
        return has_written

    def _confirm(self, writeback: Writeback | None = None, *, in_job: bool) -> None:
        file, transaction_id = self._env.file, self._transaction_id

        def confirm() -> float:
            began = _now()
            file.confirm(transaction_id, writeback if in_job else None)
            return _now() - began

        try:
            self.confirm_seconds = blocking(confirm) if in_job else confirm()
        except OSError as error:
            raise self.fail(error) from error

    def sync(self) -> None:
        """Commit, and let the log go up to that very commit."""
        self.commit()
        self._durable_applied = self._committed_applied

    # Free space

    def ensure_free_space(self, byte_count: int) -> int:
        """Raise MapFull or StorageFull when that much more data might not fit; return what does.

        The count is as of the last commit; what one commit interval adds fits into the reserves.
        """
        if self._failure is not None:
            raise self._failure
        return self._account.ensure(byte_count)

    def free_space(self) -> FreeSpace:
        """Return where the store stands."""
        return self._account.look()

    def tail_bytes(self) -> int:
        """Return how much of the reserve is allocated behind the last page."""
        return self._account.tail_bytes()

    def can_take(self, byte_count: int) -> bool:
        """Tell whether the pages that an entry of the log takes surely fit, reserve included."""
        if self._failure is not None:
            raise self._failure
        if self._account.can_take(byte_count):
            return True
        for _ in range(2):
            if not self._account.can_commit():
                return False
            # Pages that were freed can be used two commits later, if these have written anything.
            self._meta.put(_TICK, self._transaction_id.to_bytes(8, "big"))
            self.commit()
        return self._account.can_take(byte_count)

    def claim_free_space(self) -> FreeSpace:
        """Have the reserve allocated if the disk gets full; return where the store stands."""
        if self._failure is not None:
            raise self._failure
        try:
            return self._account.claim()
        except OSError as error:
            raise self.fail(error) from error

    def lend(self, byte_count: int) -> bool:
        """Return part of the reserve to the disk, for the log; False if there is too little.

        Commits: only between two applied entries.
        """
        if self._failure is not None or not self._account.lend(byte_count):
            return False
        self.commit()
        return True

    # Snapshots

    def read_snapshot(self) -> LmdbSnapshot:
        """Commit, and return the committed state. Raises TooManySnapshots with nothing changed."""
        # A handle can be used by a read transaction only after the commit of the one it was opened
        # in, so all are opened first.
        spaces = {name: self._space(name) for name in self.space_names()}
        self.commit()
        handles = {name: space.handle(self._databases) for name, space in spaces.items()}
        try:
            txn = self._env.begin_read((self._transaction_id, len(self._databases.handles)))
        except lmdb.Error as error:
            raise self.fail(error) from error
        self.note_reads()
        trees = {name: self.trees_of(name) for name in spaces}
        pages = {
            name: BackgroundPages(self.pages, partial(trees.__getitem__, name)) for name in trees
        }
        return LmdbSnapshot(self, txn, handles, self._committed_applied, pages)

    def end_read(self, txn: lmdb.Transaction) -> None:
        """End a snapshot's read transaction, unless others share it.

        Dropped spaces go with the last one, and freed pages come back.
        """
        self._env.end_read(txn)
        self.note_reads()

    def note_reads(self) -> None:
        """Tell the account whether older states are being read."""
        if self._failure is None:
            self._account.on_snapshots(self._is_read + self.sharing.is_read)

    @property
    def _is_read(self) -> bool:
        """Whether a reader holds an older state, so that no database may go."""
        return self._env.read_count > 0 or self._rewrite is not None

    # Readers in other processes (``nodedb.storage.sharing``)

    @property
    def may_be_read(self) -> bool:
        """Whether other processes may keep commits open."""
        return self._failure is None and self._rewrite is None and not self._account.is_tight

    @property
    def environment(self) -> lmdb.Environment:
        """LMDB's environment."""
        return self._env.lmdb

    @property
    def commit_number(self) -> int:
        """LMDB's number for the last commit."""
        return self._transaction_id

    def used_bytes(self) -> int:
        """Return where the last page of that commit ends."""
        return self._env.used_bytes()

    def stored_space(self, name: str) -> StoredSpace:
        """Return where a space lies, which is open unless it has just been dropped."""
        has_long_keys = name in self._spaces and self._spaces[name].has_long_keys
        return StoredSpace(self._generations.database_of(name), has_long_keys)

    # The file anew, without its free pages

    def begin_rewrite(self) -> bool:
        """Begin to write the file anew; False when it is being done, or does not fit.

        Only between two applied entries, as ``step_rewrite``.
        """
        if self._rewrite is not None:
            return False
        self.is_rewritten = False
        self.commit()  # Which gives back what free pages have made superfluous of the tail.
        if not self._account.begin_copy(self._databases.used_pages()):
            return False
        try:
            self._rewrite = Rewrite(self._env.lmdb, self.path, self._map, self._spill)
        except OSError as error:
            raise self.fail(error) from error
        self.note_reads()
        self._rebind()
        return True

    def copied_bytes(self) -> int | None:
        """Return how much of the new file is written; None unless it is being copied."""
        return None if self._rewrite is None else self._rewrite.copied_bytes()

    def step_rewrite(self) -> bool:
        """Go on with it; False once it is over, either way."""
        rewrite = self._rewrite
        if self._failure is not None or rewrite is None:
            return False
        names = {db: name for name, db in self._databases.handles.items()}
        is_near = rewrite.step(self._txn, names)
        if rewrite.is_vain:
            self._rewrite = None
            rewrite.give_up()
            self._account.end_copy()
            self._rebind()
            self.note_reads()
            return False
        self.sharing.bar()
        if not is_near or self._env.read_count or self.sharing.is_read:
            return True
        self._prepare_commit()
        self._store_applied(None)
        try:
            self._store_names()
            target = rewrite.finish(self._txn, names)
            self._txn.abort()
            self.pages.detach()
            self._env.close()
            rewrite.take_place()
            self._env, self._rewrite, self.is_rewritten = target, None, True
            self._txn = target.begin_write()
            self._databases = LmdbDatabases(target.lmdb, self._txn)
            for space in (self._meta, *self._spaces.values(), *self._staged.values()):
                space.attach(self._txn, self._databases)
            info = target.lmdb.info()
            self._transaction_id = info["last_txnid"]
            self._committed_applied = self._durable_applied = dict(self._applied)
            self._attach_pages()
            self._account.move(target.file)
            self._account.on_commit(info["last_pgno"], self._transaction_id)
        except (lmdb.Error, OSError) as error:
            raise self.fail(error) from error
        return False

    def _writer(self) -> lmdb.Transaction:
        """Return what spaces write through."""
        if self._rewrite is None:
            return self._txn
        return cast("lmdb.Transaction", RecordingTransaction(self._txn, self._rewrite.changes))

    def _rebind(self) -> None:
        writer = self._writer()
        for space in (self._meta, *self._spaces.values(), *self._staged.values()):
            space.rebind(writer)

    def abandon(self) -> None:
        """Forget what was not committed: it was applied in part, or its state is not beside it."""
        if self._failure is None:
            self._failure = StorageError("the engine was abandoned")
            self._txn.abort()

    def close(self) -> None:
        """Commit and close; after a failure only close."""
        try:
            self.jobs.finish()
            if self._failure is None:
                self.sync()
                self._txn.abort()
                self._failure = StorageError("the engine is closed")
        finally:
            self.sharing.close()
            self.pages.close()
            if self._rewrite is not None:
                self._rewrite.give_up()
            self._env.close()

    def fail(self, error: lmdb.Error | OSError | StoreCorrupted) -> StorageError:
        """Make the engine unusable after an error of LMDB; return the first failure."""
        if self._failure is None:
            message = f'the engine in "{self.path}" failed: {error}'
            self._failure = translated(error, message)
            with contextlib.suppress(lmdb.Error):  # It may be over.
                self._txn.abort()
            if isinstance(self._failure, StoreCorrupted):
                self.on_corrupted(self._failure)
        return self._failure

    def _store_applied(self, beyond_log: int | None) -> None:
        for group_id in sorted(self._applied_changed):
            key = APPLIED_PREFIX + group_id.to_bytes(4, "big")
            applied = self._applied[group_id]
            index = applied[0]
            if self._fsynced_index is not None and group_id != beyond_log:
                fsynced = self._fsynced_index(group_id)
                assert index <= fsynced, (group_id, index, fsynced)
            self._meta.put(key, _APPLIED.pack(*applied))
        self._applied_changed.clear()

    def _store_names(self) -> None:
        if self._databases.may_have_changed:
            self._databases.may_have_changed = False
            checksum = checksum_of_names(part_names(self._txn))
            if self._meta.get(_NAMES) != checksum:
                self._meta.put(_NAMES, checksum)

    def _load_applied(self) -> None:
        for key, value in self._meta.scan(APPLIED_PREFIX, APPLIED_PREFIX + b"\xff" * 5, 1 << 30):
            group_id, applied = decode_applied(key, value)
            self._applied[group_id] = applied


def verify_names(parts: list[bytes], meta: Space, path: str) -> None:
    """Raise StoreCorrupted unless LMDB's databases are those of the last commit."""
    has_checksums = any(part.startswith(CHECKED.encode()) for part in parts)
    if meta.get(_NAMES) != (checksum_of_names(parts) if has_checksums else None):
        raise StoreCorrupted(f'the names of the databases in "{path}" are damaged')


def decode_applied(key: bytes, value: bytes) -> tuple[int, tuple[int, int]]:
    """Return (group, (index, term)) of an ``applied/`` record."""
    index, term = _APPLIED.unpack(value)
    return int.from_bytes(key[len(APPLIED_PREFIX) :], "big"), (index, term)
