"""Advisory locks, NOTIFY and temporary tables while one node is slow, cut off or frozen."""

import asyncio

import asyncpg
import pytest

from tests.lib.forwarding import FORWARDED
from tests.lib.raw_client import RawClient
from tests.simulation.whole.directed.clients import (
    as_sent,
    cut_off,
    delayed,
    frozen,
    outcome,
    roles,
    taking,
    with_table,
)
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SECONDS = 20
UNHINDERED_SECONDS = 0.7
"""Less than an election or the fencing of a silent node would take."""


async def listening(node, channel):
    """Return a listener, and the list to which it adds what it hears."""
    connection, heard = await node.connect(), []
    await connection.add_listener(channel, lambda *told: heard.append(told[-1]))
    return connection, heard


async def require_heard(heard, expected):
    await until(lambda: len(heard) >= len(expected), SECONDS, "notifications")
    assert heard == expected


@simulated(with_table)
async def test_notifying_commits_do_not_wait_for_a_silent_listener(cluster):
    *near, far = await roles(cluster)
    listeners = {node: await listening(node, "turns") for node in cluster.nodes}

    async def send(node):
        async with node.session() as sender:
            await sender.execute("BEGIN; NOTIFY turns, 'never'; ROLLBACK")
            for _ in range(5):
                await sender.execute(
                    "WITH next AS (UPDATE t SET v = v + 1 RETURNING v)"
                    " SELECT pg_notify('turns', v::text) FROM next"
                )

    expected = [str(n) for n in range(1, 21)]
    with cut_off(cluster, far), taking(cluster.world, 0, UNHINDERED_SECONDS):
        await asyncio.gather(*map(send, near * 2))
        for node in near:
            await require_heard(listeners[node][1], expected)
        assert not listeners[far][1]
    await require_heard(listeners[far][1], expected)


@simulated(with_table)
async def test_concurrent_commits_share_entries_of_the_log(cluster):
    leader, sender = await cluster.leader(0), (await roles(cluster))[-1]
    await sender.query("NOTIFY nobody")
    applied = "SELECT last_applied FROM [SHOW RAFT GROUPS] WHERE group_id = 0"
    connections = [await sender.connect() for _ in range(12)]
    [(before,)] = await leader.query(applied)
    with delayed(cluster, sender, 0.05):
        await asyncio.gather(*(each.execute("NOTIFY nobody") for each in connections))
    assert (await leader.query(applied))[0][0] - before < len(connections)


@simulated(with_table)
async def test_a_far_listener_hears_exactly_what_commits_after_its_listen(cluster):
    sender, far = await (await cluster.leader(0)).connect(), (await roles(cluster))[-1]
    with delayed(cluster, far, 0.05):
        await sender.execute("NOTIFY news, 'earlier'")
        listener, heard = await listening(far, "news")
        await sender.execute("NOTIFY news, 'later'")
        await listener.execute("UNLISTEN news")
        await sender.execute("NOTIFY news, 'too late'")
        await listener.execute("LISTEN news; NOTIFY news, 'own'")
        assert heard == ["later", "own"]


@simulated(with_table)
async def test_temporary_tables_do_not_wait_for_a_silent_node(cluster):
    *near, far = await roles(cluster)
    with cut_off(cluster, far), taking(cluster.world, 0, UNHINDERED_SECONDS):
        for node in near:
            client = await node.connect()
            run = client.execute
            await run("CREATE TEMP TABLE own (id serial PRIMARY KEY, n int)")
            await run("INSERT INTO own (n) VALUES (1); CREATE INDEX ON own (n)")
            await run("ALTER TABLE own ADD m int DEFAULT 2")
            await run("CREATE TEMP VIEW seen AS SELECT * FROM own")
            assert await client.fetch("SELECT * FROM seen") == [(1, 1, 2)]
            await run("ANALYZE own")
            await run("BEGIN; LOCK own; TRUNCATE own; COMMIT")
            await run("BEGIN; CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT * FROM t; COMMIT")
            await run("DROP TABLE own CASCADE")
            await run("DISCARD TEMP")


@simulated(with_table)
async def test_other_sessions_cannot_use_a_temporary_table_but_must_respect_it(cluster):
    far = (await roles(cluster))[-1]
    async with (await cluster.leader(0)).session() as owner, far.session() as other:
        await owner.execute("CREATE TABLE base (a int); CREATE TYPE mood AS ENUM ('calm')")
        with delayed(cluster, far, 0.05):
            await owner.execute(
                "CREATE TEMP TABLE own (m mood); CREATE TEMP VIEW seen AS SELECT a FROM base"
            )
            for text in ("DROP TYPE mood", "DROP TABLE base"):
                with pytest.raises(asyncpg.DependentObjectsStillExistError):
                    await other.execute(text)
        with pytest.raises(asyncpg.FeatureNotSupportedError, match="other sessions"):
            await other.execute(f"SELECT * FROM pg_temp_{owner.get_server_pid()}.own")


