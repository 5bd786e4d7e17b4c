"""All schema changes under way on a node: begun by statements, resumed at its start.

A statement ``prepare``s a build in the event-loop iteration in which its transaction locks the
table and commits the new index with the build's record; then it ``start``s it. At the node's start
``resume`` finds the records that are left: builds go on from there with nobody to answer to,
whether their client asked for CONCURRENTLY or not (nobody was told that the statement failed, and
the index is wanted), and what a removed index left behind is cleared.

Under distributed coordination each process looks for builds when it begins an epoch, and the leader
when an epoch has ended. A build's lock in the global lock manager tells whether another process
runs it.

A resumed build that fails does what the statement would have done, and says so in the log.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.lockers import wait_for_lockers
from nodedb.derived.fill.progress import BuildCounters
from nodedb.derived.index_build.build import (
    AGAIN_SECONDS,
    BuildServices,
    CleanupFailed,
    IndexBuild,
    Stopped,
    goes_on_elsewhere,
)
from nodedb.derived.index_build.detaching import DetachWatch
from nodedb.derived.index_build.records import (
    RECORDS,
    BuildRecord,
    all_builds,
    all_clears,
    clear_key,
    read_build,
    write_record,
)
from nodedb.kv.keys import index_prefix
from nodedb.runtime.background import put_in_background
from nodedb.runtime.errors import LeaderChanged, StorageError
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.txn.global_locks.ddl_requests import ListBuilds
from sql.errors import CannotConnectNow, InternalError, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from typing import Any

    from sql.types.base import Row

RETRY_SECONDS: Final = 10.0
ADOPT_SECONDS: Final = 1.0
"""How often a build is looked at that another process may be running."""
_ProgressRow = tuple[int | str | None, ...]
_LOGGER: Final = logging.getLogger("nodedb.schema_change")


class SchemaChanges:
    """The builds of one node."""

    def __init__(self, services: BuildServices, next_process_id: Callable[[], int]) -> None:
        """``next_process_id`` numbers the builds that belong to no session."""
        self._services = services
        self._next_process_id = next_process_id
        self._builds: dict[int, IndexBuild] = {}
        self._clearing: dict[tuple[int, int], Interrupts] = {}
        self._shown: dict[BuildCounters, Callable[[], None]] = {}
        """Each with the function that ends its supervision."""
        self._is_stopping = False
        self._resuming = SupervisedTask(
            services.timers, "resuming index builds", self._resume_all, expected=(SqlError,)
        )
        metadata = services.metadata
        metadata.on_catalog_change.append(
            DetachWatch(services.transactions, metadata.catalog).follow
        )

    # Builds

    def prepare(
        self, index_oid: int, record: BuildRecord, process_id: int, lock_timeout_ms: int
    ) -> IndexBuild:
        """Make a session's build, which takes its lock before the session's transaction ends."""
        return IndexBuild(
            self._services, index_oid, record, process_id, lock_timeout_ms=lock_timeout_ms
        )

    def start(self, build: IndexBuild) -> None:
        """Run a build whose index and record are committed."""
        self._builds[build.index_oid] = build
        self.show(build.progress)
        self._run_build(build, build.run())

    def _run_build(self, build: IndexBuild, coroutine: Coroutine[Any, Any, None]) -> None:
        runner = FiberRunner(coroutine, partial(self._on_end, build))
        put_in_background(runner, self._services.transactions.scheduler, build.interrupts)
        runner.check_memory = build.check_memory
        if build.routines is not None:
            runner.index_caller, runner.client = build.routines.for_table, build.routines
        runner.step()

    def _on_end(self, build: IndexBuild, error: BaseException | None) -> None:
        del self._builds[build.index_oid]
        self.hide(build.progress)
        name = f"{build.record.command} on table {build.table_id}: index {build.index_oid}"
        outcome = error
        match error:
            case None:
                _LOGGER.info("%s is complete, %d rows", name, build.progress.row_count)
            case Stopped():
                outcome = goes_on_elsewhere()
                # If it leads again already; else nothing comes of it.
                self._resuming.reschedule(AGAIN_SECONDS)
            case CleanupFailed():
                _LOGGER.warning(
                    "%s cannot go on now, again in %.0f s: %s", name, RETRY_SECONDS, error
                )
                outcome = build.failure
                failure = build.failure
                self._services.timers.later(
                    RETRY_SECONDS,
                    lambda: self._resume_build(build.index_oid, build.record, failure),
                )
            case SqlError():
                left = "stays invalid" if build.record.keeps_invalid else "is removed"
                # A statement's client is told; otherwise the log is all there is.
                level = logging.WARNING if build.is_unattended else logging.INFO
                _LOGGER.log(level, "%s %s, its build failed: %s", name, left, error)
            case _:
                self._services.timers.supervisor.note_end("index build", error)
                self._resuming.schedule(RETRY_SECONDS)
                outcome = InternalError(f"index build ended unexpectedly: {error!r}")
        build.finish(outcome)
        self._clear_what_is_left()

    def resume(self) -> None:
        """Go on with what an earlier run of the node has left, or another leader."""
        self._is_stopping = False
        self._resuming.reschedule()  # In case a round of an earlier term is still under way.
        self._resuming.run_now()

    async def _resume_all(self) -> None:
        """Go on with the builds whose table nobody has locked: they have lost their process."""
        manager = self._services.transactions
        if self._is_stopping or not manager.epoch:
            return  # The next epoch begins with this.
        await manager.settle(*RECORDS)
        self._clear_what_is_left()
        for index_oid, record in all_builds(manager.group).items():
            if index_oid not in self._builds and not await self._adopt(index_oid, record):
                self._resuming.schedule(ADOPT_SECONDS)

    async def _adopt(self, index_oid: int, record: BuildRecord) -> bool:
        build = IndexBuild(self._services, index_oid, record, self._next_process_id())
        is_free = False
        try:
            is_free = await build.take_lock(waits=False) and index_oid not in self._builds
        finally:
            if not is_free:
                build.finish(None)
        if is_free:
            _log_resuming(index_oid, record)
            self.start(build)
        return is_free

    def _resume_build(self, index_oid: int, record: BuildRecord, failure: SqlError | None) -> None:
        if self._is_stopping or index_oid in self._builds:
            return
        if read_build(self._services.transactions.group, index_oid) is None:
            return  # Another leader has ended it since.
        process_id = self._next_process_id()
        build = IndexBuild(self._services, index_oid, record, process_id, failure=failure)
        self._builds[index_oid] = build
        self.show(build.progress)
        self._run_build(build, self._run_locked(build))

    async def _run_locked(self, build: IndexBuild) -> None:
        """Run a build of no session, once it has the table's lock."""
        try:
            await build.take_lock()
        except (LeaderChanged, CannotConnectNow) as error:
            raise Stopped from error
        await build.run()

    # What removed indexes leave

    def _clear_what_is_left(self) -> None:
        """Begin to remove the entries of indexes that are no more."""
        for place, record in all_clears(self._services.transactions.group).items():
            if place in self._clearing or self._is_stopping:
                continue
            interrupts = self._clearing[place] = Interrupts()
            Runner(
                self._clear(place, record.table_id, interrupts),
                partial(self._on_cleared, place),
            ).step()

    async def _clear(self, place: tuple[int, int], table_id: int, interrupts: Interrupts) -> None:
        """Remove an index's entries when nobody is left who may make more."""
        manager = self._services.transactions
        process_id = self._next_process_id()
        progress = BuildCounters(process_id, table_id, 0, "")
        await manager.catch_up(interrupts)  # With the entry that has removed the index.
        schema_version = self._services.metadata.catalog.schema_version
        await wait_for_lockers(manager, schema_version, interrupts, progress)
        transaction = manager.begin(process_id, interrupts)
        transaction.buffer.cleared.append(index_prefix(*place))
        write_record(transaction, clear_key(*place), None)
        await manager.commit(transaction)

    def _on_cleared(self, place: tuple[int, int], error: BaseException | None) -> None:
        del self._clearing[place]
        if error is None:
            return
        if isinstance(error, Stopped):
            self._clear_what_is_left()  # Unless it still stops.
            return
        self._services.timers.supervisor.note_end(
            "clearing an index", error, (SqlError, StorageError)
        )
        _LOGGER.warning(
            "entries of index %d in storage %d cannot be cleared now, again in %.0f s: %s",
            place[1],
            place[0],
            RETRY_SECONDS,
            error,
        )
        self._services.timers.later(RETRY_SECONDS, self._clear_what_is_left)

    def stop(self) -> None:
        """Leave everything as it is: the next start goes on with it."""
        self._is_stopping = True
        for build in list(self._builds.values()):
            build.interrupt(Stopped())
        for interrupts in list(self._clearing.values()):
            interrupts.interrupt(Stopped())

    # Progress

    def show(self, progress: BuildCounters) -> None:
        """List a build, also one that runs within a transaction, until ``hide``."""
        self._shown[progress] = self._services.timers.supervisor.follow(
            f"{progress.command} on table {progress.table_id}",
            lambda: (progress.phase, progress.row_count, progress.key_count, progress.lockers_done),
        )

    def hide(self, progress: BuildCounters) -> None:
        """List it no more."""
        self._shown.pop(progress)()

    def rows(self) -> list[Row]:
        """Return the rows of ``pg_stat_progress_create_index``."""
        snapshot = self._services.metadata.catalog
        return [progress.row(snapshot) for progress in self._shown]

    async def all_rows(self, interrupts: Interrupts) -> list[Row]:
        """Return those of all processes."""
        answers = await self._services.transactions.coordination.coordinators.ask_coordinators(
            ListBuilds(), list[_ProgressRow], interrupts, self.rows
        )
        return [row for answer in answers for row in answer]


def _log_resuming(index_oid: int, record: BuildRecord) -> None:
    _LOGGER.info(
        "resuming %s on table %d: index %d after %d rows",
        record.command,
        record.table_id,
        index_oid,
        record.row_count,
    )
