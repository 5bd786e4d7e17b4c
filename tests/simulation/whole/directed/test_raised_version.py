"""What an older cluster leaves behind does no harm after its version is raised."""

import asyncio
from random import Random

from cluster import features
from cluster.transport.config import WIRE_VERSION
from nodedb.server.older_clusters.requests import request_rows
from nodedb.session.session import Session
from nodedb.txn.commit.ordered_changes import OrderedChanges
from tests.lib.older_clusters import CENTRAL_VERSION, SINGLE_GROUP_VERSION
from tests.simulation.whole import rotting
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import outcome, with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.origins import found_at
from tests.simulation.whole.world import ROOT, until

RAISE = f"ALTER CLUSTER SET version = {WIRE_VERSION}"
MAY_CLOSE, HAS_CLOSED = ROOT / "may_close", ROOT / "has_closed"
IS_CHECKED = ROOT / "is_checked"


def close_late() -> None:
    """Hold up the end of a forwarded session, as a slow link would."""
    close = Session.close

    async def held_up(session, *arguments):
        context = session.context
        is_held = context.settings.get("application_name") == "lasting"
        while is_held and not MAY_CLOSE.exists():
            await context.node.transactions.pause(0.05)
        await close(session, *arguments)
        if is_held:
            HAS_CLOSED.touch()

    Session.close = held_up


async def outlast_the_raise(world) -> None:
    found_at(world, SINGLE_GROUP_VERSION)
    cluster = await with_table(world, 2, "--num-groups", "1")
    coordinator = await cluster.leader(1)
    coordinator.call(close_late)
    [gateway] = [node for node in cluster.nodes if node is not coordinator]
    async with gateway.session(server_settings={"application_name": "lasting"}) as client:
        await client.execute("UPDATE t SET v = 1")
        await coordinator.query(RAISE)
        await client.execute("CREATE TEMP TABLE mine AS SELECT 1 AS n")
        MAY_CLOSE.touch()
        await until(HAS_CLOSED.exists, READY_SECONDS, "end of the forwarded session")
        assert await client.fetch("TABLE mine") == [(1,)]


def test_a_session_keeps_its_temporary_tables_when_its_copy_at_the_coordinator_ends() -> None:
    simulate(outlast_the_raise)


async def rewrite_across_the_raise(world) -> list[str]:
    found_at(world, features.FORMER_ROWS.version - 1)
    [first, second] = (await with_table(world, 2)).nodes
    async with first.session() as writer, second.session() as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        await writer.execute("BEGIN; ALTER TABLE t DROP CONSTRAINT t_pkey")
        await first.query(RAISE)
        return [await outcome(writer, "COMMIT"), await outcome(reader, "TABLE t")]


def test_a_rewrite_that_has_kept_no_former_storage_fails_after_the_raise() -> None:
    assert simulate(rewrite_across_the_raise) == ["40001", "SELECT 1"]


def propose_late() -> None:
    """Hold up catalog changes between their last check and the log."""
    propose = OrderedChanges._propose

    async def held_up(changes, command):
        IS_CHECKED.touch()
        await changes._coordinator.pause(2)
        return await propose(changes, command)

    OrderedChanges._propose = held_up


async def raise_amid_a_commit(world) -> list[str]:
    found_at(world, features.FORMER_ROWS.version - 1)
    [first, second] = (await with_table(world, 2)).nodes
    async with first.session() as writer, second.session() as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        for node in (first, second):
            node.call(propose_late)
        rewrite = asyncio.create_task(outcome(writer, "ALTER TABLE t DROP CONSTRAINT t_pkey"))
        await until(IS_CHECKED.exists, READY_SECONDS, "checked change")
        await second.query(RAISE)
        return [await rewrite, await outcome(reader, "TABLE t")]


def test_the_raise_waits_for_a_rewrite_that_is_being_committed() -> None:
    assert simulate(raise_amid_a_commit) == ["ALTER TABLE", "40001"]


class RequestRot(rotting.Rot):
    """Strikes the first request row whenever those are scanned, so that no repair helps."""

    def meet(self, space, start, end) -> None:
        if (start, end) == request_rows.KEYS:
            super().meet(space, start, end)


def rot_requests() -> None:
    rotting.AIMED_VALUES, rotting.CATALOG_SHARE = 1, 0.0
    rotting.watch_reads()
    rotting.set_rot(RequestRot(Random(0), ".rows", 1.0, 10_000, width=1))


async def take_over_damaged_requests(world) -> None:
    found_at(world, CENTRAL_VERSION)
    cluster = await with_table(world, 2, "--num-groups", "2")
    for node in cluster.nodes:
        await node.query("UPDATE t SET v = v + 1")
    await cluster.nodes[0].query(RAISE)
    leader = await cluster.leader(0)
    await leader.drain()
    world.on_start.append(rot_requests)
    leader.start()
    await leader.ready()
    assert await leader.query("SELECT v FROM t") == [(2,)]
    assert "rot: 1 from" in leader.log()


def test_a_damaged_request_row_does_not_keep_a_leader_from_serving() -> None:
    simulate(take_over_damaged_requests)
