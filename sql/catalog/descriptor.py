"""Catalog objects as immutable values, stored in the metadata group as MessagePack.

One id space serves all objects (OIDs from ``FIRST_USER_ID`` on; built-in ones are below and never
stored). A changed object is a new value with ``version`` + 1 and the same id. Types are stored by
OID, expressions as AST nodes (never as text); names in stored ASTs are schema-qualified when
stored.

Row shape: a table's row is a tuple in the order of ``columns``, dropped and hidden ones included
(their values are None once dropped). Rows written before a column was added are shorter and decode
with the column's ``missing_value``.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, ClassVar, Final, Literal, TypeGuard, Union

import msgspec

from sql.ast.ddl import ReferentialAction
from sql.ast.deparse_names import quote_identifier
from sql.ast.query import ColumnRef, Expression, Query
from sql.ast.walk import walk
from sql.catalog.base import (
    FIRST_USER_ID,
    SUPERUSER_ID,
    WHOLE,
    AclItem,
    Check,
    DatabaseObject,
    Descriptor,
    Need,
    NotNull,
    SchemaObject,
    TypeDescriptor,
    without_built_ins,
)
from sql.catalog.descriptors.collations import DEFAULT_LOCALE, Collation, user_collation_id
from sql.catalog.descriptors.foreign import (
    ForeignDataWrapper,
    ForeignServer,
    ForeignSource,
    Options,
    UserMapping,
)
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.partitions import PartitionEntry
from sql.catalog.descriptors.policies import Policy  # noqa: TC001 (decoded)
from sql.catalog.descriptors.publications import Publication, PublishedSchema, PublishedTable
from sql.catalog.descriptors.restored_statistics import RestoredRelation, RestoredStatistics  # noqa: TC001
from sql.catalog.descriptors.routines import (
    EventTrigger,
    ProceduralLanguage,
    Routine,
    UserCast,
    UserOperator,
)
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.descriptors.subscriptions import SubscribedTable, Subscription
from sql.catalog.descriptors.table_methods import TableMethod
from sql.catalog.descriptors.text_search import (
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchParser,
    TextSearchTemplate,
)
from sql.catalog.descriptors.triggers import RewriteRule, Trigger  # noqa: TC001 (decoded)
from sql.catalog.descriptors.user_types import (
    BaseType,
    Composite,
    Domain,
    Multirange,
    Range,
    RowLayout,
    stored_by,
)
from sql.catalog.operator_classes import ChosenClass
from sql.catalog.packaging.extensions import Extension
from sql.catalog.trees import read_needs, tree_needs
from sql.errors import UnsafeNewEnumValue
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import name_relation, remember_relation, type_by_oid
from sql.types.domains import type_collation
from sql.types.enums import enum_type, name_enum
from sql.types.locales.names import BUILTIN_LOCALES, PLAIN, Locale, icu_locale, libc_locale

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = ["FIRST_USER_ID", "SUPERUSER_ID", "AclItem", "Check", "Descriptor"]

PG_CATALOG_ID: Final = 11
PUBLIC_SCHEMA_ID: Final = 2200
INFORMATION_SCHEMA_ID: Final = 13200
INTERNAL_SCHEMA_ID: Final = 12900
"""nodedb's own views; unlisted in pg_catalog, for pg_dump and its like would take them for data."""
PRIMARY_INDEX_ID: Final = 1
"""Index id of a table's clustered rows; secondary indexes count from 2."""
PRIMARY_KEY_PLACE: Final = -2
"""In place of a column's position: a view depends on the table's primary key."""


SYSTEM_COLUMN_NUMBERS: Final = {
    "ctid": -1,
    "xmin": -2,
    "cmin": -3,
    "xmax": -4,
    "cmax": -5,
    "tableoid": -6,
}


class DefaultAcl(msgspec.Struct, frozen=True, array_like=True):
    """One pg_default_acl row.

    ``kind`` is r table, S sequence, f function, T type, n schema, L large object.
    ``schema_id`` 0 is any.
    """

    id: int
    database_id: int
    schema_id: int
    kind: str
    acl: tuple[AclItem, ...]


class Database(Descriptor, frozen=True, kw_only=True):
    """A database; schemas point to it."""

    NAMES: ClassVar[str] = "database"

    connection_limit: int = -1
    allow_connections: bool = True
    settings: tuple[tuple[str, str], ...] = ()
    collate: str = DEFAULT_LOCALE
    ctype: str = DEFAULT_LOCALE
    icu_name: str | None = None
    """With one, ICU is its locale provider."""
    recorded_version: str = ""
    template_mark: bool | None = None
    """What IS_TEMPLATE has said, if anything."""
    builtin_name: str = ""
    """With one, its locale provider is the builtin one."""
    icu_rules: str | None = None
    is_corrected: bool = False
    """See ``icu_locale``. It never changes, so what an earlier release has made keeps its order."""

    @property
    def locale_provider(self) -> str:
        """The name of its locale provider."""
        return "builtin" if self.builtin_name else "libc" if self.icu_name is None else "icu"

    @property
    def is_template(self) -> bool:
        """Whether anybody may copy it, and nobody drop it: at first template1 and template0."""
        return self.id in (1, 4) if self.template_mark is None else self.template_mark

    @cached_property
    def locale(self) -> Locale:
        """What its default collation does."""
        if self.builtin_name:
            return BUILTIN_LOCALES[self.builtin_name]
        if self.icu_name is not None:
            return icu_locale(self.icu_name, self.icu_rules, is_corrected=self.is_corrected)
        return libc_locale(self.collate, self.ctype) or PLAIN


