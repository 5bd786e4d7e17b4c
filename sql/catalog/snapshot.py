"""The catalog as one statement sees it.

Immutable maps over descriptors, plus an overlay for DDL in progress.

``CatalogSnapshot`` is shared by all sessions and replaced as a whole when a metadata entry applies;
``with_changes`` copies only the parts of its maps that it touches. A transaction with uncommitted
DDL holds its own snapshot made the same way, so later statements of that session see its changes
and nobody else does.

A snapshot has the objects of all databases. Statements get ``CatalogSnapshot.within`` theirs, in
which another database's objects do not exist, so no function that takes an OID has to check that.
"""

from __future__ import annotations

from functools import cache
from itertools import chain, filterfalse
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple, Never, TypeVar, get_args

from sql.ast.utility import INTERNAL_SCHEMA
from sql.catalog.base import Descriptor, InSchema, SchemaObject, TypeDescriptor
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    INFORMATION_SCHEMA_ID,
    INTERNAL_SCHEMA_ID,
    PG_CATALOG_ID,
    AnyDescriptor,
    Database,
    Enum,
    Index,
    Relation,
    Role,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
from sql.catalog.descriptors.user_types import Domain, Multirange, Range
from sql.catalog.groups import (
    GROUPS_KEY,
    ROLES_KEY,
    Group,
    called,
    groups_of,
    inside,
    naming_role,
    needing,
    roles_in,
)
from sql.catalog.newer_roles import NEWER_ROLES, NEWER_ROLES_BY_NAME
from sql.catalog.structures.id_set import NO_IDS, IdSet
from sql.catalog.structures.shared_map import SharedMap
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

DescriptorT = TypeVar("DescriptorT", bound=Descriptor)
KeyT = TypeVar("KeyT")
_NOTHING: Final[frozenset[Never]] = frozenset()
_PARTS_KEY: Final = "_nodedb_parts"
_FINDINGS: Final = ("needed", GROUPS_KEY, ROLES_KEY, _PARTS_KEY)
"""What is kept on a descriptor, and consists of nothing but names and numbers."""
BUILTIN_SCHEMA_NAMES: Final = {
    "pg_catalog": PG_CATALOG_ID,
    "information_schema": INFORMATION_SCHEMA_ID,
    INTERNAL_SCHEMA: INTERNAL_SCHEMA_ID,
}


class IndexPlace(NamedTuple):
    """Where an index lives; ``definition`` is None for the clustering primary key."""

    table: Table
    definition: Index | None


def _indexes(table: Table) -> Iterator[tuple[str, int]]:
    """Yield the names and OIDs of a table's indexes, its primary key's first."""
    if table.primary_name:
        yield table.primary_name, table.primary_id
    for index in table.indexes:
        yield index.name, index.id


def _part_ids(owner: Descriptor) -> Iterator[int]:
    """Yield the OIDs of what is stored inside a descriptor, indexes and labels aside."""
    if isinstance(owner, Table):
        yield from _table_part_ids(owner)
        yield from (policy.id for policy in owner.policies)
    if isinstance(owner, Table | View):
        for trigger in owner.triggers:
            yield from filter(None, (trigger.id, trigger.constraint_id))
        yield from (rule.id for rule in owner.rules)
    elif isinstance(owner, Domain):
        yield from (check.id for check in owner.checks)
    elif isinstance(owner, Range | Multirange):
        yield from owner.constructor_ids


def _table_part_ids(table: Table) -> Iterator[int]:
    if table.primary_name:
        yield table.primary_id + 1
    for check in table.checks:
        yield check.id
    for key in table.foreign_keys:
        yield key.id
    for each in table.statistics_objects:
        yield each.id
    for index in table.indexes:
        if index.constraint:
            yield index.constraint_id


