"""pg_type, pg_enum and pg_range: built-in types, and those that users have made.

Source: PostgreSQL docs, "pg_type", "pg_enum", "pg_range".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.access_methods import METHOD_OIDS
from sql.catalog.base import SUPERUSER_ID, TypeDescriptor
from sql.catalog.descriptor import Enum
from sql.catalog.descriptors.user_types import BaseType, Domain, Multirange, Range
from sql.ddl.tables.table_settings import storage_of
from sql.functions.definitions.stored_text import stored_text, with_names
from sql.functions.naming.object_names import array_type_name
from sql.system_catalogs.producers.relations import (
    alignment_of,
    built_in_types,
    collation_of,
)
from sql.system_catalogs.producers.static import default_operator_class, static_rows
from sql.system_catalogs.registry import Record, system_table
from sql.system_catalogs.system_columns import system_tables
from sql.types.catalog import ROW_ARRAY_OFFSET, known_type
from sql.types.enums import FIRST_POSITION, GAP
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import SqlType

_FUNCTION_COLUMNS: Final = (
    "typinput",
    "typoutput",
    "typreceive",
    "typsend",
    "typanalyze",
    "typsubscript",
)
_FUNCTIONS: Final = {
    kind: dict(zip(_FUNCTION_COLUMNS, oids, strict=True))
    for kind, oids in {
        "b": (750, 751, 2400, 2401, 3816, 6179),
        "c": (2290, 2291, 2402, 2403, 0, 0),
        "e": (3506, 3507, 3532, 3533, 0, 0),
        "m": (4231, 4232, 4233, 4234, 4242, 0),
        "r": (3834, 3835, 3836, 3837, 3916, 0),
    }.items()
}
"""By typtype; "b" is for arrays."""
_MODULE_COLUMNS: Final = (*_FUNCTION_COLUMNS[:4], "typmodin")
_DOMAIN_FUNCTIONS: Final = {"typinput": 2597, "typreceive": 2598, "typsubscript": 0}
_USUAL: Final[Record] = {
    "typlen": -1,
    "typbyval": False,
    "typispreferred": False,
    "typisdefined": True,
    "typdelim": ",",
    "typrelid": 0,
    "typelem": 0,
    "typarray": 0,
    "typmodin": 0,
    "typmodout": 0,
    "typstorage": "x",
    "typnotnull": False,
    "typbasetype": 0,
    "typtypmod": -1,
    "typndims": 0,
    "typcollation": 0,
}


@system_table("pg_type")
def pg_type(view: CatalogView) -> Iterator[Record]:
    """Types; a row type or a user's is followed by that of its arrays."""
    if not view.is_part:
        yield from static_rows("pg_type")
        for system in system_tables(view.postgres):
            # Without their arrays, whose high OIDs would make tools take them for users' types.
            yield {
                **_row_type(system.oid, system.name, system.schema_id, SUPERUSER_ID),
                "typarray": 0,
            }
    for each in view.row_relations:
        yield from _with_array(_row_type(each.id, each.name, each.schema_id, each.owner))
    for descriptor in view.defined(TypeDescriptor):
        yield from _with_array(_user_type(view, descriptor))


def _named(oid: int, name: str, schema_id: int, owner: int) -> Record:
    return {**_USUAL, "oid": oid, "typname": name, "typnamespace": schema_id, "typowner": owner}


def _with_array(element: Record) -> tuple[Record, Record]:
    name = array_type_name(element["typname"])
    return element, {
        **_named(element["typarray"], name, element["typnamespace"], element["typowner"]),
        **_FUNCTIONS["b"],
        "typtype": "b",
        "typcategory": "A",
        "typdelim": element["typdelim"],
        "typelem": element["oid"],
        "typalign": "d" if element["typalign"] == "d" else "i",
        "typcollation": element["typcollation"],
    }


