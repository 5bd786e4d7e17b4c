"""A view without tables is data too: a node that has missed its change does not answer from it."""

import asyncio

import asyncpg
import pytest

from tests.simulation.whole.directed.clients import cut_off, frozen, with_table
from tests.simulation.whole.launcher import simulate

FENCED_SECONDS = 15


async def read_after_missed_changes(world):
    cluster = await with_table(world, 3)
    behind, other, _ = cluster.nodes
    writer = await other.connect()
    await writer.execute(
        "CREATE VIEW replaced AS SELECT 1 AS n; CREATE VIEW revoked AS SELECT 1 AS n;"
        "CREATE VIEW monitoring AS SELECT count(*) FROM pg_class WHERE relname = 'replaced';"
        "CREATE ROLE reader; GRANT SELECT ON replaced, revoked, monitoring TO reader"
    )
    reader = await behind.connect()
    await reader.execute("SET ROLE reader")
    for view in ("replaced", "revoked") * 5:
        assert await reader.fetchval(f"TABLE {view}") == 1
    with cut_off(cluster, behind):
        with frozen(behind):
            await asyncio.sleep(FENCED_SECONDS)
            await writer.execute(
                "CREATE OR REPLACE VIEW replaced AS SELECT 2 AS n; REVOKE ALL ON revoked FROM reader"
            )
        for view in ("replaced", "revoked"):
            with pytest.raises(asyncpg.CannotConnectNowError):
                await reader.fetchval(f"TABLE {view}")
        assert await reader.fetchval("TABLE monitoring") == 1
    assert await reader.fetchval("TABLE replaced") == 2
    with pytest.raises(asyncpg.InsufficientPrivilegeError):
        await reader.fetchval("TABLE revoked")


def test_a_node_that_has_missed_a_change_of_a_view():
    simulate(read_after_missed_changes)
