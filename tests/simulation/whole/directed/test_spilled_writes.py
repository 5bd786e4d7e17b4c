"""In a cluster, cascades and deferred checks go through temporary files beside another writer."""

import pytest

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import blocked, outcome
from tests.simulation.whole.launcher import simulate

ROWS = 1100
SERIES = f"generate_series(1, {ROWS}) g"
WRITTEN = "SELECT temp_bytes FROM pg_stat_database WHERE datname = current_database()"


async def spill_beside_a_writer(world, distribution):
    cluster = await Cluster(world, 3).start()
    large, other = [await node.connect() for node in cluster.nodes[:2]]
    layout = f"WITH (distribution = '{distribution}')"
    await large.execute(
        f"CREATE TABLE p (id int PRIMARY KEY) {layout};"
        "CREATE TABLE c (id int PRIMARY KEY, v int,"
        f" p int REFERENCES p ON DELETE SET NULL INITIALLY DEFERRED) {layout};"
        f"CREATE INDEX ON c (p); INSERT INTO p SELECT g - 1 FROM {SERIES};"
        "SET query_memory_limit = '256kB'"
    )
    children = f"INSERT INTO c SELECT g, 0, g FROM {SERIES}"
    assert await outcome(large, children) == "23503"
    await large.execute(f"BEGIN; {children}")
    await other.execute(f"INSERT INTO p VALUES ({ROWS})")
    await large.execute("COMMIT")
    written = await large.fetchval(WRITTEN)
    assert written > 0

    # The cascade waits in its first batch, while rows of the second change.
    await other.execute(f"BEGIN; UPDATE c SET v = 1 WHERE id IN (1, {ROWS - 1})")
    deletion = await blocked(cluster.nodes[0], large, "DELETE FROM p WHERE id > 0")
    await other.execute(f"UPDATE c SET p = 0 WHERE id = {ROWS}; COMMIT")
    assert await deletion == f"DELETE {ROWS}"
    assert await large.fetchval(WRITTEN) > written
    found = await other.fetch("SELECT * FROM c WHERE v > 0 OR p IS NOT NULL ORDER BY id")
    assert list(map(tuple, found)) == [(1, 1, None), (ROWS - 1, 1, None), (ROWS, 0, 0)]


@pytest.mark.sample(1)
@pytest.mark.parametrize("distribution", ["home", "hash"])
def test_spilled_keys_meet_the_newest_rows(distribution):
    simulate(spill_beside_a_writer, distribution, seed=1)