def constraint_names(table: Table) -> set[str]:
    """Return the names of a table's constraints, but for NOT NULL."""
    names = {check.name for check in table.checks}
    names.update(key.name for key in table.foreign_keys)
    names.update(index.name for index in table.indexes if index.constraint)
    names.update(trigger.name for trigger in table.triggers if trigger.constraint_id)
    if table.primary_name:
        names.add(table.primary_name)
    return names


class _Parts(NamedTuple):
    """What a snapshot finds inside a descriptor."""

    ids: frozenset[int]
    indexes: frozenset[tuple[int, str, int]]
    """Each index's schema, name and OID."""
    constraints: frozenset[tuple[int, str]]
    """Each constraint's schema and name."""


_NO_PARTS: Final = _Parts(_NOTHING, _NOTHING, _NOTHING)


def _parts_of(owner: Descriptor | None) -> _Parts:
    if owner is None:
        return _NO_PARTS
    found: _Parts | None = owner.__dict__.get(_PARTS_KEY)
    if found is None:
        ids = frozenset(_part_ids(owner))
        if isinstance(owner, Table):
            indexes = frozenset([(owner.schema_id, name, oid) for name, oid in _indexes(owner)])
            taken = constraint_names(owner)
            not_nulls = filter(None, map(attrgetter("not_null_constraint"), owner.columns))
            taken.update([each.name for each in not_nulls if each.is_local])
            names = frozenset([(owner.schema_id, name) for name in taken])
            found = _Parts(ids, indexes, names)
        else:
            found = _Parts(ids, _NOTHING, _NOTHING) if ids else _NO_PARTS
        owner.__dict__[_PARTS_KEY] = found
    return found


def _has_same_names(old: Descriptor | None, new: Descriptor | None) -> bool:
    """Tell whether a table and its parts are found by the same names and OIDs after a change."""
    return (
        isinstance(old, Table)
        and isinstance(new, Table)
        and (old.name, old.schema_id) == (new.name, new.schema_id)
        and _parts_of(old) == _parts_of(new)
    )


def take_over_findings(decoded: Descriptor, original: Descriptor) -> None:
    """Spare a descriptor's copy the search for what it needs and what is inside it."""
    known = original.__dict__
    decoded.__dict__.update({key: known[key] for key in _FINDINGS if key in known})


def name_place(descriptor: Descriptor) -> tuple[str, int, str]:
    """Return an object's name with where it counts: (space of names, parent, name)."""
    return descriptor.NAMES, descriptor.parent_id, descriptor.name


def _is_relation(changed: Descriptor | None) -> bool:
    return changed is None or isinstance(changed, Table | View | Sequence)


def leaves_definitions(changed: Descriptor | None) -> bool:
    """Tell whether an object is a relation, or the schema of a session's temporary objects."""
    if isinstance(changed, Schema):
        return changed.name.startswith("pg_temp_")
    return _is_relation(changed)


def _forget(names: SharedMap[KeyT, int], name: KeyT, number: int) -> None:
    """Remove a name unless another object has taken it already."""
    if names.get(name) == number:
        names.pop(name)


_Descriptors = SharedMap[int, AnyDescriptor]
_ByKind = dict[type, tuple[AnyDescriptor, ...]]


@cache
def _classes_of(kind: type) -> tuple[type, ...]:
    """Return the classes of descriptors that are a kind."""
    return tuple(each for each in get_args(AnyDescriptor) if issubclass(each, kind))


def _all_of(
    kind: type, classes: dict[type, IdSet], by_id: _Descriptors, known: _ByKind
) -> tuple[AnyDescriptor, ...]:
    found = known.get(kind)
    if found is None:
        ids = chain.from_iterable(classes.get(each, ()) for each in _classes_of(kind))
        found = known[kind] = tuple(filter(None, map(by_id.get, sorted(ids))))
    return found


