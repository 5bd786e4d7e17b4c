"""The steps that renew one table, each a transaction of an internal session.

An outdated index first gets a new, empty range of keys, under a lock that stops writers for a
moment. It stays outdated while it is filled, and is then marked as current. No progress is stored:
after a crash the index is still outdated, and its renewal begins again.

An index that was only set aside is first compared with the rows, and keeps its entries if they are
right. Before that, it records this node's outside inputs. A node that has others must mark the
record as mixed before it writes, and the last step then fails (ADR 0164).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.runtime.timers import pause_for
from nodedb.session.execution import admission, tables_in_use
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step, locked_table
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.lock_modes import LOCK_MODES
from nodedb.session.statements.ddl.owners_work import run_as_owner
from nodedb.session.statements.ddl.quiet_moments import STALL_MS, QuietMoments
from nodedb.session.statements.ddl.renewal.findings import VALUE_CHARACTERS_MAX, RenewalFinding
from nodedb.session.statements.ddl.renewal.refill import has_right_entries, refill
from nodedb.session.statements.ddl.renewal.regeneration import Regeneration, regenerated_columns
from nodedb.session.statements.ddl.renewal.survey import RowSurvey, needs_survey
from nodedb.txn.locking.table_locks import Taken
from nodedb.txn.rows.row_locker import not_serializable
from sql.catalog.descriptor import NO_INPUTS
from sql.catalog.inheritance.hierarchy import members
from sql.catalog.key_orders import has_other_library, superseded_collation
from sql.catalog.key_versions.input_records import InputRecords, awaits_writers
from sql.catalog.key_versions.key_changes import (
    KEY_VERSION,
    UNTRUSTED,
    has_outdated_primary_key,
    input_change,
    outdated_indexes,
    rebuild_reason,
    with_trusted_primary_key,
)
from sql.catalog.keys import identity_name
from sql.ddl.alter_table.row_changes import make_keys_anew
from sql.ddl.keys.key_renewal import in_present_order, reordered, with_index
from sql.ddl.partitions.links import current
from sql.ddl.relations.index import emptied_index
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Index, Table

COMMAND: Final = "REINDEX"
REWRITES_MAX: Final = 3
LOOK_SECONDS: Final = 0.25
LOOKS_MAX: Final = 8
"""An attempt looks so often for a moment to lock its table."""
_AGAINST_DDL: Final = "share update exclusive"


def slows_writers(table: Table, index: Index) -> bool:
    """Tell whether writers enforce an index without its entries. Those are renewed first."""
    return bool(index.unique or index.operators) and index.index_id in outdated_indexes(table)


@dataclass
class RewriteTries:
    """How often a process may still begin a table's rewrite, which stops all its clients."""

    left: int = REWRITES_MAX
    obstacle: str = "its rewrite was interrupted several times"


