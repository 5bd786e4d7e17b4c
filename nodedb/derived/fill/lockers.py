"""Waiting for the transactions that may still use an older definition of a table.

A transaction that writes a table holds its lock in a mode that conflicts with SHARE, from before
the statement is planned against the newest definition until the transaction ends. So once every
transaction that held one when a definition was published has ended, nobody uses an older one. New
writers are not held up: nothing is queued for (PostgreSQL's ``WaitForLockers``).

Who waits here is in no queue, so the lock table does not see a cycle through it. It is looked for
here instead, and ends the wait: never that of a writer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import SHARE
from nodedb.runtime.timers import pause_for
from nodedb.txn.global_locks.ddl_requests import OldestLocker, WhoWrites
from nodedb.txn.transaction import Transaction
from sql.errors import DeadlockDetected, LockNotAvailable

if TYPE_CHECKING:
    from nodedb.derived.fill.progress import BuildCounters
    from nodedb.kv.locks.table import LockTable
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.manager import TransactionManager

PAUSE_SECONDS_MIN: Final = 0.001
PAUSE_SECONDS_MAX: Final = 0.05
Writer = tuple[int, int]
"""(process id of the session, id of its transaction)."""


def writers_here(locks: LockTable, table_id: int) -> list[Writer]:
    """Return the transactions of this process that hold a table against SHARE."""
    holders = locks.holders(table_id, SHARE)
    return [(each.process_id, each.id) for each in holders if isinstance(each, Transaction)]


def oldest_here(manager: TransactionManager, question: OldestLocker) -> tuple[float, int]:
    """Return the age in seconds and the session of this process's oldest locker, or zeros."""
    now = manager.lock_waits.clock.monotonic()
    ages = [
        (now - each.began, each.process_id)
        for each in manager.locks.holders(question.table_id, question.mode)
        if isinstance(each, Transaction) and each.process_id != question.process_id
    ]
    return max(ages, default=(0.0, 0))


async def wait_for_lockers(
    manager: TransactionManager,
    schema_version: int,
    interrupts: Interrupts,
    progress: BuildCounters,
    timeout_ms: int = 0,
    table_id: int = 0,
) -> None:
    """Wait until all have ended who may write a table as before ``schema_version``.

    By default that is the progress's table.
    Raises what interrupts it, DeadlockDetected (40P01) when one of them waits for this build, and
    LockNotAvailable (55P03) after ``timeout_ms`` (0: never).
    """
    question = WhoWrites(table_id or progress.table_id, schema_version)
    writers = await _writers(manager, question, interrupts)
    waiting = [writer for writer in writers if writer[0] != progress.process_id]
    progress.lockers_total = len(waiting)
    pause = PAUSE_SECONDS_MIN
    waited = 0.0
    while waiting:
        progress.lockers_done = progress.lockers_total - len(waiting)
        progress.current_locker = waiting[0][0]
        behind = await _waiting_for(manager, progress.process_id, waiting, interrupts)
        if timeout_ms and waited * 1000 >= timeout_ms:
            raise LockNotAvailable("canceling statement due to lock timeout")
        if not behind:
            await pause_for(manager.timers, interrupts, pause)
            waited += pause
            pause = min(pause * 2, PAUSE_SECONDS_MAX)
        writers = await _writers(manager, question, interrupts)
        waiting = [writer for writer in waiting if writer in writers]
        # Only now is it sure that the session waited within this very transaction.
        for process_id, _ in waiting:
            if process_id in behind:
                raise _deadlock(builder=progress.process_id, writer=process_id)
    progress.lockers_done = progress.lockers_total
    progress.current_locker = 0


async def _writers(
    manager: TransactionManager, question: WhoWrites, interrupts: Interrupts
) -> list[Writer]:
    answers = await manager.coordination.coordinators.ask_coordinators(
        question, list[Writer], interrupts, lambda: writers_here(manager.locks, question.table_id)
    )
    return [writer for answer in answers for writer in answer]


async def _waiting_for(
    manager: TransactionManager, builder: int, writers: list[Writer], interrupts: Interrupts
) -> set[int]:
    """Return those of the writers' sessions that wait for the builder, or behind others who do."""
    sessions = {process_id for process_id, _ in writers}
    return await manager.coordination.locks.waiting_for(builder, sessions, interrupts)


def _deadlock(*, builder: int, writer: int) -> DeadlockDetected:
    return DeadlockDetected(
        "deadlock detected",
        detail=f"Process {builder} waits for process {writer} to end its "
        f"transaction; blocked by process {writer}.\n"
        f"Process {writer} waits for process {builder}.",
        hint="See server log for query details.",
    )
