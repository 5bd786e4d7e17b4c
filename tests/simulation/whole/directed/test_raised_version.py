"""Sessions and changes that are under way while the cluster version is raised."""

import asyncio

from cluster.transport.config import WIRE_VERSION
from nodedb.session.session import Session
from nodedb.txn.commit.ordered_changes import OrderedChanges
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import outcome, roles, taking, with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.origins import PREVIOUS_VERSION, found_at_previous_version
from tests.simulation.whole.world import ROOT, until

RAISE = f"ALTER CLUSTER SET version = {WIRE_VERSION}"
MAY_CLOSE, HAS_CLOSED = ROOT / "may_close", ROOT / "has_closed"
IS_CHECKED = ROOT / "is_checked"
LATE_SECONDS = 2


async def before_the_raise(world):
    found_at_previous_version(world)
    cluster = await with_table(world, 2)
    shown = dict(await cluster.nodes[0].query("SHOW CLUSTER"))
    assert int(shown["cluster_version"]) == PREVIOUS_VERSION < WIRE_VERSION
    return cluster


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
    upstream, gateway = await roles(await before_the_raise(world))
    upstream.call(close_late)
    async with gateway.session(server_settings={"application_name": "lasting"}) as client:
        await client.execute("UPDATE t SET v = 1")
        await upstream.query(RAISE)
        await client.execute("CREATE TEMP TABLE mine AS SELECT 1 AS n")
        MAY_CLOSE.touch()
        await until(HAS_CLOSED.exists, READY_SECONDS, "end of the forwarded session")
        assert await client.fetch("TABLE mine") == [(1,)]


def test_a_session_keeps_its_temporary_tables_when_its_copy_at_the_upstream_ends() -> None:
    simulate(outlast_the_raise)


async def rewrite_across_the_raise(world) -> list[str]:
    [first, second] = (await before_the_raise(world)).nodes
    async with first.session() as writer, second.session() as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        await writer.execute("BEGIN; ALTER TABLE t DROP CONSTRAINT t_pkey")
        await first.query(RAISE)
        return [await outcome(writer, "COMMIT"), await outcome(reader, "TABLE t")]


def test_a_rewrite_and_an_older_snapshot_outlast_the_raise() -> None:
    assert simulate(rewrite_across_the_raise) == ["COMMIT", "SELECT 1"]


def propose_late() -> None:
    """Hold up catalog changes between their last check and the log."""
    propose = OrderedChanges._propose

    async def held_up(changes, command):
        IS_CHECKED.touch()
        await changes._coordinator.pause(LATE_SECONDS)
        return await propose(changes, command)

    OrderedChanges._propose = held_up


async def raise_amid_a_commit(world) -> list[str]:
    [first, second] = (await before_the_raise(world)).nodes
    async with first.session() as writer, second.session() as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        for node in (first, second):
            node.call(propose_late)
        rewrite = asyncio.create_task(outcome(writer, "ALTER TABLE t DROP CONSTRAINT t_pkey"))
        await until(IS_CHECKED.exists, READY_SECONDS, "checked change")
        with taking(world, LATE_SECONDS - 0.5, LATE_SECONDS + 1):
            await second.query(RAISE)
        return [await rewrite, await outcome(reader, "TABLE t")]


def test_the_raise_waits_for_a_rewrite_that_is_being_committed() -> None:
    assert simulate(raise_amid_a_commit) == ["ALTER TABLE", "SELECT 1"]
