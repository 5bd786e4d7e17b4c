"""Anything may change while a request or a log entry waits for the disk (PROTOCOL rules 188, 189)."""

import asyncio
import contextlib
import itertools

import asyncpg
import pytest

from nodedb.kv.leader.group_requests import GroupRequests
from nodedb.kv.leader.read_checks import HELD_SECONDS
from nodedb.kv.leader.read_costs import CostlyAnswer
from nodedb.kv.replication.applier import Applier
from nodedb.kv.requests.request_locks import Granted, TakeLocks
from nodedb.kv.transactions.outcomes import TransactionRecords
from nodedb.txn.groups.local_groups import LocalGroups
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import outcome
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.faults import make_cold
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

TABLES = {"at_home": "home", "hashed": "hash"}
STAYING = {"nodedb.forwarding": "off", "nodedb.replica_reads": "off"}
RAISE = "UPDATE {} SET n = n + 1 WHERE id = 1"
READ = "SELECT n FROM {} WHERE id = 1"
LONG_SECONDS = 1000.0
BEGUN_SECONDS = 0.3
"""A statement that has not ended after this time waits for the disk."""
_answer, _apply_committed = GroupRequests._answer, Applier.apply_committed
_numbers = itertools.count()

each_table = pytest.mark.parametrize("table", TABLES)
each_client = pytest.mark.parametrize("is_at_leader", [True, False])


def read_before_the_wait(requests, group_id, request, epoch, last_cutover, reply, *more, **named):
    if isinstance(request, TakeLocks) and not named.get("is_fetched"):
        versions = list(map(requests._leaders[group_id].group.newest_version, request.keys))
        right_reply = reply

        def reply(answer):
            answer = answer.answer if isinstance(answer, CostlyAnswer) else answer
            is_granted = isinstance(answer, Granted)
            right_reply(Granted(answer.lock_lease, versions) if is_granted else answer)

    _answer(requests, group_id, request, epoch, last_cutover, reply, *more, **named)


def apply_in_any_order(applier, done):
    applier.are_groups_independent = True
    try:
        _apply_committed(applier, done)
    finally:
        applier.are_groups_independent = False


async def start(world, size=3):
    make_switchable("reads_before_the_wait", GroupRequests, "_answer", read_before_the_wait)
    make_switchable("forgets_a_release", TransactionRecords, "note_refused", lambda *_: None)
    make_switchable("catalog_overtakes_rows", Applier, "apply_committed", apply_in_any_order)
    make_switchable("has_to_ask", LocalGroups, "showing", lambda *_: None)
    cluster = await Cluster(world, size).start()
    for table, distribution in TABLES.items():
        await cluster.nodes[0].query(
            f"CREATE TABLE {table} (id int PRIMARY KEY, n int) WITH (distribution = '{distribution}')"
        )
        await cluster.nodes[0].query(f"INSERT INTO {table} VALUES (1, 0), (2, 0)")
    for node in cluster.nodes:  # Rows have no pages in the data file before that.
        await node.query("CHECKPOINT")
    return cluster


async def start_alone(world):
    return await start(world, 1)


async def routing(cluster, table: str) -> tuple[int, int]:
    return tuple((await cluster.nodes[0].query(f"SHOW ROUTING FOR TABLE {table} KEY (1)"))[0][:2])


async def roles(cluster, table: str):
    """Reset a table. Return the leader of its first row, and another node."""
    await cluster.ready()
    await cluster.nodes[0].query(f"UPDATE {table} SET n = 0")
    leader = await cluster.leader((await routing(cluster, table))[1])
    await leader.query("CHECKPOINT")  # Rows that an earlier case has moved have no pages yet.
    return leader, next((node for node in cluster.nodes if node is not leader), leader)


async def value(node, table: str) -> int:
    return (await node.query(READ.format(table)))[0][0]


@contextlib.asynccontextmanager
async def waiting_for_disk(node, work):
    """Keep some work waiting for a node's disk during a block. Later work finds its pages."""
    make_cold(node, 1.0, LONG_SECONDS)
    try:
        await asyncio.sleep(BEGUN_SECONDS)  # The node notices.
        task = asyncio.create_task(work)
        await asyncio.sleep(BEGUN_SECONDS)
        assert not task.done(), "it has not waited"
        node.change(cold_share=1e-12)
        yield task
    finally:
        make_cold(node, 0.0, 0.0)


async def a_row_changes(cluster, table: str, *, is_at_leader: bool):
    leader, other = await roles(cluster, table)
    text = RAISE.format(table)
    async with (leader if is_at_leader else other).session(server_settings=STAYING) as session:
        async with waiting_for_disk(leader, outcome(session, text)) as waiting:
            await leader.query(text)
            assert not waiting.done()
        assert await waiting == "UPDATE 1"
    assert await value(other, table) == 2, "an update is lost"


