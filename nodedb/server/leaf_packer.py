"""Packs the loose leaves of the data groups' rows, while the process has little else to do.

Random keys leave leaves 69 % full, keys that ascend at many places 50 %, and deletes as little as
25 %. After a space has changed by some per cent, a round goes over its leaves and writes loose runs
of them again (``nodedb.storage.lmdb.leaf_layout``). Rounds read no page that is not in memory, and
rest while clients need the CPU or the disk. VACUUM FULL has all leaves packed at once, cold or not.

Keys and values stay the same, so nothing is logged and each replica packs on its own.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.estimates.disk_use import ROWS, spaces_of_groups
from nodedb.runtime.clock import processor_seconds
from nodedb.runtime.errors import MapFull, StorageError, StorageFull
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Waiter
from nodedb.storage.cold.pages import BACKGROUND_LANES
from nodedb.storage.lmdb.page_use import CommittedPages, LeafRun, leaf_run_at

if TYPE_CHECKING:
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.timers import Timers
    from nodedb.storage.cold.walk import PagedFile
    from nodedb.storage.lmdb_engine import LmdbEngine

LOOK_SECONDS: Final = 5.0
"""So long after a commit of the engine, the spaces are compared with their last round."""
RETRY_SECONDS: Final = 60.0
CHANGE_DIVISOR: Final = 32
"""A round is due when a space's leaves or keys have changed by this part."""
CHANGED_LEAVES_MIN: Final = 256
CHANGED_KEYS_MIN: Final = 16_384
PAUSE_SECONDS: Final = 0.02
"""After each packed run, which limits the writes to about 7 MB a second."""
RUNS_AT_ONCE: Final = 16
"""So many are looked at between two pauses, if none of them is packed."""
WINDOW_SECONDS: Final = 0.5
BUSY_SHARE: Final = 0.3
"""A round rests while other work takes this share of a core."""
SPARED_BYTES: Final = 64 << 20
"""Nothing is packed with less left for statements: freed pages are of no use for two commits."""


class _Size(NamedTuple):
    leaf_count: int = 0
    key_count: int = 0


