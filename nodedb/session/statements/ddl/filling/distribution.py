"""ALTER TABLE ... SET (distribution) as a transaction of its own: large tables move one by one.

A change of ``distribute_by`` is online at any size, so that sharding a whole schema stalls no
client for long. Small partitions that are large together are left to ``rewrite``, as is the whole
change in a block. For whatever remains, the statement gets its locks as a fill gets its last one.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.derived.fill.snapshot import SMALL_BYTES
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, object_resource
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.next_storage import (
    SessionFill,
    name_next_storages,
    require_as_copied,
)
from nodedb.session.statements.ddl.lock_attempts import LockAttempts, tentatively
from sql.catalog.descriptor import Table
from sql.catalog.keys import key_index_id
from sql.catalog.tenants import NO_TENANT, clustered_by, tenant_key
from sql.ddl.alter_table.alter import table_to_alter
from sql.ddl.alter_table.redistribution import (
    TableMove,
    WantedDistribution,
    as_chosen,
    changes_replication,
    in_storage,
    put_successor,
    reached_tables,
    wanted_by,
    wanted_move,
)
from sql.ddl.naming.objects import find_any
from sql.ddl.partitions.links import current

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from sql.ast.ddl import AlterTable

COMMAND: Final = "ALTER TABLE"


async def move_large_tables(
    session: SessionContext, statement: AlterTable, *, may_be_refused: bool
) -> dict[int, WantedDistribution]:
    """Move the large tables of a statement one at a time, and return what it wants of all.

    If an event trigger may refuse the statement at its end, no change is committed before that.
    One table still moves here, but several are left to the statement's own transaction.
    """
    changes: dict[int, WantedDistribution] = {}

    async def find(env: SessionDdlEnvironment) -> str:
        changes.clear()
        is_table = isinstance(find_any(env, statement.name), Table)
        if is_table and (table := await table_to_alter(env, statement)) is not None:
            tables = await reached_tables(env, table, only=statement.only)
            wanted = wanted_by(statement.actions)
            assert wanted is not None, statement
            wanted = wanted.meant_for(table)
            for each in tables if len(tables) > 1 else ():
                # A partition that cannot follow must fail before another one has changed.
                await wanted_move(env, each, wanted, is_online=False)
            changes.update((each.id, wanted) for each in tables if not each.temporary_session)
        return COMMAND

    with tentatively(session):
        await change_catalog(session, find, in_block=False)
    for table_id, wanted in () if may_be_refused and len(changes) > 1 else changes.items():
        if await OnlineChange(session, table_id, wanted).prepare() and not may_be_refused:
            await commit_step(session)
    return changes


async def lock_the_rest(session: SessionContext, changes: dict[int, WantedDistribution]) -> None:
    """Take the locks for which the statement itself would queue, in the order in which it would."""
    env, claims, is_needed = SessionDdlEnvironment(session, in_block=False), [], False
    notice_count = len(session.notices)
    for table_id, wanted in changes.items():
        if (table := env.overlay.snapshot.table(table_id)) is not None:
            move = await wanted_move(env, table, wanted, is_online=False)
            is_changed = move.is_needed_by(table) or changes_replication(table, wanted.kind)
            if is_changed or table.partitioning is not None:
                claims.append(Claim(table_id, ACCESS_EXCLUSIVE))
            is_needed |= is_changed
    del session.notices[notice_count:]  # The statement sends them.
    if is_needed:
        await LockAttempts(session, claims).lock()


class OnlineChange:
    """The change of one table. With ``keeps_fixed``, a distribution that a user chose stays."""

    def __init__(
        self,
        session: SessionContext,
        table_id: int,
        wanted: WantedDistribution,
        *,
        keeps_fixed: bool = False,
    ) -> None:
        self._session = session
        self._table_id = table_id
        self._wanted = wanted
        self._keeps_fixed = keeps_fixed
        self._move = TableMove(0, NO_TENANT)

    async def run(
        self, new_fill: Callable[[SessionContext, Table, str], SessionFill] = SessionFill
    ) -> None:
        """Move the table if it is large and elsewhere; the session may get a new transaction."""
        if await self.prepare(new_fill):
            await commit_step(self._session)

    async def prepare(
        self, new_fill: Callable[[SessionContext, Table, str], SessionFill] = SessionFill
    ) -> bool:
        """Do all of ``run`` but commit the swap of the storages; tell whether there is one."""
        session = self._session
        found = session.node.metadata.catalog.table(self._table_id)
        tables = [] if found is None else [found]
        named = await name_next_storages(session, tables, COMMAND, self._named)
        for table in named:
            fill = new_fill(session, table, COMMAND)
            env = SessionDdlEnvironment(session, in_block=False)
            new = in_storage(env, table, table.next_storage_id, self._move)
            children = table.referenced_by if key_index_id(new) != key_index_id(table) else ()
            claims = [Claim(object_resource(each), SHARE_UPDATE_EXCLUSIVE) for each in children]
            await fill.copy([(table, fill.target(new))], claims)
            await change_catalog(session, partial(self._swap, table), in_block=False)
        return bool(named)

    async def _named(self, table: Table) -> Table | None:
        if not await self._is_needed(SessionDdlEnvironment(self._session, in_block=False), table):
            return None
        has_other_keys = self._changes_keys(table)
        return replace(table, next_has_other_rows=False, next_has_other_keys=has_other_keys)

    async def _is_needed(self, env: SessionDdlEnvironment, table: Table) -> bool:
        if self._keeps_fixed and table.has_fixed_distribution:
            return False
        move = self._move = await wanted_move(env, table, self._wanted, is_online=True)
        if move.tenant == tenant_key(table) and (
            move.home == table.home
            or table.partitioning is not None
            or await env.placement.stored_bytes(table) <= SMALL_BYTES
        ):
            return False
        env.locks.require_unused(table, COMMAND)
        await env.rows.require_room(table, move.home)
        return True

    def _changes_keys(self, table: Table) -> bool:
        new = clustered_by(table, self._move.tenant)
        return (new.clustering_key, new.nullable_tenant) != (
            table.clustering_key,
            table.nullable_tenant,
        )

    async def _swap(self, copied: Table, env: SessionDdlEnvironment) -> str:
        table = current(env, copied.id)
        require_as_copied(table, copied)
        chosen = as_chosen(table, self._wanted)
        await put_successor(env, chosen, copied.next_storage_id, self._move)
        env.overlay.statements.append(COMMAND)
        return COMMAND
