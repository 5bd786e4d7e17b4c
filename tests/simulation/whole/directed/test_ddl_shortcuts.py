"""What DDL does when another session is in the way of its shortcuts."""

import asyncio

import pytest

from nodedb.session.statements.ddl import ddl
from nodedb.txn.locking.table_locks import TableLocks, Taken
from tests.simulation.whole.directed.clients import (
    blocked,
    delayed,
    frozen,
    outcome,
    roles,
    taking,
    with_table,
)
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until


@simulated(with_table)
async def test_a_waiting_drop_holds_none_of_its_later_locks(cluster):
    _, one, other = await roles(cluster)
    await one.query("CREATE TABLE child (id serial, parent int REFERENCES t)")
    async with one.session() as reader, other.session() as dropper:
        await reader.execute("BEGIN; SELECT FROM child")
        drop = await blocked(other, dropper, "DROP TABLE child")
        await reader.execute("LOCK t NOWAIT; INSERT INTO child (parent) VALUES (1); COMMIT")
        assert await drop == "DROP TABLE"


@simulated(with_table)
async def test_a_deadlock_with_a_lock_that_was_taken_early_is_found(cluster):
    _, one, other = await roles(cluster)
    await one.query("CREATE TABLE leaf (parent int REFERENCES t)")
    async with one.session() as reader, other.session() as dropper:
        await reader.execute("BEGIN; SELECT FROM t")
        drop = await blocked(other, dropper, "DROP TABLE leaf")
        assert [await outcome(reader, "SELECT FROM leaf"), await drop] == ["SELECT 0", "40P01"]


@simulated(with_table)
async def test_one_of_three_equal_statements_takes_effect(cluster):
    connections = [await node.connect() for node in cluster.nodes]
    for text, tag, error in (
        ("CREATE TABLE race (id serial PRIMARY KEY, v int REFERENCES t)", "CREATE TABLE", "42P07"),
        ("CREATE INDEX race_v ON race (v)", "CREATE INDEX", "42P07"),
        ("ALTER TABLE race ADD w int", "ALTER TABLE", "42701"),
        ("DROP TABLE race", "DROP TABLE", "42P01"),
    ):
        outcomes = await asyncio.gather(*(outcome(each, text) for each in connections))
        assert sorted(outcomes) == [error, error, tag]


@simulated(with_table)
async def test_the_rows_of_a_new_table_are_checked(cluster):
    filled = "CREATE TABLE new (v int); INSERT INTO new VALUES (2), (2), (NULL);"
    async with cluster.nodes[1].session() as connection:
        for text, error in (
            ("CREATE UNIQUE INDEX ON new (v)", "23505"),
            ("ALTER TABLE new ALTER v SET NOT NULL", "23502"),
            ("ALTER TABLE new ADD FOREIGN KEY (v) REFERENCES t", "23503"),
        ):
            assert await outcome(connection, filled + text) == error


@simulated(with_table)
async def test_an_empty_table_with_a_writer_is_indexed_online(cluster):
    _, one, other = await roles(cluster)
    await one.query("CREATE TABLE empty (v int)")
    async with one.session() as writer, other.session() as builder:
        await writer.execute("BEGIN; INSERT INTO empty VALUES (1)")
        build = asyncio.create_task(outcome(builder, "CREATE UNIQUE INDEX ON empty (v)"))
        await until(lambda: one.query("SELECT FROM pg_stat_progress_create_index"), 10, "build")
        await other.query("INSERT INTO empty VALUES (1)")
        await writer.execute("COMMIT")
        assert await build == "23505"


LAYOUTS = ("", "distribution = 'hash'", "distribute_by = 'tenant'", "distribution = 'replicated'")


async def with_two_groups(world):
    return await with_table(world, 3, "--num-groups", "2")


async def create_empty(node, name, layout):
    columns = "tenant int NOT NULL, id int, v int, PRIMARY KEY (tenant, id)"
    await node.query(f"CREATE TABLE {name} ({columns}) {layout and f'WITH ({layout})'}")


@pytest.mark.parametrize("layout", range(len(LAYOUTS)))
@simulated(with_two_groups)
async def test_every_node_finds_the_only_row_of_a_table(cluster, layout):
    nodes, name = await roles(cluster), f"single_{layout}"
    await create_empty(nodes[0], name, LAYOUTS[layout])
    for tenant, node in enumerate(nodes * 2):
        await nodes[0].query(f"DELETE FROM {name}")
        await nodes[0].query(f"INSERT INTO {name} VALUES ({tenant}, 7, NULL)")
        async with node.session() as connection:
            for change, error in (
                ("ALTER v SET NOT NULL", "23502"),
                ("ADD FOREIGN KEY (id) REFERENCES t", "23503"),
            ):
                assert await outcome(connection, f"ALTER TABLE {name} {change}") == error


