"""The kinds of block that patient clients run. PostgreSQL would fail none of them.

A block waits for one sort of lock at most, and takes accounts in the order of their keys.
"""

import contextlib
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import asyncpg

from tests.histories.patient import schema
from tests.histories.patient.dialogue import Dialogue
from tests.serializability.checker import Level

ADVISORY_CLASS = 7500
_TRANSACTION = "SELECT now(), pg_current_xact_id()::text, pg_backend_pid()"
_NEXT_JOB = "SELECT id FROM jobs WHERE worker IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"


async def _place_order(talk: Dialogue) -> dict:
    (order,) = await talk.insert("orders", {"customer": talk.chance.randint(1, schema.CUSTOMERS)})
    audit = {"token": order["token"], "of_order": order["id"], "created": order["created"]}
    talk.block.rows.append(("audit", audit))  # By the trigger.
    return order


async def _add_lines(talk: Dialogue, order: dict) -> None:
    items = talk.chance.sample(range(100), talk.chance.randint(1, 4))
    lines = await talk.insert("lines", *({"of_order": order["id"], "item": n} for n in items))
    text = f"SELECT {schema.WRITTEN['lines']} FROM lines WHERE id = $1"
    talk.echo("its own line", lines[-1:], list(map(dict, await talk.rows(text, lines[-1]["id"]))))


async def orm(talk: Dialogue) -> None:
    order = await _place_order(talk)
    await _add_lines(talk, order)
    ((now, last),) = await talk.rows("SELECT now(), currval('orders_id_seq')")
    talk.echo("now() and currval", (order["created"], order["id"]), (now, last))


async def new_order(talk: Dialogue) -> None:
    district = talk.chance.randint(1, schema.DISTRICTS)
    number = await talk.value("SELECT next_number($1)", district, may_queue=True)
    await talk.insert("turns", {"counter": f"district {district}", "place": number})
    await _add_lines(talk, await _place_order(talk))


async def transfer(talk: Dialogue) -> None:
    amount, entries = talk.chance.randint(-50, 50), []
    keys = sorted(talk.chance.sample(range(1, schema.ACCOUNTS + 1), 2))
    for key, change in zip(keys, (amount, -amount), strict=True):
        text = "SELECT version, balance FROM accounts WHERE id = $1 FOR UPDATE"
        ((version, balance),) = await talk.rows(text, key, may_queue=True)
        entries.append(
            {"account": key, "version": version + 1, "balance": balance + change, "amount": change}
        )
    for entry in entries:
        text = "UPDATE accounts SET version = $2, balance = $3 WHERE id = $1"
        await talk.update(text, entry["account"], entry["version"], entry["balance"])
    await talk.insert("entries", *entries)


async def parent_mutex(talk: Dialogue) -> None:
    """The parent is locked and not changed, so only the lock keeps two blocks from one place."""
    parent = talk.chance.randint(1, schema.PARENTS)
    await talk.rows("SELECT id FROM parents WHERE id = $1 FOR UPDATE", parent, may_queue=True)
    count = await talk.value("SELECT count(*) FROM children WHERE parent = $1", parent)
    await talk.insert("children", {"parent": parent, "place": count + 1})


async def advisory(talk: Dialogue) -> None:
    gate = talk.chance.randint(1, schema.GATES)
    await talk.rows("SELECT pg_advisory_xact_lock($1, $2)", ADVISORY_CLASS, gate, may_queue=True)
    count = await talk.value("SELECT count(*) FROM turns WHERE counter = $1", f"gate {gate}")
    await talk.insert("turns", {"counter": f"gate {gate}", "place": count + 1})


async def queue(talk: Dialogue) -> None:
    if (job := await talk.value(_NEXT_JOB)) is not None:
        await talk.insert("results", {"job": job})
        text = "UPDATE jobs SET worker = $2, runs = runs + 1 WHERE id = $1"
        await talk.update(text, job, talk.block.token)
    await talk.insert("jobs", {})


async def savepoints(talk: Dialogue) -> None:
    block = talk.block
    before = await talk.rows(_TRANSACTION)
    await talk.insert("tags", {"name": f"first {block.token}"})
    await talk.execute("SAVEPOINT attempt")
    await talk.insert("tags", {"name": f"second {block.token}"})
    block.undone.append(block.rows.pop())
    name = talk.chance.choice((schema.TAKEN_NAME, f"first {block.token}"))
    with contextlib.suppress(asyncpg.UniqueViolationError):
        tag = await talk.execute(
            "INSERT INTO tags (token, name) VALUES ($1, $2)", block.token, name
        )
        talk.echo(f"the duplicate name {name}", "23505", tag)
    await talk.execute("ROLLBACK TO attempt")
    await talk.insert("tags", {"name": f"second {block.token}"})
    talk.echo(_TRANSACTION, before, await talk.rows(_TRANSACTION))


async def cursor(talk: Dialogue) -> None:
    """Read the accounts in parts, through DECLARE or a portal, and write between the parts."""
    query, size = schema.CHANGED["accounts"], schema.ACCOUNTS // 2 - 1
    is_declared = talk.chance.random() < 0.5
    if is_declared:
        await talk.execute(f"DECLARE reader CURSOR FOR {query}")
    else:
        portal = await talk.call(lambda: talk.connection.cursor(query))
    asked = talk.block.waits[-1].asked

    async def fetch():
        if is_declared:
            return await talk.rows(f"FETCH {size} FROM reader")
        return await talk.call(lambda: portal.fetch(size))

    rows = await fetch()
    answered = talk.block.waits[-1].answered
    await talk.insert("tags", {"name": f"cursor {talk.block.token}"})
    talk.note_reading(asked, answered, rows + await fetch() + await fetch())


async def plain_reads(talk: Dialogue) -> None:
    await talk.read_accounts()
    await _place_order(talk)
    await talk.read_accounts()


async def report(talk: Dialogue) -> None:
    """Under REPEATABLE READ, read rows that others change, before and after a write."""
    await talk.read_accounts()
    await talk.insert("tags", {"name": f"report {talk.block.token}"})
    again = {key: tuple(rest) for key, *rest in await talk.rows(schema.CHANGED["accounts"])}
    talk.echo("a repeated read", talk.block.readings[0].accounts, again)


async def own_desk(talk: Dialogue) -> None:
    """Count up a row that no other client touches."""
    desk, text = talk.block.client, "SELECT n FROM desks WHERE id = $1"
    count = await talk.value(text, desk)
    await talk.insert("turns", {"counter": f"desk {desk}", "place": count + 1})
    await talk.update("UPDATE desks SET n = $2 WHERE id = $1", desk, count + 1)
    talk.echo("its own desk", count + 1, await talk.value(text, desk))


class BlockKind(NamedTuple):
    body: Callable[[Dialogue], Awaitable[None]]
    weight: int = 2
    level: Level | None = None


BLOCK_KINDS = {
    "orm": BlockKind(orm),
    "new-order": BlockKind(new_order),
    "transfer": BlockKind(transfer, 3),
    "parent-mutex": BlockKind(parent_mutex),
    "advisory": BlockKind(advisory),
    "queue": BlockKind(queue),
    "savepoints": BlockKind(savepoints, 1),
    "cursor": BlockKind(cursor, 1),
    "plain-reads": BlockKind(plain_reads),
    "report": BlockKind(report, 1, "repeatable read"),
    "repeatable-read": BlockKind(own_desk, 1, "repeatable read"),
    "serializable": BlockKind(own_desk, 1, "serializable"),
}