class CatalogSnapshot:
    """All descriptors at one ``schema_version`` (the metadata group's index of the last change).

    Lookups by name return None when there is nothing; raising is the caller's business.
    """

    __slots__ = (
        "_by_id",
        "_classes",
        "_constraints",
        "_databases",
        "_groups",
        "_index_names",
        "_index_tables",
        "_named",
        "_of_kind",
        "_part_owners",
        "_relations",
        "_roles",
        "_schemas",
        "_type_owners",
        "_within",
        "common_definitions",
        "database_id",
        "definitions",
        "next_id",
        "schema_version",
        "surroundings",
    )

    def __init__(self) -> None:
        self.schema_version = 0
        self.next_id = 16384
        self.database_id = 0
        """The one database whose objects it has, 0 for all."""
        self.definitions = object()
        """Shared by snapshots that differ only in relations and temporary schemas."""
        self.common_definitions = object()
        """Shared by snapshots that differ only in what concerns those alone who name it."""
        self.surroundings = object()
        """Shared by snapshots that differ only in relations."""
        self._within: dict[int, CatalogSnapshot] = {}
        self._by_id: _Descriptors = SharedMap()
        self._relations: SharedMap[tuple[int, str], int] = SharedMap()
        self._index_names: SharedMap[tuple[int, str], int] = SharedMap()
        self._index_tables: SharedMap[int, int] = SharedMap()
        """Of both, primary keys among them, by the index's OID."""
        self._part_owners: SharedMap[int, int] = SharedMap()
        """By the OIDs of ``_part_ids``."""
        self._constraints: SharedMap[tuple[int, str], int] = SharedMap()
        """How many tables of a schema have a constraint of a name."""
        self._schemas: SharedMap[tuple[int, str], int] = SharedMap()
        self._databases: SharedMap[str, int] = SharedMap()
        self._roles: SharedMap[str, int] = SharedMap()
        self._named: SharedMap[tuple[str, int, str], tuple[int, ...]] = SharedMap()
        """Objects of the other kinds by (space of names, parent, name); overloads share one."""
        self._type_owners: SharedMap[int, int] = SharedMap()
        """Descriptors of types, by the OIDs of all types that they bring."""
        self._groups: SharedMap[Group, IdSet] = SharedMap()
        """The members of the groups of ``sql.catalog.groups``."""
        self._classes: dict[type, IdSet] = {}
        self._of_kind: _ByKind = {}
        """What ``all`` has found."""

    def with_changes(
        self,
        puts: Iterable[AnyDescriptor],
        deletes: Iterable[int],
        *,
        schema_version: int,
        next_id: int,
    ) -> CatalogSnapshot:
        """Return a new snapshot.

        Deletes come first, so a name may move from one object to another.
        """
        assert not self.database_id, "only a snapshot of all databases can be changed"
        new = object.__new__(CatalogSnapshot)
        new.database_id, new._within = 0, {}
        new.schema_version = schema_version
        new.next_id = next_id
        new._by_id = self._by_id.copy()
        new._relations = self._relations.copy()
        new._index_names = self._index_names.copy()
        new._index_tables = self._index_tables.copy()
        new._part_owners = self._part_owners.copy()
        new._constraints = self._constraints.copy()
        new._schemas = self._schemas.copy()
        new._databases = self._databases.copy()
        new._roles = self._roles.copy()
        new._named = self._named.copy()
        new._type_owners = self._type_owners.copy()
        new._groups = self._groups.copy()
        new._classes = self._classes.copy()
        put_list, deletes = list(puts), list(deletes)
        others = list(filterfalse(_is_relation, [*put_list, *map(self.get, deletes)]))
        new.surroundings = object() if others else self.surroundings
        new.definitions = self.definitions if all(map(leaves_definitions, others)) else object()
        is_common = not all(map(self._concerns_only_users, others))
        new.common_definitions = object() if is_common else self.common_definitions
        if schema_version != self.schema_version:
            # A committed change, not what a transaction sees of its own.
            put_list = [d.committed() if isinstance(d, Enum) else d for d in put_list]
        after: dict[int, AnyDescriptor | None] = dict.fromkeys(deletes)
        after |= {descriptor.id: descriptor for descriptor in put_list}
        changes = [(number, self._by_id.get(number), now) for number, now in after.items()]
        touched: set[type] = set()
        for number, old, now in changes:
            if old is not None:
                touched.add(type(old))
                if not _has_same_names(old, now):
                    new._forget(old, _parts_of(now))
                if now is None:
                    new._by_id.pop(number)
                    new._regroup(number, old, None)
        for number, old, now in changes:
            if now is not None:
                touched.add(type(now))
                now.keep_types()
                new._by_id[number] = now
                if not _has_same_names(old, now):
                    new._remember(now, _parts_of(old))
                new._regroup(number, old, now)
        new._of_kind = {
            k: found for k, found in self._of_kind.items() if touched.isdisjoint(_classes_of(k))
        }
        return new

    def _concerns_only_users(self, changed: Descriptor | None) -> bool:
        """Tell whether an object is a schema, a routine, a type, a database or a new role."""
        if isinstance(changed, Role):
            return self.role_by_id(changed.id) is None
        return isinstance(changed, Database | Schema | Routine | TypeDescriptor)

    def changed_ids(self, other: CatalogSnapshot) -> set[int]:
        """Return the ids that have another descriptor, or none, in one of two whole snapshots."""
        return self._by_id.differing(other._by_id)

    def _regroup(self, number: int, old: Descriptor | None, new: Descriptor | None) -> None:
        """Take an id out of the groups that its descriptor has left, and enter it in new ones."""
        groups, classes = self._groups, self._classes
        before, named = (_NOTHING, _NOTHING) if old is None else (groups_of(old), roles_in(old))
        after, naming = (_NOTHING, _NOTHING) if new is None else (groups_of(new), roles_in(new))
        for group in chain(before - after, map(naming_role, named - naming)):
            members = groups.pop(group)
            assert members is not None, group
            if (rest := members.removing(number)) is not None:
                groups[group] = rest
        for group in chain(after - before, map(naming_role, naming - named)):
            members = groups.get(group)
            groups[group] = (NO_IDS if members is None else members).adding(number)
        if type(old) is not type(new):
            if old is not None and (rest := classes.pop(type(old)).removing(number)) is not None:
                classes[type(old)] = rest
            if new is not None:
                classes[type(new)] = classes.get(type(new), NO_IDS).adding(number)

    def within(self, database_id: int) -> CatalogSnapshot:
        """Return what one database sees: its own objects, and all roles and databases."""
        if database_id == self.database_id:
            return self
        found = self._within.get(database_id)
        if found is None:
            found = self._within[database_id] = _DatabaseSnapshot(self, database_id)
        return found

    @property
    def identity(self) -> object:
        """What a snapshot shares with those ``within`` it, and with no other."""
        return self._relations

    def _remember(self, descriptor: AnyDescriptor, known: _Parts) -> None:
        """Enter a descriptor's names, and those of its parts that are not ``known``."""
        parts = _parts_of(descriptor)
        for oid in parts.ids - known.ids:
            self._part_owners[oid] = descriptor.id
        for schema_id, name, oid in parts.indexes - known.indexes:
            self._index_names[schema_id, name] = oid
            self._index_tables[oid] = descriptor.id
        for key in parts.constraints - known.constraints:
            self._constraints[key] = (self._constraints.get(key) or 0) + 1
        match descriptor:
            case Database():
                self._databases[descriptor.name] = descriptor.id
            case Role():
                self._roles[descriptor.name] = descriptor.id
            case Schema():
                self._schemas[descriptor.database_id, descriptor.name] = descriptor.id
            case Table() | View() | Sequence():
                self._relations[descriptor.schema_id, descriptor.name] = descriptor.id
            case _:
                place = name_place(descriptor)
                self._named[place] = tuple(sorted((*(self._named.get(place) or ()), descriptor.id)))
        if isinstance(descriptor, TypeDescriptor):
            for oid in descriptor.type_oids:
                self._type_owners[oid] = descriptor.id

    def _forget(self, descriptor: AnyDescriptor, kept: _Parts) -> None:
        """Remove a descriptor's names, and those of its parts that are not ``kept``."""
        parts = _parts_of(descriptor)
        for oid in parts.ids - kept.ids:
            self._part_owners.pop(oid)
        for schema_id, name, oid in parts.indexes - kept.indexes:
            _forget(self._index_names, (schema_id, name), oid)
            self._index_tables.pop(oid)
        for key in parts.constraints - kept.constraints:
            if count := (self._constraints.pop(key) or 0) - 1:
                self._constraints[key] = count
        match descriptor:
            case Database():
                _forget(self._databases, descriptor.name, descriptor.id)
            case Role():
                _forget(self._roles, descriptor.name, descriptor.id)
            case Schema():
                _forget(self._schemas, (descriptor.database_id, descriptor.name), descriptor.id)
            case Table() | View() | Sequence():
                _forget(self._relations, (descriptor.schema_id, descriptor.name), descriptor.id)
            case _:
                place = name_place(descriptor)
                if rest := tuple(i for i in self._named.pop(place) or () if i != descriptor.id):
                    self._named[place] = rest
        if isinstance(descriptor, TypeDescriptor):
            for oid in descriptor.type_oids:
                self._type_owners.pop(oid)

    def get(self, descriptor_id: int) -> AnyDescriptor | None:
        """Return any descriptor by id."""
        return self._by_id.get(descriptor_id)

    @property
    def relation_count(self) -> int:
        """The number of tables, views and sequences, of all databases."""
        return sum(len(self._classes.get(kind, ())) for kind in (Table, View, Sequence))

    @property
    def schema_count(self) -> int:
        """The number of stored schemas, of all databases."""
        return len(self._classes.get(Schema, ()))

    def all(self, kind: type[DescriptorT]) -> Iterator[DescriptorT]:
        """Iterate over the descriptors of one class, in id order (for determinism)."""
        return iter(_all_of(kind, self._classes, self._by_id, self._of_kind))  # type: ignore[arg-type]

    def all_in_schemas(self) -> Iterator[InSchema]:
        """Iterate over the descriptors that are in a schema, types included, in id order."""
        found: list[InSchema] = [*self.all(SchemaObject), *self.all(TypeDescriptor)]
        return iter(sorted(found, key=lambda descriptor: descriptor.id))

    def users(self, descriptor_id: int, kind: type[DescriptorT]) -> list[DescriptorT]:
        """Return the descriptors of one class that need an object or a type, in id order."""
        return list(self.members(needing(descriptor_id), kind))

    def members(self, group: Group, kind: type[DescriptorT]) -> Iterator[DescriptorT]:
        """Iterate over the descriptors of one class in a group, in id order."""
        ids = self._groups.get(group)
        found = map(self._by_id.get, () if ids is None else ids)
        return (descriptor for descriptor in found if isinstance(descriptor, kind))

    def all_members(self, group: Group) -> list[AnyDescriptor]:
        """Return all descriptors in a group, in id order."""
        return self._of_groups([group])

    def has_members(self, group: Group) -> bool:
        """Tell whether any descriptor is in a group."""
        return any(self.members(group, Descriptor))

    def children(self, parent_id: int) -> list[AnyDescriptor]:
        """Return what is directly in a schema or a database, in id order."""
        return self._of_groups([inside(parent_id)])

    def is_empty(self, parent_id: int) -> bool:
        """Tell whether nothing is stored in a schema, for any database."""
        return inside(parent_id) not in self._groups

    def naming_roles(self, role_ids: Collection[int]) -> list[AnyDescriptor]:
        """Return all that may name one of some roles as ``roles_in`` says, in id order."""
        if any(number < FIRST_USER_ID for number in role_ids):
            return self.everything()
        return self._of_groups(map(naming_role, role_ids))

    def _of_groups(self, groups: Iterable[Group]) -> list[AnyDescriptor]:
        ids = set(chain.from_iterable(filter(None, map(self._groups.get, groups))))
        return list(filter(None, map(self._by_id.get, sorted(ids))))

    def database(self, name: str) -> Database | None:
        """Find a database by name."""
        return self._typed(self._databases.get(name), Database)

    def role(self, name: str) -> Role | None:
        """Find a role by name."""
        return self._typed(self._roles.get(name), Role) or NEWER_ROLES_BY_NAME.get(name)

    def role_by_id(self, role_id: int) -> Role | None:
        """Find a role by id."""
        return self._typed(role_id, Role) or NEWER_ROLES.get(role_id)

    def schema(self, database_id: int, name: str) -> Schema | None:
        """Find a stored schema by name; "pg_catalog" finds the annex, which has its extensions."""
        return self._typed(self._schemas.get((database_id, name)), Schema)

    def relation(self, schema_id: int, name: str) -> Relation | None:
        """Find a table, view or sequence by schema and name."""
        relation_id = self._relations.get((schema_id, name))
        found = None if relation_id is None else self._by_id.get(relation_id)
        return found if isinstance(found, (Table, View, Sequence)) else None

    def has_constraint(self, schema_id: int, name: str) -> bool:
        """Tell whether any table of a schema has a constraint of this name."""
        return (schema_id, name) in self._constraints

    def index(self, schema_id: int, name: str) -> IndexPlace | None:
        """Find an index by schema and name."""
        oid = self._index_names.get((schema_id, name))
        return None if oid is None else self.index_by_id(oid)

    def index_by_id(self, oid: int) -> IndexPlace | None:
        """Find an index by its OID."""
        table = self._typed(self._index_tables.get(oid), Table)
        if table is None:
            return None
        return IndexPlace(table, next((i for i in table.indexes if i.id == oid), None))

    def owner_of_part(self, oid: int) -> AnyDescriptor | None:
        """Find what has a constraint, statistics object, trigger, rule or range constructor."""
        return self._by_id.get(self._part_owners.get(oid) or 0)

    def database_of(self, descriptor: Descriptor) -> int:
        """Return the id of the database that an object is in; 0 for databases and roles."""
        parent = self._by_id.get(descriptor.parent_id)
        return 0 if parent is None else parent.parent_id or parent.id

    def everything(self) -> list[AnyDescriptor]:
        """Return all descriptors, in id order."""
        return sorted(self._by_id.values(), key=attrgetter("id"))

    def table_of_part(self, oid: int) -> Table | None:
        """Find the table that has a constraint or statistics object, by the OID of that."""
        return self._typed(self._part_owners.get(oid), Table)

    def named(self, kind: type[DescriptorT], parent_id: int, name: str) -> list[DescriptorT]:
        """Return all of a name in a schema or database; not for relations and what holds them."""
        found = map(self._by_id.get, self._named.get((kind.NAMES, parent_id, name)) or ())
        return [descriptor for descriptor in found if isinstance(descriptor, kind)]

    def find(
        self, kind: type[DescriptorT], parent_id: int, name: str, signature: tuple[int, ...] = ()
    ) -> DescriptorT | None:
        """Find the one of those ``named`` so that has a signature."""
        for number in self._named.get((kind.NAMES, parent_id, name)) or ():
            found = self._by_id.get(number)
            if isinstance(found, kind) and found.signature == signature:
                return found
        return None

    def namesake(self, descriptor: Descriptor) -> Descriptor | None:
        """Find the object that has the name which a descriptor claims."""
        match descriptor:
            case Database():
                return self.database(descriptor.name)
            case Role():
                return self.role(descriptor.name)
            case Schema():
                return self.schema(descriptor.database_id, descriptor.name)
            case Table() | View() | Sequence():
                return self.relation(descriptor.schema_id, descriptor.name)
            case TypeDescriptor():
                return self.user_type(descriptor.schema_id, descriptor.name)
            case _:
                kind = type(descriptor)
                return self.find(kind, descriptor.parent_id, descriptor.name, descriptor.signature)

    def has_any(self, kind: type[Descriptor]) -> bool:
        """Tell whether any database has an object of a class."""
        return not self._classes.keys().isdisjoint(_classes_of(kind))

    def user_type(self, schema_id: int, name: str) -> TypeDescriptor | None:
        """Find a type's descriptor by schema and name."""
        return self.find(TypeDescriptor, schema_id, name)

    def defining(self, oid: int) -> AnyDescriptor | None:
        """Return the descriptor of an id, or the one that brings the type of this OID."""
        return self._by_id.get(self._type_owners.get(oid) or oid % ROW_ARRAY_OFFSET)

    def routine(self, routine_id: int) -> Routine | None:
        """Find a function, procedure or aggregate by id."""
        return self._typed(routine_id, Routine)

    def all_called(self, kind: type[DescriptorT], names: Iterable[str]) -> list[DescriptorT]:
        """Return the routines, operators, tables or views with one of some names, in any schema."""
        return [each for name in names for each in self.members(called(kind, name), kind)]

    def operator(self, operator_id: int) -> UserOperator | None:
        """Find an operator by id."""
        return self._typed(operator_id, UserOperator)

    def cast(self, database_id: int, source_oid: int, target_oid: int) -> UserCast | None:
        """Find a cast that a user has made."""
        return self.find(UserCast, database_id, "", (source_oid, target_oid))

    def table(self, table_id: int) -> Table | None:
        """Find a table by id."""
        return self._typed(table_id, Table)

    def _typed(self, descriptor_id: int | None, kind: type[DescriptorT]) -> DescriptorT | None:
        found = None if descriptor_id is None else self._by_id.get(descriptor_id)
        return found if isinstance(found, kind) else None


