"""Checks a node's data file at the start and on suspicion, and decides what to do about damage.

A member whose groups all have other voters moves the file to ``STORE/data.damaged`` and starts with
an empty engine. It keeps its log, so it votes as before, and each replica waits for a snapshot
(``nodedb.server.member.repair.repairs``). Any other node refuses to start, and leaves the file in
place.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import shutil
from collections import deque
from typing import TYPE_CHECKING, Final

from cluster.membership.message import STATE_CODES
from nodedb.kv.replication.applier import ROOM_SECONDS
from nodedb.kv.replication.withdrawal import withdraw_all
from nodedb.runtime.errors import DamagedValue, StoreCorrupted
from nodedb.runtime.tasks import loop_result
from nodedb.storage.cold.background import await_pages
from nodedb.storage.files.data_file import FILE_NAME
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.lmdb.page_check import check_lists, check_pages
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.snapshot_format import group_of_space

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.errors import StorageError
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.storage.crash_report import CrashReport
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.store import StoreDirectory
    from nodedb.storage.wal.log import Wal

_LOGGER: Final = logging.getLogger("nodedb")
THOROUGH_BYTES: Final = 32 * 1024 * 1024
"""A smaller file is checked thoroughly at every start, which takes less than a second."""
BRANCHES_BYTES: Final = 1 << 30
"""A smaller file has its branch pages checked at every start, which takes about a second."""
_VALUES_AT_ONCE: Final = 256
_PAGES_AT_ONCE: Final = 32


def open_checked_engine(
    store: StoreDirectory, wal: Wal, report: CrashReport, make_engine: Callable[[], LmdbEngine]
) -> LmdbEngine:
    """Return the store's engine, or an empty one in its place. Raises StorageError, OSError."""
    if report.previous:
        _LOGGER.warning(
            "checking the data file, because the last run ended with: %s", report.previous
        )
    try:
        engine = _open(store, wal, make_engine, is_suspect=bool(report.previous))
    except (StoreCorrupted, DamagedValue) as damage:
        if not _can_rebuild(store):
            raise StoreCorrupted(
                f"{damage}. No peers can rebuild all of this store, so it is left as it is: "
                "restore a backup into a new store"
            ) from damage
        _LOGGER.error("%s; this node rebuilds its replicas from its peers", damage)
        _set_aside(store)
        engine = make_engine()
    if os.path.exists(_aside_path(store)) and not engine.space_names():
        withdraw_all(wal, engine, "its data file was damaged")
    report.clear()
    return engine


def remove_damaged_file(store: StoreDirectory) -> None:
    """Remove the file that was set aside, if there is one. Call this once all is rebuilt."""
    shutil.rmtree(_aside_path(store), ignore_errors=True)


def _open(
    store: StoreDirectory, wal: Wal, make_engine: Callable[[], LmdbEngine], *, is_suspect: bool
) -> LmdbEngine:
    path = os.path.join(store.engine_path, FILE_NAME)
    is_thorough = False
    if os.path.exists(path):
        file_bytes = os.stat(path).st_size
        is_thorough = is_suspect or file_bytes < THOROUGH_BYTES
        if is_thorough or file_bytes < BRANCHES_BYTES:
            deque(check_pages(store.engine_path, is_thorough=is_thorough), maxlen=0)
        else:
            check_lists(store.engine_path)
    engine = make_engine()
    try:
        if is_thorough:
            _read_what_is_loaded(store, engine)
        if not engine.space_names() and any(wal.first_index(g) > 1 for g in wal.groups()):
            raise StoreCorrupted(f'the data file in "{store.engine_path}" is missing or empty')
    except BaseException:
        engine.abandon()
        engine.close()
        raise
    return engine


def _read_what_is_loaded(store: StoreDirectory, engine: LmdbEngine) -> None:
    """Have the checksums checked of all that a start may read, which is everything but rows."""
    for name in engine.space_names():
        is_of_data = bool(group_of_space(name))
        if is_of_data and name.endswith((".rows", ".history")):
            continue
        space, start = engine.space(name), b"\0"
        try:
            while pairs := space.scan(start, None, _VALUES_AT_ONCE):
                start = pairs[-1][0] + b"\0"
        except DamagedValue:
            # The only copy goes on if it can: the value may be of the journal, and never be needed.
            if not is_of_data or _can_rebuild(store):
                raise


def _can_rebuild(store: StoreDirectory) -> bool:
    """Tell whether each group has another voter."""
    saved = MembershipFile(store).load()
    if saved.identity is None or saved.topology is None or saved.routing is None:
        return False
    members = [n for n in saved.topology.nodes if n.state != STATE_CODES["decommissioned"]]
    return len(members) > 1 and all(
        group.members != (saved.identity.node_id,) for group in saved.routing.groups
    )


def _aside_path(store: StoreDirectory) -> str:
    return store.engine_path + ".damaged"


def _set_aside(store: StoreDirectory) -> None:
    """Move the engine's folder away. That of an unfinished rebuild has less than the one before."""
    aside = _aside_path(store)
    os.makedirs(store.engine_path, exist_ok=True)
    if os.path.exists(aside):
        shutil.rmtree(store.engine_path)
    else:
        os.rename(store.engine_path, aside)
    sync_directory(store.path)


class DataFileWatch:
    """Checks the data file of a running member, and stops it if a start would rebuild the file.

    A snapshot cannot repair a file's structure, and freeing a damaged tree would spread the damage.
    The engine frees no replaced state while the check reads.
    """

    def __init__(
        self,
        store: StoreDirectory,
        engine: LmdbEngine,
        tasks: BackgroundTasks,
        on_fatal: Callable[[StorageError], None],
        may_stand_still: Callable[[], bool],
    ) -> None:
        self._may_stand_still = may_stand_still
        self._store = store
        self._engine = engine
        self._tasks = tasks
        self._on_fatal = on_fatal
        self._is_checking = False

    def begin_check(self) -> None:
        """Start a thorough check in the background, unless one is under way."""
        if not self._is_checking:
            self._is_checking = True
            self._tasks.start("check of the data file", self._check())

    async def _check(self) -> None:
        try:
            while not self._may_stand_still():  # noqa: ASYNC110  it changes with time
                await asyncio.sleep(ROOM_SECONDS)
            with contextlib.closing(self._engine.read_snapshot()):
                steps = check_pages(self._store.engine_path, is_thorough=True)
                for count, numbers in enumerate(steps, 1):
                    if numbers:
                        await loop_result(await_pages(self._engine.pages, numbers))
                    if count % _PAGES_AT_ONCE == 0:
                        await asyncio.sleep(0)
        except (StoreCorrupted, DamagedValue) as damage:
            if _can_rebuild(self._store):
                self._on_fatal(damage)
            else:
                _LOGGER.error("%s", damage)
        finally:
            self._is_checking = False
