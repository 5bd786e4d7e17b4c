"""Gives restored tables the homes of their destination (PROTOCOL rule 89).

A backup has rows without vshards, and the number of a home means nothing in another cluster or
database. A table that was at home is therefore staged in the home that its schema will have. A
database or a schema that the restore creates gets its id only at the end, so its home is created
for a provisional id and handed over then. A table that was hashed stays so, whatever its size.

A new home is created in the locality that its database will have, so that no row is loaded outside
it. If the cluster lacks that locality, the restore goes on and reports the fault.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.session.statements.admin.localities import (
    constrained_databases,
    constraint_of,
    lack_of_nodes,
)
from nodedb.session.statements.ddl.homes import hand_over, home_for
from sql.catalog.descriptor import Schema, Table
from sql.catalog.options.localities import is_confined
from sql.ddl.distribution.localities import refuse_hashing

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot


async def staged_at_home(
    session: SessionContext,
    saved: CatalogSnapshot,
    staging: Iterable[AnyDescriptor],
    destination: Callable[[Schema], Schema],
) -> list[AnyDescriptor]:
    """Return staging descriptors with homes; ``destination`` maps the backup's schemas."""
    planned, placed = session.block.ensure_overlay().snapshot, []
    homes: dict[int, int] = {}
    for each in staging:
        old = saved.table(int(each.name)) if isinstance(each, Table) else None
        if old is not None and not old.home and old.foreign is None and not is_confined(saved, old):
            database = planned.get(destination(_schema_of(saved, old)).database_id)
            refuse_hashing(database, f'table "{old.name}"')
        if old is None or not old.home:
            placed.append(each)
            continue
        if old.schema_id not in homes:
            schema = destination(_schema_of(saved, old))
            restored = constraint_of(saved.get(saved.database_of(old)))
            homes[old.schema_id] = await home_for(
                session,
                planned,
                schema,
                is_required=False,
                pending=set(homes.values()),
                restored=restored,
            )
        placed.append(replace(each, home=homes[old.schema_id]))
    return placed


async def keep_homes(session: SessionContext, loaded: Iterable[Table]) -> None:
    """Make the restored databases and schemas the owners of the homes that their tables are in."""
    planned = session.block.ensure_overlay().snapshot
    restored = (planned.table(staged.id) for staged in loaded)
    homes = {_schema_of(planned, t).home_owner_id: t.home for t in restored if t and t.home}
    await hand_over(session, planned, homes)


def locality_faults(
    session: SessionContext, catalog: CatalogSnapshot, database_ids: Collection[int]
) -> list[str]:
    """Return a line for each of these databases whose locality the cluster cannot meet."""
    return [
        f"NOT IN ITS LOCALITY: database {database.name} is restored, but {lack}. "
        "Add nodes there, or reset the database's setting."
        for database in constrained_databases(catalog)
        if database.id in database_ids
        if (lack := lack_of_nodes(session.node, constraint_of(database)))
    ]


def _schema_of(catalog: CatalogSnapshot, table: Table) -> Schema:
    schema = catalog.get(table.schema_id)
    assert isinstance(schema, Schema), table
    return schema
