"""Restored rows that name objects by ``regclass`` and its kin: they follow the new OIDs.

The OIDs are known only in a restore's last transaction, so such a table is written once more there.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.derived.fill.stored_rows import StoredRowSink
from nodedb.session.execution import admission
from nodedb.session.statements.copy.backup.restored_indexes import fault_text
from nodedb.session.statements.ddl.named_values import SEARCH_TYPES, NamedValues
from nodedb.session.statements.ddl.owners_work import run_as_owner
from nodedb.session.statements.ddl.plain_oids import has_plain_oids, outdated_oids
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import Index
from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.key_versions.key_changes import with_trusted_primary_key
from sql.ddl.drop.dependency import index_uses
from sql.ddl.partitions.links import current
from sql.errors import FeatureNotSupported
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.catalog.descriptor import Table

_SHOWN_OIDS_MAX: Final = 20


async def follow_new_ids(
    session: SessionContext,
    env: SessionDdlEnvironment,
    loaded: Sequence[Table],
    ids: Mapping[int, int],
) -> list[str]:
    """Rewrite the tables whose rows name an object of ``ids``; returns a line for each failure.

    A table that is rewritten has another storage, with only the indexes that it was loaded with.
    """
    faults = []
    for staged in loaded:
        table = current(env, staged.id)
        faults += await _plain_oid_faults(session, env, table, ids)
        values = NamedValues(table, ids)
        if not values.positions:
            continue
        filled = {index.index_id for index in staged.indexes}
        if error := await run_as_owner(
            session, table, partial(_rewrite, session, env, table, values, filled)
        ):
            columns = ", ".join(table.columns[at].name for at in sorted(values.positions))
            faults.append(_fault(env, table, columns, fault_text(error)))
    return faults


def _fault(env: SessionDdlEnvironment, table: Table, columns: str, reason: str) -> str:
    snapshot = env.overlay.snapshot
    homes = snapshot.get(snapshot.database_of(table)), snapshot.get(table.schema_id), table
    name = ".".join(quote_identifier(each.name) for each in homes if each is not None)
    return f"OLD OIDS: {columns} of table {name} are as in the backup: {reason}"


async def _plain_oid_faults(
    session: SessionContext, env: SessionDdlEnvironment, table: Table, ids: Mapping[int, int]
) -> list[str]:
    """Return a line for each column of ``oid`` that names objects, with their new OIDs."""
    if not has_plain_oids(table):
        return []
    session.end_command()
    store = (await admission.new_context(session, (), None)).store.newest()
    faults, found = [], await outdated_oids(session, store, env.overlay.snapshot, table, ids)
    for column, oids in found.items():
        pairs = [f"{old} is now {ids[old]}" for old in sorted(oids)[:_SHOWN_OIDS_MAX]]
        more = f", and {len(oids) - len(pairs)} more" * (len(oids) > len(pairs))
        reason = (
            f"type oid does not follow its objects ({', '.join(pairs)}{more}). "
            "Update the rows, and give the column a type such as regclass."
        )
        faults.append(_fault(env, table, column, reason))
    return faults


async def _rewrite(
    session: SessionContext,
    env: SessionDdlEnvironment,
    table: Table,
    values: NamedValues,
    filled: set[int],
) -> None:
    session.end_command()
    store = (await admission.new_context(session, (), None)).store.newest()
    renamed = values.without(SEARCH_TYPES).row  # Those have changed as the rows were loaded.
    scan = store.scan_stored(table)
    while (rows := await scan.next_batch()) and all(renamed(row) is row for row in rows):
        await session.checkpoint()
    if not rows and values.columns(table) == table.columns:
        return
    if _places_rows(env, table, values):
        raise FeatureNotSupported("the partition of a row depends on them")
    new = replace(table, columns=values.columns(table), storage_id=env.overlay.allocate_id())
    env.overlay.put(new)
    indexes = tuple(index for index in new.indexes if index.index_id in filled)
    columns = tuple(replace(column, generated=None) for column in new.columns)
    access = table_access(
        session.catalog(),
        replace(with_trusted_primary_key(new), indexes=indexes, checks=(), columns=columns),
    )
    await StoredRowSink(store, access, session.checkpoint).copy(table, renamed)
    await env.storage.clear_storage(table.storage_id)
    session.end_command()


def _places_rows(env: SessionDdlEnvironment, table: Table, values: NamedValues) -> bool:
    """Tell whether a key of a partitioned table above reads one of the columns."""
    snapshot, names = env.overlay.snapshot, {table.columns[at].name for at in values.positions}
    return any(
        index_uses(
            above, Index(id=0, name="", index_id=0, keys=above.partitioning.keys), column.position
        )
        for above in filter(None, map(snapshot.table, ancestor_ids(snapshot, table)))
        if above.partitioning is not None
        for column in above.visible_columns
        if column.name in names
    )
