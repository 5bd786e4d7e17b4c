"""Catalogs that move to another cluster: what a restore makes of a backup's definitions.

A restore has two catalog changes. The first makes a database ``STAGING_DATABASE``, closed to
clients, with one bare table for each table to come: its columns, key and indexes, so that rows can
be loaded, and nothing that could refuse or change them. The second, one entry of the log, gives
those tables their names, schemas, constraints and owners, makes everything else, and drops the
staging database. Until then nothing of the restore can be seen, and DROP DATABASE undoes it.

Ids of the backup mean something else in the target, so every object gets a new one, also where a
stored expression names a relation by its id. What every cluster comes with keeps its id: predefined
roles, and databases and schemas ``public`` that the target has already and that are empty.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from nodedb.catalog.acl import columns_of
from nodedb.catalog.ddl.rewrite import transformed
from nodedb.catalog.derived import schema_objects
from nodedb.catalog.saved import STAGING_DATABASE
from sql.ast.query import StringLiteral, TableRef, TypeCast, TypeName
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    SUPERUSER_ID,
    AclItem,
    AnyDescriptor,
    Column,
    Database,
    Enum,
    Index,
    IndexKey,
    Role,
    Schema,
    Sequence,
    StoredQuery,
    Table,
    View,
)
from sql.errors import (
    DuplicateDatabase,
    InvalidCatalogName,
    ObjectInUse,
    ObjectNotInPrerequisiteState,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from sql.ast.node import Node
    from sql.catalog.snapshot import CatalogSnapshot

_STAGING_SCHEMA: Final = "tables"
DescriptorT = TypeVar("DescriptorT", Database, Schema, Role, Table, View, Sequence, Enum)
NodeT = TypeVar("NodeT", bound="Node")


class RestoredCatalog:
    """One restore: which descriptors of the backup go where in the target.

    ``databases`` gives the chosen ones their new names; None are all, and then the target must be
    empty and gets the backup's roles as they are. Otherwise roles that the target has stay as they
    are there, and of the others those are made that the databases need.

    Raises InvalidCatalogName (3D000) for a database that the backup lacks, DuplicateDatabase
    (42P04) for one that the target has and that is not empty, ObjectNotInPrerequisiteState (55000)
    for a target that is not.
    """

    def __init__(
        self,
        saved: CatalogSnapshot,
        target: CatalogSnapshot,
        databases: Mapping[str, str] | None,
        allocate: Callable[[], int],
    ) -> None:
        self._saved = saved
        self._target = target
        self._allocate = allocate
        self._is_whole = databases is None
        self._ids: dict[int, int] = {}
        self._storages: dict[int, int] = {}
        """By the tables' ids in the backup: a storage's number may be its table's."""
        if databases is None:
            _require_empty(target)
            databases = {database.name: database.name for database in saved.all(Database)}
        self._databases = {self._chosen(name).id: new for name, new in databases.items()}
        if len(set(databases.values())) < len(databases):
            raise DuplicateDatabase("two databases are to get the same name")
        for name in databases.values():
            found = target.database(name)
            if name == STAGING_DATABASE or (found is not None and _contents(target, found)):
                raise DuplicateDatabase(f'database "{name}" already exists')
        self._schemas = {s.id for s in saved.all(Schema) if s.database_id in self._databases}
        self._match_databases()
        self._match_roles()

    def _chosen(self, name: str) -> Database:
        found = self._saved.database(name)
        if found is None:
            raise InvalidCatalogName(f'the backup has no database "{name}"')
        return found

    def _match_databases(self) -> None:
        """Find what the target has already: databases, and their schemas ``public``."""
        for database_id, name in self._databases.items():
            there = self._target.database(name)
            self._ids[database_id] = self._allocate() if there is None else there.id
        for schema in self._saved.all(Schema):
            if schema.id in self._schemas:
                there_schema = self._target.schema(self._ids[schema.database_id], schema.name)
                self._ids[schema.id] = self._allocate() if there_schema is None else there_schema.id

    def _match_roles(self) -> None:
        """Find the roles that the target has: predefined ones by id, others by name."""
        self._there: dict[int, Role] = {}
        for role in self._saved.all(Role):
            is_predefined = role.id < FIRST_USER_ID
            target = self._target
            there = target.role_by_id(role.id) if is_predefined else target.role(role.name)
            if there is not None:
                self._there[role.id] = there
                self._ids[role.id] = there.id

    def tables(self) -> list[Table]:
        """Return the backup's tables that are restored."""
        return [table for table in self._saved.all(Table) if table.schema_id in self._schemas]

    # The first change

    def staging(self, name: str) -> list[AnyDescriptor]:
        """Return the staging database, its schema and its tables; ``name`` tells its restore."""
        database = Database(
            id=self._allocate(), name=STAGING_DATABASE, comment=name, allow_connections=False
        )
        schema = Schema(id=self._allocate(), name=_STAGING_SCHEMA, database_id=database.id)
        # Types come too: rows are ordered by them, and conditions of indexes name them.
        enums = [
            msgspec.structs.replace(
                self._moved(enum),
                schema_id=schema.id,
                name=str(enum.id),
                owner=SUPERUSER_ID,
                acl=None,
            )
            for enum in self._enums()
        ]
        tables = [
            self._with_types(_bare(table, schema.id, self._allocate)) for table in self.tables()
        ]
        return [database, schema, *enums, *tables]

    def _enums(self) -> list[Enum]:
        return [enum for enum in self._saved.all(Enum) if enum.schema_id in self._schemas]

    def _with_types(self, table: Table) -> Table:
        """Return a staging table with the types that this restore makes."""
        return msgspec.structs.replace(
            table,
            columns=tuple(
                msgspec.structs.replace(column, type_oid=self.id_of(column.type_oid))
                for column in table.columns
            ),
            indexes=tuple(
                msgspec.structs.replace(
                    index,
                    keys=self._keys(index),
                    predicate=index.predicate and self._tree(index.predicate),
                )
                for index in table.indexes
            ),
        )

    # The second one

    def adopt(self, staged: Mapping[int, Table]) -> None:
        """Have tables and types keep the ids, and storages, under which rows were loaded."""
        types = {
            int(t.name): t
            for t in self._target.all(Enum)
            if t.schema_id == _staging_schema(self._target)
        }
        for enum in self._enums():
            there = types[enum.id]
            self._ids |= {enum.id: there.id, enum.array_id: there.array_id}
            self._ids |= {
                old.id: new.id for old, new in zip(enum.labels, there.labels, strict=True)
            }
        for table in self.tables():
            self._ids[table.id] = staged[table.id].id
            self._storages[table.id] = staged[table.id].storage_id

    def descriptors(self) -> list[AnyDescriptor]:
        """Return everything as it is to be in the target, roles first."""
        saved = self._saved
        chosen: list[AnyDescriptor] = [
            *(database for database in saved.all(Database) if database.id in self._databases),
            *(schema for schema in saved.all(Schema) if schema.id in self._schemas),
            *(item for item in schema_objects(saved) if item.schema_id in self._schemas),
        ]
        return [*self._roles(), *map(self._moved, chosen)]

    def surplus(self) -> list[int]:
        """Return the ids of empty schemas of the target that the backup's databases lack."""
        databases = {self._ids[database_id] for database_id in self._databases}
        known = {self._ids[schema_id] for schema_id in self._schemas}
        return [
            schema.id
            for schema in self._target.all(Schema)
            if schema.database_id in databases
            and schema.id not in known
            and not schema.name.startswith("pg_temp_")
        ]

    def id_of(self, old: int) -> int:
        """Return the target's id of an object of the backup, a new one if it has none yet."""
        known = self._ids.get(old)
        if known is None:
            if old < FIRST_USER_ID:
                return old
            known = self._ids[old] = self._allocate()
        return known

    def _moved(self, old: AnyDescriptor) -> AnyDescriptor:
        match old:
            case Database():
                return self._placed(old, name=self._databases[old.id])
            case Schema():
                return self._placed(old, database_id=self.id_of(old.database_id))
            case Table():
                return self._table(old)
            case View():
                return self._placed(
                    old,
                    schema_id=self.id_of(old.schema_id),
                    query=self._tree(old.query),
                    columns=tuple(
                        msgspec.structs.replace(
                            c,
                            type_oid=self.id_of(c.type_oid),
                            default=c.default and self._tree(c.default),
                            acl=self._acl(c.acl),
                        )
                        for c in old.columns
                    ),
                    depends_on=self._dependencies(old.depends_on),
                )
            case Sequence():
                return self._placed(
                    old,
                    schema_id=self.id_of(old.schema_id),
                    storage_id=self._allocate(),
                    owned_by=old.owned_by and (self.id_of(old.owned_by[0]), old.owned_by[1]),
                )
            case Enum():
                return self._placed(
                    old,
                    schema_id=self.id_of(old.schema_id),
                    array_id=self.id_of(old.array_id),
                    labels=tuple(
                        msgspec.structs.replace(label, id=self.id_of(label.id))
                        for label in old.labels
                    ),
                )
            case Role():
                raise AssertionError(old)

    def _placed(self, old: DescriptorT, **changes: object) -> DescriptorT:
        """Return a descriptor with the ids that all have, and others, changed."""
        new_id = self.id_of(old.id)
        there = self._target.get(new_id)
        return msgspec.structs.replace(
            old,
            id=new_id,
            owner=self.id_of(old.owner),
            acl=self._acl(old.acl),
            version=1 if there is None else there.version,
            **changes,
        )

    def _acl(self, items: tuple[AclItem, ...] | None) -> tuple[AclItem, ...] | None:
        if items is None:
            return None
        return tuple(
            msgspec.structs.replace(
                item, grantee=self.id_of(item.grantee), grantor=self.id_of(item.grantor)
            )
            for item in items
        )

    def _table(self, old: Table) -> Table:
        if old.primary_id:
            # The constraint's id is the one behind its index's.
            self._ids[old.primary_id] = self._allocate()
            self._ids[old.primary_id + 1] = self._allocate()
        return self._placed(
            old,
            schema_id=self.id_of(old.schema_id),
            storage_id=self._storages[old.id],
            columns=tuple(map(self._column, old.columns)),
            primary_id=self.id_of(old.primary_id),
            indexes=tuple(map(self._index, old.indexes)),
            checks=tuple(
                msgspec.structs.replace(
                    check, id=self.id_of(check.id), expression=self._tree(check.expression)
                )
                for check in old.checks
            ),
            foreign_keys=tuple(
                msgspec.structs.replace(
                    key,
                    id=self.id_of(key.id),
                    referenced_table_id=self.id_of(key.referenced_table_id),
                )
                for key in old.foreign_keys
            ),
            referenced_by=tuple(map(self.id_of, old.referenced_by)),
            statistics_objects=tuple(
                msgspec.structs.replace(each, id=self.id_of(each.id))
                for each in old.statistics_objects
            ),
            stored_query=old.stored_query and self._stored_query(old.stored_query),
        )

    def _stored_query(self, old: StoredQuery) -> StoredQuery:
        return msgspec.structs.replace(
            old, query=self._tree(old.query), depends_on=self._dependencies(old.depends_on)
        )

    def _dependencies(self, old: tuple[tuple[int, int], ...]) -> tuple[tuple[int, int], ...]:
        return tuple((self.id_of(on), column) for on, column in old)

    def _column(self, old: Column) -> Column:
        return msgspec.structs.replace(
            old,
            type_oid=self.id_of(old.type_oid),
            default=old.default and self._tree(old.default),
            generated=old.generated and self._tree(old.generated),
            sequence_id=self.id_of(old.sequence_id),
            acl=self._acl(old.acl),
        )

    def _index(self, old: Index) -> Index:
        return msgspec.structs.replace(
            old,
            id=self.id_of(old.id),
            owner=self.id_of(old.owner),
            constraint_id=self.id_of(old.constraint_id),
            keys=self._keys(old),
            predicate=old.predicate and self._tree(old.predicate),
        )

    def _keys(self, index: Index) -> tuple[IndexKey, ...]:
        return tuple(
            msgspec.structs.replace(
                key,
                type_oid=self.id_of(key.type_oid),
                expression=key.expression and self._tree(key.expression),
            )
            for key in index.keys
        )

    def _tree(self, tree: NodeT) -> NodeT:
        """Change the ids of relations in a stored expression or query."""
        return transformed(tree, self._node)

    def _node(self, node: Node) -> Node:
        if isinstance(node, TableRef) and node.relation_id:
            return msgspec.structs.replace(node, relation_id=self.id_of(node.relation_id))
        if isinstance(node, TypeName) and node.type_id:
            return msgspec.structs.replace(node, type_id=self.id_of(node.type_id))
        if (
            isinstance(node, TypeCast)
            and node.type_name.name == "regclass"
            and isinstance(node.operand, StringLiteral)
            and node.operand.value.isdecimal()
        ):
            new_id = self.id_of(int(node.operand.value))
            return msgspec.structs.replace(node, operand=StringLiteral(str(new_id)))
        return node

    # Roles

    def _roles(self) -> list[Role]:
        """Return the roles to make or change."""
        needed = None if self._is_whole else self._needed_roles()
        made = []
        for old in self._saved.all(Role):
            there = self._there.get(old.id)
            if there is None and needed is not None and old.id not in needed:
                continue
            new = self._role(old, there)
            if new != there:
                made.append(new)
        return made

    def _role(self, old: Role, there: Role | None) -> Role:
        """Return a role of the backup; one that the target has gets what concerns its databases."""
        settings = tuple(
            (self.id_of(database_id), name, value)
            for database_id, name, value in old.settings
            if database_id in self._databases or (not database_id and self._is_whole)
        )
        defaults = tuple(
            msgspec.structs.replace(
                default,
                id=self.id_of(default.id),
                database_id=self.id_of(default.database_id),
                schema_id=self.id_of(default.schema_id),
                acl=self._acl(default.acl) or (),
            )
            for default in old.default_acls
            if default.database_id in self._databases
        )
        if there is not None and not self._is_whole:
            return msgspec.structs.replace(
                there,
                settings=there.settings + settings,
                default_acls=there.default_acls + defaults,
            )
        if there is None and not self._is_whole:
            settings += tuple(setting for setting in old.settings if not setting[0])
        secret = old.scram_secret
        if there is not None and not secret:
            secret = there.scram_secret  # A cluster that trusted everybody must not lock us out.
        return self._placed(
            old,
            scram_secret=secret,
            member_of=tuple((self.id_of(role_id), admin) for role_id, admin in old.member_of),
            settings=settings,
            default_acls=defaults,
        )

    def _needed_roles(self) -> set[int]:
        """Return the roles that the chosen databases mention, and those that these belong to."""
        found: set[int] = set()

        def note(owner: int, *lists: tuple[AclItem, ...] | None) -> None:
            found.add(owner)
            for items in lists:
                found.update(role for item in items or () for role in (item.grantee, item.grantor))

        for database in self._saved.all(Database):
            if database.id in self._databases:
                note(database.owner, database.acl)
        for schema in self._saved.all(Schema):
            if schema.id in self._schemas:
                note(schema.owner, schema.acl)
        for relation in schema_objects(self._saved):
            if relation.schema_id in self._schemas:
                columns = columns_of(relation)
                note(relation.owner, relation.acl, *(column.acl for column in columns))
        for role in self._saved.all(Role):
            for default in role.default_acls:
                if default.database_id in self._databases:
                    note(role.id, default.acl)
        pending = list(found)
        while pending:
            member = self._saved.role_by_id(pending.pop())
            parents = {parent for parent, _ in member.member_of} - found if member else set()
            found.update(parents)
            pending.extend(parents)
        return found


