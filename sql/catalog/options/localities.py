"""The two settings of a database that keep it in a locality."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Database, Table

if TYPE_CHECKING:
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

LEADER_LOCALITY: Final = "nodedb.leader_locality"
REPLICA_LOCALITY: Final = "nodedb.replica_locality"
LOCALITY_SETTINGS: Final = (LEADER_LOCALITY, REPLICA_LOCALITY)


def locality_items(database: AnyDescriptor | None, setting: str) -> tuple[str, ...]:
    """Return the ``key=value`` items of a database's setting, sorted; () if it is not set."""
    text = dict(database.settings).get(setting, "") if isinstance(database, Database) else ""
    return tuple(sorted({item.strip() for item in text.split(",")})) if text.strip() else ()


def is_confined(catalog: CatalogSnapshot, table: Table) -> bool:
    """Tell whether a table's database has a replica locality, so that it must not be hashed."""
    schema = catalog.get(table.schema_id)
    return schema is not None and bool(
        locality_items(catalog.get(schema.parent_id), REPLICA_LOCALITY)
    )


def hashed_tables(catalog: CatalogSnapshot, database_id: int) -> list[Table]:
    """Return the tables of a database that are hashed, or are changing their distribution."""
    return [
        table
        for table in catalog.all(Table)
        if not table.home or (table.next_storage_id and not table.next_has_other_rows)
        if table.foreign is None
        if catalog.database_of(table) == database_id
    ]
