"""What must hold for any cluster once its faults are over, whatever its clients have done."""

import asyncio

from nodedb.runtime.task_supervisor import PATIENCE_SECONDS, TaskProgress
from nodedb.server.member.maintenance.left_storage import SWEEP_SECONDS
from tests.fault.collection import stored_versions
from tests.histories.clients import Client
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.world import until

SETTLE_SECONDS = 120.0
WAITING_SECONDS = 4.0
AMPLE_ROOM = 'nodedb_store_room_level{level="ample"}'
_USERS_SCHEMAS = (
    "SELECT nspname FROM pg_namespace WHERE nspname !~ '^(pg_|nodedb_|information_schema)'"
)
_UNFINISHED = (
    "SELECT pid, state, query FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND state <> 'idle'",
    "SELECT * FROM pg_locks WHERE pid IS DISTINCT FROM pg_backend_pid()",
)
_BACKLOGS = ("nodedb_dropped_storages", "nodedb_tasks_stalled")


def lose_patience_early() -> None:
    """Have a node call a waiting task stalled within a run's length, not after ten minutes."""
    begin = TaskProgress.__init__
    TaskProgress.__init__ = lambda self, title, patience, *more, **named: begin(
        self, title, patience * WAITING_SECONDS / PATIENCE_SECONDS, *more, **named
    )


async def _until_none(find, what: str) -> None:
    """Wait until a coroutine function finds nothing, or fail with what it finds."""
    found = None

    async def is_gone() -> bool:
        nonlocal found
        return not (found := await find())

    try:
        await until(is_gone, SETTLE_SECONDS, what)
    except AssertionError as error:
        raise AssertionError(f"{error}: {found}") from None


async def require_room(cluster: Cluster, client: Client) -> None:
    """Every node must have noticed that its disk is free again, and the groups must take rows."""
    for node in cluster.nodes:
        assert (await node.metrics())[AMPLE_ROOM], f"{node.name} still lacks space"
    await client.until_done(
        "CREATE TABLE IF NOT EXISTS public.room (id int PRIMARY KEY) WITH (distribution = 'hash')"
    )
    await client.until_done(
        "INSERT INTO public.room SELECT generate_series(1, 32) ON CONFLICT DO NOTHING"
    )


async def require_nothing_hangs(client: Client) -> None:
    async def unfinished():
        return [row for text in _UNFINISHED for row in await client.until_done(text)]

    await _until_none(unfinished, "end of all work")


async def require_equal_copies(client: Client) -> None:
    """Compare replicas with each other, and indexes with their tables."""

    async def unchecked():
        rows = [row for row in await client.until_done("CHECK CLUSTER") if row["status"] != "ok"]
        assert all(row["status"] != "faulty" for row in rows), rows
        return rows

    await _until_none(unchecked, "complete check")


async def require_space_back(cluster: Cluster, client: Client, *, had_faults: bool) -> None:
    """Drop all tables and stop the nodes: their stores must hold no version of any row.

    After a fault, a DROP or TRUNCATE may have committed without telling the groups. No backlog
    shows that storage until a sweep finds it, and a restarted node first sweeps a period later.
    """
    # A replica that is added just before the stop would be amid the log, before the DROP.
    await client.until_done("ALTER CLUSTER SET rebalance_interval = 0")
    names = ", ".join(name for (name,) in await client.until_done(_USERS_SCHEMAS))
    await client.until_done(f"DROP SCHEMA IF EXISTS {names} CASCADE")
    client.close()

    async def collecting():
        await asyncio.sleep(1)
        for node in cluster.nodes:
            metrics = await node.metrics()
            if names := [name for name in _BACKLOGS if metrics[name]]:
                return node.name, names
        return None

    await asyncio.sleep(WAITING_SECONDS + (SWEEP_SECONDS if had_faults else 0))
    await _until_none(collecting, "end of the background work")
    await asyncio.gather(*(node.drain() for node in cluster.nodes))
    left = {node.name: +stored_versions(node.store) for node in cluster.nodes}
    assert not any(left.values()), f"versions of dropped tables stay: {left}"
