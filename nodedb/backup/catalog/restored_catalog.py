"""Translates a backup's catalog into descriptors for the cluster that it is restored into.

A restore has two catalog changes. The first makes a database ``STAGING_DATABASE``, closed to
clients, with one bare table for each table to come: its columns, key and indexes, so that rows can
be loaded, and nothing that could refuse or change them. The second, one entry of the log, gives
those tables their names, schemas, constraints and owners, makes everything else, and drops the
staging database. Until then nothing of the restore can be seen, and DROP DATABASE undoes it.
Indexes that run users' programs, or have an extension's class, are built with the second: they may
need anything else.

Ids of the backup mean something else in the target, so every object gets a new one, also where a
stored expression names a relation by its id. What every cluster comes with keeps its id: predefined
roles, and databases and schemas ``public`` that the target has already and that are empty.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster import features
from nodedb.backup.catalog.saved import STAGING_DATABASE
from sql.access.acl import column_acls
from sql.ast.query import ColumnRef, Select, TypeCast
from sql.ast.walk import walk
from sql.catalog.base import TypeDescriptor
from sql.catalog.derived import contents
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    SUPERUSER_ID,
    AclItem,
    AnyDescriptor,
    Database,
    Enum,
    Index,
    Role,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.routines import UserCast, UserOperator
from sql.catalog.descriptors.text_search import (
    DEFAULT_PARSER_ID,
    TextSearchConfiguration,
    TextSearchDictionary,
)
from sql.catalog.descriptors.user_types import Domain, Range
from sql.catalog.key_versions.key_changes import has_entries, with_trusted_primary_key
from sql.catalog.key_versions.key_inputs import may_parse_array
from sql.catalog.keys import identity_oid
from sql.catalog.options.localities import LOCALITY_SETTINGS
from sql.catalog.renumber import renumbered
from sql.catalog.trees import tree_needs
from sql.errors import (
    DuplicateDatabase,
    InvalidCatalogName,
    ObjectInUse,
    ObjectNotInPrerequisiteState,
)
from sql.types.catalog import ROW_ARRAY_OFFSET
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from sql.ast.query import Expression
    from sql.catalog.snapshot import CatalogSnapshot, DescriptorT

_STAGING_SCHEMA: Final = "tables"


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
        self.roles_in_rows: set[int] = set()
        """Those that large objects name, which the backup's catalog does not tell."""
        self._ids: dict[int, int] = {}
        self._loaded: dict[int, Table] = {}
        """The staging tables, by their ids in the backup."""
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
        database, schema = staging_home(name, self._allocate)
        saved = self._staged_objects()
        for old in saved:
            self.id_of(old.id)  # In this order: a type has a higher id than those it is over.
        return [database, schema, *(self._staged(old, schema.id) for old in saved)]

    def destination(self, schema: Schema) -> Schema:
        """Return a schema of the backup with the ids that this plan has for the target."""
        return replace(schema, id=self._ids[schema.id], database_id=self._ids[schema.database_id])

    def _staged_objects(self) -> list[AnyDescriptor]:
        """Return the tables, and what their rows are stored and ordered by, or may name."""
        found = contents(self._saved, *self._databases)
        kinds = Table, View, TypeDescriptor, TextSearchConfiguration, TextSearchDictionary
        return [item for item in found if isinstance(item, (*kinds, Collation))]

    def _staged(self, old: AnyDescriptor, schema_id: int) -> AnyDescriptor:
        late = late_indexes(self._saved, old) if isinstance(old, Table) else set()
        new = renumbered(staged_form(old, late, self._allocate), self.id_of)
        return replace(new, name=str(old.id), schema_id=schema_id)

    # The second one

    def adopt(self) -> None:
        """Have tables and types keep the ids, and storages, under which rows were loaded."""
        schema_id = _staging_schema(self._target)
        for there in self._target.all_in_schemas():
            old = self._saved.get(int(there.name)) if there.schema_id == schema_id else None
            if old is None:
                continue
            self._ids[old.id] = there.id
            if isinstance(there, Table):
                self._loaded[old.id] = there
            elif isinstance(there, TypeDescriptor) and isinstance(old, TypeDescriptor):
                self._ids[old.array_id] = there.array_id

    def descriptors(self) -> list[AnyDescriptor]:
        """Return everything as it is to be in the target, roles first."""
        chosen = self._objects()
        for old in chosen:
            self.id_of(old.id)  # Messages list objects in the order in which they were made.
        for table in self.tables():
            if oid := identity_oid(table):
                # The constraint's id is the one behind its index's.
                self._ids[oid] = self._allocate()
                self._ids[oid + 1] = self._allocate()
        return [*self._roles(), *map(self._moved, chosen)]

    def _objects(self) -> list[AnyDescriptor]:
        databases = (each for each in self._saved.all(Database) if each.id in self._databases)
        return [*databases, *contents(self._saved, *self._databases)]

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
        if old >= ROW_ARRAY_OFFSET:
            return self.id_of(old - ROW_ARRAY_OFFSET) + ROW_ARRAY_OFFSET
        known = self._ids.get(old)
        if known is None:
            if old < FIRST_USER_ID:
                return old
            known = self._ids[old] = self._allocate()
        return known

    def new_ids(self) -> dict[int, int]:
        """Return the target's ids by the backup's, after ``descriptors``; of rows' arrays too."""
        return with_row_arrays(self._ids)

    def _moved(self, old: AnyDescriptor) -> AnyDescriptor:
        match old:
            case Database():
                name = self._databases[old.id]
                return self._placed(
                    old, name=name, settings=_settings(old, self._target.database(name))
                )
            case Table():
                loaded = self._loaded[old.id]
                new = self._placed(old.stored_in(loaded.home), storage_id=loaded.storage_id)
                return with_trusted_primary_key(new)  # The load has made the keys.
            case Sequence():
                return self._placed(old, storage_id=self._allocate(), home=0)
            case _:
                return self._placed(old)

    def _placed(self, old: DescriptorT, **changes: object) -> DescriptorT:
        """Return a descriptor with the target's ids, and other fields changed."""
        new = renumbered(old, self.id_of)
        there = self._target.get(new.id)
        return replace(new, version=1 if there is None else there.version, **changes)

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
            renumbered(default, self.id_of)
            for default in old.default_acls
            if default.database_id in self._databases
        )
        if there is not None and not self._is_whole:
            return replace(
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
        found = set(self.roles_in_rows)

        def note(owner: int, *lists: tuple[AclItem, ...] | None) -> None:
            found.add(owner)
            for items in lists:
                found.update(role for item in items or () for role in (item.grantee, item.grantor))

        for item in self._objects():
            note(item.owner, item.acl, *column_acls(item).values())
            if isinstance(item, Table):
                found.update(*(policy.role_ids for policy in item.policies))
        for role in self._saved.all(Role):
            for default in role.default_acls:
                if default.database_id in self._databases:
                    note(role.id, default.acl)
        pending = list(found)
        while pending:
            member = self._saved.role_by_id(pending.pop())
            grants = member.memberships if member else ()
            parents = {role for each in grants for role in (each.role_id, each.grantor)} - found
            found.update(parents)
            pending.extend(parents)
        return found


def with_row_arrays(ids: Mapping[int, int]) -> dict[int, int]:
    """Return new ids by old ones, with those that arrays of their rows would have."""
    return {**ids, **{old + ROW_ARRAY_OFFSET: new + ROW_ARRAY_OFFSET for old, new in ids.items()}}


def _settings(old: Database, there: Database | None) -> tuple[tuple[str, str], ...]:
    """Return a restored database's settings. An empty one that is there keeps its locality."""
    own = [each for each in there.settings if each[0] in LOCALITY_SETTINGS] if there else []
    return (*(each for each in old.settings if not own or each[0] not in LOCALITY_SETTINGS), *own)


def staging_home(name: str, allocate: Callable[[], int]) -> tuple[Database, Schema]:
    """Return the staging database and its schema; ``name`` tells its restore."""
    database = Database(id=allocate(), name=STAGING_DATABASE, comment=name, allow_connections=False)
    return database, Schema(id=allocate(), name=_STAGING_SCHEMA, database_id=database.id)


def staged_form(old: AnyDescriptor, late: set[int], allocate: Callable[[], int]) -> AnyDescriptor:
    """Return an object with no more than rows are stored by; a table without ``late`` indexes."""
    match old:
        case Table():
            indexes = (index for index in old.indexes if index.index_id not in late)
            old = _bare(old, map(_without_extensions, indexes), allocate())
        case View():
            columns = tuple(replace(c, default=None, acl=None) for c in old.columns)
            old = View(id=old.id, name="", schema_id=0, columns=columns, query=Select(()))
        case Domain():
            old = replace(old, default=None, checks=())
        case Range():
            old = replace(old, difference_oid=0)
        case TextSearchConfiguration():
            old = replace(old, parser_id=DEFAULT_PARSER_ID)
        case TextSearchDictionary():
            old = replace(old, template_id=0)
        case _:
            pass
    return replace(old, owner=SUPERUSER_ID, acl=None)


def late_indexes(saved: CatalogSnapshot, table: Table, *, is_cautious: bool = False) -> set[int]:
    """Return the ``index_id`` of those that may run a program; older trees do not always say.

    Nor do expressions say whether they need their database's locale, which staging lacks. With
    ``is_cautious`` the result includes all that have an expression. It also includes those that
    may fail on a stored row, because a failure during the load would end the whole restore.
    """
    has_locale = any(each.locale != PLAIN for each in saved.all(Database))
    is_cautious = (
        is_cautious or has_locale or saved.has_any(UserCast) or saved.has_any(UserOperator)
    )
    return {
        index.index_id
        for index in table.indexes
        for tree in filter(None, (index.predicate, *(key.expression for key in index.keys)))
        if is_cautious
        or index.is_unbuilt
        or any(not isinstance(saved.get(n.on), Enum) for n in tree_needs(tree))
        or _casts_users_type(table, tree)
        or _may_refuse_stored_row(table, index, tree)
    }


def _may_refuse_stored_row(table: Table, index: Index, tree: Expression) -> bool:
    """Tell whether an index may have accepted a malformed array under an earlier release.

    Other outdated indexes are filled during the load: all late ones must fit into one transaction.
    """
    if features.STRICT_PARSERS.is_active(index.key_version) or not has_entries(table, index):
        return False
    # The backup's own types are not known in this cluster yet.
    built_in = tuple(column for column in table.columns if column.type_oid < FIRST_USER_ID)
    return may_parse_array(replace(table, columns=built_in), tree)


def _casts_users_type(table: Table, tree: Expression) -> bool:
    """Tell whether a tree casts columns from or to a user's type: the cast may be gone."""
    own = {column.name for column in table.columns if column.type_oid >= FIRST_USER_ID}
    return any(
        cast.type_name.type_id or column.parts[-1] in own
        for cast in walk(tree)
        if isinstance(cast, TypeCast)
        for column in walk(cast.operand)
        if isinstance(column, ColumnRef)
    )


def staged_objects(target: CatalogSnapshot) -> dict[str, AnyDescriptor]:
    """Return all that is in the staging schema, by name."""
    schema_id = _staging_schema(target)
    found = (target.get(each.id) for each in target.all_in_schemas() if each.schema_id == schema_id)
    return {each.name: each for each in found if each is not None}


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


def not_begun() -> ObjectNotInPrerequisiteState:
    """Return the error for a request of a restore that was given up, or is finished."""
    return ObjectNotInPrerequisiteState("no such restore is under way")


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


def _without_extensions(index: Index) -> Index:
    """Return an index that needs no extension's descriptor: its classes name their modules."""
    keys = tuple(
        replace(key, chosen_class=key.chosen_class and replace(key.chosen_class, extension_id=0))
        for key in index.keys
    )
    return replace(index, keys=keys)


def _bare(table: Table, indexes: Iterable[Index], storage_id: int) -> Table:
    """Return a table that takes the same rows under the same keys, and knows nothing else."""
    columns = tuple(
        replace(
            column,
            default=None,
            generated=None,
            identity="",
            sequence_id=0,
            acl=None,
        )
        for column in table.columns
    )
    return Table(
        id=table.id,
        name="",
        schema_id=0,
        storage_id=storage_id,
        columns=columns,
        clustering_key=table.clustering_key,
        indexes=tuple(replace(i, name=f"index {i.id}", owner=SUPERUSER_ID) for i in indexes),
        next_index_id=table.next_index_id,
        distribute_by=table.distribute_by,
        nullable_tenant=table.nullable_tenant,
    )


def _contents(target: CatalogSnapshot, database: Database) -> str:
    """Name something in a database that a new one does not have, "" if there is nothing."""
    schemas = {s.id: s.name for s in target.all(Schema) if s.database_id == database.id}
    for name in schemas.values():
        if name != "public" and not name.startswith("pg_temp_"):
            return f'schema "{name}"'
    for item in contents(target, database.id):
        if item.id not in schemas and schemas.get(item.parent_id, "public") == "public":
            return f'{item.NAMES} "{item.name}"'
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
