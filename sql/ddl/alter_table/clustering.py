"""CLUSTER: checked, locked and noted as in PostgreSQL, so that migrations which contain it run.

Rows stay in the order of the primary key. No query may rely on their order without ORDER BY.
Source: PostgreSQL docs, "CLUSTER".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import Table
from sql.catalog.temporary import refuse_other_sessions
from sql.ddl.naming.objects import find_any, refuse_system, require_maintainer, undefined
from sql.ddl.tables.editor import TableEditor
from sql.ddl.tables.table_settings import clustering_index, mark_clustered
from sql.errors import ActiveSqlTransaction, SqlSyntaxError, UndefinedObject, WrongObjectType

if TYPE_CHECKING:
    from sql.ast.ddl import Cluster
    from sql.ddl.environment import DdlEnvironment


async def cluster(env: DdlEnvironment, statement: Cluster) -> str:
    """Note the index that a table is clustered on."""
    for option in statement.options:
        if option.name != "verbose":
            raise SqlSyntaxError(f'unrecognized CLUSTER option "{option.name}"', span=option.span)
    if statement.table is None:
        _refuse_block(env)
        return "CLUSTER"
    table = find_any(env, statement.table)
    if table is None:
        raise undefined(env, statement.table)
    refuse_system(env, table)
    if not isinstance(table, Table) or table.foreign is not None:
        raise WrongObjectType(f'"{statement.table.name}" is not a table or materialized view')
    require_maintainer(env, table)
    refuse_other_sessions(table, env.session_id, "cluster")
    await env.locks.lock_table(table.id, "access exclusive")
    env.locks.require_unused(table, "CLUSTER")
    editor = TableEditor(env, table, table)
    if not statement.index:
        if not table.clustered_index:
            raise UndefinedObject(
                f'there is no previously clustered index for table "{table.name}"'
            )
    elif table.partitioning is not None:
        _refuse_block(env)
        clustering_index(editor, statement.index)
    else:
        mark_clustered(editor, statement.index)
        await editor.store()
    return "CLUSTER"


def _refuse_block(env: DdlEnvironment) -> None:
    if env.in_transaction_block:
        raise ActiveSqlTransaction("CLUSTER cannot run inside a transaction block")