class TableRenewal:
    """One attempt. It raises 40001 if DDL comes in between, and 55P03 if a lock stays taken."""

    def __init__(
        self,
        session: SessionContext,
        table_id: int,
        moments: QuietMoments,
        checkpoint: Callable[[], Awaitable[None]],
    ) -> None:
        self.findings: list[RenewalFinding] = []
        self._session = session
        self._table_id = table_id
        self._moments = moments
        self._checkpoint = checkpoint

    async def set_aside(self, lock_ms: int) -> None:
        """Have all nodes treat as outdated what this one does.

        This node's writes to the table wait until then, so it waits for no quiet moment. Only
        constraints need a lock against writers, so they come last.
        """

        async def distrust_others(_env: SessionDdlEnvironment, table: Table) -> Table:
            return self._records(table).set_aside(with_constraints=False)

        async def distrust(env: SessionDdlEnvironment, table: Table) -> Table:
            if any(map(awaits_writers, self._records(table).trusted_wrongly())):
                await env.locks.lock_table(table.id, "share")
            return self._records(table).set_aside()

        if table := self._session.node.metadata.catalog.table(self._table_id):
            kinds = set(map(awaits_writers, self._records(table).trusted_wrongly()))
            if len(kinds) > 1:
                await self._commit(_AGAINST_DDL, distrust_others, lock_ms)
        await self._commit(_AGAINST_DDL, distrust, lock_ms)

    def _records(self, table: Table) -> InputRecords:
        return InputRecords(self._session.catalog().all_databases, table)

    async def run(
        self,
        emptied: set[int],
        rewrites: RewriteTries,
        require_same_keys: Callable[[], Awaitable[None]],
    ) -> None:
        """Renew all that can be. ``emptied`` collects the ``index_id`` of those with findings."""
        table = await self._locked()
        if has_outdated_primary_key(table):
            await require_same_keys()
            if not await (await self._surveyor(table)).has_misplaced_rows():
                await self._change(_AGAINST_DDL, _trust_primary_key)
            elif rewrites.left:
                await self._change("access exclusive", partial(self._rewritten, rewrites))
            table = await self._locked()
            if has_outdated_primary_key(table):
                self._note_failure(f'primary key "{identity_name(table)}"', rewrites.obstacle)
        for index in sorted(table.indexes, key=partial(slows_writers, table), reverse=True):
            if rebuild_reason(table, index):
                await require_same_keys()
                if await self._is_right(index, emptied) or await self._is_refilled(
                    index.id, emptied
                ):
                    await require_same_keys()
                    await self._change(_AGAINST_DDL, partial(_trust_index, index.id))
        await self._renew_rows(require_same_keys)

    async def _renew_rows(self, require_same_keys: Callable[[], Awaitable[None]]) -> None:
        session = self._session
        while needs_survey(session.catalog().snapshot, table := await self._locked()):
            if has_outdated_primary_key(table):
                break  # Its rewrite has failed.
            await require_same_keys()
            if input_change(table):
                await self._change("share", _adopt_rows)
                table = await self._locked()
            if columns := regenerated_columns(session.catalog().snapshot, table):
                await Regeneration(session, table, columns, self._locked, self._checkpoint).run()
                table = await self._locked()
            if not await self._passes(table, f'table "{table.name}"', partial(self._survey, table)):
                break
            await self._change(_AGAINST_DDL, _trust_rows)

    async def _is_right(self, index: Index, emptied: set[int]) -> bool:
        """Tell whether an index that was set aside can keep its entries."""
        session, table, verdicts = self._session, await self._locked(), []
        is_reordered = any(
            has_other_library(k) or superseded_collation(table, k) for k in index.keys
        )
        if index.key_version != UNTRUSTED or is_reordered:
            return False
        if input_change(table, index):
            await self._change("share", partial(_adopt_index, index.id))
            table = await self._locked()
        if index.index_id in emptied:
            return False
        index = _index(table, index.id)

        async def compare() -> list[RenewalFinding]:
            verdicts.append(await has_right_entries(session, table, index, self._checkpoint))
            return []

        count = len(self.findings)
        is_right = await self._passes(table, "", compare) and all(verdicts)
        if is_right and (index.operators or index.deferrable):
            is_right = await self._fills(table, index)  # Rows may conflict despite right entries.
        del self.findings[count:]  # The rebuild meets the same fault, and reports it.
        return is_right

    async def _is_refilled(self, oid: int, emptied: set[int]) -> bool:
        table = await self._locked()
        index = _index(table, oid)
        # What an earlier attempt has filled shows whether its obstacle is gone, and stops no
        # writer. It is not kept, because the user may have replaced a function since.
        if index.index_id in emptied and not await self._fills(table, index):
            return False
        mode = "share" if index.index_id in outdated_indexes(table) else "access exclusive"
        fresh = _index(await self._change(mode, partial(_empty_index, oid)), oid)
        table = await self._locked()
        if (index := _index(table, oid)).index_id != fresh.index_id:
            raise not_serializable("update")
        if not (is_filled := await self._fills(table, index)):
            emptied.add(index.index_id)
        return is_filled

    async def _fills(self, table: Table, index: Index) -> bool:
        work = partial(refill, self._session, table, index, self._checkpoint)
        return await self._passes(table, f'index "{index.name}"', work)

    async def _rewritten(
        self, tries: RewriteTries, env: SessionDdlEnvironment, table: Table
    ) -> Table:
        tries.left -= 1
        work = partial(make_keys_anew, env, with_trusted_primary_key(table))
        if error := await run_as_owner(self._session, table, work):
            tries.left, tries.obstacle = 0, error.message
        return current(env, table.id)

    async def _surveyor(self, table: Table) -> RowSurvey:
        session = self._session
        for member in members(session.catalog().snapshot, table):
            await locked_table(session, member, "access share")
        context = await admission.new_context(session, (), None)
        await context.store.catch_up()
        context.store = context.store.current()
        return RowSurvey(context, table, self._checkpoint)

    async def _survey(self, table: Table) -> list[RenewalFinding]:
        survey = await self._surveyor(table)
        if table.partitioning is None:
            return await survey.of_rows()
        env = SessionDdlEnvironment(self._session, in_block=True)
        return await survey.of_partitions(in_present_order(env, table))

    async def _passes(
        self, table: Table, subject: str, work: Callable[[], Awaitable[list[RenewalFinding]]]
    ) -> bool:
        """Run a table's expressions as its owner; tell whether nothing was found."""
        count, block = len(self.findings), self._session.block

        async def run() -> None:
            position = block.begin_subtransaction()
            with tables_in_use.working_on(self._session, table):
                self.findings += await work()
            block.end_subtransaction(position, keep=False)  # A user's function may have written.

        if error := await run_as_owner(self._session, table, run):
            self._note_failure(subject, error.message)
        return len(self.findings) == count

    def _note_failure(self, subject: str, message: str) -> None:
        advice = "Correct the rows or the definition, or copy the rows into a new table."
        summary = f"{subject} cannot be renewed: {message[:VALUE_CHARACTERS_MAX]}"
        self.findings.append(RenewalFinding(summary, advice))

    async def _locked(self) -> Table:
        session = self._session
        self._limit_waits(STALL_MS)
        await self._outwait(self._try_against_ddl)
        table = session.node.metadata.catalog.table(self._table_id)
        if table is None or (table := await locked_table(session, table, _AGAINST_DDL)) is None:
            raise not_serializable("delete")
        self._limit_waits(0)
        return table

    async def _try_against_ddl(self) -> str:
        """Lock without queueing, or the cluster's other work would give way to this."""
        session = self._session
        transaction = session.block.ensure_transaction(session.query_start)
        take = session.node.transactions.table_locks.take
        taken = await take(transaction, self._table_id, LOCK_MODES[_AGAINST_DDL], waits=False)
        return "another session has locked the table" if taken is Taken.NOT else ""

    async def _outwait(self, find_obstacle: Callable[[], Awaitable[str]]) -> None:
        looks_left = LOOKS_MAX
        while obstacle := await find_obstacle():
            if not (looks_left := looks_left - 1):
                raise LockNotAvailable(obstacle)
            await pause_for(self._session.node.timers, self._session.interrupts, LOOK_SECONDS)

    def _limit_waits(self, lock_ms: int) -> None:
        session = self._session
        session.settings.set("lock_timeout", str(lock_ms), local=False, internal=True)
        session.block.ensure_transaction(session.query_start).is_expendable = True

    async def _change(
        self, mode: str, change: Callable[[SessionDdlEnvironment, Table], Awaitable[Table]]
    ) -> Table:
        session, moments, table = self._session, self._moments, await self._locked()
        if mode != _AGAINST_DDL:
            await self._outwait(partial(moments.obstacle, session, table.id, LOCK_MODES[mode]))
        try:
            return await self._commit(mode, change, STALL_MS)
        except LockNotAvailable:
            moments.note_stall(session.node.clock.monotonic())
            raise

    async def _commit(
        self,
        mode: str,
        change: Callable[[SessionDdlEnvironment, Table], Awaitable[Table]],
        lock_ms: int,
    ) -> Table:
        changed: list[Table] = []

        async def plan(env: SessionDdlEnvironment) -> str:
            await env.locks.lock_table(self._table_id, _AGAINST_DDL)
            if env.overlay.snapshot.table(self._table_id) is None:
                raise not_serializable("delete")
            await env.locks.lock_table(self._table_id, mode)
            changed.append(await change(env, current(env, self._table_id)))
            env.overlay.put(changed[-1])
            env.overlay.statements.append(COMMAND)
            return COMMAND

        self._limit_waits(lock_ms)
        await change_catalog(self._session, plan, in_block=False)
        await commit_step(self._session)
        return changed[-1]