class LeafPacker:
    """One store's."""

    def __init__(self, engine: LmdbEngine, replicator: Replicator, timers: Timers) -> None:
        self._engine = engine
        self._replicator = replicator
        self._task = SupervisedTask(timers, "leaf packing", self._round, expected=(StorageError,))
        self._sizes: dict[str, _Size] = {}
        """By space, what its last round has left, or the node's start has found."""
        self._hurried: list[Waiter[None]] = []
        self._window = 0.0, 0.0
        """The time and the CPU time since which the load is measured, without this task's own."""
        self._is_busy = True

    def run(self) -> None:
        """Watch for changes from now on."""
        self._sizes = {name: self._size(name) for name in spaces_of_groups(self._engine, ROWS)}
        self._engine.before_commit(self._note_commit)

    def pack_all(self) -> Waiter[None]:
        """Pack every space without rests, unless a reader or a full disk is in the way."""
        waiter: Waiter[None] = Waiter()
        self._hurried.append(waiter)
        self._task.reschedule(0)
        return waiter

    def _note_commit(self) -> None:
        self._task.schedule(LOOK_SECONDS)

    async def _round(self) -> None:
        waiters, self._hurried = self._hurried, []
        self._window, self._is_busy = (self._replicator.now(), processor_seconds()), True
        try:
            if waiters:
                await self._await_commit()
            for name in spaces_of_groups(self._engine, ROWS):
                if waiters or self._is_due(name):
                    await self._pack_space(name, is_hurried=bool(waiters))
        finally:
            for waiter in waiters:
                waiter.set_result(None)

    async def _await_commit(self) -> None:
        """Have the newest leaves committed, because only those can be looked at."""
        applier = self._replicator.applier
        while not applier.may_stand_still():
            await self._task.sleep(PAUSE_SECONDS)
        self._replicator.commit()

    def _size(self, name: str) -> _Size:
        trees = self._engine.trees_of(name).keys
        return _Size(trees[0].leaf_count, trees[0].entry_count) if trees else _Size()

    def _is_due(self, name: str) -> bool:
        now, then = self._size(name), self._sizes.get(name, _Size())
        leaves, keys = abs(now.leaf_count - then.leaf_count), abs(now.key_count - then.key_count)
        return now.leaf_count >= CHANGED_LEAVES_MIN and (
            leaves >= max(then.leaf_count // CHANGE_DIVISOR, CHANGED_LEAVES_MIN)
            or keys >= max(then.key_count // CHANGE_DIVISOR, CHANGED_KEYS_MIN)
        )

    async def _pack_space(self, name: str, *, is_hurried: bool) -> None:
        """Go over a space once. Changes by others meanwhile count towards its next round."""
        leaf_count, key_count = self._size(name)
        position: bytes | None = b""
        while position is not None:
            if is_hurried:
                await self._fetch(name, position)
            if not await self._await_turn(is_hurried=is_hurried):
                self._task.schedule(RETRY_SECONDS)
                return
            began = processor_seconds()
            position, freed_count = self._step(name, position, is_hurried=is_hurried)
            leaf_count -= freed_count
            self._window = self._window[0], self._window[1] + processor_seconds() - began
        self._sizes[name] = _Size(leaf_count, key_count)

    async def _await_turn(self, *, is_hurried: bool) -> bool:
        """Wait until a step may be taken; False if the round has to end."""
        applier = self._replicator.applier
        await self._task.sleep(0 if is_hurried else PAUSE_SECONDS)
        while True:
            self._task.note_progress()  # Giving way is no failure.
            is_unsafe = applier.is_stopped or self._engine.damage.read_count > 0
            if is_unsafe or not self._has_space() or (self._hurried and not is_hurried):
                return False
            if applier.has_room and (is_hurried or self._is_quiet()):
                return True
            await self._task.sleep(PAUSE_SECONDS if is_hurried else WINDOW_SECONDS)

    def _has_space(self) -> bool:
        """Tell whether the file can take the copies, and will get their originals back soon."""
        try:
            self._engine.ensure_free_space(SPARED_BYTES)
        except (MapFull, StorageFull):
            return False
        return self._engine.can_reuse_pages

    def _is_quiet(self) -> bool:
        now, used = self._replicator.now(), processor_seconds()
        since, used_then = self._window
        if now - since >= WINDOW_SECONDS:
            self._window, self._is_busy = (now, used), used - used_then > BUSY_SHARE * (now - since)
        return not (self._is_busy or self._replicator.applier.pace.writer_rate)

    async def _fetch(self, name: str, position: bytes) -> None:
        def find(file: PagedFile) -> list[int]:
            pages = CommittedPages(file, reads_cold=False)
            self._leaf_run(pages, name, position)
            return pages.missing

        pages = self._engine.pages
        if pages.may_miss and (fetch := pages.fetch(find, None, BACKGROUND_LANES)):
            await fetch.wait()

    def _leaf_run(self, pages: CommittedPages, name: str, position: bytes) -> LeafRun:
        trees = self._engine.trees_of(name).keys
        return leaf_run_at(pages, trees[0], position) if trees else LeafRun(b"", None, 0, False)  # noqa: FBT003  a field

    def _step(self, name: str, position: bytes, *, is_hurried: bool) -> tuple[bytes | None, int]:
        """Pack the next loose run if it is near; return where to go on, and leaves freed."""
        file = self._engine.pages.file
        if file is None:
            return None, 0
        for _ in range(1 if is_hurried else RUNS_AT_ONCE):
            pages = CommittedPages(file, reads_cold=is_hurried)
            run = self._leaf_run(pages, name, position)
            if run.is_loose:
                byte_count = self._engine.pack(name, run.start, run.end, run.leaf_count)
                if not byte_count:
                    return run.end, 0
                self._replicator.note_local_change(byte_count)
                return run.end, run.leaf_count - byte_count // file.page_bytes
            if run.end is None:
                return None, 0
            position = run.end
        return position, 0
