"""Each mistake of ``canaries.py`` has a scenario that holds without it, and fails with it.

The scenarios share a cluster, whose running nodes get each mistake for the length of one scenario.
"""

import asyncio
import contextlib
import itertools
from functools import partial

import asyncpg
import pytest

from nodedb.kv.group import DataGroup
from tests.simulation.whole import canaries, miniatures
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed import test_replicated_tables as replicated
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.launcher import SimulationFailed, simulate
from tests.simulation.whole.sharing import SEED, simulated
from tests.simulation.whole.world import ROOT, until

SCHEMA = """
CREATE TABLE counter (id int PRIMARY KEY, n int);
CREATE TABLE far.counter (id int PRIMARY KEY, n int);
CREATE TABLE hashed (id int PRIMARY KEY, n int) WITH (distribution = 'hash');
CREATE TABLE tasks (tenant int, id int, PRIMARY KEY (tenant, id)) WITH (distribute_by = 'tenant');
INSERT INTO counter VALUES (1, 0); INSERT INTO far.counter VALUES (1, 0);
INSERT INTO hashed VALUES (1, 0); INSERT INTO tasks VALUES (1, 1);
CREATE TABLE effects (step int);
CREATE FUNCTION collect() RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE events bigint; BEGIN
    SELECT count(*) INTO events FROM pg_logical_slot_get_changes('feed', NULL, NULL);
    UPDATE counter SET n = n + 1;
    RETURN events;
    END $$;
CREATE PROCEDURE work(commits bool) LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO effects VALUES (1);
    IF commits THEN COMMIT; END IF;
    PERFORM pg_sleep(2);
    END $$
"""
RAISE = "UPDATE {} SET n = n + 1 RETURNING n"
STAYING = {"nodedb.forwarding": "off"}
CLOSING_SECONDS = 0.45
_numbers = itertools.count()


async def with_schema(world) -> Cluster:
    cluster = await replicated.two_homes(world)
    async with cluster.nodes[0].session() as connection:
        await connection.execute(SCHEMA)
    return cluster


async def leader_of(cluster, table: str):
    return await cluster.leader(await replicated.group_of(cluster, table))


async def other_than(cluster, table: str):
    """Return a node that leads neither a table's home nor the metadata group."""
    leaders = await leader_of(cluster, table), await cluster.leader(0)
    return next(node for node in cluster.nodes if node not in leaders)


# Forwarded sessions


async def a_statement_is_prepared_twice_in_one_message(cluster):
    async with (await other_than(cluster, "t")).session() as client:
        await client.execute("PREPARE p AS SELECT 1; DEALLOCATE p; PREPARE p AS SELECT 2")
        await client.execute("BEGIN")
        await client.execute(RAISE.format("counter"))
        assert await client.fetchval("EXECUTE p") == 2, "it executes another statement"


async def a_session_draws_here_and_at_its_upstream(cluster):
    name = f"s{next(_numbers)}"
    async with (await other_than(cluster, "t")).session() as client:
        await client.execute(f"CREATE SEQUENCE {name} CACHE 10")
        here, there = f"SELECT nextval('{name}')", f"UPDATE counter SET n = nextval('{name}')"
        drawn = [await client.fetchval(text) for text in (here, f"{there} RETURNING n", here)]
    assert drawn == [1, 2, 3], "it burns its cache"


