"""RENAME, SET SCHEMA, OWNER TO and COMMENT of types and programs: alike for all their kinds.

Source: PostgreSQL docs, "ALTER FUNCTION", "ALTER TYPE", "ALTER TRIGGER", "COMMENT".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import AlterOwner, Comment, Rename, SetSchema
from sql.ast.query import QualifiedName
from sql.catalog.base import TypeDescriptor
from sql.catalog.descriptor import AnyDescriptor, Table, View
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.routines import EventTrigger, Routine, UserOperator
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.descriptors.text_search import TextSearchObject
from sql.catalog.descriptors.triggers import Trigger
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.listed.not_nulls import not_nulls_of, position_named, with_changed_not_null
from sql.catalog.lookup.collation_names import collation_in
from sql.ddl.lookup import (
    OBJECT_KINDS,
    PART_KINDS,
    find_holder,
    find_object,
    find_part,
    is_view_rule,
    require_object_owner,
)
from sql.ddl.naming.objects import (
    creation_schema,
    find_in,
    is_built_in,
    is_temporary,
    programs_of,
    require_changeable,
    require_create,
    require_owner,
)
from sql.ddl.naming.routine_names import shown_types
from sql.ddl.partitions.triggers import rename_copies, replaced_trigger
from sql.ddl.privileges.owner import change_owner, require_create_schema
from sql.ddl.privileges.subscription_rights import protect_passwordless
from sql.ddl.tables.not_nulls import with_lasting_names
from sql.errors import (
    DuplicateFunction,
    DuplicateObject,
    DuplicateTable,
    FeatureNotSupported,
    InvalidObjectDefinition,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

ALTERED_KINDS: Final = OBJECT_KINDS | PART_KINDS


async def alter_object(
    env: DdlEnvironment, statement: Rename | SetSchema | AlterOwner | Comment
) -> None:
    """Change an object of one of ``ALTERED_KINDS``."""
    kind = statement.kind
    if kind in PART_KINDS and isinstance(statement, Rename | Comment):
        await _alter_part(env, statement)
        return
    found = find_object(env, kind, statement.name, statement.detail)
    if is_built_in(env, found):
        require_changeable(env, found)
    match statement:
        case Rename():
            require_owner(env, found)
            if isinstance(found, Routine | TextSearchObject | Collation | HashClass):
                require_create(env, found.schema_id, found.name)
            if isinstance(found, Subscription):
                require_create_schema(env)
                protect_passwordless(env, found)
            if isinstance(found, Domain):
                found = with_lasting_names(found)
            _put_as(env, replace(found, name=statement.new_name), is_moved=False)
        case SetSchema():
            move_object(env, found, statement.schema)
        case AlterOwner():
            if isinstance(found, EventTrigger):
                require_owner(env, found)
            await change_owner(env, found, statement.role)
        case Comment():
            require_object_owner(env, found, kind, statement.name)
            env.overlay.put(_commented(env, found, statement))


def move_object(env: DdlCatalog, found: AnyDescriptor, schema: str) -> None:
    """Put an object other than a relation into another schema."""
    target = creation_schema(env, QualifiedName(found.name, schema))
    if target == found.parent_id:
        return
    require_owner(env, found)
    if is_temporary(env, target) or is_temporary(env, found.parent_id):
        raise FeatureNotSupported("cannot move objects into or out of temporary schemas")
    _put_as(env, replace(found, schema_id=target), is_moved=True)


def _put_as(env: DdlCatalog, new: AnyDescriptor, *, is_moved: bool) -> None:
    """Put an object under another name or into another schema, unless that place is taken."""
    holder = env.overlay.snapshot.namesake(new)
    where = f' in schema "{env.catalog.schema_name(new.parent_id)}"'
    if isinstance(new, Routine | UserOperator) and holder is not None:
        shown = f"{new.NAMES} {new.name}({shown_types(env, *new.signature)})"
        raise DuplicateFunction(f"{shown} already exists{where}")
    if isinstance(new, Collation) and (rival := collation_in(env.catalog, new.schema_id, new.name)):
        encoding = ' for encoding "UTF8"' * rival.has_encoding
        raise DuplicateObject(f'collation "{new.name}"{encoding} already exists{where}')
    relation = find_in(env, new.parent_id, new.name) if isinstance(new, TypeDescriptor) else None
    taken = f'"{new.name}" already exists{where * (is_moved or isinstance(new, TextSearchObject))}'
    is_taken = holder is not None or isinstance(relation, Table | View)
    is_relation = relation is not None or isinstance(holder, Composite)
    if isinstance(new, Composite) and is_relation and not (is_moved and is_taken):
        raise DuplicateTable(f"relation {taken}")
    if is_taken:
        raise DuplicateObject(f"{new.NAMES} {taken}")
    env.overlay.put(new)


def _commented(env: DdlCatalog, found: AnyDescriptor, statement: Comment) -> AnyDescriptor:
    text, name = statement.text or "", statement.sub_name
    if not name or not isinstance(found, Domain):
        return replace(found, comment=text)
    if (position := position_named(not_nulls_of(found), name)) is not None:
        return with_changed_not_null(found, position, comment=text)
    if all(check.name != name for check in found.checks):
        shown = shown_types(env, found.id)
        raise UndefinedObject(f'constraint "{name}" for domain {shown} does not exist')
    checks = (replace(c, comment=text) if c.name == name else c for c in found.checks)
    return replace(found, checks=tuple(checks))


async def _rename_below(env: DdlEnvironment, table: Table, name: str, renamed: Trigger) -> None:
    if renamed.parent_id:
        parent = env.overlay.snapshot.table(table.parent_ids[0])
        assert parent is not None, table.name
        raise FeatureNotSupported(
            f'cannot rename trigger "{name}" on table "{table.name}"',
            hint=f'Rename the trigger on the partitioned table "{parent.name}" instead.',
        )
    if renamed.name != name:
        replaced_trigger(table, renamed.name, or_replace=False)
    await rename_copies(env, table, renamed)


async def _alter_part(env: DdlEnvironment, statement: Rename | Comment) -> None:
    kind, name = statement.kind, statement.name.name
    holder = find_holder(env, statement.detail)
    if is_view_rule(holder, kind, name):
        if isinstance(statement, Rename):
            raise InvalidObjectDefinition("renaming an ON SELECT rule is not allowed")
        raise FeatureNotSupported("comments on the rule of a view are not supported")
    relation, old = find_part(holder, kind, name)
    others = [part for part in programs_of(relation, kind) if part is not old]
    if isinstance(statement, Comment):
        require_owner(env, relation, "relation")
        new = replace(old, comment=statement.text or "")
    else:
        require_owner(env, relation)
        await env.locks.lock_table(relation.id, "access exclusive")
        new = replace(old, name=statement.new_name)
        if isinstance(new, Trigger) and isinstance(relation, Table):
            await _rename_below(env, relation, name, new)
        rivals = others if kind == "trigger" else (old, *others)
        if any(part.name == new.name for part in rivals) or is_view_rule(relation, kind, new.name):
            noun = "table" if kind == "policy" else "relation"
            raise DuplicateObject(
                f'{kind} "{new.name}" for {noun} "{relation.name}" already exists'
            )
    parts = tuple(sorted((*others, new), key=lambda part: part.name))
    env.overlay.put(replace(relation, **{"policies" if kind == "policy" else f"{kind}s": parts}))