@each_table
@each_client
@simulated(start)
async def test_an_update_adds_to_one_that_has_overtaken_it(cluster, table, is_at_leader):
    await a_row_changes(cluster, table, is_at_leader=is_at_leader)


@pytest.mark.canary
@simulated(start)
async def test_a_read_before_the_wait_is_caught(cluster):
    with planted("reads_before_the_wait"), pytest.raises(AssertionError, match="update is lost"):
        await a_row_changes(cluster, "at_home", is_at_leader=False)


async def a_lock_request_is_cancelled(cluster, table: str, undo: str, *, is_at_leader: bool):
    leader, other = await roles(cluster, table)
    node, lock = leader if is_at_leader else other, f"{READ.format(table)} FOR UPDATE"
    async with node.session(server_settings=STAYING) as session, leader.session() as rival:
        await session.execute("BEGIN; SAVEPOINT s")
        async with waiting_for_disk(leader, outcome(session, RAISE.format(table))) as waiting:
            await node.query(f"SELECT pg_cancel_backend({session.get_server_pid()})")
            assert await asyncio.wait_for(waiting, BEGUN_SECONDS) == "57014"
            await session.execute(undo)
            await asyncio.sleep(BEGUN_SECONDS)
        await asyncio.sleep(BEGUN_SECONDS)  # The request goes on.
        assert await outcome(rival, f"{lock} NOWAIT") == "SELECT 1", "the row stays locked"


@each_client
@pytest.mark.parametrize("undo", ["ROLLBACK", "ROLLBACK TO s"])
@simulated(start)
async def test_a_request_that_its_release_has_overtaken_locks_nothing(cluster, undo, is_at_leader):
    await a_lock_request_is_cancelled(cluster, "at_home", undo, is_at_leader=is_at_leader)


@each_table
@each_client
@pytest.mark.parametrize("text", [READ, "SELECT sum(n) FROM {}", "TABLE {}"])
@simulated(start)
async def test_a_waiting_read_can_be_cancelled(cluster, text, table, is_at_leader):
    leader, other = await roles(cluster, table)
    node = leader if is_at_leader else other
    async with (
        node.session(server_settings=STAYING) as session,
        waiting_for_disk(leader, outcome(session, text.format(table))) as waiting,
    ):
        await node.query(f"SELECT pg_cancel_backend({session.get_server_pid()})")
        assert await asyncio.wait_for(waiting, BEGUN_SECONDS) == "57014"


@each_table
@each_client
@simulated(start)
async def test_a_scan_keeps_its_snapshot(cluster, table, is_at_leader):
    leader, other = await roles(cluster, table)
    async with (leader if is_at_leader else other).session(server_settings=STAYING) as session:
        async with waiting_for_disk(leader, session.fetch(f"SELECT n FROM {table}")) as waiting:
            await leader.query(f"UPDATE {table} SET n = 1")
        assert [row[0] for row in await waiting] == [0, 0]


async def hand_over(cluster, table: str, other) -> None:
    _, group_id = await routing(cluster, table)

    async def leads() -> bool:
        return await cluster.leader(group_id) is other

    await cluster.transfer(group_id, other)
    await until(leads, 30, "new leader")


