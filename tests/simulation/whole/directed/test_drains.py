"""A node that leaves finishes what it coordinates, and no other node's client notices (rule 148)."""

import asyncio
import contextlib
import signal

import asyncpg
import pytest

from nodedb.pgwire.forwarded_session import ForwardedSession
from nodedb.server.member.placement import placing
from tests.simulation.whole.cluster import READY_SECONDS
from tests.simulation.whole.directed.clients import outcome, roles, taking, with_table
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

OPENINGS = (
    "SELECT count(*) FROM t",
    "SAVEPOINT first",
    "SELECT pg_advisory_xact_lock({})",
    "CREATE TABLE made_{} (id int)",
    "INSERT INTO hashed SELECT {} * 100 + i FROM generate_series(1, 20) i",
)


async def start(world, size=3):
    make_switchable(
        "hangs up", ForwardedSession, "dismiss", lambda session: session.abort("drains")
    )
    make_switchable("removes early", placing, "has_work_to_finish", lambda *_: False)
    cluster = await with_table(world, size)
    await cluster.nodes[0].query(
        "CREATE TABLE hashed (id int PRIMARY KEY) WITH (distribution = 'hash')"
    )
    return cluster


async def start_five(world):
    return await start(world, 5)


@contextlib.asynccontextmanager
async def restarting(node):
    """Begin a drain, and start the node again after the block."""
    node.send_signal(signal.SIGTERM)
    try:
        yield
    finally:
        assert await node.ended() == 0
        node.start()
        await node.ready()
        await asyncio.sleep(5)  # The leads spread again.


async def open_blocks(*nodes) -> list[asyncpg.Connection]:
    """Begin a block in each way at each node. Every block inserts a row."""
    [(key,)] = await nodes[0].query("SELECT max(id) FROM t")
    clients = []
    for node in nodes:
        for opening in OPENINGS:
            key += 1
            clients.append(client := await node.connect())
            for text in ("BEGIN", opening, "INSERT INTO t VALUES ({}, 0)", "SET a.b = 'kept'"):
                await client.execute(text.format(key))
    return clients


async def finish_blocks(own, others) -> None:
    for client in own:
        assert await outcome(client, "COMMIT") == "COMMIT"
        assert await outcome(client, "UPDATE t SET v = -1") == "57P01"
    for client in others:
        assert await outcome(client, "COMMIT") == "COMMIT"


@simulated(start)
async def test_blocks_finish_after_the_leads_have_moved(cluster):
    leader, _, gateway = await roles(cluster)
    [(before,)] = await gateway.query("SELECT count(*) FROM t")
    clients = await open_blocks(leader, gateway)
    own, others = clients[: len(OPENINGS)], clients[len(OPENINGS) :]
    async with restarting(leader):
        await asyncio.sleep(10)
        assert all(each["role"] != "leader" for each in await own[1].fetch("SHOW RAFT GROUPS"))
        await gateway.query("UPDATE t SET v = v + 1 WHERE id = 1")
        await finish_blocks(own, others[:1])
        await asyncio.sleep(6)  # The node coordinates nothing now, but may still have locks.
        await finish_blocks((), others[1:])
        with taking(cluster.world, 0, 3):
            await leader.ended()
        for client in others:
            found = await client.fetch(
                "SELECT count(*), current_setting('a.b') FROM t WHERE v >= 0"
            )
            assert found == [(before + len(clients), "kept")]
            await client.close()


@simulated(start)
async def test_a_rolling_restart_fails_no_block(cluster):
    """The same test on real nodes has to make them patient. These have the default time-outs."""
    for node in cluster.nodes:
        clients = await open_blocks(node, *(each for each in cluster.nodes if each is not node))
        own, elsewhere = clients[: len(OPENINGS)], clients[len(OPENINGS) :]
        async with restarting(node):
            await asyncio.sleep(3)
            await finish_blocks(own, elsewhere)
        for client in elsewhere:
            await client.close()


@simulated(start)
async def test_the_clusters_setting_limits_the_wait_and_every_client_gets_57p01(cluster):
    leader, _, node = await roles(cluster)
    await leader.query("ALTER CLUSTER SET drain_transaction_wait = '3s'")
    clients = [await node.connect() for _ in range(3)]
    await clients[0].execute("BEGIN; UPDATE t SET v = v + 1")
    texts = "SELECT pg_sleep(99)", "UPDATE t SET v = 0", "LISTEN a; SELECT pg_sleep(99)"
    outcomes = asyncio.gather(*map(outcome, clients, texts))
    await asyncio.sleep(0.5)
    async with restarting(node):
        with taking(cluster.world, 3, 4):
            assert await outcomes == 3 * ["57P01"]
    await leader.query("ALTER CLUSTER RESET drain_transaction_wait")


async def read_slowly_across_a_drain(cluster) -> str:
    """The upstream has finished the statement, but its gateway has not taken all of the answer."""
    leader, _, gateway = await roles(cluster)
    async with gateway.session(server_settings={"nodedb.replica_reads": "off"}) as client:
        client._transport.pause_reading()
        text = "SELECT repeat(md5(random()::text), 900) FROM t, generate_series(1, 50) WHERE id = 1"
        reading = asyncio.create_task(outcome(client, text))
        await asyncio.sleep(1)
        async with restarting(leader):
            await asyncio.sleep(3)
            client._transport.resume_reading()
            return await reading


@pytest.mark.canary
@simulated(start)
async def test_an_upstream_stays_until_its_answers_have_arrived(cluster):
    assert await read_slowly_across_a_drain(cluster) == "SELECT 50"
    with planted("hangs up"):
        assert await read_slowly_across_a_drain(cluster) == "40001"


async def decommission_under_blocks(cluster, *, is_taken_back=False) -> None:
    node, *_, gateway = await roles(cluster)
    node_id, clients = await node.node_id(), await open_blocks(node, gateway)
    await gateway.query(f"ALTER CLUSTER DECOMMISSION NODE {node_id}")

    async def is_draining() -> bool:
        return not node.is_running or "transactions" in (await node.http("/health/drain"))[1]

    await until(is_draining, READY_SECONDS, "drain")
    await asyncio.sleep(8)
    assert node.is_running, "it has left its clients"
    if is_taken_back:
        await gateway.query(f"ALTER CLUSTER RECOMMISSION NODE {node_id}")
    await finish_blocks(clients[: len(OPENINGS)], clients[len(OPENINGS) :])
    if is_taken_back:
        await node.ready()
        assert await node.query("SELECT id FROM t WHERE id = 1") == [(1,)]
        await asyncio.sleep(10)
    else:
        assert await node.ended(10) == 0
        cluster.nodes.remove(node)


@pytest.mark.parametrize("is_taken_back", [True, False])
@simulated(start_five)
async def test_a_decommission_waits_for_the_nodes_transactions(cluster, is_taken_back):
    await decommission_under_blocks(cluster, is_taken_back=is_taken_back)


@pytest.mark.canary
@simulated(start_five)
async def test_canary_a_node_is_removed_while_it_coordinates(cluster):
    with planted("removes early"), pytest.raises(AssertionError, match="left its clients"):
        await decommission_under_blocks(cluster)
