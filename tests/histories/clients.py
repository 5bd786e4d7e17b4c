"""Clients of a cluster that try nothing again: what each was told, and when.

Every client has a node of its own. It connects there, to the next one if that fails, and goes home
again after a while, so that all nodes have clients whatever happened before.

An attempt ends in one of three ways: ``ok``; ``aborted``, surely not done; ``unknown``, when the
connection was lost or 40003 came where it might have been committed. Any other error in answer to
COMMIT means not committed (``docs/reference/consistency.md``), and is held to that.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Generic, TypeVar

import asyncpg

from tests.serializability.history import Outcome

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from tests.lib.cluster_process import ClusterProcess
    from tests.serializability.checker import Level

LOST: Final = "lost"
"""Stands for a SQLSTATE where the server had no last word."""
ALWAYS_ALLOWED: Final = frozenset((LOST, "40001", "40003", "40P01", "57P01", "57P03"))
MAY_BE_COMMITTED: Final = frozenset((LOST, "40003"))
CONNECT_SECONDS_MAX: Final = 2.0
AWAY_SECONDS: Final = 4.0
"""How long a client stays with another node before it tries its own again."""
ANSWER_SECONDS_MAX: Final = 60.0
"""A statement is refused after 10 s; the rest is for locks, frozen nodes and a busy machine."""
FAILURES: Final = (
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,
    OSError,
    TimeoutError,
)
_OF_THE_DRIVER: Final = (asyncpg.InterfaceError, asyncpg.InternalClientError)
"""On an open connection: the server has sent something that was not asked for, or left it out."""
_Answer = TypeVar("_Answer")


@dataclass
class Record:
    """What all clients of a run were told. ``expected``: errors that the workload provokes."""

    expected: frozenset[str] = frozenset()
    counts: Counter[str] = field(default_factory=Counter)
    errors: Counter[str] = field(default_factory=Counter)
    refusals: Counter[str] = field(default_factory=Counter)
    """Why statements got 57P03."""
    surprises: list[str] = field(default_factory=list)
    acknowledged_at: list[float] = field(default_factory=list)
    """Monotonic times at which writes were acknowledged, in order."""

    def note(self, outcome: Outcome, *, writes: bool) -> None:
        """Count how an attempt ended."""
        self.counts[outcome] += 1
        if writes and outcome == "ok":
            self.acknowledged_at.append(time.monotonic())

    def fail(self, error: BaseException, doing: str) -> str:
        """Count an error and return its state; keep it if no client should see such."""
        state = state_of(error)
        self.errors[state] += 1
        if state == "57P03":
            self.refusals[getattr(error, "detail", None) or str(error)] += 1
        if isinstance(error, TimeoutError):
            self.surprises.append(f"no answer within {ANSWER_SECONDS_MAX:.0f} s: {doing}")
        elif state not in ALWAYS_ALLOWED | self.expected:
            # The driver puts advice of its own behind the server's words.
            words = str(error).partition("\n")[0]
            detail = getattr(error, "detail", None) or ""
            self.surprises.append(f"{time.monotonic():.3f} {state} {words} {detail}: {doing}")
        return state


def state_of(error: BaseException) -> str:
    """Return an error's SQLSTATE; LOST if the connection ended without one."""
    if isinstance(error, asyncpg.ConnectionDoesNotExistError):
        # Made by the driver, around what the server said last.
        return state_of(error.__cause__) if error.__cause__ is not None else LOST
    if isinstance(error, asyncpg.PostgresError):
        return error.sqlstate or LOST
    return LOST


def words_of(error: BaseException) -> str:
    """Return an error's message and its DETAIL in one line."""
    if isinstance(error, asyncpg.ConnectionDoesNotExistError) and error.__cause__ is not None:
        return words_of(error.__cause__)
    message, detail = str(error).partition("\n")[0], getattr(error, "detail", None)
    return f"{message} DETAIL: {' '.join(detail.split())}" if detail else message


async def ping_sometimes(connection: asyncpg.Connection, chance: random.Random) -> None:
    """Send a query without tables, as pools do. It may take its block's one snapshot."""
    if chance.random() < 0.25:
        await connection.fetch("SELECT 1")


@dataclass(frozen=True, slots=True)
class Attempt(Generic[_Answer]):
    """One transaction, or a statement by itself. ``state``: the error's, "" for none."""

    outcome: Outcome
    state: str
    began: float
    ended: float
    answer: _Answer | None
    detail: str = ""
    """The message and the DETAIL of the error that has ended a block."""