@pytest.mark.parametrize(
    "text",
    [
        "ALTER TABLE {} ALTER a SET STATISTICS 5",
        "CLUSTER {} USING own_pkey",
        "CREATE INDEX ON {} (a)",
        "REINDEX TABLE {}",
        "SELECT nextval('{}_a_seq')",
        "SELECT setval('{}_a_seq', 5)",
        "TRUNCATE {}",
    ],
)
@simulated(with_table)
async def test_other_sessions_cannot_change_a_temporary_table(cluster, text):
    async with cluster.nodes[0].session() as owner, cluster.nodes[1].session() as other:
        await owner.execute("CREATE TEMP TABLE own (a serial PRIMARY KEY)")
        name = f"pg_temp_{owner.get_server_pid()}.own"
        finding = f"SELECT to_regclass('{name}')::text"
        await until(lambda: other.fetchval(finding), SECONDS, "table at the other node")
        with pytest.raises(asyncpg.FeatureNotSupportedError, match="tables of other sessions"):
            await other.execute(text.format(name))
        await owner.execute(text.format(name))
        await other.execute(f"DROP TABLE {name}")


@pytest.mark.parametrize("fault", ["cut", "freeze"])
@simulated(with_table)
async def test_nobody_is_answered_once_another_session_has_the_lock(cluster, fault):
    far = (await roles(cluster))[-1]
    idle = RawClient(far.host, far.port)
    idle.simple("SELECT pg_advisory_lock(2, 0)")
    pinging, block, forwarded, sleeping, plain = [await far.connect() for _ in range(5)]
    await pinging.execute("SELECT pg_advisory_lock(2, 1)")
    await sleeping.execute("SELECT pg_advisory_lock(2, 2)")
    await block.execute("BEGIN")
    await block.execute("SELECT pg_advisory_xact_lock(2, 3)")

    async def begins_elsewhere():
        await forwarded.execute("ROLLBACK")
        await forwarded.execute("BEGIN")
        before = (await far.metrics())[FORWARDED]
        await forwarded.execute("DELETE FROM t WHERE v < 0")
        return (await far.metrics())[FORWARDED] > before

    await until(begins_elsewhere, SECONDS, "forwarded block")
    await forwarded.execute("SELECT pg_advisory_xact_lock(2, 4)")
    rival = await cluster.leader(0)
    sleep = asyncio.create_task(sleeping.execute("SELECT pg_sleep(4)"))
    with cut_off(cluster, far) if fault == "cut" else frozen(far):
        await rival.query("SELECT pg_advisory_xact_lock(2, key) FROM generate_series(0, 4) key")
        if fault == "cut":
            assert await plain.fetchval("SELECT 1") == 1
        pings = asyncio.gather(*(outcome(each, "SELECT 1") for each in (pinging, block, forwarded)))
        await asyncio.sleep(0.2)
    with pytest.raises(asyncpg.PostgresError) as caught:
        await sleep
    assert as_sent(caught.value).sqlstate == "57P01"
    assert "advisory locks are lost" in str(as_sent(caught.value))
    assert await pings in (["57P01"] * 3, ["57P01", "57P01", "40001"])
    assert idle.read() == ("E", "57P01")
    assert await plain.fetchval("SELECT 1") == 1


@simulated(with_table)
async def test_holders_and_listeners_outlast_a_new_metadata_leader(cluster):
    target, leader = (await roles(cluster))[-1], await cluster.leader(0)
    listeners = [await listening(node, "change") for node in cluster.nodes]
    for key, (session, _) in enumerate(listeners):
        await session.execute(f"SELECT pg_advisory_lock(1, {key})")
    sender, sent, logged = await leader.connect(), [], len(target.log())
    await cluster.transfer(1, target)

    async def send():
        sent.append(str(len(sent)))
        await sender.execute(f"NOTIFY change, '{sent[-1]}'")
        return "leads groups 0 and 1 from" in target.log()[logged:]

    await until(send, SECONDS, "new leader")
    for key, (session, heard) in enumerate(listeners):
        await require_heard(heard, sent)
        assert await leader.query(f"SELECT pg_try_advisory_lock(1, {key})") == [(False,)]
        await session.execute("SELECT 1")


@simulated(with_table)
async def test_a_detour_is_kept_while_its_pings_wait_behind_a_long_value(cluster):
    home, _, gateway = await roles(cluster)
    network, links = cluster.world.network, gateway.links([home.host])

    def detours() -> list[int]:
        return [node.log().count("is broken: going through") for node in cluster.nodes]

    before = detours()
    network.cut(links)
    await asyncio.sleep(5)
    taken = detours()
    assert sum(taken) > sum(before)
    network.bytes_per_second, usual = 1e6, network.bytes_per_second
    try:
        assert await roles(cluster) == [home, _, gateway]
        with taking(cluster.world, 3, SECONDS):  # The pings are a second apart.
            long = await gateway.query("SELECT repeat(v::text, 4000000) FROM t WHERE id = 1")
        assert len(long[0][0]) >= 4_000_000
        assert detours() == taken
    finally:
        network.bytes_per_second = usual
        network.heal(links)


@simulated(with_table)
async def test_a_node_learns_that_another_nodes_queue_has_emptied(cluster):
    await cluster.ready()
    usage, heard = "SELECT pg_notification_queue_usage()", []
    async with cluster.nodes[0].session() as sender, cluster.nodes[1].session() as listener:
        await listener.add_listener("news", lambda *event: heard.append(event[-1]))
        await listener.execute("BEGIN")
        await sender.execute("NOTIFY news, 'first'")
        await until(lambda: sender.fetchval(f"{usage} > 0"), SECONDS, "queued notification")
        await listener.execute("COMMIT")
        await until(lambda: sender.fetchval(f"{usage} = 0"), SECONDS, "empty queue")
        assert heard == ["first"]
