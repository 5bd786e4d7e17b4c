"""Monitors the store's free space, warns in time, and keeps the node running when it is low.

====== ============================== =========================================================
level  space that statements may use  what happens
====== ============================== =========================================================
ample  more than the reserve          the log keeps no more for peers than that
low    less                           it is logged; others get to lead this node's groups; the log
                                      keeps nothing for peers, and replaced versions go after
                                      seconds
full   none                           statements that add something get 53100; the reserve serves
                                      those that delete, whose pages are committed in small parts
====== ============================== =========================================================

Nothing has to be done to get out of it but to free space.
"""

from __future__ import annotations

import enum
import logging
from typing import TYPE_CHECKING, Any, Final, Protocol

from cluster.rebalance.free_space import StoreUse
from nodedb.kv.estimates.disk_use import DiskUse
from nodedb.kv.replication.log_retention import COMMIT_BYTES, KEPT_LOG_BYTES_MAX
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import SupervisedTask, run_once
from nodedb.runtime.waiter import Waiter
from nodedb.server.leaf_packer import LeafPacker
from nodedb.storage.files.free_space import TAIL_BYTES_MAX, FreeSpace
from nodedb.storage.lmdb.tree_order import fetch_ahead_of
from nodedb.storage.wal.segments import SPARE_SEGMENTS_MAX
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.timers import Timers
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.wal.log import Wal

_LOGGER: Final = logging.getLogger("nodedb.room")
LOOK_SECONDS: Final = 1.0
MAP_DIVISOR: Final = 8
"""A small ``--map-bytes`` is nearly full with this part of it left."""
STEP_SECONDS: Final = 0.01
SHRINK_BYTES_MIN: Final = 32 * 1024 * 1024
SHRINK_PERIOD_SECONDS: Final = 60.0
COMMIT_BYTES_MIN: Final = 64 * 1024
PAGES_FACTOR: Final = 512
"""A commit may write this many times the bytes of its rows: each is on some pages of its own."""
KEPT_DIVISOR: Final = 4
"""This part of the reserve is left for the pages of commits, which are free again soon."""
ENTRY_FACTOR: Final = 4
"""What applying a long entry takes, in its lengths.

The versions that it replaces are moved, not copied: their keys are there twice for a while, in
pages that are not quite full.
"""


class FreeSpaceLevel(enum.Enum):
    """How much free space there is; the value is the word shown to operators."""

    AMPLE = "ample"
    LOW = "low"
    FULL = "full"


class HurriedCollector(Protocol):
    """The collection of replaced versions in one group (``nodedb.txn.snapshots.mvcc_gc``)."""

    def hurry(self, is_hurried: bool) -> None:  # noqa: FBT001  a listener's shape
        """Keep them for seconds only, from now on, or as long as ever."""


class Leading(Protocol):
    """A member of a cluster (``nodedb.server.member``)."""

    def let_others_lead(self, reason: str) -> None:
        """Hand over what others can lead for as long as there is a reason; "" ends it."""