@pytest.mark.parametrize("layout", range(len(LAYOUTS)))
@pytest.mark.parametrize("manner", ["", "CONCURRENTLY"])
@simulated(with_two_groups)
async def test_rows_that_come_at_any_moment_of_create_index_are_indexed(cluster, manner, layout):
    """Some are committed between the first look at the empty table and its lock."""
    home, _, other = await roles(cluster)
    name, seen = f"raced_{manner}{layout}", set()
    await create_empty(home, name, LAYOUTS[layout])
    async with home.session() as writer, other.session() as builder:
        await builder.execute("SET nodedb.forwarding = off")
        for moment in range(0, 100, 10):
            with delayed(cluster, other, 0.01):
                text = f"CREATE UNIQUE INDEX {manner} raced ON {name} (tenant, v)"
                build = asyncio.create_task(outcome(builder, text))
                await asyncio.sleep(moment / 1000)
                written = await outcome(writer, f"INSERT INTO {name} VALUES (1, 1, 5), (1, 2, 5)")
                seen.add((written, await build))
            await writer.execute(f"DROP INDEX IF EXISTS raced; DELETE FROM {name}")
    assert ("INSERT 0 2", "23505") in seen
    assert seen <= {("INSERT 0 2", "23505"), ("23505", "CREATE INDEX")}


@simulated(with_table)
async def test_a_silent_process_holds_ddl_up_until_a_timeout_or_its_fence(cluster):
    oracle = await cluster.leader(0)
    one, other = (node for node in cluster.nodes if node is not oracle)
    async with one.session() as connection, other.session() as bystander:
        await connection.execute("SET lock_timeout = 100")
        with frozen(other):
            with taking(cluster.world, 0.1, 0.7):
                assert await outcome(connection, "ALTER TABLE t ADD w int") == "55P03"
            with taking(cluster.world, 2.0, 5.0):
                await connection.execute("CREATE VIEW late AS SELECT 1")
        assert await bystander.fetchval("SELECT * FROM late") == 1


@simulated(with_table)
async def test_an_older_snapshot_does_without_the_index_of_an_emptied_table(cluster):
    _, one, other = await roles(cluster)
    await one.query("CREATE TABLE emptied AS SELECT 1 AS v")
    async with one.session() as reader:
        await reader.execute("SET enable_seqscan = off")
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM emptied")
        await other.query("DELETE FROM emptied")
        await other.query("CREATE INDEX CONCURRENTLY ON emptied (v)")
        assert await reader.fetch("SELECT v FROM emptied WHERE v = 1") == [(1,)]


async def with_outdated_early_locks(world):
    take_free = TableLocks.take_free

    async def outdated(*arguments):
        return [Taken.AFTER_OTHERS for _ in await take_free(*arguments)]

    TableLocks.take_free, ddl.ATTEMPTS_MAX = outdated, 5
    return await with_table(world)


@simulated(with_outdated_early_locks)
async def test_outdated_early_locks_do_not_cost_an_attempt_each(cluster):
    views = "".join(f"CREATE VIEW many.v{number} AS SELECT;" for number in range(6))
    async with cluster.nodes[1].session() as connection:
        await connection.execute(f"CREATE SCHEMA many; {views}")
        assert await outcome(connection, "DROP SCHEMA many CASCADE") == "DROP SCHEMA"


@simulated(with_table)
async def test_a_concurrent_index_is_committed_before_its_event_trigger(cluster):
    async with cluster.nodes[1].session() as connection:
        await connection.execute("""
            CREATE TABLE watched (v int);
            CREATE FUNCTION fail() RETURNS event_trigger LANGUAGE plpgsql
                AS $$BEGIN RAISE 'no'; END$$;
            CREATE EVENT TRIGGER fail ON ddl_command_end EXECUTE FUNCTION fail()""")
        ended = await outcome(connection, "CREATE INDEX CONCURRENTLY kept ON watched (v)")
        await connection.execute("DROP EVENT TRIGGER fail")
        assert (ended, await outcome(connection, "DROP INDEX kept")) == ("P0001", "DROP INDEX")


@pytest.mark.parametrize("layout", range(len(LAYOUTS)))
@simulated(with_two_groups)
async def test_ddl_finds_a_row_that_is_newer_own_or_behind_deleted_ones(cluster, layout):
    home, _, other = await roles(cluster)
    name = f"hidden_{layout}"
    await create_empty(home, name, LAYOUTS[layout])
    last = f"INSERT INTO {name} VALUES (999, 7, NULL)"
    change = f"ALTER TABLE {name} ALTER v SET NOT NULL"
    for node in (home, other):
        async with node.session() as connection:
            await connection.execute("SET nodedb.forwarding = off")
            await connection.execute(f"BEGIN; {last}")
            assert await outcome(connection, change) == "23502"
            await connection.execute("ROLLBACK")
            await connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t")
            await home.query(f"INSERT INTO {name} SELECT n, n, n FROM generate_series(1, 300) n")
            await home.query(last)
            assert await outcome(connection, change) == "23502"
            await connection.execute("ROLLBACK")
            await connection.execute(f"BEGIN; DELETE FROM {name} WHERE v > 0")
            assert await outcome(connection, change) == "23502"
            await connection.execute(f"ROLLBACK; BEGIN; DELETE FROM {name}")
            assert await outcome(connection, change) == "ALTER TABLE"
            await connection.execute(f"ROLLBACK; DELETE FROM {name}")
