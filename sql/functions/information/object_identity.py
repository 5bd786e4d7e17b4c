"""What an object is and what it is called, by the OID of its catalog and its own.

Source: PostgreSQL docs, "Object Information and Addressing Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.deparse_names import quote_identifier
from sql.catalog.access_methods import METHOD_OIDS
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Role, Sequence, Table, View, is_materialized
from sql.catalog.descriptors.foreign import (
    SERVER_CATALOG_OID,
    USER_MAPPING_CATALOG_OID,
    WRAPPER_CATALOG_OID,
    UserMapping,
)
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.publications import PublicationMember
from sql.catalog.descriptors.table_methods import HEAP, HEAP_OID
from sql.catalog.descriptors.text_search import KINDS
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.listed import system_oids as oids
from sql.catalog.listed.key_triggers import find_trigger
from sql.catalog.listed.listed_parts import listed_parts, owner_of_listed
from sql.catalog.lookup.collation_names import collation_by_id, shown_collation
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.lookup.text_search_names import object_by_oid, shown_name
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES
from sql.errors import InternalError
from sql.functions.hashes.hash_classes import class_name
from sql.functions.implementation import register
from sql.functions.naming.listed import built_in_casts, cast_of, operator_by_oid, routine_by_oid
from sql.functions.naming.object_names import qualified, signature_text, type_place, type_text
from sql.functions.naming.reg import RegResolver
from sql.types.array import ArrayValue
from sql.types.catalog import REGCLASS, TEXT
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine, UserOperator
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row


class ObjectIdentity(NamedTuple):
    """An object's names; ``schema`` and ``name`` are not quoted.

    ``name`` is None unless it tells the object from all others in its schema. ``description`` is
    for messages; ``identity``, ``names`` and ``arguments`` do not depend on the search path.
    """

    type: str
    schema: str | None
    name: str | None
    identity: str
    description: str
    names: tuple[str, ...]
    arguments: tuple[str, ...] = ()


def identify(catalog: Catalog, class_id: int, oid: int, column: int = 0) -> ObjectIdentity | None:
    """Return the names of an object, or of the column of a number; None if there is none."""
    if class_id == oids.PG_CLASS and column:
        return _column(catalog, oid, column)
    return _KINDS[class_id][1](catalog, oid) if class_id in _KINDS else None


def large_object_identity(oid: int) -> ObjectIdentity:
    """Return the names of a large object. Only its row, not the catalog, tells that it exists."""
    return ObjectIdentity("large object", None, None, str(oid), f"large object {oid}", (str(oid),))


def _relation(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    resolver = RegResolver(catalog)
    place = resolver.relation_place(oid)
    if place is None:
        return None
    name, schema_id = place
    kind = _relation_kind(catalog.relation_by_id(oid) or catalog.snapshot.get(oid))
    schema, identity = catalog.schema_name(schema_id), qualified(catalog, schema_id, name)
    description = f"{kind} {resolver.output(REGCLASS, oid)}"
    return ObjectIdentity(kind, schema, name, identity, description, (schema, name))


def _relation_kind(relation: object) -> str:
    match relation:
        case View() | VirtualTable(is_view=True):
            return "view"
        case Table() if relation.foreign is not None:
            return "foreign table"
        case Table() | VirtualTable():
            return "materialized view" if is_materialized(relation) else "table"
        case Sequence():
            return "sequence"
        case Composite():
            return "composite type"
        case _:
            return "index"


def _column(catalog: Catalog, oid: int, number: int) -> ObjectIdentity | None:
    owner = catalog.relation_by_id(oid) or catalog.snapshot.get(oid)
    if isinstance(owner, Table):
        names = {column.number: column.name for column in owner.columns if not column.hidden}
    else:
        names = {at: each.name for at, each in enumerate(attributes_in(owner) or (), 1)}
    relation, name = _relation(catalog, oid), names.get(number)
    if relation is None or name is None:
        return None
    return relation._replace(
        type=f"{relation.type} column",
        identity=f"{relation.identity}.{quote_identifier(name)}",
        description=f"column {name} of {relation.description}",
        names=(*relation.names, name),
    )


def _default(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    column = _column(catalog, *oids.default_place(oid))
    if column is None:
        return None
    identity, description = f"for {column.identity}", f"default value for {column.description}"
    return ObjectIdentity("default value", None, None, identity, description, column.names)


def _type(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    place = type_place(catalog, oid)
    if place is None:
        return None
    schema, identity = catalog.schema_name(place.schema_id), type_text(catalog, oid, in_full=True)
    description = f"type {type_text(catalog, oid)}"
    return ObjectIdentity("type", schema, place.own_name, identity, description, (identity,))


def _collation(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = collation_by_id(catalog.snapshot, oid)
    if found is None:
        return None
    schema, name = catalog.schema_name(found.schema_id), found.name
    identity = qualified(catalog, found.schema_id, name)
    description = f"collation {shown_collation(catalog, oid)}"
    return ObjectIdentity("collation", schema, name, identity, description, (schema, name))


def _routine(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = routine_by_oid(catalog.snapshot, oid, catalog.postgres)
    if found is None:
        return None
    return _overload(catalog, found, "function" if found.kind == "window" else found.kind)


def _published(member_class: int, catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = catalog.snapshot.get(oid)
    if not isinstance(found, PublicationMember):
        return None
    member = identify(catalog, member_class, found.member_id)
    whole = identify(catalog, oids.PG_PUBLICATION, found.publication_id)
    if member is None or whole is None:
        return None
    identity = f"{member.identity} in {whole.description}"
    description = f"publication of {member.description} in {whole.description}"
    return ObjectIdentity(found.NAMES, None, None, identity, description, member.names, whole.names)


def _operator_class(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = catalog.snapshot.get(oid)
    if not isinstance(found, HashClass):
        return None
    schema = catalog.schema_name(found.schema_id)
    identity = f"{class_name(catalog, found, in_full=True)} USING hash"
    description = f"operator class {class_name(catalog, found)} for access method hash"
    names = "hash", schema, found.name
    return ObjectIdentity(found.NAMES, schema, found.name, identity, description, names)


def _operator(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = operator_by_oid(catalog.snapshot, oid)
    return None if found is None else _overload(catalog, found, "operator")


def _overload(catalog: Catalog, found: Routine | UserOperator, kind: str) -> ObjectIdentity:
    schema = catalog.schema_name(found.schema_id)
    identity = signature_text(catalog, found, in_full=True)
    description = f"{found.NAMES} {signature_text(catalog, found)}"
    types = tuple(type_text(catalog, oid, in_full=True) for oid in found.signature if oid)
    return ObjectIdentity(kind, schema, None, identity, description, (schema, found.name), types)


def _text_search(kind: str, catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = object_by_oid(catalog, KINDS[kind], oid)
    if found is None:
        return None
    schema, name = catalog.schema_name(found.schema_id), found.name
    texts = shown_name(catalog, found, in_full=True), f"{kind} {shown_name(catalog, found)}"
    return ObjectIdentity(kind, schema, name, *texts, (schema, name))


def _cast(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = cast_of(catalog.snapshot.get(oid)) or built_in_casts(catalog.postgres).get(oid)
    if found is None:
        return None
    source, target = (type_text(catalog, each, in_full=True) for each in found.signature)
    description = "cast from " + " to ".join(type_text(catalog, each) for each in found.signature)
    identity = f"({source} AS {target})"
    return ObjectIdentity("cast", None, None, identity, description, (source,), (target,))


def _on_relation(catalog: Catalog, word: str, name: str, relation_id: int) -> ObjectIdentity:
    relation = _relation(catalog, relation_id)
    assert relation is not None, relation_id
    identity = f"{quote_identifier(name)} on {relation.identity}"
    description = f"{word} {name} on {relation.description}"
    return ObjectIdentity(word, None, None, identity, description, (*relation.names, name))


def _trigger(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = find_trigger(catalog.snapshot, oid)
    return None if found is None else _on_relation(catalog, "trigger", found[1].name, found[0].id)


def _rule(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    view = catalog.snapshot.get(oid - oids.VIEW_RULE_OID_MIN)
    if isinstance(view, View) or is_materialized(view):
        return _on_relation(catalog, "rule", "_RETURN", view.id)
    return _part(oids.PG_REWRITE, catalog, oid)


def _part(class_id: int, catalog: Catalog, oid: int) -> ObjectIdentity | None:
    owner = owner_of_listed(catalog.snapshot, oid)
    parts = listed_parts(owner, catalog.postgres)
    name = next((each.name for each in parts if each[:2] == (class_id, oid)), None)
    if name is None or not isinstance(owner, Table | View | Domain):
        return None
    schema, kind = catalog.schema_name(owner.schema_id), _KINDS[class_id][0]
    if isinstance(owner, Domain):
        domain = type_text(catalog, owner.id, in_full=True)
        texts = f"{quote_identifier(name)} on {domain}", f"constraint {name}"
        return ObjectIdentity("domain constraint", schema, None, *texts, (domain,), (name,))
    if class_id == oids.PG_STATISTIC_EXT:
        identity = qualified(catalog, owner.schema_id, name)
        shown = quote_identifier(name) if owner.schema_id in catalog.search_path_ids() else identity
        return ObjectIdentity(kind, schema, name, identity, f"{kind} {shown}", (schema, name))
    found = _on_relation(catalog, kind, name, owner.id)
    return found if kind != "constraint" else found._replace(type="table constraint", schema=schema)


def _user_mapping(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = catalog.snapshot.get(oid)
    server = catalog.snapshot.get(found.server_id) if isinstance(found, UserMapping) else None
    if not isinstance(found, UserMapping) or server is None:
        return None
    role = catalog.snapshot.role_by_id(found.role_id)
    name, place = "public" if role is None else role.name, f"on server {server.name}"
    texts = f"{quote_identifier(name)} {place}", f"user mapping for {name} {place}"
    return ObjectIdentity(found.NAMES, None, None, *texts, (name,), (server.name,))


_DEFAULT_ACL_KINDS: Final = {
    "r": ("relations", "tables"),
    "S": ("sequences", "sequences"),
    "L": ("large objects", "large objects"),
    "f": ("functions", "functions"),
    "T": ("types", "types"),
    "n": ("schemas", "schemas"),
}
"""What default privileges are for, in a description and in an identity."""


def _default_acl(catalog: Catalog, oid: int) -> ObjectIdentity | None:
    for role in catalog.snapshot.all(Role):
        for entry in role.default_acls:
            if (entry.id, entry.database_id) != (oid, catalog.database_id):
                continue
            described, identified = _DEFAULT_ACL_KINDS[entry.kind]
            description = f"default privileges on new {described} belonging to role {role.name}"
            identity, names = f"for role {quote_identifier(role.name)}", [role.name]
            if entry.schema_id:
                names.append(schema := catalog.schema_name(entry.schema_id))
                description += f" in schema {schema}"
                identity += f" in schema {quote_identifier(schema)}"
            texts = f"{identity} on {identified}", description
            return ObjectIdentity("default acl", None, None, *texts, tuple(names), (entry.kind,))
    return None


def _unqualified(class_id: int, catalog: Catalog, oid: int) -> ObjectIdentity | None:
    found = catalog.snapshot.get(oid)
    name = _BUILT_IN_NAMES.get(class_id, {}).get(oid)
    if found is not None and oids.catalog_of(found) == class_id:
        name = found.name
    if name is None:
        return None
    kind = _KINDS[class_id][0]
    return ObjectIdentity(kind, None, name, quote_identifier(name), f"{kind} {name}", (name,))


_BUILT_IN_NAMES: Final = {
    oids.PG_AM: {HEAP_OID: HEAP} | {oid: name for name, oid in METHOD_OIDS.items()},
    oids.PG_LANGUAGE: oids.LANGUAGE_NAMES,
    oids.PG_NAMESPACE: {oid: name for name, oid in BUILTIN_SCHEMA_NAMES.items()},
}
_KINDS: Final[dict[int, tuple[str, Callable[[Catalog, int], ObjectIdentity | None]]]] = {
    oids.PG_CLASS: ("relation", _relation),
    oids.PG_ATTRDEF: ("default value", _default),
    oids.PG_TYPE: ("type", _type),
    oids.PG_PROC: ("routine", _routine),
    oids.PG_OPERATOR: ("operator", _operator),
    oids.PG_OPCLASS: ("operator class", _operator_class),
    oids.PG_CAST: ("cast", _cast),
    oids.PG_COLLATION: ("collation", _collation),
    **{
        class_id: (f"text search {word}", partial(_text_search, f"text search {word}"))
        for class_id, word in (
            (oids.PG_TS_CONFIG, "configuration"),
            (oids.PG_TS_DICT, "dictionary"),
            (oids.PG_TS_PARSER, "parser"),
            (oids.PG_TS_TEMPLATE, "template"),
        )
    },
    oids.PG_PUBLICATION_REL: ("publication relation", partial(_published, oids.PG_CLASS)),
    oids.PG_PUBLICATION_NAMESPACE: (
        "publication namespace",
        partial(_published, oids.PG_NAMESPACE),
    ),
    oids.PG_DEFAULT_ACL: ("default acl", _default_acl),
    oids.PG_LARGEOBJECT: ("large object", lambda _catalog, _oid: None),
    USER_MAPPING_CATALOG_OID: ("user mapping", _user_mapping),
    oids.PG_TRIGGER: ("trigger", _trigger),
    oids.PG_REWRITE: ("rule", _rule),
    oids.PG_POLICY: ("policy", partial(_part, oids.PG_POLICY)),
    oids.PG_CONSTRAINT: ("constraint", partial(_part, oids.PG_CONSTRAINT)),
    oids.PG_STATISTIC_EXT: ("statistics object", partial(_part, oids.PG_STATISTIC_EXT)),
    **{
        class_id: (kind, partial(_unqualified, class_id))
        for class_id, kind in (
            (oids.PG_NAMESPACE, "schema"),
            (oids.PG_DATABASE, "database"),
            (oids.PG_AUTHID, "role"),
            (oids.PG_LANGUAGE, "language"),
            (oids.PG_EXTENSION, "extension"),
            (oids.PG_EVENT_TRIGGER, "event trigger"),
            (WRAPPER_CATALOG_OID, "foreign-data wrapper"),
            (SERVER_CATALOG_OID, "server"),
            (oids.PG_PUBLICATION, "publication"),
            (oids.PG_SUBSCRIPTION, "subscription"),
            (oids.PG_AM, "access method"),
        )
    },
}
"""By catalog: what its objects are called where there is none, and how one is found."""


def _kind_of_missing(class_id: int) -> str | None:
    return _KINDS[class_id][0] if class_id in _KINDS else None


def _description(_class_id: int, found: ObjectIdentity | None) -> str | None:
    return None if found is None else found.description


def _identification(class_id: int, found: ObjectIdentity | None) -> Row:
    values: Row = _kind_of_missing(class_id), None, None, None
    if found is not None:
        schema, name = (each and quote_identifier(each) for each in (found.schema, found.name))
        values = found.type, schema, name, found.identity
    return RecordValue(values, (TEXT,) * 4, ("type", "schema", "name", "identity"))


def _address(class_id: int, found: ObjectIdentity | None) -> Row:
    values: Row = _kind_of_missing(class_id), None, None
    if found is not None:
        values = found.type, ArrayValue(found.names), ArrayValue(found.arguments)
    assert TEXT.array is not None
    types = TEXT, TEXT.array, TEXT.array
    return RecordValue(values, types, ("type", "object_names", "object_args"))


ANSWERS: Final[dict[str, Callable[[int, ObjectIdentity | None], Datum]]] = {
    "pg_describe_object": _description,
    "pg_identify_object": _identification,
    "pg_identify_object_as_address": _address,
}
"""By SQL function: what it makes of a catalog's OID and of what was found there."""


def _asked_for(name: str, context: ExecutionContext, class_id: int, oid: int, column: int) -> Datum:
    """Answer a client, whose class may be no system catalog at all (XX000)."""
    if class_id >= FIRST_USER_ID:
        raise InternalError(f"unrecognized object class: {class_id}")
    return ANSWERS[name](class_id, identify(context.catalog, class_id, oid, column))


for _name in ANSWERS:
    register(f"{_name}(oid,oid,int4)", partial(_asked_for, _name), context=True)
