"""Types and programs as DROP, ALTER, COMMENT and GRANT name them.

Source: PostgreSQL docs, "COMMENT", "ALTER TYPE", "DROP TYPE", "DROP TRIGGER", "DROP CAST".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeGuard

from msgspec.structs import replace

from sql.ast.query import QualifiedName, TypeName
from sql.catalog.base import Descriptor, TypeDescriptor
from sql.catalog.descriptor import AnyDescriptor, Table, View, is_materialized
from sql.catalog.descriptors.routines import EventTrigger, UserCast
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.descriptors.text_search import KINDS
from sql.catalog.lookup.collation_names import collation_named
from sql.catalog.lookup.text_search_names import name_parts, object_named
from sql.catalog.replication.publishing import publication_named
from sql.catalog.snapshot import CatalogSnapshot, IndexPlace
from sql.ddl.keys.hash_classes import find_hash_class
from sql.ddl.naming.languages import find_language
from sql.ddl.naming.objects import find_any, programs_of, require_owner, undefined
from sql.ddl.naming.routine_names import (
    find_routine,
    named_type,
    operand_oids,
    operator_for,
    shown_types,
    written_name,
    written_type,
)
from sql.ddl.tables.foreign_options import find_server, find_wrapper
from sql.ddl.tables.table_methods import find_access_method
from sql.errors import FeatureNotSupported, InsufficientPrivilege, UndefinedObject, WrongObjectType
from sql.functions.tables import listed_casts
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from sql.ast.drops import DropDetail
    from sql.catalog.catalog import BindableRelation
    from sql.catalog.descriptors.policies import Policy
    from sql.catalog.descriptors.triggers import RewriteRule, Trigger
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.types.base import SqlType

ROUTINE_KINDS: Final = frozenset(("function", "procedure", "routine", "aggregate"))
TYPE_KINDS: Final = frozenset(("type", "domain"))
PART_KINDS: Final = frozenset(("trigger", "rule", "policy"))
OBJECT_KINDS: Final = (
    ROUTINE_KINDS
    | TYPE_KINDS
    | {"publication", "subscription"}
    | {"access method"}
    | {"operator", "operator class", "cast", "collation", "event trigger", "language", *KINDS}
    | {"foreign data wrapper", "server"}
)
"""What ``find_object`` finds."""


def find_object(
    env: DdlEnvironment, kind: str, name: QualifiedName, detail: DropDetail
) -> AnyDescriptor:
    """Find an object of ``OBJECT_KINDS``; one that is built in has an id below the users'."""
    if kind in ROUTINE_KINDS:
        return find_routine(env, kind, name, detail)
    if kind in TYPE_KINDS:
        return _own_descriptor(env, find_sql_type(env, kind, name, detail))
    if kind in KINDS:
        return object_named(env.catalog, KINDS[kind], name_parts(name))
    if kind == "access method":
        return find_access_method(env, name.name)
    if kind == "collation":
        return collation_named(env.catalog, name_parts(name))
    if kind == "operator class":
        return find_hash_class(env, name, detail.method)
    if kind == "operator":
        return operator_for(env, name, operand_oids(env, detail))
    if kind == "language":
        language = find_language(env.catalog, name.name)
        return replace(language, id=language.id or env.overlay.allocate_id())
    if kind in ("publication", "subscription"):
        named = publication_named if kind == "publication" else subscription_named
        return named(env.overlay.snapshot, env.catalog.database_id, name.name)
    if kind in ("foreign data wrapper", "server"):
        return (find_server if kind == "server" else find_wrapper)(env, name.name)
    if kind == "event trigger":
        return find_event_trigger(env, name.name)
    source, target = operand_oids(env, detail)
    found = cast_between(env, source, target)
    if found is None:
        shown = shown_types(env, source, target, separator=" to type ")
        raise UndefinedObject(f"cast from type {shown} does not exist")
    return found


def subscription_named(snapshot: CatalogSnapshot, database_id: int, name: str) -> Subscription:
    """Find a subscription; UndefinedObject (42704)."""
    found = snapshot.find(Subscription, database_id, name)
    if found is None:
        raise UndefinedObject(f'subscription "{name}" does not exist')
    return found


