"""A block that leaves its gateway meets DDL, moves, losses and its own state (rule 197)."""

import asyncio

import pytest

from nodedb.pgwire.forwarding.home_forwarder import HomeForwarder
from nodedb.pgwire.forwarding.relaying import pass_on
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
from tests.simulation.whole.directed import test_replica_blocks
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replica_blocks import (
    WAYS,
    WRITE,
    WRITTEN,
    block,
    write_first,
)
from tests.simulation.whole.directed.test_replica_reads import FORWARDED, OF_TENANT, RUNS, value_of
from tests.simulation.whole.sharing import simulated

PLANNING_SECONDS = 2


def _make_faults() -> None:
    survey = HomeForwarder._survey

    async def survey_slowly(forwarder, messages, text):
        found = await survey(forwarder, messages, text)
        if text == WRITE:
            await forwarder._transactions.pause(PLANNING_SECONDS)
        return found

    async def relay_a_part(forwarder, link, batch):
        while not batch.has_relayed:
            if link.inbox:
                await pass_on(forwarder._wire, link, batch)
            else:
                await forwarder._wait(link, batch)

    make_switchable("plans for long", HomeForwarder, "_survey", survey_slowly)
    make_switchable("loses its upstream amid an answer", HomeForwarder, "_relay", relay_a_part)
    make_switchable("has run out of names", BatchedTimestamps, "take_name", lambda _: 0)


async def start(world):
    _make_faults()
    return await test_replica_blocks.start(world)


@simulated(start)
async def test_a_read_is_validated_whose_lock_a_savepoint_has_released(nodes):
    await nodes.writer.execute("CREATE TABLE plain.on_call AS SELECT 1 AS id")
    async with block(nodes, "SERIALIZABLE") as reader:
        await reader.execute("SAVEPOINT s")
        assert await reader.fetchval("SELECT count(*) FROM plain.on_call") == 1
        await reader.execute("ROLLBACK TO s")
        await reader.execute(WRITE)
        await nodes.writer.execute(
            f"BEGIN ISOLATION LEVEL SERIALIZABLE; {WRITTEN}; TRUNCATE plain.on_call; COMMIT"
        )
        assert await outcome(reader, "COMMIT") == "40001"


@simulated(start)
async def test_ddl_may_come_while_the_first_write_is_planned(nodes):
    await nodes.writer.execute(
        "CREATE TABLE plain.late (id int PRIMARY KEY, n int);"
        "INSERT INTO plain.late SELECT g, g FROM generate_series(1, 300) g"
    )
    async with block(nodes, "REPEATABLE READ") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        with planted("plans for long"):
            writing = asyncio.create_task(reader.execute(WRITE))
            await asyncio.sleep(PLANNING_SECONDS / 10)
            await nodes.writer.execute("CREATE INDEX ON plain.late (n)")
            assert not writing.done()
            await writing
        await reader.execute("SET LOCAL enable_seqscan = off")
        assert await reader.fetch("SELECT id FROM plain.late WHERE n = 7") == [(7,)]


@simulated(start)
async def test_no_savepoint_outlives_an_answer_that_was_cut(nodes):
    text = (
        "UPDATE plain.projects SET n = random() * 1e9 WHERE code = 'b' RETURNING n; SAVEPOINT s;"
        "SELECT repeat('x', 1000) FROM plain.tasks, plain.tasks b; SELECT pg_sleep(1)"
    )
    async with block(nodes, "READ COMMITTED") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        with planted("loses its upstream amid an answer"):
            assert await outcome(reader, text) == "40001"
        # The client has seen the row of a write that is lost.
        assert await outcome(reader, "ROLLBACK TO s") == "40001"


@simulated(start)
async def test_rollback_to_does_not_hide_that_a_block_was_lost_on_its_way(nodes):
    async with block(nodes, "REPEATABLE READ") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        await reader.execute("SAVEPOINT s")
        with planted("has run out of names"):
            assert await outcome(reader, WRITE) == "40001"
        assert await outcome(reader, "ROLLBACK TO s") == "40001"


@simulated(start)
async def test_a_snapshot_keeps_its_text(nodes):
    text = "SELECT pg_current_snapshot()::text"
    async with block(nodes, "REPEATABLE READ") as reader, nodes.other.session() as other:
        await other.execute("BEGIN; SELECT pg_current_xact_id()")
        await nodes.writer.execute("SELECT pg_current_xact_id()")
        before = await reader.fetchval(text)
        await other.execute("ROLLBACK")
        await reader.execute(WRITE)
        assert await reader.fetchval(text) == before


