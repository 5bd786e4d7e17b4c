"""Row types of relations, and the fields of any composite type as one catalog sees them.

Source: PostgreSQL docs, "Composite Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.deparse_names import quote_identifier
from sql.catalog.catalog import VirtualTable, relation_oid
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import Attribute, Composite, RowLayout
from sql.types.base import NO_TYPMOD
from sql.types.catalog import composite_type, known_type
from sql.types.domains import DomainType

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.types.base import SqlType
    from sql.types.record import Fields

RowRelation = Table | View | VirtualTable
"""What has a row type: a sequence has none."""


def row_type(relation: RowRelation) -> SqlType:
    """Return the type of a relation's rows."""
    return composite_type(relation_oid(relation), relation.name, quote_identifier(relation.name))


def attributes_in(owner: object) -> tuple[Attribute, ...] | None:
    """Return the attributes of a relation or composite type by position; None for other objects.

    Hidden columns count as dropped.
    """
    match owner:
        case Composite():
            return owner.attributes
        case Table():
            return tuple(
                Attribute("", 0, dropped=True)
                if column.dropped or column.hidden
                else Attribute(column.name, column.type_oid, column.typmod, column.collation)
                for column in owner.columns
            )
        case View():
            return tuple(
                Attribute(c.name, c.type_oid, c.typmod, c.collation) for c in owner.columns
            )
        case VirtualTable():
            typmods = owner.typmods or (NO_TYPMOD,) * len(owner.columns)
            pairs = zip(owner.columns, typmods, strict=True)
            return tuple(Attribute(name, kind.oid, typmod) for (name, kind), typmod in pairs)
        case _:
            return None


def attributes_of(catalog: Catalog, sql_type: SqlType) -> tuple[Attribute, ...] | None:
    """Return the attributes of a composite type or a domain over one, dropped ones included."""
    if sql_type.category != "C":
        return None
    oid = sql_type.base.oid
    return attributes_in(catalog.relation_by_id(oid) or catalog.snapshot.get(oid))


def fields_of(catalog: Catalog, sql_type: SqlType) -> Fields | None:
    """Return the fields that values of a composite type have; None for any other type."""
    attributes = attributes_of(catalog, sql_type)
    if attributes is None:
        return None
    return tuple((a.name, known_type(a.type_oid), a.typmod) for a in attributes if not a.dropped)


def types_within(catalog: Catalog, sql_type: SqlType) -> list[SqlType]:
    """Return a type and, once each, all that it is made of at any depth."""
    found = [sql_type]
    for each in found:
        parts: list[SqlType | None]
        if isinstance(each, DomainType):
            parts = [each.parent]
        elif each.kind == "c":
            parts = [field for _, field, _ in fields_of(catalog, each) or ()]
        else:
            parts = [each.element or each.subtype or each.member]
        found += [part for part in dict.fromkeys(parts) if part is not None and part not in found]
    return found


def has_collated_field(catalog: Catalog, sql_type: SqlType) -> bool:
    """Tell whether a field of a type's rows, at any depth, is declared with a collation."""
    rows = (each for each in types_within(catalog, sql_type) if each.kind == "c")
    return any(field.collation for each in rows for field in attributes_of(catalog, each) or ())


def layouts_of(catalog: Catalog, sql_type: SqlType) -> tuple[RowLayout, ...]:
    """Return what a column of a type must know of the rows in its values."""
    if not sql_type.descriptor_id:
        return ()
    return tuple(
        RowLayout(each.oid, tuple(map(_as_stored, attributes_of(catalog, each) or ())))
        for each in types_within(catalog, sql_type)
        if each.kind == "c"
    )


def _as_stored(attribute: Attribute) -> Attribute:
    return Attribute(attribute.name, attribute.type_oid, dropped=attribute.dropped)
