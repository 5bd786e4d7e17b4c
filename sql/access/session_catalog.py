"""One session's view of the catalog: names resolved along its search path, privileges of its role.

``SessionCatalog`` implements ``sql.catalog.catalog.Catalog``. It is immutable and cheap to make;
the session keeps one per (snapshot, search path, role) and makes a new one when any of them
changes.

The effective path is, as in PostgreSQL: the temporary schema unless named, pg_catalog unless named,
then the listed schemas that exist and that the role may use; ``"$user"`` stands for the schema
named like the role, ``pg_temp`` for the temporary one.

Source: PostgreSQL docs, "The Schema Search Path", "search_path (string)", "Privileges".
"""

from __future__ import annotations

from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.ast.deparse_names import split_identifiers
from sql.ast.query import QualifiedName
from sql.binder.printing.trees import printable, sites_of
from sql.catalog.catalog import VirtualTable
from sql.catalog.derived import derived, derived_from_surroundings
from sql.catalog.descriptor import (
    PG_CATALOG_ID,
    SUPERUSER_ID,
    Database,
    Descriptor,
    Enum,
    Relation,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
from sql.catalog.groups import called
from sql.catalog.lookup.annex import with_annex
from sql.catalog.maintain import MAINTAIN
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES, CatalogSnapshot
from sql.errors import FeatureNotSupported, InsufficientPrivilege, InvalidSchemaName, UndefinedTable
from sql.planner.analysis.routine_reach import reach_of_routine
from sql.planner.compiler.domains import ValueCheck, compile_domain
from sql.types.locales.names import PLAIN, Locale
from sql.versions import POSTGRES_15, Change, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.ast.node import Node
    from sql.ast.walk import AnyNode
    from sql.catalog.base import TypeDescriptor
    from sql.catalog.catalog import BindableRelation, Catalog, RoutineReach
    from sql.span import Span
    from sql.types.base import SqlType

_STATEMENTS: Final = "pg_stat_statements"
_BUILTIN_SCHEMA_BY_ID: Final = {number: name for name, number in BUILTIN_SCHEMA_NAMES.items()}
DEFAULT_SEARCH_PATH: Final = ("$user", "public")
_PATHS_MAX: Final = 256
_PATHS_PER_SCHEMA: Final = 4


class VirtualTables:
    """The system tables of one version, by name and by OID. ``of`` gives those of any version."""

    __slots__ = ("by_name", "by_oid", "of", "unlisted")

    def __init__(
        self,
        tables: tuple[VirtualTable, ...] = (),
        unlisted: tuple[VirtualTable, ...] = (),
        of: Callable[[PostgresVersion], VirtualTables] = lambda _: VirtualTables(),
    ) -> None:
        self.by_name = {(table.schema_id, table.name): table for table in tables}
        self.by_oid = {table.oid: table for table in (*tables, *unlisted)}
        self.unlisted = {table.name: table for table in unlisted}
        self.of = of


@lru_cache(maxsize=64)
def _visibility(tables: VirtualTables, first_id: int, searched: frozenset[int]) -> dict[int, bool]:
    """Decide on the system tables in the first schema of a path, and in those that it lacks."""
    return {
        oid: table.schema_id == first_id
        for oid, table in tables.by_oid.items()
        if table.schema_id not in searched
        or (table.schema_id == first_id and table.name != _STATEMENTS)
    }


class SessionCatalog:
    """A statement's catalog. ``temp_schema_id`` is 0 while the session has no temporary schema."""

    for_bodies: Catalog | None = None

    def __init__(
        self,
        snapshot: CatalogSnapshot,
        *,
        database_id: int,
        user_id: int,
        search_path: tuple[str, ...] = DEFAULT_SEARCH_PATH,
        session_id: int = 0,
        session_user_id: int = 0,
        virtual_tables: VirtualTables | None = None,
        is_replica: bool = False,
        applies_policies: bool = True,
        restricted_kinds: frozenset[str] = frozenset(),
        reads_weakly: bool = False,
        postgres: PostgresVersion = POSTGRES_15,
    ) -> None:
        self.all_databases = snapshot
        self.snapshot = snapshot.within(database_id)
        database = snapshot.get(database_id)
        assert isinstance(database, Database), database_id
        self.database_id = database_id
        self.database_name = database.name
        self.user_id = user_id
        self._session_user_id = session_user_id or user_id
        self.is_replica = is_replica
        self.applies_policies = applies_policies
        self.restricted_kinds = restricted_kinds
        self.reads_weakly = reads_weakly
        self.postgres = postgres
        self.search_path = search_path
        self.session_id = session_id
        self._domain_checks: dict[SqlType, ValueCheck] = {}
        self.virtual_tables = virtual_tables.of(postgres) if virtual_tables else VirtualTables()
        temporary = snapshot.schema(database_id, f"pg_temp_{session_id}") if session_id else None
        self.temp_schema_id = temporary.id if temporary is not None else 0

    def domain_check(self, domain: SqlType) -> ValueCheck:
        """Return the constraints of a domain, compiled when they are first needed."""
        found = self._domain_checks.get(domain)
        if found is None:
            found = self._domain_checks[domain] = compile_domain(self, domain)
        return found

    def printable(self, owner: Descriptor, tree: AnyNode) -> AnyNode:
        """Return a stored tree in a form whose text means the same under this search path."""
        made: AnyNode = printable(self, owner, tree, self._printing_views(owner))
        return made

    def _printing_views(self, owner: Descriptor) -> Iterator[SessionCatalog]:
        """Yield this path with all privileges, then the paths that older trees may rely on."""
        path = tuple(map(self.schema_name, self.explicit_path))
        yield self.as_role(SUPERUSER_ID, path)
        path += self.schema_name(owner.parent_id), "public"
        yield self.as_role(SUPERUSER_ID, path)
        yield self.as_role(SUPERUSER_ID, (*path, *(s.name for s in self.snapshot.all(Schema))))

    def trees_of(self, owner: Descriptor) -> list[Node]:
        """Return a descriptor's stored expressions and statements."""
        return [tree for _, tree in sites_of(self.snapshot, owner)]

    def searching_first(self, schema: str) -> SessionCatalog:
        """Return the same catalog with one more schema at the front of the search path."""
        return self._changed(self.user_id, (schema, *self.search_path))

    def as_role(self, role_id: int, path: tuple[str, ...] | None = None) -> SessionCatalog:
        """Return the catalog as another role sees it, perhaps along another search path."""
        return self._changed(role_id, self.search_path if path is None else path)

    def inside(self, routine: Routine) -> SessionCatalog:
        """Return the catalog as a routine's body sees it, with its role and its search path."""
        role_id = routine.owner if routine.security_definer else self.user_id
        text = dict(routine.settings).get("search_path")
        return self.as_role(role_id, None if text is None else (*split_identifiers(text),))

    def over(self, snapshot: CatalogSnapshot) -> SessionCatalog:
        """Return the session's view of another snapshot."""
        return self._changed(self.user_id, self.search_path, snapshot)

    def speaking(self, postgres: PostgresVersion) -> SessionCatalog:
        """Return the catalog as a session of another version sees it."""
        return self._changed(self.user_id, self.search_path, postgres=postgres)

    def _changed(
        self,
        user_id: int,
        search_path: tuple[str, ...],
        snapshot: CatalogSnapshot | None = None,
        postgres: PostgresVersion | None = None,
    ) -> SessionCatalog:
        return SessionCatalog(
            snapshot or self.all_databases,
            database_id=self.database_id,
            user_id=user_id,
            search_path=search_path,
            session_id=self.session_id,
            session_user_id=self._session_user_id,
            virtual_tables=self.virtual_tables,
            is_replica=self.is_replica,
            applies_policies=self.applies_policies,
            postgres=postgres or self.postgres,
            restricted_kinds=self.restricted_kinds,
            reads_weakly=self.reads_weakly,
        )

    @property
    def is_superuser(self) -> bool:
        """Tell whether the role is a superuser."""
        return acl.is_superuser(self.snapshot, self.user_id)

    @cached_property
    def explicit_path(self) -> tuple[int, ...]:
        """Ids of the listed schemas that exist and may be used, in order and without repeats."""
        known: dict[object, tuple[int, ...]]
        known = derived_from_surroundings(self.snapshot, "paths", lambda _: {})
        key = self.user_id, self.search_path, self.temp_schema_id
        found = known.get(key)
        if found is None:
            if len(known) >= _PATHS_MAX + _PATHS_PER_SCHEMA * self.snapshot.schema_count:
                known.clear()
            found = known[key] = self._resolve_path()
        return found

    def searches_as(self, search_path: tuple[str, ...]) -> bool:
        """Tell whether another search path stands for the same schemas."""
        return self._changed(self.user_id, search_path).explicit_path == self.explicit_path

    def _resolve_path(self) -> tuple[int, ...]:
        result: list[int] = []
        for name in self.search_path:
            if name == "pg_temp":
                found: int | None = self.temp_schema_id or None
            elif name == "$user":
                found = self.schema_id(acl.role_name(self.snapshot, self.user_id))
            else:
                found = self.schema_id(name)
            if found is not None and found not in result and self.may_use_schema(found):
                result.append(found)
        return tuple(result)

    @property
    def awaits_temporary_schema(self) -> bool:
        """Whether the path begins with the temporary schema, which is not made yet."""
        if self.temp_schema_id or "pg_temp" not in self.search_path:
            return False
        before = self.search_path[: self.search_path.index("pg_temp")]
        return not self._changed(self.user_id, before).explicit_path

    @cached_property
    def _path(self) -> tuple[int, ...]:
        path = self.explicit_path
        if PG_CATALOG_ID not in path:
            path = (PG_CATALOG_ID, *path)
        if len(both := with_annex(self, PG_CATALOG_ID)) > 1:
            at = path.index(PG_CATALOG_ID)
            path = (*path[:at], *both, *path[at + 1 :])
        if self.temp_schema_id and self.temp_schema_id not in path:
            path = (self.temp_schema_id, *path)
        return path

    @cached_property
    def system_visibility(self) -> dict[int, bool]:
        """Whether bare names find system tables, by OID, as far as the path alone decides that."""
        first_id = self._path[0] if self._path[0] in _BUILTIN_SCHEMA_BY_ID else 0
        searched = frozenset(_BUILTIN_SCHEMA_BY_ID).intersection(self._path)
        return _visibility(self.virtual_tables, first_id, searched)

    @cached_property
    def _first_filled_id(self) -> int:
        """The first schema of the path in which a name may find more than pg_catalog's tables."""
        is_empty, path = self.snapshot.is_empty, self._path
        if path[0] == PG_CATALOG_ID and len(path) > 1 and is_empty(PG_CATALOG_ID):
            return path[1]
        return path[0]

    def is_plainly_visible(self, oid: int) -> bool:
        """Tell quickly that a bare name finds a stored relation; False settles nothing."""
        found = self.snapshot.get(oid)
        return (
            isinstance(found, (Table, View, Sequence))
            and found.schema_id == self._first_filled_id
            and found.schema_id not in _BUILTIN_SCHEMA_BY_ID
            and (PG_CATALOG_ID, found.name) not in self.virtual_tables.by_name
        )

    def search_path_ids(self) -> tuple[int, ...]:
        """Return the effective path.

        Temporary schema and pg_catalog first unless they are listed.
        """
        return self._path

    def schema_id(self, name: str) -> int | None:
        """Resolve a schema name in this database."""
        builtin = BUILTIN_SCHEMA_NAMES.get(name)
        if builtin is not None:
            return builtin
        if name == "pg_temp":
            return self.temp_schema_id or None
        if name in HIDDEN_SCHEMAS:
            return None  # Only the node itself may touch what is in them.
        schema = self.snapshot.schema(self.database_id, name)
        return None if schema is None else schema.id

    def schema_name(self, schema_id: int) -> str:
        """Return a schema's name."""
        builtin = _BUILTIN_SCHEMA_BY_ID.get(schema_id)
        if builtin is not None:
            return builtin
        schema = self.snapshot.get(schema_id)
        return schema.name if schema is not None else str(schema_id)

    def explicit_schema_id(self, name: QualifiedName) -> int | None:
        """Resolve a qualified name's schema; None if there is none.

        Raises 42501 without USAGE, 0A000 across databases.
        """
        if name.catalog and name.catalog != self.database_name:
            whole = f"{name.catalog}.{name.schema}.{name.name}"
            raise FeatureNotSupported(
                f'cross-database references are not implemented: "{whole}"', span=name.span
            )
        found = self.schema_id(name.schema)
        if found is not None and not self.may_use_schema(found):
            raise InsufficientPrivilege(
                f"permission denied for schema {self.schema_name(found)}", span=name.span
            )
        return found

    def find_relation(self, name: QualifiedName) -> BindableRelation | None:
        """Resolve a relation name.

        None for an unknown schema too: PostgreSQL reports the relation then.
        """
        if name.schema:
            schema_id = self.explicit_schema_id(name)
            if schema_id is None:
                return None
            system = self.virtual_tables.by_name.get((schema_id, name.name))
            return system or self.relation_in(schema_id, name.name)
        for schema_id in self._path:
            found = self.relation_in(schema_id, name.name)
            if found is not None:
                return found
        return None

    def _statements_view(self) -> View | None:
        """Find the extension's view on the path: it hides pg_catalog's, which PostgreSQL has not.

        Only a superuser's does, so that nobody can plant one.
        """
        for schema_id in self._path:
            found = self.snapshot.relation(schema_id, _STATEMENTS)
            if isinstance(found, View) and acl.is_superuser(self.snapshot, found.owner):
                return found
        return None

    def relation_in(self, schema_id: int, name: str) -> BindableRelation | None:
        """Find a relation in one schema."""
        if schema_id in _BUILTIN_SCHEMA_BY_ID:
            if name == _STATEMENTS and self._statements_view() is not None:
                return None
            return self.virtual_tables.by_name.get((schema_id, name))
        return self.snapshot.relation(schema_id, name)

    def find_enum(self, name: str, schema: str = "") -> Enum | None:
        """Find an enum type in a schema, or along the search path."""
        found = self.find_type(name, schema)
        return found if isinstance(found, Enum) else None

    def find_type(self, name: str, schema: str = "") -> TypeDescriptor | None:
        """Find a type's descriptor in a schema, or along the search path."""
        found = (self.snapshot.user_type(each, name) for each in self._searched(name, schema))
        return next(filter(None, found), None)

    def routines_named(self, name: str) -> tuple[Routine, ...]:
        """Return users' routines of a name, of all schemas of the database."""
        return tuple(self.snapshot.members(called(Routine, name), Routine))

    def routines_reached(self, name: str, schema: str) -> tuple[Routine, ...]:
        """Return those of them that are in a schema, or for "" on the search path."""
        searched = with_annex(self, self.schema_id(schema)) if schema else self._path
        return tuple([each for at in searched for each in self.snapshot.named(Routine, at, name)])

    def routine_reach(self, routine_id: int) -> RoutineReach:
        """Return what a routine may do, along any search path."""
        return reach_of_routine(self.snapshot, routine_id)

    def operators_named(self, name: str) -> tuple[UserOperator, ...]:
        """Return users' operators of a name, shells too, of all schemas of the database."""
        return tuple(self.snapshot.members(called(UserOperator, name), UserOperator))

    def default_locale(self) -> Locale:
        """Return what the database's default collation does."""
        database = self.snapshot.get(self.database_id)
        return database.locale if isinstance(database, Database) else PLAIN

    def user_casts(self) -> tuple[UserCast, ...]:
        """Return the casts that users have made in the database."""
        return tuple(self.snapshot.named(UserCast, self.database_id, ""))

    def _searched(self, name: str, schema: str) -> tuple[int, ...]:
        if not schema:
            return self._path
        return with_annex(self, self.explicit_schema_id(QualifiedName(name, schema)))

    def relation_by_id(self, relation_id: int) -> BindableRelation | None:
        """Find a relation by OID, virtual tables included."""
        system = self.virtual_tables.by_oid.get(relation_id)
        if system is not None:
            return system
        found = self.snapshot.get(relation_id)
        return found if isinstance(found, (Table, View, Sequence)) else None

    def system_table(self, oid: int, postgres: PostgresVersion) -> VirtualTable:
        """Return a system table as a version has it."""
        return self.virtual_tables.of(postgres).by_oid[oid]

    def unlisted_table(self, name: str) -> VirtualTable | None:
        """Find a relation of pg_catalog that only a later version has."""
        return self.virtual_tables.unlisted.get(name)

    def is_visible(self, schema_id: int, name: str) -> bool:
        """Tell whether an unqualified relation or index name finds the object in this schema."""
        if name == _STATEMENTS and (view := self._statements_view()) is not None:
            return view.schema_id == schema_id
        for path_id in self._path:
            if path_id == schema_id:
                return True
            if self.relation_in(path_id, name) or self.snapshot.index(path_id, name):
                return False
        return False

    def creation_schema_id(self, span: Span | None = None) -> int:
        """Return the first listed schema; InvalidSchemaName (3F000) if none exists."""
        if not self.explicit_path:
            raise InvalidSchemaName("no schema has been selected to create in", span=span)
        return self.explicit_path[0]

    def may_use_schema(self, schema_id: int) -> bool:
        """Tell whether the role has USAGE on a schema."""
        return "U" in self.schema_privileges(schema_id)

    def schema_privileges(self, schema_id: int) -> set[str]:
        """Return the letters the role holds on a schema."""
        if schema_id in _BUILTIN_SCHEMA_BY_ID:
            return {"U", "C"} if self.is_superuser else {"U"}
        schema = self.snapshot.get(schema_id)
        if not isinstance(schema, Schema):
            return set()
        if schema_id == self.temp_schema_id:
            return {"U", "C"}
        return self.privileges_on(schema)

    def database_privileges(self) -> set[str]:
        """Return the letters the role holds on the session's database."""
        database = self.snapshot.get(self.database_id)
        return set() if database is None else self.privileges_on(database)

    def privileges_on(self, descriptor: Descriptor) -> set[str]:
        """Return the letters the role holds on an object."""
        return derived(
            self.snapshot,
            ("held", self.user_id, self.database_id, descriptor.id),
            lambda snapshot: acl.held(snapshot, self.user_id, descriptor, self.database_id),
        )

    def privileges_of(
        self, role_id: int, target: Descriptor | VirtualTable, *, grantable: bool = False
    ) -> set[str]:
        """Return the letters that a role holds on an object, or may grant; role 0 is PUBLIC."""
        if isinstance(target, VirtualTable):
            held = acl.held_on_system(self.snapshot, role_id, target, self.database_id)
            return held if not grantable or acl.is_superuser(self.snapshot, role_id) else set()
        find = acl.may_grant if grantable else acl.held
        return find(self.snapshot, role_id, target, self.database_id)

    def roles_of(self, role_id: int, *, inherited: bool = True) -> frozenset[int]:
        """Return the roles whose privileges a role has, or that it belongs to; itself included."""
        find = acl.roles_of if inherited else acl.memberships
        return find(self.snapshot, role_id, self.database_id)

    def settable_roles(self, role_id: int) -> frozenset[int]:
        """Return the roles that memberships let a role take by SET ROLE; itself included."""
        return acl.settable_roles(self.snapshot, role_id, self.database_id)

    def may_maintain(self, relation: Descriptor | VirtualTable) -> bool:
        """Tell whether the role has MAINTAIN. Under 15 an owner cannot renounce it."""
        if isinstance(relation, VirtualTable):
            return MAINTAIN in self.privileges_of(self.user_id, relation)
        is_implied = Change.MAINTAIN not in self.postgres.changes and self.owns(relation)
        return is_implied or MAINTAIN in self.privileges_on(relation)

    def owns(self, descriptor: Descriptor) -> bool:
        """Tell whether the role has the owner's rights on an object."""
        return acl.owns(self.snapshot, self.user_id, descriptor.owner, self.database_id)

    def session_owns(self, descriptor: Descriptor) -> bool:
        """Do as ``owns``, but ignore rights that a SECURITY DEFINER function has only lent."""
        member_id = self._session_user_id
        return self.owns(descriptor) and (
            acl.owns(self.snapshot, member_id, descriptor.owner, self.database_id)
            or self.user_id in self.settable_roles(member_id)
        )

    def has_privilege(self, relation: Relation, privileges: str) -> bool:
        """Tell whether the user has any of these privileges on the whole relation."""
        held = self.privileges_on(relation)
        return any(letter in held for letter in privileges)

    def check_privilege(self, relation: Relation, privileges: str) -> None:
        """Raise 42501 unless the user has any of ``privileges`` on the whole relation."""
        if not self.has_privilege(relation, privileges):
            raise permission_denied(relation)

    def check_system_privilege(self, relation_id: int, privileges: str) -> None:
        """Raise 42501 unless the user has any of ``privileges`` on a system table or view."""
        relation = self.virtual_tables.by_oid.get(relation_id)
        if relation is not None and not self.privileges_of(self.user_id, relation) & {*privileges}:
            kind = "view" if relation.is_view else "table"
            raise InsufficientPrivilege(f"permission denied for {kind} {relation.name}")

    def has_column_privilege(self, relation: Relation, privilege: str, position: int) -> bool:
        """Tell whether the user has a privilege on one column.

        By the relation's list or by the column's own.
        """
        if self.has_privilege(relation, privilege):
            return True
        columns = acl.columns_of(relation)
        roles = acl.roles_of(self.snapshot, self.user_id, self.database_id)
        return bool(columns) and privilege in acl.held_on_column(columns[position].acl, roles)

    def check_column_privileges(
        self, relation: Relation, privilege: str, positions: tuple[int, ...]
    ) -> None:
        """Raise 42501 unless the user has ``privilege`` on all these columns.

        () asks for the privilege on the relation or on any of its columns, as ``SELECT count(*)``
        does.
        """
        if self.has_privilege(relation, privilege):
            return
        lists = acl.column_acls(relation)
        roles = acl.roles_of(self.snapshot, self.user_id, self.database_id)
        granted = [
            privilege in acl.held_on_column(lists.get(position), roles)
            for position in positions or acl.places_of(relation)
        ]
        if not (all(granted) if positions else any(granted)):
            raise permission_denied(relation)


def permission_denied(relation: Relation) -> InsufficientPrivilege:
    """Return the error for a missing privilege on a relation."""
    return InsufficientPrivilege(f"permission denied for {relation_kind(relation)} {relation.name}")


def relation_kind(relation: Relation) -> str:
    """Return table, foreign table, view, materialized view or sequence."""
    match relation:
        case Table():
            if relation.foreign is not None:
                return "foreign table"
            return "table" if relation.stored_query is None else "materialized view"
        case View():
            return "view"
        case Sequence():
            return "sequence"


def undefined_relation(name: QualifiedName) -> UndefinedTable:
    """Return ``relation "s.t" does not exist`` at the name's place."""
    shown = f"{name.schema}.{name.name}" if name.schema else name.name
    return UndefinedTable(f'relation "{shown}" does not exist', span=name.span)
