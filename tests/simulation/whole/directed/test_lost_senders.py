"""Listeners stay, and hear exactly what has committed, when a sender is lost amid its commit.

The first commit that comes to a planted step waits there, and the test then strikes its process
(PROTOCOL rule 86).
"""

import asyncio
import contextlib

import asyncpg
import pytest

from cluster.features import SETTLED_TICKETS
from cluster.metadata.command import OpenTicket
from nodedb.kv.requests.request import COMMIT_SPAN
from nodedb.server.member.transactions import doubtful_tickets
from nodedb.server.member.transactions.doubtful_tickets import DoubtfulTickets
from nodedb.server.member.transactions.notify_log import NotifyLog
from nodedb.server.member.transactions.ticket_writer import TicketWriter
from nodedb.session.context.notifications import CommitAnnouncement
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.groups.refusals import outcome_unknown, unreachable
from tests.simulation.whole.directed.clients import cut_off, frozen, outcome, roles, with_table
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.origins import found_at_previous_version
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

SECONDS = 30
REACHED = ROOT / "reached"
COMMITS = {
    "row": "UPDATE t SET v = v + 1",
    "groups": "UPDATE spread SET v = v + 1",
    "ddl": "CREATE TABLE made_{count} ()",
    "ddl_and_row": "CREATE TABLE made_{count} (); INSERT INTO spread VALUES (-1 - {count}, 0)",
    "nothing": "SELECT",
    "lock": "SELECT FROM t FOR UPDATE",
    "long_message": "UPDATE t SET v = v + 1;"
    " SELECT pg_notify('bulk', n || repeat('x', 7000)) FROM generate_series(1, 50) n",
}
COUNT = """SELECT (SELECT v FROM t) + (SELECT v FROM spread WHERE id = 1)
    + (SELECT count(*) FROM pg_class WHERE relname LIKE 'made%')"""
"""Each of those commits adds one, if it writes."""


def is_first_at(step: str) -> bool:
    is_first = (ROOT / step).exists() and not REACHED.exists()
    if is_first:
        REACHED.touch()
    return is_first


async def wait_while(step: str, pause) -> None:
    while (ROOT / step).exists():
        await pause(0.05)


async def nothing(*_arguments) -> None:
    pass


async def no_leader(*_arguments) -> int:
    raise unreachable(1, "it has no leader")


async def with_steps(world):
    foretell, after_commit = CommitAnnouncement.foretell, CommitAnnouncement.after_commit
    log_entry, decide = TicketWriter._log_entry, LastAgentCommit._decide

    async def stop_when_opened(self, transaction) -> None:
        await foretell(self, transaction)
        if is_first_at("opened"):
            await wait_while("opened", self._news._manager.pause)

    def stop_when_prepared(self) -> None:
        async def decide_later(pause) -> None:
            await pause
            decide(self)

        async def report_unknown() -> None:
            self._transaction.open_until = self._leaders.newest.value + COMMIT_SPAN
            await self._leaders.pause(0.0)
            self.set_error(outcome_unknown())

        if self._others and is_first_at("prepared"):
            self._leaders.later(decide_later(wait_while("prepared", self._leaders.pause)))
        elif is_first_at("request is late"):
            self._leaders.later(report_unknown())
            self._leaders.later(decide_later(self._leaders.pause(1.5)))
        elif is_first_at("request is lost"):
            self._leaders.later(report_unknown())
        else:
            decide(self)

    async def stop_when_committed(self) -> None:
        if is_first_at("committed"):
            await wait_while("committed", self._news._manager.pause)
        await after_commit(self)

    async def stop_when_answered(self) -> None:
        steps = [step for step, _, _ in self._queue]
        is_closing = steps and not any(isinstance(step, OpenTicket) for step in steps)
        if is_closing and is_first_at("answered"):
            await wait_while("answered", self._transactions.pause)
        await log_entry(self)

    CommitAnnouncement.foretell = stop_when_opened
    CommitAnnouncement.after_commit = stop_when_committed
    LastAgentCommit._decide, TicketWriter._log_entry = stop_when_prepared, stop_when_answered
    make_switchable("the leader waits", DoubtfulTickets, "settle", lambda _: None)
    make_switchable("the slot is unreadable", doubtful_tickets, "commit_timestamp", no_leader)
    make_switchable("the gateway tells nobody", NotifyLog, "note_returned", nothing)
    cluster = await with_table(world, 3, "--num-groups", "3")
    await cluster.nodes[0].query(
        "CREATE TABLE spread (id int PRIMARY KEY, v int) WITH (distribution = 'hash')"
    )
    await cluster.nodes[0].query("INSERT INTO spread SELECT generate_series(1, 20), 0")
    return cluster


