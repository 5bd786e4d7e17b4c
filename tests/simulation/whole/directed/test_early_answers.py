"""What listeners hear of a commit that has returned before the log has its notifications.

The scenarios hold that entry back in the sender. Each returns what has been heard, and its canary
must change that (PROTOCOL rule 179).
"""

import asyncio
import contextlib

import pytest

from cluster.metadata.command import OpenTicket
from nodedb.server.member.transactions.answered_tickets import AnsweredTickets
from nodedb.server.member.transactions.ticket_writer import TicketWriter
from nodedb.txn.liveness.process import Liveness
from tests.simulation.whole.directed.clients import roles, with_table
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

SECONDS = 20
WRITING, LOCKING = "UPDATE t SET v = v + 1", "SELECT FROM t FOR UPDATE"
"""Only its sender can close the ticket of a transaction that has merely locked rows."""


async def nothing(*_arguments) -> bytes:
    return b""


async def with_held_entries(world):
    log_entry, resign, resigned = TicketWriter._log_entry, Liveness.resign, []

    async def log_later(writer) -> None:
        if not any(isinstance(step, OpenTicket) for step, _, _ in writer._queue):
            while (ROOT / "held").exists() and not resigned:
                await writer._transactions.pause(0.2)
        await log_entry(writer)

    async def note_resignation(liveness) -> None:
        resigned.append(True)
        await resign(liveness)

    TicketWriter._log_entry, Liveness.resign = log_later, note_resignation
    make_switchable("the leader notes nothing", AnsweredTickets, "note", nothing)
    make_switchable("a new leader lists nothing", AnsweredTickets, "inherit", lambda _: None)
    make_switchable("a process stops at once", TicketWriter, "finish", nothing)
    return await with_table(world)


@contextlib.asynccontextmanager
async def listening(node):
    async with node.session() as listener:
        heard = []
        await listener.add_listener("news", lambda *told: heard.append(told[-1]))
        yield listener, heard


async def notify(sender, statement: str) -> None:
    async with sender.session() as session:
        await session.execute("SET nodedb.forwarding = off")
        await session.execute(f"{statement}; NOTIFY news, 'returned'")


async def heard_by(cluster, request: str, *, before: str = "SELECT", meanwhile=nothing):
    """Return what a request brings, which is sent when the commit has returned."""
    _, here, sender = await roles(cluster)
    async with listening(here) as (listener, heard):
        await listener.execute(before)
        with planted("held"):
            await notify(sender, WRITING)
            await meanwhile()
            answered = asyncio.create_task(listener.execute(request))
            await asyncio.sleep(0.3)
        await answered
        if request == "LISTEN news":
            await sender.query("NOTIFY news, 'later'")
            await listener.execute("SELECT")
            await until(lambda: "later" in heard, SECONDS, "notification")
        await asyncio.sleep(0)
        brought = heard[:]
    await asyncio.sleep(0.3)
    return brought


async def next_statement(cluster):
    return await heard_by(cluster, "SELECT")


async def unlisten(cluster):
    return await heard_by(cluster, "UNLISTEN news")


async def listen(cluster):
    return await heard_by(cluster, "LISTEN news", before="UNLISTEN news")


async def new_leader(cluster):
    async def hand_over() -> None:
        leader = await cluster.leader(0)
        target = next(node for node in cluster.nodes if node is not leader)
        logged = len(target.log())
        await cluster.transfer(1, target)
        await until(lambda: "leads groups 0 and 1" in target.log()[logged:], SECONDS, "new leader")

    return await heard_by(cluster, "UNLISTEN news", meanwhile=hand_over)


async def heard_after(cluster, end_sender):
    here, _, sender = await roles(cluster)
    async with listening(here) as (listener, heard):
        with planted("held"):
            await notify(sender, LOCKING)
            await end_sender(sender)
        await until(lambda: heard or listener.is_closed(), SECONDS, "outcome")
        outcome = heard + ["disconnected"] * listener.is_closed()
    sender.start()
    await cluster.ready()
    return outcome


async def drain(cluster):
    return await heard_after(cluster, lambda sender: sender.drain())


SCENARIOS = {
    "next_statement": (["returned"], "the leader notes nothing", []),
    "unlisten": (["returned"], "the leader notes nothing", []),
    "listen": (["later"], "the leader notes nothing", ["returned", "later"]),
    "new_leader": (["returned"], "a new leader lists nothing", []),
    "drain": (["returned"], "a process stops at once", ["disconnected"]),
}
"""What is heard in each, its canary, and what is heard with that."""


@pytest.mark.canary
@pytest.mark.parametrize("name", SCENARIOS)
@simulated(with_held_entries)
async def test_a_commit_that_has_returned_counts_for_listeners(cluster, name):
    right, canary, wrong = SCENARIOS[name]
    assert await globals()[name](cluster) == right
    with planted(canary):
        assert await globals()[name](cluster) == wrong


@simulated(with_held_entries)
async def test_listeners_are_disconnected_if_the_sender_dies_with_their_notifications(cluster):
    async def kill(sender) -> None:
        sender.kill()
        await sender.ended()

    assert await heard_after(cluster, kill) == ["disconnected"]
