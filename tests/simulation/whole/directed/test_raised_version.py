"""What an older cluster leaves behind does no harm after its version is raised."""

from random import Random

from cluster.transport.config import WIRE_VERSION
from nodedb.server.older_clusters.requests import request_rows
from nodedb.session.session import Session
from tests.lib.older_clusters import CENTRAL_VERSION, SINGLE_GROUP_VERSION
from tests.simulation.whole import rotting
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import with_table
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.origins import found_at
from tests.simulation.whole.world import ROOT, until

RAISE = f"ALTER CLUSTER SET version = {WIRE_VERSION}"
MAY_CLOSE, HAS_CLOSED = ROOT / "may_close", ROOT / "has_closed"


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