def find_event_trigger(env: DdlCatalog, name: str) -> EventTrigger:
    """Find an event trigger; UndefinedObject (42704)."""
    found = env.overlay.snapshot.find(EventTrigger, env.catalog.database_id, name)
    if found is None:
        raise UndefinedObject(f'event trigger "{name}" does not exist')
    return found


def cast_between(env: DdlCatalog, source: int, target: int) -> UserCast | None:
    """Find a cast; a built-in one has id 0."""
    if own := env.overlay.snapshot.cast(env.catalog.database_id, source, target):
        return own
    names = known_type(source).name, known_type(target).name
    for row in listed_casts(env.catalog.postgres):
        if (row.source, row.target) == names:
            return UserCast(
                id=0,
                name="",
                database_id=0,
                source_oid=source,
                target_oid=target,
                context=row.context,
                method=row.method,
            )
    return None


def require_either_type(env: DdlCatalog, oids: tuple[int, ...]) -> None:
    """Raise 42501 unless the role owns one of the types of a cast."""
    owners = filter(None, map(env.overlay.snapshot.defining, oids))
    if not env.catalog.is_superuser and not any(map(env.catalog.owns, owners)):
        shown = shown_types(env, *oids, separator=" or type ")
        raise InsufficientPrivilege(f"must be owner of type {shown}")


def require_object_owner(
    env: DdlCatalog, found: Descriptor, kind: str, name: QualifiedName
) -> None:
    """Raise 42501 unless the role owns an object, in the words of DROP and COMMENT."""
    if isinstance(found, UserCast):
        require_either_type(env, found.signature)
    elif kind in ("foreign data wrapper", "server"):
        require_owner(env, found)
    else:
        require_owner(env, found, "type" if kind in TYPE_KINDS else kind, written_name(name))


def find_sql_type(env: DdlCatalog, kind: str, name: QualifiedName, detail: DropDetail) -> SqlType:
    """Find any type; WrongObjectType (42809) where DOMAIN names another."""
    written = detail.arguments[0] if detail.arguments else None
    found = named_type(env, written or TypeName(name.name, name.schema, database=name.catalog))
    if kind == "domain" and found.kind != "d":
        shown = shown_types(env, found.oid) if written is None else f'"{written_type(written)}"'
        raise WrongObjectType(f"{shown} is not a domain")
    return found


def _own_descriptor(env: DdlCatalog, sql_type: SqlType) -> AnyDescriptor:
    """Return a type's descriptor; arrays, rows of relations and built-in types have none."""
    found = env.overlay.snapshot.get(sql_type.oid)
    if isinstance(found, TypeDescriptor):
        return found
    shown = shown_types(env, sql_type.oid)
    if sql_type.element is not None:
        element = shown_types(env, sql_type.element.oid)
        raise WrongObjectType(
            f"cannot alter array type {shown}",
            hint=f"You can alter type {element}, which will alter the array type as well.",
        )
    if sql_type.kind == "c":
        raise WrongObjectType(f"{shown} is a table's row type", hint="Use ALTER TABLE instead.")
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege(f"must be owner of type {shown}")
    raise FeatureNotSupported(f"built-in type {shown} cannot be changed")


def find_holder(env: DdlCatalog, detail: DropDetail) -> BindableRelation:
    """Find the relation behind the ON of a trigger, rule or policy."""
    assert detail.relation is not None
    found = find_any(env, detail.relation)
    if found is None:
        raise undefined(env, detail.relation)
    if isinstance(found, IndexPlace):
        raise WrongObjectType(f'"{detail.relation.name}" is an index')
    return found


def is_view_rule(relation: BindableRelation, kind: str, name: str) -> TypeGuard[Table | View]:
    """Tell whether a rule is a view's query."""
    is_view = isinstance(relation, View) or is_materialized(relation)
    return is_view and (kind, name) == ("rule", "_RETURN")


def find_part(
    relation: BindableRelation, kind: str, name: str
) -> tuple[Table | View, Trigger | RewriteRule | Policy]:
    """Find a trigger, rule or policy; UndefinedObject (42704)."""
    for part in programs_of(relation, kind) if kind in PART_KINDS else ():
        if part.name == name and isinstance(relation, Table | View):
            return relation, part
    noun = "relation" if kind == "rule" else "table"
    raise UndefinedObject(f'{kind} "{name}" for {noun} "{relation.name}" does not exist')
