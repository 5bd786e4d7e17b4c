"""CREATE and ALTER EVENT TRIGGER, and which commands fire them.

Source: PostgreSQL docs, "CREATE EVENT TRIGGER", "Event Trigger Firing Matrix".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, get_args

from msgspec.structs import replace

from sql.ast.ddl import Comment, DdlStatement, Grant
from sql.ast.drops import ForeignKind, ObjectKind
from sql.ast.routines import AlterEventTrigger, CreateEventTrigger
from sql.catalog.descriptors.routines import EventTrigger
from sql.ddl.lookup import find_event_trigger
from sql.ddl.naming.command_names import command_name
from sql.ddl.naming.objects import require_owner
from sql.ddl.naming.routine_names import find_function, written_name
from sql.errors import (
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidObjectDefinition,
    SqlSyntaxError,
)
from sql.types.catalog import EVENT_TRIGGER

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, Handlers

_EVENTS: Final = ("ddl_command_start", "ddl_command_end", "sql_drop", "table_rewrite", "login")
_UNWATCHED_KINDS: Final = ("database", "role", "tablespace", "event trigger")
"""What belongs to no database; and event triggers, so that a faulty one can be got rid of."""


def _tags(*kinds: str) -> frozenset[str]:
    return frozenset(
        f"{verb} {kind.upper()}" for verb in ("CREATE", "ALTER", "DROP") for kind in kinds
    )


_UNWATCHED_TAGS: Final = _tags(*_UNWATCHED_KINDS) | {
    "ALTER SYSTEM",
    "ANALYZE",
    "CALL",
    "CLUSTER",
    "COPY",
    "DELETE",
    "DO",
    "GRANT ROLE",
    "INSERT",
    "MERGE",
    "REASSIGN OWNED",
    "REVOKE ROLE",
    "SELECT",
    "TRUNCATE TABLE",
    "UPDATE",
    "VACUUM",
}
_WATCHED_TAGS: Final = (
    _tags(*get_args(ObjectKind), *get_args(ForeignKind), "schedule", "collection")
    - _tags("column", *_UNWATCHED_KINDS)
) | {
    "ALTER DEFAULT PRIVILEGES",
    "ALTER LARGE OBJECT",
    "COMMENT",
    "CREATE TABLE AS",
    "DROP OWNED",
    "GRANT",
    "IMPORT FOREIGN SCHEMA",
    "REFRESH MATERIALIZED VIEW",
    "REINDEX",
    "REVOKE",
    "SECURITY LABEL",
    "SELECT INTO",
}
_REWRITING_TAGS: Final = ("ALTER TABLE", "ALTER TYPE", "ALTER MATERIALIZED VIEW")


def is_watched(statement: DdlStatement) -> bool:
    """Tell whether a statement fires event triggers."""
    if isinstance(statement, Comment | Grant):
        return statement.kind not in _UNWATCHED_KINDS
    return command_name(statement) in _WATCHED_TAGS


async def create_event_trigger(env: DdlCatalog, statement: CreateEventTrigger) -> None:
    """CREATE EVENT TRIGGER."""
    catalog, name = env.catalog, statement.name
    if not catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied to create event trigger "{name}"',
            hint="Must be superuser to create an event trigger.",
        )
    if statement.event not in _EVENTS:
        raise SqlSyntaxError(f'unrecognized event name "{statement.event}"')
    tags = _filtered_tags(statement)
    if catalog.snapshot.find(EventTrigger, catalog.database_id, name) is not None:
        raise DuplicateObject(f'event trigger "{name}" already exists')
    function = find_function(env, statement.function, ())
    if function.result_oid != EVENT_TRIGGER.oid:
        shown = written_name(statement.function)
        raise InvalidObjectDefinition(f"function {shown} must return type event_trigger")
    env.overlay.put(
        EventTrigger(
            id=env.overlay.allocate_id(),
            name=name,
            owner=catalog.user_id,
            database_id=catalog.database_id,
            event=statement.event,
            function_id=function.id,
            tags=tags,
        )
    )


def _filtered_tags(statement: CreateEventTrigger) -> tuple[str, ...]:
    tags: tuple[str, ...] = ()
    for variable, values in statement.filters:
        if variable != "tag":
            raise SqlSyntaxError(f'unrecognized filter variable "{variable}"')
        if tags:
            raise SqlSyntaxError('filter variable "tag" specified more than once')
        tags = values
    if tags and statement.event == "login":
        raise FeatureNotSupported("tag filtering is not supported for login event triggers")
    is_rewrite = statement.event == "table_rewrite"
    for tag in tags:
        if tag.upper() in (_REWRITING_TAGS if is_rewrite else _WATCHED_TAGS):
            continue
        if is_rewrite or tag.upper() in _UNWATCHED_TAGS:
            raise FeatureNotSupported(f"event triggers are not supported for {tag}")
        raise SqlSyntaxError(f'filter value "{tag}" not recognized for filter variable "tag"')
    return tuple(tag.upper() for tag in tags)


async def alter_event_trigger(env: DdlCatalog, statement: AlterEventTrigger) -> None:
    """ALTER EVENT TRIGGER ... ENABLE and DISABLE."""
    trigger = find_event_trigger(env, statement.name)
    require_owner(env, trigger)
    env.overlay.put(replace(trigger, enabled=statement.firing))


HANDLERS: Final[Handlers] = {
    CreateEventTrigger: create_event_trigger,
    AlterEventTrigger: alter_event_trigger,
}
