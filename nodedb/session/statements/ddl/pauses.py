"""Lets other sessions run while a DDL statement computes for long (ADR 0138).

DDL looks objects up first and locks them afterwards, and relies on their staying the same in
between. So an attempt begins again if they may have changed during a pause.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Final

from nodedb.session.statements.ddl.statement_locks import OutdatedByPause
from sql.ast.ddl import CreateDatabase, Drop, DropOwned, DropRole, GrantRole, ReassignOwned
from sql.catalog.descriptor import Schema
from sql.functions.long_calls import restartable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from sql.ast.ddl import DdlStatement
    from sql.catalog.snapshot import CatalogSnapshot

UNBROKEN_SECONDS: Final = 0.1
"""An attempt first pauses after so much processor time, so ordinary DDL never begins again."""
RESTARTS_MAX: Final = 3
"""Each restart doubles that time, so that the statement comes through; under ceilings so often."""
_ACROSS_DATABASES: Final = (CreateDatabase, DropOwned, DropRole, GrantRole, ReassignOwned)


class PausingPlan:
    """The attempts of one statement."""

    def __init__(
        self,
        session: SessionContext,
        statement: DdlStatement,
        plan: Callable[[SessionDdlEnvironment], Awaitable[str]],
    ) -> None:
        self._session = session
        self._statement = statement
        self._plan = plan
        self._restart_count = 0
        self._slice = -1.0, 0.0
        """The start of a time slice, and the session's processor time when the computing began."""
        self._foreign_writes = self._session.block.attached.outside_writes()

    def __call__(self, environment: SessionDdlEnvironment) -> Awaitable[str]:
        """Plan the statement once."""
        self._slice = -1.0, 0.0
        return restartable(self._plan(environment), self._pause)

    async def _pause(self) -> None:
        session, time_slice = self._session, self._session.time_slice
        start, began = self._slice
        if start != time_slice.start:
            # It has passed a checkpoint, perhaps amid rows that a restart would write again.
            began = time_slice.cpu_seconds()
        before = session.node.metadata.catalog
        if time_slice.cpu_seconds() - began >= self._unbroken_seconds():
            await time_slice.pause()
        self._slice = time_slice.start, began
        if self._is_outdated(before, session.node.metadata.catalog):
            self._restart_count += 1
            raise OutdatedByPause

    def _unbroken_seconds(self) -> float:
        """Return how long this attempt computes before it pauses."""
        has_ceilings = bool(self._session.ceilings)
        if self._session.block.attached.outside_writes() != self._foreign_writes:
            # It cannot begin again.
            return UNBROKEN_SECONDS * (1 << RESTARTS_MAX) if has_ceilings else inf
        if has_ceilings and self._restart_count > RESTARTS_MAX:
            return 0.0  # It needs a quiet catalog now, so it must not slow those who change it.
        return UNBROKEN_SECONDS * (1 << self._restart_count)

    def _is_outdated(self, before: CatalogSnapshot, now: CatalogSnapshot) -> bool:
        """Tell whether anything has changed that the statement may have looked at."""
        if now is before:
            return False
        statement = self._statement
        if isinstance(statement, _ACROSS_DATABASES) or (
            isinstance(statement, Drop) and statement.kind == "database"
        ):
            return True
        views = [each.within(self._session.database_id) for each in (before, now)]
        return any(_matters(view, each) for each in now.changed_ids(before) for view in views)


def _matters(catalog: CatalogSnapshot, descriptor_id: int) -> bool:
    """Tell whether an object exists, unless it is temporary and needs nothing permanent."""
    found = catalog.get(descriptor_id)
    return found is not None and not all(
        _is_temporary(catalog, each) for each in (found.id, *(need.on for need in found.needed))
    )


def _is_temporary(catalog: CatalogSnapshot, descriptor_id: int) -> bool:
    found = catalog.get(descriptor_id)
    if found is not None and not isinstance(found, Schema):
        found = catalog.get(found.parent_id)
    return isinstance(found, Schema) and found.name.startswith("pg_temp_")