@pytest.mark.parametrize("kind", ["replicated", "hashed", "a tenant", "a tenant that moves"])
@simulated(start)
async def test_reads_outside_the_home_are_validated(nodes, kind):
    read, write = "SELECT sum(n) FROM spread", "UPDATE spread SET n = n + 1 WHERE id = 3"
    if "tenant" in kind:
        read = OF_TENANT.format(**nodes.names)
        write = f"UPDATE projects SET n = n + 1 WHERE t = {nodes.names['b']}"
    option = "distribution = replicated" if kind == "replicated" else "distribute_by = id"
    await nodes.owner.execute(
        f"DROP TABLE IF EXISTS spread; CREATE TABLE spread (id int PRIMARY KEY, n int) WITH ({option});"
        "INSERT INTO spread SELECT g, 0 FROM generate_series(1, 9) g"
    )
    async with block(nodes, "SERIALIZABLE") as reader, nodes.counting(FORWARDED) as grown:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        for _ in range(1 if kind == "hashed" else RUNS):  # Such a habit would keep the block here.
            await reader.fetch(read)
        await reader.execute(WRITE)
        if kind == "a tenant that moves":
            await nodes.move("b", (await nodes.place(nodes.names["c"]))[1])
        await nodes.owner.execute(write)
        assert await outcome(reader, "COMMIT") == "40001"
    assert min(grown) > 0


@pytest.mark.parametrize("way", WAYS)
@simulated(start)
async def test_a_block_keeps_its_role_its_time_and_its_modes(nodes, way):
    await nodes.owner.execute(
        "DROP ROLE IF EXISTS clerk; CREATE ROLE clerk IN ROLE pg_read_all_data, pg_write_all_data"
    )
    shown = "SELECT current_user::text, now(), current_setting('transaction_isolation')"
    async with block(nodes, "SERIALIZABLE") as reader:
        user, began, level = await reader.fetchrow(shown)
        await reader.execute("SAVEPOINT s; SET LOCAL ROLE clerk")
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        await write_first(nodes, reader, way)
        assert await reader.fetchrow(shown) == ("clerk", began, level)
        await reader.execute("ROLLBACK TO s")
        assert await reader.fetchrow(shown) == (user, began, level)
        await reader.execute("COMMIT AND CHAIN")
        assert (await reader.fetchrow(shown))[::2] == (user, level)


@pytest.mark.parametrize(
    "text",
    [
        "SELECT pg_advisory_xact_lock(7)",
        "SELECT pg_advisory_xact_lock_shared(7)",
        "NOTIFY news",
        "SET CONSTRAINTS ALL DEFERRED",
        "SELECT pg_export_snapshot()",
    ],
)
@simulated(start)
async def test_a_block_stays_that_has_more_than_it_could_take_along(nodes, text):
    async with block(nodes, "REPEATABLE READ") as reader, nodes.counting(FORWARDED) as grown:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        await reader.execute(text)
        await reader.execute(f"SAVEPOINT s; {WRITE}")
        await reader.execute("COMMIT")
    assert grown == [0]


@simulated(start)
async def test_a_snapshot_is_read_after_its_tenant_has_moved(nodes):
    text, tenant = OF_TENANT.format(b=nodes.names["a"]), nodes.names["a"]
    async with nodes.reader(nodes.far) as reader:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        statement = await reader.prepare(text)
        [before] = {await value_of(statement) for _ in range(RUNS)}
        await nodes.move("a", (await nodes.place(nodes.names["c"]))[1])
        await nodes.owner.execute(f"UPDATE projects SET n = n + 1 WHERE t = {tenant}")
        assert [await value_of(statement) for _ in range(RUNS)] == [before] * RUNS
        assert await outcome(reader, f"UPDATE projects SET n = 0 WHERE t = {tenant}") == "40001"


@pytest.mark.parametrize("condition", ["id = $1", "id BETWEEN $1 AND $1"])
@simulated(start)
async def test_a_stale_read_minds_errors_roles_and_policies(nodes, condition):
    await nodes.owner.execute(
        "DROP TABLE IF EXISTS plain.secrets; DROP ROLE IF EXISTS guest; CREATE ROLE guest;"
        "CREATE TABLE plain.secrets (id int PRIMARY KEY, n int);"
        "INSERT INTO plain.secrets VALUES (1, 1), (2, 0);"
        "ALTER TABLE plain.secrets ENABLE ROW LEVEL SECURITY;"
        "CREATE POLICY own ON plain.secrets USING (id = current_setting('app.id')::int)"
    )
    async with nodes.reader() as reader:
        await reader.execute("SET nodedb.read_consistency = eventual; SET app.id = 2")
        statement = await reader.prepare(f"SELECT 1 / n FROM plain.secrets WHERE {condition}")

        async def shows(rows: list) -> None:
            for _ in range(2):
                assert [await statement.fetch(1) for _ in range(RUNS)] == [rows] * RUNS
                await asyncio.sleep(1)  # The node follows the closed timestamps.

        await shows([(1,)])
        with pytest.raises(Exception, match="division by zero"):
            await statement.fetch(2)
        assert await outcome(reader, WRITE) == "UPDATE 1"
        await shows([(1,)])
        await reader.execute("SET ROLE guest")
        with pytest.raises(Exception, match="permission denied"):
            await statement.fetch(1)
        await nodes.owner.execute("GRANT pg_read_all_data TO guest")
        await shows([])
        await reader.execute("SET app.id = 1")
        await shows([(1,)])
        await reader.execute("SET app.id = 2")
        await shows([])