class Schema(DatabaseObject, frozen=True, kw_only=True):
    """A schema (namespace) of one database."""

    NAMES: ClassVar[str] = "schema"

    has_own_home: bool = False

    @property
    def home_owner_id(self) -> int:
        """The schema or the database in whose home its new tables are."""
        return self.id if self.has_own_home else self.database_id


class LargeObject(DatabaseObject, frozen=True, kw_only=True):
    """A large object as DDL sees it; ``name`` is its OID. The catalog has only those with comments.

    There it stands for the comment alone: owner and privileges are in the object's row.
    """

    NAMES: ClassVar[str] = "large object"


class Membership(msgspec.Struct, frozen=True, array_like=True):
    """One grant of a role to the role that stores it."""

    role_id: int
    is_admin: bool = False
    grantor: int = SUPERUSER_ID
    inherits: bool | None = None
    """None follows the member's INHERIT attribute."""
    may_set: bool = True

    @property
    def is_plain(self) -> bool:
        """Whether it has nothing that PostgreSQL 16 added."""
        return self == Membership(self.role_id, self.is_admin)


class Role(Descriptor, frozen=True, kw_only=True):
    """A role. ``scram_secret`` is PostgreSQL's rolpassword text or "".

    ``member_of`` has its plain memberships, as (role id, admin option); ``memberships`` has all.
    """

    NAMES: ClassVar[str] = "role"

    superuser: bool = False
    create_db: bool = False
    create_role: bool = False
    inherit: bool = True
    login: bool = False
    replication: bool = False
    bypass_rls: bool = False
    connection_limit: int = -1
    scram_secret: str = ""
    valid_until: int | None = None
    member_of: tuple[tuple[int, bool], ...] = ()
    settings: tuple[tuple[int, str, str], ...] = ()
    """(database id or 0 for all, variable, value) of ALTER ROLE ... SET."""
    default_acls: tuple[DefaultAcl, ...] = ()
    """ALTER DEFAULT PRIVILEGES for objects that this role creates."""
    newer_memberships: tuple[Membership, ...] = ()

    @property
    def memberships(self) -> tuple[Membership, ...]:
        """The grants of other roles to this one."""
        return (*(Membership(*each) for each in self.member_of), *self.newer_memberships)

    def with_memberships(self, memberships: Iterable[Membership]) -> Role:
        """Return the role with these memberships, the plain ones as every release reads them."""
        wanted = list(memberships)
        return msgspec.structs.replace(
            self,
            member_of=tuple((each.role_id, each.is_admin) for each in wanted if each.is_plain),
            newer_memberships=tuple(each for each in wanted if not each.is_plain),
        )

    def inherits_through(self, membership: Membership) -> bool:
        """Tell whether one of its memberships gives it the other role's privileges."""
        return self.inherit if membership.inherits is None else membership.inherits


class Column(msgspec.Struct, frozen=True, array_like=True, dict=True, kw_only=True):
    """One column.

    ``position`` is its index in the row; ``number`` is pg_attribute.attnum (0 when hidden).

    ``default`` applies to INSERT; ``missing_value`` to rows older than the column. ``identity`` is
    "", "always" or "by default"; ``sequence_id`` the owned sequence. ``generated`` is the
    expression of a generated column.
    """

    name: str
    type_oid: int
    position: int
    number: int
    typmod: int = NO_TYPMOD
    not_null: bool = False
    """No row has NULL here, and plans may rely on it. Writers ask ``refuses_null``."""
    default: Expression | None = None
    generated: Expression | None = None
    identity: Literal["", "always", "by default"] = ""
    sequence_id: int = 0
    missing_value: bytes = b""
    """Value in rows older than the column: a one-column row of the row codec; b"" is NULL."""
    hidden: bool = False
    dropped: bool = False
    collation: str = ""
    comment: str = ""
    statistics_target: int = -1
    acl: tuple[AclItem, ...] | None = None
    layouts: tuple[RowLayout, ...] = ()
    """Of the composite types in its values."""
    inherited: int = 0
    """From how many parents."""
    is_local: bool = True
    """Whether the table would have it without its parents."""
    storage: str = ""
    """As pg_attribute.attstorage; "" is the type's own. With "e" or "p" nothing is compressed."""
    compression: str = ""
    """This and the options are only shown."""
    options: tuple[tuple[str, str], ...] = ()
    foreign_options: Options = ()
    """What a foreign table's wrapper is told about it."""
    is_virtual: bool = False
    """Whether it is generated when it is read. Its place in the row is then always NULL."""
    not_null_constraint: NotNull | None = None
    """None if ``not_null`` says all (``sql.catalog.listed.not_nulls``)."""

    @property
    def refuses_null(self) -> bool:
        """Whether it has a NOT NULL constraint, be it NOT VALID."""
        return self.not_null or self.not_null_constraint is not None

    @cached_property
    def type(self) -> SqlType:
        """The column's type."""
        result = type_by_oid(self.type_oid)
        assert result is not None, self.type_oid
        return result

    @cached_property
    def has_collation(self) -> bool:
        """Whether it or its domain is declared with a collation, or a field of it may be."""
        return not self.dropped and bool(
            self.collation or type_collation(self.type) or self.layouts
        )

    @property
    def stored_type(self) -> SqlType:
        """What the row codec takes it for."""
        return stored_by(self.type, self.layouts)


