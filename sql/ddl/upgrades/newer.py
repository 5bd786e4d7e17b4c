"""Definitions that older releases cannot read: a cluster being upgraded must not get them yet."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.ast.query import Collate, CommonTable, Merge, MergeWhen, RowAlias
from sql.ast.walk import walk
from sql.catalog.descriptor import Database, Enum, IndexKey, Role, Schema, Sequence, Table, View
from sql.catalog.descriptors.collations import BYTE_ORDER_REFERENCES, DEFAULT_LOCALE, Collation
from sql.catalog.descriptors.foreign import ForeignDataWrapper
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.publications import Publication
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.descriptors.table_methods import TableMethod
from sql.catalog.descriptors.text_search import TextSearchObject
from sql.catalog.descriptors.user_types import BaseType, Domain
from sql.catalog.keys import has_rowid
from sql.catalog.large_objects import STORE_SCHEMA
from sql.catalog.listed.not_nulls import has_stored_not_nulls
from sql.catalog.lookup.standard_domains import standard_domain_with
from sql.catalog.packaging.extensions import Extension
from sql.catalog.replication.replication_store import REPLICATION_SCHEMA
from sql.types import catalog as types

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.catalog.descriptor import AnyDescriptor

_OLDER_COLLATIONS: Final = (
    "",
    "default",
    "C",
    "POSIX",
    "C.UTF-8",
    "C.utf8",
    "ucs_basic",
    *BYTE_ORDER_REFERENCES,
)
_OLDER_KINDS: Final = (Database, Schema, Role, Table, View, Sequence, Enum)
_TOOL_KINDS: Final[dict[type, str]] = {
    Publication: "a publication",
    TableMethod: "an access method",
    ForeignDataWrapper: "a foreign-data wrapper",
}
_NEW_TYPES: Final = (
    types.BIT,
    types.VARBIT,
    types.INET,
    types.CIDR,
    types.MACADDR,
    types.MACADDR8,
    types.MONEY,
    types.JSONPATH,
    *types.RANGE_TYPES,
    *types.MULTIRANGE_TYPES,
)
_NAMES: Final = {
    one.oid: one.display_name
    for sql_type in _NEW_TYPES
    for one in (sql_type, sql_type.array)
    if one is not None
}
_SEARCH_TYPES: Final = (
    *types.GEOMETRIC_TYPES,
    *(types.TSVECTOR, types.TSQUERY, types.REGCONFIG, types.REGDICTIONARY),
)
_SEARCH_TYPE_NAMES: Final = {
    one.oid: one.display_name
    for sql_type in _SEARCH_TYPES
    for one in (sql_type, sql_type.array)
    if one is not None
}
_TABLE_TYPE_NAMES: Final = {
    one.oid: one.display_name
    for sql_type in (types.XML, types.TXID_SNAPSHOT, types.PG_SNAPSHOT, *types.SUMMARY_TYPES)
    for one in (sql_type, sql_type.array)
    if one is not None
}


def newer_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.MORE_TYPES``, "" if nothing does."""
    if isinstance(descriptor, Enum):
        return "an enum type"
    if isinstance(descriptor, Table) and descriptor.stored_query is not None:
        return "a materialized view"
    if isinstance(descriptor, Table | View):
        for column in descriptor.columns:
            if column.type_oid in _NAMES:
                return f"type {_NAMES[column.type_oid]}"
    return ""


def search_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.SEARCH``, "" if nothing does."""
    if isinstance(descriptor, BaseType) or (isinstance(descriptor, Routine) and descriptor.library):
        return "an extension's module"
    if isinstance(descriptor, Table) and any(index.operators for index in descriptor.indexes):
        return "an exclusion constraint"
    if isinstance(descriptor, Extension) and descriptor.home_id:
        return f'extension "{descriptor.name}"'
    if isinstance(descriptor, Table) and descriptor.has_unordered_indexes:
        return "an index other than btree and hash"
    if isinstance(descriptor, TextSearchObject):
        return f"a {descriptor.NAMES}"
    for need in () if descriptor is None else descriptor.needs():
        if need.on in _SEARCH_TYPE_NAMES:
            return f"type {_SEARCH_TYPE_NAMES[need.on]}"
    return ""


def table_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.TABLE_KINDS``, "" if nothing does."""
    if isinstance(descriptor, Table) and descriptor.partitioning is not None:
        return "a partitioned table"
    if isinstance(descriptor, Table) and descriptor.parent_ids:
        return "table inheritance"
    if isinstance(descriptor, HashClass):
        return "an operator class"
    if isinstance(descriptor, Table) and (
        descriptor.has_row_security or descriptor.forces_row_security or descriptor.policies
    ):
        return "row security"
    if isinstance(descriptor, Table) and descriptor.system_acls:
        return "a privilege on a system column"
    for need in () if descriptor is None else descriptor.needs():
        if need.on in _TABLE_TYPE_NAMES:
            return f"type {_TABLE_TYPE_NAMES[need.on]}"
    return "a collation other than C" if _has_locale(descriptor) else ""


