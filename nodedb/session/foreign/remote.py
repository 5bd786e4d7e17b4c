"""One connection's remote transaction, whose savepoints follow the session's when it is used.

Remote savepoint ``s<n>`` stands for the local one at level n. They are set only before a command,
so a savepoint under which no foreign table is touched costs nothing.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.session.foreign.client import RemoteFault
from nodedb.session.foreign.driver import ConnectionThread
from sql.errors import ConnectionFailure, InvalidCursorName, RaisedError, UnableToConnect

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.foreign.client import TextConnection
    from sql.catalog.descriptors.foreign import ForeignServer, UserMapping
    from sql.extensions.postgres_fdw.link import RemoteAnswer, Texts

_SETTINGS: Final = (
    "SET search_path = pg_catalog; SET timezone = 'UTC'; SET datestyle = ISO;"
    " SET intervalstyle = postgres; SET extra_float_digits = 3"
)
"""So that names and values are read as ``sql.extensions.postgres_fdw`` writes them."""
_Result = TypeVar("_Result")


class RemoteSession:
    """Implements ``sql.extensions.postgres_fdw.link.RemoteTransaction``."""

    def __init__(
        self,
        session: SessionContext,
        server: ForeignServer,
        mapping: UserMapping,
        options: Mapping[str, str],
    ) -> None:
        self.server = server
        self.mapping = mapping
        self.was_asked_for_password = False
        self.process_id = 0
        self.is_open = False
        """Whether it has a transaction."""
        self.write_count = 0
        self.cursors: dict[str, int] = {}
        """The levels of those that the server has."""
        self.unused_cursors: list[str] = []
        self._session = session
        self._thread = ConnectionThread(options)
        self._depth = 0
        self._cursor_count = 0

    @property
    def is_lost(self) -> bool:
        """Whether its connection has failed."""
        return bool(self._thread.fault)

    async def connect(self) -> None:
        """Log in, and run nothing yet; 08001."""
        try:
            self.was_asked_for_password = await self._do(lambda c: c.was_asked_for_password)
            self.process_id = await self._do(lambda c: c.process_id)
        except ConnectionFailure as error:
            raise UnableToConnect(
                f'could not connect to server "{self.server.name}"', detail=error.message
            ) from None

    async def configure(self) -> None:
        """Make a new connection ready."""
        await self._do(lambda client: client.run(_SETTINGS, None))

    async def begin(self) -> None:
        """Begin a transaction with one snapshot: a local statement may be several remote ones."""
        level = "SERIALIZABLE" if self._session.settings.is_serializable else "REPEATABLE READ"
        self.is_open = True
        command = f"START TRANSACTION ISOLATION LEVEL {level}"
        try:
            await self._do(lambda client: client.run(command, None))
        except BaseException:
            self.undo(0)
            raise

    async def commit(self) -> None:
        """Commit; 08006 if the connection was lost with anything written, or nobody knows."""
        if self.write_count or not self.is_lost:
            await self._do(_commit)
        self._forget()

    def undo(self, level: int) -> None:
        """Roll back to a level; 0 is everything."""
        if not level:
            self._thread.later("ROLLBACK")
            self._forget()
        elif level <= self._depth:
            self._thread.later(f"ROLLBACK TO SAVEPOINT s{level}; RELEASE SAVEPOINT s{level}")
            self._depth = level - 1
            self.cursors = {name: at for name, at in self.cursors.items() if at < level}

    def release(self, level: int) -> None:
        """Give up the savepoints from a level on."""
        if level <= self._depth:
            self._thread.later(f"RELEASE SAVEPOINT s{level}")
            self._depth = level - 1
            self.cursors = {name: min(at, level - 1) for name, at in self.cursors.items()}

    def close(self) -> None:
        """End the connection."""
        self._thread.close()

    def _forget(self) -> None:
        self.is_open = False
        self._depth = self.write_count = 0
        self.cursors, self.unused_cursors = {}, []

    async def ask(self, command: str, parameters: Texts) -> RemoteAnswer:
        """Run a query."""
        return await self.work(lambda client: client.run(command, parameters))

    async def change(self, command: str, parameters: Sequence[Texts]) -> list[RemoteAnswer]:
        """Run a command that writes, once for each list of parameters."""
        self.write_count += 1
        # The server commits before the node does: the statement must never be run again.
        await self._session.before_outside_effect()
        return await self.work(partial(self._run_each, command, parameters))

    def _run_each(
        self, command: str, parameters: Sequence[Texts], client: TextConnection
    ) -> list[RemoteAnswer]:
        answers: list[RemoteAnswer] = []
        for each in parameters:
            if not self._thread.is_given_up:
                answers.append(client.run(command, each, is_parsed=bool(answers)))
        return answers

    def cursor(self, query: str, parameters: Texts) -> ServerCursor:
        """Return a cursor, which its first fetch declares."""
        self._cursor_count += 1
        return ServerCursor(self, f"c{self._cursor_count}", query, parameters)

    @property
    def local_depth(self) -> int:
        """The level of the session's newest savepoint."""
        return self._session.block.depth

    async def work(self, call: Callable[[TextConnection], _Result]) -> _Result:
        """Run commands under the session's newest savepoint."""
        unused, self.unused_cursors = self.unused_cursors, []
        commands = [f"CLOSE {name}" for name in unused if self.cursors.pop(name, None) is not None]
        commands += [f"SAVEPOINT s{at + 1}" for at in range(self._depth, self.local_depth)]
        if commands:
            self._thread.later("; ".join(commands))
            self._depth = self.local_depth
        return await self._do(call)

    async def _do(self, call: Callable[[TextConnection], _Result]) -> _Result:
        bytes_max = self._session.settings.query_memory_bytes

        def limited(client: TextConnection) -> _Result:
            client.bytes_left = bytes_max
            return call(client)

        try:
            return await self._thread.do(limited, self._session.interrupts)
        except RemoteFault as fault:
            raise local_error(fault) from None