class IndexKey(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """One key of an index.

    A column position, or an expression (then ``position`` is -1 and ``type_oid`` set).
    """

    position: int
    expression: Expression | None = None
    type_oid: int = 0
    descending: bool = False
    nulls_first: bool = False
    collation: str = ""
    """As given, unless it is the one of the column or expression itself."""
    operator_class: str = ""
    """As given, unless it is the type's default one."""
    chosen_class: ChosenClass | None = None
    """None for the built-in classes of btree and hash, which all order alike."""
    typmod: int = NO_TYPMOD
    """Of an expression."""
    statistics_target: int = -1
    ordering: str = ""
    """The locale's order that its entries are in, with its version (``sql.types.collated``)."""
    own_collation: str = ""
    """Of an expression."""


class InputRecord(msgspec.Struct, frozen=True, array_like=True):
    """The versions of the outside inputs that keys were computed by (ADR 0164)."""

    versions: tuple[tuple[str, str], ...] = ()
    """By the labels of ``sql.catalog.key_versions.outside_inputs``."""
    is_mixed: bool = False
    """A node with other versions may have written since."""


NO_INPUTS: Final = InputRecord()
IndexState = Literal["delete_only", "write_only", "public", "invisible"]
"""The first two while it is built: writers make no entries yet, then they do; queries read none.

``invisible`` is never stored: public, but a transaction's snapshot is too old to see its entries.
"""


class Index(Descriptor, frozen=True, kw_only=True):
    """A secondary index, part of its table's descriptor.

    ``index_id`` is local to the table and part of the storage key. ``predicate`` makes it partial.
    ``primary`` marks the index of a primary key that is not the table's clustering key: it is
    deferrable, say, or does not begin with the columns of ``distribute_by``.
    """

    index_id: int
    keys: tuple[IndexKey, ...]
    unique: bool = False
    nulls_not_distinct: bool = False
    primary: bool = False
    include: tuple[int, ...] = ()
    predicate: Expression | None = None
    state: IndexState = "public"
    constraint: bool = False
    """Backs a UNIQUE, PRIMARY KEY or EXCLUDE constraint of the same name.

    pg_constraint's oid is ``constraint_id``.
    """
    constraint_id: int = 0
    deferrable: bool = False
    initially_deferred: bool = False
    is_global: bool = False
    method: str = "btree"
    options: tuple[tuple[str, str], ...] = ()
    constraint_comment: str = ""
    operators: tuple[str, ...] = ()
    """Of an exclusion constraint, one for each key."""
    parent_oid: int = 0
    """The index of the partitioned table that it is a part of."""
    key_version: int = 0
    """By whose rules all its entries were made (``sql.catalog.key_versions.key_changes``)."""
    fault: str = ""
    """Why a restore could not make its entries; it says nothing once REINDEX has."""
    without_overlaps: bool = False
    """Whether it backs a temporal key. Its ``operators`` enforce that, so it is not ``unique``."""
    follows_tenant: bool = False
    """Its unique entries lie with their rows if they have the tenant (``sql.catalog.tenants``)."""
    outside_inputs: InputRecord | None = None
    """Of its entries; None if they were never recorded."""

    @property
    def is_unbuilt(self) -> bool:
        """Tell whether it is invalid and has no entries, so that writers pass it by as well."""
        return self.state == "delete_only" and bool(self.fault)

    @property
    def is_key(self) -> bool:
        """Tell whether catalogs call it unique, as they do the index of a temporal key."""
        return self.unique or self.without_overlaps

    @property
    def keeps_periods_apart(self) -> bool:
        """Tell whether it excludes what a temporal key does, so that PERIOD may refer to it."""
        is_plain = self.predicate is None and all(key.position >= 0 for key in self.keys)
        return self.operators == period_operators(len(self.keys)) and is_plain

    @property
    def is_ordered(self) -> bool:
        """Tell whether it has one entry for a row, in the order of the keys; else see ADR 0066."""
        return self.method in ("btree", "hash")

    @cached_property
    def needs_of_keys(self) -> tuple[Need, ...]:
        """What its keys and its predicate add to the ``needs`` of its table."""
        trees, part = [key.expression for key in self.keys], self.index_id
        ids = [user_collation_id(key.collation) for key in self.keys if key.collation]
        ids += [key.chosen_class.extension_id for key in self.keys if key.chosen_class]
        named = tree_needs(self.predicate, *trees, kind="index", part=part)
        return *named, *[Need(on, "index", part) for on in ids]


def period_operators(column_count: int) -> tuple[str, ...]:
    """Return the operators by which the columns of a temporal key are compared."""
    return (*["="] * (column_count - 1), "&&")


class ForeignKey(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """A foreign key, part of the referencing table's descriptor; positions are row positions.

    ``referenced_index_id`` is the unique index (PRIMARY_INDEX_ID: the clustering key) it relies on.
    """

    id: int
    name: str
    columns: tuple[int, ...]
    referenced_table_id: int
    referenced_columns: tuple[int, ...]
    referenced_index_id: int
    on_delete: ReferentialAction = "no action"
    on_update: ReferentialAction = "no action"
    on_delete_columns: tuple[int, ...] = ()
    match_full: bool = False
    deferrable: bool = False
    initially_deferred: bool = False
    validated: bool = True
    comment: str = ""
    parent_key_id: int = 0
    """The key that it is derived from, for a partition at either end (ADR 0073)."""
    only_acts: bool = False
    """Derived for a referenced partition; one that is derived for a referencing one only checks."""
    has_period: bool = False
    """Whether its last column is a period, which the referenced rows must cover together."""
    enforced: bool = True
    """One that is not enforced is never ``validated`` either."""

    @property
    def acts(self) -> bool:
        """Whether it answers for keys that leave the referenced table."""
        return self.only_acts or not self.parent_key_id


class ColumnStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """ANALYZE's findings for one column.

    ``distinct`` is as in pg_statistic (negative: share of the rows).

    ``most_common`` are (value text, frequency), ``histogram`` value texts in order.
    """

    position: int
    null_fraction: float
    distinct: float
    average_width: int
    most_common: tuple[tuple[str, float], ...] = ()
    histogram: tuple[str, ...] = ()


class TokenStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """ANALYZE's findings for the tokens of an index's key (``sql.indexes.frequencies``).

    ``most_common`` are (token, share of the table's rows); any other token has ``other_share``.
    """

    position: int
    most_common: tuple[tuple[bytes, float], ...]
    other_share: float


class IndexStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """ANALYZE's findings for an index. A ``position`` in them is a place among its keys."""

    index_oid: int
    expressions: tuple[ColumnStatistics, ...] = ()
    tokens: tuple[TokenStatistics, ...] = ()


class TableStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """ANALYZE's findings for a table."""

    rows: int
    columns: tuple[ColumnStatistics, ...] = ()
    analyzed_at: int = 0
    is_automatic: bool = False
    """Nobody has asked for it."""
    indexes: tuple[IndexStatistics, ...] = ()


class GroupStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """ANALYZE's findings for several columns or expressions together, by their place among them.

    ``distinct`` are (places, different combinations), ``dependencies`` (places, the place they
    decide, for which share of the rows), ``most_common`` (value texts, their frequency, what it
    were if they had nothing to do with each other).
    """

    distinct: tuple[tuple[tuple[int, ...], float], ...] = ()
    dependencies: tuple[tuple[tuple[int, ...], int, float], ...] = ()
    most_common: tuple[tuple[tuple[str | None, ...], float, float], ...] = ()
    expressions: tuple[ColumnStatistics, ...] = ()


class StatisticsObject(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """What CREATE STATISTICS has made: columns in their order, then expressions.

    It is in its table's schema and belongs to its owner. ``kinds`` are letters of
    pg_statistic_ext.stxkind: d distinct combinations, f dependencies, m usual combinations.
    """

    id: int
    name: str
    keys: tuple[IndexKey, ...]
    kinds: str = ""
    target: int = -1
    comment: str = ""
    found: GroupStatistics | None = None


class StoredQuery(msgspec.Struct, frozen=True, array_like=True):
    """What makes a table a materialized view: where its rows come from; fields as in ``View``.

    Without ``is_populated`` the table is empty, and nobody may read it.
    """

    query: Query
    depends_on: tuple[tuple[int, int], ...]
    is_populated: bool


class Partitioning(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """How a partitioned table divides its rows; ``partitions`` are in the order of attachment."""

    strategy: Literal["range", "list", "hash"]
    keys: tuple[IndexKey, ...]
    partitions: tuple[PartitionEntry, ...] = ()
    detaching: PartitionEntry | None = None
    """The one that DETACH CONCURRENTLY has taken out of them, and that still names its parent."""

    def needs(self, table: Table) -> Iterator[Need]:
        """Yield what the table needs as a whole, for it cannot lose a column of its keys."""
        trees = [key.expression for key in self.keys if key.expression is not None]
        yield from tree_needs(*trees)
        yield from (Need(key.chosen_class.class_id) for key in self.keys if key.chosen_class)
        named = {n.parts[-1] for tree in trees for n in walk(tree) if isinstance(n, ColumnRef)}
        positions = {key.position for key in self.keys}
        for column in table.visible_columns:
            if column.position in positions or column.name in named:
                yield Need(column.type_oid)


class FormerRows(msgspec.Struct, frozen=True, array_like=True):
    """How the rows of a former storage differ from the table's definition, after rewrites."""

    key: tuple[tuple[int, int], ...]
    """The clustering key's positions, each with its ``key_form``; () if it cannot be searched."""
    indexes: tuple[int, ...]
    """The ``index_id`` of the indexes whose entries there still mean the same."""
    missing_values: tuple[tuple[int, bytes], ...] = ()
    generated: tuple[int, ...] = ()
    """The positions of generated columns that were computed later."""
    other_signs: tuple[int, ...] = ()
    """Those of integers that have become OIDs, or the reverse."""


class FormerStorage(msgspec.Struct, frozen=True, array_like=True):
    """Where a table's rows were until DDL copied them to ``successor_id``."""

    storage_id: int
    home: int
    distribute_by: tuple[int, ...]
    successor_id: int
    key_index_id: int = PRIMARY_INDEX_ID
    """The ``index_id`` that the primary key had, if the rows were clustered by its columns."""
    tenant_index_ids: tuple[int, ...] = ()
    """The indexes that had ``follows_tenant``."""
    rows: FormerRows | None = None
    """None if only the distribution has changed since."""
    nullable_tenant: tuple[int, ...] = ()


class Table(SchemaObject, frozen=True, kw_only=True):
    """A table. ``clustering_key`` are the row positions of the storage key, in order.

    A table without primary key has a hidden int8 column ``rowid`` to end its clustering key.
    ``primary_name`` is the primary key constraint's name, "" unless that is exactly the clustering
    key. ``storage_id`` is the number in the storage keys: TRUNCATE gives the table a new one.
    """

    NAMES: ClassVar[str] = "relation"

    storage_id: int
    columns: tuple[Column, ...]
    clustering_key: tuple[int, ...]
    primary_name: str = ""
    primary_id: int = 0
    """OID of the primary key's index in pg_class (its constraint's is primary_id + 1)."""
    indexes: tuple[Index, ...] = ()
    checks: tuple[Check, ...] = ()
    foreign_keys: tuple[ForeignKey, ...] = ()
    referenced_by: tuple[int, ...] = ()
    """Ids of tables with a foreign key to this one (itself included)."""
    next_index_id: int = 2
    distribute_by: tuple[int, ...] = ()
    """Row positions whose encoding chooses the vshard: a prefix of the clustering key.

    () means all of it.
    """
    options: tuple[tuple[str, str], ...] = ()
    statistics: TableStatistics | None = None
    temporary_session: int = 0
    primary_include: tuple[int, ...] = ()
    """Row positions of the primary key's INCLUDE columns."""
    primary_comment: str = ""
    on_commit: Literal["", "delete rows", "drop"] = ""
    """What COMMIT does to a temporary table."""
    primary_constraint_comment: str = ""
    """The constraint's own; ``primary_comment`` is its index's."""
    stored_query: StoredQuery | None = None
    """Of a materialized view: nothing but REFRESH writes its rows."""
    statistics_objects: tuple[StatisticsObject, ...] = ()
    triggers: tuple[Trigger, ...] = ()
    rules: tuple[RewriteRule, ...] = ()
    disabled_keys: tuple[int, ...] = ()
    """Ids of foreign keys whose checks and actions on this table DISABLE TRIGGER ALL has ended."""
    of_type: int = 0
    """The composite type of CREATE TABLE ... OF."""
    parent_ids: tuple[int, ...] = ()
    """The tables that it inherits from, in order, or the one that it is a partition of."""
    inheritor_ids: tuple[int, ...] = ()
    """The tables that name it in INHERITS."""
    is_partition: bool = False
    partitioning: Partitioning | None = None
    """Of a partitioned table, which has no rows of its own."""
    primary_parent_oid: int = 0
    """As ``Index.parent_oid``, of the clustering primary key."""
    unlogged: bool = False
    """Its changes are in no publication; its rows are as durable as any."""
    replica_identity: str = "d"
    """As pg_class.relreplident; with "i", ``replica_index`` is the OID of the index."""
    replica_index: int = 0
    clustered_index: int = 0
    """The OID of the index of CLUSTER ON."""
    has_row_security: bool = False
    forces_row_security: bool = False
    """Whether its policies bind its owner too."""
    policies: tuple[Policy, ...] = ()
    system_acls: tuple[tuple[int, tuple[AclItem, ...]], ...] = ()
    """Privileges on system columns, by their numbers."""
    foreign: ForeignSource | None = None
    """Of a foreign table, which stores no rows and has neither keys nor indexes."""
    method_id: int = 0
    """The access method that it names; 0 is the heap, or none for a partitioned table."""
    home: int = 0
    """The vshard that has all keys of its storage; 0 if they are hashed over all vshards.

    A storage keeps its distribution for good, so this changes only together with ``storage_id``
    (PROTOCOL rule 88).
    """
    has_fixed_distribution: bool = False
    """A user has chosen its distribution, so the cluster does not hash it when it grows."""
    former_storages: tuple[FormerStorage, ...] = ()
    """Those that older snapshots may still read, the oldest first (ADR 0111)."""
    next_storage_id: int = 0
    """The storage that is being filled, or was left unfinished (ADR 0143)."""
    restored: RestoredStatistics | None = None
    key_version: int = 0
    """By whose rules its rows were checked, generated and placed (ADR 0134)."""
    next_has_other_rows: bool = False
    """The next storage is that of a rewrite or a refresh, not of a change of distribution."""
    is_replicated: bool = False
    """Its rows are at home, and every process may read them from a copy."""
    next_has_other_keys: bool = False
    """The next storage has the same rows under another clustering key."""
    primary_options: tuple[tuple[str, str], ...] = ()
    """As ``Index.options``, of the clustering primary key."""
    outside_inputs: InputRecord | None = None
    """Of its checks, generated columns and partition key; None if they were never recorded."""
    nullable_tenant: tuple[int, ...] = ()
    """Those of ``distribute_by`` that may be NULL in this storage's keys (ADR 0183)."""

    @property
    def next_is_no_copy(self) -> bool:
        """Whether a restore cannot take its present storage for the next one (rule 139)."""
        return self.next_has_other_rows or self.next_has_other_keys

    @property
    def statistics_basis(self) -> int:
        """What changes when ANALYZE has counted its rows, or it is emptied."""
        return self.storage_id if self.statistics is None else self.statistics.analyzed_at

    @property
    def restored_relations(self) -> dict[int, RestoredRelation]:
        """The restored statistics that still hold, by ``index_id``."""
        if self.restored is None or self.restored.basis != self.statistics_basis:
            return {}
        return {each.index_id: each for each in self.restored.relations}

    @property
    def side_storage_ids(self) -> tuple[int, ...]:
        """The storages that it keeps besides ``storage_id``."""
        former = tuple(each.storage_id for each in self.former_storages)
        return (*former, self.next_storage_id) if self.next_storage_id else former

    def without_side_storages(self) -> Table:
        """Return it as a copy or a backup has it."""
        return msgspec.structs.replace(self.without_next_storage(), former_storages=())

    def without_next_storage(self) -> Table:
        """Return it as it is when no storage is being filled."""
        return msgspec.structs.replace(
            self, next_storage_id=0, next_has_other_rows=False, next_has_other_keys=False
        )

    def stored_in(self, home: int) -> Table:
        """Return it as a copy with another home. Only the distribution that it had stays fixed."""
        is_fixed = self.has_fixed_distribution and bool(home) == bool(self.home)
        return msgspec.structs.replace(
            self,
            home=home,
            has_fixed_distribution=is_fixed,
            is_replicated=self.is_replicated and bool(home),
        )

    def introduce(self) -> None:
        """Have its row type found by OID."""
        self._keep(remember_relation(self.id, self.name, quote_identifier(self.name)))

    def publish(self) -> None:
        """Have messages name its row type as the relation now is."""
        name_relation(self.id, self.name, quote_identifier(self.name))

    @cached_property
    def visible_columns(self) -> tuple[Column, ...]:
        """Columns that ``SELECT *`` sees, in order."""
        return tuple(c for c in self.columns if not c.hidden and not c.dropped)

    @cached_property
    def virtual_columns(self) -> tuple[Column, ...]:
        """The generated columns that are computed when they are read."""
        return tuple(c for c in self.columns if c.is_virtual and c.generated is not None)

    @cached_property
    def child_ids(self) -> tuple[int, ...]:
        """Its partitions or child tables. Their columns match its own by name, not by position."""
        if self.partitioning is None:
            return self.inheritor_ids
        return tuple(each.table_id for each in self.partitioning.partitions)

    @cached_property
    def has_unordered_indexes(self) -> bool:
        """Whether one of its indexes is neither btree nor hash."""
        return not all(index.is_ordered for index in self.indexes)

    @cached_property
    def column_by_name(self) -> dict[str, Column]:
        """Live, visible columns by name."""
        return {c.name: c for c in self.visible_columns}

    def needs(self) -> Iterator[Need]:
        """Yield what its parts need, foreign keys aside; a materialized view needs as a whole."""
        return self._needs_with(self._needs_of_rows())

    @cached_property
    def needed(self) -> tuple[Need, ...]:
        """Its ``needs``, for which a new index or key does not search all columns again."""
        basis = self.columns, self.checks
        of_rows = self.lasting("needs", basis, lambda: without_built_ins(self._needs_of_rows()))
        return without_built_ins(self._needs_with(of_rows))

    def _needs_of_rows(self) -> Iterator[Need]:
        for column in self.visible_columns:
            yield Need(column.type_oid, "column", column.position)
            if column.collation:
                yield Need(user_collation_id(column.collation), "column", column.position)
            if column.generated is not None:
                yield from tree_needs(column.generated, kind="column", part=column.position)
            if column.default is not None:
                yield from tree_needs(column.default, kind="default", part=column.position)
        for check in self.checks:
            yield from tree_needs(check.expression, kind="constraint", part=check.id)

    def _needs_with(self, of_rows: Iterable[Need]) -> Iterator[Need]:
        yield Need(self.of_type)
        yield Need(self.method_id)
        if self.foreign is not None:
            yield Need(self.foreign.server_id)
        for key in () if self.partitioning is None else self.partitioning.keys:
            yield Need(user_collation_id(key.collation))
        if self.partitioning is not None:
            yield from self.partitioning.needs(self)
        yield from (Need(on, column=WHOLE, automatic=self.is_partition) for on in self.parent_ids)
        if self.stored_query is not None:
            yield from read_needs(self.stored_query.depends_on)
            yield from tree_needs(self.stored_query.query)
            yield from (Need(column.type_oid) for column in self.visible_columns)
        yield from of_rows
        for index in self.indexes:
            yield from index.needs_of_keys
        for each in self.statistics_objects:
            trees = (key.expression for key in each.keys)
            yield from tree_needs(*trees, kind="statistics", part=each.id)
        for policy in sorted(self.policies, key=lambda each: each.id):
            yield from policy.needs()
        yield from _needs_of_programs(self)


def user_type_id(type_oid: int) -> int:
    """Return the id of the descriptor behind a type or the type of its arrays; 0: built in."""
    found = type_by_oid(type_oid) if type_oid >= FIRST_USER_ID else None
    return 0 if found is None else found.descriptor_id


class ViewColumn(msgspec.Struct, frozen=True, array_like=True):
    """A view's output column."""

    name: str
    type_oid: int
    typmod: int = NO_TYPMOD
    comment: str = ""
    default: Expression | None = None
    """What INSERT through the view stores instead of the table's default."""
    acl: tuple[AclItem, ...] | None = None
    collation: str = ""


class View(SchemaObject, frozen=True, kw_only=True):
    """A view: a qualified query (TableRef.relation_id set).

    ``depends_on``: (relation id, column position, or -1 or ``PRIMARY_KEY_PLACE``).
    """

    NAMES: ClassVar[str] = "relation"

    columns: tuple[ViewColumn, ...]
    query: Query
    depends_on: tuple[tuple[int, int], ...] = ()
    check_option: str = ""
    options: tuple[tuple[str, str], ...] = ()
    temporary_session: int = 0
    triggers: tuple[Trigger, ...] = ()
    rules: tuple[RewriteRule, ...] = ()

    def introduce(self) -> None:
        """Have its row type found by OID."""
        self._keep(remember_relation(self.id, self.name, quote_identifier(self.name)))

    def publish(self) -> None:
        """Have messages name its row type as the relation now is."""
        name_relation(self.id, self.name, quote_identifier(self.name))

    @property
    def reads_as(self) -> int:
        """The role whose privileges its query needs; 0 is the user's, WITH (security_invoker)."""
        invoker = dict(self.options).get("security_invoker", "").lower()
        return 0 if invoker in ("true", "on", "yes", "1") else self.owner

    def needs(self) -> Iterator[Need]:
        """Yield what its query, its defaults, its triggers and its rules need."""
        yield from read_needs(self.depends_on)
        yield from tree_needs(self.query)
        for position, column in enumerate(self.columns):
            yield Need(column.type_oid)
            yield Need(user_collation_id(column.collation))
            yield from tree_needs(column.default, kind="default", part=position)
        yield from _needs_of_programs(self)


def _needs_of_programs(relation: Table | View) -> Iterator[Need]:
    for trigger in relation.triggers:
        yield Need(trigger.function_id, "trigger", trigger.id)
        if trigger.referenced_table_id:
            yield Need(trigger.referenced_table_id, "trigger", trigger.id, WHOLE, automatic=True)
        yield from tree_needs(trigger.condition, kind="trigger", part=trigger.id)
        nodes = () if trigger.condition is None else walk(trigger.condition)
        named = {node.parts[-1] for node in nodes if isinstance(node, ColumnRef)}
        for position, name in enumerate(column.name for column in relation.columns):
            if position in trigger.columns or name in named:
                yield Need(relation.id, "trigger", trigger.id, position)
    for rule in relation.rules:
        yield from read_needs(rule.depends_on, "rule", rule.id)
        yield from tree_needs(rule.condition, *rule.actions, kind="rule", part=rule.id)


class Sequence(SchemaObject, frozen=True, kw_only=True):
    """A sequence's definition; its running value lives in the data group."""

    NAMES: ClassVar[str] = "relation"

    type_oid: int
    start: int
    increment: int
    min_value: int
    max_value: int
    cache: int = 1
    cycle: bool = False
    owned_by: tuple[int, int] | None = None
    """(table id, column position) for serial and identity columns."""
    identity: bool = False
    storage_id: int = 0
    temporary_session: int = 0
    unlogged: bool = False
    home: int = 0
    """The vshard whose leader hands out its values in a cluster; 0: the metadata leader does.

    Once committed, this changes only together with ``storage_id``.
    """

    def needs(self) -> Iterator[Need]:
        """Yield the column that it belongs to."""
        if self.owned_by is not None:
            yield Need(self.owned_by[0], column=self.owned_by[1], automatic=True)


class EnumLabel(msgspec.Struct, frozen=True, array_like=True):
    """One label: its OID in pg_enum, its name, and the value that rows hold for it."""

    id: int
    name: str
    position: int
    is_new: bool = False
    """Whether ALTER TYPE ... ADD VALUE has made it in a transaction that is not committed."""


class Enum(TypeDescriptor, frozen=True, kw_only=True):
    """An enum type. ``labels`` are in order."""

    labels: tuple[EnumLabel, ...] = ()

    def introduce(self) -> None:
        """Make the type known to the process."""
        self._keep(enum_type(self.id, self.array_id, self.name, self.name_of.items()))

    def publish(self) -> None:
        """Have messages and statistics name the type and its labels as they now are."""
        sql_type = enum_type(self.id, self.array_id, self.name, ())
        name_enum(sql_type, self.name)
        sql_type.labels.update(self.name_of)

    def committed(self) -> Enum:
        """Return the type as it is for everybody once its transaction has committed."""
        if not self._new_labels:
            return self
        labels = tuple(msgspec.structs.replace(label, is_new=False) for label in self.labels)
        return msgspec.structs.replace(self, labels=labels)

    def checked(self, label: EnumLabel) -> int:
        """Return a label's position; UnsafeNewEnumValue (55P04) for one that is new."""
        if label.is_new:
            raise UnsafeNewEnumValue(
                f'unsafe use of new value "{label.name}" of enum type {self.name}',
                hint="New enum values must be committed before they can be used.",
            )
        return label.position

    def position(self, name: str) -> int | None:
        """Return the position of a label to use, None if there is none; 55P04."""
        if name in self._new_labels:
            self.checked(self._new_labels[name])
        return self.position_of.get(name)

    @cached_property
    def _new_labels(self) -> dict[str, EnumLabel]:
        return {label.name: label for label in self.labels if label.is_new}

    @cached_property
    def name_of(self) -> dict[int, str]:
        """Labels by position."""
        return {label.position: label.name for label in self.labels}

    @cached_property
    def position_of(self) -> dict[str, int]:
        """Positions by label."""
        return {label.name: label.position for label in self.labels}


Relation = Union[Table, View, Sequence]


def is_materialized(relation: object) -> TypeGuard[Table]:
    """Tell whether a relation is a materialized view."""
    return isinstance(relation, Table) and relation.stored_query is not None


def is_foreign(relation: object) -> TypeGuard[Table]:
    """Tell whether a relation is a foreign table."""
    return isinstance(relation, Table) and relation.foreign is not None


def is_plain_table(relation: object) -> TypeGuard[Table]:
    """Tell whether a relation is a table, and no materialized view."""
    return isinstance(relation, Table) and relation.stored_query is None


AnyDescriptor = Union[
    Database,
    Schema,
    Role,
    Table,
    View,
    Sequence,
    Enum,
    Domain,
    Composite,
    Range,
    Multirange,
    Routine,
    UserOperator,
    UserCast,
    HashClass,
    TableMethod,
    EventTrigger,
    Publication,
    PublishedSchema,
    PublishedTable,
    Subscription,
    SubscribedTable,
    ProceduralLanguage,
    CronSchedule,
    LargeObject,
    Extension,
    BaseType,
    TextSearchConfiguration,
    TextSearchDictionary,
    TextSearchParser,
    TextSearchTemplate,
    Collation,
    ForeignDataWrapper,
    ForeignServer,
    UserMapping,
]
