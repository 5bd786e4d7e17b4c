"""A statement that is run again after a lost leader or lease has only the rest of its time."""

import asyncio
import contextlib

import pytest

from tests.lib import raw_client
from tests.simulation.whole.directed.clients import cut_off, outcome, roles, taking, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

LIMIT_SECONDS = 8
LATE_SECONDS = 0.1
SLOW = "SELECT pg_sleep(60) FROM t"


@contextlib.asynccontextmanager
async def limited(node):
    """Yield a session with a limit, and check afterwards that a new statement has all of it."""
    async with node.session(server_settings={"statement_timeout": f"{LIMIT_SECONDS}s"}) as client:
        await client.execute("TABLE t")
        yield client
        await node.ready()
        assert await outcome(client, f"SELECT pg_sleep({LIMIT_SECONDS - 1})") == "SELECT 1"


def on_time(node):
    return taking(node.world, LIMIT_SECONDS - LATE_SECONDS, LIMIT_SECONDS + LATE_SECONDS)


@pytest.mark.parametrize(
    "write",
    [
        ("UPDATE t SET v = v * 2 WHERE id = $1", 1),
        ("UPDATE t SET v = 1 WHERE id > $1 AND pg_sleep(0) IS NOT NULL", 0),
    ],
    ids=["fast path", "general path"],
)
@simulated(with_table)
async def test_a_commit_that_a_deposed_leader_has_lost(cluster, write):
    leader, _, other = await roles(cluster)
    async with limited(leader) as client, other.session() as holder:
        for _ in range(5):
            await client.execute(*write)
        with on_time(leader):
            with cut_off(cluster, leader):
                repeated = asyncio.create_task(outcome(client, *write))
                await holder.execute("BEGIN; UPDATE t SET v = 1 WHERE id = 1")
            assert await repeated == "57014"


@pytest.mark.parametrize(("cut_seconds", "expected"), [(6, "57014"), (60, "57P03")])
@simulated(with_table)
async def test_a_gateway_that_has_lost_its_upstream_and_its_lease(cluster, cut_seconds, expected):
    *_, gateway = await roles(cluster)
    async with limited(gateway) as client:
        await client.execute("SET nodedb.replica_reads = off")
        await client.execute("TABLE t")  # The session has its upstream.
        with on_time(gateway):
            with cut_off(cluster, gateway):
                repeated = asyncio.create_task(outcome(client, SLOW))
                await asyncio.wait([repeated], timeout=cut_seconds)
            assert await repeated == expected


@pytest.mark.parametrize("is_prepared", [False, True])
@simulated(with_table)
async def test_the_wait_for_a_lease_counts(cluster, is_prepared):
    *_, gateway = await roles(cluster)
    statement = ("SELECT pg_sleep($1) FROM t", 60) if is_prepared else (SLOW,)
    async with limited(gateway) as client:

        async def has_no_lease():
            return await outcome(client, "TABLE t") == "57P03"

        await client.execute("SELECT pg_sleep($1) FROM t", 0)
        with contextlib.ExitStack() as cut:
            cut.enter_context(cut_off(cluster, gateway))
            await until(has_no_lease, 60, "end of the lease")
            with on_time(gateway):
                waiting = asyncio.create_task(outcome(client, *statement))
                await asyncio.wait([waiting], timeout=1)
                cut.close()
                assert await waiting == "57014"


@pytest.mark.parametrize("end", [raw_client.SYNC, raw_client.message(b"H")], ids=["sync", "flush"])
@simulated(with_table)
async def test_a_batch_without_a_statement_does_not_charge_the_next(cluster, end):
    *_, gateway = await roles(cluster)
    async with limited(gateway) as probe:

        async def has_no_lease():
            return await outcome(probe, "TABLE t") == "57P03"

        with contextlib.closing(raw_client.RawClient(gateway.host, gateway.port)) as client:
            client.simple(f"SET statement_timeout = '{LIMIT_SECONDS}s'")
            client.batch(raw_client.parse("FETCH c", "s"))  # Describing it needs the lease.
            with cut_off(cluster, gateway):
                await until(has_no_lease, 60, "end of the lease")
                client.send(raw_client.describe("S", "s"), end)
                await outcome(probe, "SELECT pg_sleep(2)")
            assert [client.read()[0], client.read()[0]] == ["t", "n"]
            if end == raw_client.SYNC:
                client.read_to_ready()
            await gateway.ready()
            assert ("C", "SELECT 1") in client.simple(f"SELECT pg_sleep({LIMIT_SECONDS - 1})")


@simulated(with_table)
async def test_a_reading_block_waits_for_a_lease_only_for_the_rest_of_its_time(cluster):
    *_, gateway = await roles(cluster)
    async with limited(gateway) as client:
        await client.execute("BEGIN")
        await client.execute("TABLE t")
        with on_time(gateway), cut_off(cluster, gateway):
            assert await outcome(client, SLOW) == "57014"
        await client.execute("ROLLBACK")


@simulated(with_table)
async def test_a_lost_write_that_has_drawn_from_a_sequence_is_not_repeated(cluster):
    leader, _, other = await roles(cluster)
    write = "UPDATE t SET v = nextval('drawn') WHERE id BETWEEN $1 AND $1"
    async with limited(leader) as client:
        await client.execute("CREATE SEQUENCE drawn")
        await client.execute("SELECT nextval('drawn')")
        for _ in range(60):
            await client.execute(write, 0)
        with cut_off(cluster, leader):
            lost = asyncio.create_task(outcome(client, write, 1))
            await other.query("UPDATE t SET v = -1 WHERE id = 1")
        assert (await lost, await other.query("SELECT v FROM t")) == ("40001", [(-1,)])