class _OwnDescriptors(_Descriptors):
    """The descriptors by id, without those of other databases. It is only read."""

    __slots__ = ("_database_id", "_every", "_found", "_own_parents")

    def __init__(self, every: _Descriptors, database_id: int) -> None:
        self._every = every
        self._database_id = database_id
        self._found: dict[int, AnyDescriptor] = {}
        self._own_parents: dict[int, bool] = {}

    def has(self, descriptor: Descriptor) -> bool:
        """Tell whether an object belongs to the database, or to none."""
        is_own = self._own_parents.get(parent_id := descriptor.parent_id)
        if is_own is None:
            parent = self._every.get(parent_id)
            is_own = parent is None or (parent.parent_id or parent.id) == self._database_id
            self._own_parents[parent_id] = is_own
        return is_own

    def get(self, key: int) -> AnyDescriptor | None:
        found = self._found.get(key)
        if found is None:
            found = self._every.get(key)
            if found is None or not self.has(found):
                return None
            self._found[key] = found
        return found

    def values(self) -> Iterator[AnyDescriptor]:
        return filter(self.has, self._every.values())


class _DatabaseSnapshot(CatalogSnapshot):
    """Shares the maps of a whole snapshot. Every lookup ends in ``_by_id``, which filters."""

    __slots__ = ("_every", "_every_of_kind")
    _by_id: _OwnDescriptors

    def __init__(self, whole: CatalogSnapshot, database_id: int) -> None:
        for name in CatalogSnapshot.__slots__:
            setattr(self, name, getattr(whole, name))
        # It has no reference to the whole, so both are freed without the cycle collector.
        self._every: _Descriptors = self._by_id
        self._every_of_kind = self._of_kind
        self._by_id = _OwnDescriptors(self._every, database_id)
        self._of_kind, self._within = {}, {}
        self.database_id = database_id

    def all(self, kind: type[DescriptorT]) -> Iterator[DescriptorT]:
        found = self._of_kind.get(kind)
        if found is None:
            every = _all_of(kind, self._classes, self._every, self._every_of_kind)
            found = self._of_kind[kind] = tuple(filter(self._by_id.has, every))
        return iter(found)  # type: ignore[arg-type]