def staged_tables(target: CatalogSnapshot, name: str) -> dict[int, Table] | None:
    """Return the staging tables by their ids in the backup; None when no restore is under way.

    ObjectInUse (55006) when another one than ``name`` is.
    """
    database = target.database(STAGING_DATABASE)
    if database is None:
        return None
    if name and database.comment != name:
        raise ObjectInUse(
            "another restore was begun and is not finished",
            detail=f"It is the {database.comment}.",
            hint=f"Finish it, or give it up: DROP DATABASE {STAGING_DATABASE}.",
        )
    schema_id = _staging_schema(target)
    return {int(t.name): t for t in target.all(Table) if t.schema_id == schema_id}


def _staging_schema(target: CatalogSnapshot) -> int:
    """Return the id of the staging tables' schema, 0 if there is none."""
    database = target.database(STAGING_DATABASE)
    schema = None if database is None else target.schema(database.id, _STAGING_SCHEMA)
    return 0 if schema is None else schema.id


def staging_ids(target: CatalogSnapshot) -> list[int]:
    """Return the ids of the staging database and its schema, which a restore ends with dropping."""
    database = target.database(STAGING_DATABASE)
    assert database is not None
    schemas = [schema.id for schema in target.all(Schema) if schema.database_id == database.id]
    return [*schemas, database.id]