async def an_upstream_dies_after_it_has_consumed_a_slot(cluster):
    upstream, gateway = await leader_of(cluster, "t"), await other_than(cluster, "t")
    async with gateway.session() as client, gateway.session(server_settings=STAYING) as rival:
        await rival.execute("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
        await rival.execute(RAISE.format("counter"))
        await rival.execute("BEGIN; SELECT FROM counter FOR UPDATE")
        await client.fetch("SELECT sum(n) FROM counter")  # The call follows it to that home.
        call = asyncio.create_task(client.fetch("SELECT collect()"))
        await until(lambda: upstream.query("SELECT FROM pg_locks WHERE NOT granted"), 10, "wait")
        await restart(cluster, upstream)
        await rival.execute("ROLLBACK")
        (events,) = await asyncio.gather(call, return_exceptions=True)

    async def is_dropped() -> bool:
        async with gateway.session() as client:
            return await outcome(client, "SELECT pg_drop_replication_slot('feed')") == "SELECT 1"

    await until(is_dropped, 30, "free slot")
    assert isinstance(events, asyncpg.PostgresError) or events[0][0], "events are lost"


async def restart(cluster, node) -> None:
    """Kill a node, and start it when others have taken over its groups."""
    led = [group_id for group_id, leader in (await cluster.leaders()).items() if leader is node]
    node.kill()
    for group_id in led:
        await cluster.leader(group_id)
    node.start()
    await cluster.ready()


# Snapshots


async def a_view_is_made_of_a_row_that_changes(cluster):
    async with cluster.nodes[0].session(server_settings=STAYING) as client:
        await client.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        seen = await client.fetchval("SELECT n FROM counter")
        await client.execute(f"CREATE VIEW v{next(_numbers)} AS SELECT {seen} AS n")
        await cluster.nodes[1].query(RAISE.format("counter"))
        assert await outcome(client, "COMMIT") == "40001", "its read has changed"


async def a_table_is_read_away_from_its_leader(cluster):
    near, far = await leader_of(cluster, "far.t"), await other_than(cluster, "far.t")
    by_requests = {**STAYING, "nodedb.replica_reads": "off"}
    async with near.session() as writer, far.session(server_settings=by_requests) as reader:
        for _ in range(5):
            raised = await writer.fetchval(RAISE.format("far.counter"))
            assert await reader.fetchval("SELECT sum(n) FROM far.counter") == raised, "it is stale"


async def a_stale_read_by_key_is_followed_by_a_scan(cluster):
    eventual = {"nodedb.read_consistency": "eventual"}
    for node, table in itertools.product(cluster.nodes, ("counter", "hashed")):
        async with node.session(server_settings=eventual) as reader, node.session() as writer:
            by_key = partial(reader.fetch, f"SELECT n FROM {table} WHERE id = $1", 1)
            await asyncio.sleep(CLOSING_SECONDS)
            for _ in range(3):  # Only a repeated statement takes the fast path.
                await by_key()
            await writer.execute(RAISE.format(table))
            [(first,)] = await by_key()
            assert await reader.fetchval(f"SELECT sum(n) FROM {table}") >= first, "back in time"


async def a_mirrored_row_changes(cluster):
    home, far, _ = await replicated.sessions(cluster)
    assert await home(replicated.BUMP) == "UPDATE 1"
    assert await far.value(replicated.READ) == 1, "it has read the old row"


async def a_tenant_joins_a_mirrored_row_that_changes(cluster):
    joined = "SELECT n FROM tasks JOIN @item USING (id) WHERE tenant = 1"
    everywhere = await replicated.sessions(cluster)
    assert await everywhere[0](replicated.BUMP) == "UPDATE 1"
    assert [await each.value(joined) for each in everywhere] == [1] * 3, "it has read the old row"


# Schedules


async def the_leader_dies_amid_a_run(cluster, *, commits: bool):
    leader = await cluster.leader(0)
    other = next(node for node in cluster.nodes if node is not leader)
    sleepers = "SELECT FROM pg_stat_activity WHERE application_name = 'schedule job'"

    async def has_ended() -> bool:
        history = await other.query("SHOW SCHEDULE HISTORY job")
        return any(row["status"] in ("succeeded", "failed") for row in history)

    await other.query("DELETE FROM effects")
    await other.query(f"CREATE SCHEDULE job CRON '1 second' AS CALL work({commits})")
    await until(lambda: other.query(f"{sleepers} AND wait_event = 'PgSleep'"), 10, "run")
    await other.query("ALTER SCHEDULE job DISABLE")
    await restart(cluster, leader)
    await until(has_ended, 30, "end of the run")
    await other.query("DROP SCHEDULE job")
    count = len(await other.query("SELECT FROM effects"))
    assert count == 1, f"the run has taken effect {count} times"


IN_A_CLUSTER = {
    a_statement_is_prepared_twice_in_one_message: ("reparses_the_message", "another statement"),
    a_session_draws_here_and_at_its_upstream: ("burns_the_sequence_cache", "burns its cache"),
    a_view_is_made_of_a_row_that_changes: ("trusts_ddl_without_rows", "its read has changed"),
    a_table_is_read_away_from_its_leader: ("takes_stale_snapshots", "it is stale"),
    a_stale_read_by_key_is_followed_by_a_scan: ("reads_the_present_fast", "back in time"),
    a_mirrored_row_changes: ("keeps_revoked_mirrors", "has read the old row"),
    a_tenant_joins_a_mirrored_row_that_changes: ("keeps_revoked_mirrors", "has read the old row"),
    replicated.serializable_reads_are_validated: ("trusts_mirrored_reads", "its read has changed"),
    replicated.parents_wait_for_their_children: ("ignores_parent_locks", "it has not waited"),
    replicated.a_cut_off_process_stops_reading: ("mirrors_need_no_lease", "has read the old row"),
    an_upstream_dies_after_it_has_consumed_a_slot: ("repeats_outside_effects", "events are lost"),
    partial(the_leader_dies_amid_a_run, commits=True): ("forgets_a_runs_commit", "2 times"),
    partial(the_leader_dies_amid_a_run, commits=False): ("gives_claims_up", "0 times"),
}
"""A scenario, its mistake, and a pattern of the failure."""


@contextlib.contextmanager
def planted(cluster, name: str):
    for node in cluster.nodes:
        node.call(canaries.CANARIES[name])
    try:
        yield
    finally:
        for node in cluster.nodes:
            node.call(canaries.remove_all)


@pytest.mark.canary
@pytest.mark.parametrize("row", range(len(IN_A_CLUSTER)), ids=[n for n, _ in IN_A_CLUSTER.values()])
@simulated(with_schema)
async def test_the_mistake_is_caught_in_a_cluster(cluster, row):
    scenario, (name, sign) = list(IN_A_CLUSTER.items())[row]
    await cluster.ready()
    await scenario(cluster)
    await cluster.ready()
    with planted(cluster, name), pytest.raises(AssertionError, match=sign):
        await scenario(cluster)


# Scenarios that need a node of their own


async def a_row_is_wanted_whose_lock_has_spilled(world):
    world.on_start.append(partial(miniatures.shrink, "commits"))
    (node,) = (await Cluster(world, 1).start()).nodes
    holder, rival = await node.connect(), await node.connect()
    await holder.execute("CREATE TABLE t (id int PRIMARY KEY)")
    await holder.execute("INSERT INTO t SELECT generate_series(1, 300)")
    await holder.execute("BEGIN; SELECT FROM t FOR UPDATE")
    found = await outcome(rival, "SELECT FROM t WHERE id = 1 FOR UPDATE NOWAIT")
    assert found == "55P03", "two hold one row"


def _stall_amid_clearing() -> None:
    """Let the first process clear 100 keys, and then only seem to go on."""
    clear, left = DataGroup._clear_some, 100

    def clear_a_few(group, prefix, limit):
        nonlocal left
        if not left:
            (ROOT / "stalled").touch()
            return 1
        left -= (removed := clear(group, prefix, min(limit, left)))
        return removed

    if not (ROOT / "stalled").exists():
        DataGroup._clear_some = clear_a_few


async def a_node_restarts_amid_clearing(world):
    async def is_cleared() -> bool:
        return not (await node.metrics())["nodedb_dropped_storages"]

    world.on_start += [partial(miniatures.shrink, "collection"), _stall_amid_clearing]
    (node,) = (await Cluster(world, 1, "--gc-ttl-seconds", "5").start()).nodes
    async with node.session() as client:
        await client.execute("CREATE TABLE t AS SELECT generate_series(1, 100) AS n")
        await client.execute("UPDATE t SET n = n + 1")
        await client.execute("DROP TABLE t")
    await until((ROOT / "stalled").exists, 30, "clearing")
    await node.drain()
    await asyncio.sleep(5)  # The history is then old enough to be collected.
    node.start()
    await node.ready()
    assert not await is_cleared()
    await until(is_cleared, 30, "end of the clearing")


ALONE = {
    a_row_is_wanted_whose_lock_has_spilled: ("forgets_spilled_locks", "two hold one row"),
    a_node_restarts_amid_clearing: (
        "clears_rows_before_history",
        r"(?s)background task failed.*old_versions\.py.*NoneType",
    ),
}


async def with_mistake(world, name: str, scenario) -> None:
    world.on_start.append(canaries.CANARIES[name])
    await scenario(world)


@pytest.mark.canary
@pytest.mark.parametrize("scenario", ALONE)
def test_the_mistake_is_caught_on_one_node(scenario, tmp_path):
    name, sign = ALONE[scenario]
    simulate(scenario, seed=SEED)
    with pytest.raises(SimulationFailed, match=sign):
        simulate(with_mistake, name, scenario, seed=SEED, keep=tmp_path / "run")


def test_every_canary_has_a_scenario():
    named = {name for name, _ in (*IN_A_CLUSTER.values(), *ALONE.values())}
    assert named == canaries.CANARIES.keys()