def tool_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.TOOL_OBJECTS``, "" if nothing does."""
    if isinstance(descriptor, Schema) and descriptor.name == STORE_SCHEMA:
        return "a large object"
    if isinstance(descriptor, Database) and descriptor.template_mark is not None:
        return "IS_TEMPLATE"
    return "" if descriptor is None else _TOOL_KINDS.get(type(descriptor), "")


def stream_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.SUBSCRIPTIONS``, "" if nothing does."""
    if isinstance(descriptor, Schema) and descriptor.name == REPLICATION_SCHEMA:
        return "a replication origin"
    return "a subscription" if isinstance(descriptor, Subscription) else ""


def tenant_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.TENANTS``, "" if nothing does."""
    if not isinstance(descriptor, Table):
        return ""
    is_reclustered = descriptor.distribute_by and has_rowid(descriptor)
    if is_reclustered or any(index.follows_tenant for index in descriptor.indexes):
        return "a table that is sharded by tenant"
    return "a replicated table" if descriptor.is_replicated else ""


def constraint_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in columns and constraints needs ``features.SQL_18``, "" if nothing does."""
    if isinstance(descriptor, Table | Domain) and has_stored_not_nulls(descriptor):
        return "a NOT NULL constraint with a name or an attribute"
    if not isinstance(descriptor, Table):
        return ""
    keys = descriptor.foreign_keys
    if not (all(each.enforced for each in descriptor.checks) and all(k.enforced for k in keys)):
        return "a NOT ENFORCED constraint"
    if descriptor.partitioning is not None and not all(key.validated for key in keys):
        return "a NOT VALID foreign key on a partitioned table"
    indexes = descriptor.indexes
    if any(each.without_overlaps for each in indexes) or any(key.has_period for key in keys):
        return "a temporal key"
    if descriptor.partitioning is not None and any(each.operators for each in indexes):
        return "an exclusion constraint on a partitioned table"
    return "a virtual generated column" if descriptor.virtual_columns else ""


def tailoring_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a locale needs ``features.CORRECTED_COLLATIONS``, "" if nothing does."""
    if not isinstance(descriptor, Collation | Database):
        return ""
    if descriptor.icu_rules is not None:
        return "a locale with ICU rules"
    return f'this order of ICU locale "{descriptor.icu_name}"' if descriptor.is_corrected else ""


def standard_domain_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.STANDARD_DOMAINS``, "" if nothing does."""
    for need in () if descriptor is None else descriptor.needs():
        if (domain := standard_domain_with(need.on)) is not None:
            return f"type {domain.type.display_name}"
    return ""


def write_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a rule or a routine's body needs ``features.SQL_18``, "" if nothing does."""
    statements: list[Node] = []
    if isinstance(descriptor, Table | View):
        statements += (action for rule in descriptor.rules for action in rule.actions)
    elif isinstance(descriptor, Routine) and descriptor.standard_body is not None:
        statements += descriptor.standard_body.statements
    for node in (node for statement in statements for node in walk(statement)):
        match node:
            case RowAlias():
                return "OLD or NEW in RETURNING"
            case MergeWhen(is_by_source=True):
                return "WHEN NOT MATCHED BY SOURCE"
            case Merge(returning=[_, *_]) | CommonTable(statement=Merge()):
                return "MERGE with RETURNING or in WITH"
            case _:
                pass
    return ""


def _has_locale(part: object) -> bool:
    """Tell whether a definition, or a part of one, has a collation that older nodes lack."""
    match part:
        case Collation():
            return True
        case Database():
            return (part.collate, part.ctype, part.icu_name) != (*[DEFAULT_LOCALE] * 2, None)
        case Collate() if part.collation_id or part.collation[-1].endswith("-x-icu"):
            return True
        case msgspec.Struct():
            own = getattr(part, "collation", "")
            is_new = isinstance(own, str) and own not in _OLDER_COLLATIONS
            is_new |= isinstance(part, IndexKey) and bool(part.ordering)
            return is_new or any(map(_has_locale, msgspec.structs.astuple(part)))
        case tuple():
            return any(map(_has_locale, part))
        case _:
            return False


def program_feature(descriptor: AnyDescriptor | None) -> str:
    """Name what in a definition needs ``features.PROGRAMS``, "" if nothing does.

    What uses a routine or a new kind of type is no matter: that cannot be there yet.
    """
    if descriptor is not None and not isinstance(descriptor, _OLDER_KINDS):
        return f"{'an' if descriptor.NAMES[0] in 'aeiou' else 'a'} {descriptor.NAMES}"
    if not isinstance(descriptor, Table | View):
        return ""
    if descriptor.triggers or descriptor.rules:
        return "a trigger" if descriptor.triggers else "a rule"
    if isinstance(descriptor, Table) and descriptor.disabled_keys:
        return "a disabled foreign key"
    for need in descriptor.needs():
        found = types.type_by_oid(need.on) if need.column is None else None
        if found is not None and (found.element or found).kind == "c":
            return "a row type"
        if found is not None and (found.element or found) is types.REFCURSOR:
            return "type refcursor"
    return ""
