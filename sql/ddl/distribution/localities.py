"""ALTER DATABASE ... SET of a locality, and what a replica locality forbids afterwards."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.large_objects import STORE_SCHEMA
from sql.catalog.options.localities import REPLICA_LOCALITY, hashed_tables, locality_items
from sql.errors import InsufficientPrivilege, InvalidParameterValue, ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from sql.ast.indexes import OptionValue
    from sql.catalog.descriptor import AnyDescriptor, Database
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

NAMED_MAX: Final = 5


def set_locality(
    env: DdlEnvironment, database: Database, name: str, values: tuple[OptionValue, ...]
) -> None:
    """Store one of the two settings. Errors: 42501, 22023, 55000."""
    if not env.settings.may_store_setting(name):
        raise InsufficientPrivilege(f'permission denied to set parameter "{name}"')
    if len(values) > 1:
        raise InvalidParameterValue(f"SET {name} takes only one argument")
    kept = tuple(setting for setting in database.settings if setting[0] != name)
    changed = replace(database, settings=(*kept, (name, str(values[0]))))
    if locality_items(changed, name):
        env.placement.check_locality(changed, name)
        if name == REPLICA_LOCALITY:
            _require_no_hashed_tables(env, database)
    env.overlay.put(changed)


def _require_no_hashed_tables(env: DdlCatalog, database: Database) -> None:
    catalog = env.overlay.snapshot
    hashed = [
        (schema.name, table.name)
        for table in hashed_tables(catalog, database.id)
        if (schema := catalog.get(table.schema_id)) is not None
    ]
    if names := sorted(".".join(each) for each in hashed if each[0] != STORE_SCHEMA):
        more = f" and {len(names) - NAMED_MAX} more" if len(names) > NAMED_MAX else ""
        raise ObjectNotInPrerequisiteState(
            f'database "{database.name}" has hashed tables, whose rows are in every locality',
            detail=f"They are {', '.join(names[:NAMED_MAX])}{more}.",
            hint="Run ALTER TABLE ... SET (distribution = 'home') on each of them first.",
        )
    if hashed:
        raise ObjectNotInPrerequisiteState(
            f'database "{database.name}" has had large objects, which are in every locality',
            detail="Large objects are always hashed over all groups.",
            hint="Move them into bytea columns, and load a dump without them "
            "into a new database that has the locality.",
        )


def refuse_hashing(database: AnyDescriptor | None, subject: str) -> None:
    """Raise 55000 if a database has a replica locality; ``subject`` is what would be hashed."""
    if database is not None and (items := locality_items(database, REPLICA_LOCALITY)):
        raise ObjectNotInPrerequisiteState(
            f'{subject} cannot be hashed: database "{database.name}" is kept in {",".join(items)}',
            detail="Hashed rows are spread over the nodes of all localities.",
            hint=f"Use tables with distribution = 'home', or reset {REPLICA_LOCALITY}.",
        )