def _bare(table: Table, schema_id: int, allocate: Callable[[], int]) -> Table:
    """Return a table that takes the same rows under the same keys, and knows nothing else."""
    columns = tuple(
        msgspec.structs.replace(
            column,
            default=None,
            generated=None,
            identity="",
            sequence_id=0,
            acl=None,
        )
        for column in table.columns
    )
    indexes = []
    for index in table.indexes:
        number = allocate()
        indexes.append(
            msgspec.structs.replace(index, id=number, name=f"index {number}", owner=SUPERUSER_ID)
        )
    return Table(
        id=allocate(),
        name=str(table.id),
        schema_id=schema_id,
        storage_id=allocate(),
        columns=columns,
        clustering_key=table.clustering_key,
        indexes=tuple(indexes),
        next_index_id=table.next_index_id,
        distribute_by=table.distribute_by,
    )


def _contents(target: CatalogSnapshot, database: Database) -> str:
    """Name something in a database that a new one does not have, "" if there is nothing."""
    schemas = {s.id: s.name for s in target.all(Schema) if s.database_id == database.id}
    for name in schemas.values():
        if name != "public" and not name.startswith("pg_temp_"):
            return f'schema "{name}"'
    for item in schema_objects(target):
        if schemas.get(item.schema_id) == "public":
            return f'{"type" if isinstance(item, Enum) else "relation"} "{item.name}"'
    return ""


def _require_empty(target: CatalogSnapshot) -> None:
    """Refuse a target that has databases, roles or relations of its own."""
    found = ""
    for database in target.all(Database):
        if database.name == STAGING_DATABASE:
            continue
        if database.id >= FIRST_USER_ID:
            found = found or f'database "{database.name}"'
        inside = _contents(target, database)
        found = found or (inside and f'{inside} in database "{database.name}"')
    for role in target.all(Role):
        if role.id >= FIRST_USER_ID:
            found = found or f'role "{role.name}"'
    if found:
        raise ObjectNotInPrerequisiteState(
            "the cluster is not empty",
            detail=f"It has {found}.",
            hint="Restore into a new cluster, or say which databases to make.",
        )
