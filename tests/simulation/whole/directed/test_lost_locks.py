"""A block whose lock has ended with its leader gets 40001, not the errors that follow from that."""

import asyncpg
import pytest

from nodedb.txn.sharding import lock_claims
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.world import until

SCHEMA = """
    SET nodedb.home = 'schema'; CREATE SCHEMA a; CREATE SCHEMA b;
    CREATE TABLE a.parents AS SELECT 1 AS id; CREATE TABLE b.children (id int PRIMARY KEY);
    CREATE TABLE b.late (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
"""
STATEMENTS = (
    "INSERT INTO b.children VALUES (1)",
    "INSERT INTO b.children SELECT generate_series(1, 2)",
    "DO $$ BEGIN IF EXISTS (TABLE b.children) THEN RAISE 'taken'; END IF; END $$",
    "SELECT 1 / (g - (SELECT 5000 * id FROM b.children)) FROM generate_series(1, 5000) g",
)
DEFERRED = "INSERT INTO b.late VALUES (1)"


async def _block_with_lock(node) -> asyncpg.Connection:
    connection = await node.connect(server_settings={"nodedb.forwarding": "off"})
    await connection.execute("BEGIN; SELECT id FROM a.parents FOR SHARE")
    return connection


async def _blocks_with_locks(node) -> list:
    calls = []
    for text in STATEMENTS:
        for method in ("execute", "fetch"):  # The simple protocol, and the extended one.
            connection = await _block_with_lock(node)
            calls.append(getattr(connection, method)(text))
    connection = await _block_with_lock(node)
    return [*calls, connection.execute(f"{DEFERRED}; COMMIT")]


async def _state(call) -> str:
    try:
        await call
    except asyncpg.PostgresError as error:
        return error.sqlstate
    return "ok"


def _claim_nothing() -> None:
    """Have every transaction of this process hold too many locks to claim them."""
    lock_claims.CLAIMED_BYTES_MAX = 0


async def lose_the_parents_leader(world, is_claimed: bool) -> tuple[list[str], list[str]]:
    cluster = await Cluster(world).start()
    node, victim = await cluster.leader(1), await cluster.leader(2)
    async with node.session() as connection:
        await connection.execute(SCHEMA)
    homes = "SELECT vshard_id, group_id FROM [SHOW ROUTING] WHERE home ~ '[.][ab]$' ORDER BY home"

    async def are_apart() -> bool:
        return [row[1] for row in await node.query(homes)] == [2, 1]

    for (home, _), group_id in zip(await node.query(homes), (2, 1), strict=True):
        await node.query(f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP {group_id}")
    await until(are_apart, 30, "move of the homes")
    earlier = await _blocks_with_locks(node)
    if not is_claimed:
        node.call(_claim_nothing)
    victim.kill()
    update = "UPDATE a.parents SET id = 1 WHERE id = (TABLE a.parents FOR UPDATE NOWAIT)"
    assert await _state(node.query(update)) == ("55P03" if is_claimed else "ok")
    await node.query(STATEMENTS[0])
    await node.query(DEFERRED)
    sound = await _blocks_with_locks(node)
    return [await _state(call) for call in earlier], [await _state(call) for call in sound]


@pytest.mark.parametrize("is_claimed", [False, True])
def test_only_blocks_that_have_lost_a_lock_are_told_to_retry(is_claimed: bool) -> None:
    earlier, sound = simulate(lose_the_parents_leader, is_claimed)
    assert sound == ["23505"] * 4 + ["P0001"] * 2 + ["22012"] * 2 + ["23505"]
    assert earlier == (sound if is_claimed else ["40001"] * 9)
