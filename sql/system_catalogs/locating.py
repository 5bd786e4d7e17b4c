"""From a value in a system table's column to the subjects that rows with it may be about.

An OID leads to its subjects directly. A name is looked up in the schema that the query names, or
else in each one. A schema alone leads to all that is in it. Naming too many subjects is harmless.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.access.acl import column_acls
from sql.catalog.base import Descriptor
from sql.catalog.descriptor import Sequence, Table, View
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Multirange
from sql.catalog.listed.listed_parts import owner_of_listed
from sql.catalog.listed.system_oids import MADE_UP_OID_MIN
from sql.catalog.packaging.extensions import Extension
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from sql.catalog.snapshot import CatalogSnapshot
    from sql.system_catalogs.catalog_view import CatalogView

    ByOid = Callable[[CatalogView, int], Iterable[Descriptor] | None]
    """Returns None where any subject may have rows with the OID."""
    ByName = Callable[[CatalogSnapshot, int, str], Iterable[Descriptor | None]]

_UNCUT_BYTES_MAX: Final = 59
"""A name is cut to 63 bytes, between characters of up to four."""


class Naming(NamedTuple):
    """The column that has a schema's name or OID, and those that have names in that schema."""

    schema: str
    names: Mapping[str, ByName] = {}
    widen: Callable[[CatalogView, Iterable[Descriptor]], Iterable[Descriptor]] | None = None
    """Adds the subjects that may have rows under the schema and the name of others."""


def _with_referring(view: CatalogView, subjects: Iterable[Descriptor]) -> Iterator[Descriptor]:
    """Yield subjects, and the tables whose foreign keys refer to them."""
    for subject in subjects:
        yield subject
        if isinstance(subject, Table):
            yield from filter(None, map(view.snapshot.table, subject.referenced_by))


def _with_multiranges(view: CatalogView, subjects: Iterable[Descriptor]) -> Iterable[Descriptor]:
    """Add all multiranges: their constructors are in the schemas of their ranges."""
    return *subjects, *filter(view.has, view.snapshot.all(Multirange))


def _by_oid(view: CatalogView, oid: int) -> Iterator[Descriptor]:
    """Yield what has an OID, or brings the type or the index that has it."""
    found = view.snapshot.defining(oid % ROW_ARRAY_OFFSET)
    if found is None and (place := view.snapshot.index_by_id(oid)):
        found = place.table
    if found is not None and view.has(found):
        yield found


def _by_part(view: CatalogView, oid: int) -> Iterator[Descriptor]:
    """Yield what has an OID, or any part with it."""
    yield from _by_oid(view, oid)
    owner = owner_of_listed(view.snapshot, oid)
    if owner is not None and view.has(owner):
        yield owner


