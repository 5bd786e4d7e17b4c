"""information_schema's views of domains, composite types and the elements of arrays.

Source: PostgreSQL docs, "The Information Schema".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.base import Descriptor, InSchema
from sql.catalog.descriptor import is_materialized
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.listed.listed_parts import listed_parts
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.lookup.standard_domains import domain_of
from sql.ddl.expressions.rewrite import columns_in
from sql.system_catalogs.producers.information_schema import (
    RoleView,
    data_type,
    information_table,
    type_columns,
    yes,
)
from sql.system_catalogs.producers.standard_routines import specific
from sql.types.catalog import known_type
from sql.types.domains import type_collation

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.system_catalogs.registry import Record


def _owns_type(view: RoleView, oid: int) -> bool:
    found = view.catalog.snapshot.get(known_type(oid).descriptor_id)
    return view.owns(found) if isinstance(found, InSchema) else view.superuser


@information_table("domains")
def _domains(view: RoleView) -> Iterator[Record]:
    for domain in filter(view.may_use, view.catalog.defined(Domain)):
        parent = known_type(domain.base_oid)
        yield {
            **view.place("domain", domain),
            **type_columns(parent, domain.typmod),
            "data_type": "USER-DEFINED" if parent.descriptor_id else parent.display_name,
            **view.collation_named(type_collation(domain.type)),
            "domain_default": view.text(domain, domain.default),
            **view.type_named("udt", domain.base_oid),
            "dtd_identifier": "1",
        }


@information_table("domain_constraints")
def _domain_constraints(view: RoleView) -> Iterator[Record]:
    for domain in filter(view.may_use, view.catalog.defined(Domain)):
        for part in listed_parts(domain, view.catalog.postgres):
            yield {
                **view.named("constraint", domain.schema_id, part.name),
                **view.place("domain", domain),
                "is_deferrable": "NO",
                "initially_deferred": "NO",
            }


@information_table("domain_udt_usage")
def _domain_udt_usage(view: RoleView) -> Iterator[Record]:
    for domain in view.catalog.defined(Domain):
        if _owns_type(view, domain.base_oid):
            yield {**view.type_named("udt", domain.base_oid), **view.place("domain", domain)}


def _column_types(view: RoleView) -> Iterator[tuple[Record, int]]:
    for relation in view.catalog.row_relations:
        for each in attributes_in(relation) or ():
            if not each.dropped and not is_materialized(relation):
                yield {**view.place("table", relation), "column_name": each.name}, each.type_oid


@information_table("column_domain_usage")
def _column_domain_usage(view: RoleView) -> Iterator[Record]:
    for names, oid in _column_types(view):
        if (domain := domain_of(view.catalog.snapshot, oid)) and view.owns(domain):
            yield {**names, **view.place("domain", domain)}


@information_table("column_column_usage")
def _column_column_usage(view: RoleView) -> Iterator[Record]:
    for table in filter(view.owns, view.catalog.tables):
        for column in table.visible_columns:
            for name in () if column.generated is None else columns_in(column.generated):
                yield {
                    **view.place("table", table),
                    "column_name": name,
                    "dependent_column": column.name,
                }


@information_table("column_udt_usage")
def _column_udt_usage(view: RoleView) -> Iterator[Record]:
    for names, oid in _column_types(view):
        underlying = domain.base_oid if (domain := domain_of(view.catalog.snapshot, oid)) else oid
        if _owns_type(view, underlying):
            yield {**names, **view.type_named("udt", underlying)}


@information_table("user_defined_types")
def _user_defined_types(view: RoleView) -> Iterator[Record]:
    for composite in filter(view.may_use, view.catalog.defined(Composite)):
        yield {
            **view.place("user_defined_type", composite),
            "user_defined_type_category": "STRUCTURED",
            "is_instantiable": "YES",
        }


@information_table("attributes")
def _attributes(view: RoleView) -> Iterator[Record]:
    for composite in filter(view.may_use, view.catalog.defined(Composite)):
        for position in composite.position_of.values():
            each = composite.attributes[position]
            sql_type, domain = (
                known_type(each.type_oid),
                domain_of(view.catalog.snapshot, each.type_oid),
            )
            sized = (
                (known_type(domain.base_oid), domain.typmod) if domain else (sql_type, each.typmod)
            )
            yield {
                **view.place("udt", composite),
                "attribute_name": each.name,
                "ordinal_position": position + 1,
                "is_nullable": yes(domain is None or not domain.not_null),
                **type_columns(*sized),
                "data_type": data_type(sql_type),
                **view.collation_named(each.collation or type_collation(sql_type)),
                **view.type_named("attribute_udt", each.type_oid),
                "dtd_identifier": str(position + 1),
                "is_derived_reference_attribute": "NO",
            }


def _typed_objects(view: RoleView) -> Iterator[tuple[str, Record, dict[int, int]]]:
    """Yield the kind and name of users' objects, with their types by dtd_identifier."""
    for table in view.tables():
        types = {column.number: column.type_oid for column in view.columns(table)}
        yield "TABLE", view.place("object", table), types
    for item in filter(view.may_use_all_columns, view.catalog.views):
        types = dict(enumerate((column.type_oid for column in item.columns), 1))
        yield "TABLE", view.place("object", item), types
    in_schemas = (each for each in view.catalog.defined(Descriptor) if isinstance(each, InSchema))
    for each in filter(view.may_use, in_schemas):
        if isinstance(each, Domain):
            yield "DOMAIN", view.place("object", each), {1: each.base_oid}
        elif isinstance(each, Composite):
            types = {at + 1: each.attributes[at].type_oid for at in each.position_of.values()}
            yield "USER-DEFINED TYPE", view.place("object", each), types
        elif isinstance(each, Routine):
            types = dict(enumerate((each.result_oid, *(a.type_oid for a in each.arguments))))
            yield "ROUTINE", specific(view, each, "object"), types


@information_table("data_type_privileges")
def _data_type_privileges(view: RoleView) -> Iterator[Record]:
    for kind, names, types in _typed_objects(view):
        for number in types:
            yield {**names, "object_type": kind, "dtd_identifier": str(number)}


@information_table("element_types")
def _element_types(view: RoleView) -> Iterator[Record]:
    for kind, names, types in _typed_objects(view):
        for number, oid in types.items():
            array = known_type(oid)
            if array.element is not None and array.kind != "d":
                yield {
                    **names,
                    "object_type": kind,
                    "collection_type_identifier": str(number),
                    "data_type": data_type(array.element),
                    **view.collation_named(type_collation(array)),
                    **view.type_named("udt", array.element.oid),
                    "dtd_identifier": f"a{number}",
                }
