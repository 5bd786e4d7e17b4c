"""What DROP of types, routines, operators, casts, triggers and rules means.

Source: PostgreSQL docs, the DROP statements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from sql.ast.drops import DropDetail
from sql.catalog.base import TypeDescriptor
from sql.catalog.descriptor import Schema, Table
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.triggers import Trigger
from sql.catalog.descriptors.user_types import Multirange
from sql.ddl.address import ObjectAddress
from sql.ddl.drop_foreign import missing_context
from sql.ddl.lookup import (
    OBJECT_KINDS,
    PART_KINDS,
    ROUTINE_KINDS,
    TYPE_KINDS,
    find_holder,
    find_object,
    find_part,
    find_sql_type,
    is_view_rule,
    require_object_owner,
)
from sql.ddl.naming.objects import describe, is_built_in, require_owner, required_by
from sql.ddl.naming.routine_names import shown_types, written_name, written_type
from sql.errors import (
    InvalidSchemaName,
    UndefinedFunction,
    UndefinedObject,
    UndefinedTable,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import Drop
    from sql.ast.query import QualifiedName
    from sql.catalog.base import PartKind
    from sql.catalog.catalog import BindableRelation
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.types.base import SqlType

DROPPED_KINDS: Final = OBJECT_KINDS - {"language"} | PART_KINDS


def find_dropped(env: DdlEnvironment, statement: Drop) -> list[ObjectAddress]:
    """Return what a DROP of one of ``DROPPED_KINDS`` names, if the role may drop it."""
    roots: list[ObjectAddress] = []
    details = statement.details or (DropDetail(),) * len(statement.names)
    for name, detail in zip(statement.names, details, strict=True):
        try:
            roots.append(_root(env, statement.kind, name, detail))
        except (InvalidSchemaName, UndefinedFunction, UndefinedObject, UndefinedTable):
            if not statement.if_exists:
                raise
            around = missing_context(env, name, detail)
            text = _absence(statement.kind, name, detail) if around is None else around.notice
            env.notice("NOTICE", "00000", f"{text}, skipping")
    return list(dict.fromkeys(roots))


def _root(env: DdlEnvironment, kind: str, name: QualifiedName, detail: DropDetail) -> ObjectAddress:
    if detail.relation is not None:
        return _part(env, kind, name.name, find_holder(env, detail))
    if kind in TYPE_KINDS:
        _require_independent(env, find_sql_type(env, kind, name, detail))
    found = find_object(env, kind, name, detail)
    if kind == "function" and isinstance(found, Routine) and found.kind == "aggregate":
        raise WrongObjectType(
            f'"{written_name(name)}" is an aggregate function',
            hint="Use DROP AGGREGATE to drop aggregate functions.",
        )
    schema = env.overlay.snapshot.get(found.parent_id)
    if not (isinstance(schema, Schema) and env.catalog.owns(schema)):
        require_object_owner(env, found, kind, name)
    if is_built_in(env, found):
        whole = env.overlay.snapshot.owner_of_part(found.id)
        raise required_by(describe(env, found), "" if whole is None else describe(env, whole))
    return ObjectAddress("object", found.id)


def _part(env: DdlCatalog, kind: str, name: str, holder: BindableRelation) -> ObjectAddress:
    if is_view_rule(holder, kind, name):
        view = describe(env, holder)
        raise required_by(f"rule {name} on {view}", view)
    relation, part = find_part(holder, kind, name)
    require_owner(env, relation, "relation")
    if isinstance(part, Trigger) and isinstance(relation, Table) and part.parent_id:
        parent = env.overlay.snapshot.table(relation.parent_ids[0])
        assert parent is not None, relation.name
        shown = f"trigger {name} on"
        raise required_by(f"{shown} {describe(env, relation)}", f"{shown} {describe(env, parent)}")
    return ObjectAddress(cast("PartKind", kind), relation.id, part.id)


def _require_independent(env: DdlCatalog, sql_type: SqlType) -> None:
    """Raise 2BP01 for a type that is built in, or comes with another object."""
    shown = f"type {shown_types(env, sql_type.oid)}"
    found = env.overlay.snapshot.defining(sql_type.oid)
    if found is None:
        raise required_by(shown)
    if found.id != sql_type.oid:
        raise required_by(shown, f"type {shown_types(env, found.id)}")
    if isinstance(found, Multirange):
        raise required_by(shown, f"type {shown_types(env, found.range_id)}")
    if not isinstance(found, TypeDescriptor):
        raise required_by(shown, describe(env, found))


def _absence(kind: str, name: QualifiedName, detail: DropDetail) -> str:
    """Say what IF EXISTS skips."""
    types = [written_type(node) for node in detail.arguments or () if node is not None]
    if detail.relation is not None:
        shown = f'"{name.name}" for relation "{written_name(detail.relation)}"'
    elif kind in ROUTINE_KINDS:
        shown = f"{written_name(name)}({','.join(types)})"
    elif kind == "operator class":
        return f'{kind} "{written_name(name)}" does not exist for access method "{detail.method}"'
    elif kind == "cast":
        shown = f"from type {' to type '.join(types)}"
    else:
        shown = written_name(name) if kind == "operator" else f'"{written_name(name)}"'
    return f"{kind.replace('foreign data', 'foreign-data')} {shown} does not exist"