def _by_optional_oid(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what has an OID; None for 0, which many rows have."""
    return list(_by_oid(view, oid)) if oid else None


def _by_dependent(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what has an OID or a part with it; None for a made-up OID."""
    extensions = filter(view.has, view.snapshot.all(Extension))  # They list their members.
    return None if oid >= MADE_UP_OID_MIN else [*_by_part(view, oid), *extensions]


def _by_reference(view: CatalogView, oid: int) -> list[Descriptor] | None:
    """Return what may depend on an OID; None where it is not that of a subject."""
    found = list(_by_part(view, oid))
    for subject in tuple(found):
        if not isinstance(subject, Table | View | Sequence) or oid >= MADE_UP_OID_MIN:
            return None
        found += filter(view.has, view.snapshot.users(subject.id, Descriptor))
        if isinstance(subject, Table):
            found += filter(None, map(view.snapshot.table, subject.referenced_by))
    return found or None


def _by_target(view: CatalogView, oid: int) -> Iterator[Descriptor] | None:
    """Return the table that has an OID or an index with it, and those that refer to that."""
    return _with_referring(view, _by_oid(view, oid)) if oid else None


def _by_parent(view: CatalogView, oid: int) -> Iterator[Descriptor]:
    """Yield the table that has an OID or an index with it, and its children."""
    for parent in _by_oid(view, oid):
        if isinstance(parent, Table):
            yield parent
            yield from filter(None, map(view.snapshot.table, parent.child_ids))


def _relation(snapshot: CatalogSnapshot, schema_id: int, name: str) -> Iterator[Descriptor | None]:
    yield snapshot.relation(schema_id, name)


def _anything(snapshot: CatalogSnapshot, schema_id: int, name: str) -> Iterator[Descriptor | None]:
    """Yield the type or the relation of a name, or the table with such an index."""
    yield snapshot.user_type(schema_id, name)
    yield snapshot.relation(schema_id, name)
    if place := snapshot.index(schema_id, name):
        yield place.table


def _type(snapshot: CatalogSnapshot, schema_id: int, name: str) -> Iterator[Descriptor | None]:
    """Yield what brings a type of a name; everything where that of an array may have been cut."""
    yield from _anything(snapshot, schema_id, name)
    if name.startswith("_"):
        yield from _anything(snapshot, schema_id, name[1:])
        if len(name.encode()) > _UNCUT_BYTES_MAX:
            yield from snapshot.children(schema_id)


def _routine(snapshot: CatalogSnapshot, schema_id: int, name: str) -> Iterator[Descriptor | None]:
    """Yield the routines of a name, and the type whose constructors have it."""
    yield from snapshot.named(Routine, schema_id, name)
    yield snapshot.user_type(schema_id, name)


def counted_subjects(view: CatalogView, wanted: Mapping[str, Any]) -> Iterable[Descriptor]:
    """Return what a statistics view's rows with values in some ``COUNTED_KEYS`` may be about."""
    if (oid := wanted.get("relid", wanted.get("indexrelid"))) is not None:
        return _by_oid(view, oid)
    schema_ids: Iterable[int] = view.schema_names
    if "schemaname" in wanted:
        schema_ids = filter(None, [view.schema_ids.get(wanted["schemaname"])])
    if (name := wanted.get("relname", wanted.get("indexrelname"))) is None:
        return (each for at in schema_ids for each in view.snapshot.children(at))
    return (each for at in schema_ids for each in _anything(view.snapshot, at, name) if each)


def _standard(views: str, *namings: Naming) -> dict[str, tuple[Naming, ...]]:
    return {f"information_schema.{name}": namings for name in views.split()}


def _prefixed(prefix: str, locate: ByName = _relation) -> Naming:
    return Naming(f"{prefix}_schema", {f"{prefix}_name": locate})


COUNTED_KEYS: Final = ("relid", "indexrelid", "schemaname", "relname", "indexrelname")
SPARSE: Final[dict[str, dict[str, Callable[[Descriptor], object]]]] = {
    "pg_attribute": {"attacl": column_acls},
}
"""Columns that are NULL except in the rows about the subjects that pass a test."""
BY_OID: Final[dict[str, dict[str, ByOid]]] = {
    "pg_attrdef": {"adrelid": _by_oid},
    "pg_attribute": {"attrelid": _by_oid},
    "pg_class": {"oid": _by_oid, "reltype": _by_optional_oid},
    "pg_constraint": {
        "oid": _by_part,
        "conrelid": _by_optional_oid,
        "contypid": _by_optional_oid,
        "confrelid": _by_target,
        "conindid": _by_target,
    },
    "pg_depend": {"objid": _by_dependent, "refobjid": _by_reference},
    "pg_description": {"objoid": _by_part},
    "pg_enum": {"enumtypid": _by_oid},
    "pg_foreign_table": {"ftrelid": _by_oid},
    "pg_index": {"indexrelid": _by_oid, "indrelid": _by_oid},
    "pg_inherits": {"inhrelid": _by_oid, "inhparent": _by_parent},
    "pg_partitioned_table": {"partrelid": _by_oid},
    "pg_policy": {"oid": _by_part, "polrelid": _by_oid},
    "pg_proc": {"oid": _by_part},
    "pg_rewrite": {"ev_class": _by_oid},
    "pg_sequence": {"seqrelid": _by_oid},
    "pg_statistic_ext": {"oid": _by_part, "stxrelid": _by_oid},
    "pg_trigger": {"oid": _by_dependent, "tgrelid": _by_oid},
    "pg_type": {"oid": _by_oid, "typrelid": _by_optional_oid, "typarray": _by_optional_oid},
}
_TABLE: Final = _prefixed("table")
_CONSTRAINT: Final = Naming("constraint_schema")
_SPECIFIC: Final = Naming("specific_schema", widen=_with_multiranges)
BY_NAME: Final[dict[str, tuple[Naming, ...]]] = {
    "pg_class": (Naming("relnamespace", {"relname": _anything}),),
    "pg_constraint": (Naming("connamespace"),),
    "pg_indexes": (Naming("schemaname", {"tablename": _relation, "indexname": _anything}),),
    "pg_matviews": (Naming("schemaname", {"matviewname": _relation}),),
    "pg_proc": (Naming("pronamespace", {"proname": _routine}, _with_multiranges),),
    "pg_sequences": (Naming("schemaname", {"sequencename": _relation}),),
    "pg_stats": (Naming("schemaname", {"tablename": _anything}),),
    "pg_type": (Naming("typnamespace", {"typname": _type}),),
    "pg_views": (Naming("schemaname", {"viewname": _relation}),),
    **dict.fromkeys(
        ("pg_policies", "pg_rules", "pg_stats_ext", "pg_stats_ext_exprs", "pg_tables"),
        (Naming("schemaname", {"tablename": _relation}),),
    ),
    **_standard("tables columns views view_routine_usage", _TABLE),
    **_standard("column_column_usage column_domain_usage column_udt_usage", _TABLE),
    **_standard("column_privileges role_column_grants role_table_grants table_privileges", _TABLE),
    **_standard("key_column_usage table_constraints", _TABLE, _CONSTRAINT),
    **_standard("check_constraints referential_constraints", _CONSTRAINT),
    **_standard(
        "constraint_column_usage constraint_table_usage",
        _TABLE._replace(widen=_with_referring),
        _CONSTRAINT,
    ),
    **_standard(
        "routines routine_privileges role_routine_grants",
        Naming("routine_schema", {"routine_name": _routine}, _with_multiranges),
        _SPECIFIC,
    ),
    **_standard("parameters", _SPECIFIC),
    **_standard(
        "triggers triggered_update_columns",
        Naming("event_object_schema", {"event_object_table": _relation}),
        Naming("trigger_schema"),
    ),
    **_standard("attributes", _prefixed("udt", _anything)),
    **_standard("domains domain_constraints domain_udt_usage", _prefixed("domain", _anything)),
    **_standard("user_defined_types", _prefixed("user_defined_type", _anything)),
    **_standard(
        "element_types data_type_privileges", Naming("object_schema", widen=_with_multiranges)
    ),
    **_standard("foreign_tables", _prefixed("foreign_table")),
    **_standard("sequences", _prefixed("sequence")),
    **_standard("view_column_usage view_table_usage", _prefixed("view")),
}
