"""What the producers of system tables see of the catalog."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING

from nodedb.catalog import acl
from nodedb.catalog.derived import derived
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    PG_CATALOG_ID,
    AclItem,
    Database,
    Enum,
    Relation,
    Role,
    Schema,
    Sequence,
    Table,
    View,
    user_type_id,
)
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import SqlType


class CatalogView:
    """One database of a snapshot, prepared for the producers."""

    is_part = False
    """Whether it shows one relation alone, without what is built in."""

    def __init__(self, snapshot: CatalogSnapshot, database_id: int) -> None:
        self.snapshot = snapshot
        self.database_id = database_id

    def part(self, relation: Relation | None) -> CatalogView:
        """Return the view of one relation, or of what is in none."""
        result = CatalogView(self.snapshot, self.database_id)
        result.schemas, result.schema_names = self.schemas, self.schema_names
        result.is_part = relation is not None
        result.tables = [relation] if isinstance(relation, Table) else []
        result.views = [relation] if isinstance(relation, View) else []
        result.sequences = [relation] if isinstance(relation, Sequence) else []
        result.enums = self.enums if relation is None else []
        return result

    @cached_property
    def roles(self) -> tuple[Role, ...]:
        """All roles."""
        return tuple(self.snapshot.all(Role))

    @cached_property
    def schemas(self) -> list[Schema]:
        """The database's stored schemas."""
        return [s for s in self.snapshot.all(Schema) if s.database_id == self.database_id]

    @cached_property
    def schema_names(self) -> dict[int, str]:
        """Schema names by id, the built-in ones included."""
        names = {schema.id: schema.name for schema in self.schemas}
        return names | {PG_CATALOG_ID: "pg_catalog", INFORMATION_SCHEMA_ID: "information_schema"}

    @cached_property
    def tables(self) -> list[Table]:
        """The database's tables, materialized views included."""
        return [t for t in self.snapshot.all(Table) if t.schema_id in self.schema_names]

    @cached_property
    def plain_tables(self) -> list[Table]:
        """The database's tables alone."""
        return [t for t in self.tables if t.stored_query is None]

    @cached_property
    def views(self) -> list[View]:
        """The database's views."""
        return [v for v in self.snapshot.all(View) if v.schema_id in self.schema_names]

    @cached_property
    def sequences(self) -> list[Sequence]:
        """The database's sequences."""
        return [s for s in self.snapshot.all(Sequence) if s.schema_id in self.schema_names]

    @cached_property
    def enums(self) -> list[Enum]:
        """The database's enum types."""
        return [e for e in self.snapshot.all(Enum) if e.schema_id in self.schema_names]

    def type_name(self, type_id: int) -> str | None:
        """Return the name of a type that a user has made, with its schema unless that is public."""
        enum = self.snapshot.get(type_id)
        if not isinstance(enum, Enum):
            return None
        schema, name = self.schema_names[enum.schema_id], quote_identifier(enum.name)
        return name if schema == "public" else f"{quote_identifier(schema)}.{name}"

    def schema_of_type(self, sql_type: SqlType) -> str:
        """Return the name of the schema that a type is in."""
        enum = self.snapshot.get(user_type_id(sql_type.oid))
        return self.schema_names[enum.schema_id] if isinstance(enum, Enum) else "pg_catalog"

    @cached_property
    def database(self) -> Database:
        """The database."""
        found = self.snapshot.get(self.database_id)
        assert isinstance(found, Database), self.database_id
        return found

    def role_name(self, role_id: int) -> str:
        """Return a role's name."""
        return acl.role_name(self.snapshot, role_id)

    def acl(self, items: tuple[AclItem, ...] | None) -> ArrayValue | None:
        """Return an aclitem[] datum."""
        if items is None:
            return None
        return ArrayValue(tuple(acl.acl_text(self.snapshot, item) for item in items))


def catalog_view(snapshot: CatalogSnapshot, database_id: int) -> CatalogView:
    """Return the prepared view of one database of a snapshot."""
    return derived(snapshot, ("view", database_id), lambda snap: CatalogView(snap, database_id))
