"""ALTER TABLE ... SET (distribution) outside a transaction block: large tables move online.

The statement then runs as usual, and finds only small tables left to rewrite. A change of
``distribute_by`` is online at any size, so that sharding a whole schema stalls no client for long.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.snapshot import SMALL_BYTES
from nodedb.kv.locks.table import SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, object_resource
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.filling.next_storage import (
    SessionFill,
    name_next_storage,
    require_as_copied,
)
from nodedb.session.statements.ddl.filling.replication import change_replication
from sql.ast.ddl import AlterTable, AlterTableAction, ResetOptions, SetOptions
from sql.catalog.descriptor import Table
from sql.catalog.keys import key_index_id
from sql.catalog.tenants import clustered_by
from sql.ddl.alter_table.alter import table_to_alter
from sql.ddl.alter_table.redistribution import (
    TableMove,
    WantedDistribution,
    as_chosen,
    in_storage,
    put_successor,
    reached_tables,
    wanted_by,
    wanted_move,
)
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION
from sql.ddl.naming.objects import find_any
from sql.ddl.partitions.links import current
from sql.ddl.upgrades.newer import TENANTS_VERSION

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext

COMMAND: Final = "ALTER TABLE"
_OPTIONS: Final = frozenset((DISTRIBUTION, DISTRIBUTE_BY))


def _only_distributes(action: AlterTableAction) -> bool:
    if isinstance(action, SetOptions):
        return all(option.name in _OPTIONS for option in action.options)
    return isinstance(action, ResetOptions) and _OPTIONS.issuperset(action.names)


async def move_large_tables(
    session: SessionContext, statement: AlterTable, *, may_be_refused: bool
) -> None:
    """Move the large tables among those that a statement is to redistribute, one at a time.

    If an event trigger may refuse the statement at its end, no change is committed before that.
    One table still moves online, but several are left to the statement's own transaction.
    """
    if not all(map(_only_distributes, statement.actions)):
        return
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

    await change_catalog(session, find, in_block=False)
    if may_be_refused and len(changes) > 1:
        return
    for table_id, wanted in changes.items():
        is_changed = await OnlineChange(session, table_id, wanted).prepare()
        is_changed = is_changed or await change_replication(session, table_id, wanted)
        if is_changed and not may_be_refused:
            await commit_step(session)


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
        self._move = TableMove(0, ())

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
        table = await name_next_storage(
            session,
            self._table_id,
            COMMAND,
            self._is_needed,
            has_other_rows=False,
            has_other_keys=self._changes_keys,
        )
        if table is not None:
            fill = new_fill(session, table, COMMAND)
            env = SessionDdlEnvironment(session, in_block=False)
            new = in_storage(env, table, table.next_storage_id, self._move)
            children = table.referenced_by if key_index_id(new) != key_index_id(table) else ()
            claims = [Claim(object_resource(each), SHARE_UPDATE_EXCLUSIVE) for each in children]
            await fill.copy(fill.target(new), claims)
            await change_catalog(session, partial(self._swap, table), in_block=False)
        return table is not None

    async def _is_needed(self, env: SessionDdlEnvironment, table: Table) -> bool:
        if self._keeps_fixed and table.has_fixed_distribution:
            return False
        move = self._move = await wanted_move(env, table, self._wanted, is_online=True)
        is_resharded = move.tenant != table.distribute_by and env.has_version(TENANTS_VERSION)
        if not is_resharded and (
            move.home == table.home
            or table.partitioning is not None
            or await env.stored_bytes(table) <= SMALL_BYTES
        ):
            return False
        env.require_unused(table, COMMAND)
        await env.require_room(table, move.home)
        return True

    def _changes_keys(self, table: Table) -> bool:
        return clustered_by(table, self._move.tenant).clustering_key != table.clustering_key

    async def _swap(self, copied: Table, env: SessionDdlEnvironment) -> str:
        table = current(env, copied.id)
        require_as_copied(table, copied)
        chosen = as_chosen(env, table, self._wanted)
        await put_successor(env, chosen, copied.next_storage_id, self._move)
        env.overlay.statements.append(COMMAND)
        return COMMAND