class DiskSpaceMonitor:
    """One node's."""

    def __init__(
        self,
        engine: LmdbEngine,
        wal: Wal,
        replicator: Replicator,
        timers: Timers,
        config: NodeConfig,
    ) -> None:
        self.level = FreeSpaceLevel.AMPLE
        self.free_space = FreeSpace(0, 0, 0, 0, 0, is_scarce=False)
        self.use = DiskUse(engine, wal)
        self._packer = LeafPacker(engine, replicator, timers)
        self._member: Leading | None = None
        self._collections: Sequence[HurriedCollector] = ()
        self._engine = engine
        self._wal = wal
        self._timers = timers
        self._replicator = replicator
        self._looking = SupervisedTask(timers, "disk space", self._look, period=LOOK_SECONDS)
        self._reserve_bytes = min(config.disk_reserve_bytes, TAIL_BYTES_MAX)
        self._low_bytes = min(self._reserve_bytes, engine.map_bytes // MAP_DIVISOR)
        self._rewritten: list[Waiter[str]] = []
        """Of those who wait for the file to be written anew, which is done while there is one."""
        self._rewriting = SupervisedTask(timers, "shrinking the data file", self._step_rewrite)
        self._bytes_before_rewrite = 0
        self._shrink_at = 0.0
        replicator.retention.check_entry = self.check
        replicator.retention.is_commit_due = self._is_commit_due
        wal.on_full_disk(engine.lend)

    def run(self, collections: Sequence[HurriedCollector], member: Leading | None) -> None:
        """Look now, and every ``LOOK_SECONDS``; there may be more ``collections`` later."""
        self._collections = collections
        self._member = member
        self._looking.run_now()
        self._packer.run()

    def _look(self) -> None:
        try:
            self.free_space = self._engine.claim_free_space()
        except StorageError:
            self._looking.stop()  # The engine has failed for good, and the node stops.
            return
        self._replicator.retention.commit_bytes = 0 if self.free_space.is_scarce else COMMIT_BYTES
        self._replicator.retention.limit_flushes()
        taken_bytes = self.store_bytes() - self.free_space.free_bytes
        self._replicator.retention.store_use = StoreUse(
            taken_bytes, max(self.free_space.left_bytes, 0)
        )
        self._replicator.retention.deletion_bytes = max(self._usable_bytes(self.free_space), 0)
        self._shrink()
        level = self._level_of(self.free_space.left_bytes)
        if level is not self.level:
            self._enter(level)
        # No more than is left: it would else fill the disk between two looks, and get rows refused.
        kept_bytes = self.free_space.left_bytes if level is FreeSpaceLevel.AMPLE else 0
        self._replicator.retention.kept_bytes_max = min(kept_bytes, KEPT_LOG_BYTES_MAX)
        for collection in self._collections:
            collection.hurry(self.level is not FreeSpaceLevel.AMPLE)

    def _shrink(self) -> None:
        """Write the engine's file anew when most of it is free and the disk is wanted."""
        free_space = self.free_space
        is_worth_it = free_space.free_bytes > max(free_space.file_bytes * 3 // 4, SHRINK_BYTES_MIN)
        if free_space.is_scarce and is_worth_it and self._replicator.now() >= self._shrink_at:
            self._shrink_at = self._replicator.now() + SHRINK_PERIOD_SECONDS
            self.begin_rewrite()

    def pack_leaves(self) -> Waiter[None]:
        """Make all leaves of the engine's file full, while all goes on; done when it is over."""
        return self._packer.pack_all()

    def begin_rewrite(self) -> Waiter[str]:
        """Write the engine's file without its free pages, while all goes on; done when it is over.

        The result is empty, or says why the file stays as it was.
        """
        waiter: Waiter[str] = Waiter()
        self._rewritten.append(waiter)
        if len(self._rewritten) == 1:
            if self._engine.begin_rewrite():
                self._bytes_before_rewrite = self._engine.free_space().file_bytes
                self._fetch_for_copy()
                self._rewriting.schedule()  # The last one's end may be what has called this.
                self._rewriting.run_now()
            else:
                _LOGGER.info("the engine's file cannot be written anew: no space for a copy")
                self._end_rewrite("its disk has no space for a copy")
        return waiter

    def _fetch_for_copy(self) -> None:
        engine = self._engine
        if engine.pages.may_miss:
            trees, pause = engine.committed_trees(), self._rewriting.sleep
            work = fetch_ahead_of(engine.pages, trees, engine.copied_bytes, pause, STEP_SECONDS)
            run_once(self._timers, "fetching for the data file's copy", work)

    def _step_rewrite(self) -> None:
        reason = "the copy was given up, and the node's log says why"
        try:
            if self._engine.step_rewrite():
                self._rewriting.schedule(STEP_SECONDS)
                return
            self.free_space = self._engine.free_space()
            reason = "" if self._engine.is_rewritten else reason
            before, after = self._bytes_before_rewrite, self.free_space.file_bytes
            _LOGGER.info("the engine's file has %d MiB, it had %d", after >> 20, before >> 20)
        except StorageError as error:
            _LOGGER.error("the engine's file cannot be written anew: %s", error)
        self._end_rewrite(reason)

    def _end_rewrite(self, reason: str) -> None:
        waiters, self._rewritten = self._rewritten, []
        for waiter in waiters:
            waiter.set_result(reason)

    def _is_commit_due(self, uncommitted_bytes: int) -> bool:
        """Tell whether to commit before the pages of one commit might not fit.

        Others may have filled the disk since the last look, so it is measured.
        """
        free_space = self._engine.free_space()
        if not free_space.is_scarce:
            return uncommitted_bytes >= COMMIT_BYTES
        if self._level_of(free_space.left_bytes) is FreeSpaceLevel.FULL:
            return True  # After each cycle that applies anything.
        free = free_space.disk_free_bytes + free_space.reusable_bytes
        if free > 2 * free_space.file_bytes:
            return uncommitted_bytes >= COMMIT_BYTES
        return uncommitted_bytes >= max(min(free // PAGES_FACTOR, COMMIT_BYTES), COMMIT_BYTES_MIN)

    def _level_of(self, left: int) -> FreeSpaceLevel:
        """Return the level; a little more space is needed to leave one than to enter it."""
        slack = self._low_bytes // 8
        if left < (slack if self.level is FreeSpaceLevel.FULL else 0):
            return FreeSpaceLevel.FULL
        if left < self._low_bytes + (0 if self.level is FreeSpaceLevel.AMPLE else slack):
            return FreeSpaceLevel.LOW
        return FreeSpaceLevel.AMPLE

    def _enter(self, level: FreeSpaceLevel) -> None:
        before, self.level = self.level, level
        is_ample = level is FreeSpaceLevel.AMPLE
        self._wal.limit_spares(SPARE_SEGMENTS_MAX if is_ample else 1)
        path, left = self._engine.path, max(self.free_space.left_bytes, 0) >> 20
        if level is FreeSpaceLevel.FULL:
            _LOGGER.error(
                'no free space is left in "%s": statements that add rows get 53100 '
                "until space is freed; "
                "DELETE, TRUNCATE and DROP work",
                path,
            )
        elif level is FreeSpaceLevel.LOW and before is FreeSpaceLevel.AMPLE:
            _LOGGER.warning('free space is getting short in "%s": %d MiB are left', path, left)
        else:
            _LOGGER.info('there is free space again in "%s": %d MiB', path, left)
        if self._member is not None:
            self._member.let_others_lead("" if is_ample else "its disk is nearly full")

    @property
    def word(self) -> str:
        """The level, for metrics."""
        return self.level.value

    @property
    def is_ample(self) -> bool:
        """Whether nothing has to be freed in a hurry."""
        return self.level is FreeSpaceLevel.AMPLE

    def store_bytes(self) -> int:
        """Return what the engine's file and the log take together."""
        return self.free_space.file_bytes + self._wal.disk_bytes()

    def describe(self) -> str:
        """Return a few words for operators."""
        return f"{self.level.value}, {max(self.free_space.left_bytes, 0) >> 20} MiB left"

    def report(self) -> dict[str, Any]:
        """Return what health says of it."""
        return {
            "level": self.level.value,
            "left_bytes": max(self.free_space.left_bytes, 0),
            "disk_free_bytes": self.free_space.disk_free_bytes,
        }

    def _usable_bytes(self, free_space: FreeSpace) -> int:
        kept_bytes = self._reserve_bytes // KEPT_DIVISOR
        return free_space.disk_free_bytes + free_space.reusable_bytes - kept_bytes

    def check(self, payload: bytes) -> None:
        """Refuse a long entry that the disk has no space to apply (53100).

        Asked before anything of its transaction is proposed.
        """
        left = self._usable_bytes(self._engine.free_space())
        needed = len(payload) * ENTRY_FACTOR
        if needed > left:
            raise DiskFull(
                "could not extend the store: no space left",
                detail=f"Node {self._replicator.node_id} has {max(left, 0) >> 20} MiB left for "
                f"this transaction, which takes about {needed >> 20} MiB until replaced versions "
                "are collected.",
                hint="Change or delete fewer rows at a time; TRUNCATE and DROP need no space.",
            )
