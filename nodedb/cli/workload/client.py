"""One workload client: it runs transactions, and moves to the next node when it must.

Either the server acknowledges one, or ``Failed`` says who must act and whether it may have been
committed all the same. Nothing is tried again here.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
from typing import TYPE_CHECKING, Any, Final, TypeVar

import asyncpg

from nodedb.cli.workload.failure import (
    BROKEN,
    FAILURES,
    NOT_YET,
    Failed,
    FailureKind,
    failure_of,
    failure_to_connect,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.cli.workload.hosts import Host, Hosts

_PAUSE_SECONDS_MIN: Final = 0.02
_PAUSE_SECONDS_MAX: Final = 0.5
_CLOSE_SECONDS: Final = 2.0
_Answer = TypeVar("_Answer")


class RollBackOnPurpose(Exception):
    """Raised by the body of a block that is to be rolled back on purpose."""


class Broken(Exception):
    """Raised by an operation that cannot go on, because what must be there is not; a sentence."""


class Client:
    """Chooses by the run's seed and its number. ``timeout_seconds``: for one transaction."""

    def __init__(
        self,
        number: int,
        hosts: Hosts,
        *,
        seed: int,
        setup: Sequence[str],
        timeout_seconds: float,
    ) -> None:
        self.number = number
        self.chance = random.Random(f"{seed} client {number}")
        self.host: Host | None = None
        self.connection_count = 0
        self._hosts = hosts
        self._setup = setup
        self._timeout_seconds = timeout_seconds
        self._connection: asyncpg.Connection | None = None
        self._server_runs_again = False

    # Connections

    async def connect(
        self, on_failure: Callable[[Failed], None], is_over: Callable[[], bool]
    ) -> bool:
        """Have an open connection, to the client's own node if it is there.

        Returns False if none was to be had until the run is over.
        """
        if self._connection is not None:
            if not self._connection.is_closed():
                home = self._hosts.home_of(self.number)
                if self.host is not home and not self._hosts.is_lost(home):
                    await self._try(home, on_failure)
                return True
            self._leave()
            on_failure(_ended_while_idle())
        pause = _PAUSE_SECONDS_MIN
        while not is_over():
            for host in self._hosts.in_order(self.number):
                if await self._try(host, on_failure):
                    return True
            await asyncio.sleep(pause)
            pause = min(2 * pause, _PAUSE_SECONDS_MAX)
        return False

    async def _try(self, host: Host, on_failure: Callable[[Failed], None]) -> bool:
        """Connect to a node; if it refuses, the connection that there was remains."""
        try:
            await self._connect(host)
        except FAILURES as error:
            self._hosts.lose(host)
            on_failure(failure_to_connect(error))
            return False
        return True

    async def _connect(self, host: Host) -> None:
        connection = await host.connect()
        try:
            async with asyncio.timeout(self._timeout_seconds):
                version = await connection.fetchval("SELECT version()")
                for statement in self._setup:
                    await connection.execute(statement)
        except BaseException:
            connection.terminate()
            raise
        await self.close()
        self._connection, self.host = connection, host
        self._server_runs_again = "nodedb" in version
        self._hosts.find(host)
        self.connection_count += 1

    def _leave(self) -> None:
        """Give up a connection that is broken, and its node for now."""
        if self._connection is not None:
            self._connection.terminate()
            self._connection = None
        if self.host is not None:
            self._hosts.lose(self.host)
            self.host = None

    async def close(self) -> None:
        """Take leave of the server."""
        connection, self._connection, self.host = self._connection, None, None
        if connection is not None:
            with contextlib.suppress(*FAILURES):
                await connection.close(timeout=_CLOSE_SECONDS)

    # Transactions

    async def fetch(self, statement: str, *arguments: Any) -> list[Any]:
        """Run a statement outside a block and return its rows. Raises Failed."""
        rows: list[Any] = await self._alone(lambda found: found.fetch(statement, *arguments))
        return rows

    async def execute(self, statement: str, *arguments: Any) -> str:
        """Run a statement outside a block and return its command tag. Raises Failed."""
        tag: str = await self._alone(lambda found: found.execute(statement, *arguments))
        return tag

    async def _alone(self, ask: Callable[[asyncpg.Connection], Awaitable[_Answer]]) -> _Answer:
        connection = self._open_connection()
        watchdog = self._watch(connection)
        try:
            return await ask(connection)
        except FAILURES as error:
            raise self._failed(error, in_block=False, is_committing=True) from error
        finally:
            watchdog.cancel()

    async def block(
        self,
        body: Callable[[asyncpg.Connection], Awaitable[_Answer]],
        begin: str = "BEGIN",
    ) -> _Answer | None:
        """Run a transaction once; None if its body gave it up. Raises Failed, Broken."""
        connection = self._open_connection()
        watchdog = self._watch(connection)
        is_committing = False
        try:
            await connection.execute(begin)
            try:
                answer = await body(connection)
            except (RollBackOnPurpose, Broken) as reason:
                await connection.execute("ROLLBACK")
                if isinstance(reason, Broken):
                    raise
                return None
            is_committing = True
            tag = await connection.execute("COMMIT")
        except FAILURES as error:
            failed = self._failed(error, in_block=True, is_committing=is_committing)
            await self._clean_up()
            raise failed from error
        finally:
            watchdog.cancel()
        if tag != "COMMIT":
            sentence = f"COMMIT was answered with {tag}"
            raise Failed(FailureKind.UNEXPECTED, "25P02", sentence, may_be_done=False)
        return answer

    def _open_connection(self) -> asyncpg.Connection:
        """Return the connection; Failed if the node has ended it since the last answer."""
        connection = self._connection
        if connection is None or connection.is_closed():
            self._leave()
            raise _ended_while_idle()
        return connection

    def _watch(self, connection: asyncpg.Connection) -> asyncio.TimerHandle:
        """End the connection if the answer takes too long: the node may be frozen or cut off."""
        loop = asyncio.get_running_loop()
        return loop.call_later(self._timeout_seconds, connection.terminate)

    def _failed(self, error: BaseException, *, in_block: bool, is_committing: bool) -> Failed:
        failed = failure_of(
            error,
            in_block=in_block,
            is_committing=is_committing,
            server_runs_again=self._server_runs_again,
        )
        is_closed = self._connection is None or self._connection.is_closed()
        is_of_server = isinstance(error, asyncpg.PostgresError)
        # A node that says 57P03 has no majority; another one may have.
        if (
            is_closed
            or failed.kind is FailureKind.LOST
            or failed.sqlstate == NOT_YET
            or not is_of_server
        ):
            self._leave()
        return failed

    async def _clean_up(self) -> None:
        """End a block that failed, or the connection with it."""
        if self._connection is None:
            return
        try:
            await self._connection.execute("ROLLBACK")
        except FAILURES:
            self._leave()


def _ended_while_idle() -> Failed:
    """Return what is told of a session that its node ended when nothing was asked of it."""
    return Failed(FailureKind.LOST, BROKEN, "the session was ended while idle", may_be_done=False)
