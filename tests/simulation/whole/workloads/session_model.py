"""What a client knows of its session's state, and the statements that change and read that.

Each part of the state holds one number, or None while it does not exist. The model has the set of
values that a part may hold: one, unless a failure has left that open.
"""

import time
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

import asyncpg

CACHE = 1000
LOST_CACHES_MAX, LOST_CACHES_SECONDS = 2, 0.3
"""A session loses its cache with its upstream, unnoticed. No fault takes more in so short a time."""
PEEK = """
CREATE FUNCTION peek(query text, OUT value bigint) LANGUAGE plpgsql AS $$ BEGIN
    EXECUTE query INTO value;
EXCEPTION WHEN SQLSTATE '26000' OR SQLSTATE '34000' OR SQLSTATE '42P01' OR SQLSTATE '55000' THEN
    value := NULL;
END $$"""
"""Reads a part that may not exist."""
WRITE = (
    "INSERT INTO visits AS old (id, n) VALUES ($1, 1) ON CONFLICT (id) DO UPDATE SET n = old.n + 1"
)
_DRAWS = ("SELECT nextval('numbers')", "INSERT INTO drawn DEFAULT VALUES RETURNING number")
_CURRVAL = "SELECT currval('numbers')"


class Part(NamedTuple):
    read: str
    make: str
    remove: str
    is_transactional: bool = False


def _setting(name: str, make: str) -> Part:
    read = f"SELECT nullif(current_setting('{name}', true), '')::int"
    return Part(read, make, f"RESET {name}", is_transactional=True)


TRAVELLING = (
    _setting("app.one", "SET app.one = {}"),
    _setting("app.two", "SET app.two TO '{}'"),
    Part("EXECUTE p", "PREPARE p AS SELECT {}", "DEALLOCATE p"),
    Part("EXECUTE q(0)", "PREPARE q(int) AS SELECT {} + $1 * count(*) FROM visits", "DEALLOCATE q"),
)
TEMPORARY = Part(
    "SELECT n FROM scratch",
    "CREATE TEMP TABLE scratch AS SELECT {} AS n",
    "DROP TABLE scratch",
    is_transactional=True,
)
CURSOR = Part("FETCH FIRST FROM c", "DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT {}", "CLOSE c")
PARTS = (*TRAVELLING, TEMPORARY, CURSOR)
Values = dict[Part, set[int | None]]


class SessionModel:
    def __init__(
        self, connection: asyncpg.Connection, chance: Random, numbers: Iterator[int]
    ) -> None:
        self.connection, self._chance, self._numbers = connection, chance, numbers
        self.values: Values = {part: {None} for part in PARTS}
        self.log: list[str] = []
        self.findings: list[str] = []
        self.drawn: list[int] = []
        # The other parts keep a session in one process.
        self._parts = chance.choice((TRAVELLING, TRAVELLING, (*TRAVELLING, CURSOR), PARTS))
        self._currval: int | None = None
        self._knows_currval = True
        self._caches_lost_at: list[float] = []
        self.begin()

    # Transactions

    def begin(self) -> None:
        self._before, self._passed = dict(self.values), dict(self.values)

    def fail(self, state: str, *, may_be_committed: bool) -> None:
        """Allow for all that the failed transaction may have left."""
        self._note(f"failed with {state}")
        for part in PARTS:
            if not part.is_transactional:
                self.values[part] = self._passed[part]
            elif may_be_committed:
                self.values[part] = self.values[part] | self._before[part]
            else:
                self.values[part] = self._before[part]
        self._knows_currval = False

    async def regret(self) -> None:
        """Act within a savepoint, and roll back to it."""
        await self._execute("SAVEPOINT s")
        before = dict(self.values)
        changed = await self.change()
        await self._execute("ROLLBACK TO s")
        if changed.is_transactional:
            self.values[changed] = before[changed]
        elif changed is CURSOR:
            self._set(CURSOR, None)

    # Actions

    async def act(self) -> None:
        await self._chance.choice((self.change, self.change, self.look, self.look, self.draw))()

    async def change(self) -> Part:
        """Make and remove one part a few times, in one message."""
        chance, statements = self._chance, []
        part = chance.choice(self._parts)
        if len(self.values[part]) > 1:
            await self._look_at(part)
        for _ in range(chance.randint(1, 3)):
            value = next(self._numbers) if self.values[part] == {None} else None
            statements.append(part.make.format(value) if value else part.remove)
            self._set(part, value)
        if chance.random() < 0.4:
            write = WRITE.replace("$1", str(next(self._numbers)))
            statements.insert(chance.randint(0, len(statements)), write)
        if chance.random() < 0.3:
            body = "".join(f"EXECUTE $q${text}$q$; " for text in statements)
            statements = [f"DO $$ BEGIN {body}END $$"]
        await self._execute("; ".join(statements))
        return part

    async def look(self) -> None:
        for part in self._chance.sample(self._parts, 2):
            await self._look_at(part)

    async def _look_at(self, part: Part) -> None:
        self.values[part] = {await self._expect(part.read, self.values[part])}

    async def draw(self) -> None:
        if self._knows_currval:
            await self._expect(_CURRVAL, {self._currval})
        for _ in range(self._chance.randint(1, 6)):
            value = await self.fetch(self._chance.choice(_DRAWS))
            if self.drawn and value <= self.drawn[-1]:
                self._find("the sequence goes back")
            if self._knows_currval and self._currval and value - self._currval > CACHE // 2:
                self._lose_cache()
            self.drawn.append(value)
            self._currval, self._knows_currval = value, True

    def _lose_cache(self) -> None:
        self._caches_lost_at.append(now := time.perf_counter())
        if sum(now - at < LOST_CACHES_SECONDS for at in self._caches_lost_at) > LOST_CACHES_MAX:
            self._find("the session burns its sequence cache")

    async def discard(self) -> None:
        what = self._chance.choice(("ALL", "ALL", "PLANS", "SEQUENCES", "TEMP"))
        for part in {"ALL": PARTS, "TEMP": (TEMPORARY,)}.get(what, ()):
            self._set(part, None)
        if what in ("ALL", "SEQUENCES"):
            self._currval, self._knows_currval = None, True
        if what == "ALL":
            await self.connection.reload_schema_state()  # The driver forgets its own statements.
        await self._execute(f"DISCARD {what}")

    def _set(self, part: Part, value: int | None) -> None:
        self.values[part], self._passed[part] = {value}, self._passed[part] | {value}

    async def _expect(self, query: str, allowed: set[int | None]) -> int | None:
        value = await (
            self.fetch("SELECT peek($1)", query) if None in allowed else self.fetch(query)
        )
        if value not in allowed:
            self._find(f"{query} gives {value}, not {' or '.join(sorted(map(str, allowed)))}")
        return value

    async def fetch(self, text: str, *arguments) -> int | None:
        line = self._note(f"{text} {arguments or ''}")
        value = await self.connection.fetchval(text, *arguments)
        self.log[line] += f" -> {value}"
        return value

    async def _execute(self, text: str) -> None:
        self._note(text)
        await self.connection.execute(text)

    def _note(self, text: str) -> int:
        indent = "  " * (not self.connection.is_closed() and self.connection.is_in_transaction())
        self.log.append(f"{time.perf_counter():.4f} {indent}{text}")
        return len(self.log) - 1

    def _find(self, text: str) -> None:
        self.findings.append("\n  ".join((text, *self.log[-8:])))