@contextlib.contextmanager
def killed(node):
    node.kill()
    yield


@contextlib.asynccontextmanager
async def struck(cluster, node, fault: str):
    faults = {"kill": killed, "freeze": frozen, "cut": lambda node: cut_off(cluster, node)}
    try:
        with faults[fault](node):
            yield
    finally:
        if fault == "kill":
            await node.ended()
            node.start()
        await cluster.ready()


@contextlib.asynccontextmanager
async def listening(node):
    async with node.session() as session:
        heard = []
        await session.add_listener("news", lambda *told: heard.append(told[-1]))
        yield session, heard


async def send(node, text: str, *, is_forwarded: bool = False) -> str:
    """Run a forwarded statement, or a block at the node itself, which is never run again."""
    with contextlib.suppress(OSError, asyncpg.InterfaceError):
        async with node.session() as session:
            await session.execute(f"SET nodedb.forwarding = {is_forwarded}")
            if is_forwarded:
                return await outcome(session, text)
            await session.execute(f"BEGIN; {text}")
            return await outcome(session, "COMMIT")
    return "disconnected"


@contextlib.asynccontextmanager
async def stopped_at(step: str, sending):
    """Give the task of a client whose commit waits at a step."""
    REACHED.unlink(missing_ok=True)
    with planted(step):
        task = asyncio.create_task(sending)
        await until(REACHED.exists, SECONDS, step)
        await asyncio.sleep(0.05)
        yield task
    await task


async def hear_all(listener, heard: list[str], mark: str) -> list[str]:
    """Return what the listener has heard before a new notification."""
    await outcome(listener, f"NOTIFY news, '{mark}'")
    await until(lambda: mark in heard or listener.is_closed(), SECONDS, mark)
    return ["disconnected"] if listener.is_closed() else heard[: heard.index(mark)]


async def count_at(node) -> int:
    return (await node.query(COUNT))[0][0]


async def leads_spread(cluster) -> None:
    """Wait until the node that was struck last has got a lead back, so that none moves later."""

    async def are_spread() -> bool:
        leaders = await cluster.leaders()
        return {leaders.get(group_id) for group_id in (1, 2, 3)} == set(cluster.nodes)

    await cluster.ready()
    await until(are_spread, SECONDS, "lead at each node")


async def sender_and_others(cluster, *, is_leader: bool = False):
    await leads_spread(cluster)
    leader = await cluster.leader(0)
    return sorted(cluster.nodes, key=lambda node: (node is leader) != is_leader)


ALL_STEPS = [
    ("row", "opened", False),
    ("row", "committed", True),
    ("row", "answered", True),
    ("groups", "prepared", False),
    ("groups", "committed", True),
    ("ddl", "opened", False),
    ("ddl", "committed", True),
    ("ddl_and_row", "opened", False),
    ("ddl_and_row", "answered", True),
    ("nothing", "opened", True),
    ("long_message", "committed", True),
]
CASES = [("kill", *each) for each in ALL_STEPS] + [
    (fault, *each) for fault in ("freeze", "cut") for each in ALL_STEPS[:4]
]


