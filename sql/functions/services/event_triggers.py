"""What the function of an event trigger asks about its command.

Source: PostgreSQL docs, "Event Trigger Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import EventTriggerProtocolViolated
from sql.functions.implementation import implements

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.functions.ddl_event import DdlEvent
    from sql.types.base import Row


def _event(context: ExecutionContext, function: str, name: str = "") -> DdlEvent:
    """Return the event that is being fired, which must be of a name if one is given; 39P03."""
    event = context.session.programs.ddl_event
    if event is None or name not in ("", event.name):
        which = f"a {name}" if name else "an"
        raise EventTriggerProtocolViolated(
            f"pg_event_trigger_{function}() can only be called in {which} event trigger function"
        )
    return event


@implements("pg_event_trigger_ddl_commands()", context=True)
def _ddl_commands(context: ExecutionContext) -> tuple[Row, ...]:
    return _event(context, "ddl_commands").commands


@implements("pg_event_trigger_dropped_objects()", context=True)
def _dropped_objects(context: ExecutionContext) -> tuple[Row, ...]:
    return _event(context, "dropped_objects", "sql_drop").dropped


@implements("pg_event_trigger_table_rewrite_oid()", context=True)
def _table_rewrite_oid(context: ExecutionContext) -> int:
    return _event(context, "table_rewrite_oid", "table_rewrite").table_id


@implements("pg_event_trigger_table_rewrite_reason()", context=True)
def _table_rewrite_reason(context: ExecutionContext) -> int:
    return _event(context, "table_rewrite_reason", "table_rewrite").rewrite_reason