class Client:
    """One client; its choices come from the run's seed and its number."""

    def __init__(
        self,
        cluster: ClusterProcess,
        record: Record,
        level: Level,
        seed: int,
        number: int,
        schema: str = "public",
    ) -> None:
        self.number = number
        self.schema = schema
        self.database = "nodedb"
        self.settings: dict[str, str] = {}
        """Further variables of its next connections."""
        self.level = level
        self.record = record
        self.chance = random.Random(f"{seed} client {number}")
        self.cluster = cluster
        self.node = None
        """Where it has last connected."""
        self._connection: asyncpg.Connection | None = None
        self._away_since: float | None = None

    def companion(self, database: str = "nodedb") -> Client:
        """Return a client with a second connection, which shares this one's node and choices."""
        other = Client(self.cluster, self.record, self.level, 0, self.number, self.schema)
        other.chance, other.database = self.chance, database
        return other

    # Connections

    async def connection(self) -> asyncpg.Connection:
        """Return an open connection, a new one if need be, however long that takes."""
        is_away = self._away_since is not None and (
            time.monotonic() - self._away_since > AWAY_SECONDS
        )
        if is_away and await self._connect(0):
            self._away_since = None
        while self._connection is None or self._connection.is_closed():
            for distance in range(len(self.cluster.nodes)):
                if await self._connect(distance):
                    self._away_since = time.monotonic() if distance else None
                    break
            else:
                await asyncio.sleep(0.05)
        return self._connection

    async def _connect(self, distance: int) -> bool:
        """Connect to the node that is so many behind this client's own one."""
        nodes = self.cluster.nodes
        node = nodes[(self.number + distance) % len(nodes)]
        try:
            connection = await asyncpg.connect(
                host=node.host,
                port=node.port,
                user="nodedb",
                database=self.database,
                ssl=False,
                timeout=CONNECT_SECONDS_MAX,
                server_settings={
                    "default_transaction_isolation": self.level,
                    "search_path": self.schema,
                    **self.settings,
                },
            )
            # As applications do. It needs no rows, so it is answered by the node itself, which
            # must not let that be felt by the groups that it leads.
            await connection.fetchval("SELECT version()", timeout=CONNECT_SECONDS_MAX)
        except FAILURES:
            return False
        self.close()
        self._connection, self.node = connection, node
        return True

    def close(self) -> None:
        """Leave without a word."""
        if self._connection is not None:
            self._connection.terminate()
            self._connection = None

    async def clean_up(self) -> None:
        """End a block that failed, or the connection with it."""
        connection = self._connection
        if connection is None or connection.is_closed() or not connection.is_in_transaction():
            return
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await connection.execute("ROLLBACK")
        except FAILURES as error:
            self.record.fail(error, "ROLLBACK")
            self.close()

    # Attempts

    async def block(
        self,
        body: Callable[[asyncpg.Connection], Awaitable[_Answer]],
        *,
        writes: bool = True,
        level: Level | None = None,
    ) -> Attempt[_Answer]:
        """Run and commit a transaction, once, at the client's level unless another is given.

        ``answer`` is what the body returned, also when COMMIT failed: it was read.
        """
        connection = await self.connection()
        began = time.perf_counter()
        outcome: Outcome = "aborted"
        state = detail = ""
        answer = None
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                await connection.execute(f"BEGIN ISOLATION LEVEL {level}" if level else "BEGIN")
                answer = await body(connection)
                outcome = "unknown"
                tag = await connection.execute("COMMIT")
            outcome = "ok"
            if tag != "COMMIT":
                outcome = "aborted"
                self.record.surprises.append(f"COMMIT was answered with {tag}")
        except FAILURES as error:
            doing = "COMMIT" if outcome == "unknown" else getattr(body, "__name__", "a block")
            state, detail = self.fail(error, doing), words_of(error)
            if outcome == "unknown" and state not in MAY_BE_COMMITTED:
                outcome = "aborted"
        ended = time.perf_counter()
        self.record.note(outcome, writes=writes)
        if state:
            await self.clean_up()
        return Attempt(outcome, state, began, ended, answer, detail)

    async def alone(
        self, statement: str, *arguments: object, writes: bool = True
    ) -> Attempt[list[asyncpg.Record]]:
        """Run a statement that commits by itself, once."""
        connection = await self.connection()
        began = time.perf_counter()
        outcome: Outcome = "ok"
        state = ""
        rows = None
        try:
            async with asyncio.timeout(ANSWER_SECONDS_MAX):
                rows = await connection.fetch(statement, *arguments)
        except FAILURES as error:
            state = self.fail(error, statement)
            outcome = "unknown" if state in MAY_BE_COMMITTED else "aborted"
        ended = time.perf_counter()
        self.record.note(outcome, writes=writes)
        return Attempt(outcome, state, began, ended, rows)

    def fail(self, error: BaseException, doing: str) -> str:
        """Count an error and return its state; drop the connection if it is of no more use."""
        state = self.record.fail(error, f"client {self.number}, {doing}")
        connection = self._connection
        if isinstance(error, _OF_THE_DRIVER):
            if connection is not None and not connection.is_closed():
                self.record.surprises.append(f"{type(error).__name__} {error}: {doing}")
            self.close()
        elif isinstance(error, (TimeoutError, OSError)):
            self.close()
        return state

    async def until_done(self, statement: str, *arguments: object) -> list[asyncpg.Record]:
        """Run a statement that may be repeated until it is answered, when all faults are over."""
        deadline = time.monotonic() + ANSWER_SECONDS_MAX
        while True:
            attempt = await self.alone(statement, *arguments, writes=False)
            if attempt.answer is not None:
                return attempt.answer
            if attempt.state not in ALWAYS_ALLOWED | self.record.expected:
                raise AssertionError(self.record.surprises[-1])
            if time.monotonic() > deadline:
                raise AssertionError(f"not answered after all faults were healed: {statement}")
            await asyncio.sleep(0.05)
