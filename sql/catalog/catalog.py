"""What the binder and planner ask of a catalog: names resolved along one session's search path."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from collections.abc import Sequence as SequenceOf
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.catalog.descriptor import Descriptor, Enum, Relation, Sequence, Table, View
from sql.catalog.snapshot import CatalogSnapshot
from sql.types.base import Datum, Row, SqlType
from sql.types.catalog import RowName, name_relation
from sql.versions import PostgresVersion

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.ast.query import QualifiedName
    from sql.ast.walk import AnyNode
    from sql.catalog.base import TypeDescriptor
    from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
    from sql.types.locales.names import Locale

RowLookup = Callable[[Row], SequenceOf[Row]]


def no_rows(_context: object) -> SequenceOf[Row]:
    """Return the rows of a system table that is always empty."""
    return ()


@dataclass(frozen=True, slots=True)
class VirtualTable:
    """A system table or view computed from the catalog: pg_class, information_schema.tables...

    ``rows(context)`` returns all its rows (tuples in the order of ``columns``); ``context`` is the
    executor's ExecutionContext. They may have to be awaited: other nodes are asked for them.
    ``oid`` is PostgreSQL's where it has a fixed one.
    """

    oid: int
    schema_id: int
    name: str
    columns: tuple[tuple[str, SqlType], ...]
    rows: Callable[[object], SequenceOf[Row] | Awaitable[SequenceOf[Row]]]
    is_view: bool = False
    typmods: tuple[int, ...] = ()
    """Parallel to ``columns``, or () when none has a type modifier."""
    keys: frozenset[int] = frozenset()
    """Positions of the columns by whose values ``find`` gives rows: each has many."""
    schema_keys: frozenset[int] = frozenset()
    """Those of ``keys`` that have a schema's name or OID."""
    find: Callable[[Any, tuple[int, ...]], RowLookup] | None = None
    """``find(context, positions)(values)`` returns the rows with these values in some ``keys``."""
    gather: Callable[[Any, tuple[int, ...], list[Row]], Awaitable[RowLookup]] | None = None
    """Replaces ``find`` where other nodes are asked. It is told all values to be looked up."""
    sparse: tuple[tuple[int, Callable[[Any], SequenceOf[Row]]], ...] = ()
    """The positions of columns that are mostly NULL. Each has a ``rows`` that may omit those."""
    value_counts: Callable[[CatalogSnapshot], dict[int, float]] = lambda _: {}
    """An estimate of how many different values each of ``keys`` has."""
    row_count: Callable[[CatalogSnapshot], float] = lambda _: 100.0
    """An estimate for the planner, without making the rows."""
    unlisted: tuple[tuple[str, SqlType], ...] = ()
    """The columns of later versions. Rows have them last, and only their names find them."""
    postgres: PostgresVersion | None = None
    """The version whose columns and rows it has; None if it is the same in all."""

    def __post_init__(self) -> None:
        """Have its row type found by OID."""
        _SYSTEM_ROWS[self.oid] = name_relation(self.oid, self.name, self.name)


_SYSTEM_ROWS: Final[dict[int, RowName]] = {}

BindableRelation = Table | View | Sequence | VirtualTable


class RoutineReach(NamedTuple):
    """What a routine may do, as ``sql.planner.analysis.routine_reach`` judges it."""

    has_effects: bool
    """It may use a sequence, change a setting, write or run dynamic SQL."""
    shares_state: bool
    """It, or one of its writes, may use a sequence or change a setting."""
    sees_new_rows: bool
    """It may see the rows that its calling statement has written so far."""


