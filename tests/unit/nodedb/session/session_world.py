"""Sessions over a store in memory, with a clock that stands still until a test moves it.

No node, no socket, no protocol: a ``User`` calls its session as a front end does, and gets what a
statement answers as rows, or as its tag where it has none. Errors are raised as they are::

    user = Sessions().user()
    user.run("CREATE TABLE t (a int)")                 "CREATE TABLE"
    user.run("INSERT INTO t VALUES (1) RETURNING a")   [(1,)]
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import CatalogCommand, encode_command
from nodedb.session.manager import SessionManager
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.system_catalogs import virtual_tables
from tests.unit.nodedb.txn.simulation import SimulatedNode, Task

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from nodedb.session.context.api import Result
    from nodedb.session.context.context import SessionContext
    from sql.errors import SqlError

Answer = list[tuple[Any, ...]] | str


class Sessions:
    """The sessions of a node that is alone, and their front end."""

    def __init__(self, **defaults: str) -> None:
        self.node = SimulatedNode()
        command = CatalogCommand(bootstrap_catalog("").encode())
        self.node.replicator.propose(METADATA_GROUP, encode_command(command), command)
        self.node.timers.run()
        self.manager = SessionManager(
            transactions=self.node.transactions,
            metadata=self.node.metadata,
            virtual_tables=virtual_tables(),
            timers=self.node.timers,
            clock=self.node.timers,
            make_scram_secret=lambda text, **_: text,
            collect_garbage=_nothing,
            defaults=defaults,
            node_id=1,
            rpc_address="node1",
            connections_max=20,
        )
        self.manager.sessions.front_end = self
        self.ended: list[tuple[int, SqlError]] = []
        """Sessions that were to be ended, and why."""

    def user(self, name: str = "nodedb", **parameters: str) -> User:
        return User(self, name, parameters)

    # nodedb.session.context.session_list.LocalFrontEnd

    def deliver_asynchronous(self, process_id: int) -> None:
        """Nothing: tests ask for what is there."""

    def terminate(self, process_id: int, error: SqlError) -> bool:
        self.ended.append((process_id, error))
        return True

    def tls_facts(self) -> dict[int, Any]:
        return {}

    def client_waits(self) -> dict[int, str]:
        return {}

    def set_client_options(
        self, process_id: int, check_interval_ms: int, tcp_options: dict[str, int]
    ) -> None:
        """Nothing: there is no socket."""

    def tcp_option(self, process_id: int, name: str) -> str | None:
        return None


class User:
    """One session, and whoever uses it."""

    def __init__(self, sessions: Sessions, name: str, parameters: dict[str, str]) -> None:
        self.sessions = sessions
        self._timers = sessions.node.timers
        database = parameters.pop("database", "nodedb")
        self.session = sessions.manager.open_session(
            user=name, database=database, parameters=parameters, peer="192.0.2.1:4711", tls=False
        )

    @property
    def context(self) -> SessionContext:
        return self.session.context

    def run(self, text: str) -> Answer:
        """Run a simple query; returns what its last statement answers."""
        return self._finish(self._query(text))

    def start(self, text: str) -> Task:
        """Begin a simple query that may have to wait."""
        task = Task(self._guarded(self._query(text)))
        self._timers.run()
        return task

    def fails(self, text: str) -> str:
        """Run a simple query that must fail; returns the SQLSTATE and the message."""
        return self._fails(self._query(text))

    def copy_in(self, text: str, *chunks: str) -> str:
        """Run COPY ... FROM STDIN with these data; returns its tag."""
        return self._finish(self._copy_in(text, chunks))

    def copy_in_fails(self, text: str, *chunks: str) -> str:
        return self._fails(self._copy_in(text, chunks))

    def copy_out(self, text: str) -> str:
        """Run COPY ... TO STDOUT; returns the data."""
        return self._finish(self._copy_out(text))

    def prepare(self, text: str, name: str = "") -> None:
        self._finish(self._prepare(text, name))

    def execute(
        self, *values: str | None, name: str = "", portal: str = "", limit: int = 0
    ) -> Answer:
        """Bind and execute a prepared statement, without the Sync."""
        return self._finish(self._execute(values, name, portal, limit))

    def bind(self, portal: str) -> None:
        """Bind the unnamed statement, without parameters. ``go_on`` executes it."""
        self._finish(self.session.bind(portal, "", (), (), ()))

    def go_on(self, portal: str = "", limit: int = 0) -> Answer:
        """Execute a portal once more."""
        return self._finish(self._portal(portal, limit))

    def execute_fails(self, *values: str | None, name: str = "", portal: str = "") -> str:
        return self._fails(self._execute(values, name, portal, 0))

    def pass_time(self, seconds: float) -> None:
        self._timers.advance(seconds)

    def sync(self) -> None:
        self._finish(self.session.sync())

    def close(self) -> None:
        self._finish(self.session.close())

    @property
    def notices(self) -> list[str]:
        """What the session has to say, since it was asked last."""
        return [f"{each.severity} {each.message}" for each in self.session.take_notices()]

    @property
    def status(self) -> str:
        return self.session.transaction_status.decode()

    def _finish(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        task = Task(self._guarded(coroutine))
        self._timers.run()
        return task.result()

    def _fails(self, coroutine: Coroutine[Any, Any, Any]) -> str:
        task = Task(self._guarded(coroutine))
        self._timers.run()
        error: Any = task.error
        assert error is not None, "it has not failed"
        return f"{error.sqlstate} {error.message}"

    async def _guarded(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Tell the session of an error, as a front end does."""
        try:
            return await coroutine
        except Exception as error:
            await self.session.on_error(error)
            raise

    async def _query(self, text: str) -> Answer:
        session = self.session
        statements = session.simple_statements(text)
        answer: Answer = ""
        for number, statement in enumerate(statements, 1):
            result = await session.execute_simple(statement, is_last=number == len(statements))
            answer = await _answer(result)
        await session.sync()
        return answer

    async def _copy_in(self, text: str, chunks: Sequence[str]) -> str:
        (statement,) = self.session.simple_statements(text)
        result = await self.session.execute_simple(statement, is_last=True)
        assert result.copy_in is not None
        for chunk in chunks:
            await result.copy_in.data(chunk.encode())
        tag = await result.copy_in.done()
        await self.session.sync()
        return tag

    async def _copy_out(self, text: str) -> str:
        (statement,) = self.session.simple_statements(text)
        result = await self.session.execute_simple(statement, is_last=True)
        assert result.copy_out is not None
        data = b""
        while chunks := await result.copy_out.next_chunk():
            data += b"".join(chunks)
        if result.finish is not None:
            await result.finish()
        await self.session.sync()
        return data.decode()

    async def _prepare(self, text: str, name: str) -> None:
        await self.session.parse(name, text, ())

    async def _execute(
        self, values: Sequence[str | None], name: str, portal: str, limit: int
    ) -> Answer:
        given = [None if value is None else value.encode() for value in values]
        await self.session.bind(portal, name, given, (), ())
        return await self._portal(portal, limit)

    async def _portal(self, portal: str, limit: int) -> Answer:
        is_first = self.context.block.state != "implicit"
        result = await self.session.execute(portal, limit, begins_batch=is_first, ends_batch=False)
        return await _answer(result)


async def _answer(result: Result) -> Answer:
    rows = list(result.rows)
    while result.more is not None and (batch := await result.more()):
        rows += batch
    if result.finish is not None:
        await result.finish()
    return result.tag if result.columns is None else [tuple(row) for row in rows]


async def _nothing() -> None:
    pass
