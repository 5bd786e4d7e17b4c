"""Consumers read replication slots by SQL, at changing nodes, while writers work.

One slot is peeked at and then advanced, so it may lose nothing. The others are consumed, directly or
by a function that stores the events. As in PostgreSQL, such a call may lose its events if it fails.
"""

import asyncio
import itertools
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import partial

import asyncpg

from nodedb.derived.feed.holds import LEASE_SECONDS
from tests.histories.clients import Attempt, Client
from tests.simulation.whole.workloads.ledger import TABLES, Change, Ledger
from tests.simulation.whole.world import until

PEEKED, *CONSUMED = SLOTS = ("peeked", "consumed_1", "consumed_2")
IN_USE = "55006"
PEEK_SHARE = 0.2
COLLECT_SHARE = 0.8
LIMIT_SHARE = 0.2
HOLD_SECONDS_MAX = 3.0
LAST_READ_SECONDS = 60.0
_ROW = re.compile(r"lane\[integer]:(\d+) id\[integer]:(\d+)(?: writer\[integer]:(\d+))?")


def _events(verb: str) -> str:
    """Return a query that leaves out the rows of other workloads."""
    return (
        f"SELECT ordinality, lsn, data FROM pg_logical_slot_{verb}_changes($1, NULL, $2)"
        f" WITH ORDINALITY WHERE data ~ '^(BEGIN|COMMIT|table slots[.]({'|'.join(TABLES)}):)'"
    )


@dataclass(frozen=True, order=True)
class Commit:
    lsn: int
    number: int
    changes: tuple[Change, ...] = field(repr=False)


@dataclass
class Reading:
    """One call. ``advance`` follows a peek, and goes to its end."""

    slot: str
    limit: int | None
    attempt: Attempt = field(repr=False)
    advance: Attempt | None = None

    def commits(self) -> Iterator[Commit]:
        xid, changes = None, []
        for _, lsn, line in self.attempt.answer or ():
            word, rest = line.split(" ", 1)
            assert (word == "BEGIN") == (xid is None), f"{line} is out of place: {self.attempt}"
            if word == "BEGIN":
                xid, changes = rest, []
            elif word == "table":
                changes.append(_change(rest))
            else:
                assert rest == xid, f"{line} ends another transaction: {self.attempt}"
                xid = None
                if changes:
                    assert changes[0].table == "heads", f"a part of a transaction: {changes}"
                    yield Commit(lsn, changes[0].new[2], tuple(changes))
        assert xid is None, f"transaction {xid} has no end: {self.attempt}"

    def __str__(self) -> str:
        numbers = [commit.number for commit in self.commits()]
        return f"{self!r}: {replace(self.attempt, answer=numbers)}"


def _change(text: str) -> Change:
    table, verb, values = text.removeprefix("slots.").split(": ", 2)
    rows = [tuple(int(each) for each in row if each) for row in _ROW.findall(values)]
    old = rows[0][:2] if verb in ("UPDATE", "DELETE") else ()
    return Change(table, old, rows[-1] if verb in ("UPDATE", "INSERT") else ())


