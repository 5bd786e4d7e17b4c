"""A slot that is older than a data group gets all of its commits (rule 190)."""

import pytest

from nodedb.derived.feed import retention
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.test_giving_way import PLACE
from tests.simulation.whole.launcher import simulate

CREATE = "SELECT FROM pg_create_logical_replication_slot('s', 'test_decoding')"
CHANGES = "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data ~ '^table'"


async def write_to_a_new_group(world, order: str) -> None:
    retention.TICK_SECONDS = 3600.0  # No periodic work switches the new journal on in time.
    cluster = await Cluster(world, 2, "--num-groups", "1", "--locality", "region=eu").start()
    db = await cluster.nodes[0].connect()
    await db.execute("CREATE TABLE first_home AS SELECT 1 AS id")
    await db.execute(CREATE)
    await db.execute(order)
    await db.execute("SET nodedb.home = 'schema'; CREATE SCHEMA fresh")
    await db.execute("CREATE TABLE fresh.n (id int PRIMARY KEY) WITH (distribution = 'home')")
    await db.execute("INSERT INTO fresh.n VALUES (1)")
    assert await db.fetchval(PLACE, "n", column=1) == 2
    assert await db.fetch(CHANGES) == [("table fresh.n: INSERT: id[integer]:1",)]


async def split(world) -> None:
    await write_to_a_new_group(world, "ALTER GROUP 1 SPLIT")


async def locality(world) -> None:
    order = "ALTER DATABASE nodedb SET nodedb.replica_locality = 'region=eu'"
    await write_to_a_new_group(world, order)


@pytest.mark.parametrize("scenario", [split, locality])
def test_a_home_that_begins_in_a_new_group_costs_no_slot(scenario) -> None:
    simulate(scenario)