def _index(table: Table, oid: int) -> Index:
    for index in table.indexes:
        if index.id == oid:
            return index
    raise not_serializable("delete")


async def _empty_index(oid: int, env: SessionDdlEnvironment, table: Table) -> Table:
    return (await emptied_index(env, table, _index(table, oid), UNTRUSTED))[0]


async def _adopt_index(oid: int, _env: SessionDdlEnvironment, table: Table) -> Table:
    return with_index(table, replace(_index(table, oid), outside_inputs=NO_INPUTS))


async def _adopt_rows(env: SessionDdlEnvironment, table: Table) -> Table:
    for each in members(env.overlay.snapshot, table) if table.partitioning else ():
        await env.locks.lock_table(each.id, "share")
    return replace(table, key_version=UNTRUSTED, outside_inputs=NO_INPUTS)


async def _trust_index(oid: int, _env: SessionDdlEnvironment, table: Table) -> Table:
    if input_change(table, index := _index(table, oid)):
        raise not_serializable("update")
    return with_index(table, replace(index, key_version=KEY_VERSION))


async def _trust_primary_key(_env: SessionDdlEnvironment, table: Table) -> Table:
    return with_trusted_primary_key(table)


async def _trust_rows(env: SessionDdlEnvironment, table: Table) -> Table:
    """After a change of order, another survey covers the rows that came during this one."""
    if in_present_order(env, table) is not table:
        return await reordered(env, table)
    if input_change(table):
        raise not_serializable("update")
    return replace(table, key_version=KEY_VERSION, outside_inputs=table.outside_inputs or NO_INPUTS)
