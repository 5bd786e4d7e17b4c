"""What the producers of system tables see of the catalog."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING

from sql.access import acl
from sql.access.session_catalog import SessionCatalog
from sql.catalog.base import Descriptor, InSchema
from sql.catalog.derived import derived, derived_from_definitions, derived_from_surroundings
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    PG_CATALOG_ID,
    SUPERUSER_ID,
    AclItem,
    Database,
    Role,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.groups import inside
from sql.catalog.listed.system_oids import catalog_of
from sql.catalog.lookup.annex import ANNEX
from sql.catalog.lookup.standard_domains import STANDARD_DOMAINS
from sql.catalog.maintain import shown_form
from sql.catalog.newer_roles import NEWER_ROLES, PG_READ_PAST
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.types.array import ArrayValue
from sql.versions import POSTGRES_15, Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.catalog.snapshot import CatalogSnapshot, DescriptorT


class CatalogView:
    """One database of a snapshot, prepared for the producers."""

    is_part = False
    """Whether it shows some objects alone, without what is built in."""

    def __init__(
        self, snapshot: CatalogSnapshot, database_id: int, postgres: PostgresVersion = POSTGRES_15
    ) -> None:
        self.snapshot = snapshot
        self.database_id = database_id
        self.postgres = postgres
        """The version whose rows are wanted: the session's, or that of a view that reads them."""
        self.schemas, self.schema_names, self.schema_ids = derived_from_surroundings(
            snapshot, ("schemas", database_id), self._find_schemas
        )
        """The stored schemas but for the hidden ones; with the built-in ones, by id and by name."""

    def part(self, subjects: Collection[Descriptor]) -> CatalogView:
        """Return the view of some objects; without any, that of what is in none."""
        result = CatalogView(self.snapshot, self.database_id, self.postgres)
        result.is_part = bool(subjects)
        result.tables = [each for each in subjects if isinstance(each, Table)]
        result.views = [each for each in subjects if isinstance(each, View)]
        result.sequences = [each for each in subjects if isinstance(each, Sequence)]
        result.definitions = [each for each in subjects if each.NAMES != Table.NAMES]
        return result

    @cached_property
    def roles(self) -> tuple[Role, ...]:
        """The roles that are listed; a predefined one that the version lacks, only with members."""
        return derived_from_definitions(self.snapshot, ("roles", self.postgres), self._find_roles)

    def _find_roles(self, snapshot: CatalogSnapshot) -> tuple[Role, ...]:
        roles = {role.id: role for role in snapshot.all(Role)}
        listed = {each.role_id for role in roles.values() for each in role.memberships}
        if Change.PREDEFINED_ROLES in self.postgres.changes:
            listed |= NEWER_ROLES.keys() - {PG_READ_PAST}
        roles = {number: NEWER_ROLES[number] for number in listed & NEWER_ROLES.keys()} | roles
        return tuple(roles[number] for number in sorted(roles))

    def _find_schemas(
        self, snapshot: CatalogSnapshot
    ) -> tuple[list[Schema], dict[int, str], dict[str, int]]:
        stored = snapshot.members(inside(self.database_id), Schema)
        schemas = [each for each in stored if each.name not in HIDDEN_SCHEMAS]
        names = {schema.id: schema.name for schema in schemas}
        names |= {PG_CATALOG_ID: "pg_catalog", INFORMATION_SCHEMA_ID: "information_schema"}
        schemas = [each for each in schemas if each.name != ANNEX]
        return schemas, names, {name: number for number, name in names.items()}

    @cached_property
    def annex_id(self) -> int:
        """The annex, a stored schema that is shown as pg_catalog; 0 for none."""
        annex = self.snapshot.schema(self.database_id, ANNEX)
        return 0 if annex is None else annex.id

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
    def definitions(self) -> list[Descriptor]:
        """The database's objects that are no relations: types, routines, operators, casts..."""
        key = "definitions", self.database_id
        return derived_from_definitions(self.snapshot, key, self._find_definitions)

    def _find_definitions(self, snapshot: CatalogSnapshot) -> list[Descriptor]:
        found = snapshot.all(Descriptor)
        return [each for each in found if each.NAMES != Table.NAMES and self.has(each)]

    @property
    def subjects(self) -> tuple[Descriptor, ...]:
        """Relations and definitions: each row of a system table is about one, or about none."""
        return *self.tables, *self.views, *self.sequences, *self.definitions

    @property
    def row_relations(self) -> tuple[Table | View, ...]:
        """The relations that have a row type, and may have triggers and rules."""
        return *self.tables, *self.views

    def defined(self, kind: type[DescriptorT]) -> list[DescriptorT]:
        """Return the definitions of a class, with the domains that are built in."""
        found = self.definitions if self.is_part else (*STANDARD_DOMAINS, *self.definitions)
        return [each for each in found if isinstance(each, kind)]

    def has(self, descriptor: Descriptor) -> bool:
        """Tell whether an object is among the subjects of the whole database."""
        if isinstance(descriptor, Schema) or not catalog_of(descriptor):
            return False
        if isinstance(descriptor, InSchema):
            return descriptor.schema_id in self.schema_names
        return descriptor.parent_id == self.database_id

    @cached_property
    def with_default_path(self) -> SessionCatalog:
        """The catalog to name objects by in texts that are the same for all sessions."""
        return SessionCatalog(
            self.snapshot,
            database_id=self.database_id,
            user_id=SUPERUSER_ID,
            postgres=self.postgres,
        )

    @cached_property
    def database(self) -> Database:
        """The database."""
        found = self.snapshot.get(self.database_id)
        assert isinstance(found, Database), self.database_id
        return found

    def role_name(self, role_id: int) -> str:
        """Return a role's name."""
        return acl.role_name(self.snapshot, role_id)

    def statistics_target(self, target: int) -> int | None:
        """Return a target as the catalogs show it; -1 means that none is set."""
        is_null = target < 0 and Change.DEFAULT_STATISTICS_TARGET in self.postgres.changes
        return None if is_null else target

    def table_acl(self, items: tuple[AclItem, ...] | None, owner: int) -> ArrayValue | None:
        """Return the aclitem[] datum of a table or view."""
        return self.acl(shown_form(items, owner, self.postgres))

    def acl(self, items: tuple[AclItem, ...] | None) -> ArrayValue | None:
        """Return an aclitem[] datum."""
        if items is None:
            return None
        return ArrayValue(tuple(acl.acl_text(self.snapshot, item) for item in items))


def catalog_view(
    snapshot: CatalogSnapshot, database_id: int, postgres: PostgresVersion = POSTGRES_15
) -> CatalogView:
    """Return the prepared view of one database of a snapshot."""
    key = "view", database_id, postgres
    return derived(snapshot, key, lambda snap: CatalogView(snap, database_id, postgres))
