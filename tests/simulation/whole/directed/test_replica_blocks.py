"""A block reads at its gateway's follower, and leaves at its first write (rules 197, 198)."""

import asyncio
import contextlib
from functools import partial

import pytest
from msgspec.structs import replace

from nodedb.pgwire.forwarding import carried_locks
from nodedb.session.context.home_leaders import AVOIDED_SECONDS
from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
from tests.simulation.whole.directed import test_replica_reads
from tests.simulation.whole.directed.clients import blocked, outcome, taking
from tests.simulation.whole.directed.failing_answers import fail_next_answer
from tests.simulation.whole.directed.shops import HOP_SECONDS
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replica_reads import (
    FORWARDED,
    OF_TENANT,
    READ,
    READS,
    RUNS,
    value_of,
)
from tests.simulation.whole.sharing import simulated

LEVELS = "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"
WRITE = "UPDATE plain.projects SET n = n - 1 WHERE code = 'b'"
"""It changes no row that ``READS`` show."""
WRITTEN = "SELECT n FROM plain.projects WHERE code = 'b'"
LOCK = "BEGIN; LOCK plain.{} NOWAIT"
WAYS = "moves", "is refused", "loses its upstream"


def _make_canaries() -> None:
    take_over = carried_locks.take_over

    def without(**fields):
        return lambda session, block: take_over(session, replace(block, **fields))

    def without_reads(session, block):
        return take_over(session, replace(block, snapshot=replace(block.snapshot, reads=[])))

    make_switchable("drops the snapshot", carried_locks, "take_over", without(snapshot=None))
    make_switchable("drops the read sets", carried_locks, "take_over", without_reads)
    hand_out, grants = ReplicaSnapshots._hand_out, []

    def remember(snapshots, question, granted):
        grants[:] = [granted]
        hand_out(snapshots, question, granted)

    ReplicaSnapshots._hand_out = remember
    make_switchable("uses an earlier grant", ReplicaSnapshots, "held_by", lambda *_: grants[0])


async def start(world):
    _make_canaries()
    return await test_replica_reads.start(world)


async def write_first(nodes, reader, way: str) -> None:
    """Send a block's first write. The block has read ``plain.tasks``."""
    async with nodes.other.session() as owner, nodes.counting(FORWARDED) as grown:
        if way == "is refused":
            waiting = await blocked(nodes.other, owner, "BEGIN; LOCK plain.tasks")
        elif way == "loses its upstream":
            nodes.follower.call(partial(fail_next_answer, "lost"))
        assert await outcome(reader, WRITE) == "UPDATE 1"
        if way == "is refused":
            waiting.cancel()
    assert grown == [way == "moves"]


async def is_locked(nodes, table: str) -> bool:
    async with nodes.other.session() as owner:
        return await outcome(owner, LOCK.format(table)) == "55P03"


@contextlib.asynccontextmanager
async def block(nodes, level: str):
    async with nodes.reader() as reader:
        await reader.execute("TABLE plain.notes")  # An idle node renews its epoch lease.
        await reader.execute(f"BEGIN ISOLATION LEVEL {level}")
        yield reader
    await asyncio.sleep(AVOIDED_SECONDS)  # A lost upstream is avoided so long.


@pytest.mark.parametrize("level", [*LEVELS[1:], "REPEATABLE READ READ ONLY"])
@simulated(start)
async def test_one_grant_serves_a_whole_snapshot(nodes, level):
    written, grants = await nodes.write(), "nodedb_snapshot_grants_total"
    async with block(nodes, level) as reader, nodes.counting(grants, node=nodes.home) as grown:
        statements = [await reader.prepare(text) for text in READS.values()]
        with taking(nodes.cluster.world, 0, 4.5 * HOP_SECONDS):  # The oracle, and the grant.
            assert await value_of(statements[-1]) == written
        for _ in range(RUNS):
            await nodes.write()
            with taking(nodes.cluster.world, 0, HOP_SECONDS / 2):
                assert [await value_of(each) for each in statements] == [written] * len(READS)
    assert grown == [1]


@simulated(start)
async def test_a_snapshot_has_a_grant_for_each_group(nodes):
    texts = [READS["a range"], *(OF_TENANT.format(b=nodes.names[name]) for name in "abc")]
    [third] = set(nodes.cluster.nodes) - {nodes.near, nodes.far}
    async with nodes.reader(third) as reader, nodes.counting(READ, node=third) as grown:
        await reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        before = [await nodes.owner.fetch(text) for text in texts]
        await reader.execute("SELECT 1")
        for _ in range(RUNS):
            await nodes.write()
            await nodes.owner.execute("UPDATE projects SET n = n + 1")
            assert [await reader.fetch(text) for text in texts] == before
    assert grown == [RUNS * (len(texts) - (third is nodes.home))]


@simulated(start)
async def test_a_lone_statement_above_read_committed_is_forwarded(nodes):
    async with nodes.reader() as reader:
        await reader.execute("SET default_transaction_isolation = serializable")
        statement = await reader.prepare(READS["a join"])
        async with nodes.counting(READ, FORWARDED) as grown:
            for _ in range(RUNS):
                written = await nodes.write()
                assert await value_of(statement) == written
    assert grown == [0, RUNS]


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("level", LEVELS)
@simulated(start)
async def test_savepoints_keep_their_locks_and_variables(nodes, level, way):
    before = await nodes.owner.fetchval(WRITTEN)
    async with block(nodes, level) as reader:
        await reader.execute("SET LOCAL app.step = 1; SAVEPOINT first")
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        await reader.execute("SET LOCAL app.step = 2; SAVEPOINT second")
        await reader.fetch("SELECT count(*) FROM plain.notes")
        await reader.execute("SET LOCAL app.step = 3")
        await write_first(nodes, reader, way)
        assert await reader.fetchval(WRITTEN) == before - 1
        for name, step, locked in (("second", "2", [True, False]), ("first", "1", [False, False])):
            assert await outcome(reader, "SELECT 1 / 0") == "22012"
            await reader.execute(f"ROLLBACK TO {name}")
            assert await reader.fetchval("SHOW app.step") == step
            assert [await is_locked(nodes, each) for each in ("tasks", "notes")] == locked
        await reader.execute(f"RELEASE first; {WRITE}; {WRITE}; COMMIT")
        assert await reader.fetchval("SHOW app.step") == ""
    assert await nodes.owner.fetchval(WRITTEN) == before - 2


