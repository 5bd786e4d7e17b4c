"""Gives checksums to the values of a store that an earlier release has written, while it serves."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import MapFull, StorageError, StorageFull
from nodedb.runtime.supervised import SupervisedTask

if TYPE_CHECKING:
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.timers import Timers
    from nodedb.storage.lmdb_engine import LmdbEngine

_LOGGER: Final = logging.getLogger("nodedb.storage")
STEP_KEYS: Final = 512
"""About two milliseconds."""
PAUSE_SECONDS: Final = 0.01
READ_PAUSE_SECONDS: Final = 0.5
FULL_PAUSE_SECONDS: Final = 5.0
SPARED_BYTES: Final = 16 << 20
"""It waits while less is left for statements: freed pages are of no use for two commits."""


class ChecksumBackfill:
    """One store's. A start goes on where the last commit had got to."""

    def __init__(self, engine: LmdbEngine, replicator: Replicator, timers: Timers) -> None:
        self._engine = engine
        self._replicator = replicator
        self._task = SupervisedTask(
            timers, "checksum backfill", self._step, expected=(StorageError,)
        )

    def run(self) -> None:
        """Begin, if anything is to be done."""
        if count := self._engine.unchecked_count():
            _LOGGER.info("%d stored values gain checksums in the background", count)
            self._task.schedule(PAUSE_SECONDS)

    async def _step(self) -> None:
        limit = await self._engine.await_unchecked(STEP_KEYS)
        if not self._engine.can_reuse_pages:  # The file would grow by all that is moved.
            self._task.schedule(READ_PAUSE_SECONDS)
            return
        if not self._replicator.applier.has_room:
            self._task.schedule(PAUSE_SECONDS)
            return
        try:
            self._engine.ensure_free_space(SPARED_BYTES)
        except (MapFull, StorageFull):
            self._task.schedule(FULL_PAUSE_SECONDS)
            return
        byte_count = self._engine.add_checksums(limit)
        self._replicator.note_local_change(byte_count)
        if byte_count:
            self._task.schedule(PAUSE_SECONDS)
        else:
            _LOGGER.info("every stored value has a checksum now")