def _commit(client: TextConnection) -> None:
    # In a transaction that has failed COMMIT alone would roll back, and report no error.
    client.run("SELECT; COMMIT" if client.has_failed else "COMMIT", None)


def local_error(fault: RemoteFault) -> RaisedError:
    """Return a server's error with its SQLSTATE, which says nothing of this node or session."""
    fields = fault.fields
    error = RaisedError(
        fields.get("C", ConnectionFailure.sqlstate),
        fields.get("M", ""),
        detail=fields.get("D", ""),
        hint=fields.get("H", ""),
        where=fields.get("W", ""),
    )
    error.add_context(f"remote SQL command: {fault.command}")
    return error


class ServerCursor:
    """Implements ``sql.extensions.postgres_fdw.link.RemoteCursor``."""

    def __init__(self, remote: RemoteSession, name: str, query: str, parameters: Texts) -> None:
        self._remote = remote
        self._name = name
        self._query = query
        self._parameters: Texts | None = parameters

    async def fetch(self, count: int) -> list[Texts]:
        """Return the next rows; fewer at the end."""
        remote, name, parameters = self._remote, self._name, self._parameters
        if parameters is None and name not in remote.cursors:
            raise InvalidCursorName(
                f'cursor "{name}" does not exist',
                detail="The foreign scan began under a savepoint that has been rolled back.",
            )

        def run(client: TextConnection) -> list[Texts]:
            try:
                if parameters is not None:
                    client.run(f"DECLARE {name} NO SCROLL CURSOR FOR {self._query}", parameters)
                return client.run(f"FETCH {count} FROM {name}", None).rows
            except RemoteFault as fault:
                raise RemoteFault(fault.fields, self._query) from None

        rows = await remote.work(run)
        if parameters is not None:
            self._parameters, remote.cursors[name] = None, remote.local_depth
        return rows

    def close(self) -> None:
        """Have it closed with the next command."""
        if self._name in self._remote.cursors:
            self._remote.unused_cursors.append(self._name)
