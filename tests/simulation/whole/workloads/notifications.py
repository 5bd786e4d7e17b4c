"""Listeners hear what has committed, once and in the order of the commits, or are disconnected.

That order is known from real time, and from a counter that some senders hold until they commit.
"""

import asyncio
import time
from dataclasses import dataclass, field
from itertools import combinations, count

import asyncpg

from tests.histories.clients import ANSWER_SECONDS_MAX, FAILURES, Attempt, Client
from tests.histories.workload import Workload
from tests.serializability.history import NEVER

CHANNELS = ("news", "news", "gossip")
_COUNT = "UPDATE counter SET place = place + 1 RETURNING place"
_INSERT = "INSERT INTO sent (id, channel) VALUES ($1, $2)"


@dataclass
class Message:
    id: int
    channel: str
    has_row: bool
    attempt: Attempt
    place: int | None

    def ended_before(self, moment: float) -> bool:
        return self.attempt.outcome == "ok" and self.attempt.ended < moment

    def precedes(self, other: "Message") -> bool:
        if self.place and other.place:
            return self.place < other.place
        return self.ended_before(other.attempt.began)


@dataclass
class Hearing:
    """One connection's time as a listener."""

    channel: str
    connection: asyncpg.Connection | None = field(default=None, repr=False)
    asked: float = 0.0
    since: float = NEVER
    complete_until: float = 0.0
    """When it sent an UNLISTEN that succeeded."""
    heard: list[int] = field(default_factory=list)


class Notifications(Workload):
    name = "notifications"
    expected = frozenset(("22012",))
    tables = ("sent", "counter")

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._ids = count(1)
        self._messages: dict[int, Message] = {}
        self._hearings: list[Hearing] = []
        self._listeners: dict[int, tuple[Client, Hearing]] = {}
        """Each client has a second connection, which listens."""
        self._stored: set[int] = set()

    def definitions(self) -> list[str]:
        return [
            "CREATE TABLE sent (id int PRIMARY KEY, channel text)",
            "CREATE TABLE counter (id int PRIMARY KEY, place int)",
            "INSERT INTO counter VALUES (1, 0)",
            """CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN PERFORM pg_notify(NEW.channel, NEW.id::text); RETURN NEW; END'""",
            "CREATE TRIGGER announce AFTER INSERT ON sent FOR EACH ROW EXECUTE FUNCTION announce()",
        ]

    async def step(self, client: Client) -> None:
        if client.number not in self._listeners:
            await self._listen(client)
            return
        listener, hearing = self._listeners[client.number]
        if hearing.connection.is_closed() or client.chance.random() < 0.05:
            await self._unlisten(client.number)
        else:
            await self._send(listener if client.chance.random() < 0.2 else client)

    async def _listen(self, client: Client) -> None:
        chance = client.chance
        listener = Client(
            client.cluster, client.record, self.level, chance.random(), client.number, client.schema
        )
        self._hearings.append(hearing := Hearing(chance.choice(CHANNELS)))

        async def listen(connection) -> None:
            hearing.connection, hearing.asked = connection, time.perf_counter()
            if chance.random() < 0.5:  # The block is then forwarded.
                await connection.execute("SELECT count(*) FROM counter")
            await connection.add_listener(
                hearing.channel, lambda *told: hearing.heard.append(int(told[-1]))
            )

        attempt = await listener.block(listen, writes=False)
        if attempt.outcome == "ok":
            hearing.since = attempt.ended
            self._listeners[client.number] = listener, hearing
        else:
            listener.close()

    async def _unlisten(self, number: int) -> None:
        (listener, hearing), began = self._listeners.pop(number), time.perf_counter()
        try:
            if not hearing.connection.is_closed():
                async with asyncio.timeout(ANSWER_SECONDS_MAX):
                    await hearing.connection.execute("UNLISTEN *")
                hearing.complete_until = began
        except FAILURES as error:
            listener.fail(error, "UNLISTEN")
        listener.close()

    async def _send(self, client: Client) -> None:
        chance, number, place = client.chance, next(self._ids), None
        channel, way = chance.choice(CHANNELS), chance.choice(("bare", "row", "block", "block"))

        async def send(connection) -> None:
            nonlocal place
            await connection.execute(_INSERT, number, channel)
            if chance.random() < 0.3:
                await connection.execute(
                    f"SAVEPOINT s; NOTIFY {channel}, '-{number}'; ROLLBACK TO s"
                )
            if chance.random() < 0.3:  # A transaction sends equal notifications once.
                await connection.execute(f"NOTIFY {channel}, '{number}'")
            place = await connection.fetchval(_COUNT)
            if chance.random() < 0.15:
                await connection.execute("SELECT 1 / 0")

        if way == "bare":
            attempt = await client.alone("SELECT pg_notify($1, $2)", channel, str(number))
        elif way == "row":
            attempt = await client.alone(_INSERT, number, channel)
        else:
            attempt = await client.block(send)
        self._messages[number] = Message(number, channel, way != "bare", attempt, place)

    async def finish(self, client: Client) -> None:
        for number in list(self._listeners):
            await self._unlisten(number)
        self._stored = {number for (number,) in await client.until_done("SELECT id FROM sent")}

    def _has_committed(self, message: Message) -> bool:
        if message.attempt.outcome != "unknown":
            return message.attempt.outcome == "ok"
        if message.has_row:
            return message.id in self._stored
        return any(message.id in each.heard for each in self._hearings)

    def findings(self) -> list[str]:
        messages = self._messages.values()
        committed = [each for each in messages if self._has_committed(each)]
        wrong = self._stored ^ {each.id for each in committed if each.has_row}
        found = [f"the table contradicts {self._messages[number]}" for number in sorted(wrong)]
        for hearing in self._hearings:
            sent = {each.id: each for each in committed if each.channel == hearing.channel}
            found += [f"{fault}\n  {hearing}" for fault in _misheard(hearing, sent)]
        for one, other in combinations(self._hearings, 2):
            both = set(one.heard) & set(other.heard)
            if [n for n in one.heard if n in both] != [n for n in other.heard if n in both]:
                found.append(f"two orders:\n  {one}\n  {other}")
        return found

    def history(self) -> list[object]:
        return [*self._messages.values(), *self._hearings]


def _misheard(hearing: Hearing, sent: dict[int, Message]):
    yield from (f"not committed: {number}" for number in hearing.heard if number not in sent)
    heard = [sent[number] for number in hearing.heard if number in sent]
    yield from (f"from before LISTEN: {each}" for each in heard if each.ended_before(hearing.asked))
    for first, second in combinations(heard, 2):
        if first is second:
            yield f"heard twice: {first}"
        elif second.precedes(first):
            yield f"out of order: {first} before {second}"
    for each in sent.values():
        is_missing = each.attempt.began > hearing.since and each.id not in hearing.heard
        if is_missing and (
            each.ended_before(hearing.complete_until) or any(map(each.precedes, heard))
        ):
            yield f"lost: {each}"