class Catalog(Protocol):
    """One statement's view of the catalog in one database under one search path and role."""

    snapshot: CatalogSnapshot
    """The database's own objects, and those of no database: roles and the databases themselves."""
    all_databases: CatalogSnapshot
    """For what is about the whole cluster. Never look up a client's OID here."""
    session_id: int
    database_id: int
    database_name: str
    user_id: int
    is_replica: bool
    """Whether session_replication_role is replica: it decides which triggers and rules apply."""
    applies_policies: bool
    """Whether row_security is on; else what a policy would affect is refused."""
    restricted_kinds: frozenset[str]
    """The words of restrict_nonsystem_relation_kind."""
    reads_weakly: bool
    """Whether isn.weak is on, under which literals may have wrong check digits."""
    for_bodies: Catalog | None
    """The catalog in which functions and stored trees find their names, if that is another one."""
    postgres: PostgresVersion
    """The version of PostgreSQL that the session speaks."""

    @property
    def explicit_path(self) -> tuple[int, ...]:
        """The ids of the schemas that search_path lists, those that exist and may be used."""

    @property
    def awaits_temporary_schema(self) -> bool:
        """Whether the path begins with the temporary schema, which is not made yet."""

    @property
    def system_visibility(self) -> dict[int, bool]:
        """Whether bare names find system tables, by OID, as far as the path alone decides that."""

    def is_plainly_visible(self, oid: int) -> bool:
        """Tell quickly that a bare name finds a stored relation; False settles nothing."""

    def search_path_ids(self) -> tuple[int, ...]:
        """Return the ids of the existing schemas on the effective path.

        pg_catalog is included, first if not named.
        """

    def find_relation(self, name: QualifiedName) -> BindableRelation | None:
        """Resolve a relation name; UndefinedTable is the caller's to raise, with its span.

        Raises InvalidSchemaName (3F000) for a schema that does not exist, FeatureNotSupported
        (0A000) for ``cross-database references are not implemented``.
        """

    def relation_in(self, schema_id: int, name: str) -> BindableRelation | None:
        """Find a relation in one schema, whether it may be used or not."""

    def find_enum(self, name: str, schema: str = "") -> Enum | None:
        """Find an enum type in a schema, or along the search path."""

    def find_type(self, name: str, schema: str = "") -> TypeDescriptor | None:
        """Find a type's descriptor in a schema, or along the search path."""

    def routines_named(self, name: str) -> tuple[Routine, ...]:
        """Return users' routines of a name, of all schemas of the database."""

    def routines_reached(self, name: str, schema: str) -> tuple[Routine, ...]:
        """Return those of them that are in a schema, or for "" on the search path."""

    def inside(self, routine: Routine) -> Catalog:
        """Return the catalog as a routine's body sees it, with its role and its search path."""

    def routine_reach(self, routine_id: int) -> RoutineReach:
        """Return what a routine may do, along any search path."""

    def operators_named(self, name: str) -> tuple[UserOperator, ...]:
        """Return users' operators of a name, shells too, of all schemas of the database."""

    def default_locale(self) -> Locale:
        """Return what the database's default collation does."""

    def user_casts(self) -> tuple[UserCast, ...]:
        """Return the casts that users have made in the database."""

    def domain_check(self, domain: SqlType) -> Callable[[Any, Datum], None]:
        """Return ``check(context, value)``, which raises what a domain has against a value."""

    def printable(self, owner: Descriptor, tree: AnyNode) -> AnyNode:
        """Return a stored tree in a form whose text means the same under this search path."""

    def trees_of(self, owner: Descriptor) -> list[Node]:
        """Return a descriptor's stored expressions and statements."""

    def relation_by_id(self, relation_id: int) -> BindableRelation | None:
        """Find a relation by OID, virtual tables included."""

    def over(self, snapshot: CatalogSnapshot) -> Catalog:
        """Return the session's view of another snapshot."""

    def speaking(self, postgres: PostgresVersion) -> Catalog:
        """Return the catalog as a session of another version sees it."""

    def system_table(self, oid: int, postgres: PostgresVersion) -> VirtualTable:
        """Return a system table as a version has it."""

    def unlisted_table(self, name: str) -> VirtualTable | None:
        """Find a relation of pg_catalog that only a later version has."""

    def schema_name(self, schema_id: int) -> str:
        """Return a schema's name."""

    def creation_schema_id(self) -> int:
        """Return the first existing schema on the path.

        InvalidSchemaName (3F000) ``no schema has been selected to create in``.
        """

    def schema_id(self, name: str) -> int | None:
        """Resolve a schema name in this database."""

    def check_privilege(self, relation: Relation, privileges: str) -> None:
        """Raise InsufficientPrivilege (42501) unless the user has any of ``privileges`` on it.

        These are aclitem letters.
        """

    def has_privilege(self, relation: Relation, privileges: str) -> bool:
        """Tell whether the user has any of these privileges."""

    def has_column_privilege(self, relation: Relation, privilege: str, position: int) -> bool:
        """Tell whether the user has a privilege on one column."""

    def privileges_of(
        self, role_id: int, target: Descriptor | VirtualTable, *, grantable: bool = False
    ) -> set[str]:
        """Return the aclitem letters that a role holds on an object, or may grant.

        Role 0 is PUBLIC.
        """

    def settable_roles(self, role_id: int) -> frozenset[int]:
        """Return the roles that memberships let a role take by SET ROLE; itself included."""

    def roles_of(self, role_id: int, *, inherited: bool = True) -> frozenset[int]:
        """Return the roles whose privileges a role has, or that it belongs to; itself included."""


__all__ = ["BindableRelation", "Catalog", "Relation", "Sequence", "VirtualTable"]


def relation_oid(relation: BindableRelation) -> int:
    """Return the OID of any relation."""
    return relation.oid if isinstance(relation, VirtualTable) else relation.id