async def _keeps_its_snapshot(nodes, way: str = "moves") -> bool:
    written = await nodes.write()
    async with block(nodes, "REPEATABLE READ") as reader:
        assert await reader.fetchval(READS["a join"]) == written
        await nodes.write()
        await write_first(nodes, reader, way)
        seen = [await reader.fetchval(text) for text in READS.values()]
        changed = await outcome(reader, "UPDATE plain.projects SET n = 0 WHERE id = 1")
    return (seen, changed) == ([written] * len(READS), "40001")


async def _commit_of_serializable(nodes, way: str, text: str, *, is_overtaken: bool) -> str:
    async with block(nodes, "SERIALIZABLE") as reader:
        await reader.fetch("SELECT count(*) FROM plain.tasks")
        for _ in range(RUNS):
            await reader.fetch(text)
        await write_first(nodes, reader, way)
        if is_overtaken:
            await nodes.write()
        return await outcome(reader, "COMMIT")


async def _refuses_write_skew(nodes) -> bool:
    found = await _commit_of_serializable(nodes, "moves", READS["a range"], is_overtaken=True)
    return found == "40001"


@pytest.mark.parametrize("way", WAYS)
@simulated(start)
async def test_a_block_keeps_its_snapshot(nodes, way):
    assert await _keeps_its_snapshot(nodes, way)


@pytest.mark.parametrize("way", WAYS)
@simulated(start)
async def test_what_it_has_read_at_its_gateway_is_validated(nodes, way):
    for text in READS.values():
        assert await _commit_of_serializable(nodes, way, text, is_overtaken=True) == "40001", text
    assert (
        await _commit_of_serializable(nodes, way, READS["a join"], is_overtaken=False) == "COMMIT"
    )


async def _snapshots_show_the_last_write(nodes) -> bool:
    async with nodes.reader() as reader:
        for _ in range(RUNS):
            await reader.fetch(READS["a range"])
            written = await nodes.write()
            async with reader.transaction(isolation="repeatable_read"):
                if await reader.fetch(READS["a range"]) != [(written,)]:
                    return False
    return True


SCENARIOS = {
    "uses an earlier grant": _snapshots_show_the_last_write,
    "drops the snapshot": _keeps_its_snapshot,
    "drops the read sets": _refuses_write_skew,
}


@pytest.mark.canary
@pytest.mark.parametrize("canary", SCENARIOS)
@simulated(start)
async def test_a_scenario_passes_and_catches_its_canary(nodes, canary):
    assert await SCENARIOS[canary](nodes)
    with planted(canary):
        assert not await SCENARIOS[canary](nodes)


@pytest.mark.parametrize("reason", ["DDL", "age"])
@simulated(start)
async def test_a_snapshot_stays_that_another_process_could_not_serve(nodes, reason):
    async with block(nodes, "REPEATABLE READ") as reader, nodes.counting(FORWARDED) as grown:
        await reader.fetch(READS["a range"])
        if reason == "DDL":
            await nodes.writer.execute("CREATE INDEX later ON plain.notes (n)")
        else:
            await asyncio.sleep(6)
        await reader.execute(WRITE)
        await reader.execute("SET LOCAL enable_seqscan = off")
        assert await reader.fetchval("SELECT count(*) FROM plain.notes WHERE n = 1") == 1
        await reader.execute("COMMIT")
    await nodes.writer.execute("DROP INDEX IF EXISTS plain.later")
    assert grown == [0]


@simulated(start)
async def test_a_block_leaves_its_suspended_portal_behind(nodes):
    async with block(nodes, "READ COMMITTED") as reader, nodes.counting(FORWARDED) as grown:
        assert await reader.fetchval("SELECT id FROM plain.tasks ORDER BY id") == 1
        assert await reader.fetchval(f"{WRITE} RETURNING id") == 2
    assert min(grown) > 0


@simulated(start)
async def test_a_savepoint_may_come_in_one_batch_with_the_first_write(nodes):
    async with block(nodes, "READ COMMITTED") as reader:
        before = await reader.fetchval(WRITTEN)
        async with nodes.counting(FORWARDED) as grown:
            await reader.execute(f"SAVEPOINT s; {WRITE}; RELEASE s; SAVEPOINT t; {WRITE}")
        await reader.execute("ROLLBACK TO t")
        assert await reader.fetchval(WRITTEN) == before - 1
    assert grown == [1]


@pytest.mark.parametrize("level", LEVELS)
@simulated(start)
async def test_a_block_that_has_read_here_outlives_the_leader(nodes, level):
    written = await nodes.write()
    async with block(nodes, level) as reader:
        assert await reader.fetchval(READS["a join"]) == written
        nodes.home.kill()
        try:
            assert [await reader.fetchval(text) for text in READS.values()] == [written] * len(
                READS
            )
            await reader.execute(WRITE)
            assert await outcome(reader, "COMMIT") == "COMMIT"
        finally:
            nodes.home.start()
    await nodes.cluster.ready()
    await asyncio.sleep(5)  # The leads spread again.
    nodes.owner = await nodes.follower.connect()
    await nodes.settle()