def _row_type(oid: int, name: str, schema_id: int, owner: int) -> Record:
    """Return the type of a relation's rows; its OID is the relation's."""
    return {
        **_named(oid, name, schema_id, owner),
        **_FUNCTIONS["c"],
        "typtype": "c",
        "typcategory": "C",
        "typrelid": oid,
        "typarray": oid + ROW_ARRAY_OFFSET,
        "typalign": "d",
    }


def _has_rights_of_range(view: CatalogView, descriptor: TypeDescriptor) -> bool:
    return isinstance(descriptor, Multirange) and Change.MULTIRANGE_RIGHTS in view.postgres.changes


def _user_type(view: CatalogView, descriptor: TypeDescriptor) -> Record:
    made = known_type(descriptor.id)
    base = view.snapshot.get(made.base.oid)
    if isinstance(base, BaseType):
        own = dict(zip(_MODULE_COLUMNS, base.function_ids, strict=False))
        functions: Record = {**dict.fromkeys(_FUNCTION_COLUMNS, 0), **own}
    else:
        functions = built_in_types().get(made.base.oid) or _FUNCTIONS[made.base.kind]
    return {
        **_named(descriptor.id, descriptor.name, descriptor.schema_id, descriptor.owner),
        **{column: functions[column] for column in _FUNCTION_COLUMNS},
        "typmodin": functions.get("typmodin", 0) if base is descriptor else 0,
        "typlen": made.length,
        "typbyval": made.length in (1, 2, 4, 8),
        "typtype": made.kind,
        "typcategory": made.category,
        "typdelim": made.delimiter,
        "typrelid": descriptor.id if made.kind == "c" else 0,
        "typarray": descriptor.array_id,
        "typalign": alignment_of(made),
        "typstorage": storage_of(made),
        "typcollation": collation_of(made),
        "typacl": None if _has_rights_of_range(view, descriptor) else view.acl(descriptor.acl),
        **(_domain(view, descriptor) if isinstance(descriptor, Domain) else {}),
    }


def _domain(view: CatalogView, domain: Domain) -> Record:
    parent = known_type(domain.base_oid)
    default = None if domain.default is None else stored_text(domain.default)
    own, changes = domain.not_null_constraint, view.postgres.changes
    # A dump must not have it twice, which 18 refuses.
    is_among_checks = own and own.is_explicit and Change.NOT_NULL_CONSTRAINTS not in changes
    return {
        **_DOMAIN_FUNCTIONS,
        "typnotnull": domain.not_null and not is_among_checks,
        "typbasetype": domain.base_oid,
        "typtypmod": domain.typmod,
        "typndims": int(parent.is_array and parent.kind != "d"),
        "typdefaultbin": default,
        "typdefault": default and with_names(view.with_default_path, default),
    }


@system_table("pg_range")
def pg_range(view: CatalogView) -> Iterator[Record]:
    """Range types."""
    yield from static_rows("pg_range")
    for each in view.defined(Range):
        subtype = known_type(each.subtype_oid)
        yield {
            "rngtypid": each.id,
            "rngsubtype": each.subtype_oid,
            "rngmultitypid": each.multirange_id,
            "rngcollation": collation_of(subtype, each.collation),
            "rngsubopc": _operator_class(subtype, each.operator_class),
            "rngcanonical": 0,
            "rngsubdiff": each.difference_oid,
        }


def _operator_class(subtype: SqlType, name: str) -> int:
    method = METHOD_OIDS["btree"]
    for row in static_rows("pg_opclass"):
        if (row["opcmethod"], row["opcname"]) == (method, name):
            return int(row["oid"])
    return default_operator_class(subtype, method)


@system_table("pg_enum")
def pg_enum(view: CatalogView) -> Iterator[Record]:
    """Labels; the first have the places 1, 2, 3, later ones some in between."""
    for enum in view.defined(Enum):
        for label in enum.labels:
            yield {
                "oid": label.id,
                "enumtypid": enum.id,
                "enumsortorder": 1 + (label.position - FIRST_POSITION) / GAP,
                "enumlabel": label.name,
            }
