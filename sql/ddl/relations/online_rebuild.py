"""REINDEX CONCURRENTLY: builds a twin of an index while clients write, and then puts it in place.

As in PostgreSQL, a rebuild that fails leaves the twin behind, with a name that ends in ``_ccnew``.
The twin is valid if only the last step has failed.

Source: PostgreSQL docs, "REINDEX", "Rebuilding Indexes Concurrently".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.listed.made_up_names import choose_name
from sql.catalog.tenants import with_referenced_index
from sql.ddl.distribution.row_layout import point_references
from sql.ddl.environment import PendingBuild
from sql.ddl.tables.editor import TableEditor
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index, Table
    from sql.ddl.environment import DdlEnvironment

_TAG: Final = "REINDEX"


def can_rebuild_online(table: Table, index: Index) -> bool:
    """Tell whether a twin would refuse the same rows, and at the same moment, as the index."""
    return not (table.temporary_session or index.operators or index.deferrable)


def _find(env: DdlEnvironment, table_id: int, oid: int) -> tuple[Table, Index] | None:
    table = env.overlay.snapshot.table(table_id)
    found = [each for each in table.indexes if each.id == oid] if table is not None else []
    return (table, found[0]) if table is not None and found else None


async def rebuild_online(table_id: int, oid: int, env: DdlEnvironment) -> str:
    """Add the twin, and leave its build and the swap for later. A dropped index is skipped."""
    await env.locks.lock_table(table_id, "share update exclusive")
    if (found := _find(env, table_id, oid)) is None:
        return _TAG
    table, index = found
    editor = TableEditor(env, table, table)
    twin = replace(
        index,
        id=env.overlay.allocate_id(),
        name=choose_name(index.name, "", "ccnew", editor.is_name_taken),
        index_id=table.next_index_id,
        state="delete_only",
        primary=False,
        constraint=False,
        constraint_id=0,
        parent_oid=0,
        fault="",
    )
    editor.add_index(twin, fill=False)
    await editor.store()
    env.overlay.statements.append(_TAG)
    env.later.build = PendingBuild(table_id, twin.id, "REINDEX CONCURRENTLY", keeps_invalid=True)
    env.later.steps.append(partial(_swap, table_id, oid, twin.id))
    return _TAG


def _is_spare(env: DdlEnvironment, table: Table, twin: Index) -> bool:
    """Tell whether a twin is built, and nobody has given it a use of its own meanwhile."""
    children = filter(None, map(env.overlay.snapshot.table, table.referenced_by))
    return not (
        twin.state != "public"
        or twin.constraint
        or twin.parent_oid
        or twin.id in (table.replica_index, table.clustered_index)
        or any(with_referenced_index(each, table.id, twin.index_id, 0) != each for each in children)
    )


async def _swap(table_id: int, oid: int, twin_oid: int, env: DdlEnvironment) -> str:
    """Give an index the entries of its twin, which ceases to exist."""
    await env.lock_between_statements(table_id)
    await env.locks.lock_table(table_id, "access exclusive")
    found, built = _find(env, table_id, oid), _find(env, table_id, twin_oid)
    if found is None or built is None or not _is_spare(env, *built):
        raise SerializationFailure("could not serialize access due to concurrent update")
    (table, index), twin = found, built[1]
    fresh = replace(
        index,
        index_id=twin.index_id,
        keys=twin.keys,
        state="public",
        key_version=twin.key_version,
        outside_inputs=twin.outside_inputs,
        follows_tenant=twin.follows_tenant,
    )
    kept = (fresh if each is index else each for each in table.indexes if each is not twin)
    changed = replace(table, indexes=tuple(kept))
    env.overlay.put(changed)
    point_references(env, changed, index.index_id, twin.index_id)
    await env.storage.drop_index_entries(table, index)
    env.overlay.statements.append(_TAG)
    return _TAG
