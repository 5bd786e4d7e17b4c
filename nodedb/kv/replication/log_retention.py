"""Decides how much of the log a node keeps, and what the disk has space for.

The log is compacted only after an engine commit, and never above the applied index that no crash
can undo (PROTOCOL rules 57, 61). Below that index, a group with other replicas keeps its newest
``kept_entries`` for followers that lag a little, and any entries *held* for a peer that is
receiving a Raft snapshot. Once the log exceeds ``KEPT_LOG_BYTES_MAX``, nothing is kept for peers.
"""

from __future__ import annotations

import contextlib
import sys
from typing import TYPE_CHECKING, Final

from cluster.rebalance.free_space import StoreUse
from nodedb.runtime.errors import MapFull, StorageFull
from sql import errors as sql_errors

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from nodedb.kv.replication.replica import Replica
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

KEPT_ENTRIES: Final = 10_000
"""Applied entries that a replica keeps in the log for peers that are a little behind."""
KEPT_LOG_BYTES_MAX: Final = 512 * 1024 * 1024
"""A log larger than this keeps nothing for peers; a peer that needs more gets a snapshot."""
REWRITE_BYTES: Final = 1024 * 1024
"""One step of copying kept entries out of an old segment. It blocks the loop."""

COMMIT_BYTES: Final = 8 * 1024 * 1024
"""What an entry replaces counts too: half of it is new where rows are updated."""
BUSY_BYTES: Final = 256 * 1024
LONG_ENTRY_BYTES: Final = 64 * 1024
"""Before a longer entry is proposed, the node checks that it has the space to apply it."""
FLUSH_BYTES: Final = 64 * 1024
SMALL_BYTES: Final = 4096
VOTE_BYTES: Final = 256
"""Terms and votes are not applied to the engine."""


def no_space(detail: str) -> sql_errors.DiskFull:
    """Return the refusal of a statement that needs space."""
    return sql_errors.DiskFull(
        "could not extend the store: no space left",
        detail=detail,
        hint="Free disk space; reading, DELETE, TRUNCATE and DROP still work.",
    )


def _check_nothing(_payload: bytes) -> None:
    """Accept every entry."""


def _always(_uncommitted_bytes: int) -> bool:
    """Commit as soon as there is enough for it."""
    return True


class LogRetention:
    """Decides which entries may be dropped, and which new ones fit on the disk."""

    def __init__(self, wal: Wal, engine: Engine) -> None:
        self._wal = wal
        self._engine = engine
        self.commit_bytes = COMMIT_BYTES
        """After this many bytes the engine commits, if ``is_commit_due`` agrees."""
        self.busy_bytes = BUSY_BYTES
        """After this many bytes, a node with peers does not wait for the whole interval."""
        self.is_commit_due: Callable[[int], bool] = _always
        """Asked anew each time on a disk that is getting full: a commit's pages have to fit."""
        self.check_entry: Callable[[bytes], None] = _check_nothing
        """Raises DiskFull (53100) for a long entry that there is no space to apply."""
        self.kept_entries = KEPT_ENTRIES
        self.kept_bytes_max = KEPT_LOG_BYTES_MAX
        self.store_use = StoreUse()
        """The space that engine and log use together, as last measured."""
        self.deletion_bytes = 0
        """The space for a transaction that deletes, with most of the reserve, as last measured."""
        self._held: list[tuple[int, int]] = []

    def ensure(self, byte_count: int, node_id: int) -> int:
        """Refuse (53100) a statement that would use the disk's reserve.

        Otherwise return a lower bound on how many more bytes fit.
        """
        try:
            return self._engine.ensure_free_space(byte_count)
        except (StorageFull, MapFull) as error:
            raise no_space(f"Node {node_id}: {error}.") from error

    def can_apply(self) -> bool:
        """Tell whether there is space to apply a slice of a long entry.

        A committed entry cannot be refused any more, so without space it waits until some is freed.
        """
        return self._engine.can_take(FLUSH_BYTES)

    def hold(self, group_id: int, index: int) -> None:
        """Keep a group's log after an index; holds are counted."""
        self._held.append((group_id, index))

    def release(self, group_id: int, index: int) -> None:
        """End a hold."""
        self._held.remove((group_id, index))

    def compact(self, replicas: Iterable[Replica]) -> None:
        """Forget applied entries, but not those that a peer will probably ask for."""
        is_long = self._wal.disk_bytes() > self.kept_bytes_max
        for replica in replicas:
            group_id, core = replica.group_id, replica.core
            # A snapshot that matches the log may be ahead of the part that is flushed.
            upto = min(self._engine.recyclable_applied(group_id), self._wal.durable_index(group_id))
            configuration = core.configuration
            has_peers = len(configuration.voters) + len(configuration.learners) > 1
            if (has_peers or not core.is_leader) and not is_long:
                held = [index for group, index in self._held if group == group_id]
                upto = min([upto - self.kept_entries, *held])
            if upto > 0:
                self._wal.compact(group_id, upto)

    def recycle(self) -> None:
        """Free mostly obsolete segments, in steps unless space is too short to keep any log.

        On a full disk the oldest segment cannot be rewritten, so the log stays long until space is
        freed.
        """
        with contextlib.suppress(StorageFull):
            self._wal.recycle(REWRITE_BYTES if self.kept_bytes_max else sys.maxsize)

    def limit_flushes(self) -> None:
        """Take nothing into the log that the engine may have no space to apply.

        Small entries go on for longer: one of them lets replaced versions be collected.
        """
        limits = ((sys.maxsize, FLUSH_BYTES), (SMALL_BYTES, SMALL_BYTES))
        self._wal.flush_bytes_max = next(
            (limit for limit, needed in limits if self._engine.can_take(needed)), VOTE_BYTES
        )
