"""ALTER TABLE ... SET (distribution) outside a transaction block: large tables move online.

The statement then runs as usual, and finds only small tables left to rewrite.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.fill.snapshot import SMALL_BYTES
from nodedb.session.statements.ddl.ddl import change_catalog, commit_step
from nodedb.session.statements.ddl.filling.next_storage import (
    SessionFill,
    name_next_storage,
    require_as_copied,
)
from nodedb.session.statements.ddl.filling.replication import change_replication
from sql.ast.ddl import AlterTable, ResetOptions, SetOptions
from sql.catalog.descriptor import Table
from sql.ddl.alter_table.alter import table_to_alter
from sql.ddl.alter_table.redistribution import (
    as_chosen,
    in_storage,
    put_successor,
    reached_tables,
    wanted_by,
    wanted_home,
)
from sql.ddl.clauses.options import DISTRIBUTION
from sql.ddl.naming.objects import find_any
from sql.ddl.partitions.links import current

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment

COMMAND: Final = "ALTER TABLE"


def _is_online(statement: AlterTable) -> bool:
    """Tell whether a statement does nothing but set or reset a distribution."""
    if len(statement.actions) != 1:
        return False
    (action,) = statement.actions
    if isinstance(action, SetOptions):
        return [option.name for option in action.options] == [DISTRIBUTION]
    return isinstance(action, ResetOptions) and action.names == (DISTRIBUTION,)


async def move_large_tables(session: SessionContext, statement: AlterTable) -> None:
    """Move the large tables among those that a statement is to redistribute, one at a time."""
    if not _is_online(statement):
        return
    table_ids: list[int] = []

    async def find(env: SessionDdlEnvironment) -> str:
        is_table = isinstance(find_any(env, statement.name), Table)
        if is_table and (table := await table_to_alter(env, statement)) is not None:
            tables = await reached_tables(env, table, only=statement.only)
            table_ids[:] = [t.id for t in tables if not (t.partitioning or t.temporary_session)]
        return COMMAND

    await change_catalog(session, find, in_block=False)
    for table_id in table_ids:
        await OnlineChange(session, table_id, wanted_by(statement.actions)).run()
        await change_replication(session, table_id, wanted_by(statement.actions))


class OnlineChange:
    """The change of one table. With ``keeps_fixed``, a distribution that a user chose stays."""

    def __init__(
        self, session: SessionContext, table_id: int, wanted: str, *, keeps_fixed: bool = False
    ) -> None:
        self._session = session
        self._table_id = table_id
        self._wanted = wanted
        self._keeps_fixed = keeps_fixed
        self._home = 0

    async def run(
        self, new_fill: Callable[[SessionContext, Table, str], SessionFill] = SessionFill
    ) -> None:
        """Move the table if it is large and elsewhere; the session may get a new transaction."""
        session = self._session
        table = await name_next_storage(
            session, self._table_id, COMMAND, self._is_needed, has_other_rows=False
        )
        if table is not None:
            fill = new_fill(session, table, COMMAND)
            await fill.copy(fill.target(in_storage(table, table.next_storage_id, self._home)))
            await change_catalog(session, partial(self._swap, table), in_block=False)
            await commit_step(session)

    async def _is_needed(self, env: SessionDdlEnvironment, table: Table) -> bool:
        if self._keeps_fixed and table.has_fixed_distribution:
            return False
        self._home = await wanted_home(env, table, self._wanted, is_online=True)
        if self._home == table.home or await env.stored_bytes(table) <= SMALL_BYTES:
            return False
        env.require_unused(table, COMMAND)
        await env.require_room(table, self._home)
        return True

    async def _swap(self, copied: Table, env: SessionDdlEnvironment) -> str:
        table = current(env, copied.id)
        require_as_copied(table, copied)
        chosen = as_chosen(env, table, self._wanted)
        await put_successor(env, chosen, copied.next_storage_id, self._home)
        env.overlay.statements.append(COMMAND)
        return COMMAND
