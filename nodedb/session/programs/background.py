"""Users' functions in work that no client's session does: index builds, checks, automatic ANALYZE.

They run as the table's owner, in a session that nobody sees. Each call is a transaction of its own,
which only an index build may commit.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from nodedb.session.statements.ddl.online_index import FunctionWrites
from nodedb.session.statements.transaction_control import committing
from nodedb.session.variables.function_inputs import session_inputs, stored_inputs
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.runtime.fibers import WaitingClient
    from nodedb.session.context.context import SessionContext
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.programs import RoutineCall
    from sql.types.base import Datum


class BackgroundCaller:
    """Of one piece of work. Implements ``sql.functions.programs.RoutineCaller``."""

    _session: SessionContext

    def __init__(self, open_session: Callable[[Table], SessionContext]) -> None:
        self._open_session = open_session
        self._table: Table | None = None

    def for_table(self, table: Table) -> BackgroundCaller:
        """Get ready for a table's expressions."""
        # What its functions do to other tables is done as the same role.
        if table is not self._table and not (self._table and self._session.is_running):
            self.close()
            self._table, self._session = table, self._open_session(table)
            for name, value in self._variables(table).items():
                with suppress(SqlError):  # A login also skips a value that is no longer valid.
                    self._session.settings.set_default(name, value)
        return self

    def _variables(self, table: Table) -> dict[str, str]:
        return stored_inputs(self._session.node.metadata.catalog, table)

    @property
    def catalog(self) -> Catalog:
        """The owner's."""
        return self._session.catalog()

    def call(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        """Run a function."""
        session = self._session
        if session.is_running:
            return session.services.programs.call(call, context, arguments)
        session.is_running, session.query_start = True, session.now()
        try:
            return self._run(call, context, arguments)
        finally:
            session.is_running = False
            session.rollback()
            session.advisory_locks.release_all()
            session.notices.clear()

    def _run(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        return self._session.services.programs.call(call, context, arguments)

    def close(self) -> None:
        """End what languages have started for it."""
        if self._table is not None:
            self._session.finish_request()
            self._session.attached.end_session()


class BuildCaller(BackgroundCaller):
    """Of an index build. Implements ``nodedb.runtime.fibers.BuildRoutines``."""

    def __init__(
        self,
        open_session: Callable[[Table], SessionContext],
        find_waiting: Callable[[], SessionContext | None],
    ) -> None:
        super().__init__(open_session)
        self._find_waiting = find_waiting
        self._waiting: SessionContext | None = None
        self._client: WaitingClient | None = None
        self._may_commit = True

    def attend(self, client: WaitingClient | None, *, may_commit: bool) -> None:
        """Work for the waiting session. Unless it ``may_commit``, a write fails the build."""
        self._waiting, self._client, self._may_commit = self._find_waiting(), client, may_commit

    def leave(self) -> None:
        """Go on without the session."""
        self._waiting, self._client, self._may_commit = None, None, True

    def _variables(self, table: Table) -> dict[str, str]:
        if self._waiting is None:
            return super()._variables(table)
        return session_inputs(self._waiting.settings)

    def _run(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        session, programs = self._session, self._session.services.programs
        assert self._table is not None
        session.tables_in_work = (self._table,)
        own_notices = session.notices
        if self._waiting is not None:
            session.notices = self._waiting.notices
        try:
            result = programs.call(call, context, arguments)
            if session.block.transaction is not None and session.block.effect_count():
                if not self._may_commit:
                    raise FunctionWrites
                programs.run_as_program(lambda host: host.drive(committing.commit(session)))
        finally:
            session.notices = own_notices
        return result

    def send_notices(self) -> None:
        """Hold a few notices back: the statement may yet begin again, and would repeat them."""

    async def give_way(self) -> None:
        """Send the notices that have piled up, and wait while the client does not read."""
        if self._client is not None:
            self._client.send_notices()
            with suppress(Exception):  # If the connection is lost, its statement ends the build.
                await self._client.give_way()
        self._session.notices.clear()
