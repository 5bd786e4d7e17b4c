"""Firing event triggers around one DDL statement.

Those of its start and end fire once, outside the attempts of ``nodedb.session.statements.ddl.ddl``.
Those of table_rewrite fire inside an attempt, and are undone with it.

Source: PostgreSQL docs, "Overview of Event Trigger Behavior".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.descriptors.routines import EventTrigger
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.command_names import command_name
from sql.ddl.triggers.event_rows import command_rows, dropped_rows
from sql.errors import ObjectInUse
from sql.functions.ddl_event import DdlEvent
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.ast.ddl import DdlStatement
    from sql.catalog.descriptor import Table
    from sql.types.base import Row

_FOR_DEFAULT: Final = 2
_FOR_TYPE: Final = 4
"""Bits of pg_event_trigger_table_rewrite_reason()."""


class WatchedCommand:
    """One statement that event triggers may watch."""

    def __init__(self, session: SessionContext, statement: DdlStatement) -> None:
        self._session = session
        self._statement = statement
        self._tag = command_name(statement)
        self._commands: tuple[Row, ...] = ()
        self._dropped: tuple[Row, ...] = ()

    @property
    def has_end_triggers(self) -> bool:
        """Tell whether any trigger will hear of the statement's end."""
        return bool(self._triggers("ddl_command_end"))

    @property
    def forbids_fill(self) -> bool:
        """Tell whether a trigger acts before the rewrite, or may read at a snapshot from then."""
        transaction = self._session.block.ensure_transaction(self._session.query_start)
        earlier = self._triggers("ddl_command_start") or self._triggers("table_rewrite")
        return transaction.is_snapshot or bool(earlier)

    def start(self) -> None:
        """Fire ddl_command_start."""
        self._fire(DdlEvent("ddl_command_start"))

    async def plan(self, env: SessionDdlEnvironment) -> str:
        """Make one attempt at the statement, and note what it has done."""
        before, mark = env.catalog, env.overlay.mark()
        env.rows.before_rewrite = self._before_rewrite
        tag = await execute_ddl(self._statement, env)
        if self.has_end_triggers:
            changed = [after for _, after in env.overlay.changed_since(mark) if after is not None]
            self._commands = tuple(command_rows(env, self._statement, before.snapshot, changed))
        if self._triggers("sql_drop"):
            self._dropped = tuple(dropped_rows(before, env.dropped, env.dropped_large_objects))
        return tag

    def end(self) -> None:
        """Fire sql_drop if anything is gone, then ddl_command_end."""
        if self._dropped:
            self._fire(DdlEvent("sql_drop", self._commands, self._dropped))
        self._fire(DdlEvent("ddl_command_end", self._commands))

    def _before_rewrite(self, old: Table, new: Table, converted: Collection[int]) -> None:
        width = len(old.columns)
        reason = _FOR_TYPE if any(position < width for position in converted) else 0
        for column in new.columns[width:]:
            is_computed = column.default or column.generated or column.identity
            if (is_computed or column.type.kind == "d") and not column.missing_value:
                reason |= _FOR_DEFAULT
        if reason:
            # The new storage is still empty: a trigger that looks at the table needs the old.
            self._session.block.ensure_overlay().put(old)
            self._fire(DdlEvent("table_rewrite", table_id=old.id, rewrite_reason=reason))
            overlay = self._session.block.ensure_overlay()
            found = overlay.snapshot.table(old.id)
            if found is None or replace(found, version=old.version) != old:
                raise ObjectInUse(f'cannot change "{old.name}" while it is being rewritten')
            overlay.put(new)

    def _triggers(self, event: str) -> list[EventTrigger]:
        return triggers_of(self._session, event, self._tag)

    def _fire(self, event: DdlEvent) -> None:
        fire(self._session, event, self._tag)


def triggers_of(session: SessionContext, event: str, tag: str) -> list[EventTrigger]:
    """Return the triggers that fire for an event of a command, in their order."""
    if session.settings.get("event_triggers") == "off":
        return []
    catalog = session.catalog()
    versions = catalog.postgres, session.node.configured_postgres
    is_for_all = tag != "REINDEX" or any(Change.REINDEX_EVENTS in each.changes for each in versions)
    found = (
        trigger
        for trigger in catalog.snapshot.all(EventTrigger)
        if (trigger.database_id, trigger.event) == (catalog.database_id, event)
        and trigger.enabled in ("A", "R" if catalog.is_replica else "O")
        and (tag in trigger.tags if trigger.tags else is_for_all)
    )
    return sorted(found, key=lambda trigger: trigger.name)


def fire(session: SessionContext, event: DdlEvent, tag: str) -> None:
    """Run the triggers of an event."""
    for trigger in triggers_of(session, event.name, tag):
        session.block.ensure_transaction(session.query_start)
        programs = session.services.programs
        outer, programs.ddl_event = programs.ddl_event, event
        try:
            programs.fire_event(trigger.function_id, event.name, tag)
        finally:
            programs.ddl_event = outer