@pytest.mark.parametrize("is_leader", [False, True])
@pytest.mark.parametrize(("fault", "kind", "step", "has_committed"), CASES)
@simulated(with_steps)
async def test_a_lost_sender_is_heard_if_it_has_committed(
    cluster, fault, kind, step, has_committed, is_leader
):
    sender, first, second = await sender_and_others(cluster, is_leader=is_leader)
    count, expected = await count_at(first), ["lost"] * has_committed
    text = f"{COMMITS[kind].format(count=count)}; NOTIFY news, 'lost'"
    async with listening(first) as one, listening(second) as other:
        async with stopped_at(step, send(sender, text)), struck(cluster, sender, fault):
            assert await hear_all(*one, "later") == expected
        assert await hear_all(*other, "last") == [*expected, "later"]
    assert await count_at(first) == count + (has_committed and kind != "nothing")


@pytest.mark.parametrize("is_moved", [False, True])
@simulated(with_steps)
async def test_a_settled_commit_keeps_its_place_among_the_others(cluster, is_moved):
    sender, first, second = await sender_and_others(cluster)
    [(vshard, group_id, *_)] = await first.query("SHOW ROUTING FOR TABLE t KEY (1)")

    async def has_moved() -> bool:
        return (await first.query("SHOW ROUTING FOR TABLE t KEY (1)"))[0][1] != group_id

    async with listening(first) as (listener, heard):
        # The first ticket holds up the others, and commits between them.
        async with stopped_at("opened", send(sender, f"{COMMITS['row']}; NOTIFY news, '2'")):
            await send(second, f"{COMMITS['groups']}; NOTIFY news, '1'")
            REACHED.unlink()
            (ROOT / "opened").rename(ROOT / "committed")
            await until(REACHED.exists, SECONDS, "commit")
            await send(second, f"{COMMITS['row']}; NOTIFY news, '3'")
            with planted("the leader waits"):
                async with struck(cluster, sender, "kill"):
                    (ROOT / "committed").rename(ROOT / "opened")
                if is_moved:
                    target = group_id % 3 + 1
                    await first.query(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {target}")
                    await until(has_moved, SECONDS, "move")
                assert heard == []
        assert await hear_all(listener, heard, "later") == ["1", "2", "3"]


@pytest.mark.parametrize(("step", "expected"), [("request is late", 1), ("request is lost", 0)])
@simulated(with_steps)
async def test_a_commit_is_settled_whose_sender_does_not_know_the_outcome(cluster, step, expected):
    sender, first, _ = await sender_and_others(cluster)
    count = await count_at(first)
    async with listening(first) as one, listening(sender) as other:
        text = f"{COMMITS['row']}; NOTIFY news, 'unknown'"
        async with stopped_at(step, send(sender, text)) as sent:
            assert await sent == "40003"
        assert await hear_all(*one, "sooner") == []
        assert await hear_all(*other, "last") == ["sooner"] + ["unknown"] * expected
    assert await count_at(first) == count + expected


FORWARDED = "WITH w AS (UPDATE t SET v = v + 1 RETURNING v) SELECT pg_notify('news', 'once') FROM w"


async def forwarding_roles(cluster):
    """Return the roles once the gateway forwards: it shuns an upstream that it has just lost."""
    await leads_spread(cluster)
    *_, gateway = nodes = await roles(cluster)

    async def forwards() -> bool:
        before = (await gateway.metrics())["nodedb_forwarded_batches_total"]
        await gateway.query("UPDATE t SET v = v")
        return (await gateway.metrics())["nodedb_forwarded_batches_total"] > before

    await until(forwards, SECONDS, "forwarded statement")
    return nodes


@pytest.mark.parametrize("step", ["opened", "committed"])
@pytest.mark.parametrize("fault", ["kill", "freeze"])
@simulated(with_steps)
async def test_a_forwarded_write_notifies_once(cluster, fault, step):
    """It is voided and runs again, or it is answered from its record."""
    upstream, first, gateway = await forwarding_roles(cluster)
    count = await count_at(first)
    async with listening(first) as (listener, heard):
        async with (
            stopped_at(step, send(gateway, FORWARDED, is_forwarded=True)) as sent,
            struck(cluster, upstream, fault),
        ):
            assert await sent == "SELECT 1"
        assert await hear_all(listener, heard, "later") == ["once"]
    assert await count_at(first) == count + 1


async def heard_before_unlisten(cluster) -> list[str]:
    upstream, first, gateway = await forwarding_roles(cluster)
    async with (
        listening(first) as (listener, heard),
        stopped_at("committed", send(gateway, FORWARDED, is_forwarded=True)) as sent,
    ):
        leader = await cluster.leader(0)
        if leader is upstream:  # A new metadata leader would wait for all tickets anyway.
            await cluster.transfer(1, first)
            await until(lambda: is_led_by(cluster, first), SECONDS, "new leader")
        async with struck(cluster, upstream, "kill"):
            with planted("the leader waits"):
                assert await sent == "SELECT 1"
                unlistened = asyncio.create_task(listener.execute("UNLISTEN news"))
                await asyncio.sleep(2)
            await unlistened
        return heard


async def is_led_by(cluster, node) -> bool:
    return await cluster.leader(0) is node


@pytest.mark.canary
@simulated(with_steps)
async def test_a_commit_that_its_gateway_has_answered_counts_for_listeners(cluster):
    assert await heard_before_unlisten(cluster) == ["once"]
    with planted("the gateway tells nobody"):
        assert await heard_before_unlisten(cluster) == []


@simulated(with_steps)
async def test_a_node_that_restarts_amid_a_commit_keeps_its_new_listeners(cluster):
    """It has not stored the notifications, so its LISTEN waits until they are delivered."""
    sender, other, _ = await sender_and_others(cluster, is_leader=True)
    async with stopped_at("opened", send(sender, f"{COMMITS['row']}; NOTIFY news, 'open'")):
        await other.drain()
        other.start()
        await cluster.ready()
        listener, heard = await other.connect(), []
        listened = asyncio.create_task(
            listener.add_listener("news", lambda *told: heard.append(told[-1]))
        )
        await asyncio.sleep(1)
        assert not listened.done()
    await listened
    assert await hear_all(listener, heard, "later") == []
    await listener.close()


@pytest.mark.parametrize(("kind", "switch"), [("lock", "none"), ("row", "the slot is unreadable")])
@simulated(with_steps)
async def test_listeners_are_disconnected_if_the_outcome_cannot_be_known(cluster, kind, switch):
    sender, first, _ = await sender_and_others(cluster)
    async with listening(first) as (listener, heard), first.session() as bystander:
        await bystander.execute("LISTEN other")
        with planted(switch):
            async with (
                stopped_at("committed", send(sender, f"{COMMITS[kind]}; NOTIFY news, 'lost'")),
                struck(cluster, sender, "kill"),
            ):
                await until(listener.is_closed, SECONDS, "end of the listener")
        assert heard == []
        assert await bystander.fetchval("SELECT 1") == 1


async def at_previous_version(world):
    found_at_previous_version(world)
    return await with_steps(world)


@simulated(at_previous_version)
async def test_tickets_are_settled_only_once_the_cluster_version_is_raised(cluster):
    for expected in ("disconnected", "lost"):
        sender, first, _ = await sender_and_others(cluster)
        async with (
            listening(first) as (listener, heard),
            stopped_at("committed", send(sender, f"{COMMITS['row']}; NOTIFY news, 'lost'")),
            struck(cluster, sender, "kill"),
        ):
            await until(lambda: heard or listener.is_closed(), SECONDS, "outcome")
            assert heard + ["disconnected"] * listener.is_closed() == [expected]
        await first.query(f"ALTER CLUSTER SET version = {SETTLED_TICKETS.version}")
