"""A session gives up an upstream that it does not use, unless it has something open there."""

import asyncio

from nodedb.pgwire.forwarding import upstream_links
from nodedb.pgwire.forwarding.upstream_links import UpstreamLinks
from tests.simulation.whole.directed.clients import roles, with_table
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

IDLE_SECONDS = 1.0
WRITE = "UPDATE t SET v = v + 1"


def closed_mark(process_id: int):
    return ROOT / f"closed by {process_id}"


async def at_gateway(world):
    upstream_links.IDLE_SECONDS, close = IDLE_SECONDS, UpstreamLinks.close

    def noting(links, link):
        closed_mark(links._session.process_id).touch()
        close(links, link)

    UpstreamLinks.close = noting
    return (await roles(await with_table(world)))[-1]


@simulated(at_gateway)
async def test_an_idle_session_lets_go_and_keeps_its_state(gateway):
    async with gateway.session() as client:
        before = await client.fetchval("SELECT v FROM t")
        await client.execute(f"{WRITE}; SELECT set_config('app.step', '5', false)")
        await until(closed_mark(client.get_server_pid()).exists, 3 * IDLE_SECONDS, "closed link")
        stepped = "UPDATE t SET v = v + current_setting('app.step')::int RETURNING v"
        assert await client.fetchval(stepped) == before + 6


@simulated(at_gateway)
async def test_an_open_block_and_a_long_statement_keep_their_upstream(gateway):
    async with gateway.session() as client:
        before = await client.fetchval("SELECT v FROM t")
        await client.execute(f"BEGIN; {WRITE}")
        await asyncio.sleep(3 * IDLE_SECONDS)
        assert await client.execute("COMMIT") == "COMMIT"
        await client.execute(f"{WRITE} RETURNING pg_sleep({3 * IDLE_SECONDS})")
        assert not closed_mark(client.get_server_pid()).exists()
        assert await client.fetchval("SELECT v FROM t") == before + 2
