"""CREATE INDEX outside a transaction block: the statement's side of an online build.

The statement has planned the index, ``delete_only``, into its transaction. Here that is committed
together with the record of the build, and the build followed to its end by
``nodedb.derived.index_build``. What cancels the statement cancels the build, which then undoes
itself (CONCURRENTLY leaves the invalid index, as PostgreSQL does); the statement's error is the
build's. When this process no longer coordinates, another one takes over the build.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.index_build.build import goes_on_elsewhere
from nodedb.derived.index_build.records import BuildRecord, build_key, write_record
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.limits.size_accounts import BatchCharges
from nodedb.session.statements.ddl.fill_pace import FillPace
from sql.catalog.options.ceilings import QUERY_MEMORY
from sql.errors import AdminShutdown, ObjectNotInPrerequisiteState, QueryCanceled, SqlError

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.ddl.environment import PendingBuild

_GONE_MESSAGE: Final = "terminating connection because its client is gone"


class FunctionWrites(ObjectNotInPrerequisiteState):
    """Ends online work whose function has written. The statement then runs as one transaction.

    Online work may call a function several times for a row, and commits in many steps.
    """

    def __init__(self) -> None:
        super().__init__("a function that writes cannot be called by an online schema change")


async def build(session: SessionContext, pending: PendingBuild) -> None:
    """Commit what the statement has done, and build the index.

    Leaves an empty transaction in the place of the statement's. Raises what the build failed with.
    """
    block, node = session.block, session.node
    transaction = block.ensure_transaction(session.query_start)
    author = block.author()
    record = BuildRecord(
        table_id=pending.table_id,
        keeps_invalid=pending.keeps_invalid,
        command=pending.command,
        user=author.user,
        process_id=author.process_id,
        client=author.client,
    )
    write_record(transaction, build_key(pending.index_oid), record)
    lock_timeout_ms = session.settings.lock_timeout_ms
    started = node.schema_changes.prepare(
        pending.index_oid, record, session.process_id, lock_timeout_ms
    )
    started.pace = FillPace(node, started.progress, writes_rows=False).after
    if block.charges is not None:
        started.new_watcher = partial(BatchCharges, block.charges.account)
    if QUERY_MEMORY in session.ceilings:
        started.check_memory = session.check_memory
    try:
        await started.take_lock()
        await block.commit()
    except BaseException as error:
        started.finish(error)
        raise
    block.ensure_transaction(session.query_start)
    ended, undone = started.follow(), started.follow()
    if (routines := started.routines) is not None:
        fiber = own_fiber()
        routines.attend(None if fiber is None else fiber.client, may_commit=pending.keeps_invalid)
    node.schema_changes.start(started)
    try:
        await session.interrupts.wait(ended)
    except LeaderChanged as error:
        raise goes_on_elsewhere() from error
    except FunctionWrites as error:
        table = node.metadata.catalog.table(pending.table_id)
        if table is not None and any(each.id == pending.index_oid for each in table.indexes):
            # The build could not remove its index yet, so the statement cannot begin again.
            raise ObjectNotInPrerequisiteState(error.message, hint="Try again later.") from error
        raise
    except BaseException as error:
        started.interrupt(error if isinstance(error, SqlError) else AdminShutdown(_GONE_MESSAGE))
        if isinstance(error, GeneratorExit):
            raise
        # Not to be interrupted again: its outcome, like a commit's, must be learned.
        with suppress(SqlError):
            await undone
            if isinstance(error, QueryCanceled):
                return  # It was complete before it could be canceled.
        raise
    finally:
        if routines is not None:
            routines.leave()