async def move(cluster, table: str, other) -> None:
    vshard, source = await routing(cluster, table)
    target = source % len(cluster.nodes) + 1

    async def has_moved() -> bool:
        return await routing(cluster, table) == (vshard, target)

    await other.query(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {target}")
    await until(has_moved, 60, "move")


@each_table
@each_client
@pytest.mark.parametrize("event", ["hand_over", "move"])
@simulated(start)
async def test_an_update_follows_its_row_to_another_leader(cluster, event, table, is_at_leader):
    leader, other = await roles(cluster, table)
    text = RAISE.format(table)
    async with (leader if is_at_leader else other).session(server_settings=STAYING) as session:
        async with waiting_for_disk(leader, outcome(session, text)) as waiting:
            await {"hand_over": hand_over, "move": move}[event](cluster, table, other)
            await other.query(text)
        assert await waiting == "UPDATE 1"
    assert await value(other, table) == 2


async def fast_read(session, table: str):
    """Return a read of the first row that has run often enough to take the fast path."""
    statement = await session.prepare(f"SELECT n FROM {table} WHERE id = $1")
    for _ in range(10):
        await statement.fetch(1)
    return statement


@each_table
@simulated(start)
async def test_a_fast_read_follows_its_row_to_another_group(cluster, table):
    leader, other = await roles(cluster, table)
    async with leader.session(server_settings=STAYING) as session:
        read = await fast_read(session, table)
        async with waiting_for_disk(leader, read.fetch(1)) as waiting:
            await move(cluster, table, other)
            await other.query(RAISE.format(table))
        assert await waiting == [(1,)]


@simulated(start)
async def test_a_fast_read_that_asks_after_its_wait_may_be_answered_at_once(cluster):
    leader, _ = await roles(cluster, "hashed")
    async with leader.session(server_settings=STAYING) as session:
        read = await fast_read(session, "hashed")
        with contextlib.ExitStack() as later:
            async with waiting_for_disk(leader, read.fetch(1)) as waiting:
                later.enter_context(planted("has_to_ask"))
            assert await waiting == [(0,)]


@simulated(start)
async def test_a_cancelled_fast_read_is_charged_with_its_own_wait(cluster):
    leader, _ = await roles(cluster, "hashed")
    waits = "SELECT query FROM pg_stat_statements WHERE blk_read_time > 100"
    await leader.query("CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
    await leader.query("SELECT pg_stat_statements_reset()")
    async with leader.session(server_settings=STAYING) as session:
        read = await fast_read(session, "hashed")
        async with waiting_for_disk(leader, read.fetch(1)) as waiting:
            await leader.query(f"SELECT pg_cancel_backend({session.get_server_pid()})")
            with pytest.raises(asyncpg.QueryCanceledError):
                await waiting
        await session.execute("SHOW search_path")
        assert [row[0] for row in await session.fetch(waits)] == [read.get_query()]


@simulated(start)
async def test_a_follower_that_waits_for_its_disk_leads_only_with_all_rows(cluster):
    leader, other = await roles(cluster, "at_home")
    make_cold(other, 1.0, LONG_SECONDS)
    await asyncio.sleep(BEGUN_SECONDS)
    await asyncio.wait_for(leader.query(RAISE.format("at_home")), BEGUN_SECONDS)
    await asyncio.sleep(BEGUN_SECONDS)
    other.change(cold_share=1e-12)
    await cluster.transfer((await routing(cluster, "at_home"))[1], other)
    await asyncio.sleep(BEGUN_SECONDS)
    reading = asyncio.create_task(value(other, "at_home"))
    await asyncio.sleep(BEGUN_SECONDS)
    make_cold(other, 0.0, 0.0)
    assert await reading == 1


async def a_read_set_waits(cluster, written: str, *, is_at_leader: bool):
    """Write while the check of a commit's reads waits (rule 191), and return its outcome."""
    leader, other = await roles(cluster, "at_home")
    async with (leader if is_at_leader else other).session(server_settings=STAYING) as session:
        await session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        await session.execute("SELECT sum(n) FROM at_home; UPDATE at_home SET n = 1 WHERE id = 2")
        async with waiting_for_disk(leader, outcome(session, "COMMIT")) as waiting:
            await leader.query(written)
            await asyncio.sleep(HELD_SECONDS)  # It is told to come again.
            assert not waiting.done()
        return await waiting


@each_client
@simulated(start)
async def test_a_commit_whose_reads_are_cold_fails_only_if_they_change(cluster, is_at_leader):
    for table, expected in ("at_home", "40001"), ("hashed", "COMMIT"):
        written = RAISE.format(table)
        assert await a_read_set_waits(cluster, written, is_at_leader=is_at_leader) == expected


# One node


@simulated(start_alone)
async def test_an_update_on_one_node_adds_to_one_that_has_overtaken_it(cluster):
    await a_row_changes(cluster, "at_home", is_at_leader=True)


@simulated(start_alone)
async def test_a_cancelled_update_on_one_node_leaves_no_lock(cluster):
    await a_lock_request_is_cancelled(cluster, "at_home", "ROLLBACK TO s", is_at_leader=True)


async def rows_commit_with_a_table(cluster):
    node, _ = await roles(cluster, "at_home")
    name = f"made{next(_numbers)}"
    text = f"SELECT (SELECT count(*) FROM pg_class WHERE relname = '{name}') - n FROM at_home"
    async with node.session() as session:
        await session.execute(f"BEGIN; {RAISE.format('at_home')}; CREATE TABLE {name} ()")
        async with waiting_for_disk(node, outcome(session, "COMMIT")) as waiting:
            reading = asyncio.create_task(node.query(f"{text} WHERE id = 1"))
            await asyncio.sleep(BEGUN_SECONDS)
        assert await waiting == "COMMIT"
    assert (await reading)[0][0] == 0, "half of a transaction"


@simulated(start_alone)
async def test_a_definition_waits_behind_its_rows(cluster):
    await rows_commit_with_a_table(cluster)


@pytest.mark.canary
@simulated(start_alone)
async def test_a_definition_that_overtakes_its_rows_is_caught(cluster):
    with planted("catalog_overtakes_rows"), pytest.raises(AssertionError, match="half of a"):
        await rows_commit_with_a_table(cluster)


@pytest.mark.canary
@simulated(start)
async def test_a_forgotten_release_is_caught(cluster):
    with planted("forgets_a_release"), pytest.raises(AssertionError, match="stays locked"):
        await a_lock_request_is_cancelled(cluster, "hashed", "ROLLBACK", is_at_leader=False)