class Slots(Ledger):
    name = "slots"
    expected = frozenset((IN_USE,))

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._consumers: dict[str, asyncio.Task] = {}
        self._batches = itertools.count()
        self._readings: list[Reading] = []
        self._collections: dict[int, Reading] = {}
        self._rows = {}

    def definitions(self) -> Iterator[str]:
        yield from super().definitions()
        yield "SET nodedb.distribution = 'auto'"
        yield "CREATE TABLE inbox (batch int, place bigint, lsn pg_lsn, data text)"
        yield "CREATE TABLE tally (slot text PRIMARY KEY, batches int)"
        yield (
            "CREATE FUNCTION collect(name, int, int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN"
            f" INSERT INTO inbox SELECT $3, * FROM ({_events('get')}) events;"
            " UPDATE tally SET batches = batches + 1 WHERE slot = $1::text; END $$"
        )
        yield f"SELECT pg_create_logical_replication_slot('{PEEKED}', 'test_decoding')"
        for slot in CONSUMED:
            yield f"SELECT pg_copy_logical_replication_slot('{PEEKED}', '{slot}')"
            yield f"INSERT INTO tally VALUES ('{slot}', 0)"

    async def step(self, client: Client) -> None:
        """Write, and start a consumer at this client's node if its slot has none."""
        await self.write(client)
        slot = PEEKED if client.chance.random() < PEEK_SHARE else client.chance.choice(CONSUMED)
        if slot in self._consumers and self._consumers[slot].done():
            self._consumers.pop(slot).result()
        if slot not in self._consumers:
            self._consumers[slot] = asyncio.create_task(self._consume(client.companion(), slot))

    async def _consume(self, client: Client, slot: str) -> None:
        limit = client.chance.randint(1, 60) if client.chance.random() < LIMIT_SHARE else None
        collects = slot in CONSUMED and client.chance.random() < COLLECT_SHARE
        await (self._collect if collects else self._read)(client, slot, limit)
        client.close()

    async def _read(self, client: Client, slot: str, limit: int | None = None) -> bool:
        attempt = await client.alone(_events("peek" if slot == PEEKED else "get"), slot, limit)
        self._readings.append(reading := Reading(slot, limit, attempt))
        if slot == PEEKED and attempt.answer and client.chance.random() < 0.7:
            text = "SELECT end_lsn FROM pg_replication_slot_advance($1, $2)"
            reading.advance = await client.alone(text, slot, attempt.answer[-1]["lsn"])
        return attempt.outcome == "ok"

    async def _collect(self, client: Client, slot: str, limit: int | None) -> None:
        """Call the function while another session locks the row that it updates."""
        rival, batch = client.companion(), next(self._batches)

        async def hold(connection: asyncpg.Connection) -> None:
            await connection.execute("SELECT FROM tally WHERE slot = $1 FOR UPDATE", slot)
            await asyncio.sleep(client.chance.uniform(0, HOLD_SECONDS_MAX))

        await rival.connection()
        # The call of a function is forwarded to the home that its session has used last.
        await client.alone("SELECT sum(batches) FROM tally", writes=False)
        _, attempt = await asyncio.gather(
            rival.block(hold, writes=False),
            client.alone("SELECT collect($1, $2, $3)", slot, limit, batch),
        )
        rival.close()
        self._readings.append(Reading(slot, limit, attempt))
        self._collections[batch] = self._readings[-1]

    async def finish(self, client: Client) -> None:
        await asyncio.gather(*self._consumers.values())
        self._rows = await self.last_rows(client)
        for slot in SLOTS:
            await until(partial(self._read, client, slot), LAST_READ_SECONDS, f"reading of {slot}")
        stored = await client.until_done("SELECT * FROM inbox ORDER BY place")
        for batch, reading in self._collections.items():
            events = [row[1:] for row in stored if row[0] == batch]
            reading.attempt = replace(reading.attempt, answer=events)
        await client.until_done(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
            f" WHERE slot_name IN {SLOTS}"
        )

    def findings(self) -> list[str]:
        order = sorted({commit for each in self._readings for commit in each.commits()})
        found = [*self.wrong_state(self._rows, math.inf), *self._wrong_commits(order)]
        return found or [*self._wrong_replay(order), *self._wrong_readings(order)]

    def _wrong_commits(self, order: list[Commit]) -> Iterator[str]:
        sent, committed = sorted(c.number for c in order), sorted(self.contained(self._rows))
        if sent != committed:
            yield f"the slots have sent {sent}, and the tables have {committed}"
        heads, latest_begin = {}, -math.inf
        for commit in order:
            write = self.writes[commit.number]
            if list(commit.changes) != write.changes:
                yield f"{commit.changes} were sent for {write}"
            is_late = write.outcome == "ok" and write.ended < latest_begin
            if is_late or write.priors != {lane: heads.get(lane, 0) for lane in write.priors}:
                yield f"out of order: {write}"
            heads |= dict.fromkeys(write.priors, write.number)
            latest_begin = max(latest_begin, write.began)

    def _wrong_replay(self, order: list[Commit]) -> Iterator[str]:
        rows = dict(self.writes[0].rows)
        for change in (change for commit in order for change in commit.changes):
            change.apply(rows)
        if rows != self._rows:
            yield f"events and tables differ in {sorted(rows.items() ^ self._rows.items())}"

    def _wrong_readings(self, order: list[Commit]) -> Iterator[str]:
        """Follow each slot's position, which is known to lie between ``low`` and ``high``."""
        for slot in SLOTS:
            low = high = excused_gaps = 0
            for reading in (each for each in self._readings if each.slot == slot):
                attempt, commits = reading.attempt, list(reading.commits())
                if attempt.outcome != "ok":
                    # The call may still be running at a node that its client has lost.
                    excused_gaps += slot in CONSUMED and attempt.state != IN_USE
                    if commits and attempt.outcome == "aborted":
                        yield f"told failure, but its events are stored: {reading}"
                    continue
                start = order.index(commits[0]) if commits else high
                end = start + len(commits)
                due = set() if reading.limit else self.acknowledged(attempt.began)
                if commits != order[start:end] or start < low:
                    yield f"events are skipped, repeated or out of order: {reading}"
                if start > high and not excused_gaps:
                    yield f"events are lost: {order[high:start]} before {reading}"
                if (commits or not excused_gaps) and any(c.number in due for c in order[end:]):
                    yield f"events are lost or late: {order[end]} after {reading}"
                if commits:
                    excused_gaps = max(excused_gaps - (start > high), 0)
                    move = attempt if slot in CONSUMED else reading.advance
                    low, high = end if _lasts(move) else start, max(high, end if move else start)

    def history(self) -> list[object]:
        return [*self.writes, *self._readings]


def _lasts(move: Attempt | None) -> bool:
    """Tell whether a call has surely moved its slot. One that outlasts its lease may not have."""
    return move is not None and move.outcome == "ok" and move.ended - move.began < LEASE_SECONDS
